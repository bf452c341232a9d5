//! Black-box tests of the broadcaster.

mod core;
mod forms;
mod inbox;
mod oracle;
mod random_traces;
mod reentry;
mod refinement;
mod stored;
mod take;
mod threads;
mod traces;
mod wakes;
