//! Tests the order of errors in the delta log (spec 13.3, 13.4).

use concord_catalog::delta::{Change, Delta};
use concord_catalog::durable::{Changes, changes_since, delta_mutations};
use concord_catalog::{Error, Store, keys};

use super::world::{LEVEL_2, World, code, outline, text};

fn delta(version: u64, changes: Vec<Change>) -> Delta {
    Delta {
        version,
        ..Delta::new(version.wrapping_sub(1), changes)
    }
}

fn mutations(world: &World, delta: &Delta) -> Result<String, Error> {
    let ts = world.store.last_commit_ts().unwrap();
    let mutations = delta_mutations(&world.store, ts, delta, &world.settings)?;
    Ok(outline(&mutations))
}

/// Returns a catalog with only a version record and, optionally, a delta floor record.
fn at_version(version: u64, floor: Option<u64>) -> World {
    let mut world = World::new(LEVEL_2);
    world.put_number(keys::VERSION, version);
    if let Some(floor) = floor {
        world.put_number(keys::DELTA_FLOOR, floor);
    }
    world
}

fn since(world: &World, cursor: u64, limit: i64) -> Result<Changes, Error> {
    changes_since(&world.store, cursor, limit, &world.settings)
}

#[test]
fn delta_mutation_errors_follow_the_check_order() {
    let mut world = at_version(0, None);
    world.put(keys::VERSION, "broken");
    world.put(keys::DELTA_FLOOR, "broken");
    let invalid = delta(5, vec![Change::delete(0)]);
    let gap = Delta {
        previous: 3,
        ..invalid.clone()
    };
    let good = delta(5, vec![Change::delete(1)]);
    assert_eq!(code(mutations(&world, &gap)), "catalog_delta_version_gap");
    assert_eq!(
        code(mutations(&world, &invalid)),
        "catalog_invalid_delta_mutation"
    );
    assert_eq!(
        code(mutations(&world, &good)),
        "catalog_invalid_version_record"
    );
    world.put_number(keys::VERSION, 3);
    let mismatch = Error::DeltaBaseMismatch {
        previous: 4,
        durable: 3,
    };
    assert_eq!(mutations(&world, &good), Err(mismatch));
    world.put_number(keys::VERSION, 4);
    assert_eq!(
        code(mutations(&world, &good)),
        "catalog_invalid_delta_record"
    );
    world.put_number(keys::DELTA_FLOOR, 0);
    assert_eq!(
        code(mutations(&world, &good)),
        "catalog_invalid_delta_record"
    );
    world.delete(keys::DELTA_FLOOR);
    assert_eq!(mutations(&world, &good).unwrap(), "delta/5 floor=5");
}

#[test]
fn changes_since_errors_follow_the_check_order() {
    let mut world = at_version(7, None);
    world.put(keys::VERSION, "broken");
    world.put(keys::DELTA_FLOOR, "broken");
    assert_eq!(since(&world, 9, 0), Err(Error::DeltaLimitInvalid));
    assert_eq!(since(&world, 9, i64::MIN), Err(Error::DeltaLimitInvalid));
    assert_eq!(code(since(&world, 9, 1)), "catalog_invalid_version_record");
    world.put_number(keys::VERSION, 7);
    assert_eq!(
        since(&world, 9, 1),
        Err(Error::DeltaVersionFuture {
            cursor: 9,
            durable: 7
        })
    );
    assert_eq!(since(&world, 7, 1), Ok(Changes::Deltas(Vec::new())));
    assert_eq!(code(since(&world, 6, 1)), "catalog_invalid_delta_record");
    world.put_number(keys::DELTA_FLOOR, 0);
    assert_eq!(code(since(&world, 6, 1)), "catalog_invalid_delta_record");
    world.put_number(keys::DELTA_FLOOR, 8);
    assert_eq!(code(since(&world, 0, 1)), "catalog_invalid_delta_record");
    world.put_number(keys::DELTA_FLOOR, 7);
    assert_eq!(
        since(&world, 6, 1),
        Err(Error::DeltaVersionGap { version: 7 })
    );
    // A reset reads the routes.
    world.put(keys::route(1), "broken");
    assert_eq!(code(since(&world, 5, 1)), "catalog_invalid_route_record");
    world.put_routes("1:[,~)->1");
    let reset = since(&world, 5, 1).unwrap();
    let Changes::Reset(snapshot) = reset else {
        panic!("the cursor is before the log");
    };
    assert_eq!(
        (snapshot.version, text(&snapshot.routes)),
        (7, "1:[,~)->1".into())
    );
    assert_eq!(snapshot.read_ts, world.store.last_commit_ts().unwrap());
}
