//! Black-box tests of the broadcaster.

mod core;
mod inbox;
mod reentry;
mod saved;
mod stored;
mod take;
mod threads;
mod traces;
mod wakes;
