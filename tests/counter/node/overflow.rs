//! Counts near 2^64 are refused or exact, and never wrap (CTR-30).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::fs;
use std::io::Cursor;
use std::path::Path;

use concord_adapters::counter::{Node, Options, PostError, RequestError};
use concord_adapters::{CallError, CounterTables, Database, Durability, Offline, SharedCounter};
use concord_counter::Direction::{self, Decr, Incr};
use concord_counter::replay::replay;
use concord_counter::transfer::{Entries, Version};
use concord_counter::{Generation, MAX_AMOUNT};
use concord_merkle::driver::Backend;
use concord_stats::Op;
use concord_trace::Outcome;
use tempfile::TempDir;

use super::node::{KEY, add, config, reads, start};

const MAX: u64 = u64::MAX;

/// Stores a version of a node's sub-counter of [`KEY`], in the file named after the node.
fn seed(
    folder: &Path,
    node: &str,
    direction: Direction,
    generation: Generation,
    priority: u64,
    total: u64,
) {
    let sum = ["incr", "decr"][direction as usize];
    let key = format!("/STATS/{sum}{KEY}/{node}/{generation}");
    let mut store = Database::<CounterTables>::open(folder.join(node)).unwrap();
    store
        .write(&Entries::from_iter([(key, Version { priority, total })]))
        .unwrap();
    store.close().unwrap();
}

/// Stores each total under a generation of its own.
fn seed_totals(folder: &Path, node: &str, totals: &[(Direction, u64)]) {
    for (index, (direction, total)) in (0..).zip(totals) {
        seed(folder, node, *direction, Generation([index; 16]), 1, *total);
    }
}

#[track_caller]
fn assert_overflows(result: Result<(), RequestError>) {
    assert!(
        matches!(result, Err(RequestError::Call(CallError::Overflow))),
        "{result:?}"
    );
}

#[test]
fn node_refuses_every_kind_of_count_that_would_overflow() {
    for is_traced in [false, true] {
        let folder = TempDir::new().unwrap();
        seed_totals(folder.path(), "a", &[(Incr, MAX / 2), (Incr, MAX / 2 - 9)]);
        let trace = folder.path().join("trace");
        let mut options = Options::default();
        options.trace = is_traced.then(|| trace.clone());
        let node = Node::start_with(config(folder.path(), "a", &[]), options, |_| {}).unwrap();
        let mut requests = node.requests();
        assert_overflows(requests.stage(Incr, KEY, 11));
        requests.stage(Incr, KEY, 8).unwrap();
        requests.stage(Incr, KEY, 1).unwrap();
        requests.increment(KEY).unwrap();
        assert_overflows(requests.stage(Incr, KEY, 1));
        assert_overflows(requests.increment(KEY));
        let posts = node.posts();
        // A refused like is not recorded, so its repetition is refused too.
        for _ in 0..2 {
            let refusal = posts.act(Op::Like {
                tweet: "t1".into(),
                user: "u".into(),
            });
            assert!(matches!(
                refusal,
                Err(PostError::Request(RequestError::Call(CallError::Overflow)))
            ));
        }
        assert_eq!(requests.read(KEY).unwrap(), MAX);
        requests.decrement(KEY).unwrap();
        requests.increment("other").unwrap();
        requests.flush().unwrap();
        assert_eq!(requests.read(KEY).unwrap(), MAX - 1);
        node.shutdown().unwrap();
        if is_traced {
            let replayed = replay(Cursor::new(fs::read(trace).unwrap())).unwrap();
            assert_eq!(replayed.outcome, Outcome::Conforms);
        }
    }
}

#[cfg(target_os = "linux")]
#[test]
fn resumed_sub_counter_does_not_wrap() {
    let folder = TempDir::new().unwrap();
    let resume = || {
        SharedCounter::resume(folder.path().join("a"), "a", Offline, Durability::OnDemand).unwrap()
    };
    let generation = resume().generation();
    seed(folder.path(), "a", Incr, generation, 1, MAX - 1);
    let counter = resume();
    assert_eq!(counter.generation(), generation);
    let [first, second] = [(); 2].map(|()| counter.writer().increment(KEY));
    first.unwrap();
    assert!(matches!(second.unwrap_err().reason(), CallError::Overflow));
    counter.handle(KEY, Incr).add_one();
    assert_eq!(counter.read(KEY), MAX);
    counter.close().unwrap();
    assert_eq!(resume().read(KEY), MAX);
}

#[test]
fn merged_sums_beyond_64_bits_give_the_exact_difference() {
    let folder = TempDir::new().unwrap();
    seed_totals(
        folder.path(),
        "b",
        &[(Incr, MAX), (Incr, MAX), (Decr, MAX), (Decr, MAX - 7)],
    );
    seed_totals(folder.path(), "c", &[(Incr, MAX)]);
    let a = start(folder.path(), "a", &[]);
    add(&a, 5);
    reads(&a, 5);
    let b = start(folder.path(), "b", &[("a", a.address())]);
    reads(&a, 12);
    reads(&b, 12);
    assert_overflows(a.requests().increment(KEY));
    assert_overflows(a.requests().stage(Decr, KEY, MAX_AMOUNT));
    let c = start(folder.path(), "c", &[("a", a.address())]);
    for node in [b, c, a] {
        reads(&node, MAX);
        node.shutdown().unwrap();
    }
}

/// Earlier releases wrap a sub-counter, and its latest version wins.
#[test]
fn cached_sum_follows_a_total_that_fell() {
    for before in [9, MAX] {
        let folder = TempDir::new().unwrap();
        let generation = Generation([1; 16]);
        seed(folder.path(), "b", Incr, generation, 1, before);
        fs::copy(folder.path().join("b"), folder.path().join("a")).unwrap();
        seed(folder.path(), "b", Incr, generation, 2, 3);
        let a = start(folder.path(), "a", &[]);
        reads(&a, before);
        let b = start(folder.path(), "b", &[("a", a.address())]);
        reads(&a, 3);
        a.shutdown().unwrap();
        b.shutdown().unwrap();
    }
}

#[test]
fn writer_refuses_overflow_and_reads_the_exact_difference() {
    let folder = TempDir::new().unwrap();
    seed_totals(
        folder.path(),
        "a",
        &[(Incr, MAX), (Incr, 5), (Decr, MAX - 1)],
    );
    let counter =
        SharedCounter::open(folder.path().join("a"), "a", Offline, Durability::OnDemand).unwrap();
    let mut writer = counter.writer();
    let increment = writer.increment(KEY);
    writer.decrement(KEY).unwrap();
    for refused in [increment, writer.decrement(KEY)] {
        assert!(matches!(refused.unwrap_err().reason(), CallError::Overflow));
    }
    assert_eq!(counter.read(KEY), 5);
}
