//! Route descriptors, with their validation, their sort order and the next free route id (spec 1.1, 4).

use std::cmp::Ordering;
use std::collections::BTreeSet;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::error::Error;
use super::limits::LAST_STATE;

/// A route as the catalog stores it: a key range and its owning group (spec 1.1). It is not necessarily valid. `Ord`
/// compares its fields; tables are sorted by [`catalog_order`].
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Route {
    /// The id, unique within a table and over time; 0 means no id.
    pub id: u64,
    /// The first key of the half-open range.
    pub start: Bytes,
    /// The exclusive end of the range; `None` if unbounded. An empty end is below every key.
    pub end: Option<Bytes>,
    /// The replication group that owns the range; 0 means no group.
    pub group: u64,
    /// The route's state, at most [`LAST_STATE`].
    pub state: u8,
    /// The id of the route that this one was split from. Never checked.
    pub parent: u64,
    /// The timestamp of the split that created the route, or 0. Level 2 only (spec 13.1).
    pub split_at: u64,
}

impl Route {
    /// Creates an active route without a parent. Set other fields as in `Route { state: 1, ..Route::new(id, start, end,
    /// group) }`.
    pub const fn new(id: u64, start: Bytes, end: Option<Bytes>, group: u64) -> Self {
        Self {
            id,
            start,
            end,
            group,
            state: 0,
            parent: 0,
            split_at: 0,
        }
    }

    /// Validates the id, group, state and range (spec 4). Fails with the first of `RouteIdRequired`, `GroupIdRequired`,
    /// `InvalidRouteState` and `InvalidRouteRange` that applies.
    pub fn validate(&self) -> Result<(), Error> {
        let route_id = self.id;
        if route_id == 0 {
            return Err(Error::RouteIdRequired);
        }
        if self.group == 0 {
            return Err(Error::GroupIdRequired { route_id });
        }
        if self.state > LAST_STATE {
            let state = self.state;
            return Err(Error::InvalidRouteState { route_id, state });
        }
        match &self.end {
            Some(end) if self.start >= end => Err(Error::InvalidRouteRange { route_id }),
            _ => Ok(()),
        }
    }
}

/// Validates each route in order, and checks that its id is new (spec 4, 8). Returns the first error; `duplicate`
/// builds the error for a repeated id.
pub fn validate_each<'a>(
    routes: impl IntoIterator<Item = &'a Route>,
    duplicate: impl Fn(u64) -> Error,
) -> Result<(), Error> {
    let mut seen = BTreeSet::new();
    for route in routes {
        route.validate()?;
        if !seen.insert(route.id) {
            return Err(duplicate(route.id));
        }
    }
    Ok(())
}

/// Compares routes by start, then end (unbounded last), then id (spec 4). The order is total if ids are unique.
pub fn catalog_order(left: &Route, right: &Route) -> Ordering {
    let starts = left.start.cmp(&right.start);
    starts
        .then_with(|| match (&left.end, &right.end) {
            (Some(left), Some(right)) => left.cmp(right),
            (left, right) => left.is_none().cmp(&right.is_none()),
        })
        .then_with(|| left.id.cmp(&right.id))
}

/// Validates routes and sorts them into catalog order (spec 4). Fails like [`validate_each`], with `DuplicateRouteId`
/// for a repeated id.
pub fn normalise(mut routes: Vec<Route>) -> Result<Vec<Route>, Error> {
    validate_each(&routes, |route_id| Error::DuplicateRouteId { route_id })?;
    routes.sort_unstable_by(catalog_order);
    Ok(routes)
}

/// Returns the first pair of adjacent routes that overlap, in a table in catalog order (spec 6.2 step 2). Gaps are
/// allowed.
pub fn overlap(routes: &[Route]) -> Option<(&Route, &Route)> {
    let mut neighbours = routes.windows(2).map(|pair| (&pair[0], &pair[1]));
    neighbours.find(|(left, right)| left.end.as_ref().is_none_or(|end| *end > right.start))
}

/// Returns the largest id plus one, or 1 without routes (spec 4). Fails with `RouteIdOverflow` if the largest id is
/// 2^64-1. Does not validate the routes.
pub fn floor(routes: &[Route]) -> Result<u64, Error> {
    let largest = routes.iter().map(|route| route.id).max().unwrap_or(0);
    largest.checked_add(1).ok_or(Error::RouteIdOverflow)
}
