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

use std::fmt;
use std::num::NonZeroU64;
use std::ops::Range;
use std::sync::Arc;

pub use access::Access;
use bytes::Bytes;
pub use history::{History, Table};
use serde::Serialize;
pub use snapshot::Prepared;
pub(crate) use splits::Next;
use splits::Origin;
pub use table::EngineRoute;

use super::derived::Derived;
use super::settings::{Level, Settings};
use super::store::summary::TableId;

/// How an [`Engine`] or a [`SharedEngine`](crate::shell::SharedEngine) starts. By default it is empty, and never splits a
/// route by itself.
///
/// ```
/// use concord_catalog::{Engine, EngineOptions, Level, Settings};
///
/// let options = EngineOptions {
///     default_route: true,
///     split_threshold: Some(2.try_into()?),
///     ..EngineOptions::default()
/// };
/// let mut engine = Engine::new(Settings::strict(Level::One), options);
/// engine.record_access(b"kiwi");
/// engine.record_access(b"mango");
/// assert_eq!(engine.lookup(b"pear").unwrap().start, "mango");
/// # Ok::<(), std::num::TryFromIntError>(())
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EngineOptions {
    /// Whether the engine starts with one route that assigns all keys to group 1.
    pub default_route: bool,
    /// The number of accesses after which a route is split. Level 2 counts no accesses, and ignores it.
    pub split_threshold: Option<NonZeroU64>,
    /// The number of a shared engine's accessors that get an array of counters (a *stripe*) of their own, 1 by default.
    /// All others contend for one further stripe. A stripe takes 16 bytes for each route.
    pub stripes: usize,
}

impl Default for EngineOptions {
    fn default() -> Self {
        Self {
            default_route: false,
            split_threshold: None,
            stripes: 1,
        }
    }
}

/// A node's routing table, for use by one thread. Threads share a [`SharedEngine`](crate::shell::SharedEngine).
///
/// ```
/// use concord_catalog::store::Memory;
/// use concord_catalog::{Call, Engine, EngineOptions, Level, Route, SavePlan, Settings, Task};
///
/// let settings = Settings::strict(Level::One);
/// let mut store = Memory::default();
/// let routes = vec![Route::new(1, "a".into(), None, 7)];
/// SavePlan::prepare(&store, &settings, 0, routes)?.apply(&mut store, &settings)?;
///
/// // A starting node loads the saved table.
/// let mut engine = Engine::new(settings, EngineOptions::default());
/// Task::run(Call::Bootstrap, &mut store, &mut engine, &settings)?;
/// assert_eq!(engine.lookup(b"kiwi").map(|route| route.group), Some(7));
/// # Ok::<(), concord_catalog::Error>(())
/// ```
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
    /// Creates an engine at version 0.
    pub fn new(settings: Settings, options: EngineOptions) -> Self {
        let routes = if options.default_route {
            vec![EngineRoute::default_route()]
        } else {
            Vec::new()
        };
        let routes = Arc::new(routes);
        let mut history = History::default();
        if options.default_route && settings.level == Level::Two {
            history.record(0, &routes);
        }
        Self {
            settings,
            routes,
            version: 0,
            clock: 0,
            threshold: match settings.level {
                Level::One => options.split_threshold.map_or(0, NonZeroU64::get),
                Level::Two => 0,
            },
            history,
            origin: Derived::NONE,
            confirmed: Derived::NONE,
        }
    }

    /// Returns the engine's settings.
    pub const fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns the catalog version of the table, or 0 if it did not come from the catalog.
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// Returns the number of accesses after which a route is split.
    pub const fn split_threshold(&self) -> Option<NonZeroU64> {
        NonZeroU64::new(self.threshold)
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

    /// Like [`Self::update_route`], for a caller that keeps data beside each route. Returns the former indices of the routes
    /// that were replaced.
    pub fn register(&mut self, route: EngineRoute) -> Range<usize> {
        table::assign(self.routes_mut(), route)
    }

    /// Returns the routes for a local change, after which they equal no durable table.
    pub(crate) fn routes_mut(&mut self) -> &mut Vec<EngineRoute> {
        self.origin = Derived::NONE;
        self.confirmed = Derived::NONE;
        Arc::make_mut(&mut self.routes)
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
        self.routes = routes;
        self.origin = Derived::NONE;
        self.confirmed = Derived::NONE;
        self.version = version;
        if self.settings.level == Level::Two {
            self.history.record(version, &self.routes);
        }
    }
}
