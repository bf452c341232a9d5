//! The result of looking up a key's route in a shared engine.

use std::ops::Deref;

use super::routing::Routing;
use super::stripes::{Stripe, Threshold};
use crate::engine::EngineRoute;
use crate::route::RouteState;
use crate::sync::{Identity, Loaded};

/// A reference to a route in the table that was current at the lookup. It keeps that table in memory.
#[derive(Debug)]
pub struct Found<R = Loaded<Routing>> {
    routing: R,
    at: usize,
}

/// A [`Found`] that borrows the table cached by a [`Reader`](super::Reader).
pub type Seen<'a> = Found<&'a Routing>;

impl<R: Deref<Target = Routing>> Found<R> {
    #[inline]
    pub(super) fn new(routing: R, key: &[u8]) -> Option<Self> {
        let at = routing.owner(key)?;
        Some(Self { routing, at })
    }

    /// Returns the catalog version of the table.
    pub fn version(&self) -> u64 {
        self.routing.engine.version()
    }

    /// Returns the route's id; 0 if it is not from the catalog.
    #[inline]
    pub fn id(&self) -> u64 {
        self.routing.target(self.at).id
    }

    /// Returns the first key of the half-open range.
    pub fn start(&self) -> &[u8] {
        &self.entry().start
    }

    /// Returns the exclusive end of the range; `None` if unbounded.
    pub fn end(&self) -> Option<&[u8]> {
        self.entry().end.as_deref()
    }

    /// Returns the group that owns the route.
    #[inline]
    pub fn group(&self) -> u64 {
        self.routing.target(self.at).group
    }

    /// Returns the route's state.
    #[inline]
    pub fn state(&self) -> RouteState {
        self.entry().state
    }

    /// Returns the route's current access count, which no longer affects the table once the route is split. O(stripes).
    pub fn load(&self) -> u64 {
        self.routing.loads.load(self.at)
    }

    /// Returns a copy of the route with its current load. The key bytes are shared, not copied.
    pub fn to_route(&self) -> EngineRoute {
        self.routing.route(self.at)
    }

    #[inline]
    pub(super) fn is_of(&self, engine: &Identity) -> bool {
        self.routing.loads.is_of(engine)
    }

    /// Counts an access to `key` in `stripe`, and returns whether it must split the route or reset its load.
    #[inline]
    pub(super) fn count(&self, stripe: Stripe, key: &[u8]) -> bool {
        let Routing { engine, loads, .. } = &*self.routing;
        let threshold = Threshold(engine.split_threshold().map_or(0, u64::from));
        let load = loads.count(stripe, self.at, threshold);
        load.is_some_and(|load| engine.is_due(self.at, load, key))
    }

    /// Returns the route, without its load.
    #[inline]
    fn entry(&self) -> &EngineRoute {
        &self.routing.engine.routes()[self.at]
    }
}
