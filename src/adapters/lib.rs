//! Runs the built-in systems on real files, databases and sockets.
//!
//! Each adapter drives a system's core and performs its effects in order. It also decides what needs
//! a clock or a connection, such as when timers fire and when a peer counts as gone. Models do not check those decisions.

pub mod catalog;
pub mod causal;
mod cluster;
pub mod counter;
mod database;
mod error;
mod file_lock;
pub mod gossip;
pub mod integrity;
mod merkle;
mod net;
mod opened_path;
pub mod peers;
mod private;
pub mod pullsync;
pub mod resp;
mod stats;
mod threads;
mod trace_file;

pub use cluster::{ClusterError, ClusterName};
pub use counter::{
    Applied, CallError, CommitError, CounterTables, Durability, Offline, OpenError, SharedCounter,
    SharedHandle, SharedLocalHandle, SharedWriter,
};
pub use database::Database;
pub use database::schema::{Flaw, Schema};
pub use error::Error;
pub use merkle::{MerkleTables, codec};
pub use redb::{BackendError, StorageBackend};
pub use stats::StatsTables;

/// Returns a fuzzer that also limits allocation.
#[cfg(test)]
fn fuzzer(samples: impl IntoIterator<Item: AsRef<[u8]>>) -> fuzzer::Fuzzer {
    fuzzer::Fuzzer::new(samples).metered(|call| allocation_counter::measure(call).bytes_max)
}
