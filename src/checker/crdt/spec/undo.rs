//! The items of a list with undo and redo.
//!
//! Libraries insert a copy of a deleted item, revive the item, or count its deletes, and one undo may cover several
//! edits. So an undo is judged by its effect on its author's value. An effect can also be hidden: where deletes are
//! counted, undoing one of two changes no value yet.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use super::{Edit, Event, Read, UndoableEdit, ensure};

#[derive(Clone, Copy, PartialEq)]
enum Effect {
    Insert,
    Delete,
    /// An undo or a redo removed the item.
    Retract,
    Restore,
    /// An undo or a redo may have removed or restored the item without changing its author's value.
    Hidden,
}

/// The effect of one operation on one item.
struct Change<'a, O> {
    event: &'a Event<'a, O, String>,
    effect: Effect,
    /// The number of copies that were added or removed, or 1 for a hidden effect.
    copies: usize,
    /// Whether the author read the item afterwards.
    is_present: bool,
}

impl<O> Change<'_, O> {
    fn saw(&self, other: &Self) -> bool {
        self.event.saw(other.event)
    }

    fn adds(&self) -> bool {
        matches!(self.effect, Effect::Insert | Effect::Restore)
    }

    fn removes(&self) -> bool {
        matches!(self.effect, Effect::Delete | Effect::Retract)
    }

    fn may_restore(&self) -> bool {
        matches!(self.effect, Effect::Restore | Effect::Hidden)
    }
}

/// The changes of one item, in causal order.
struct Item<'a, O> {
    is_initial: bool,
    changes: Vec<Change<'a, O>>,
}

impl<O> Item<'_, O> {
    fn new(is_initial: bool) -> Self {
        Item {
            is_initial,
            changes: Vec::new(),
        }
    }

    /// Returns the number of copies in an author's changes with these effects.
    fn total(&self, author: usize, effects: &[Effect]) -> usize {
        let changes = self.changes.iter();
        let selected = changes
            .filter(|change| change.event.replica == author && effects.contains(&change.effect));
        selected.map(|change| change.copies).sum()
    }

    /// Returns whether an undo's author has changed the item, and a removal could hide another change.
    fn may_hide(&self, undo: &Event<'_, O, String>) -> bool {
        let changes = || self.changes.iter();
        changes().any(|change| change.event.replica == undo.replica)
            && changes().any(|change| change.removes() && undo.saw(change.event))
    }

    /// Returns whether an author read the item after everything that could have removed it.
    fn must_be_present(&self) -> bool {
        let removals = || self.changes.iter().rev().filter(|change| !change.adds());
        let is_last = |change: &Change<'_, O>| {
            removals().all(|removal| std::ptr::eq(removal, change) || change.saw(removal))
        };
        let mut changes = self.changes.iter().rev();
        removals().next().is_none() || changes.any(|change| change.is_present && is_last(change))
    }

    /// Returns the number of copies from inserts and restores after which no author found the item gone.
    fn max_copies(&self) -> usize {
        let absences = || (self.changes.iter().rev()).filter(|change| !change.is_present);
        let standing = (self.changes.iter())
            .filter(|change| !change.removes() && !absences().any(|absence| absence.saw(change)));
        let mut copies = usize::from(self.is_initial && absences().next().is_none());
        let mut may_be_revived = false;
        for change in standing {
            if change.adds() {
                copies += change.copies;
            } else {
                may_be_revived |= change.is_present || self.has_concurrent_restore(change);
            }
        }
        copies.max(may_be_revived.into())
    }

    /// Returns whether another restore could lift the removal that hides this one.
    fn has_concurrent_restore(&self, hidden: &Change<'_, O>) -> bool {
        let mut restores = self.changes.iter().filter(|change| change.may_restore());
        restores
            .any(|other| !std::ptr::eq(other, hidden) && !other.saw(hidden) && !hidden.saw(other))
    }
}

type Items<'a, O> = BTreeMap<char, Item<'a, O>>;

