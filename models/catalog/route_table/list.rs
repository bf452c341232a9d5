//! The reference of a `RouteTable`: a sorted list of whole routes.

use std::collections::BTreeMap;
use std::ops::Bound::{self, Excluded, Included, Unbounded};

use bytes::Bytes;
use concord_catalog::{Error, Route, RouteState, TableError};

use crate::oracle::{contains, route_flaw};

pub(super) type Key = &'static [u8];
pub(super) type KeyRange = (Bound<Key>, Bound<Key>);

#[derive(Clone, Copy, Debug)]
pub(super) enum Change {
    Insert(KeyRange, u64),
    Split(Key),
    Merge(Key),
    SetGroup(Key, u64),
    SetState(Key, RouteState),
    Remove(Key),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct List {
    by_start: BTreeMap<Bytes, Route>,
    pub(super) largest_id: u64,
}

impl List {
    pub(super) fn new<'a>(routes: impl Iterator<Item = &'a Route> + Clone) -> Self {
        let ids = routes
            .clone()
            .flat_map(|it| [it.id, it.parent.unwrap_or(0)]);
        List {
            by_start: routes.map(|it| (it.start.clone(), it.clone())).collect(),
            largest_id: ids.max().unwrap_or(0),
        }
    }

    pub(super) fn routes(&self) -> impl ExactSizeIterator<Item = &Route> + Clone {
        self.by_start.values()
    }

    fn last_before(&self, bound: Bound<&[u8]>) -> Option<&Route> {
        let mut earlier = self.by_start.range::<[u8], _>((Unbounded, bound));
        Some(earlier.next_back()?.1)
    }

    pub(super) fn owner(&self, key: &[u8]) -> Option<&Route> {
        self.last_before(Included(key)).filter(|it| owns(it, key))
    }

    pub(super) fn overlapping(&self, range: KeyRange) -> Vec<&Route> {
        let keys = route_of(range, 0, 0);
        let after_start = (Excluded(&keys.start), Unbounded);
        let later = self.by_start.range::<Bytes, _>(after_start);
        let later = later.map_while(|(start, route)| owns(&keys, start).then_some(route));
        let first = self.owner(&keys.start).filter(|_| owns(&keys, &keys.start));
        first.into_iter().chain(later).collect()
    }

    /// Returns the route that ends at a key, and the one that starts there.
    fn around(&self, key: &[u8]) -> Option<[&Route; 2]> {
        let left = self.last_before(Excluded(key))?;
        (left.end.as_deref() == Some(key)).then_some([left, self.by_start.get(key)?])
    }

    /// Makes a change, and returns the routes that the table must return, or `None` if the table must refuse it. The
    /// table chooses the `ids` of new routes.
    pub(super) fn change(&mut self, change: Change, ids: [u64; 2]) -> Option<Vec<Route>> {
        let successor = |old: &Route, id, parent| Route {
            id,
            parent,
            split_at: None,
            ..old.clone()
        };
        let new = match change {
            Change::Insert(range, _) if !self.overlapping(range).is_empty() => return None,
            Change::Insert(range, group) => vec![route_of(range, ids[0], group)],
            Change::Split(key) => {
                let old = self.owner(key)?;
                let mut halves = ids.map(|id| successor(old, id, Some(old.id)));
                halves[0].end = Some(key.into());
                halves[1].start = key.into();
                halves.into()
            }
            Change::Merge(key) => {
                let [left, right] = self.around(key).filter(|pair| are_alike(*pair))?;
                let mut merged = successor(left, ids[0], None);
                merged.end.clone_from(&right.end);
                self.by_start.remove(key);
                vec![merged]
            }
            Change::SetGroup(key, group) => {
                let old = self.owner(key)?.clone();
                vec![Route { group, ..old }]
            }
            Change::SetState(key, state) => {
                let old = self.owner(key)?.clone();
                vec![Route { state, ..old }]
            }
            Change::Remove(key) => {
                let start = self.owner(key)?.start.clone();
                return Some(Vec::from_iter(self.by_start.remove(&start)));
            }
        };
        if new.iter().any(|route| route_flaw(route).is_some()) {
            return None;
        }
        for route in &new {
            self.largest_id = self.largest_id.max(route.id);
            self.by_start.insert(route.start.clone(), route.clone());
        }
        Some(new)
    }

    /// Returns whether an error gives a true reason to refuse a change. If there are several, any will do.
    pub(super) fn justifies(&self, change: Change, error: &TableError) -> bool {
        use Change::{Insert, Merge, Remove, SetGroup, SetState, Split};
        use TableError::{Invalid, NoBoundary, NoOwner, Overlap, Unequal};
        match (change, error) {
            (Split(key) | SetGroup(key, _) | SetState(key, _) | Remove(key), NoOwner(named)) => {
                named == key && self.owner(key).is_none()
            }
            (Split(key), Invalid(Error::SplitKeyAtBoundary { route_id })) => {
                self.by_start.get(key).is_some_and(|it| it.id == *route_id)
            }
            (Merge(key), NoBoundary(named)) => named == key && self.around(key).is_none(),
            (Merge(key), Unequal { left, right }) => {
                self.around(key) == Some([left, right]) && !are_alike([left, right])
            }
            (Insert(range, _), Overlap { left, right }) => {
                let is_named = |route: &&Route| [&**left, &**right].contains(route);
                owns(left, &right.start) && self.overlapping(range).iter().any(is_named)
            }
            (Insert(..) | Merge(_), Invalid(Error::RouteIdOverflow)) => self.largest_id == u64::MAX,
            // An id must remain after those of both halves (spec 7, step 6).
            (Split(_), Invalid(Error::SplitRouteIdOverflow)) => u64::MAX - self.largest_id < 3,
            (Insert(range, group), Invalid(error)) => {
                route_flaw(&route_of(range, 1, group)) == Some(error.code())
            }
            (SetGroup(_, 0), Invalid(Error::GroupIdRequired { .. })) => true,
            (SetState(_, state), Invalid(Error::InvalidRouteState { .. })) => u8::from(state) > 3,
            _ => false,
        }
    }
}

pub(super) fn owns(route: &Route, key: &[u8]) -> bool {
    contains(&route.start, route.end.as_deref(), key)
}

fn are_alike([left, right]: [&Route; 2]) -> bool {
    left.group == right.group && left.state == right.state
}

/// Returns the route that has exactly the keys of a range.
fn route_of((start, end): KeyRange, id: u64, group: u64) -> Route {
    let next = |key: Key| Bytes::from([key, b"\0"].concat());
    let start = match start {
        Included(key) => key.into(),
        Excluded(key) => next(key),
        Unbounded => Bytes::new(),
    };
    let end = match end {
        Included(key) => Some(next(key)),
        Excluded(key) => Some(key.into()),
        Unbounded => None,
    };
    Route::new(id, start, end, group)
}
