//! Tests applying deltas to the engine (spec 13.5).

use bytes::Bytes;
use concord_catalog::delta::{Change, Delta};
use concord_catalog::{Engine, Level, Settings};

use super::{code, delta, empty, key, register, stats, table};
use crate::with_default_route;

/// Returns a level 2 engine at version 1 with this table.
fn at_one(text: &str) -> Engine {
    let mut engine = empty(Level::Two);
    engine.apply_snapshot(1, &table(text)).unwrap();
    engine
}

#[test]
fn a_delta_puts_and_deletes_routes() {
    let mut engine = at_one("1:[,g)→1 2:[g,p)→2 3:[p,∞)→3/1");
    let change = delta(1, "4:[m,p)→5 2:[g,m)→2 1:[,g)→4/2", &[3, 9]);
    engine.apply_delta(&change).unwrap();
    assert_eq!(stats(&engine), "1:[,g)→4/2 2:[g,m)→2 4:[m,p)→5");
    assert_eq!(engine.version(), 2);
}

#[test]
fn a_delta_without_changes_raises_the_version() {
    let mut engine = at_one("1:[,∞)→1");
    engine.apply_delta(&delta(1, "", &[])).unwrap();
    assert_eq!((stats(&engine).as_str(), engine.version()), ("1:[,∞)→1", 2));
}

#[test]
fn the_first_delta_drops_routes_without_id() {
    let mut engine = Engine::new(Settings::strict(Level::Two), with_default_route());
    register(&mut engine, "0:[m,∞)→2");
    engine.apply_delta(&delta(0, "1:[,∞)→7", &[])).unwrap();
    assert_eq!(stats(&engine), "1:[,∞)→7");
}

#[test]
fn without_a_history_later_deltas_keep_only_the_last_route_without_id() {
    let mut engine = empty(Level::One);
    engine.apply_snapshot(1, &table("1:[b,c)→1")).unwrap();
    register(&mut engine, "0:[e,f)→2 0:[a,b)→3 0:[e,g)→4");
    engine.apply_delta(&delta(1, "2:[x,∞)→5", &[1])).unwrap();
    assert_eq!(stats(&engine), "0:[e,g)→4 2:[x,∞)→5");
    engine.apply_delta(&delta(2, "", &[])).unwrap();
    assert_eq!(stats(&engine), "0:[e,g)→4 2:[x,∞)→5");
}

#[test]
fn invalid_delta_reports_the_first_error_and_changes_nothing() {
    let mut engine = empty(Level::Two);
    engine.apply_snapshot(5, &table("1:[a,c)→1")).unwrap();
    let before = engine.clone();
    let with = |previous, version, changes| Delta {
        version,
        ..Delta::new(previous, changes)
    };
    let zero = vec![Change::delete(0)];
    let refused = [
        // First the delta itself is validated, even if it is stale or already applied.
        (with(0, 0, zero.clone()), "catalog_delta_version_gap"),
        (with(3, 5, zero.clone()), "catalog_delta_version_gap"),
        (with(4, 5, zero.clone()), "catalog_invalid_delta_mutation"),
        (with(3, 4, zero), "catalog_invalid_delta_mutation"),
        (delta(5, "1:[c,a)→0", &[]), "catalog_group_id_required"),
        (delta(5, "", &[1, 1]), "catalog_invalid_delta_mutation"),
        // Then its version is checked.
        (
            delta(3, "2:[a,∞)→1 3:[b,∞)→1", &[]),
            "engine_snapshot_version_stale",
        ),
        (
            delta(6, "2:[a,∞)→1 3:[b,∞)→1", &[]),
            "engine_delta_version_gap",
        ),
        // Then the resulting table is checked.
        (delta(5, "2:[b,d)→1", &[]), "engine_snapshot_route_overlap"),
        (delta(5, "2:[a,d)→1", &[]), "engine_snapshot_route_order"),
        (delta(5, "2:[,∞)→1", &[]), "engine_snapshot_route_order"),
    ];
    for (refused, wanted) in refused {
        assert_eq!(
            code(engine.apply_delta(&refused)),
            Err(wanted),
            "{refused:?}"
        );
        assert_eq!(engine, before, "{refused:?}");
    }
    let known = delta(4, "2:[a,∞)→1 3:[b,∞)→1", &[]);
    assert_eq!(engine.apply_delta(&known), Ok(()));
    assert_eq!(engine, before);
}

/// The order of changes does not matter: an overlapping route may be deleted later in the delta.
#[test]
fn delta_validates_only_the_resulting_table() {
    let mut engine = at_one("1:[a,c)→1");
    engine.apply_delta(&delta(1, "2:[b,∞)→2", &[1])).unwrap();
    assert_eq!(stats(&engine), "2:[b,∞)→2");
}

/// At level 2, loads are 0 unless they are set externally.
#[test]
fn a_put_keeps_the_load_of_its_id() {
    let mut engine = at_one("1:[a,c)→1 2:[c,e)→1 3:[e,∞)→1");
    engine.set_loads([4, 5, 6]);
    let change = delta(1, "2:[c,d)→2 4:[d,e)→2", &[3]);
    engine.apply_delta(&change).unwrap();
    assert_eq!(stats(&engine), "1:[a,c)→1*4 2:[c,d)→2*5 4:[d,e)→2");
}

#[test]
fn delta_accepts_an_empty_start_and_unordered_ids() {
    let mut engine = empty(Level::Two);
    engine
        .apply_delta(&delta(0, "5:[,b)→1 3:[b,∞)→1", &[]))
        .unwrap();
    let first = engine.lookup(b"").expect("it is owned");
    assert_eq!((first.id, &first.start), (5, &Bytes::new()));
    assert_eq!(engine.lookup(&key("b")).map(|route| route.id), Some(3));
}
