//! Tests access counting: no access is lost, and none is invented.

use loom::thread;

use crate::explore::{both_ways, explore, fails, reach};
use crate::process::own_process;
use crate::sync::{Arc, Count, without_atomic_adds};

use super::{accesses, engine, install, joined, loads, routine};

/// Runs two counting threads, on separate stripes if available, and one reader. Returns whether the reader saw exactly
/// one access.
fn counted(stripes: usize) -> bool {
    let engine = engine(0, stripes);
    install(&engine, 1, None).expect("it is the first");
    let others = [(); 2].map(|()| accesses(&engine, b"b", 1));
    let found = engine.lookup(b"b").expect("it has no end");
    let seen = [found.load(), found.load()];
    others.into_iter().for_each(joined);
    assert!(seen.is_sorted() && seen[1] <= 2, "{seen:?}");
    assert_eq!(loads(&engine), [2], "a count was lost");
    seen[0] == 1
}

#[test]
fn shared_stripe_loses_no_accesses() {
    reach("catalog: one stripe", 1_100, Some(3), || counted(0));
}

#[test]
fn non_atomic_count_loses_an_access_on_the_shared_stripe() {
    let message = fails(|| {
        without_atomic_adds(|| {
            counted(0);
        });
    });
    assert!(message.contains("a count was lost"), "{message}");
}

#[test]
fn separate_stripes_lose_no_accesses() {
    for stripes in [1, 2] {
        reach("catalog: own stripes", 1_100, Some(3), move || {
            counted(stripes)
        });
    }
}

#[test]
fn clone_of_an_accessor_loses_no_accesses() {
    explore("catalog: cloned accessor", 2, Some(3), || {
        let engine = engine(0, 2);
        install(&engine, 1, None).expect("it is the first");
        let mut mine = engine.accessor();
        let mut its = mine.clone();
        let other = thread::spawn(move || _ = its.record(b"b"));
        mine.record(b"b");
        joined(other);
        assert_eq!(loads(&engine), [2], "a count was lost");
    });
}

/// An accessor may exit before the other starts, which then reuses its stripe. Both orders must occur.
#[test]
fn reused_stripe_keeps_its_counts() {
    both_ways("catalog: stripe handed on", 10, None, || {
        let engine = engine(0, 1);
        install(&engine, 1, None).expect("it is the first");
        let other = routine(&engine, |engine| {
            engine.accessor().record(b"b");
        });
        let mut mine = engine.accessor();
        let seen = mine.record(b"b").expect("it has no end").load();
        joined(other);
        assert_eq!(loads(&engine), [2], "a count was lost");
        seen == 2
    });
}

/// Shows that loom detects two threads writing to one stripe.
#[test]
fn loom_detects_two_writers_on_one_stripe() {
    let message = fails(|| {
        let count = Arc::new(Count::default());
        let its = Arc::clone(&count);
        let other = thread::spawn(move || its.add_alone(1));
        count.add_alone(1);
        joined(other);
    });
    assert!(message.contains("Causality violation"), "{message}");
}

/// Registers a route during an access. In some interleaving, the accessor must still use the old table.
#[test]
fn access_through_an_old_table_is_counted() {
    reach("catalog: registration", 300, None, || {
        let engine = engine(0, 2);
        install(&engine, 1, Some("m")).expect("it is the first");
        let other = routine(&engine, |engine| {
            let mut accessor = engine.accessor();
            let before = engine.lookup(b"z").is_none();
            accessor.record(b"b");
            let after = engine.lookup(b"z").is_none();
            accessor.record(b"b");
            before && !after
        });
        engine.update_route("x".into(), None, 9);
        let met = joined(other);
        assert_eq!(loads(&engine), [2, 0], "a count was lost");
        met
    });
}

/// A refused split subtracts the load that it saw exactly once.
#[test]
fn rejected_split_subtracts_each_access_once() {
    own_process!();
    reach("catalog: refused split", 5_000, Some(3), || {
        let engine = engine(2, 2);
        install(&engine, 1, None).expect("it is the first");
        let others = [accesses(&engine, b"a", 2), accesses(&engine, b"a", 1)];
        let found = engine.lookup(b"b").expect("it has no end");
        let seen = found.load();
        others.into_iter().for_each(joined);
        assert!(seen <= 3, "{seen}");
        let left = loads(&engine);
        assert!(left == [1] || left == [0], "{left:?}");
        seen == 1 && left == [1]
    });
}

/// Counts three accesses to the start of a route with threshold 2, concurrently with a reader. Returns whether the
/// reader saw the load both before and after it was reset.
fn looked_at(stripes: usize) -> bool {
    let engine = engine(2, stripes);
    install(&engine, 1, None).expect("it is the first");
    let other = accesses(&engine, b"a", 3);
    let found = engine.lookup(b"b").expect("it has no end");
    let seen = [found.load(), found.load()];
    joined(other);
    assert!(seen.iter().all(|load| *load <= 2), "never was {seen:?}");
    assert_eq!(loads(&engine), [1]);
    seen == [2, 1]
}

#[test]
fn load_reads_are_linearizable() {
    for stripes in [0, 1] {
        reach("catalog: looked at", 160, Some(3), move || {
            looked_at(stripes)
        });
    }
}

#[test]
fn concurrent_timestamps_are_unique() {
    explore("catalog: timestamps", 5, None, || {
        let engine = engine(0, 1);
        let other = routine(&engine, |engine| {
            [engine.next_timestamp(), engine.next_timestamp()]
        });
        let mine = engine.next_timestamp();
        let [first, second] = joined(other);
        assert!(first < second && mine != first && mine != second);
        assert_eq!(engine.next_timestamp(), 4);
    });
}
