//! Measures each hot path among few and among many keys.

use std::hint::black_box;

use concord_counter::Direction;
use concord_counter::transfer::{Entries, Message, Record, Version};
use criterion::measurement::Measurement as _;
use criterion::{BatchSize, Bencher, BenchmarkId, Throughput};
use support::cpu::CpuTime;

use super::Criterion;
use super::replica::{Node, key};

pub(crate) const SIZES: [usize; 2] = [1_000, 1_000_000];

/// The number of requests between two commits, and of entries in a message.
pub(crate) const BATCH: usize = 1_000;

/// The number of keys in which two replicas differ before a catch-up.
const DIFFERING: usize = 10;

/// A node whose keys all have a count, and the keys in a scattered order.
struct Counted {
    node: Node,
    keys: Vec<String>,
    batches: usize,
}

impl Counted {
    fn new(size: usize) -> Self {
        let mut node = Node::new("a");
        node.count(0..size);
        let keys = (0..size)
            .map(|number| key(scattered(number, size)))
            .collect();
        Self {
            node,
            keys,
            batches: 0,
        }
    }

    /// Calls `request` for each key of the next batch.
    fn each(&mut self, request: impl Fn(&mut Node, &str)) {
        let first = self.batches * BATCH % self.keys.len();
        self.batches += 1;
        for key in &self.keys[first..first + BATCH] {
            request(&mut self.node, key);
        }
    }

    fn stage(&mut self, direction: Direction) {
        self.each(|node, key| {
            let mut cached = node.cache.get(key).expect("it is cached");
            cached.add(direction, 1);
            black_box(cached.sums());
        });
    }

    fn commit(&mut self) {
        let mut record = Record::default();
        self.node.cache.commit(0, &mut record);
        black_box(record);
    }
}

/// Permutes the numbers below a power of ten.
pub(crate) fn scattered(number: usize, size: usize) -> usize {
    number * 618_033 % size
}

/// Times `timed`, and calls `untimed` before each run.
fn time<T>(
    bencher: &mut Bencher<'_, CpuTime>,
    state: &mut T,
    untimed: impl Fn(&mut T),
    timed: impl Fn(&mut T),
) {
    let clock = CpuTime::Thread;
    bencher.iter_custom(|runs| {
        let times = (0..runs).map(|_| {
            untimed(state);
            let start = clock.start();
            timed(state);
            clock.end(start)
        });
        times.sum()
    });
}

/// Benchmarks one step of a batch of requests.
fn batches(
    criterion: &mut Criterion,
    name: &str,
    untimed: fn(&mut Counted),
    timed: fn(&mut Counted),
) {
    let mut group = criterion.benchmark_group("counter");
    group.throughput(Throughput::Elements(BATCH as u64));
    for size in SIZES {
        // The node is built only if the filter selects this benchmark.
        let mut counted = None;
        group.bench_function(BenchmarkId::new(name, size), |bencher| {
            time(
                bencher,
                counted.get_or_insert_with(|| Counted::new(size)),
                untimed,
                timed,
            );
        });
    }
    group.finish();
}

pub(crate) fn requests(criterion: &mut Criterion) {
    batches(criterion, "increment", Counted::commit, |counted| {
        counted.stage(Direction::Incr)
    });
    batches(criterion, "decrement", Counted::commit, |counted| {
        counted.stage(Direction::Decr)
    });
    batches(
        criterion,
        "read",
        |_| (),
        |counted| counted.each(|node, key| assert_eq!(node.read(key), 1)),
    );
}

pub(crate) fn commits(criterion: &mut Criterion) {
    batches(
        criterion,
        "commit",
        |counted| counted.stage(Direction::Incr),
        Counted::commit,
    );
    let commit = |counted: &mut Counted| {
        counted.stage(Direction::Incr);
        counted.commit();
    };
    batches(criterion, "publish", commit, |counted| {
        counted.node.publish()
    });
}

/// Returns a batch of scattered entries of another node.
pub(crate) fn entries(size: usize, total: u64) -> Entries {
    let version = Version {
        priority: total,
        total,
    };
    let full = |number| format!("/STATS/incr/{}/b/{:032x}", key(scattered(number, size)), 1);
    (0..BATCH).map(|number| (full(number), version)).collect()
}

pub(crate) fn replication(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("counter");
    group.throughput(Throughput::Elements(BATCH as u64));
    for size in SIZES {
        group.bench_function(BenchmarkId::new("encode", size), |bencher| {
            let entries = entries(size, 1);
            bencher.iter_batched_ref(
                Record::default,
                |record| record.push_entries(&entries),
                BatchSize::SmallInput,
            );
        });
        let mut merging = None;
        group.bench_function(BenchmarkId::new("merge", size), |bencher| {
            let state =
                merging.get_or_insert_with(|| (Counted::new(size).node, 0, Entries::default()));
            let prepare = |(_, total, next): &mut (Node, u64, Entries)| {
                *total += 1;
                *next = entries(size, *total);
            };
            time(bencher, state, prepare, |(node, _, next)| {
                let entries = std::mem::take(next);
                node.receive(Message::Merge {
                    entries,
                    depth: None,
                });
            });
            assert_eq!(state.0.read(&key(0)), u128::from(state.1) + 1);
        });
    }
    group.throughput(Throughput::Elements(DIFFERING as u64));
    for size in SIZES {
        let mut pair = None;
        group.bench_function(BenchmarkId::new("catch-up", size), |bencher| {
            let pair = pair.get_or_insert_with(|| {
                let mut pair = (Counted::new(size).node, Node::new("b"));
                pair.0.catch_up(&mut pair.1);
                pair
            });
            let change = |(node, _): &mut (Node, Node)| {
                node.count((0..DIFFERING).map(|number| scattered(number, size)))
            };
            time(bencher, pair, change, |(node, peer)| node.catch_up(peer));
            assert_eq!(pair.0.read(&key(0)), pair.1.read(&key(0)));
        });
    }
    group.finish();
}
