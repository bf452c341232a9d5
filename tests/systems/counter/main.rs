//! Black-box tests of the counter.

mod block_log;
mod block_peers;
mod cache;
mod clusters;
mod disk;
mod durability;
mod failed_syncs;
mod kill;
mod laws;
mod live;
mod log;
mod mesh;
mod node;
mod node_traces;
mod overflow;
mod own_entries;
mod pieces;
mod protocol;
mod pruning;
mod ranges;
mod repair;
mod replica;
#[cfg(target_os = "linux")]
mod resuming;
mod runs;
mod shared;
mod small;
mod steps;
mod stopping;
mod storage;
mod storage_errors;
mod traces;
mod traffic;
mod transfer;
mod weak_links;

// Shared with the models, and included by path so that these tests do not build `concord-models`.
#[path = "../../../models/definitions/counter/workload.rs"]
#[allow(dead_code, unreachable_pub, reason = "the tests use only a part")]
mod workload;
