//! Operations on lists of routes that are sorted by start (spec 8).

use std::ops::Range;

use bytes::Bytes;
use serde::Serialize;

use crate::error::Error;
use crate::limits::DEFAULT_GROUP;
use crate::route::{Route, RouteState};

/// A route in an engine's table: a key range, its owning group and its access count (spec 1.1).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct EngineRoute {
    /// The route's id; 0 if it is not from the catalog.
    pub id: u64,
    /// The first key of the half-open range.
    pub start: Bytes,
    /// The exclusive end of the range; `None` if unbounded. An empty end is below every key.
    pub end: Option<Bytes>,
    /// The replication group that owns the range; may be 0 for a route added by `update_route`.
    pub group: u64,
    /// The route's state.
    pub state: RouteState,
    /// The number of accesses since the route entered the table.
    pub load: u64,
}

impl EngineRoute {
    /// Returns the default route (spec 8): all keys, the default group, active, no id.
    pub const fn default_route() -> Self {
        Self::registered(Bytes::new(), None, DEFAULT_GROUP)
    }

    /// Returns a route as `update_route` registers it (spec 8): active, no id, no load.
    pub const fn registered(start: Bytes, end: Option<Bytes>, group: u64) -> Self {
        Self {
            id: 0,
            start,
            end,
            group,
            state: RouteState::Active,
            load: 0,
        }
    }

    /// Returns a part of the route, which has its group and state, but no id and no load.
    pub(super) fn part(&self, start: Bytes, end: Option<Bytes>) -> Self {
        Self {
            state: self.state,
            ..Self::registered(start, end, self.group)
        }
    }

    /// Returns whether the route ends after `key`, regardless of its start.
    fn reaches_past(&self, key: &[u8]) -> bool {
        self.end.as_ref().is_none_or(|end| end > key)
    }
}

/// Converts a descriptor to a route with load 0.
impl From<&Route> for EngineRoute {
    fn from(route: &Route) -> Self {
        Self {
            id: route.id,
            start: route.start.clone(),
            end: route.end.clone(),
            group: route.group,
            state: route.state,
            load: 0,
        }
    }
}

/// Returns the index of the route that owns `key`: the last one that starts at or before it, if it extends past it.
/// O(log n).
pub fn owner(routes: &[EngineRoute], key: &[u8]) -> Option<usize> {
    let behind = routes.partition_point(|route| route.start <= key);
    let last = behind.checked_sub(1)?;
    routes[last].reaches_past(key).then_some(last)
}

/// Returns, in list order, the routes that end after `start` and begin before `end`. O(n).
pub fn intersecting<'a>(
    routes: &'a [EngineRoute],
    start: &'a [u8],
    end: Option<&'a [u8]>,
) -> impl Iterator<Item = &'a EngineRoute> {
    let behind = match end {
        Some(end) => routes.partition_point(|route| route.start < end),
        None => routes.len(),
    };
    let before_the_end = routes[..behind].iter();
    before_the_end.filter(move |route| route.reaches_past(start))
}

/// Replaces the routes that overlap `new` by `new` and their parts outside it. Returns their former indices.
pub(super) fn assign(routes: &mut Vec<EngineRoute>, new: EngineRoute) -> Range<usize> {
    if !new.reaches_past(&new.start) {
        return 0..0;
    }
    // The routes are disjoint, so their ends are sorted too.
    let first = routes.partition_point(|route| !route.reaches_past(&new.start));
    let behind = routes.partition_point(|route| new.reaches_past(&route.start));
    let overlapped = &routes[first..behind];
    let below = overlapped.first().filter(|route| route.start < new.start);
    let below = below.map(|route| route.part(route.start.clone(), Some(new.start.clone())));
    let above = match (overlapped.last(), &new.end) {
        (Some(route), Some(end)) if route.reaches_past(end) => {
            Some(route.part(end.clone(), route.end.clone()))
        }
        _ => None,
    };
    routes.splice(first..behind, below.into_iter().chain([new]).chain(above));
    first..behind
}

/// Replaces a route of the list with its halves.
pub(super) fn split(routes: &mut Vec<EngineRoute>, [left, right]: &[Route; 2]) {
    let at = routes.partition_point(|route| route.start < left.start);
    routes[at] = left.into();
    routes.insert(at + 1, right.into());
}

/// Undoes splits: replaces all parts of `parent` with `parent`.
pub(super) fn merge(routes: &mut Vec<EngineRoute>, parent: &EngineRoute) {
    let first = routes.partition_point(|route| route.start < parent.start);
    let end = routes.partition_point(|route| parent.reaches_past(&route.start));
    routes.splice(first..end, [parent.clone()]);
}

/// Sorts routes by start. Fails for the first adjacent pair that has the same start or overlaps (spec 8, apply
/// snapshot, step 3).
pub(super) fn arrange(routes: &mut [EngineRoute]) -> Result<(), Error> {
    routes.sort_by(|a, b| a.start.cmp(&b.start));
    let mut neighbours = routes.array_windows();
    neighbours.try_for_each(|[left, right]| match &left.end {
        Some(_) if left.start == right.start => Err(order_error(left, right)),
        Some(end) if *end > right.start => Err(Error::SnapshotRouteOverlap {
            left: left.id,
            right: right.id,
        }),
        Some(_) => Ok(()),
        None => Err(order_error(left, right)),
    })
}

const fn order_error(left: &EngineRoute, right: &EngineRoute) -> Error {
    Error::SnapshotRouteOrder {
        left: left.id,
        right: right.id,
    }
}
