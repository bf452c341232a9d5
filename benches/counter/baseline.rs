//! Compares a node's `Cache` and `Replica`, and `PnCounters`, with a hash map of `crdt-kit` counters. Unlike those of
//! `crdts`, they need one search for an increment, and no big integer for a read.
//! Each side's first counter is checked after each sample.
//!
//! The baseline does less: its actors are integers, its memory is unbounded, and it tracks no changes for a log or for
//! peers. Each counter has at most two actors, which is the baseline's best case, because its reads add up all actors.
//! Neither side takes a lock or writes to a disk.

use std::hint::black_box;
use std::mem;
use std::time::Duration;

use concord_counter::transfer::{Entries, Message, Record};
use concord_counter::{CounterDelta, Direction, Generation, PnCounters};
use concord_goals::Bound::AtLeast;
use crdt_kit::{Crdt as _, PNCounter};
use criterion::{BenchmarkGroup, BenchmarkId, Throughput};
use foldhash::HashMap;
use support::Goals;
use support::cpu::CpuTime;
use support::rounds::{Rounds, timed};

use super::Criterion;
use super::paths::{BATCH, SIZES, entries, scattered};
use super::replica::{Node, key};

/// One replica's counters, by key.
trait Counters {
    const NAME: &str;

    type Message;

    /// Returns `size` counters with the value 1.
    fn with_keys(size: usize) -> Self;

    /// Increments a counter and computes its new value, as `INCR` does.
    fn increment(&mut self, key: &str);

    fn commit(&mut self);

    fn value(&mut self, key: &str) -> u128;

    /// Returns the message of another replica that has counted to `total` for each key of the first batch.
    fn message(size: usize, total: u64) -> Self::Message;

    fn merge(&mut self, message: &mut Self::Message);
}

impl Counters for Node {
    const NAME: &str = "concord";

    type Message = Entries;

    fn with_keys(size: usize) -> Self {
        let mut node = Self::new("a");
        node.count(0..size);
        node
    }

    fn increment(&mut self, key: &str) {
        let mut cached = self.cache.get(key).expect("it is cached");
        cached.add(Direction::Incr, 1);
        black_box(cached.sums());
    }

    fn commit(&mut self) {
        let mut record = Record::default();
        self.cache.commit(0, &mut record);
        black_box(record);
    }

    fn value(&mut self, key: &str) -> u128 {
        self.read(key)
    }

    fn message(size: usize, total: u64) -> Entries {
        entries(size, total)
    }

    fn merge(&mut self, message: &mut Entries) {
        self.receive(Message::Merge {
            entries: mem::take(message),
            depth: None,
        });
    }
}

impl Counters for PnCounters {
    const NAME: &str = "concord PnCounters";

    type Message = CounterDelta;

    fn with_keys(size: usize) -> Self {
        counted(0, size)
    }

    fn increment(&mut self, key: &str) {
        black_box(self.increment(key, 1).expect("it is small"));
    }

    fn commit(&mut self) {
        black_box(self.take_changes());
    }

    fn value(&mut self, key: &str) -> u128 {
        Self::value(self, key).into()
    }

    fn message(size: usize, total: u64) -> CounterDelta {
        CounterDelta::try_from(&entries(size, total)).expect("they are sub-counters")
    }

    fn merge(&mut self, message: &mut CounterDelta) {
        self.merge(message);
    }
}

/// Returns a replica that has counted 1 for each key.
fn counted(generation: u64, size: usize) -> PnCounters {
    let mut counters = PnCounters::new("a", Generation(u128::from(generation).to_be_bytes()));
    for number in 0..size {
        counters.increment(&key(number), 1).expect("it is small");
    }
    counters
}

type CounterMap = HashMap<String, PNCounter>;

fn counter(actor: u64, total: u64) -> PNCounter {
    let mut counter = PNCounter::new(actor);
    (0..total).for_each(|_| counter.increment());
    counter
}

impl Counters for CounterMap {
    const NAME: &str = "HashMap of crdt-kit 0.5.1 PNCounter";

    type Message = Vec<(String, PNCounter)>;

    fn with_keys(size: usize) -> Self {
        (0..size)
            .map(|number| (key(number), counter(0, 1)))
            .collect()
    }

    fn increment(&mut self, key: &str) {
        let counter = self.get_mut(key).expect("it exists");
        counter.increment();
        black_box(counter.value());
    }

    fn commit(&mut self) {}

    fn value(&mut self, key: &str) -> u128 {
        self[key].value() as u128
    }

    fn message(size: usize, total: u64) -> Self::Message {
        let theirs = counter(1, total);
        (0..BATCH)
            .map(|number| (key(scattered(number, size)), theirs.clone()))
            .collect()
    }

    fn merge(&mut self, message: &mut Self::Message) {
        for (key, theirs) in message {
            self.get_mut(key).expect("it exists").merge(theirs);
        }
    }
}

#[derive(Clone, Copy)]
enum Operation {
    Read,
    Increment,
    IncrementAndCommit,
    Merge,
}

/// Each operation with its name, and the type that runs it in a node.
const OPERATIONS: [(Operation, &str, &str); 4] = [
    (Operation::Read, "read", "Cache"),
    (Operation::Increment, "increment", "Cache"),
    (
        Operation::IncrementAndCommit,
        "increment and commit",
        "Cache",
    ),
    (Operation::Merge, "merge", "Replica"),
];

