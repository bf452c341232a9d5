//! Tests the upstream hazards that revision 2 keeps and that no model shows (spec 14.2).

use concord_catalog::codec::encode_route;
use concord_catalog::durable::next_route_id;
use concord_catalog::{Engine, Error, Store, keys};

use super::world::{A, B, LEVEL_1, LEVEL_2, World, code, routes};
use crate::{splitting_at, with_default_route};

/// Covers hazard H2 of the specification.
#[test]
fn hotspot_splits_vanish_with_the_next_snapshot() {
    let mut world = World::saved(LEVEL_1, "1:[a,c)->1");
    world.engines[A] = Engine::new(world.settings, splitting_at(1));
    world.sync(A).unwrap();
    world.engines[A].record_access(b"b");
    assert_eq!(world.engine(A).1, "0:[a,b)->1 0:[b,c)->1");
    assert_eq!(world.durable().1, "1:[a,c)->1");
    world.save(1, "1:[a,c)->1").unwrap();
    world.sync(A).unwrap();
    assert_eq!(world.engine(A), (2, "1:[a,c)->1".into()));
    assert_eq!(world.engines[A].routes()[0].load, 0);
}

/// Covers hazard H4 of the specification.
#[test]
fn accesses_during_a_split_are_not_counted() {
    let mut engine = Engine::new(LEVEL_1, splitting_at(2));
    engine.apply_snapshot(1, &routes("1:[a,c)->1")).unwrap();
    let begun: Vec<_> = (0..3).map(|_| engine.access_begin(b"b").unwrap()).collect();
    assert_eq!(
        begun.iter().map(|it| (it.load, it.hot)).collect::<Vec<_>>(),
        [(1, false), (2, true), (3, true)]
    );
    assert!(engine.access_finish(b"b"));
    assert!(!engine.access_finish(b"b"));
    assert!(engine.routes().iter().all(|route| route.load == 0));
}

/// Covers hazard H6 of the specification.
#[test]
fn routes_without_a_version_are_invisible() {
    let mut world = World::new(LEVEL_1);
    world.put_routes("1:[,~)->7");
    let found = world.bootstrap(A).unwrap();
    assert_eq!((found.version, found.routes.len()), (0, 1));
    assert_eq!(world.engine(A), (0, "0:[,~)->1".into()));
    world.sync(A).unwrap();
    assert_eq!(world.engine(A), (0, "0:[,~)->1".into()));
}

/// Covers hazard H9 of the specification.
#[test]
fn timestamps_restart_with_each_engine() {
    let mut world = World::new(LEVEL_1);
    assert_eq!(world.engines[A].next_timestamp(), 1);
    assert_eq!(world.engines[A].next_timestamp(), 2);
    assert_eq!(world.engines[B].next_timestamp(), 1);
    world.engines[A] = Engine::new(world.settings, with_default_route());
    assert_eq!(world.engines[A].next_timestamp(), 1);
}

/// Covers hazard H10 of the specification.
#[test]
fn the_next_id_may_lag() {
    let mut world = World::saved(LEVEL_1, "5:[,~)->1");
    world.put_number(keys::NEXT_ROUTE_ID, 2);
    assert_eq!(next_route_id(&world.store, &world.settings), Ok(2));
    let split = world.split(1, 5, "m").unwrap();
    assert_eq!((split.left.id, split.right.id), (6, 7));
    assert_eq!(next_route_id(&world.store, &world.settings), Ok(8));
}

/// Covers hazard H11 of the specification.
#[test]
fn one_bad_record_disables_the_catalog() {
    let largest = "18446744073709551615:[x,~)->1";
    let settings = LEVEL_1;
    let record = encode_route(&routes(largest)[0], &settings).unwrap();
    let bad = [
        (keys::route(2), "broken".into(), true),
        (
            [keys::ROUTE_PREFIX, b"stray"].concat().into(),
            record.clone(),
            true,
        ),
        // This record is readable.
        (keys::route(u64::MAX), record, false),
    ];
    for (key, value, unreadable) in bad {
        let mut world = World::saved(settings, "1:[,m)->1");
        world.put(key, value);
        assert_eq!(world.snapshot().is_err(), unreadable);
        assert_eq!(world.sync(A).is_err(), unreadable);
        assert!(world.split(1, 1, "g").is_err());
        // Even a save that omits the bad record fails.
        assert!(world.save(1, "1:[,m)->1").is_err());
    }
}

/// Covers hazard H12 of the specification.
#[test]
fn compaction_past_the_newest_commit_stops_the_catalog() {
    let mut world = World::saved(LEVEL_1, "1:[,~)->1");
    world.store.compact(6).unwrap();
    let compacted = || Error::ReadTsCompacted { ts: 1, retained: 6 };
    assert_eq!(world.snapshot(), Err(compacted()));
    assert_eq!(world.save(1, "1:[,~)->2"), Err(compacted()));
    assert_eq!(world.split(1, 1, "g"), Err(compacted()));
    assert_eq!(world.sync(A), Err(compacted()));
    world.put_at("user", "x", 6);
    assert_eq!(world.save(1, "1:[,~)->2").unwrap().commit_ts, 7);
}

/// Covers hazard H18 of the specification.
#[test]
fn level_1_reader_fails_after_a_level_2_write() {
    let mut world = World::saved(LEVEL_1, "1:[,~)->1");
    world.settings = LEVEL_2;
    world.save(1, "1:[,~)->2").unwrap();
    world.settings = LEVEL_1;
    assert_eq!(code(world.snapshot()), "catalog_invalid_route_record");
    assert_eq!(code(world.sync(A)), "catalog_invalid_route_record");
}
