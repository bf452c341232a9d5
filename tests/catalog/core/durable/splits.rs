//! Tests the order of errors in durable splits, and the version that they return (spec 7, 13.8).

use concord_catalog::codec::encode_number;
use concord_catalog::{Error, keys};

use super::world::{A, LEVEL_1, LEVEL_2, MAX, World, code, references};

#[test]
fn split_errors_follow_the_check_order() {
    for settings in references() {
        let mut world = World::saved(settings, "4:[,m)->1");
        world.put_routes(&format!("{MAX}:[m,~)->1"));
        world.put_number(keys::VERSION, MAX);
        world.put(keys::NEXT_ROUTE_ID, "broken");
        world.put([keys::ROUTE_PREFIX, b"stray"].concat(), "");
        assert_eq!(code(world.plan(1, 5, "m")), "catalog_invalid_route_key");
        world.delete([keys::ROUTE_PREFIX, b"stray"].concat());
        assert_eq!(code(world.plan(1, 5, "m")), "distribution_catalog_conflict");
        assert_eq!(code(world.plan(MAX, 5, "m")), "distribution_unknown_route");
        assert_eq!(
            code(world.plan(MAX, 4, "m")),
            "distribution_split_key_at_boundary"
        );
        assert_eq!(
            code(world.plan(MAX, 4, "n")),
            "distribution_invalid_split_key"
        );
        assert_eq!(
            code(world.plan(MAX, 4, "g")),
            "catalog_invalid_next_route_id"
        );
        world.delete(keys::NEXT_ROUTE_ID);
        assert_eq!(
            code(world.plan(MAX, 4, "g")),
            "distribution_route_id_overflow"
        );
        world.put_number(keys::NEXT_ROUTE_ID, 7);
        assert_eq!(
            code(world.plan(MAX, 4, "g")),
            "distribution_route_id_overflow"
        );
        world.delete(keys::route(MAX));
        world.put_number(keys::NEXT_ROUTE_ID, MAX);
        assert_eq!(
            code(world.plan(MAX, 4, "g")),
            "distribution_route_id_overflow"
        );
        world.put_number(keys::NEXT_ROUTE_ID, MAX - 1);
        assert_eq!(code(world.plan(MAX, 4, "g")), "catalog_version_overflow");
        world.put_number(keys::VERSION, MAX - 1);
        assert_eq!(
            code(world.plan(MAX - 1, 4, "g")),
            "distribution_route_id_overflow"
        );
        world.put_number(keys::NEXT_ROUTE_ID, MAX - 2);
        let plan = world.plan(MAX - 1, 4, "g").unwrap();
        let (left, right) = plan.children();
        assert_eq!((left.id, right.id), (MAX - 2, MAX - 1));
    }
}

#[test]
fn split_commit_errors_follow_the_check_order() {
    let mut world = World::saved(LEVEL_2, "1:[,~)->1");
    let plan = world.plan(1, 1, "g").unwrap();
    let read_ts = plan.read_ts();
    // Backdates writes of another table, an undecodable floor and another version.
    world.put_at(keys::DELTA_FLOOR, "broken", read_ts);
    world.put_at(keys::VERSION, encode_number(4), read_ts);
    world.put_at(keys::VERSION, encode_number(5), MAX);
    let mut full = world.clone();
    assert_eq!(full.commit(A, plan.clone()), Err(Error::VersionOverflow));

    let mut world = World::saved(LEVEL_2, "1:[,~)->1");
    world.put_at(keys::DELTA_FLOOR, "broken", read_ts);
    world.put_at(keys::VERSION, encode_number(4), read_ts);
    world.put_number(keys::VERSION, 5);
    let mismatch = Error::DeltaBaseMismatch {
        previous: 1,
        durable: 4,
    };
    assert_eq!(world.commit(A, plan.clone()), Err(mismatch));
    world.put_at(keys::VERSION, encode_number(1), read_ts);
    assert_eq!(
        code(world.commit(A, plan.clone())),
        "catalog_invalid_delta_record"
    );
    world.put_at(keys::DELTA_FLOOR, encode_number(1), read_ts);
    assert_eq!(
        world.commit(A, plan),
        Err(Error::CatalogConflict { expected: 1 })
    );
}

#[test]
fn split_returns_its_own_version_after_a_later_save() {
    let mut world = World::saved(LEVEL_1, "1:[,~)->1");
    let plan = world.plan(1, 1, "g").unwrap();
    let settings = world.settings;
    let split = plan.commit(&mut world.store, &settings).unwrap();
    world.save(2, "2:[,~)->8").unwrap();
    split
        .adopt(&world.store, &mut world.engines[A], &settings)
        .unwrap();
    assert_eq!(
        (split.version, world.engine(A).0, world.durable().0),
        (2, 2, 3)
    );
}
