//! A route table with its index and access counts. It is immutable once published.

use std::ptr;

use bytes::Bytes;

use super::loads::Loads;
use crate::engine::EngineRoute;
use crate::index::RangeIndex;
use crate::store::summary::TableId;
use crate::{Engine, Error};

/// A route table with its index and access counts. The loads in `engine` are 0; the real ones are in `loads`.
#[derive(Debug)]
pub struct Routing {
    pub(super) engine: Engine,
    layout: Layout,
    pub(super) loads: Loads,
}

/// The lookup structures built from a list of routes.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    index: RangeIndex,
    /// The id and group of each route, which most lookups need. Whole routes are six times as large, and cache misses
    /// dominate lookups in large tables.
    targets: Vec<Target>,
}

/// The id and the group of a route.
#[derive(Clone, Copy, Debug)]
pub(super) struct Target {
    pub(super) id: u64,
    pub(super) group: u64,
}

impl Layout {
    /// Builds the lookup structures, in time linear in the total length of the keys.
    pub(super) fn new(routes: &[EngineRoute]) -> Self {
        let ranges = routes.iter().map(|route| (&route.start, &route.end));
        Self {
            index: RangeIndex::new(ranges),
            targets: routes.iter().map(Target::of).collect(),
        }
    }
}

impl Target {
    const fn of(route: &EngineRoute) -> Self {
        Self {
            id: route.id,
            group: route.group,
        }
    }
}

impl Routing {
    /// Creates the table of a new engine.
    pub(super) fn new(engine: Engine, loads: Loads) -> Self {
        Self {
            layout: Layout::new(engine.routes()),
            engine,
            loads,
        }
    }

    /// Returns the table for an engine that has installed a new version, with all access counts at 0 (spec 8).
    pub(super) fn installed(&self, engine: Engine, layout: Layout) -> Self {
        let loads = self.loads.anew(engine.routes().len());
        Self {
            engine,
            layout,
            loads,
        }
    }

    /// Returns the index of the route that owns `key`.
    #[inline]
    pub(super) fn owner(&self, key: &[u8]) -> Option<usize> {
        let end_of = |at: usize| &self.engine.routes()[at].end;
        self.layout.index.owner(key, end_of)
    }

    /// Returns the id and the group of the route at index `at`.
    #[inline]
    pub(super) fn target(&self, at: usize) -> Target {
        self.layout.targets[at]
    }

    /// Returns the route at index `at`, with its load.
    pub(super) fn route(&self, at: usize) -> EngineRoute {
        EngineRoute {
            load: self.loads.load(at),
            ..self.engine.routes()[at].clone()
        }
    }

    /// Returns the table after `update_route` (spec 8). Routes outside its range keep their counts.
    pub(super) fn registered(&self, start: Bytes, end: Option<Bytes>, group: u64) -> Self {
        let mut engine = self.engine.clone();
        let replaced = engine.register(EngineRoute::registered(start, end, group));
        let added = engine.routes().len() + replaced.len() - self.engine.routes().len();
        Self {
            layout: Layout::new(engine.routes()),
            engine,
            loads: self.loads.replace(replaced, added),
        }
    }

    /// Returns the table after splitting the route of `key`, if its load is still at or above the threshold (spec 8).
    /// Returns `None` if no route was split.
    pub(super) fn accessed(&self, key: &[u8]) -> Option<Self> {
        let at = self.owner(key)?;
        let load = self.loads.load(at);
        let mut engine = self.engine.clone();
        if !engine.split_if_due(at, load, key) {
            if engine.is_due(at, load, key) {
                self.loads.take(at, load);
            }
            return None;
        }
        Some(Self {
            layout: Layout::new(engine.routes()),
            engine,
            loads: self.loads.replace(at..at + 1, 2),
        })
    }

    /// Returns this table, with the note that it mirrors a durable one.
    pub(super) fn confirmed(&self, table: TableId) -> Self {
        let mut engine = self.engine.clone();
        engine.confirm(table);
        Self {
            engine,
            layout: self.layout.clone(),
            loads: self.loads.clone(),
        }
    }

    /// Returns the table after a delta or a reload, or `None` if it is unchanged.
    pub(super) fn changed(
        &self,
        change: impl FnOnce(&mut Engine) -> Result<(), Error>,
    ) -> Result<Option<Self>, Error> {
        let mut engine = self.engine.clone();
        change(&mut engine)?;
        if self.is_table_of(&engine) {
            return Ok(None);
        }
        let layout = Layout::new(engine.routes());
        Ok(Some(self.installed(engine, layout)))
    }

    /// Returns whether `engine`, a clone of this table's engine, still shares its route list and so is unchanged.
    pub(super) fn is_table_of(&self, engine: &Engine) -> bool {
        // Compare the addresses of the vectors: those of empty slices are meaningless.
        let [mine, its] = [&self.engine, engine].map(|engine| &**engine.shared_routes());
        ptr::eq::<Vec<EngineRoute>>(mine, its)
    }
}
