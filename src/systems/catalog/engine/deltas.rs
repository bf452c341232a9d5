//! Applies deltas to an engine (spec 13.5).

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Engine, EngineRoute, table};
use crate::delta::Delta;
use crate::error::Error;

impl Engine {
    /// Applies a delta to the table. Does nothing if the engine is already at the delta's version. On failure, nothing
    /// changes. O(n log n).
    pub fn apply_delta(&mut self, delta: &Delta) -> Result<(), Error> {
        self.apply_delta_to(Self::delta_base, delta)
    }

    /// Like [`Self::apply_delta`], and `base` selects the routes that the delta changes.
    pub(crate) fn apply_delta_to(
        &mut self,
        base: fn(&Self) -> &[EngineRoute],
        delta: &Delta,
    ) -> Result<(), Error> {
        delta.validate()?;
        if !self.is_news(delta.version)? {
            return Ok(());
        }
        if delta.previous != self.version {
            return Err(Error::EngineDeltaVersionGap {
                previous: delta.previous,
                engine: self.version,
            });
        }
        let mut routes = changed(base(self), delta);
        table::arrange(&mut routes)?;
        self.replace(delta.version, Arc::new(routes));
        Ok(())
    }

    /// Returns the routes that the next delta changes. It names them by id, so it needs the table from before any
    /// `update_route` (H19).
    fn delta_base(&self) -> &[EngineRoute] {
        let has_local_routes = || self.routes.iter().any(|route| route.id == 0);
        match self.history_current() {
            Some(table) if has_local_routes() => &table.routes,
            _ => &self.routes,
        }
    }
}

/// Returns the routes that the delta does not touch, in list order, followed by its upserts.
fn changed(routes: &[EngineRoute], delta: &Delta) -> Vec<EngineRoute> {
    // Of the routes with id 0, only the last is kept, or none if this is the catalog's first table.
    let without_id = match delta.previous {
        0 => None,
        _ => routes.iter().rposition(|route| route.id == 0),
    };
    let mut loads: BTreeMap<u64, u64> = delta.changes.iter().map(|c| (c.route_id, 0)).collect();
    let mut next = Vec::with_capacity(routes.len() + delta.changes.len());
    for (at, route) in routes.iter().enumerate() {
        match loads.get_mut(&route.id) {
            Some(load) => *load = route.load,
            None if route.id != 0 || Some(at) == without_id => next.push(route.clone()),
            None => {}
        }
    }
    let puts = delta
        .changes
        .iter()
        .filter_map(|change| change.route.as_ref());
    next.extend(puts.map(|route| EngineRoute {
        load: loads.get(&route.id).copied().unwrap_or_default(),
        ..EngineRoute::from(route)
    }));
    next
}
