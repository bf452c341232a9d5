//! A seeded bug that loses accesses (C1).

use crate::sync::Count;

/// Counts an access non-atomically, so that a concurrent access is lost.
pub(super) fn read_and_write(count: &Count) -> u64 {
    let counted = count.load().wrapping_add(1);
    count.store(counted);
    counted
}
