//! Tests the errors of reads and their order, and reads of the records of the other level (spec 6.1).

use bytes::Bytes;
use concord_catalog::codec::encode_route;
use concord_catalog::durable::version;
use concord_catalog::{Admission, Error, Level, Settings, keys};

use super::world::{LEVEL_1, LEVEL_2, World, code, routes};

#[test]
fn first_bad_record_in_key_order_determines_the_error() {
    let record = |id: u64| encoded(&format!("{id}:[,~)->1"));
    let stray = |suffix: &[u8]| [keys::ROUTE_PREFIX, suffix].concat();
    let numbered = |id: u64| keys::route(id).to_vec();
    let broken = Bytes::from_static(b"broken");
    let mismatch = "catalog_route_key_id_mismatch";
    let cases = [
        (
            vec![(stray(b""), record(1)), (numbered(1), broken.clone())],
            "catalog_invalid_route_key",
        ),
        (
            vec![(numbered(1), broken.clone()), (stray(&[1]), record(1))],
            "catalog_invalid_route_record",
        ),
        (
            vec![(numbered(1), record(2)), (numbered(3), broken.clone())],
            mismatch,
        ),
        (
            vec![(numbered(0), record(1)), (stray(&[0; 9]), record(1))],
            mismatch,
        ),
        (
            vec![(stray(&[0; 9]), broken), (numbered(1), record(2))],
            "catalog_invalid_route_key",
        ),
        (
            vec![(numbered(7), record(7)), (stray(&[0xff; 7]), record(1))],
            "catalog_invalid_route_key",
        ),
    ];
    for (records, expected) in cases {
        let mut world = World::new(LEVEL_1);
        for (key, value) in records {
            world.put(key, value);
        }
        assert_eq!(code(world.snapshot()), expected);
    }
}

#[test]
fn invalid_record_errors_describe_the_cause() {
    let mut world = World::new(LEVEL_1);
    world.put(keys::route(3), encoded("4:[,~)->1"));
    let mismatch = Error::RouteKeyIdMismatch { key: 3, record: 4 };
    assert_eq!(world.snapshot(), Err(mismatch));
    world.put([keys::ROUTE_PREFIX, b"abc"].concat(), "");
    world.delete(keys::route(3));
    assert_eq!(world.snapshot(), Err(Error::InvalidRouteKey { suffix: 3 }));
}

#[test]
fn version_error_takes_precedence_over_route_errors() {
    let mut world = World::new(LEVEL_1);
    world.put(keys::route(1), "broken");
    world.put(keys::VERSION, "broken");
    assert_eq!(code(world.snapshot()), "catalog_invalid_version_record");
    assert_eq!(
        version(&world.store),
        Err(Error::InvalidVersionRecord { length: 6 })
    );
    world.put_number(keys::VERSION, 3);
    assert_eq!(code(world.snapshot()), "catalog_invalid_route_record");
    assert_eq!(version(&world.store), Ok(3));
}

#[test]
fn level_1_reader_rejects_level_2_records() {
    let mut world = World::saved(LEVEL_2, "1:[,~)->1");
    world.settings = LEVEL_1;
    assert_eq!(code(world.snapshot()), "catalog_invalid_route_record");
    // Level 2 can read a catalog written at level 1.
    let mut world = World::saved(LEVEL_1, "1:[,~)->1");
    world.settings = LEVEL_2;
    assert_eq!(world.durable(), (1, "1:[,~)->1".into()));
}

fn encoded(table: &str) -> Bytes {
    let settings = Settings::correct(Level::One, Admission::Strict);
    encode_route(&routes(table)[0], &settings).unwrap()
}
