//! Tests that in revision 1, the operation "update route" neither validates nor replaces routes.

use concord_systems::catalog::strategy::{EqualStarts, Strategies};

use super::{counting, faulty, key, listed, owner, register, stats, table};

#[test]
fn registration_sorts_by_start_and_keeps_the_version() {
    let mut engine = counting(0);
    engine.apply_snapshot(4, &table("7:[c,e)→1")).unwrap();
    register(&mut engine, "0:[f,∞)→2 0:[a,b)→3");
    assert_eq!(stats(&engine), "0:[a,b)→3 7:[c,e)→1 0:[f,∞)→2");
    assert_eq!(engine.version(), 4);
}

#[test]
fn overlaps_inverted_ranges_and_group_zero_are_registered() {
    let mut engine = counting(0);
    register(&mut engine, "0:[a,∞)→0 0:[c,b)→1 0:[b,b)→2");
    assert_eq!(stats(&engine), "0:[a,∞)→0 0:[b,b)→2 0:[c,b)→1");
    assert_eq!(owner(&engine, "a").as_deref(), Some("0:[a,∞)→0"));
    assert_eq!(owner(&engine, "b"), None);
    assert_eq!(owner(&engine, "c"), None);
}

#[test]
fn registration_keeps_the_loads_of_other_routes() {
    let mut engine = counting(0);
    register(&mut engine, "0:[a,∞)→1");
    engine.record_access(b"a");
    register(&mut engine, "0:[a,∞)→2");
    assert_eq!(stats(&engine), "0:[a,∞)→1*1 0:[a,∞)→2");
}

/// Covers hazard H1 (spec 14.2).
#[test]
fn lookup_misses_a_wider_route_shadowed_by_a_later_start() {
    let mut engine = counting(0);
    register(&mut engine, "0:[a,z)→1 0:[b,c)→2");
    assert_eq!(owner(&engine, "d"), None);
    let covering = listed(engine.intersecting(b"d", Some(b"e")));
    assert_eq!(covering, "0:[a,z)→1");
}

/// Covers hazard H1 and defect D10, with more routes than upstream sorts stably.
#[test]
fn newest_route_wins_on_equal_starts() {
    let mut engine = counting(0);
    for group in 1..=20 {
        engine.update_route(key("a"), None, group);
    }
    let groups: Vec<u64> = engine.routes().iter().map(|route| route.group).collect();
    assert_eq!(groups, (1..=20).collect::<Vec<u64>>());
    assert_eq!(owner(&engine, "b").as_deref(), Some("0:[a,∞)→20"));
}

/// Reproduces upstream defect D10.
#[test]
fn reversed_variant_lets_the_oldest_route_win_on_equal_starts() {
    let strategies = Strategies {
        equal_starts: EqualStarts::Reversed,
        ..Strategies::CORRECT
    };
    let mut engine = faulty(0, strategies);
    register(&mut engine, "0:[a,∞)→1 0:[a,∞)→2 0:[b,∞)→3");
    assert_eq!(stats(&engine), "0:[a,∞)→2 0:[a,∞)→1 0:[b,∞)→3");
    assert_eq!(owner(&engine, "a").as_deref(), Some("0:[a,∞)→1"));
}

#[test]
fn only_a_newer_snapshot_discards_registrations() {
    let mut engine = counting(0);
    engine.apply_snapshot(1, &table("1:[a,c)→1")).unwrap();
    register(&mut engine, "0:[b,c)→2");
    engine.apply_snapshot(1, &table("1:[a,c)→1")).unwrap();
    assert_eq!(stats(&engine), "1:[a,c)→1 0:[b,c)→2");
    engine.apply_snapshot(2, &table("1:[a,c)→1")).unwrap();
    assert_eq!(stats(&engine), "1:[a,c)→1");
}
