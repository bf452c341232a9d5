//! Specifications of lists and text. A value is a string of distinct characters.

use super::{Event, Read, Specification, ensure};

/// An operation on a list. Indices count characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Edit {
    Insert(usize, char),
    Delete(usize),
}

impl Edit {
    /// Returns every insert of `fresh` into a list of this length, and every delete.
    #[must_use]
    pub fn all(len: usize, fresh: char) -> Vec<Self> {
        let inserts = (0..=len).map(|index| Edit::Insert(index, fresh));
        inserts.chain((0..len).map(Edit::Delete)).collect()
    }
}

type ListEvent<'a> = Event<'a, Edit, String>;

/// Returns the strong list specification (Attiya et al., 2016). The list may start with any items.
#[must_use]
pub fn list() -> Specification<Edit, String> {
    let check = |events: &[ListEvent<'_>], reads: &[Read<'_, String>], value: &String| {
        check_items(events, value)?;
        check_order(events, reads)
    };
    Specification::with_reads("list", check)
        .stated(
            "An edit takes effect at its index, only deleted items are missing, and all reads agree on one order.",
        )
        .without_visibility()
}

/// Checks the local effect of each edit, and that the value has exactly the inserted items that were not deleted.
fn check_items(events: &[ListEvent<'_>], value: &str) -> Result<(), String> {
    // The first event saw no other, so its author read the initial list.
    let initial = events.first().map_or(value, |event| event.before);
    let (mut items, mut deleted) = (Vec::from_iter(initial.chars()), Vec::new());
    for event in events {
        let (op, before, mut expected) =
            (event.op, event.before, Vec::from_iter(event.before.chars()));
        match *op {
            Edit::Insert(index, item) if index <= expected.len() => {
                expected.insert(index, item);
                items.push(item);
            }
            Edit::Delete(index) if index < expected.len() => deleted.push(expected.remove(index)),
            _ => return Err(format!("{op:?} is out of range in {before:?}")),
        }
        ensure(event.after.chars().eq(expected.iter().copied()), || {
            let expected = String::from_iter(expected);
            format!("{op:?} on {before:?} must give {expected:?}")
        })?;
    }
    items.sort_unstable();
    let repeated = items.windows(2).find(|pair| pair[0] == pair[1]);
    assert!(
        repeated.is_none(),
        "list items must be distinct: insert `fresh`"
    );
    items.retain(|item| !deleted.contains(item));
    let mut actual = Vec::from_iter(value.chars());
    actual.sort_unstable();
    ensure(actual == items, || format!("expected the items {items:?}"))
}

/// Checks that all reads agree on one order of the items: the graph of adjacent items has no cycle.
fn check_order(events: &[ListEvent<'_>], reads: &[Read<'_, String>]) -> Result<(), String> {
    let initial = events.first().map(|event| event.before);
    let mut pairs = Vec::new();
    for read in reads.iter().map(|read| read.value).chain(initial) {
        pairs.extend(read.chars().zip(read.chars().skip(1)));
    }
    pairs.sort_unstable();
    pairs.dedup();
    // Remove the pairs that lie on no cycle and between no two cycles, a layer at a time.
    loop {
        let lefts = Vec::from_iter(pairs.iter().map(|pair| pair.0));
        let mut rights = Vec::from_iter(pairs.iter().map(|pair| pair.1));
        rights.sort_unstable();
        pairs.retain(|(left, right)| {
            rights.binary_search(left).is_ok() && lefts.binary_search(right).is_ok()
        });
        if pairs.len() == lefts.len() || pairs.is_empty() {
            break;
        }
    }
    ensure(pairs.is_empty(), || {
        let pairs = pairs.iter().map(|(a, b)| format!("{a:?} before {b:?}"));
        format!("reads had {}", Vec::from_iter(pairs).join(", "))
    })
}

/// Returns the specification of forward non-interleaving (Weidner and Kleppmann, 2023): runs of characters that are
/// typed left to right stay together.
///
/// Sets of operations with a delete are skipped, because an insert's left neighbor may then be a tombstone.
#[must_use]
pub fn non_interleaving() -> Specification<Edit, String> {
    let check = |events: &[ListEvent<'_>], _: &[Read<'_, String>], value: &String| {
        // Each inserted item with its left neighbor at the time.
        let mut origins = Vec::new();
        let mut can_interleave = false;
        for event in events {
            let Edit::Insert(index, item) = *event.op else {
                return Ok(false);
            };
            if let Some(left) = index
                .checked_sub(1)
                .and_then(|at| event.before.chars().nth(at))
            {
                origins.push((left, item));
                let is_concurrent = |other: &ListEvent<'_>| {
                    other.id != event.id && !other.saw(event) && !event.saw(other)
                };
                can_interleave |= events.iter().any(is_concurrent);
            }
        }
        for (left, item) in &origins {
            let next = value.chars().skip_while(|it| it != left).nth(1);
            ensure(
                next.is_some_and(|it| origins.contains(&(*left, it))),
                || {
                    format!(
                        "{item:?} was typed directly after {left:?}, but another run separates them"
                    )
                },
            )?;
        }
        Ok(can_interleave)
    };
    Specification::partial("non_interleaving", check)
        .stated("Until an item is deleted: if items were inserted directly after an item, one of them directly follows it.")
        .without_visibility()
}
