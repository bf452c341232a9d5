//! Compares an engine with a durable table, and reloads one that differs (spec 14.4).

use std::sync::Arc;

use super::snapshot::validated;
use super::{Engine, EngineRoute, History};
use crate::derived::Derived;
use crate::durable::Snapshot;
use crate::error::Error;
use crate::route::Route;
use crate::store::summary::TableId;

impl Engine {
    /// Returns whether the engine has these routes, apart from loads and hotspot splits. O(n).
    pub(crate) fn mirrors(&self, routes: &[Route]) -> bool {
        let mut own = self.routes.iter();
        let may_be_split = self.threshold != 0;
        let has = |route| begins_with(&mut own, route, may_be_split);
        routes.iter().all(has) && own.next().is_none()
    }

    /// Returns the id of a durable table that the engine is known to mirror.
    pub(crate) fn mirrored(&self) -> Option<&TableId> {
        self.confirmed.0.as_deref().or_else(|| self.table_id())
    }

    /// Notes that the engine mirrors the durable table with this id.
    pub fn confirm(&mut self, table: TableId) {
        self.confirmed = Derived::of(table);
    }

    /// Replaces the table with a snapshot of any version, and forgets the history, whose versions the store may have
    /// lost. `seen` is the engine's version before the snapshot was read. On failure, nothing changes.
    pub fn reload(&mut self, seen: u64, snapshot: &Snapshot) -> Result<(), Error> {
        // Another sync may have installed a later table meanwhile, which only a still later one may replace.
        if self.version != seen && !self.is_news(snapshot.version)? {
            return Ok(());
        }
        let routes = validated(&snapshot.routes)?;
        self.history = History::default();
        self.replace(snapshot.version, Arc::new(routes));
        Ok(())
    }
}

/// Takes `route` from the front of `list`, whole or as the parts of hotspot splits. Returns whether it was there.
fn begins_with<'a>(
    list: &mut impl Iterator<Item = &'a EngineRoute>,
    route: &Route,
    may_be_split: bool,
) -> bool {
    let mut start = &route.start;
    for part in list {
        let has_id = part.id == route.id || (may_be_split && part.id == 0);
        let has_owner = part.group == route.group && part.state == route.state;
        if !has_id || !has_owner || part.start != start {
            return false;
        }
        match &part.end {
            end if *end == route.end => return true,
            Some(end) if part.id == 0 => start = end,
            _ => return false,
        }
    }
    false
}
