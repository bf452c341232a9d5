//! Tests the store contract (spec 5) on the in-memory store. `tests/nodes/adapters` tests it on the database.

mod calls;
#[macro_use]
mod facts;
mod sequences;
mod subject;

use concord_catalog::store::{CommitAt, KeyRange, Memory};
use concord_catalog::{Error, Store as _};

use subject::{Subject, exactly, key, put};

/// The in-memory store, which has no backing storage.
struct InMemory(Memory);

impl Subject for InMemory {
    type Store = Memory;

    const IS_GUARDED: bool = false;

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
fn commit_after_the_maximum_timestamp_fails() {
    let store = &mut Memory::default();
    let batch = [put("a", "x")];
    store.put_at(key("a"), key("x"), u64::MAX - 1, 0).unwrap();
    let at = CommitAt::After(1);
    assert_eq!(store.apply(&batch, u64::MAX - 1, at), Ok(u64::MAX));
    // The overflow is reported before the conflict, even for an empty batch.
    assert_eq!(store.apply(&batch, 0, at), Err(Error::VersionOverflow));
    assert_eq!(store.apply(&[], 0, at), Err(Error::VersionOverflow));
    let built = store.apply_built(0, at, |_, _| unreachable!("it comes first"));
    assert_eq!(built, Err(Error::VersionOverflow));
    assert_eq!(exactly(store, &[put("b", "x")], 0, 3), Ok(3));
}

#[test]
fn range_is_empty_unless_its_end_is_above_its_start() {
    let ends: [Option<&[u8]>; 4] = [Some(b"a"), Some(b"b"), Some(b"c"), None];
    let empty = ends.map(|end| KeyRange::new(b"b", end).is_empty());
    assert_eq!(empty, [true, true, false, false]);
}
