//! Models of the catalog: nodes on one store, one engine, the commit guard, and comparisons with a reference.

pub mod commits;
pub(crate) mod display;
pub mod engine;
pub mod nodes;
pub mod walks;
