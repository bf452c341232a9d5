//! Specifications of replicated types: the value that a replica must read, given its operations and their visibility.
//!
//! Convergence alone accepts a counter that always reads 0. Add a specification with
//! [`Convergence::satisfies`](super::Convergence::satisfies). Each built-in one has a standard operation and value
//! type; [`Specification::project`] adapts it to other types.
//!
//! A specification is checked whenever a replica's set of operations is causally closed. If that set never has an
//! operation that the specification constrains, that is an [omission](super::Report::omissions).

mod list;
mod map;
mod register;
mod set;
mod undo;

use std::fmt::Debug;
use std::sync::Arc;

pub use list::{Edit, UndoableEdit, list, list_with_undo, non_interleaving};
pub use map::{MapOp, map, multi_value_map};
pub use register::{last_writer_wins, multi_value_register};
pub use set::{SetOp, add_wins_set, remove_wins_set};

/// An operation that a replica has applied or received.
#[derive(Debug)]
pub struct Event<'a, O, V> {
    /// The index of the replica that applied the operation (its author).
    pub replica: usize,
    pub op: &'a O,
    /// The value that the author read just before applying the operation.
    pub before: &'a V,
    /// The value that the author read just after applying the operation.
    pub after: &'a V,
    /// The index of the operation's bit in a set of operations.
    pub(super) id: usize,
    pub(super) seen: &'a [u64],
}

impl<O, V> Event<'_, O, V> {
    /// Returns whether `other` is visible to this operation: its author had `other` when it applied this one.
    #[must_use]
    pub fn saw(&self, other: &Self) -> bool {
        contains(self.seen, other.id)
    }
}

/// Returns whether a bit set has the operation with this index.
pub(super) fn contains(set: &[u64], operation: usize) -> bool {
    let word = set.get(operation / 64);
    word.is_some_and(|word| word >> (operation % 64) & 1 == 1)
}

/// A value that a replica read, now or earlier in its causal past.
pub(super) struct Read<'a, V> {
    /// The operations that the value must reflect.
    pub(super) visible: &'a [u64],
    /// The operations that the replica had. Those that are not `visible` may have been buffered.
    pub(super) seen: &'a [u64],
    pub(super) value: &'a V,
}

/// Returns why a value is wrong, or else whether the specification constrained it.
type CheckFn<O, V> =
    dyn Fn(&[Event<'_, O, V>], &[Read<'_, V>], &V) -> Result<bool, String> + Send + Sync;

/// The part of a specification that does not depend on the user's types.
#[derive(Clone, Copy)]
pub(super) struct SpecificationInfo {
    pub(super) name: &'static str,
    pub(super) statement: &'static str,
    pub(super) uses_visibility: bool,
    /// Whether the check needs the reads, which are expensive to collect.
    pub(super) uses_reads: bool,
}

impl SpecificationInfo {
    /// Returns whether the specification is evaluated on a replica's operations. `is_causal` says that no author of
    /// them lacked a dependency.
    pub(super) fn applies(&self, is_closed: bool, is_causal: bool, checks_gaps: bool) -> bool {
        if self.uses_visibility {
            // An author with a gap may have buffered an operation, so its visibility is unknown.
            is_closed && is_causal || checks_gaps
        } else {
            is_closed
        }
    }
}

/// A condition on a replica's value, given its operations as [`Event`]s in an order that respects visibility.
///
/// A replica that received operations out of causal order may have buffered some, so the visibility of its own
/// operations is unknown. Sets with such an operation are skipped, except by [`counter`], [`list()`] and
/// [`non_interleaving`].
pub struct Specification<O, V> {
    pub(super) info: SpecificationInfo,
    pub(super) check: Arc<CheckFn<O, V>>,
}

impl<O, V> Clone for Specification<O, V> {
    fn clone(&self) -> Self {
        Specification {
            check: Arc::clone(&self.check),
            ..*self
        }
    }
}

