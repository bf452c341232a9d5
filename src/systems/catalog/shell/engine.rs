//! A thread-safe route table with lock-free lookups.

use std::num::NonZeroU64;
use std::slice;

use bytes::Bytes;

use super::access::Accessor;
use super::found::Found;
use super::loads::Loads;
use super::reader::Reader;
use super::routing::{Layout, Routing};
use super::stripes::Stripe;
use crate::delta::Delta;
use crate::durable::{Follower, Snapshot};
use crate::engine::{EngineRoute, Table, table};
use crate::store::summary::TableId;
use crate::sync::{Arc, Identity, Mutex, Published, SeqCstU64, lock};
use crate::{Engine, EngineOptions, Error, Level, Route, Settings};

/// A thread-safe routing table of one node. Clones share it.
///
/// ```
/// use concord_catalog::shell::SharedEngine;
/// use concord_catalog::{EngineOptions, Level, Route, Settings};
///
/// let engine = SharedEngine::new(Settings::strict(Level::One), EngineOptions::default());
/// let mut reader = engine.reader();
/// engine.apply_snapshot(1, &[Route::new(1, "a".into(), None, 7)])?;
/// assert_eq!(reader.lookup(b"kiwi").map(|route| route.group()), Some(7));
/// # Ok::<(), concord_catalog::Error>(())
/// ```
///
/// Every change builds a new table in O(n); readers keep the table that they hold.
#[derive(Clone, Debug)]
pub struct SharedEngine {
    shared: Arc<Shared>,
}

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) routing: Published<Routing>,
    /// The lock that serializes changes, held while the next table is built.
    writer: Mutex<()>,
    /// The last timestamp issued.
    clock: SeqCstU64,
    /// The stack of counter stripes that no accessor owns.
    pub(super) free: Mutex<Vec<Stripe>>,
    identity: Identity,
}

impl SharedEngine {
    /// Creates an engine at version 0.
    pub fn new(settings: Settings, options: EngineOptions) -> Self {
        let (own, all) = match settings.level {
            Level::One => (options.stripes, options.stripes + 1),
            Level::Two => (0, 0),
        };
        let engine = Engine::new(settings, options);
        let identity = Identity::default();
        let loads = Loads::new(all, engine.routes().len(), identity.clone());
        let shared = Shared {
            routing: Published::new(Routing::new(engine, loads)),
            writer: Mutex::new(()),
            clock: SeqCstU64::new(0),
            free: Mutex::new(Stripe::own(own).rev().collect()),
            identity,
        };
        Self {
            shared: Arc::new(shared),
        }
    }

    /// Returns the route that owns `key` (spec 8), without locking, copying or allocating. O(log n).
    #[inline]
    pub fn lookup(&self, key: &[u8]) -> Option<Found> {
        Found::new(self.shared.routing.load(), key)
    }

    /// Returns a per-thread handle for frequent lookups.
    pub fn reader(&self) -> Reader {
        Reader::new(self.shared.routing.cached())
    }

    /// Returns the routes that intersect a range, in list order (spec 8). Takes no lock. O(n).
    pub fn intersecting(&self, start: &[u8], end: Option<&[u8]>) -> Vec<EngineRoute> {
        let routing = self.shared.routing.load();
        let intersects = |route| {
            let route = slice::from_ref(route);
            table::intersecting(route, start, end).next().is_some()
        };
        let routes = routing.engine.routes().iter().enumerate();
        let found = routes.filter(|(_, route)| intersects(route));
        found.map(|(at, _)| routing.route(at)).collect()
    }

    /// Returns all routes in list order, each with its load at some instant during the call (spec 8). Takes no lock.
    /// O(n).
    pub fn stats(&self) -> Vec<EngineRoute> {
        let routing = self.shared.routing.load();
        let routes = 0..routing.engine.routes().len();
        routes.map(|at| routing.route(at)).collect()
    }

    /// Returns the catalog version of the table. It decreases only when a sync follows a restored store.
    pub fn version(&self) -> u64 {
        self.shared.routing.load().engine.version()
    }

    /// Returns the number of accesses after which a route is split.
    pub fn split_threshold(&self) -> Option<NonZeroU64> {
        self.shared.routing.load().engine.split_threshold()
    }

    /// Returns a unique timestamp, starting at 1. Takes no lock.
    pub fn next_timestamp(&self) -> u64 {
        self.shared.clock.increment()
    }

    /// Returns a per-thread handle for counting accesses. Creating and dropping it takes a lock, so reuse it.
    pub fn accessor(&self) -> Accessor {
        Accessor::new(self.clone())
    }

    /// Assigns a range to `group` in this engine only; see [`Engine::update_route`]. Routes outside it keep their loads.
    pub fn update_route(&self, start: Bytes, end: Option<Bytes>, group: u64) {
        self.change(|now| (Some(now.registered(start, end, group)), ()));
    }

