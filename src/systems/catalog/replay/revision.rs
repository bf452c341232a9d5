//! The operations of a node that differ between the revisions of the specification (spec 14.4).
//!
//! The library follows revision 2. Earlier traces have the hazards of revision 1, which only this module reproduces.

use bytes::Bytes;

use super::node::Node;
use crate::delta::Delta;
use crate::durable::{self, Bootstrapping, Follower, Snapshot, Split, seed, swallow_stale};
use crate::engine::{EngineRoute, table};
use crate::store::Memory;
use crate::store::summary::TableId;
use crate::{Engine, Error, Route, SavePlan, Settings};

/// The revision that a trace's header names.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Revision {
    One,
    Two,
}

impl Node {
    /// In revision 1, the new route is added beside those that it overlaps, and hides them from lookups (H1).
    pub(super) fn update_route(&mut self, start: Bytes, end: Option<Bytes>, group: u64) {
        if self.revision == Revision::Two {
            return self.engine.update_route(start, end, group);
        }
        let routes = self.engine.routes_mut();
        let at = routes.partition_point(|route| route.start <= start);
        routes.insert(at, EngineRoute::registered(start, end, group));
    }

    /// In revision 1, a hot route is split after its first key, unless it is unbounded or has no other key (H3).
    pub(super) fn access_finish(&mut self, key: &[u8]) {
        let engine = &mut self.engine;
        if self.revision == Revision::Two {
            engine.access_finish(key);
            return;
        }
        let Some(at) = table::owner(engine.routes(), key) else {
            return;
        };
        let route = &engine.routes()[at];
        if engine.is_hot(route.load) {
            let second = Bytes::from([&route.start[..], &[0]].concat());
            let is_inside = route.end.as_ref().is_some_and(|end| second < *end);
            engine.split(at, is_inside.then_some(second));
        }
    }

    /// In revision 1, the guard consults only the history, which lacks registered routes (H22).
    pub(super) fn verify_commit(
        &self,
        group: u64,
        observed: Option<u64>,
        keys: &[impl AsRef<[u8]>],
    ) -> Result<(), Error> {
        let mut engine = self.engine.clone();
        if self.revision == Revision::One
            && let Some(recorded) = self.engine.history_current()
        {
            engine.routes_mut().clone_from(&recorded.routes);
        }
        engine.verify_commit(group, observed, keys)
    }

    /// In revision 1, the engine is not compared with the catalog before it loads a split.
    pub(super) fn adopt(
        &mut self,
        split: &Split,
        store: &Memory,
        settings: &Settings,
    ) -> Result<(), Error> {
        if self.revision == Revision::Two {
            return split.adopt(store, &mut self.engine, settings);
        }
        let table = durable::snapshot_at(store, split.commit_ts, settings)?;
        swallow_stale(self.engine.apply_snapshot(table.version, &table.routes))
    }

    /// Ends a bootstrap that has read `found`. In revision 1, it saves even an empty table (H5), and fails if the
    /// engine is ahead of the catalog (H7).
    pub(super) fn bootstrap(
        &mut self,
        mut found: Snapshot,
        store: &mut Memory,
        settings: &Settings,
    ) -> Result<Snapshot, Error> {
        if self.revision == Revision::Two {
            return Bootstrapping::from_snapshot(found).finish(store, &mut self.engine, settings);
        }
        if found.is_unseeded() {
            let plan = SavePlan::prepare(store, settings, 0, seed(self.engine.routes()));
            found = match plan.and_then(|plan| plan.apply(store, settings)) {
                Ok(saved) => saved.into_snapshot(),
                Err(Error::VersionMismatch { .. }) => durable::snapshot(store, settings)?,
                Err(error) => return Err(error),
            };
        }
        if found.is_unseeded() {
            return Err(Error::VersionMismatch { expected: 0 });
        }
        self.engine.apply_snapshot(found.version, &found.routes)?;
        Ok(found)
    }
}

impl Follower for Node {
    fn version(&self) -> u64 {
        self.engine.version()
    }

    fn apply_snapshot(&mut self, version: u64, routes: &[Route]) -> Result<(), Error> {
        self.engine.apply_snapshot(version, routes)
    }

    /// In revision 1, a delta changes the live table, so that a registered route stays in its way (H19).
    fn apply_delta(&mut self, delta: &Delta) -> Result<(), Error> {
        match self.revision {
            Revision::One => self.engine.apply_delta_to(Engine::routes, delta),
            Revision::Two => self.engine.apply_delta(delta),
        }
    }

    /// In revision 1, a sync sees only the engine's version, and so never reloads it (H8, H20, H21).
    fn to_engine(&self) -> Option<Engine> {
        (self.revision == Revision::Two).then(|| self.engine.clone())
    }

    fn confirm_table(&mut self, _: &Engine, table: TableId) {
        self.engine.confirm(table);
    }

    fn reload_table(&mut self, seen: u64, snapshot: &Snapshot) -> Result<(), Error> {
        self.engine.reload(seen, snapshot)
    }
}
