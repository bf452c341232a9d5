//! The engine: a node's in-memory routing table (spec 8, 13.5 to 13.7).
//!
//! Clones of an engine share their tables, copy-on-write.

mod access;
mod deltas;
mod guard;
mod history;
mod reload;
mod snapshot;
mod splits;
pub mod table;

use std::ops::Range;
use std::sync::Arc;
use std::{fmt, mem};

pub use access::Access;
use bytes::Bytes;
pub use history::{History, Table};
use serde::Serialize;
pub use snapshot::Prepared;
pub(crate) use splits::Next;
use splits::Origin;
pub use table::EngineRoute;

use super::derived::Derived;
use super::store::summary::TableId;
use super::strategy::{Fixes, Level, Ring, Settings};

/// A node's routing table, for use by one thread. `shell` has the thread-safe version.
#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
pub struct Engine {
    settings: Settings,
    /// The routes, sorted by start. Shared with the history and with clones.
    routes: Arc<Vec<EngineRoute>>,
    version: u64,
    /// The last timestamp issued.
    clock: u64,
    /// The access count at which a route is split. 0 disables automatic splits, and is the only value at level 2.
    threshold: u64,
    /// The route tables of recent catalog versions; empty at level 1.
    history: History,
    /// The durable table that `routes` equals, if known. Any change other than a durable split clears it.
    #[serde(skip)]
    origin: Derived<Origin>,
    /// The durable table that a sync found equal to `routes`, which spares later syncs the comparison. Unlike `origin`,
    /// it survives hotspot splits.
    #[serde(skip)]
    confirmed: Derived<TableId>,
    #[serde(skip)]
    fixes: Fixes,
}

impl fmt::Debug for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Engine")
            .field("settings", &self.settings)
            .field("routes", &self.routes)
            .field("version", &self.version)
            .field("clock", &self.clock)
            .field("threshold", &self.threshold)
            .field("history", &self.history)
            .finish()
    }
}

impl Engine {
    /// Creates an engine that is empty, or has one default route for all keys. A route is split after `threshold`
    /// accesses; 0 means never. Level 2 ignores `threshold` (spec 13).
    pub fn new(settings: Settings, default_route: bool, threshold: u64) -> Self {
        let routes = if default_route {
            vec![EngineRoute::default_route()]
        } else {
            Vec::new()
        };
        let routes = Arc::new(routes);
        let mut history = History::default();
        if default_route && settings.level == Level::Two {
            history.record(0, &routes);
        }
        Self {
            settings,
            routes,
            version: 0,
            clock: 0,
            threshold: match settings.level {
                Level::One => threshold,
                Level::Two => 0,
            },
            history,
            origin: Derived::NONE,
            confirmed: Derived::NONE,
            fixes: Fixes::ALL,
        }
    }

    /// Returns a new engine with only these corrections.
    #[doc(hidden)]
    #[must_use]
    pub fn with_fixes(self, fixes: Fixes) -> Self {
        Self { fixes, ..self }
    }

    pub(crate) const fn fixes(&self) -> Fixes {
        self.fixes
    }

    /// Returns the engine's settings.
    pub const fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns the catalog version of the table, or 0 if it did not come from the catalog.
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// Returns the number of accesses after which a route is split; 0 means never.
    pub const fn threshold(&self) -> u64 {
        self.threshold
    }

    /// Returns all routes in list order, with their loads ("stats" in spec section 8).
    pub fn routes(&self) -> &[EngineRoute] {
        &self.routes
    }

    /// Returns the shared list of routes. The engine never modifies a list while a clone of it exists.
    pub const fn shared_routes(&self) -> &Arc<Vec<EngineRoute>> {
        &self.routes
    }

    /// Assigns a range to `group` in this engine only, until its next sync. All other keys keep their group and state.
    ///
    /// The new route and the remainders of the routes that it cuts have id 0 and load 0. An empty range changes nothing,
    /// and the version stays (spec 14.4). O(n).
    pub fn update_route(&mut self, start: Bytes, end: Option<Bytes>, group: u64) {
        self.register(EngineRoute::registered(start, end, group));
    }

    /// Does the work of [`Self::update_route`], and returns the former indices of the routes that it replaced.
    #[doc(hidden)]
    pub fn register(&mut self, route: EngineRoute) -> Range<usize> {
        self.origin = Derived::NONE;
        self.confirmed = Derived::NONE;
        let routes = Arc::make_mut(&mut self.routes);
        if self.fixes.replaces_ranges {
            table::assign(routes, route)
        } else {
            table::register(routes, route, self.settings.strategies.equal_starts)
        }
    }

    /// Returns the route that owns `key` (spec 8). O(log n).
    pub fn lookup(&self, key: &[u8]) -> Option<&EngineRoute> {
        table::owner(&self.routes, key).map(|at| &self.routes[at])
    }

    /// Returns, in list order, the routes that end after `start` and begin before `end` (spec 8). Does not check for an
    /// empty or inverted query. O(n).
    pub fn intersecting<'a>(
        &'a self,
        start: &'a [u8],
        end: Option<&'a [u8]>,
    ) -> impl Iterator<Item = &'a EngineRoute> {
        table::intersecting(&self.routes, start, end)
    }

    /// Returns the next timestamp. Timestamps start at 1 in every engine (H9), and wrap after 2^64-1.
    pub const fn next_timestamp(&mut self) -> u64 {
        self.clock = self.clock.wrapping_add(1);
        self.clock
    }

    /// Installs a validated table, and records it in the history (spec 13.6).
    fn replace(&mut self, version: u64, routes: Arc<Vec<EngineRoute>>) {
        let before = mem::replace(&mut self.routes, routes);
        self.origin = Derived::NONE;
        self.confirmed = Derived::NONE;
        self.version = version;
        match (self.settings.level, self.settings.strategies.ring) {
            (Level::One, _) => {}
            (Level::Two, Ring::Installed) => self.history.record(version, &self.routes),
            (Level::Two, Ring::Replaced) => self.history.record(version, &before),
        }
    }
}