    /// Installs a snapshot with all loads at 0 (spec 8). The table is validated and built outside the lock. On failure,
    /// nothing changes.
    ///
    /// # Errors
    ///
    /// As [`Engine::apply_snapshot`]: `SnapshotVersionStale` (also if a newer table arrived meanwhile), or an error for
    /// invalid, duplicate, overlapping or misordered routes.
    pub fn apply_snapshot(&self, version: u64, routes: &[Route]) -> Result<(), Error> {
        let seen = self.shared.routing.load();
        let prepared = seen.engine.prepare_snapshot(version, routes)?;
        drop(seen);
        let Some(prepared) = prepared else {
            return Ok(());
        };
        let layout = Layout::new(prepared.routes());
        self.change(|now| {
            let mut engine = now.engine.clone();
            let installed = engine.install(prepared);
            let is_new = !now.is_table_of(&engine);
            let next = is_new.then(|| now.installed(engine, layout));
            (next, installed)
        })
    }

    /// Applies a delta to the table (spec 13.5). On failure, nothing changes.
    ///
    /// Deltas belong to level 2, which counts no accesses, so all loads are 0.
    ///
    /// # Errors
    ///
    /// As [`Engine::apply_delta`].
    pub fn apply_delta(&self, delta: &Delta) -> Result<(), Error> {
        self.replace_table(|engine| engine.apply_delta(delta))
    }

    /// Returns the table of a version, if it is still in the history (spec 13.6). Neither copies routes nor locks.
    pub fn history_at(&self, version: u64) -> Option<Table> {
        self.shared
            .routing
            .load()
            .engine
            .history_at(version)
            .cloned()
    }

    /// Returns the table that the history recorded for the engine's current version (spec 13.6).
    pub fn history_current(&self) -> Option<Table> {
        self.shared.routing.load().engine.history_current().cloned()
    }

    /// Returns the group that owns `key` at `version` (spec 13.6): `None` if the version is unknown, `Some(None)` if no
    /// route owns the key. Takes no lock.
    pub fn owner_at(&self, version: u64, key: &[u8]) -> Option<Option<u64>> {
        self.shared.routing.load().engine.owner_at(version, key)
    }

    /// Checks that `group` may commit writes to `keys` (spec 13.7); see [`Engine::verify_commit`]. The observed and the
    /// current table are read at one instant. Takes no lock.
    ///
    /// # Errors
    ///
    /// `Composed1VersionGcd` if the observed version is not in the history, `Composed1Violation` if the group does not
    /// own a key.
    pub fn verify_commit<K: AsRef<[u8]>>(
        &self,
        group: u64,
        observed: Option<u64>,
        keys: &[K],
    ) -> Result<(), Error> {
        let routing = self.shared.routing.load();
        routing.engine.verify_commit(group, observed, keys)
    }

    /// Splits the route that owns `key` if its load is still at or above the threshold (spec 8, phase 2 of an access).
    #[cold]
    pub(super) fn access_finish(&self, key: &[u8]) {
        self.change(|now| (now.accessed(key), ()));
    }

    #[inline]
    pub(super) fn identity(&self) -> &Identity {
        &self.shared.identity
    }

    pub(super) fn shared(&self) -> &Shared {
        &self.shared
    }

    /// Runs `replace` on a copy of the engine, and publishes its new table, if any, with all loads at 0.
    fn replace_table(
        &self,
        replace: impl FnOnce(&mut Engine) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.change(|now| match now.changed(replace) {
            Ok(next) => (next, Ok(())),
            Err(error) => (None, Err(error)),
        })
    }

    /// Runs `change` on the current table under the writer lock, and publishes the new table, if any.
    fn change<T>(&self, change: impl FnOnce(&Routing) -> (Option<Routing>, T)) -> T {
        let _writer = lock(&self.shared.writer);
        let now = self.shared.routing.load();
        let (next, result) = change(&now);
        if let Some(next) = next {
            self.shared.routing.store(next);
        }
        result
    }
}

impl Follower for SharedEngine {
    fn version(&self) -> u64 {
        Self::version(self)
    }

    fn apply_snapshot(&mut self, version: u64, routes: &[Route]) -> Result<(), Error> {
        Self::apply_snapshot(self, version, routes)
    }

    fn apply_delta(&mut self, delta: &Delta) -> Result<(), Error> {
        Self::apply_delta(self, delta)
    }

    fn to_engine(&self) -> Option<Engine> {
        Some(self.shared.routing.load().engine.clone())
    }

    fn confirm_table(&mut self, seen: &Engine, table: TableId) {
        self.change(|now| (now.is_table_of(seen).then(|| now.confirmed(table)), ()));
    }

    fn reload_table(&mut self, seen: u64, snapshot: &Snapshot) -> Result<(), Error> {
        self.replace_table(|engine| engine.reload(seen, snapshot))
    }
}
