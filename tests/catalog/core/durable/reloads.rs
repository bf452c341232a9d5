//! Tests that an engine follows the store although its table is not one of the store's (spec 14.4).

use std::cell::Cell;

use concord_catalog::durable::{Follower, Step, Syncing};
use concord_catalog::shell::SharedEngine;
use concord_catalog::store::Memory;
use concord_catalog::{Engine, EngineOptions, Level, Settings, Store, keys};

use super::watched::{Watch, Watched};
use super::world::{A, B, LEVEL_1, LEVEL_2, World, code};
use crate::splitting_at;

const LEVELS: [Settings; 2] = [Settings::strict(Level::One), Settings::strict(Level::Two)];

/// Saves these owners of the keys below and from "m".
fn save(world: &mut World, [low, high]: [u64; 2]) {
    let table = format!("1:[,m)->{low} 2:[m,~)->{high}");
    world.save(world.durable().0, &table).unwrap();
}

/// Returns a store that is restored to version 1, and an engine A that has the lost versions 2 and 3.
fn restored(settings: Settings, has_summary: bool) -> World {
    let mut world = World::new(settings);
    for filler in 0..if has_summary { 40 } else { 0 } {
        world.put(vec![filler], "");
    }
    save(&mut world, [1, 1]);
    let backup = world.store.checkpoint().unwrap();
    save(&mut world, [2, 1]);
    save(&mut world, [2, 2]);
    // The second sync finds the engine up to date, and remembers that.
    world.sync(A).unwrap();
    world.sync(A).unwrap();
    world.store.rollback(&backup).unwrap();
    world
}

#[test]
fn engine_follows_a_restored_store_after_any_number_of_saves() {
    for settings in LEVELS {
        for (has_summary, is_compacted) in [(false, false), (true, false), (true, true)] {
            for saves in 0..5 {
                let mut world = restored(settings, has_summary);
                (0..saves).for_each(|at| save(&mut world, [1, 3 + at]));
                if is_compacted {
                    let now = world.store.last_commit_ts().unwrap();
                    world.store.compact(now).unwrap();
                }
                world.sync(A).unwrap();
                assert_eq!(world.engine(A), world.durable(), "after {saves} saves");
                for version in 0..7 {
                    assert!(
                        world.engines[A]
                            .verify_commit(2, Some(version), &["a"])
                            .is_err()
                    );
                }
            }
        }
    }
}

#[test]
fn lost_versions_leave_the_history_although_later_deltas_cover_them() {
    let mut world = restored(LEVEL_2, true);
    for groups in [[3, 3], [4, 4], [2, 5]] {
        save(&mut world, groups);
    }
    world.sync(A).unwrap();
    let verdict = world.engines[A].verify_commit(2, Some(3), &["a"]);
    assert_eq!(code(verdict), "composed1_version_gcd");
}

#[test]
fn split_and_bootstrap_follow_a_restored_store() {
    for settings in LEVELS {
        for saves in 0..4 {
            let mut split = restored(settings, true);
            (0..saves).for_each(|at| save(&mut split, [1, 3 + at]));
            let mut bootstrapped = split.clone();
            split.split(1 + saves, 1, "g").unwrap();
            bootstrapped.bootstrap(A).unwrap();
            for world in [split, bootstrapped] {
                assert_eq!(world.engine(A).0, world.durable().0);
                assert_eq!(world.engines[A].lookup(b"a").unwrap().group, 1);
                assert_ne!(world.engines[A].owner_at(2, b"a"), Some(Some(2)));
            }
        }
    }
}

#[test]
fn late_reload_does_not_replace_a_newer_table() {
    let mut world = restored(LEVEL_1, false);
    let settings = world.settings;
    let Step::Next(late) =
        Syncing::begin(0).advance(&world.store, &mut world.engines[A], &settings)
    else {
        panic!("the engine is ahead");
    };
    save(&mut world, [7, 7]);
    world.sync(A).unwrap();
    late.finish(&world.store, &mut world.engines[A], &settings)
        .unwrap();
    assert_eq!(world.engine(A), world.durable());
}

