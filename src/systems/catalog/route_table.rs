//! A validated table of routes as a plain value, with the split of the catalog.

mod block;
mod stored;
mod tree;

use std::borrow::Cow;
use std::hash::{Hash, Hasher};
use std::iter::Flatten;
use std::ops::{Bound, RangeBounds};
use std::{fmt, mem};

use bytes::Bytes;

use crate::durable::halves;
use crate::error::Error;
use crate::route::{Route, RouteState, catalog_order, overlap};
use block::Item as _;
use tree::{Leaves, Part, Tree};

/// A table of routes in which no key has two owners, and no id is used twice.
///
/// ```
/// use concord_catalog::{Route, RouteTable, TableError};
///
/// // Route 1 assigns all keys to group 7.
/// let mut table = RouteTable::new(vec![Route::new(1, "".into(), None, 7)])?;
/// table.split("m")?;
/// table.set_group("mango", 8)?;
/// assert_eq!(table.lookup("kiwi").map(|route| (route.id, route.group)), Some((2, 7)));
/// assert_eq!(table.lookup("mango").map(|route| (route.id, route.group)), Some((3, 8)));
///
/// table.remove("mango");
/// assert_eq!(table.lookup("mango"), None);
/// assert_eq!(table.insert("m".., 7)?.id, 4);
/// assert_eq!(table.merge("m")?.id, 5);
/// # Ok::<(), TableError>(())
/// ```
///
/// A route owns the keys from its start up to, but without, its end. Keys between two routes have no owner. A new route
/// gets an id above all that the table has ever had, and the serialized table remembers the largest: if that route was
/// removed, the list ends with an entry that has its id, the group 0 and no keys.
///
/// The table is a B+ tree. A lookup or a change takes O(log n), and lookups are as fast after changes as before.
#[derive(Clone)]
pub struct RouteTable {
    /// No gap follows another one.
    parts: Tree,
    /// The number of routes.
    len: usize,
    /// The largest id that was ever used, or 0.
    largest_id: u64,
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
    /// No route owns the key of a change.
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
    /// Starts a table with these routes, which may come in any order. O(n log n).
    ///
    /// Only their ids and parents count as used. To continue a table, clone or serialize the table itself.
    ///
    /// # Errors
    /// If a route has the id 0, the group 0, an unknown state or an empty range, or if two routes share a key or an id.
    pub fn new(mut routes: Vec<Route>) -> Result<Self, TableError> {
        routes.iter().try_for_each(Route::validate)?;
        routes.sort_unstable_by(catalog_order);
        if let Some((left, right)) = overlap(&routes) {
            return Err(TableError::overlap(left, right));
        }
        let mut ids = Vec::from_iter(routes.iter().map(|route| route.id).zip(0..routes.len()));
        ids.sort_unstable();
        if let Some([(_, left), (_, right)]) = ids.array_windows().find(|[a, b]| a.0 == b.0) {
            return Err(TableError::DuplicateId {
                left: Box::new(routes[*left].clone()),
                right: Box::new(routes[*right].clone()),
            });
        }
        Ok(Self {
            len: routes.len(),
            largest_id: largest_id_in(&routes),
            parts: Tree::new(routes),
        })
    }

    /// Returns the route that owns `key`, without allocation.
    #[inline]
    pub fn lookup(&self, key: impl AsRef<[u8]>) -> Option<&Route> {
        self.parts.get(key.as_ref()).route()
    }

    /// Returns the routes in the order of their keys.
    #[inline]
    pub fn routes(&self) -> impl ExactSizeIterator<Item = &Route> + Clone {
        Routes {
            parts: self.parts.iter(),
            len: self.len,
        }
    }

    /// Returns the routes that own a key of `range`, in the order of their keys. O(log n + k) for k routes.
    ///
    /// ```
    /// # use concord_catalog::{Route, RouteTable};
    /// let mut table = RouteTable::new(vec![Route::new(1, "".into(), None, 7)])?;
    /// table.split("m")?;
    /// assert_eq!(table.overlapping("k".."m").count(), 1);
    /// assert_eq!(table.overlapping("k"..="m").count(), 2);
    /// # Ok::<(), concord_catalog::TableError>(())
    /// ```
    pub fn overlapping<K: AsRef<[u8]>>(
        &self,
        range: impl RangeBounds<K>,
    ) -> impl Iterator<Item = &Route> {
        let start = first_key(&range);
        let is_empty = !is_before_end(&start, &range);
        let parts = self.parts.iter_from(&start);
        parts
            .take_while(move |part| !is_empty && is_before_end(part.start(), &range))
            .filter_map(Part::route)
    }

