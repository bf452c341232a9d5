//! Performance goals for in-memory increments, against other crates, upstream's algorithm, and lower bounds. Results
//! are compared before anything is timed.
//!
//! The baselines do less: `crdt-kit` counts for one local actor, `crdts` has actors but no data keys, and neither has
//! generations or can be shared by threads.

use std::cell::Cell;
use std::collections::HashMap;
use std::hint::black_box;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use concord::systems::counter::shell::Live;
use concord::systems::counter::{DataKey, Direction};
use concord_goals::Bound::{AtLeast, AtMost};
use crdt_kit::Crdt as _;
use crdts::CmRDT as _;

use support::Goals;
use support::pairs::{Pairs, TOGETHER, Threads};
use support::rounds::{Rounds, timed};

const CRDTS: &str = "crdts 7.3.2 PNCounter";
const CRDT_KIT: &str = "crdt-kit 0.5.1 PNCounter";
const HANDLE: &str = "concord, handle";
const LOCAL: &str = "concord, handle of one thread";
const BY_KEY: &str = "concord, data key";
const FORMATTED: &str = "mutex, formatted key, encoded total";
const ATOMIC: &str = "limit: AtomicU64";
const PLAIN: &str = "limit: u64";

fn data_keys() -> Vec<DataKey> {
    let keys = (0..100).map(|key| DataKey::new(&format!("/LIKES/INCR/t{key}")));
    keys.collect()
}

/// Upstream's work under its mutex: formatting the key, raising the total, and encoding it.
#[derive(Default)]
struct Formatted {
    totals: Mutex<HashMap<String, u64>>,
}

impl Formatted {
    fn increment(&mut self, key: &str) -> (String, [u8; 8]) {
        let full = format!("/STATS/incr{key}/n/00000000000000000000000000000000");
        let mut totals = self.totals.lock().expect("no one panicked");
        let total = totals.entry(full.clone()).or_insert(0);
        *total += 1;
        let value = total.to_be_bytes();
        (full, value)
    }

    fn total(&self, key: &str) -> u64 {
        let full = format!("/STATS/incr{key}/n/00000000000000000000000000000000");
        self.totals.lock().expect("no one panicked")[&full]
    }
}

pub(crate) fn measure(goals: &mut Goals) {
    increments(goals);
    increments_by_key(goals);
    increments_of_two_threads(goals);
    increments_of_eight_threads(goals);
}

/// Times repeated increments of one key.
fn increments(goals: &mut Goals) {
    const CRDTS_100: &str = "crdts 7.3.2 PNCounter, 100 actors";
    let key = &data_keys()[0];
    let live = Live::new();
    let handle = live.handle(key, Direction::Incr);
    let mut local = live.local_handle(key, Direction::Incr);
    let atomic = AtomicU64::new(0);
    let mut plain = 0_u64;
    let mut kit = crdt_kit::PNCounter::new(5);
    for actor in 0..10 {
        let mut other = crdt_kit::PNCounter::new(actor);
        other.increment();
        kit.merge(&other);
    }
    let [mut crdts_10, mut crdts_100] = [10, 100].map(|actors| {
        let mut crdts = crdts::PNCounter::<u64>::new();
        (0..actors).for_each(|actor| crdts.apply(crdts.inc(actor)));
        crdts
    });

    handle.add_one();
    local.add_one();
    assert_eq!(live.read(key), 2);
    kit.increment();
    assert_eq!(kit.value(), 11);
    crdts_10.apply(crdts_10.inc(5));
    assert_eq!(crdts_10.read(), 11.into());

    let mut rounds = Rounds::default();
    rounds.add(HANDLE, || black_box(&handle).add_one());
    rounds.add(LOCAL, || black_box(&mut local).add_one());
    rounds.add(ATOMIC, || {
        black_box(&atomic).fetch_add(1, Ordering::Relaxed)
    });
    rounds.add(PLAIN, || *black_box(&mut plain) += 1);
    rounds.add(CRDT_KIT, || black_box(&mut kit).increment());
    rounds.add(CRDTS, || crdts_10.apply(crdts_10.inc(black_box(5))));
    rounds.add(CRDTS_100, || crdts_100.apply(crdts_100.inc(black_box(5))));
    let group = rounds.measure();
    // Threads can share a `Handle` and an atomic, but neither a `LocalHandle` nor a plain integer.
    for (what, ours, limit) in [
        ("increment, `Handle::add_one`, in memory", HANDLE, ATOMIC),
        ("increment, `LocalHandle::add_one`, in memory", LOCAL, PLAIN),
    ] {
        goals.record("C1", what, AtMost(1.15), [ours, limit], &group);
        goals.record("C2", what, AtLeast(2.5), [ours, CRDT_KIT], &group);
        goals.record("C3", what, AtLeast(4.0), [ours, CRDTS], &group);
        goals.record("C3", what, AtLeast(10.0), [ours, CRDTS_100], &group);
    }
}