#[test]
fn wiped_store_fails_each_sync_until_a_bootstrap_seeds_it() {
    for settings in LEVELS {
        let mut world = restored(settings, false);
        world.store = Memory::default();
        assert_eq!(code(world.sync(A)), "catalog_delta_version_future");
        assert_eq!(world.bootstrap(A).unwrap().version, 1);
        assert_eq!(world.engine(A), (1, "1:[,m)->2 2:[m,~)->2".into()));
    }
}

#[test]
fn sync_discards_an_update_of_the_engine() {
    for settings in LEVELS {
        for saves in 0..2 {
            let mut world = World::saved(settings, "1:[,m)->1 2:[m,~)->1");
            world.sync(A).unwrap();
            world.engines[A].update_route("c".into(), Some("d".into()), 9);
            (0..saves).for_each(|_| save(&mut world, [1, 2]));
            world.sync(A).unwrap();
            assert_eq!(world.engine(A), world.durable());
        }
    }
}

#[test]
fn sync_keeps_hotspot_splits_and_their_loads() {
    let mut world = World::saved(LEVEL_1, "1:[,~)->1");
    world.engines[A] = Engine::new(world.settings, splitting_at(2));
    world.sync(A).unwrap();
    for key in [b"m", b"m", b"c", b"c", b"x"] {
        world.engines[A].record_access(key);
    }
    let before = world.engines[A].clone();
    world.sync(A).unwrap();
    assert_eq!(before.routes().len(), 3);
    assert_eq!(world.engines[A], before);
}

#[test]
fn compaction_costs_an_engine_no_history() {
    let mut world = World::saved(LEVEL_2, "1:[,m)->1 2:[m,~)->1");
    world.sync(A).unwrap();
    save(&mut world, [1, 2]);
    world.store.compact(2).unwrap();
    world.sync(A).unwrap();
    assert_eq!(world.engines[A].verify_commit(1, Some(1), &["a"]), Ok(()));
}

#[test]
fn sync_passes_a_hole_in_the_log() {
    let mut world = World::saved(LEVEL_2, "1:[,~)->1");
    world.sync(A).unwrap();
    world.put_routes("1:[,~)->3");
    world.put_number(keys::VERSION, 2);
    for node in [A, B] {
        world.sync(node).unwrap();
        assert_eq!(world.engine(node), world.durable());
    }
}

#[test]
fn node_without_routes_leaves_the_first_table_to_another() {
    let mut world = World::new(LEVEL_1);
    world.engines[A] = Engine::new(world.settings, EngineOptions::default());
    assert!(world.bootstrap(A).unwrap().is_unseeded());
    world.bootstrap(B).unwrap();
    world.sync(A).unwrap();
    assert_eq!(world.engine(A), (1, "1:[,~)->1".into()));
}

struct Reads(Cell<usize>);

impl Watch for Reads {
    fn reads(&self, pairs: usize) {
        self.0.set(self.0.get() + pairs);
    }
}

#[test]
fn idle_sync_reads_only_the_version() {
    fn idle_reads(world: World, mut engine: impl Follower) -> usize {
        let store = Watched {
            store: world.store,
            watch: Reads(Cell::new(0)),
        };
        for _ in 0..3 {
            store.watch.0.set(0);
            Syncing::begin(0)
                .finish(&store, &mut engine, &world.settings)
                .unwrap();
        }
        store.watch.0.get()
    }
    for settings in LEVELS {
        let world = restored(settings, true);
        assert_eq!(
            idle_reads(
                world.clone(),
                Engine::new(settings, EngineOptions::default())
            ),
            1
        );
        assert_eq!(
            idle_reads(world, SharedEngine::new(settings, EngineOptions::default())),
            1
        );
    }
}
