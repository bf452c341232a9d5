//! Specifications of maps that start empty.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use super::{Event, Specification, ensure, latest};

/// An operation on a map.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MapOp<K, T> {
    Put(K, T),
    Remove(K),
}

impl<K: Clone, T: Clone> MapOp<K, T> {
    /// Returns the operations to try on `map`: a put of `item` under each of `keys`, and a remove of each present key.
    pub fn all<V>(keys: impl IntoIterator<Item = K>, item: T, map: &BTreeMap<K, V>) -> Vec<Self> {
        let puts = keys.into_iter().map(|key| MapOp::Put(key, item.clone()));
        puts.chain(map.keys().cloned().map(MapOp::Remove)).collect()
    }
}

impl<K, T> MapOp<K, T> {
    fn key(&self) -> &K {
        let (MapOp::Put(key, _) | MapOp::Remove(key)) = self;
        key
    }

    fn item(&self) -> Option<&T> {
        match self {
            MapOp::Put(_, item) => Some(item),
            MapOp::Remove(_) => None,
        }
    }
}

/// Returns the specification of a map with one value per key. Any one of several concurrent operations on a key may
/// win.
#[must_use]
pub fn map<K, T>() -> Specification<MapOp<K, T>, BTreeMap<K, T>>
where
    K: Ord + Debug + 'static,
    T: PartialEq + Debug + 'static,
{
    let check = |events: &[Event<'_, MapOp<K, T>, _>], value: &BTreeMap<K, T>| {
        for key in events.iter().map(|it| it.op.key()).chain(value.keys()) {
            let latest = latest(events, |op| op.key() == key);
            let mut allowed = Vec::from_iter(latest.iter().map(|event| event.op.item()));
            allowed.extend(latest.is_empty().then_some(None));
            ensure(allowed.contains(&value.get(key)), || {
                format!("expected one of {allowed:?} under {key:?}")
            })?;
        }
        Ok(())
    };
    Specification::new("map", check).stated(
        "Each key shows the result of an operation on it that no other operation on it saw.",
    )
}

/// Returns the specification of an observed-remove map of multi-value registers. A key without values is absent.
#[must_use]
pub fn multi_value_map<K, T>() -> Specification<MapOp<K, T>, BTreeMap<K, BTreeSet<T>>>
where
    K: Clone + Ord + Debug + 'static,
    T: Clone + Ord + Debug + 'static,
{
    Specification::expecting(
        "multi_value_map",
        |events: &[Event<'_, MapOp<K, T>, _>]| {
            let mut expected = BTreeMap::<K, BTreeSet<T>>::new();
            for key in events.iter().map(|event| event.op.key()) {
                let latest = latest(events, |op| op.key() == key).into_iter();
                for item in latest.filter_map(|event| event.op.item()) {
                    expected
                        .entry(key.clone())
                        .or_default()
                        .insert(item.clone());
                }
            }
            expected
        },
    )
    .stated("Each key has the values of the puts that no other operation on the key saw.")
}