/// Times increments that cycle through a hundred string keys.
fn increments_by_key(goals: &mut Goals) {
    let keys = data_keys();
    let live = Live::new();
    let mut writer = live.writer();
    let mut formatted = Formatted::default();
    let mut by_key = || {
        keys.iter()
            .for_each(|key| writer.increment(key.as_str()).expect("the key is valid"));
    };
    by_key();
    assert!(keys.iter().all(|key| live.read(key) == 1));
    let count = |formatted: &mut Formatted| {
        for key in &keys {
            black_box(formatted.increment(key.as_str()));
        }
    };
    count(&mut formatted);
    assert!(keys.iter().all(|key| formatted.total(key.as_str()) == 1));

    let mut rounds = Rounds::default();
    rounds.add(BY_KEY, by_key);
    rounds.add(FORMATTED, || count(&mut formatted));
    let group = rounds.measure();
    let what = "increment by name, `Writer::increment`, in memory";
    goals.record("C4", what, AtLeast(12.0), [BY_KEY, FORMATTED], &group);
}

/// Times two threads that increment one key concurrently, each through its own handle.
fn increments_of_two_threads(goals: &mut Goals) {
    const EACH: u64 = 20_000;
    const ONE: &str = "concord, one thread";
    const TWO: &str = "concord, two threads";
    const SHARED: &str = "shared AtomicU64, two threads";
    let key = &data_keys()[0];
    let live = Live::new();
    let handles = [Direction::Incr; 2].map(|direction| live.handle(key, direction));
    let atomic = AtomicU64::new(0);
    let count = |thread: usize| {
        for _ in 0..EACH {
            black_box(&handles[thread]).add_one();
        }
    };
    let count_shared = |_| {
        for _ in 0..EACH {
            black_box(&atomic).fetch_add(1, Ordering::Relaxed);
        }
    };

    let mut pairs = Pairs::new(TOGETHER);
    pairs.add(TWO, Threads::Two, 2 * EACH, count);
    pairs.add(ONE, Threads::One, EACH, count);
    pairs.add(SHARED, Threads::Two, 2 * EACH, count_shared);
    let group = pairs.measure();
    let what = "two threads on one key, `Handle::add_one`, in memory";
    goals.record("C5", what, AtLeast(3.0), [TWO, SHARED], &group);
    goals.record("C6", what, AtLeast(1.7), [TWO, ONE], &group);
    let tries = |name| {
        group[name]
            .samples
            .map_or(0, |samples| samples.tries as u64)
    };
    assert_eq!(live.read(key), (2 * tries(TWO) + tries(ONE)) * EACH);
    assert_eq!(atomic.into_inner(), 2 * tries(SHARED) * EACH);
}

/// Measures the CPU time per increment when more threads than cores increment one key, each through its own handle.
fn increments_of_eight_threads(goals: &mut Goals) {
    const EACH: u64 = 20_000;
    const TWO: &str = "concord, two threads";
    const EIGHT: &str = "concord, eight threads";
    let key = &data_keys()[0];
    let live = Live::new();
    let counted = Cell::new(0);
    let count = |threads: u64, calls: u64| -> Duration {
        let times = calls * EACH / threads;
        counted.set(counted.get() + threads * times);
        thread::scope(|scope| {
            let threads = (0..threads).map(|_| {
                let mut handle = live.local_handle(key, Direction::Incr);
                scope.spawn(move || {
                    timed(|| (0..times).for_each(|_| black_box(&mut handle).add_one()))
                })
            });
            let threads: Vec<_> = threads.collect();
            let times = threads.into_iter().map(|thread| thread.join());
            times.map(|time| time.expect("nobody panics")).sum()
        })
    };

    let mut rounds = Rounds::default();
    rounds.add_timed(EIGHT, |calls| count(8, calls));
    rounds.add_timed(TWO, |calls| count(2, calls));
    let group = rounds.measure();
    assert_eq!(live.read(key), counted.get(), "a count was lost");
    let what = "eight threads on one key, `LocalHandle::add_one`, in memory";
    goals.record("C14", what, AtMost(1.15), [EIGHT, TWO], &group);
}
