//! Models of the catalog: nodes on one store, and walks and sequences of calls beside a reference.

pub(crate) mod display;
pub mod nodes;
mod oracle;
#[cfg(feature = "all")]
pub mod route_table;
mod steps;
pub mod walks;
