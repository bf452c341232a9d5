//! Tests which routes the engine's lookups return.

use std::num::NonZeroU64;

use bytes::Bytes;
use common::cases;
use concord_catalog::engine::EngineRoute;
use concord_catalog::{Engine, EngineOptions, Level, Settings};
use proptest::prelude::*;

use super::{empty, key, listed, owner, register, stats, table};
use crate::with_default_route;

fn intersecting(engine: &Engine, start: &str, end: Option<&str>) -> String {
    let (start, end) = (key(start), end.map(key));
    listed(engine.intersecting(&start, end.as_deref()))
}

#[test]
fn new_engine_is_empty_or_has_the_default_route() {
    for level in [Level::One, Level::Two] {
        let settings = Settings::strict(level);
        assert_eq!(stats(&Engine::new(settings, EngineOptions::default())), "");
        let engine = Engine::new(settings, with_default_route());
        assert_eq!(stats(&engine), "0:[,∞)→1");
        assert_eq!(owner(&engine, ""), owner(&engine, "zz"));
        assert_eq!(engine.version(), 0);
    }
}

#[test]
fn route_ranges_are_half_open() {
    let mut engine = empty(Level::One);
    engine
        .apply_snapshot(1, &table("1:[b,d)→1 2:[d,f)→2 3:[h,∞)→3"))
        .unwrap();
    let owners = ["", "a", "b", "b0", "c", "d", "ezzz", "f", "g", "h", "zz"].map(|key| {
        let owner = engine.lookup(key.replace('0', "\0").as_bytes());
        owner.map(|route| route.id)
    });
    let wanted = [0, 0, 1, 1, 1, 2, 2, 0, 0, 3, 3].map(|id| (id != 0).then_some(id));
    assert_eq!(owners, wanted);
}

#[test]
fn empty_end_is_below_and_absent_end_is_above_every_key() {
    let mut engine = empty(Level::One);
    engine.update_route(key("a"), Some(Bytes::new()), 1);
    assert_eq!(owner(&engine, "a"), None);
    assert_eq!(intersecting(&engine, "", None), "");
    engine.update_route(key("b"), None, 2);
    assert_eq!(owner(&engine, "zz").as_deref(), Some("0:[b,∞)→2"));
    assert_eq!(intersecting(&engine, "zz", None), "0:[b,∞)→2");
}

#[test]
fn intersecting_returns_overlapping_routes_in_list_order() {
    let mut engine = empty(Level::One);
    engine
        .apply_snapshot(1, &table("1:[a,c)→1 2:[c,e)→2 3:[e,∞)→3"))
        .unwrap();
    let all = "1:[a,c)→1 2:[c,e)→2 3:[e,∞)→3";
    assert_eq!(intersecting(&engine, "", None), all);
    assert_eq!(intersecting(&engine, "b", Some("e0")), all);
    assert_eq!(intersecting(&engine, "b", Some("e")), "1:[a,c)→1 2:[c,e)→2");
    assert_eq!(intersecting(&engine, "c", Some("d")), "2:[c,e)→2");
    assert_eq!(intersecting(&engine, "e", None), "3:[e,∞)→3");
    assert_eq!(intersecting(&engine, "", Some("")), "");
}

#[test]
fn intersecting_accepts_empty_and_inverted_ranges() {
    let mut engine = empty(Level::One);
    engine.apply_snapshot(1, &table("1:[a,z)→1")).unwrap();
    assert_eq!(intersecting(&engine, "m", Some("m")), "1:[a,z)→1");
    assert_eq!(intersecting(&engine, "m", Some("c")), "1:[a,z)→1");
    assert_eq!(intersecting(&engine, "z", Some("c")), "");
    assert_eq!(intersecting(&engine, "m", Some("a")), "");
}

#[test]
fn timestamps_begin_at_one() {
    let mut engine = empty(Level::One);
    let given: Vec<u64> = (0..3).map(|_| engine.next_timestamp()).collect();
    assert_eq!(given, [1, 2, 3]);
}

/// Covers hazard H9 (spec 14.2).
#[test]
fn timestamps_restart_with_a_new_engine() {
    let [mut before, mut after] = [empty(Level::One), empty(Level::One)];
    assert_eq!(before.next_timestamp(), after.next_timestamp());
}

#[test]
fn engine_clone_is_independent_of_the_original() {
    let options = EngineOptions {
        default_route: true,
        split_threshold: NonZeroU64::new(2),
        ..EngineOptions::default()
    };
    let mut engine = Engine::new(Settings::strict(Level::One), options);
    let copy = engine.clone();
    let held = engine.shared_routes().clone();
    register(&mut engine, "0:[m,∞)→2");
    engine.record_access(b"a");
    assert_eq!(stats(&engine), "0:[,m)→1*1 0:[m,∞)→2");
    assert_eq!(stats(&copy), "0:[,∞)→1");
    assert_eq!(listed(held.iter()), "0:[,∞)→1");
}

fn drawn_key() -> impl Strategy<Value = Vec<u8>> {
    prop::collection::vec(prop::sample::select(&[0, b'a', b'b', 0xff][..]), 0..4)
}

proptest! {
    #![proptest_config(cases(300))]

    #[test]
    fn lookups_agree_with_a_linear_scan(
        ranges in prop::collection::vec((drawn_key(), prop::option::of(drawn_key())), 0..60),
        keys in prop::collection::vec(drawn_key(), 1..20),
        query in (drawn_key(), prop::option::of(drawn_key())),
    ) {
        let mut engine = empty(Level::One);
        for (at, (start, end)) in ranges.iter().enumerate() {
            engine.update_route(start.clone().into(), end.clone().map(Bytes::from), at as u64);
        }
        let list: Vec<EngineRoute> = engine.routes().to_vec();
        prop_assert!(list.is_sorted_by(|a, b| (&a.start, a.group) < (&b.start, b.group)));
        for key in &keys {
            let mut last = None;
            for route in &list {
                if route.start[..] <= key[..] {
                    last = Some(route);
                }
            }
            let owner = last.filter(|route| route.end.as_ref().is_none_or(|end| end[..] > key[..]));
            prop_assert_eq!(engine.lookup(key), owner);
        }
        let (start, end) = query;
        let mut wanted = Vec::new();
        for route in &list {
            let is_before = route.end.as_ref().is_some_and(|its| its[..] <= start[..]);
            let is_behind = end.as_ref().is_some_and(|end| route.start[..] >= end[..]);
            if !is_before && !is_behind {
                wanted.push(route);
            }
        }
        let found: Vec<&EngineRoute> = engine.intersecting(&start, end.as_deref()).collect();
        prop_assert_eq!(found, wanted);
    }
}