    /// Replaces the route that owns `key` by one that ends at `key` and one that starts there, and returns these.
    ///
    /// They have the group and the state of the old route, and its id as their parent.
    ///
    /// # Errors
    /// If no route owns `key`, if its route starts there already, or if fewer than 3 ids are left. Nothing changes.
    pub fn split(&mut self, key: impl AsRef<[u8]>) -> Result<[&Route; 2], TableError> {
        let key = key.as_ref();
        let parent = owner_mut(&mut self.parts, key)?;
        let [left, right] = halves(parent, Bytes::copy_from_slice(key), self.largest_id)?;
        self.largest_id = right.id;
        self.len += 1;
        *parent = left;
        self.parts.insert(key, Part::Route(right));
        Ok(self.routes_around(key).expect("the halves meet there"))
    }

    /// Replaces the route that ends at `key` and the one that starts there by a new route without a parent, and returns it.
    ///
    /// # Errors
    /// If no two routes meet at `key`, if they differ in their group or state, or if no id is left. Nothing changes.
    pub fn merge(&mut self, key: impl AsRef<[u8]>) -> Result<&Route, TableError> {
        let key = key.as_ref();
        let Some([left, right]) = self.routes_around(key) else {
            return Err(TableError::NoBoundary(Bytes::copy_from_slice(key)));
        };
        if left.group != right.group || left.state != right.state {
            return Err(TableError::Unequal {
                left: Box::new(left.clone()),
                right: Box::new(right.clone()),
            });
        }
        let merged = Route {
            state: left.state,
            ..Route::new(
                self.next_id()?,
                left.start.clone(),
                right.end.clone(),
                left.group,
            )
        };
        self.largest_id = merged.id;
        self.len -= 1;
        // Without the right route, `key` leads to the left one.
        self.parts.remove(key);
        let route = owner_mut(&mut self.parts, key).expect("the left route remains");
        *route = merged;
        Ok(route)
    }

    /// Moves the route that owns `key` to `group`, and returns it. It keeps its id.
    ///
    /// # Errors
    /// If no route owns `key`, or if `group` is 0. Nothing changes.
    pub fn set_group(&mut self, key: impl AsRef<[u8]>, group: u64) -> Result<&Route, TableError> {
        let route = owner_mut(&mut self.parts, key.as_ref())?;
        if group == 0 {
            return Err(Error::GroupIdRequired { route_id: route.id }.into());
        }
        route.group = group;
        Ok(route)
    }

    /// Sets the state of the route that owns `key`, and returns the route. It keeps its id.
    ///
    /// # Errors
    /// If no route owns `key`, or if the state is unknown. Nothing changes.
    pub fn set_state(
        &mut self,
        key: impl AsRef<[u8]>,
        state: RouteState,
    ) -> Result<&Route, TableError> {
        let route = owner_mut(&mut self.parts, key.as_ref())?;
        if let RouteState::Unknown(state) = state {
            return Err(Error::InvalidRouteState {
                route_id: route.id,
                state,
            }
            .into());
        }
        route.state = state;
        Ok(route)
    }

    /// Assigns a range without an owner to `group`, and returns its new, active route.
    ///
    /// # Errors
    /// If a key of the range has an owner, if the range is empty, if `group` is 0, or if no id is left. Nothing changes.
    pub fn insert<K: AsRef<[u8]>>(
        &mut self,
        range: impl RangeBounds<K>,
        group: u64,
    ) -> Result<&Route, TableError> {
        let start = Bytes::copy_from_slice(&first_key(&range));
        let end = match range.end_bound() {
            Bound::Included(key) => Some(successor(key).into()),
            Bound::Excluded(key) => Some(Bytes::copy_from_slice(key.as_ref())),
            Bound::Unbounded => None,
        };
        let route = Route::new(self.next_id()?, start.clone(), end, group);
        route.validate()?;
        if let Some(owner) = self.overlapping(range).next() {
            return Err(TableError::overlap(owner, &route));
        }
        if let Some(end) = &route.end
            && self.lookup(end).is_none()
        {
            self.parts.insert(end, Part::Gap(end.clone()));
        }
        self.largest_id = route.id;
        self.len += 1;
        self.parts.insert(&start, Part::Route(route));
        Ok(self.lookup(start).expect("it was just inserted"))
    }

