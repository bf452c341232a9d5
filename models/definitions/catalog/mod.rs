//! Models of the catalog: nodes on one store, the delta log, rollback, and single components.
//!
//! The searched models follow revision 1 of the specification, so that saved counterexamples keep their results. `walks`
//! follows revision 2, as users' engines do.

pub mod commits;
mod display;
pub mod engine;
pub mod large_store;
pub mod nodes;
pub mod records;
pub mod store;
pub mod walks;
