//! The counter on its database, and its nodes.

mod cache;
mod clusters;
mod disk;
mod durability;
mod failed_syncs;
mod kill;
mod log;
mod migration;
mod node;
mod overflow;
mod own_entries;
mod pieces;
mod repair;
#[cfg(target_os = "linux")]
mod resuming;
mod runs;
mod shared;
mod stopping;
mod storage_errors;
mod traffic;
mod transfer;
mod watched;
mod weak_links;