impl<O: 'static, V: 'static> Specification<O, V> {
    /// Creates a specification from a function that accepts a replica's value or returns why it is wrong.
    pub fn new(
        name: &'static str,
        check: impl Fn(&[Event<'_, O, V>], &V) -> Result<(), String> + Send + Sync + 'static,
    ) -> Self {
        Self::partial(name, move |events, _, value| {
            check(events, value).map(|()| !events.is_empty())
        })
    }

    /// Creates a specification from a function that also returns whether it constrained the value.
    fn partial(
        name: &'static str,
        check: impl Fn(&[Event<'_, O, V>], &[Read<'_, V>], &V) -> Result<bool, String>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        Specification {
            info: SpecificationInfo {
                name,
                statement: "The value is correct for the operations that the replica has.",
                uses_visibility: true,
                uses_reads: false,
            },
            check: Arc::new(check),
        }
    }

    /// Creates a specification from a function that also gets every read in the replica's causal past.
    fn with_reads(
        name: &'static str,
        check: impl Fn(&[Event<'_, O, V>], &[Read<'_, V>], &V) -> Result<(), String>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        let mut specification = Self::partial(name, move |events, reads, value| {
            check(events, reads, value).map(|()| !events.is_empty())
        });
        specification.info.uses_reads = true;
        specification
    }

    /// Creates a specification from a function that computes the only correct value from a replica's operations.
    pub fn expecting(
        name: &'static str,
        expected: impl Fn(&[Event<'_, O, V>]) -> V + Send + Sync + 'static,
    ) -> Self
    where
        V: PartialEq + Debug,
    {
        Self::new(name, move |events, value| {
            let expected = expected(events);
            ensure(*value == expected, || format!("expected {expected:?}"))
        })
    }

    /// Sets the name of the property. The specifications of one check need distinct names.
    #[must_use]
    pub fn named(mut self, name: &'static str) -> Self {
        self.info.name = name;
        self
    }

    /// Describes the specification in one sentence, which reports show.
    #[must_use]
    pub fn stated(mut self, statement: &'static str) -> Self {
        self.info.statement = statement;
        self
    }

    /// Adapts the specification to other operation and value types. Operations that `op` maps to `None` are left out.
    pub fn project<P, W>(
        self,
        op: impl Fn(&P) -> Option<O> + Send + Sync + 'static,
        value: impl Fn(&W) -> V + Send + Sync + 'static,
    ) -> Specification<P, W> {
        let check = move |events: &[Event<'_, P, W>], reads: &[Read<'_, W>], read: &W| {
            let parts = events.iter().filter_map(|event| {
                let op = op(event.op)?;
                Some((event, op, value(event.before), value(event.after)))
            });
            let parts = Vec::from_iter(parts);
            let events = parts.iter().map(|(event, op, before, after)| Event {
                replica: event.replica,
                op,
                before,
                after,
                id: event.id,
                seen: event.seen,
            });
            let values = Vec::from_iter(reads.iter().map(|read| value(read.value)));
            let reads = reads.iter().zip(&values).map(|(read, value)| Read {
                visible: read.visible,
                seen: read.seen,
                value,
            });
            (self.check)(
                &Vec::from_iter(events),
                &Vec::from_iter(reads),
                &value(read),
            )
        };
        Specification {
            info: self.info,
            check: Arc::new(check),
        }
    }

    fn without_visibility(mut self) -> Self {
        self.info.uses_visibility = false;
        self
    }
}

/// Returns the specification of a counter that starts at 0. An operation is the amount to add.
#[must_use]
pub fn counter() -> Specification<i64, i64> {
    Specification::expecting("counter", |events| {
        (events.iter()).fold(0, |sum: i64, event| sum.wrapping_add(*event.op))
    })
    .stated("The value is the sum of the operations.")
    .without_visibility()
}

fn ensure(condition: bool, why: impl FnOnce() -> String) -> Result<(), String> {
    if condition { Ok(()) } else { Err(why()) }
}

/// Returns the causally latest of the selected events: those that are visible to no other selected event.
fn latest<'a, 'e, O, V>(
    events: &'a [Event<'e, O, V>],
    selects: impl Fn(&O) -> bool,
) -> Vec<&'a Event<'e, O, V>> {
    // Visibility is transitive, and the events are in causal order.
    let mut latest: Vec<&Event<'e, O, V>> = Vec::new();
    for event in events.iter().rev().filter(|event| selects(event.op)) {
        if !latest.iter().any(|later| later.saw(event)) {
            latest.push(event);
        }
    }
    latest.reverse();
    latest
}
