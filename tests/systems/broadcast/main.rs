//! Black-box tests of the broadcaster.

#[cfg(target_os = "linux")]
mod burst;
mod core;
mod forms;
mod gossip;
mod heartbeats;
mod inbox;
mod oracle;
mod random_traces;
mod reentry;
mod refinement;
mod threads;
mod traces;