    /// Removes the route that owns `key`, and returns it. Its keys then have no owner, and its id is never used again.
    pub fn remove(&mut self, key: impl AsRef<[u8]>) -> Option<Route> {
        let part = self.parts.get_mut(key.as_ref());
        let gap = Part::Gap(part.route()?.start.clone());
        let Part::Route(route) = mem::replace(part, gap) else {
            unreachable!("the part had a route");
        };
        self.len -= 1;
        // Join the new gap with those beside it, so that the tree does not grow with the routes that it once had.
        if let Some(end) = &route.end
            && self.lookup(end).is_none()
        {
            self.parts.remove(end);
        }
        if let Some([Part::Gap(_), _]) = self.parts.around(&route.start) {
            self.parts.remove(&route.start);
        }
        Some(route)
    }

    fn routes_around(&self, key: &[u8]) -> Option<[&Route; 2]> {
        let [left, right] = self.parts.around(key)?;
        Some([left.route()?, right.route()?])
    }

    fn next_id(&self) -> Result<u64, Error> {
        self.largest_id.checked_add(1).ok_or(Error::RouteIdOverflow)
    }
}

fn owner_mut<'a>(parts: &'a mut Tree, key: &[u8]) -> Result<&'a mut Route, TableError> {
    match parts.get_mut(key) {
        Part::Route(route) => Ok(route),
        Part::Gap(_) => Err(TableError::NoOwner(Bytes::copy_from_slice(key))),
    }
}

/// Returns the largest id that these routes show to be used, or 0.
fn largest_id_in<'a>(routes: impl IntoIterator<Item = &'a Route>) -> u64 {
    let ids = routes
        .into_iter()
        .map(|route| route.id.max(route.parent.unwrap_or(0)));
    ids.max().unwrap_or(0)
}

/// Returns the least key above `key`.
fn successor(key: impl AsRef<[u8]>) -> Vec<u8> {
    [key.as_ref(), &[0]].concat()
}

fn first_key<'a, K: AsRef<[u8]> + 'a>(range: &'a impl RangeBounds<K>) -> Cow<'a, [u8]> {
    match range.start_bound() {
        Bound::Included(key) => key.as_ref().into(),
        Bound::Excluded(key) => successor(key).into(),
        Bound::Unbounded => Cow::Borrowed(&[]),
    }
}

fn is_before_end<K: AsRef<[u8]>>(key: &[u8], range: &impl RangeBounds<K>) -> bool {
    match range.end_bound() {
        Bound::Included(end) => key <= end.as_ref(),
        Bound::Excluded(end) => key < end.as_ref(),
        Bound::Unbounded => true,
    }
}

impl TableError {
    fn overlap(one: &Route, other: &Route) -> Self {
        let mut routes = [one, other];
        routes.sort_by(|a, b| catalog_order(a, b));
        let [left, right] = routes.map(|route| Box::new(route.clone()));
        Self::Overlap { left, right }
    }
}

/// Returns `route 2 ("a".."m")`, with the notation of Rust's ranges.
fn describe(route: &Route) -> String {
    let quoted = |key: &Bytes| format!("\"{}\"", key.escape_ascii());
    let end = route.end.as_ref().map(quoted).unwrap_or_default();
    format!("route {} ({}..{end})", route.id, quoted(&route.start))
}

#[derive(Clone)]
struct Routes<'a> {
    parts: Flatten<Leaves<'a>>,
    len: usize,
}

impl<'a> Iterator for Routes<'a> {
    type Item = &'a Route;

    #[inline]
    fn next(&mut self) -> Option<&'a Route> {
        let route = self.parts.find_map(Part::route)?;
        self.len -= 1;
        Some(route)
    }

    #[inline]
    fn fold<B, F: FnMut(B, &'a Route) -> B>(self, init: B, f: F) -> B {
        self.parts.filter_map(Part::route).fold(init, f)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.len, Some(self.len))
    }
}

impl ExactSizeIterator for Routes<'_> {}

/// Tables are equal if they have the same routes, and would give the next one the same id.
impl PartialEq for RouteTable {
    fn eq(&self, other: &Self) -> bool {
        (self.len, self.largest_id) == (other.len, other.largest_id)
            && self.routes().eq(other.routes())
    }
}

impl Eq for RouteTable {}

impl Hash for RouteTable {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.len, self.largest_id).hash(state);
        self.routes().for_each(|route| route.hash(state));
    }
}

impl fmt::Debug for RouteTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RouteTable")
            .field("routes", &Vec::from_iter(self.routes()))
            .field("largest_id", &self.largest_id)
            .finish()
    }
}
