//! Route descriptors, with their validation, their sort order and the next free route id (spec 1.1, 4).

use std::cmp::Ordering;
use std::collections::BTreeSet;

use bytes::Bytes;
use concord_base::wide;
use serde::{Deserialize, Serialize};

use super::error::Error;

/// A route as the catalog stores it: a key range and its owning group (spec 1.1).
///
/// ```
/// use concord_catalog::Route;
///
/// // Route 1 assigns the keys from "a" up to "m" to group 7.
/// let route = Route::new(1, "a".into(), Some("m".into()), 7);
/// assert_eq!(route.validate(), Ok(()));
/// assert_eq!(route.parent, None);
/// ```
///
/// A route is not necessarily valid. `Ord` compares its fields; tables are sorted by [`catalog_order`]. Ids and commit
/// timestamps start at 1, so stores and serialized forms have 0 for a `parent` or `split_at` of `None`, and `Some(0)` is
/// read back as `None`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
// TOML leaves out an `end` of `None`, so a misspelled one would otherwise make the route unbounded.
#[serde(deny_unknown_fields)]
pub struct Route {
    /// The id, from 1, unique within a table and over time.
    #[serde(with = "wide")]
    pub id: u64,
    /// The first key of the half-open range.
    pub start: Bytes,
    /// The exclusive end of the range; `None` if unbounded. An empty end is below every key.
    pub end: Option<Bytes>,
    /// The replication group that owns the range, from 1.
    #[serde(with = "wide")]
    pub group: u64,
    /// Whether the range is in normal use, fenced or migrating.
    pub state: RouteState,
    /// The id of the route that this one was split from. Never checked.
    #[serde(with = "zero_for_none")]
    pub parent: Option<u64>,
    /// The timestamp of the split that created the route. Level 2 only (spec 13.1).
    #[serde(with = "zero_for_none")]
    pub split_at: Option<u64>,
}

/// The state of a [`Route`]. The catalog keeps it for its users, and routes keys alike in every state.
///
/// ```
/// use concord_catalog::{Route, RouteState};
///
/// let route = Route { state: RouteState::WriteFenced, ..Route::new(1, "".into(), None, 7) };
/// assert_eq!(u8::from(route.state), 1);
/// assert!(Route { state: RouteState::from(9), ..route }.validate().is_err());
/// ```
///
/// Records, traces and serialized forms have its number, from 0 for `Active` to 3 for `MigratingTarget` (spec 1.1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(from = "u8", into = "u8")]
pub enum RouteState {
    /// The group serves reads and writes.
    Active,
    /// The group should refuse writes.
    WriteFenced,
    /// The range is moving away from the group.
    MigratingSource,
    /// The range is moving to the group.
    MigratingTarget,
    /// A number above 3. No table has it: it only lets [`Route::validate`] report a decoded route's errors in order.
    #[non_exhaustive]
    Unknown(u8),
}

impl From<u8> for RouteState {
    #[inline]
    fn from(number: u8) -> Self {
        match number {
            0 => Self::Active,
            1 => Self::WriteFenced,
            2 => Self::MigratingSource,
            3 => Self::MigratingTarget,
            _ => Self::Unknown(number),
        }
    }
}

impl From<RouteState> for u8 {
    #[inline]
    fn from(state: RouteState) -> Self {
        match state {
            RouteState::Active => 0,
            RouteState::WriteFenced => 1,
            RouteState::MigratingSource => 2,
            RouteState::MigratingTarget => 3,
            RouteState::Unknown(number) => number,
        }
    }
}

impl Route {
    /// Creates an active route without a parent. Set other fields as in `Route { state, ..Route::new(id, start, end,
    /// group) }`.
    pub const fn new(id: u64, start: Bytes, end: Option<Bytes>, group: u64) -> Self {
        Self {
            id,
            start,
            end,
            group,
            state: RouteState::Active,
            parent: None,
            split_at: None,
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
        if let RouteState::Unknown(state) = self.state {
            return Err(Error::InvalidRouteState { route_id, state });
        }
        match &self.end {
            Some(end) if self.start >= end => Err(Error::InvalidRouteRange { route_id }),
            _ => Ok(()),
        }
    }
}

/// Reads a stored parent or split timestamp.
pub(crate) fn unless_zero(stored: u64) -> Option<u64> {
    (stored != 0).then_some(stored)
}

/// Serializes a parent or a split timestamp as a plain number.
mod zero_for_none {
    use concord_base::wide;
    use serde::{Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(value: &Option<u64>, to: S) -> Result<S::Ok, S::Error> {
        wide::serialize(&value.unwrap_or(0), to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
        wide::deserialize(from).map(super::unless_zero)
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
