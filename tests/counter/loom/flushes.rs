//! Tests flushes that are concurrent with increments.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use loom::thread;

use super::shell::{Counted, Handle, Live};
use super::{Direction, key, total_in};
use crate::explore::{explore, fails, reach};
use crate::process::own_process;
use crate::sync::{Mutex, lock};

/// The shared state of two flushing threads and one counting thread.
struct Case {
    live: Live,
    /// The number of increments begun. Loom does not explore it, but runs only one thread at a time.
    begun: AtomicU64,
    /// The totals made durable, in order.
    durable: Mutex<Vec<u64>>,
}

impl Case {
    fn log(&self, counted: &[Counted], begun: u64) {
        let total = total_in(counted);
        assert!(total.is_none_or(|total| total <= begun), "too much");
        lock(&self.durable).extend(total);
    }

    fn guarded(&self) {
        let mut counted = Vec::new();
        let mut flush = self.live.flush();
        flush.counted(&mut counted);
        self.log(&counted, self.begun.load(Ordering::Relaxed));
        flush.done();
    }

    fn unguarded(&self) {
        let total = self.live.reader(&key()).sum(Direction::Incr);
        let counted = [((Direction::Incr, key()), total)];
        self.log(&counted, self.begun.load(Ordering::Relaxed));
    }

    fn count(&self, handle: &Handle) {
        self.begun.fetch_add(1, Ordering::Relaxed);
        handle.add_one();
    }
}

fn begin() -> loom::sync::Arc<Case> {
    loom::sync::Arc::new(Case {
        live: Live::new(),
        begun: AtomicU64::new(0),
        durable: Mutex::new(Vec::new()),
    })
}

/// Runs two flushes concurrently with increments, and returns the totals made durable.
fn two_flushes(flush: fn(&Case)) -> Vec<u64> {
    let case = begin();
    let handle = case.live.handle(&key(), Direction::Incr);
    let [counts, other] = [(); 2].map(|()| loom::sync::Arc::clone(&case));
    let adder = thread::spawn(move || {
        for _ in 0..2 {
            counts.count(&handle);
        }
    });
    let other = thread::spawn(move || flush(&other));
    flush(&case);
    other.join().expect("a panic ends the case");
    adder.join().expect("a panic ends the case");
    case.guarded();
    let durable = lock(&case.durable).clone();
    assert!(durable.is_sorted(), "durable totals fell: {durable:?}");
    assert_eq!(durable.last(), Some(&2));
    durable
}

#[test]
fn flushed_totals_are_monotonic_and_bounded_by_the_count() {
    own_process!();
    let longest = Arc::new(AtomicU64::new(0));
    let seen = Arc::clone(&longest);
    explore("counter: two flushes", 4000, None, move || {
        let durable = two_flushes(Case::guarded);
        assert!(
            durable.is_sorted_by(|a, b| a < b),
            "unchanged totals stay away: {durable:?}"
        );
        seen.fetch_max(durable.len() as u64, Ordering::Relaxed);
    });
    assert_eq!(longest.load(Ordering::Relaxed), 2, "both flushed something");
}

#[test]
fn unguarded_flush_lets_durable_totals_decrease() {
    let message = fails(|| drop(two_flushes(Case::unguarded)));
    assert!(message.contains("durable totals fell"), "{message}");
}

/// Runs an increment, a flush, a merge and a read concurrently. Returns whether the read saw exactly one of the merge
/// and the increment.
fn all_at_once() -> bool {
    const MERGED: u64 = 5;
    let case = begin();
    let handle = case.live.handle(&key(), Direction::Incr);
    let reader = case.live.reader(&key());
    let [counts, flushes, merges] = [(); 3].map(|()| loom::sync::Arc::clone(&case));
    let others = [
        thread::spawn(move || counts.count(&handle)),
        thread::spawn(move || flushes.guarded()),
        thread::spawn(move || merges.live.load(&key(), [MERGED.into(), 0])),
    ];
    let read = reader.value();
    assert!(
        [0, 1, MERGED, MERGED + 1].contains(&read),
        "never was {read}"
    );
    for other in others {
        other.join().expect("a panic ends the case");
    }
    assert_eq!(reader.value(), MERGED + 1);
    case.guarded();
    assert_eq!(*lock(&case.durable), [1]);
    [1, MERGED].contains(&read)
}

#[test]
fn concurrent_counts_reads_flushes_and_merges_stay_consistent() {
    own_process!();
    reach("counter: all at once", 6_500, Some(3), all_at_once);
}

/// The second handle may share the slot of the first, which flushes must then know already.
#[test]
fn flush_includes_the_increment_of_a_new_handle() {
    explore("counter: new handle, flushed", 35, Some(2), || {
        let live = Live::new();
        let other = live.clone();
        let there = thread::spawn(move || {
            other.handle(&key(), Direction::Incr).add_one();
            let mut counted = Vec::new();
            other.flush().counted(&mut counted);
            total_in(&counted)
        });
        drop(live.handle(&key(), Direction::Incr));
        let flushed = there.join().expect("a panic ends the case");
        assert_eq!(flushed, Some(1), "a flush missed a count");
    });
}

#[test]
fn totals_of_a_failed_flush_are_flushed_again() {
    explore("counter: failed flush", 4, None, || {
        let live = Live::new();
        let handle = live.handle(&key(), Direction::Incr);
        let adder = thread::spawn(move || handle.add_one());
        let taken = |done: bool| {
            let mut counted = Vec::new();
            let mut flush = live.flush();
            flush.counted(&mut counted);
            if done {
                flush.done();
            }
            total_in(&counted)
        };
        let failed = taken(false);
        adder.join().expect("a panic ends the case");
        assert!(failed <= Some(1));
        assert_eq!(
            [taken(false), taken(true), taken(true)],
            [Some(1), Some(1), None]
        );
    });
}
