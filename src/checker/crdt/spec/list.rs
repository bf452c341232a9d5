//! Specifications of lists and text. A value is a string of distinct characters.

use std::collections::BTreeSet;

use super::{Event, Read, Specification, ensure, undo};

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

/// An operation on a list whose authors can undo and redo their own edits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum UndoableEdit {
    Edit(Edit),
    Undo,
    Redo,
}

impl UndoableEdit {
    /// Returns [`Edit::all`], an undo and a redo.
    #[must_use]
    pub fn all(len: usize, fresh: char) -> Vec<Self> {
        let edits = Edit::all(len, fresh).into_iter().map(Self::Edit);
        edits.chain([Self::Undo, Self::Redo]).collect()
    }
}

impl From<Edit> for UndoableEdit {
    fn from(edit: Edit) -> Self {
        UndoableEdit::Edit(edit)
    }
}

type ListEvent<'a> = Event<'a, Edit, String>;

/// Returns the strong list specification (Attiya et al., 2016). The list may start with any items.
#[must_use]
pub fn list() -> Specification<Edit, String> {
    list_of()
}

/// Returns [`list()`], under the same name, for a list with undo and redo.
///
/// An undo or a redo may cover any number of edits. It may only remove items that its author inserted or restored, only
/// restore items that its author removed, and must keep the order of the others. A restored item may be at any index,
/// and appear once for each concurrent restore. It must be present if an insert or a restore saw all its removals, and
/// absent if each was seen by a removal that left no copy. Where a concurrent undo could have changed an item without a
/// visible effect, both outcomes are accepted.
#[must_use]
pub fn list_with_undo() -> Specification<UndoableEdit, String> {
    list_of()
}

fn list_of<O: Copy + Into<UndoableEdit> + 'static>() -> Specification<O, String> {
    let check = |events: &[Event<'_, O, String>], reads: &[Read<'_, String>], value: &String| {
        // The first event saw no other, so its author read the initial list.
        let initial = events.first().map_or(value, |event| event.before);
        let items = check_edits(events, initial)?;
        let is_edit = |event: &Event<'_, O, String>| edit(event).is_some();
        let restored = if events.iter().all(is_edit) {
            check_items(&items, value)?;
            BTreeSet::new()
        } else {
            undo::check_items(events, reads, value)?
        };
        let initial = events.first().map(|event| event.before);
        check_order(
            reads.iter().map(|read| read.value).chain(initial),
            &restored,
        )
    };
    Specification::with_reads("list", check)
        .stated(
            "An edit takes effect at its index, only deleted items are missing, and all reads agree on one order.",
        )
        .without_visibility()
}

fn edit<O: Copy + Into<UndoableEdit>>(event: &Event<'_, O, String>) -> Option<Edit> {
    match (*event.op).into() {
        UndoableEdit::Edit(edit) => Some(edit),
        UndoableEdit::Undo | UndoableEdit::Redo => None,
    }
}

/// Checks the local effect of each edit. Returns the initial and inserted items that no edit deleted, sorted.
fn check_edits<O: Copy + Into<UndoableEdit>>(
    events: &[Event<'_, O, String>],
    initial: &str,
) -> Result<Vec<char>, String> {
    let mut items = Vec::from_iter(initial.chars());
    let mut deleted = Vec::new();
    for event in events {
        let Some(op) = edit(event) else {
            continue;
        };
        let before = event.before;
        let mut expected = Vec::from_iter(before.chars());
        match op {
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
    Ok(items)
}

fn check_items(items: &[char], value: &str) -> Result<(), String> {
    let mut actual = Vec::from_iter(value.chars());
    actual.sort_unstable();
    ensure(actual == items, || format!("expected the items {items:?}"))
}

/// Checks that all reads agree on one order of the items that were never restored: the graph of adjacent items has no
/// cycle.
fn check_order<'a>(
    reads: impl Iterator<Item = &'a String>,
    restored: &BTreeSet<char>,
) -> Result<(), String> {
    let mut pairs = Vec::new();
    for read in reads {
        let mut items = read.chars().filter(|item| !restored.contains(item));
        let Some(mut left) = items.next() else {
            continue;
        };
        pairs.extend(items.map(|right| (std::mem::replace(&mut left, right), right)));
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
