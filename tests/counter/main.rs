//! Black-box tests of the counter.

mod block_peers;
#[cfg(unix)]
mod cluster;
mod disk;
mod durability;
#[cfg(unix)]
mod full;
mod kill;
mod laws;
mod live;
mod node;
mod node_traces;
mod posts;
mod pruning;
mod replica;
mod requests;
#[cfg(target_os = "linux")]
mod resuming;
mod runs;
mod shared;
mod small;
mod steps;
#[cfg(unix)]
mod stopping;
mod storage;
mod storage_errors;
mod traces;
mod transfer;
