//! The counter as its users meet it.

#[path = "../common/mod.rs"]
mod common;
#[path = "../common/notation.rs"]
#[allow(dead_code, reason = "the counter has a notation of its own for steps")]
mod notation;
#[path = "../common/process.rs"]
mod process;
#[path = "../common/reopening.rs"]
mod reopening;
#[path = "../common/served.rs"]
#[allow(dead_code, reason = "each system takes what it needs")]
mod served;
#[path = "../common/simulated.rs"]
#[allow(dead_code, reason = "each system takes what it needs")]
mod simulated;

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
mod replica;
mod runs;
mod shared;
mod small;
mod storage;
mod storage_errors;
mod traces;
