//! The counter on its database, and its nodes.

mod block_peers;
mod cache;
mod clusters;
mod disk;
mod durability;
mod failed_syncs;
mod kill;
mod laws;
mod log;
mod node;
mod overflow;
mod own_entries;
mod pieces;
mod pruning;
mod repair;
mod replica;
#[cfg(target_os = "linux")]
mod resuming;
mod runs;
mod shared;
mod stopping;
mod storage;
mod storage_errors;
mod traffic;
mod transfer;
mod weak_links;
