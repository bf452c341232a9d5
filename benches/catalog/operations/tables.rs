//! `RouteTable` and its baselines behind one trait.
//!
//! The baselines change a route in place, and check only what the operation needs to find its routes.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::ops::Range;

use bytes::Bytes;
use concord_catalog::route::{catalog_order, overlap};
use concord_catalog::{Route, RouteTable};
use rangemap::RangeMap;
use support::survey::CONCORD;

pub(super) trait Table {
    const NAME: &'static str;

    fn of(routes: &[Route]) -> Self;

    fn lookup(&self, key: &Bytes) -> Option<&Route>;

    /// Returns the sum of the ids of the routes that meet `range`.
    fn overlapping(&self, range: Range<&Bytes>) -> u64;

    /// Splits at `key`. A baseline gives the halves `id` and the id after it.
    fn split(&mut self, key: &Bytes, id: u64) -> Option<()>;

    fn merge(&mut self, key: &Bytes, id: u64) -> Option<()>;

    fn set_group(&mut self, key: &Bytes, group: u64) -> Option<()>;

    fn remove(&mut self, key: &Bytes) -> Option<Route>;

    /// Adds a route with the range and the group of `old`, unless a key of it has an owner.
    fn insert(&mut self, old: &Route, id: u64) -> Option<()>;
}

impl Table for RouteTable {
    const NAME: &'static str = CONCORD;

    fn of(routes: &[Route]) -> Self {
        Self::new(routes.to_vec()).expect("the routes are valid")
    }

    fn lookup(&self, key: &Bytes) -> Option<&Route> {
        self.lookup(key)
    }

    fn overlapping(&self, range: Range<&Bytes>) -> u64 {
        sum(self.overlapping(&range.start[..]..&range.end[..]))
    }

    fn split(&mut self, key: &Bytes, _: u64) -> Option<()> {
        self.split(key).ok().map(drop)
    }

    fn merge(&mut self, key: &Bytes, _: u64) -> Option<()> {
        self.merge(key).ok().map(drop)
    }

    fn set_group(&mut self, key: &Bytes, group: u64) -> Option<()> {
        self.set_group(key, group).ok().map(drop)
    }

    fn remove(&mut self, key: &Bytes) -> Option<Route> {
        self.remove(key)
    }

    fn insert(&mut self, old: &Route, _: u64) -> Option<()> {
        let end = old.end.as_deref().map_or(Unbounded, Excluded);
        self.insert::<&[u8]>((Included(&old.start[..]), end), old.group)
            .ok()
            .map(drop)
    }
}

/// Sorts routes, and checks them as `RouteTable::new` does.
pub(super) fn validated(mut routes: Vec<Route>) -> Vec<Route> {
    routes.sort_unstable_by(catalog_order);
    let mut ids = Vec::from_iter(routes.iter().map(|route| route.id));
    ids.sort_unstable();
    assert!(routes.iter().all(|route| route.validate().is_ok()));
    assert!(overlap(&routes).is_none() && ids.is_sorted_by(|a, b| a < b));
    routes
}

pub(super) fn sum<'a>(routes: impl IntoIterator<Item = &'a Route>) -> u64 {
    routes.into_iter().map(|route| route.id).sum()
}

fn reaches(route: &Route, key: &Bytes) -> bool {
    route.end.as_ref().is_none_or(|end| end > key)
}

/// Turns `route` into its left half, and returns the right one.
fn cut(route: &mut Route, key: &Bytes, id: u64) -> Option<Route> {
    if route.start == key || !reaches(route, key) {
        return None;
    }
    let key = Bytes::copy_from_slice(key);
    (route.id, route.parent) = (id, Some(route.id));
    let end = route.end.replace(key.clone());
    Some(Route {
        id: id + 1,
        start: key,
        end,
        ..*route
    })
}

fn join(left: &mut Route, right: Route, id: u64) -> Option<()> {
    let is_allowed =
        left.end == Some(right.start) && (left.group, left.state) == (right.group, right.state);
    is_allowed.then(|| (left.id, left.end, left.parent) = (id, right.end, None))
}

fn renewed(old: &Route, id: u64) -> Route {
    let copy = |key: &Bytes| Bytes::copy_from_slice(key);
    Route::new(id, copy(&old.start), old.end.as_ref().map(copy), old.group)
}

fn position(routes: &[Route], key: &Bytes) -> Option<usize> {
    routes
        .partition_point(|route| route.start <= key)
        .checked_sub(1)
}

impl Table for Vec<Route> {
    const NAME: &'static str = "sorted Vec";

    fn of(routes: &[Route]) -> Self {
        routes.to_vec()
    }

    fn lookup(&self, key: &Bytes) -> Option<&Route> {
        Some(&self[position(self, key)?]).filter(|route| reaches(route, key))
    }

    fn overlapping(&self, range: Range<&Bytes>) -> u64 {
        let first = self.partition_point(|route| !reaches(route, range.start));
        sum(self[first..]
            .iter()
            .take_while(|route| route.start < range.end))
    }

    fn split(&mut self, key: &Bytes, id: u64) -> Option<()> {
        let at = position(self, key)?;
        cut(&mut self[at], key, id).map(|right| self.insert(at + 1, right))
    }

    fn merge(&mut self, key: &Bytes, id: u64) -> Option<()> {
        let at = position(self, key)?;
        let right = self.remove(at);
        join(&mut self[at - 1], right, id)
    }

    fn set_group(&mut self, key: &Bytes, group: u64) -> Option<()> {
        let at = position(self, key)?;
        reaches(&self[at], key).then(|| self[at].group = group)
    }

