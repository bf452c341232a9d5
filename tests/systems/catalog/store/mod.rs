//! Tests the store contract (spec 5) on the in-memory store. `tests/adapters` tests it on the database.

mod calls;
#[macro_use]
mod facts;
mod sequences;
mod subject;

use concord_catalog::store::{KeyRange, Memory};

use subject::Subject;

/// The in-memory store, which has no backing storage.
struct InMemory(Memory);

impl Subject for InMemory {
    type Store = Memory;

    fn new() -> Self {
        Self(Memory::default())
    }

    fn store(&mut self) -> &mut Memory {
        &mut self.0
    }

    fn reopen(&mut self) {}
}

conformance!(memory: InMemory);

#[test]
fn range_is_empty_unless_its_end_is_above_its_start() {
    let ends: [Option<&[u8]>; 4] = [Some(b"a"), Some(b"b"), Some(b"c"), None];
    let empty = ends.map(|end| KeyRange::new(b"b", end).is_empty());
    assert_eq!(empty, [true, true, false, false]);
}