/// Checks the local effect of each undo and redo, and the number of copies of each item in the value. Returns the items
/// that were restored. The indices of the edits must be in range.
pub(super) fn check_items<O: Copy + Into<UndoableEdit>>(
    events: &[Event<'_, O, String>],
    reads: &[Read<'_, String>],
    value: &str,
) -> Result<BTreeSet<char>, String> {
    let initial = events.first().map_or(value, |event| event.before);
    let mut items = Items::from_iter(initial.chars().map(|item| (item, Item::new(true))));
    for event in events {
        record(&mut items, event)?;
    }
    let actual = Copies::new(value);
    if let Some(item) = value.chars().find(|item| !items.contains_key(item)) {
        return Err(format!("{item:?} was never inserted"));
    }
    let has_gap = has_gap(events, reads);
    for (character, item) in &items {
        if !(has_gap && item.changes.iter().any(Change::may_restore)) {
            check_copies(*character, item, actual.count(*character))?;
        }
    }
    items.retain(|_, item| (item.changes.iter()).any(|change| change.effect == Effect::Restore));
    Ok(items.into_keys().collect())
}

/// Returns whether an author may have buffered an operation, so that its visibility is unknown.
fn has_gap<O>(events: &[Event<'_, O, String>], reads: &[Read<'_, String>]) -> bool {
    let mut with_gaps = reads.iter().filter(|read| read.visible != read.seen);
    with_gaps.any(|read| events.iter().any(|event| event.seen == read.seen))
}

fn check_copies<O>(character: char, item: &Item<'_, O>, copies: usize) -> Result<(), String> {
    if copies == 0 {
        return ensure(!item.must_be_present(), || {
            format!("{character:?} must be present: no removal follows its last insert or restore")
        });
    }
    match item.max_copies() {
        0 => Err(format!(
            "{character:?} must be absent: it was removed after every insert and restore"
        )),
        max => ensure(copies <= max, || {
            format!("{character:?} appears {copies} times, but at most {max} can remain")
        }),
    }
}

/// Adds the changes of an operation to the items.
fn record<'a, O: Copy + Into<UndoableEdit>>(
    items: &mut Items<'a, O>,
    event: &'a Event<'a, O, String>,
) -> Result<(), String> {
    match (*event.op).into() {
        UndoableEdit::Edit(edit) => {
            let (character, effect) = match edit {
                Edit::Insert(_, character) => (character, Effect::Insert),
                Edit::Delete(index) => {
                    let character = event.before.chars().nth(index);
                    (character.expect("the index is in range"), Effect::Delete)
                }
            };
            let item = items.entry(character).or_insert_with(|| Item::new(false));
            item.changes.push(Change {
                event,
                effect,
                copies: 1,
                is_present: event.after.contains(character),
            });
            Ok(())
        }
        undo => record_undo(items, event).map_err(|why| {
            let Event { before, after, .. } = event;
            format!("{undo:?} on {before:?} gave {after:?}, but {why}")
        }),
    }
}

fn record_undo<'a, O>(
    items: &mut Items<'a, O>,
    event: &'a Event<'a, O, String>,
) -> Result<(), String> {
    let before = Copies::new(event.before);
    let after = Copies::new(event.after);
    if let Some(item) = event.after.chars().find(|item| !items.contains_key(item)) {
        return Err(format!("{item:?} was never inserted"));
    }
    for (character, item) in items {
        let old = before.count(*character);
        let new = after.count(*character);
        let effect = match new.cmp(&old) {
            Ordering::Less => Effect::Retract,
            Ordering::Greater => Effect::Restore,
            Ordering::Equal if item.may_hide(event) => Effect::Hidden,
            Ordering::Equal => continue,
        };
        item.changes.push(Change {
            event,
            effect,
            copies: new.abs_diff(old).max(1),
            is_present: new > 0,
        });
        check_ownership(*character, item, event.replica, effect)?;
    }
    let is_kept = |item: &char| before.count(*item) == after.count(*item);
    let kept = event.before.chars().filter(is_kept);
    ensure(kept.eq(event.after.chars().filter(is_kept)), || {
        "it must keep the order of the other items".to_owned()
    })
}

/// Checks that an author's undos reverse no more than its own changes of an item.
fn check_ownership<O>(
    character: char,
    item: &Item<'_, O>,
    author: usize,
    effect: Effect,
) -> Result<(), String> {
    use Effect::{Delete, Hidden, Insert, Restore, Retract};
    let (reversed, verb) = match effect {
        Retract => ([Insert, Restore, Hidden], "insert or restore"),
        Restore => ([Delete, Retract, Hidden], "removal"),
        _ => return Ok(()),
    };
    let is_own = item.total(author, &[effect]) <= item.total(author, &reversed);
    ensure(is_own, || {
        format!("its author has no {verb} of {character:?} to reverse")
    })
}

/// The items of a value, sorted.
struct Copies(Vec<char>);

impl Copies {
    fn new(value: &str) -> Self {
        let mut items = Vec::from_iter(value.chars());
        items.sort_unstable();
        Copies(items)
    }

    fn count(&self, item: char) -> usize {
        let rest = &self.0[self.0.partition_point(|other| *other < item)..];
        rest.iter().take_while(|other| **other == item).count()
    }
}
