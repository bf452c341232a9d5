//! Models of the catalog: nodes on one store, the delta log, rollback, and single components.

pub mod commits;
mod display;
pub mod engine;
pub mod large_store;
pub mod nodes;
pub mod records;
pub mod store;
pub mod walks;
