//! Models of the catalog: nodes on one store, the delta log, rollback, and single components.
//!
//! The searched models follow revision 1 of the specification, so that saved counterexamples keep their results. `walks`
//! follows revision 2, as users' engines do.

pub mod commits;
pub(crate) mod display;
pub mod engine;
pub mod large_store;
pub mod nodes;
pub mod records;
pub mod store;
pub mod walks;

/// The restriction of a model whose engines run with `Fixes::NONE`.
const REVISION_ONE: &str =
    "engines lack the corrections of revision 2 (catalog/walks covers the shipped engine)";
