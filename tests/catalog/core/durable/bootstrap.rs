//! Bootstrap (spec 9).

use concord_catalog::durable::{Bootstrapping, Snapshot, Step};
use concord_catalog::{Engine, EngineOptions, Error, keys};

use super::world::{A, B, LEVEL_1, World, references, routes, text};
use crate::splitting_at;

#[test]
fn the_first_node_seeds_the_catalog() {
    for settings in references() {
        let mut world = World::new(settings);
        let found = world.bootstrap(A).unwrap();
        assert_eq!(
            (found.version, found.read_ts, text(&found.routes)),
            (1, 1, "1:[,~)->1".into())
        );
        assert_eq!(world.durable(), (1, "1:[,~)->1".into()));
        assert_eq!(world.engine(A), (1, "1:[,~)->1".into()));
        // The next node adopts the existing catalog.
        let found = world.bootstrap(B).unwrap();
        assert_eq!((found.version, world.engine(B)), (1, world.engine(A)));
        assert_eq!(world.durable().0, 1);
    }
}

#[test]
fn seeded_ids_follow_the_engine_route_order() {
    let mut world = World::new(LEVEL_1);
    let mut engine = Engine::new(world.settings, splitting_at(1));
    engine.update_route("m".into(), None, 3);
    engine.update_route("".into(), Some("g".into()), 2);
    world.engines[A] = engine;
    world.bootstrap(A).unwrap();
    assert_eq!(world.durable(), (1, "1:[,g)->2 2:[m,~)->3".into()));
}

#[test]
fn seeding_preserves_route_states_and_gaps() {
    let mut world = World::new(LEVEL_1);
    let mut engine = Engine::new(world.settings, splitting_at(1));
    // The engine is at version 1 and the store is empty.
    engine
        .apply_snapshot(1, &routes("7:[a,c)->4*2^3 9:[x,~)->1"))
        .unwrap();
    world.engines[A] = engine;
    world.bootstrap(A).unwrap();
    assert_eq!(world.durable(), (1, "1:[a,c)->4*2 2:[x,~)->1".into()));
    assert_eq!(
        world.engine(A).1,
        "1:[a,c)->4*2 2:[x,~)->1",
        "the engine takes the new ids"
    );
}

#[test]
fn the_engine_is_read_when_the_catalog_is_seeded() {
    let mut world = World::new(LEVEL_1);
    let found = world.snapshot().unwrap();
    assert!(found.is_unseeded());
    let bootstrap = Bootstrapping::from_snapshot(found);
    assert!(bootstrap.found().is_some());
    world.engines[A] = Engine::new(world.settings, EngineOptions::default());
    world.engines[A].update_route("k".into(), None, 6);
    let (settings, engine) = (world.settings, &mut world.engines[A]);
    bootstrap
        .finish(&mut world.store, engine, &settings)
        .unwrap();
    assert_eq!(world.durable(), (1, "1:[k,~)->6".into()));
}

/// Races two bootstraps of an empty catalog: B takes `steps_of_b` steps before A finishes.
fn race(steps_of_b: usize) -> (World, Result<Snapshot, Error>) {
    let mut world = World::new(LEVEL_1);
    world.engines[A] = Engine::new(world.settings, EngineOptions::default());
    world.engines[A].update_route("".into(), None, 2);
    let settings = world.settings;
    let mut late = Bootstrapping::begin();
    for _ in 0..steps_of_b {
        match late.advance(&mut world.store, &mut world.engines[B], &settings) {
            Step::Next(next) => late = next,
            Step::Done(done) => panic!("too early: {done:?}"),
        }
    }
    world.bootstrap(A).unwrap();
    let late = late.finish(&mut world.store, &mut world.engines[B], &settings);
    (world, late)
}

#[test]
fn late_bootstrap_adopts_the_saved_catalog() {
    // B is overtaken before it reads the version, between its reads, before it prepares and before it commits.
    for steps in 0..4 {
        let (world, late) = race(steps);
        let late = late.unwrap();
        assert_eq!(
            (late.version, text(&late.routes)),
            (1, "1:[,~)->2".into()),
            "after {steps}"
        );
        assert_eq!(world.engine(B), (1, "1:[,~)->2".into()));
        assert_eq!(world.durable(), (1, "1:[,~)->2".into()));
    }
}

#[test]
fn version_mismatch_without_a_catalog_is_returned() {
    let mut world = World::new(LEVEL_1);
    let settings = world.settings;
    let mut bootstrap = Bootstrapping::from_snapshot(world.snapshot().unwrap());
    let Step::Next(next) = bootstrap.advance(&mut world.store, &mut world.engines[A], &settings)
    else {
        panic!("it is prepared");
    };
    bootstrap = next;
    // The save conflicts although no catalog exists.
    world.put_number(keys::NEXT_ROUTE_ID, 9);
    let result = bootstrap.finish(&mut world.store, &mut world.engines[A], &settings);
    assert_eq!(result, Err(Error::VersionMismatch { expected: 0 }));
    assert_eq!(world.durable(), (0, String::new()));
}

#[test]
fn bootstrap_returns_store_and_engine_errors() {
    // An error in the first snapshot.
    let mut world = World::new(LEVEL_1);
    world.put(keys::VERSION, "broken");
    let broken = Error::InvalidVersionRecord { length: 6 };
    assert_eq!(world.bootstrap(A), Err(broken));
    // An error in the save.
    let mut world = World::new(LEVEL_1);
    world.put(keys::NEXT_ROUTE_ID, "broken");
    assert_eq!(
        world.bootstrap(A),
        Err(Error::InvalidNextRouteId { length: 6 })
    );
    let mut world = World::new(LEVEL_1);
    world.put_number(keys::NEXT_ROUTE_ID, 4);
    let retired = Error::RouteIdRetired {
        route_id: 1,
        next: 4,
    };
    assert_eq!(world.bootstrap(A), Err(retired));
    // An error in the engine.
    let mut world = World::saved(LEVEL_1, "1:[,~)->1");
    world.put_routes("2:[m,~)->2");
    let order = Error::SnapshotRouteOrder { left: 1, right: 2 };
    assert_eq!(world.bootstrap(A), Err(order));
}