/// Counters, and their keys in a scattered order.
struct Workload<C> {
    counters: C,
    keys: Vec<String>,
    /// The position in `keys` of the next batch.
    next: usize,
    /// The number of increments of the first key.
    increments: u64,
    merges: u64,
}

impl<C: Counters> Workload<C> {
    fn new(size: usize) -> Self {
        Self {
            counters: C::with_keys(size),
            keys: (0..size)
                .map(|number| key(scattered(number, size)))
                .collect(),
            next: 0,
            increments: 1,
            merges: 0,
        }
    }

    /// Returns the time of this many batches.
    fn time(&mut self, operation: Operation, batches: u64) -> Duration {
        let time = (0..batches).map(|_| self.time_batch(operation)).sum();
        let expected = u128::from(self.increments + self.merges);
        assert_eq!(self.counters.value(&self.keys[0]), expected);
        time
    }

    fn time_batch(&mut self, operation: Operation) -> Duration {
        let first = self.next;
        self.next = (first + BATCH) % self.keys.len();
        let keys = self.keys[first..first + BATCH].iter();
        let counters = &mut self.counters;
        // A counter's first increment after a commit is its slowest, so every batch starts with nothing staged.
        counters.commit();
        match operation {
            Operation::Read => timed(|| keys.for_each(|key| _ = black_box(counters.value(key)))),
            Operation::Increment | Operation::IncrementAndCommit => {
                self.increments += u64::from(first == 0);
                timed(|| {
                    keys.for_each(|key| counters.increment(key));
                    if matches!(operation, Operation::IncrementAndCommit) {
                        counters.commit();
                    }
                })
            }
            Operation::Merge => {
                self.merges += 1;
                let mut message = C::message(self.keys.len(), self.merges);
                timed(|| counters.merge(&mut message))
            }
        }
    }
}

pub(crate) fn goals(goals: &mut Goals) {
    for size in SIZES {
        let mut ours = Workload::<Node>::new(size);
        let mut plain = Workload::<PnCounters>::new(size);
        let mut theirs = Workload::<CounterMap>::new(size);
        for (operation, name, core) in OPERATIONS {
            let mut rounds = Rounds::default();
            rounds.add_timed(Node::NAME, |batches| ours.time(operation, batches));
            rounds.add_timed(PnCounters::NAME, |batches| plain.time(operation, batches));
            rounds.add_timed(CounterMap::NAME, |batches| theirs.time(operation, batches));
            let measured = rounds.measure();
            let what = format!("{name}, {size} keys, `{core}`");
            let names = [Node::NAME, CounterMap::NAME];
            goals.record("C22", &what, AtLeast(1.0), names, &measured);

            let [among_few, among_many] = match operation {
                Operation::Increment => [1.0, 1.5],
                Operation::Read | Operation::Merge => [1.1, 1.4],
                // The baseline makes no delta.
                Operation::IncrementAndCommit => continue,
            };
            let minimum = if size == BATCH { among_few } else { among_many };
            let what = format!("{name}, {size} keys, `PnCounters`");
            goals.record("C23", &what, AtLeast(minimum), PLAIN, &measured);
        }
    }
    dead_generations(goals);
}

const PLAIN: [&str; 2] = [PnCounters::NAME, CounterMap::NAME];

/// Measures counters that many earlier generations have each incremented once.
fn dead_generations(goals: &mut Goals) {
    const GENERATIONS: u64 = 1_000;
    let mut plain = Workload::<PnCounters>::new(BATCH);
    let mut theirs = Workload::<CounterMap>::new(BATCH);
    // The writers 0 and 1 are alive.
    for writer in 2..2 + GENERATIONS {
        plain.counters.merge(&counted(writer, BATCH).snapshot());
        for known in theirs.counters.values_mut() {
            known.merge(&counter(writer, 1));
        }
    }
    plain.increments += GENERATIONS;
    theirs.increments += GENERATIONS;
    for (operation, name, _) in OPERATIONS {
        let mut rounds = Rounds::default();
        rounds.add_timed(PnCounters::NAME, |batches| plain.time(operation, batches));
        rounds.add_timed(CounterMap::NAME, |batches| theirs.time(operation, batches));
        let what = format!("{name}, {BATCH} keys, {GENERATIONS} dead generations, `PnCounters`");
        goals.record("C23", &what, AtLeast(1.0), PLAIN, &rounds.measure());
    }
}

pub(crate) fn compared(criterion: &mut Criterion) {
    fn time<C: Counters>(
        group: &mut BenchmarkGroup<'_, CpuTime>,
        operation: Operation,
        size: usize,
    ) {
        // The counters are built only if the filter selects this benchmark.
        let mut workload = None;
        group.bench_function(BenchmarkId::new(C::NAME, size), |bencher| {
            let workload = workload.get_or_insert_with(|| Workload::<C>::new(size));
            bencher.iter_custom(|batches| workload.time(operation, batches));
        });
    }
    for (operation, name, _) in OPERATIONS {
        let mut group = criterion.benchmark_group(format!("counter/baseline/{name}"));
        group.throughput(Throughput::Elements(BATCH as u64));
        for size in SIZES {
            time::<Node>(&mut group, operation, size);
            time::<PnCounters>(&mut group, operation, size);
            time::<CounterMap>(&mut group, operation, size);
        }
        group.finish();
    }
}
