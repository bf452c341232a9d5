//! Access counts and hotspot splits.

use std::num::NonZeroU64;

use concord_catalog::engine::Access;
use concord_catalog::{Engine, EngineOptions, Level, Settings};

use super::{counting, register, stats, table};

/// Returns an engine at version 1 with this hotspot threshold and table.
fn hot(threshold: u64, text: &str) -> Engine {
    let mut engine = counting(threshold);
    engine.apply_snapshot(1, &table(text)).unwrap();
    engine
}

const fn access(load: u64, hot: bool) -> Option<Access> {
    Some(Access { load, hot })
}

#[test]
fn accesses_are_counted_on_the_owning_route() {
    let mut engine = hot(0, "1:[a,c)→1 2:[c,∞)→2");
    assert_eq!(engine.access_begin(b"b"), access(1, false));
    assert_eq!(engine.access_begin(b"a"), access(2, false));
    assert_eq!(engine.access_begin(b"c"), access(1, false));
    assert_eq!(engine.access_begin(b"0"), None);
    assert_eq!(stats(&engine), "1:[a,c)→1*2 2:[c,∞)→2*1");
}

#[test]
fn zero_threshold_disables_splits() {
    let mut engine = hot(0, "1:[a,c)→1");
    for _ in 0..100 {
        engine.record_access(b"b");
    }
    assert!(!engine.access_finish(b"b"));
    assert_eq!(stats(&engine), "1:[a,c)→1*100");
}

#[test]
fn reaching_the_threshold_splits_at_the_accessed_key() {
    let mut engine = hot(3, "1:[a,c)→5 2:[c,∞)→6");
    engine.record_access(b"b");
    engine.record_access(b"b");
    assert_eq!(stats(&engine), "1:[a,c)→5*2 2:[c,∞)→6");
    engine.record_access(b"b");
    assert_eq!(stats(&engine), "0:[a,b)→5 0:[b,c)→5 2:[c,∞)→6");
    assert_eq!(engine.version(), 1);
}

#[test]
fn hotspot_split_keeps_the_loads_of_other_routes() {
    let mut engine = hot(2, "1:[a,c)→1 2:[c,e)→2");
    engine.record_access(b"d");
    engine.record_access(b"b");
    engine.record_access(b"b");
    assert_eq!(stats(&engine), "0:[a,b)→1 0:[b,c)→1 2:[c,e)→2*1");
}

#[test]
fn unsplittable_hot_route_resets_its_load() {
    let mut engine = hot(2, "1:[a,a0)→1 2:[b,∞)→2");
    for key in [b"a", b"a", b"b", b"b"] {
        engine.record_access(key);
    }
    assert_eq!(stats(&engine), "1:[a,a0)→1 2:[b,∞)→2");
    engine.record_access(b"b");
    assert_eq!(stats(&engine), "1:[a,a0)→1 2:[b,∞)→2*1");
}

/// The correct behavior for defect D8.
#[test]
fn split_halves_keep_group_and_state() {
    let mut engine = hot(2, "1:[a,c)→4/1");
    engine.record_access(b"b");
    engine.record_access(b"b");
    assert_eq!(stats(&engine), "0:[a,b)→4/1 0:[b,c)→4/1");
}

/// Covers hazard H4 (spec 14.2).
#[test]
fn accesses_between_the_phases_are_lost_and_cause_no_second_split() {
    let mut engine = hot(2, "1:[a,c)→1");
    let begun = [(); 3].map(|()| engine.access_begin(b"b"));
    assert_eq!(begun, [access(1, false), access(2, true), access(3, true)]);
    assert!(engine.access_finish(b"b"));
    assert!(!engine.access_finish(b"b"));
    assert_eq!(stats(&engine), "0:[a,b)→1 0:[b,c)→1");
}

#[test]
fn recheck_sees_a_replaced_table_and_does_not_split() {
    let mut engine = hot(1, "1:[a,c)→1");
    assert_eq!(engine.access_begin(b"b"), access(1, true));
    engine.apply_snapshot(2, &table("1:[a,c)→1")).unwrap();
    assert!(!engine.access_finish(b"b"));
    assert_eq!(stats(&engine), "1:[a,c)→1");

    assert_eq!(engine.access_begin(b"b"), access(1, true));
    engine.apply_snapshot(3, &table("1:[a,b)→1")).unwrap();
    assert!(!engine.access_finish(b"b"));
    assert_eq!(stats(&engine), "1:[a,b)→1");
}

/// An ABA case: the second phase evaluates the threshold on the current route.
#[test]
fn recheck_splits_a_replacement_route_that_is_hot() {
    let mut engine = hot(2, "1:[a,c)→1");
    engine.record_access(b"b");
    assert_eq!(engine.access_begin(b"b"), access(2, true));
    engine.apply_snapshot(2, &table("1:[a,c)→1")).unwrap();
    let [_, begun] = [(); 2].map(|()| engine.access_begin(b"b"));
    assert_eq!(begun, access(2, true));
    assert!(engine.access_finish(b"b"));
    assert!(!engine.access_finish(b"b"));
}

/// Covers hazard H2 (spec 14.2).
#[test]
fn halves_and_loads_vanish_with_the_next_snapshot() {
    let mut engine = hot(1, "1:[a,c)→1 2:[c,∞)→1");
    engine.record_access(b"b");
    assert_eq!(stats(&engine), "0:[a,b)→1 0:[b,c)→1 2:[c,∞)→1");
    engine
        .apply_snapshot(2, &table("1:[a,c)→1 2:[c,∞)→1"))
        .unwrap();
    assert_eq!(stats(&engine), "1:[a,c)→1 2:[c,∞)→1");
}

#[test]
fn registered_routes_are_split_as_well() {
    let mut engine = counting(1);
    register(&mut engine, "0:[b,e)→2");
    engine.record_access(b"c");
    assert_eq!(stats(&engine), "0:[b,c)→2 0:[c,e)→2");
}

#[test]
fn level_two_neither_counts_nor_splits() {
    let options = EngineOptions {
        default_route: true,
        split_threshold: NonZeroU64::new(1),
        ..EngineOptions::default()
    };
    let mut engine = Engine::new(Settings::strict(Level::Two), options);
    assert_eq!(engine.split_threshold(), None);
    assert_eq!(engine.access_begin(b"b"), None);
    engine.record_access(b"b");
    assert_eq!(stats(&engine), "0:[,∞)→1");
}

#[test]
fn externally_set_loads_trigger_splits() {
    let mut engine = hot(2, "1:[a,c)→1 2:[c,e)→2 3:[e,∞)→3");
    engine.set_loads([1, 2]);
    assert_eq!(stats(&engine), "1:[a,c)→1*1 2:[c,e)→2*2 3:[e,∞)→3");
    assert!(!engine.split_if_due(0, 1, b"b"));
    assert!(engine.split_if_due(1, 2, b"d"));
    let split = "1:[a,c)→1*1 0:[c,d)→2 0:[d,e)→2 3:[e,∞)→3";
    assert_eq!(stats(&engine), split);
}
