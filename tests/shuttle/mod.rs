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
use concord_systems::counter::{DataKey, Direction, Totals, saturate};

mod primitives {
    pub use shuttle::sync::*;

    /// Like `loom::cell::Cell`, but does not detect data races.
    #[derive(Debug)]
    pub struct Cell<T>(std::sync::Mutex<T>);

    impl<T: Copy> Cell<T> {
        pub fn new(value: T) -> Self {
            Self(std::sync::Mutex::new(value))
        }

        pub fn get(&self) -> T {
            *self.0.lock().expect("nobody panics with it")
        }

        pub fn set(&self, value: T) {
            *self.0.lock().expect("nobody panics with it") = value;
        }
    }
}

#[path = "../loom/sync.rs"]
#[allow(dead_code, unused_imports, reason = "shells take what they need")]
mod sync;

#[path = "../loom/tasks.rs"]
#[allow(dead_code, reason = "tests take what they need")]
mod tasks;
