//! The counter on its database, and its nodes.

mod cache;
mod clusters;
mod disk;
mod durability;
mod failed_syncs;
mod log;
mod migration;
mod node;
mod overflow;
mod own_entries;
mod peer;
mod pieces;
mod repair;
#[cfg(target_os = "linux")]
mod resuming;
mod runs;
mod shared;
#[path = "../../nodes/adapters/simulated.rs"]
#[allow(dead_code, reason = "each subject uses only a part")]
mod simulated;
mod stopping;
mod storage_errors;
mod traffic;
mod transfer;
mod watched;
mod weak_links;
