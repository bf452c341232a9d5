//! Live counts against the plain type, and under real threads.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::thread;

use common::sized;
use concord_counter::shell::{Counted, GroupCommit, Live};
use concord_counter::{DataKey, Direction, Generation, PnCounters};
use proptest::prelude::*;

/// An operation on both the live counts and the plain type.
#[derive(Clone, Debug)]
enum Op {
    /// Bumps a key. The flag omits its leading slash.
    Bump(usize, Direction, bool),
    /// Tries to bump a key that has this one as its normal form.
    Refuse(usize),
    /// Lets a peer count an amount, and merges its sub-counter.
    Merge(usize, Direction, usize, u64),
    Read(usize),
    /// Flushes; the flag selects success or failure.
    Flush(bool),
}

/// Each key with and without its leading slash, and a key that is refused for having it as its normal form.
const KEYS: [[&str; 3]; 3] = [
    ["/k", "k", "//k"],
    ["/LIKES/t1", "LIKES/t1", "LIKES/./t1"],
    ["/", "", "x/.."],
];

fn op() -> impl proptest::strategy::Strategy<Value = Op> {
    let key = || 0..KEYS.len();
    let direction = || prop_oneof![Just(Direction::Incr), Just(Direction::Decr)];
    let bump = (key(), direction(), any::<bool>());
    let amount = prop_oneof![0..6_u64, Just(u64::MAX)];
    let merge = (key(), direction(), 0..3_usize, amount);
    prop_oneof![
        4 => bump.prop_map(|(key, direction, other)| Op::Bump(key, direction, other)),
        2 => merge.prop_map(|(key, direction, peer, amount)| Op::Merge(key, direction, peer, amount)),
        2 => key().prop_map(Op::Read),
        1 => key().prop_map(Op::Refuse),
        1 => any::<bool>().prop_map(Op::Flush),
    ]
}

fn count(counters: &mut PnCounters, direction: Direction, key: &str, amount: u64) {
    // A count that would overflow changes nothing.
    let _ = match direction {
        Direction::Incr => counters.increment(key, amount),
        Direction::Decr => counters.decrement(key, amount),
    };
}

proptest! {
    #![proptest_config(common::cases(200))]

    #[test]
    fn live_counts_agree_with_the_plain_type(ops in prop::collection::vec(op(), 0..60)) {
        let live = Live::new();
        let mut writer = live.writer();
        for [key, ..] in KEYS {
            live.load(&DataKey::new(key), [0, 0]);
        }
        let [mut own, mut merged] = ["own", "merged"].map(|node| PnCounters::new(node, Generation([0; 16])));
        let mut peers = ["a", "b", "c"].map(|node| PnCounters::new(node, Generation([1; 16])));
        let mut unflushed = BTreeMap::new();
        let reads = (0..KEYS.len()).map(Op::Read);
        for op in ops.into_iter().chain(reads).chain([Op::Flush(true)]) {
            match op {
                Op::Bump(key, direction, other) => {
                    let name = KEYS[key][usize::from(other)];
                    match direction {
                        Direction::Incr => writer.increment(name)?,
                        Direction::Decr => writer.decrement(name)?,
                    }
                    let path = KEYS[key][1];
                    count(&mut own, direction, path, 1);
                    merged.merge(&own.take_changes());
                    unflushed.insert((direction, DataKey::new(name)), own.sum(path, direction) as u64);
                }
                Op::Refuse(key) => {
                    let [normal, _, name] = KEYS[key];
                    for result in [writer.increment(name), writer.decrement(name)] {
                        prop_assert_eq!(result.map_err(|error| error.normal), Err(DataKey::new(normal)));
                    }
                    prop_assert!(live.loaded(name).is_none());
                }
                Op::Merge(key, direction, peer, amount) => {
                    let (name, path) = (KEYS[key][peer % 2], KEYS[key][1]);
                    let before = merged.sum(path, direction);
                    count(&mut peers[peer], direction, path, amount);
                    merged.merge(&peers[peer].take_changes());
                    live.raise(name, direction, (merged.sum(path, direction) - before) as u64);
                }
                Op::Read(key) => {
                    let [name, path, _] = KEYS[key];
                    let key = DataKey::new(name);
                    prop_assert_eq!(live.read(&key), merged.value(path));
                    prop_assert_eq!(live.try_read(name), Some(merged.value(path)));
                    prop_assert_eq!(live.reader(&key).value(), merged.value(path));
                }
                Op::Flush(succeeds) => {
                    let mut counted = Vec::new();
                    let mut flush = live.flush();
                    flush.counted(&mut counted);
                    prop_assert_eq!(counted, Vec::from_iter(unflushed.clone()));
                    if succeeds {
                        flush.done();
                        unflushed.clear();
                    }
                }
            }
        }
    }
}

/// Uses more threads than slots; some threads end before others begin.
#[test]
fn reader_has_the_difference_that_its_value_clamps() {
    let live = Live::with_hash_seed(7);
    for (sums, difference) in [([5, 2], 3), ([2, 5], -3), ([1 << 65, 0], 1 << 65)] {
        let key = DataKey::new(&format!("{sums:?}"));
        live.load(&key, sums);
        assert_eq!(live.reader(&key).difference(), difference);
    }
}

#[test]
fn concurrent_increments_are_not_lost() {
    const THREADS: u64 = 8;
    let times = sized(20_000, 80_000);
    let live = Live::new();
    let durable = Mutex::new(Vec::new());
    let write = |counted: &[Counted]| {
        durable
            .lock()
            .expect("a panic ends the case")
            .extend(counted.iter().map(|(_, total)| *total));
        Ok::<_, ()>(())
    };
    let commit = GroupCommit::new(live.clone(), write);
    let key = DataKey::new("/k");
    thread::scope(|scope| {
        for _ in 0..3 * THREADS {
            let (live, commit, handle) = (&live, &commit, live.handle(&key, Direction::Incr));
            scope.spawn(move || {
                let mut writer = live.writer();
                let mut last = 0;
                for time in 0..times {
                    match time % 2 {
                        0 => handle.add_one(),
                        _ => writer.increment("/k").expect("the key is valid"),
                    }
                    let value = handle.value();
                    assert!(value > last, "{value} after {last}");
                    last = value;
                    if time % 1_000 == 0 {
                        assert_eq!(commit.wait(), Ok(()));
                    }
                }
            });
        }
    });
    assert_eq!(commit.wait(), Ok(()));
    assert_eq!(live.read(&key), 3 * THREADS * times);
    let durable = durable.lock().expect("a panic ends the case");
    assert!(durable.is_sorted_by(|before, after| before < after));
    assert_eq!(durable.last(), Some(&(3 * THREADS * times)));
}

#[test]
fn group_commit_recovers_from_a_leader_panic() {
    let live = Live::new();
    let panics = std::sync::atomic::AtomicBool::new(true);
    let commit = GroupCommit::new(live.clone(), |_: &[Counted]| {
        let panics = panics.swap(false, std::sync::atomic::Ordering::Relaxed);
        assert!(!panics, "the disk is gone");
        Ok::<_, ()>(())
    });
    live.writer().increment("k").expect("the key is valid");
    thread::scope(|scope| {
        let panicked = scope.spawn(|| commit.wait()).join();
        assert!(panicked.is_err());
    });
    assert_eq!(commit.wait(), Ok(()));
    assert!(!panics.into_inner());
}
