//! Specifications of sets that start empty.

use std::collections::BTreeSet;
use std::fmt::Debug;

use super::{Event, Specification, ensure, latest};

/// An operation on a set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SetOp<T> {
    Add(T),
    Remove(T),
}

impl<T: Clone> SetOp<T> {
    /// Returns the operations to try on `set`: an add of each of `items`, and a remove of each member.
    pub fn all(items: impl IntoIterator<Item = T>, set: &BTreeSet<T>) -> Vec<Self> {
        let removes = set.iter().cloned().map(SetOp::Remove);
        items.into_iter().map(SetOp::Add).chain(removes).collect()
    }

    fn item(&self) -> &T {
        let (SetOp::Add(item) | SetOp::Remove(item)) = self;
        item
    }
}

type SetEvent<'a, T> = Event<'a, SetOp<T>, BTreeSet<T>>;

/// Returns the specification of an add-wins (observed-remove) set.
#[must_use]
pub fn add_wins_set<T: Clone + Ord + Debug + 'static>() -> Specification<SetOp<T>, BTreeSet<T>> {
    Specification::expecting("add_wins_set", |events: &[SetEvent<'_, T>]| {
        let surviving = events.iter().filter_map(|add| {
            let SetOp::Add(item) = add.op else {
                return None;
            };
            let remove = SetOp::Remove(item.clone());
            let is_removed = events.iter().any(|it| *it.op == remove && it.saw(add));
            (!is_removed).then(|| item.clone())
        });
        surviving.collect()
    })
    .stated("An item is a member if it has an add that no remove of it saw.")
}

/// Returns the specification of a remove-wins set.
///
/// Published definitions differ if every remove was seen by an add, but no single add saw them all. Both results are
/// accepted then.
#[must_use]
pub fn remove_wins_set<T: Clone + Ord + Debug + 'static>() -> Specification<SetOp<T>, BTreeSet<T>> {
    let check = |events: &[SetEvent<'_, T>], value: &BTreeSet<T>| {
        for item in events.iter().map(|event| event.op.item()).chain(value) {
            let latest = latest(events, |op| op.item() == item);
            let is_add = |event: &&SetEvent<'_, T>| matches!(event.op, SetOp::Add(_));
            let remove = SetOp::Remove(item.clone());
            let removes = || events.iter().filter(|event| *event.op == remove);
            let saw_all = |add: &&SetEvent<'_, T>| removes().all(|remove| add.saw(remove));
            let may = !latest.is_empty() && latest.iter().all(is_add);
            match value.contains(item) {
                true => ensure(may, || format!("{item:?} must not be a member"))?,
                false => ensure(!may || !latest.iter().any(saw_all), || {
                    format!("{item:?} must be a member")
                })?,
            }
        }
        Ok(())
    };
    Specification::new("remove_wins_set", check)
        .stated("An item is a member if an add of it saw all its removes. It is not if it has no add, or a remove that no add saw.")
}
