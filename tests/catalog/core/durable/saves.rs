//! Tests the order of errors in saves (spec 6.2).

use concord_catalog::codec::encode_number;
use concord_catalog::{Error, keys};

use super::world::{LEVEL_1, LEVEL_2, MAX, World, code};

/// Each error in the table or the store hides all later ones.
#[test]
fn save_errors_follow_the_check_order() {
    let max = format!("{MAX}:[x,~)->1");
    let retired_max = format!("2:[,m)->1 {max}");
    let overlapping = format!("2:[,n)->1 3:[m,x)->1 {max}");
    let invalid = format!("2:[,n)->1 0:[m,x)->1 {max}");
    let route_max = keys::route(MAX);

    let mut world = World::saved(LEVEL_2, "4:[,~)->1");
    world.put_routes(&max);
    world.put([keys::ROUTE_PREFIX, b"stray"].concat(), "");
    world.put(keys::NEXT_ROUTE_ID, "broken");
    world.put(keys::DELTA_FLOOR, "broken");
    world.put(keys::VERSION, "broken");
    world.put_at("user", "x", MAX);
    let fails = |world: &World, expected, table: &str| code(world.prepare(expected, table));
    // Sets the catalog's current version.
    let repair = |world: &mut World, version| {
        world.put_at(keys::VERSION, encode_number(version), MAX);
    };

    assert_eq!(fails(&world, MAX, &invalid), "catalog_route_id_required");
    assert_eq!(fails(&world, MAX, &overlapping), "catalog_route_overlap");
    assert_eq!(
        fails(&world, MAX, &retired_max),
        "catalog_invalid_version_record"
    );
    repair(&mut world, 5);
    assert_eq!(fails(&world, MAX, &retired_max), "catalog_version_mismatch");
    repair(&mut world, MAX);
    assert_eq!(fails(&world, MAX, &retired_max), "catalog_version_overflow");
    repair(&mut world, 5);
    assert_eq!(fails(&world, 5, &retired_max), "catalog_version_overflow");

    // The same store without the write at the maximum timestamp.
    let mut world = World::saved(LEVEL_2, "4:[,~)->1");
    world.put_number(keys::VERSION, 5);
    world.put_routes(&max);
    world.put([keys::ROUTE_PREFIX, b"stray"].concat(), "");
    world.put(keys::NEXT_ROUTE_ID, "broken");
    world.put(keys::DELTA_FLOOR, "broken");
    assert_eq!(fails(&world, 5, &retired_max), "catalog_invalid_route_key");
    world.delete([keys::ROUTE_PREFIX, b"stray"].concat());
    assert_eq!(
        fails(&world, 5, &retired_max),
        "catalog_invalid_next_route_id"
    );
    world.put_number(keys::NEXT_ROUTE_ID, 9);
    assert_eq!(fails(&world, 5, &retired_max), "catalog_route_id_overflow");
    world.delete(route_max);
    assert_eq!(fails(&world, 5, &retired_max), "catalog_route_id_retired");
    assert_eq!(fails(&world, 5, &max), "catalog_route_id_overflow");
    assert_eq!(
        fails(&world, 5, "9:[,~)->1"),
        "catalog_invalid_delta_record"
    );
    world.delete(keys::DELTA_FLOOR);
    assert_eq!(world.save(5, "9:[,~)->1").unwrap().version, 6);
}

#[test]
fn save_fails_on_timestamp_overflow() {
    let mut world = World::saved(LEVEL_1, "1:[,~)->1");
    let mut plan = world.prepare(1, "1:[,~)->2").unwrap();
    assert_eq!(plan.pick_ts(&world.store), Ok(2));
    world.put_at("user", "x", MAX);
    // The overflow is reported before the conflict.
    world.put_at(keys::VERSION, "x", MAX);
    assert_eq!(plan.pick_ts(&world.store), Err(Error::VersionOverflow));
    assert_eq!(world.apply(plan), Err(Error::VersionOverflow));
    // The maximum timestamp itself is usable.
    let mut world = World::saved(LEVEL_1, "1:[,~)->1");
    world.put_at("user", "x", MAX - 1);
    assert_eq!(world.save(1, "1:[,~)->2").unwrap().commit_ts, MAX);
    assert_eq!(world.durable(), (2, "1:[,~)->2".into()));
}
