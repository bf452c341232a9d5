//! Models of the catalog: nodes on one store, and walks and sequences of calls beside a reference.

#![cfg_attr(
    not(feature = "all"),
    allow(
        dead_code,
        unreachable_pub,
        unused_imports,
        unused_macros,
        reason = "the other models share these helpers"
    )
)]

mod display;
#[cfg(feature = "all")]
pub mod entry;
pub mod nodes;
mod oracle;
pub mod questions;
pub mod reading;
#[cfg(feature = "all")]
pub mod route_table;
mod steps;
pub mod walks;
