//! A validated table of routes as a plain value, with the lookup of an engine and the split of the catalog.

use std::fmt;
use std::hash::{Hash, Hasher};

use bytes::Bytes;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::durable::halves;
use crate::error::Error;
use crate::index::RangeIndex;
use crate::route::{Route, catalog_order, floor, overlap, zero_for_none};

/// A table of routes in which no key has two owners.
///
/// ```
/// use concord_catalog::{Route, RouteTable, TableError};
///
/// // Route 1 assigns all keys to group 7.
/// let mut table = RouteTable::new(vec![Route::new(1, "".into(), None, 7)])?;
/// table.split("m")?;
/// assert_eq!(table.lookup("kiwi").unwrap().id, 2);
/// assert_eq!(table.lookup("mango").unwrap().id, 3);
/// assert_eq!(table.merge("m")?.id, 4);
///
/// let mut routes = table.into_routes();
/// routes.push(Route::new(5, "x".into(), None, 8));
/// let Err(TableError::Overlap { left, right }) = RouteTable::new(routes) else { panic!() };
/// assert_eq!([left.id, right.id], [4, 5]);
/// # Ok::<(), TableError>(())
/// ```
///
/// A route owns the keys from its start up to, but without, its end. Keys between two routes have no owner. A new route
/// gets an id above all others, so splits and merges never reuse an id.
///
/// The table is built for lookups: each change indexes it anew, in O(n). For other changes than a split or a merge, edit
/// [its routes](Self::into_routes), and make a new table.
#[derive(Clone)]
pub struct RouteTable {
    routes: Vec<Route>,
    index: RangeIndex,
}

/// Why a [`RouteTable`] was not created or changed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TableError {
    /// Two routes share a key.
    #[error("{} overlaps {}", describe(left), describe(right))]
    Overlap {
        /// The route that comes first.
        left: Box<Route>,
        /// The route that starts within `left`.
        right: Box<Route>,
    },
    /// Two routes have one id.
    #[error("{} has the same id as {}", describe(left), describe(right))]
    DuplicateId {
        /// The route that comes first.
        left: Box<Route>,
        /// A later route.
        right: Box<Route>,
    },
    /// The two routes of a merge differ in their group or their state.
    #[error("{} and {} differ in group or state", describe(left), describe(right))]
    Unequal {
        /// The route that ends at the key.
        left: Box<Route>,
        /// The route that starts at the key.
        right: Box<Route>,
    },
    /// No route owns the key of a split.
    #[error("no route owns the key \"{}\"", .0.escape_ascii())]
    NoOwner(Bytes),
    /// The key of a merge is not the end of one route and the start of the next.
    #[error("no two routes meet at the key \"{}\"", .0.escape_ascii())]
    NoBoundary(Bytes),
    /// A route is [invalid](Route::validate), a split would leave an empty route, or no id is left.
    #[error(transparent)]
    Invalid(#[from] Error),
}

impl RouteTable {
    /// Validates routes, which may come in any order. O(n log n).
    ///
    /// # Errors
    /// If a route has the id 0, the group 0, an unknown state or an empty range, or if two routes share a key or an id.
    pub fn new(mut routes: Vec<Route>) -> Result<Self, TableError> {
        routes.iter().try_for_each(Route::validate)?;
        routes.sort_unstable_by(catalog_order);
        if let Some((left, right)) = overlap(&routes) {
            return Err(TableError::Overlap {
                left: Box::new(left.clone()),
                right: Box::new(right.clone()),
            });
        }
        let mut ids = Vec::from_iter(routes.iter().map(|route| route.id).zip(0..routes.len()));
        ids.sort_unstable();
        if let Some([(_, left), (_, right)]) = ids.array_windows().find(|[a, b]| a.0 == b.0) {
            return Err(TableError::DuplicateId {
                left: Box::new(routes[*left].clone()),
                right: Box::new(routes[*right].clone()),
            });
        }
        let index = index(&routes);
        Ok(Self { routes, index })
    }

    /// Returns the route that owns `key`. O(log n), without allocation.
    #[inline]
    pub fn lookup(&self, key: impl AsRef<[u8]>) -> Option<&Route> {
        self.position(key.as_ref()).map(|at| &self.routes[at])
    }

