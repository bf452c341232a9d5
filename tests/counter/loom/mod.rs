//! Tests the thread-safe counter under loom.

mod commit;
mod flushes;
mod local;
mod reads;
mod requests;

use concord_counter::{DataKey, Direction};

#[path = "../../../src/systems/counter/process/mod.rs"]
#[allow(dead_code, unused_imports, reason = "each case takes what it needs")]
mod process;
#[path = "../../../src/systems/counter/shell/mod.rs"]
#[allow(dead_code, unused_imports, reason = "each case takes what it needs")]
mod shell;

/// A shared or single-thread handle that counts one direction of [`key`].
trait Counts: 'static {
    fn new(live: &shell::Live, direction: Direction) -> Self;
    fn add_one(&mut self);
    fn value(&self) -> u64;
}

impl Counts for shell::Handle {
    fn new(live: &shell::Live, direction: Direction) -> Self {
        live.handle(&key(), direction)
    }

    fn add_one(&mut self) {
        Self::add_one(self);
    }

    fn value(&self) -> u64 {
        self.value()
    }
}

impl Counts for shell::LocalHandle {
    fn new(live: &shell::Live, direction: Direction) -> Self {
        live.local_handle(&key(), direction)
    }

    fn add_one(&mut self) {
        self.add_one();
    }

    fn value(&self) -> u64 {
        self.value()
    }
}

fn key() -> DataKey {
    DataKey::new("k")
}

/// Returns the total of the increments of [`key`] in a flushed list.
fn total_in(counted: &[shell::Counted]) -> Option<u64> {
    let total = counted.iter().find(|(key, _)| key.0 == Direction::Incr);
    total.map(|(_, total)| *total)
}
