//! Hotspot splits: one for each crossing of the threshold.

use crate::explore::{both_ways, explore, fails};
use crate::sync::without_fences;

use super::{accesses, engine, install, joined, loads};

/// Lets `threads` threads record one access each to one route. Returns the final number of routes and their total load.
fn accessors(threads: usize, threshold: u64) -> (usize, u64) {
    // One thread has no stripe of its own.
    let engine = engine(threshold, threads - 1);
    install(&engine, 1, Some("c")).expect("it is the first");
    let mut mine = engine.accessor();
    let others: Vec<_> = (1..threads).map(|_| accesses(&engine, b"bb", 1)).collect();
    mine.record(b"b");
    others.into_iter().for_each(joined);
    let loads = loads(&engine);
    (loads.len(), loads.iter().sum())
}

#[test]
fn two_accessors_crossing_the_threshold_split_once() {
    explore("catalog: two accessors", 139, None, || {
        assert_eq!(accessors(2, 2), (2, 0));
    });
}

/// The third access counts for one half, or is lost with the split route.
#[test]
fn three_accessors_crossing_the_threshold_split_once() {
    both_ways("catalog: three accessors", 7_500, Some(3), || {
        let (routes, load) = accessors(3, 2);
        assert_eq!(routes, 2, "one split for each crossing");
        assert!(load <= 1, "{load}");
        load == 1
    });
}

/// With a threshold of 1, each access crosses it unless its route was already split.
#[test]
fn each_threshold_crossing_splits_once() {
    both_ways("catalog: two crossings", 500, None, || {
        let (routes, load) = accessors(2, 1);
        assert!(
            load == 0 && (2..=3).contains(&routes),
            "{routes} with {load}"
        );
        routes == 3
    });
}

#[test]
fn weak_ordering_misses_a_threshold_crossing() {
    let message = fails(|| {
        without_fences(|| assert_eq!(accessors(2, 2), (2, 0), "missed"));
    });
    assert!(
        message.contains("missed") && message.contains("(1, 2)"),
        "{message}"
    );
}

/// A neighbour is accessed while a route is split.
#[test]
fn split_loses_no_accesses_of_a_neighbouring_route() {
    both_ways("catalog: neighbour", 2_000, None, || {
        let engine = engine(3, 2);
        install(&engine, 1, Some("c")).expect("it is the first");
        engine.update_route("m".into(), None, 9);
        let mut mine = engine.accessor();
        mine.record(b"b");
        mine.record(b"b");
        let other = accesses(&engine, b"n", 2);
        let old = engine.lookup(b"n").expect("it has no end");
        mine.record(b"b");
        let seen = old.load();
        joined(other);
        assert_eq!(loads(&engine), [0, 0, 2], "a count was lost");
        assert_eq!(old.load(), 2, "both tables count at the same place");
        seen == 1
    });
}
