//! Models of pullsync: a cluster that is searched and walked, the interval set, and the formats of real nodes.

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

#[cfg(feature = "all")]
pub mod entry;
#[cfg(feature = "all")]
mod formats;
#[cfg(feature = "all")]
pub mod intervals;
mod names;
pub mod questions;
pub mod reading;
pub mod world;
