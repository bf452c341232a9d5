//! Runs the built-in systems on real files, databases and sockets.
//!
//! Each adapter drives a system's core and performs its effects in order. It also decides what needs
//! a clock or a connection, such as when timers fire and when a peer counts as gone. Models do not check those decisions.
#![cfg_attr(
    not(feature = "all"),
    allow(
        dead_code,
        unused_variables,
        clippy::match_single_binding,
        unreachable_pub,
        unused_imports,
        reason = "the subjects share their helpers"
    )
)]

#[cfg(feature = "catalog")]
pub mod catalog;
#[cfg(feature = "causal")]
pub mod causal;
mod cluster;
#[cfg(feature = "counter")]
pub mod counter;
mod database;
mod error;
mod file_lock;
#[cfg(feature = "broadcast")]
pub mod gossip;
pub mod integrity;
#[cfg(feature = "counter")]
mod merkle;
mod net;
mod opened_path;
#[cfg(feature = "counter")]
pub mod peers;
mod private;
#[cfg(feature = "pullsync")]
pub mod pullsync;
#[cfg(feature = "counter")]
pub mod resp;
#[cfg(feature = "counter")]
mod stats;
mod threads;
mod trace_file;

pub use cluster::{ClusterError, ClusterName};
#[cfg(feature = "counter")]
pub use counter::{
    Applied, CallError, CommitError, CounterTables, Durability, Offline, OpenError, SharedCounter,
    SharedHandle, SharedLocalHandle, SharedWriter,
};
pub use database::Database;
pub use database::schema::{Flaw, Schema};
pub use error::Error;
#[cfg(feature = "counter")]
pub use merkle::{MerkleTables, codec};
pub use redb::{BackendError, StorageBackend};
#[cfg(feature = "counter")]
pub use stats::StatsTables;

/// Returns a fuzzer that also limits allocation.
#[cfg(test)]
fn fuzzer(samples: impl IntoIterator<Item: AsRef<[u8]>>) -> fuzzer::Fuzzer {
    fuzzer::Fuzzer::new(samples).metered(|call| allocation_counter::measure(call).bytes_max)
}
