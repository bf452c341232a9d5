//! Checks the guarantees of spec 12 and 14.4 on the core alone, without the reference.

use std::fmt::Display;

use bytes::Bytes;
use concord_catalog::engine::EngineRoute;
use concord_catalog::{Engine, Error, Level, RouteState, durable};
use concord_checker::cluster::letter;
use concord_model_harness::world::require;

use super::cluster::Cluster;
use super::properties::{
    Checked, ENGINE_FOLLOWS, LOAD_ACCOUNTING, NO_DOUBLE_SPLIT, SEED_HAS_ROUTES, SPLIT_DIVIDES_LOAD,
    SPLIT_PRESERVES_COVERAGE, UPDATE_IS_LOCAL, compare,
};
use super::reference::engine::PlainEngine;
use crate::display;
use crate::oracle::{contains, owner_in};

impl Cluster {
    /// Checks an engine that a whole sync has left unchanged. `error` is that of the sync.
    pub(super) fn check_follows(
        &self,
        name: &dyn Display,
        engine: &Engine,
        error: Option<Error>,
    ) -> Checked {
        let stored = durable::snapshot(self.core.store(), &self.config.settings);
        let Some(stored) = stored.ok().filter(|stored| stored.version > 0) else {
            return Ok(());
        };
        match error {
            Some(Error::SnapshotRouteOverlap { .. } | Error::SnapshotRouteOrder { .. }) => {
                return Ok(());
            }
            Some(error) => require!(
                ENGINE_FOLLOWS,
                false,
                "{name} should follow the store, but each sync fails: {error}"
            ),
            None => {}
        }
        let routes = Vec::from_iter(stored.routes.iter().map(EngineRoute::from));
        let mut keys = boundaries(routes.iter().chain(engine.routes()));
        require!(
            ENGINE_FOLLOWS,
            engine.version() == stored.version
                && keys.all(|key| owner(engine, key) == owner_in(&stored.routes, key)),
            "syncs leave {name} at {}, but the store has version {} {}",
            display::view(engine),
            stored.version,
            display::table(&stored.routes)
        );
        Ok(())
    }

    /// Checks an engine that has just registered `route`.
    pub(super) fn check_update(&self, node: u8, before: &Engine, route: &EngineRoute) -> Checked {
        let engine = self.engines(node).0;
        let routes = before.routes().iter().chain(engine.routes());
        for key in boundaries(routes.chain([route])) {
            let former = owner(before, key);
            let is_inside = contains(&route.start, route.end.as_deref(), key);
            let expected = if is_inside {
                Some((route.group, RouteState::Active))
            } else {
                former
            };
            require!(
                UPDATE_IS_LOCAL,
                owner(engine, key) == expected,
                "after {} registers {}, key {} belongs to {} instead of {}",
                letter(node),
                display::range(&route.start, route.end.as_deref()),
                display::key(key),
                display::owner(owner(engine, key)),
                display::owner(expected)
            );
            // The guard lets group 0 and the empty key pass.
            if let Some((group @ 1.., _)) = former
                && is_inside
                && group != route.group
                && !key.is_empty()
            {
                require!(
                    UPDATE_IS_LOCAL,
                    engine
                        .verify_commit(group, Some(engine.version()), &[key])
                        .is_err(),
                    "{} lets group {group} commit key {}, which it routes to group {}",
                    letter(node),
                    display::key(key),
                    route.group
                );
            }
        }
        Ok(())
    }

    /// Checks an engine after the first phase of an access to `key`.
    pub(super) fn check_count(&self, node: u8, before: &Engine, key: &[u8]) -> Checked {
        let engine = self.engines(node).0;
        let is_counted = self.config.settings.level == Level::One && owner(before, key).is_some();
        compare!(
            LOAD_ACCOUNTING,
            total_load(engine),
            total_load(before) + u64::from(is_counted),
            "the total load after an access to key {}",
            display::key(key)
        );
        Ok(())
    }

    /// Checks an engine after the second phase of an access to `key`.
    pub(super) fn check_hot_split(&mut self, node: u8, before: &Engine, key: &[u8]) -> Checked {
        // The threshold is a setting, so it cannot be out of step.
        let (engine, PlainEngine { threshold, .. }) = self.engines(node);
        let load = before.lookup(key).map_or(0, |route| route.load);
        let is_hot = load >= *threshold;
        let has_split = engine.routes().len() != before.routes().len();
        let change = |expected: &str| {
            format!(
                "an access to key {} should {expected}, but takes {} from {} to {}",
                display::key(key),
                letter(node),
                display::view(before),
                display::view(engine)
            )
        };
        require!(
            NO_DOUBLE_SPLIT,
            is_hot || !has_split,
            "{}",
            change("split only a hot route")
        );

        let starts_at_key = engine.lookup(key).is_some_and(|route| route.start == key);
        require!(
            SPLIT_DIVIDES_LOAD,
            !has_split || starts_at_key,
            "{}",
            change("split its route only at that key")
        );

        let keeps_owners = boundaries(before.routes().iter().chain(engine.routes()))
            .all(|key| owner(engine, key) == owner(before, key));
        require!(
            SPLIT_PRESERVES_COVERAGE,
            keeps_owners,
            "{}",
            change("leave each key with its group")
        );

        // A hot route that cannot be split at this key may keep its load, and wait for another key.
        let is_kept = !has_split && total_load(engine) == total_load(before);
        let is_discarded = is_hot && total_load(engine) + load == total_load(before);
        require!(
            LOAD_ACCOUNTING,
            is_kept || is_discarded,
            "{}",
            change("discard only the load of its hot route")
        );
        self.witnessed.record("hot_route_split", has_split);
        self.witnessed.record("access_overtaken", !is_hot);
        Ok(())
    }

    /// Checks the table that a bootstrap has just saved.
    pub(super) fn check_seed(&self, node: u8) -> Checked {
        let stored = durable::snapshot(self.core.store(), &self.config.settings);
        require!(
            SEED_HAS_ROUTES,
            !stored.is_ok_and(|stored| stored.routes.is_empty()),
            "{}'s bootstrap should leave the catalog unwritten, but saves a table without routes",
            letter(node)
        );
        Ok(())
    }
}

/// Returns the keys at which an owner can change.
fn boundaries<'a>(
    routes: impl Iterator<Item = &'a EngineRoute>,
) -> impl Iterator<Item = &'a Bytes> {
    routes.flat_map(|route| route.end.iter().chain([&route.start]))
}

fn total_load(engine: &Engine) -> u64 {
    engine.routes().iter().map(|route| route.load).sum()
}

fn owner(engine: &Engine, key: &[u8]) -> Option<(u64, RouteState)> {
    engine.lookup(key).map(|route| (route.group, route.state))
}