    fn remove(&mut self, key: &Bytes) -> Option<Route> {
        let at = position(self, key)?;
        reaches(&self[at], key).then(|| self.remove(at))
    }

    fn insert(&mut self, old: &Route, id: u64) -> Option<()> {
        let at = self.partition_point(|route| reaches(old, &route.start));
        let is_free = at == 0 || !reaches(&self[at - 1], &old.start);
        is_free.then(|| self.insert(at, renewed(old, id)))
    }
}

/// Implements [`Table`] for an ordered map from starts to routes. `$key` makes a start a key, and `$insert` adds an entry.
macro_rules! ordered_map {
    ($map:ty, $name:literal, $key:expr, $insert:ident) => {
        impl Table for $map {
            const NAME: &'static str = $name;

            fn of(routes: &[Route]) -> Self {
                let mut map = Self::new();
                for route in routes {
                    _ = <$map>::$insert(&mut map, $key(&route.start), route.clone());
                }
                map
            }

            fn lookup(&self, key: &Bytes) -> Option<&Route> {
                let (_, route) = self
                    .range::<[u8], _>((Unbounded, Included(&key[..])))
                    .next_back()?;
                reaches(route, key).then_some(route)
            }

            fn overlapping(&self, range: Range<&Bytes>) -> u64 {
                let below = self
                    .range::<[u8], _>((Unbounded, Excluded(&range.end[..])))
                    .rev();
                sum(below
                    .map(|(_, route)| route)
                    .take_while(|route| reaches(route, range.start)))
            }

            fn split(&mut self, key: &Bytes, id: u64) -> Option<()> {
                let (_, route) = self
                    .range_mut::<[u8], _>((Unbounded, Included(&key[..])))
                    .next_back()?;
                let right = cut(route, key, id)?;
                _ = <$map>::$insert(self, $key(&right.start), right);
                Some(())
            }

            fn merge(&mut self, key: &Bytes, id: u64) -> Option<()> {
                let right = self.remove(&key[..])?;
                let (_, left) = self
                    .range_mut::<[u8], _>((Unbounded, Excluded(&key[..])))
                    .next_back()?;
                join(left, right, id)
            }

            fn set_group(&mut self, key: &Bytes, group: u64) -> Option<()> {
                let (_, route) = self
                    .range_mut::<[u8], _>((Unbounded, Included(&key[..])))
                    .next_back()?;
                reaches(route, key).then(|| route.group = group)
            }

            fn remove(&mut self, key: &Bytes) -> Option<Route> {
                let start = Table::lookup(self, key)?.start.clone();
                self.remove(not_empty(&start))
            }

            fn insert(&mut self, old: &Route, id: u64) -> Option<()> {
                let end = old.end.as_deref().map_or(Unbounded, Excluded);
                let before = self.range::<[u8], _>((Unbounded, end)).next_back();
                before
                    .is_none_or(|(_, route)| !reaches(route, &old.start))
                    .then(|| {
                        let route = renewed(old, id);
                        _ = <$map>::$insert(self, $key(&route.start), route);
                    })
            }
        }
    };
}

/// The empty key is a prefix of all others, which `blart` does not allow.
fn not_empty(key: &[u8]) -> &[u8] {
    if key.is_empty() { &[0] } else { key }
}

fn shared(key: &Bytes) -> Bytes {
    if key.is_empty() {
        Bytes::from_static(&[0])
    } else {
        key.clone()
    }
}

fn boxed(key: &Bytes) -> Box<[u8]> {
    not_empty(key).into()
}

ordered_map!(BTreeMap<Bytes, Route>, "BTreeMap", shared, insert);
ordered_map!(
    blart::TreeMap<Box<[u8]>, Route>,
    "blart 0.6.0",
    boxed,
    try_insert
);

/// Returns the keys of a route. No generated key reaches the end that stands for none.
fn range_of(route: &Route) -> Range<Bytes> {
    route.start.clone()..route.end.clone().unwrap_or(Bytes::from_static(&[0xff]))
}

impl Table for RangeMap<Bytes, Route> {
    const NAME: &'static str = "rangemap 1.10.1";

    fn of(routes: &[Route]) -> Self {
        routes
            .iter()
            .map(|route| (range_of(route), route.clone()))
            .collect()
    }

    fn lookup(&self, key: &Bytes) -> Option<&Route> {
        self.get(key)
    }

    fn overlapping(&self, range: Range<&Bytes>) -> u64 {
        sum(self
            .overlapping(range.start.clone()..range.end.clone())
            .map(|(_, route)| route))
    }

    fn split(&mut self, key: &Bytes, id: u64) -> Option<()> {
        let mut left = self.get(key)?.clone();
        let right = cut(&mut left, key, id)?;
        self.extend([left, right].map(|half| (range_of(&half), half)));
        Some(())
    }

    fn merge(&mut self, key: &Bytes, id: u64) -> Option<()> {
        let right = self.get(key)?.clone();
        let mut left = self
            .overlapping(Bytes::new()..key.clone())
            .next_back()?
            .1
            .clone();
        join(&mut left, right, id).map(|()| self.insert(range_of(&left), left))
    }

    fn set_group(&mut self, key: &Bytes, group: u64) -> Option<()> {
        let route = Route {
            group,
            ..self.get(key)?.clone()
        };
        self.insert(range_of(&route), route);
        Some(())
    }

    fn remove(&mut self, key: &Bytes) -> Option<Route> {
        let route = self.get(key)?.clone();
        self.remove(range_of(&route));
        Some(route)
    }

    fn insert(&mut self, old: &Route, id: u64) -> Option<()> {
        let route = renewed(old, id);
        let range = range_of(&route);
        (!self.overlaps(&range)).then(|| self.insert(range, route))
    }
}
