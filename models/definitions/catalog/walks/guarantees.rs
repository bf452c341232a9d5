//! Checks the guarantees of spec 14.4 on the core alone, without the reference.

use bytes::Bytes;
use concord_systems::catalog::engine::EngineRoute;
use concord_systems::catalog::{Engine, Error, RouteState, durable};

use super::cluster::Cluster;
use super::properties::{
    Checked, ENGINE_FOLLOWS, SEED_HAS_ROUTES, SPLIT_DIVIDES_LOAD, UPDATE_IS_LOCAL,
};
use crate::catalog::display;
use crate::catalog::engine::oracle::{contains, owner_in};
use crate::cluster::letter;
use crate::world::require;

impl Cluster {
    /// Checks an engine that a whole sync has left unchanged. `error` is that of the sync.
    pub(super) fn check_follows(&self, node: u8, error: Option<Error>) -> Checked {
        let engine = self.engines(node).0;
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
                "each sync of {} fails: {error}",
                letter(node)
            ),
            None => {}
        }
        let routes = Vec::from_iter(stored.routes.iter().map(EngineRoute::from));
        let mut keys = boundaries(routes.iter().chain(engine.routes()));
        require!(
            ENGINE_FOLLOWS,
            engine.version() == stored.version
                && keys.all(|key| owner(engine, key) == owner_in(&stored.routes, key)),
            "a sync leaves {} at {}, but the store has version {} {}",
            letter(node),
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

    /// Checks an engine after the second phase of an access to `key`, before which it had `route_count` routes.
    pub(super) fn check_hot_split(&self, node: u8, route_count: usize, key: &[u8]) -> Checked {
        let engine = self.engines(node).0;
        let starts_at_key = engine.lookup(key).is_some_and(|route| route.start == key);
        require!(
            SPLIT_DIVIDES_LOAD,
            engine.routes().len() == route_count || starts_at_key,
            "an access to key {} splits a route of {} elsewhere: {}",
            display::key(key),
            letter(node),
            display::view(engine)
        );
        Ok(())
    }

    /// Checks the table that a bootstrap has just saved.
    pub(super) fn check_seed(&self, node: u8) -> Checked {
        let stored = durable::snapshot(self.core.store(), &self.config.settings);
        require!(
            SEED_HAS_ROUTES,
            !stored.is_ok_and(|stored| stored.routes.is_empty()),
            "the bootstrap of {} saves an empty table",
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

fn owner(engine: &Engine, key: &[u8]) -> Option<(u64, RouteState)> {
    engine.lookup(key).map(|route| (route.group, route.state))
}