    /// Replaces the route that owns `key` by one that ends at `key` and one that starts there, and returns these.
    ///
    /// They have the group and the state of the old route, and its id as their parent.
    ///
    /// # Errors
    /// If no route owns `key`, if its route starts there already, or if no id is left. Nothing changes.
    pub fn split(&mut self, key: impl AsRef<[u8]>) -> Result<[&Route; 2], TableError> {
        let key = Bytes::copy_from_slice(key.as_ref());
        let Some(at) = self.position(&key) else {
            return Err(TableError::NoOwner(key));
        };
        let largest_id = floor(&self.routes)? - 1;
        let children = halves(&self.routes[at], key, largest_id)?;
        self.routes.splice(at..=at, children);
        self.index = index(&self.routes);
        Ok([&self.routes[at], &self.routes[at + 1]])
    }

    /// Replaces the route that ends at `key` and the one that starts there by a new route without a parent, and returns it.
    ///
    /// # Errors
    /// If no two routes meet at `key`, if they differ in their group or state, or if no id is left. Nothing changes.
    pub fn merge(&mut self, key: impl AsRef<[u8]>) -> Result<&Route, TableError> {
        let key = key.as_ref();
        let before = self.position(key).and_then(|at| at.checked_sub(1));
        let meets = |at: &usize| self.routes[*at].end.as_deref() == Some(key);
        let Some(at) = before.filter(meets) else {
            return Err(TableError::NoBoundary(Bytes::copy_from_slice(key)));
        };
        let left = &self.routes[at];
        let right = &self.routes[at + 1];
        if left.group != right.group || left.state != right.state {
            return Err(TableError::Unequal {
                left: Box::new(left.clone()),
                right: Box::new(right.clone()),
            });
        }
        let id = floor(&self.routes)?;
        let merged = Route {
            state: left.state,
            ..Route::new(id, left.start.clone(), right.end.clone(), left.group)
        };
        self.routes.splice(at..=at + 1, [merged]);
        self.index = index(&self.routes);
        Ok(&self.routes[at])
    }

    /// Returns the routes in the order of their keys.
    pub fn routes(&self) -> &[Route] {
        &self.routes
    }

    /// Like [`Self::routes`], but gives up the table.
    pub fn into_routes(self) -> Vec<Route> {
        self.routes
    }

    #[inline]
    fn position(&self, key: &[u8]) -> Option<usize> {
        self.index.owner(key, |at| &self.routes[at].end)
    }
}

fn index(routes: &[Route]) -> RangeIndex {
    RangeIndex::new(routes.iter().map(|route| (&route.start, &route.end)))
}

/// Returns `route 2 ("a".."m")`, with the notation of Rust's ranges.
fn describe(route: &Route) -> String {
    let quoted = |key: &Bytes| format!("\"{}\"", key.escape_ascii());
    let end = route.end.as_ref().map(quoted).unwrap_or_default();
    format!("route {} ({}..{end})", route.id, quoted(&route.start))
}

impl PartialEq for RouteTable {
    fn eq(&self, other: &Self) -> bool {
        self.routes == other.routes
    }
}

impl Eq for RouteTable {}

impl Hash for RouteTable {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.routes.hash(state);
    }
}

impl fmt::Debug for RouteTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("RouteTable").field(&self.routes).finish()
    }
}

/// Serializes the table as the list of its routes.
impl Serialize for RouteTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.routes.serialize(serializer)
    }
}

/// Validates a list of routes like [`RouteTable::new`].
impl<'de> Deserialize<'de> for RouteTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let stored = Vec::<StoredRoute>::deserialize(deserializer)?;
        let routes = stored.into_iter().map(|StoredRoute(route)| route);
        Self::new(routes.collect()).map_err(D::Error::custom)
    }
}

#[derive(Deserialize)]
#[serde(transparent)]
struct StoredRoute(#[serde(with = "RouteFields")] Route);

/// Requires exactly the fields of a route. [`Route`] itself takes a missing end for an unbounded one.
#[derive(Deserialize)]
#[serde(remote = "Route", rename = "Route", deny_unknown_fields)]
struct RouteFields {
    id: u64,
    start: Bytes,
    #[serde(deserialize_with = "Option::deserialize")]
    end: Option<Bytes>,
    group: u64,
    state: u8,
    #[serde(with = "zero_for_none")]
    parent: Option<u64>,
    #[serde(with = "zero_for_none")]
    split_at: Option<u64>,
}
