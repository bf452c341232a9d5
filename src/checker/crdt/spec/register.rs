//! Specifications of registers that start empty. An operation is the value to write.

use std::collections::BTreeSet;
use std::fmt::Debug;

use super::{Event, Read, Specification, contains, ensure, latest};

/// Returns the specification of a multi-value register, which holds the values of all causally latest writes.
#[must_use]
pub fn multi_value_register<T: Clone + Ord + Debug + 'static>() -> Specification<T, BTreeSet<T>> {
    Specification::expecting("multi_value_register", |events: &[Event<'_, T, _>]| {
        let writes = latest(events, |_| true).into_iter();
        writes.map(|write| write.op.clone()).collect()
    })
    .stated("The values are those of the writes that no other write saw.")
}

/// Returns the specification of a last-writer-wins register. It accepts any rule for ordering concurrent writes.
#[must_use]
pub fn last_writer_wins<T: PartialEq + Debug + 'static>() -> Specification<T, Option<T>> {
    Specification::with_reads("last_writer_wins", has_write_order).stated(
        "Every read returns its last write, in one total order of writes that respects visibility.",
    )
}

/// Checks that one total order of the writes explains every read. Builds the order greedily from the last write to the
/// first, which suffices because placing a write only removes constraints.
fn has_write_order<T: PartialEq + Debug>(
    events: &[Event<'_, T, Option<T>>],
    reads: &[Read<'_, Option<T>>],
    value: &Option<T>,
) -> Result<(), String> {
    let mut unplaced = Vec::from_iter(events);
    // The reads that no placed write explains.
    let mut reads = Vec::from_iter(reads);
    while !unplaced.is_empty() {
        let can_be_last = |write: &&Event<'_, T, _>| {
            let mut its_reads = reads.iter().filter(|read| contains(read.visible, write.id));
            !unplaced.iter().any(|other| other.saw(write))
                && its_reads.all(|read| read.value.as_ref() == Some(write.op))
        };
        let Some(last) = unplaced.iter().rposition(can_be_last) else {
            let latest = Vec::from_iter(latest(events, |_| true).iter().map(|write| write.op));
            return Err(match value {
                Some(value) if latest.contains(&value) => {
                    "no order of the writes explains both it and the earlier reads".to_owned()
                }
                _ => format!("expected one of {latest:?}"),
            });
        };
        let last = unplaced.remove(last);
        reads.retain(|read| !contains(read.seen, last.id) || read.value.as_ref() != Some(last.op));
    }
    // The reads omit that of a new replica.
    let is_preset = events.is_empty() && value.is_some();
    ensure(
        !is_preset && reads.iter().all(|read| read.value.is_none()),
        || "expected None before the first write".to_owned(),
    )
}
