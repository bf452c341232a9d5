//! Tests the thread-safe shells under shuttle, in random interleavings of larger cases.
//!
//! The shells' real source files are compiled again here, with shuttle's primitives in place of the usual ones.

#![allow(unreachable_pub, reason = "modules stand here as they do in a library")]

mod broadcast;
mod causal;
mod counter;
mod explore;

// The shells import these names from their own crates' roots.
use broadcast::*;
use concord_systems::counter::{DataKey, Direction, Totals, path, saturate};

mod primitives {
    use shuttle::rand::{Rng, thread_rng};
    // All of shuttle's accesses are sequentially consistent.
    pub use shuttle::sync::atomic as seq_cst;
    pub use shuttle::sync::*;

    /// Returns a random answer, which the schedule's seed determines.
    pub fn either() -> bool {
        thread_rng().gen_bool(0.5)
    }
}

#[path = "../loom/sync.rs"]
#[allow(dead_code, unused_imports, reason = "shells take what they need")]
mod sync;

#[path = "../loom/tasks.rs"]
#[allow(dead_code, reason = "tests take what they need")]
mod tasks;
