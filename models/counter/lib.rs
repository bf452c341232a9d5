//! Models of the replicated counter. Those in `reference` check the reference core, and all others the code that nodes run.
//!
//! A *bump* is one increment or decrement. Each node adds its bumps to its own *sub-counters*, one per key, direction
//! and generation, and a read sums all sub-counters.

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
pub mod crdt;
#[cfg(feature = "all")]
pub mod deltas;
#[cfg(feature = "all")]
pub mod entry;
mod host;
#[cfg(feature = "all")]
pub mod links;
#[cfg(feature = "all")]
pub mod network;
pub mod questions;
pub mod reading;
#[cfg(feature = "all")]
pub mod reference;
#[cfg(feature = "all")]
pub mod workload;
pub mod world;
