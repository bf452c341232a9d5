//! Tests that an engine which is up to date does not compare its routes with the store at each sync (spec 14.4).

use std::cell::Cell;

use concord_catalog::durable::{Follower, Syncing};
use concord_catalog::shell::SharedEngine;
use concord_catalog::{Engine, EngineOptions};

use super::watched::Watched;
use super::world::{LEVEL_1, LEVEL_2, World};

/// Syncs an engine three times, and returns the number of pairs that the last sync read.
fn reads_of_third_sync(world: &World, mut engine: impl Follower) -> usize {
    let store = Watched {
        store: world.store.clone(),
        reads: Cell::new(0),
    };
    // The first sync loads the table. The second finds the engine up to date, and remembers that.
    for _ in 0..3 {
        store.reads.set(0);
        // A batch size of 0 selects the default.
        Syncing::begin(0)
            .finish(&store, &mut engine, &world.settings)
            .unwrap();
    }
    store.reads.get()
}

/// A sync is idle if the store has not changed since the previous one. The engine then recognizes the table by the store's
/// summary of it, so the sync reads one key-value pair, the catalog's version, and no route.
#[test]
fn idle_sync_reads_only_the_version() {
    for settings in [LEVEL_1, LEVEL_2] {
        let mut world = World::new(settings);
        // The store keeps a summary that identifies its table only if it has more than 32 keys.
        for filler in 0..40 {
            world.put(vec![filler], "");
        }
        // Saves two routes that meet at the key `m` into the empty catalog (version 0). `world::routes` explains the
        // notation.
        world.save(0, "1:[,m)->1 2:[m,~)->1").unwrap();

        let plain = Engine::new(settings, EngineOptions::default());
        assert_eq!(reads_of_third_sync(&world, plain), 1);
        let shared = SharedEngine::new(settings, EngineOptions::default());
        assert_eq!(reads_of_third_sync(&world, shared), 1);
    }
}
