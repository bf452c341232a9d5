//! Times one operation of any set of counters, on keys in a scattered order.

use std::hint::black_box;
use std::time::Duration;

use support::Times;
use support::rounds::{Rounds, timed};

/// The numbers of keys.
pub(crate) const SIZES: [usize; 2] = [1_000, 1_000_000];

/// The number of requests between two commits, and of entries in a message.
pub(crate) const BATCH: usize = 1_000;

/// A number of batches in which a node usually has a checkpoint or a fold.
pub(crate) const LONG_SAMPLE: u64 = 100;

/// Returns the keys of `valkey-benchmark`, in a scattered order. `size` must be a power of ten.
pub(crate) fn keys(size: usize) -> Vec<String> {
    (0..size)
        .map(|number| key(number * 618_033 % size))
        .collect()
}

pub(crate) fn key(number: usize) -> String {
    format!("counter:{number:012}")
}

/// One replica's counters, by key.
pub(crate) trait Counters {
    /// Increments a counter, which may be new.
    fn increment(&mut self, key: &str);

    fn value(&mut self, key: &str) -> u64;

    /// Collects the changes since the last commit, if the counters track any.
    fn commit(&mut self) {}

    /// Returns the time to merge a message of another replica, which has counted each of `keys` up to `total`.
    fn merge(&mut self, _keys: &[String], _total: u64) -> Duration {
        unreachable!("no row merges into these counters")
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    Read,
    Increment,
    IncrementAndCommit,
    Merge,
}

/// A [`Workload`] of any type.
pub(crate) trait Timed {
    /// Returns the time of this many batches, and then checks the value of a counter.
    fn time(&mut self, operation: Operation, batches: u64) -> Duration;
}

pub(crate) struct Workload<C> {
    pub(crate) counters: C,
    keys: Vec<String>,
    /// The position in `keys` of the next batch.
    next: usize,
    /// The value of the first key, without the merges.
    increments: u64,
    /// The number of merges of the first key.
    merges: u64,
}

impl<C: Counters> Workload<C> {
    /// Counts each of `size` keys once.
    pub(crate) fn new(mut counters: C, size: usize) -> Self {
        for number in 0..size {
            counters.increment(&key(number));
            if number % BATCH == BATCH - 1 {
                counters.commit();
            }
        }
        Self {
            counters,
            keys: keys(size),
            next: 0,
            increments: 1,
            merges: 0,
        }
    }

    fn time_batch(&mut self, operation: Operation) -> Duration {
        let first = self.next;
        self.next = (first + BATCH) % self.keys.len();
        let keys = &self.keys[first..first + BATCH];
        let counters = &mut self.counters;
        if operation == Operation::Merge {
            self.merges += u64::from(first == 0);
            return counters.merge(keys, self.merges);
        }
        if operation == Operation::Read {
            return timed(|| {
                keys.iter()
                    .for_each(|key| _ = black_box(counters.value(key)))
            });
        }
        self.increments += u64::from(first == 0);
        let time = timed(|| {
            keys.iter().for_each(|key| counters.increment(key));
            if operation == Operation::IncrementAndCommit {
                counters.commit();
            }
        });
        // A counter's first increment after a commit is its slowest, so every batch starts with nothing staged.
        counters.commit();
        time
    }
}

impl<C: Counters> Timed for Workload<C> {
    fn time(&mut self, operation: Operation, batches: u64) -> Duration {
        if operation == Operation::Merge && self.merges == 0 {
            // The other replica's first entries are not timed, because they make each counter grow.
            self.next = 0;
            (0..self.keys.len() / BATCH).for_each(|_| _ = self.time_batch(operation));
        }
        let time = (0..batches).map(|_| self.time_batch(operation)).sum();
        assert_eq!(
            self.counters.value(&self.keys[0]),
            self.increments + self.merges
        );
        time
    }
}

/// Returns the nanoseconds of one operation of each named workload, from alternating samples of at least this many batches.
pub(crate) fn compare<'a>(
    operation: Operation,
    batches: u64,
    workloads: impl IntoIterator<Item = (&'static str, &'a mut dyn Timed)>,
) -> Times {
    let mut rounds = Rounds::few();
    for (name, workload) in workloads {
        rounds.add_timed(name, move |calls| workload.time(operation, calls * batches));
    }
    let mut times = rounds.measure();
    for time in times.values_mut() {
        *time /= batches as f64 * BATCH as f64;
    }
    times
}
