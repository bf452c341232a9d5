//! Times counters under a workload that the environment describes: see `docs/use/start/benchmark.md`.
//!
//! To add a counter, implement [`Counter`] in `workload/counters.rs`, and add a line to `workloads`.

mod counters;

use std::env;
use std::fmt::Display;
use std::hint::black_box;
use std::str::FromStr;
use std::sync::Barrier;
use std::thread;
use std::time::{Duration, Instant};

use concord::adapters::Durability;
use criterion::measurement::WallTime;
use criterion::{BenchmarkGroup, Criterion, SamplingMode, Throughput, criterion_group};
use mimalloc::MiMalloc;
use rand::distr::{Distribution as _, weighted::WeightedIndex};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use counters::{Counter, LockedMap, NodeClient};

/// The allocator of the command that runs nodes.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// The minimum number of operations that each thread prepares, and then repeats.
const MIN_SCRIPT_LEN: usize = 1 << 16;

fn workloads(criterion: &mut Criterion) {
    let workload = Workload::from_environment();
    let mut group = criterion.benchmark_group(format!("workload/{}", workload.name));
    group.sampling_mode(SamplingMode::Flat);
    group.throughput(Throughput::Elements(workload.operations_per_iteration()));

    workload.time(&mut group, "concord, durable", || {
        NodeClient::start(Durability::EachIncrement)
    });
    workload.time(&mut group, "concord, on demand", || {
        NodeClient::start(Durability::OnDemand)
    });
    workload.time(&mut group, "mutex and hash map", LockedMap::default);
    group.finish();
}

/// An operation on the key with this index.
#[derive(Clone, Copy)]
enum Operation {
    Increment(usize),
    Read(usize),
}

struct Workload {
    name: String,
    keys: Vec<String>,
    /// The operations of each thread.
    scripts: Vec<Vec<Operation>>,
    /// The number of operations between two flushes.
    pipeline: usize,
}

/// Returns the value of an environment variable, or `default`. Exits if it is invalid.
fn parameter<T: FromStr + Display>(
    name: &str,
    default: T,
    expected: &str,
    is_valid: fn(&T) -> bool,
) -> T {
    let Some(text) = env::var_os(name) else {
        return default;
    };
    let value = text.to_str().and_then(|text| text.parse().ok());
    value.filter(is_valid).unwrap_or_else(|| {
        eprintln!("error: {name}={}: expected {expected}", text.display());
        std::process::exit(2)
    })
}

impl Workload {
    fn from_environment() -> Self {
        let count = |name, default| parameter(name, default, "a number above 0", |n| *n > 0);
        let keys: usize = count("CONCORD_KEYS", 1_000);
        let threads = count("CONCORD_THREADS", 1);
        let pipeline = count("CONCORD_PIPELINE", 100);
        let skew = parameter("CONCORD_SKEW", 0.0, "0 to 10", |s| (0.0..=10.0).contains(s));
        let reads = parameter("CONCORD_READS", 0.0, "0 to 1", |r| (0.0..=1.0).contains(r));
        let weights = (1..=keys).map(|rank| (rank as f64).powf(-skew));
        let zipf = WeightedIndex::new(weights).expect("the first weight is 1");
        let script = |thread| {
            let mut rng = ChaCha8Rng::seed_from_u64(thread as u64);
            let operation = |_| {
                let key = zipf.sample(&mut rng);
                if rng.random_bool(reads) {
                    Operation::Read(key)
                } else {
                    Operation::Increment(key)
                }
            };
            (0..MIN_SCRIPT_LEN.max(4 * keys)).map(operation).collect()
        };
        Self {
            name: format!(
                "{keys} keys, {threads} threads, skew {skew}, reads {reads}, pipeline {pipeline}"
            ),
            keys: (0..keys).map(|key| format!("/LIKES/t{key}")).collect(),
            scripts: (0..threads).map(script).collect(),
            pipeline,
        }
    }

    /// Returns the number of operations in one pipeline of every thread.
    fn operations_per_iteration(&self) -> u64 {
        (self.scripts.len() * self.pipeline) as u64
    }

    /// Times a counter, and then checks that it has counted every increment.
    fn time<C: Counter>(
        &self,
        group: &mut BenchmarkGroup<'_, WallTime>,
        name: &str,
        open: impl FnOnce() -> C,
    ) {
        let mut counter = open();
        let thread = |script| Thread {
            counter: counter.for_thread(),
            script,
            position: 0,
            increments: 0,
        };
        let mut threads = Vec::from_iter(self.scripts.iter().map(Vec::as_slice).map(thread));
        group.bench_function(name, |bencher| {
            bencher.iter_custom(|iterations| self.run(&mut threads, iterations));
        });
        let increments: u64 = threads.iter().map(|thread| thread.increments).sum();
        let sum: u64 = self.keys.iter().map(|key| counter.read(key)).sum();
        assert_eq!(sum, increments, "{name} has miscounted");
    }

    /// Runs this many pipelines on each thread, and returns the time from the first start to the last end.
    fn run<C: Counter>(&self, threads: &mut [Thread<'_, C>], pipelines: u64) -> Duration {
        let barrier = Barrier::new(threads.len());
        let spans = thread::scope(|scope| {
            let running = Vec::from_iter(threads.iter_mut().map(|thread| {
                scope.spawn(|| {
                    barrier.wait();
                    let start = Instant::now();
                    (0..pipelines).for_each(|_| thread.run_pipeline(self));
                    (start, Instant::now())
                })
            }));
            let spans = running.into_iter().map(|running| running.join());
            let spans = spans.map(|span| span.expect("a counter has panicked"));
            spans.reduce(|all, span| (all.0.min(span.0), all.1.max(span.1)))
        });
        let (start, end) = spans.expect("there is a thread");
        end - start
    }
}

/// One thread's counter and progress, on cache lines of its own.
#[repr(align(128))]
struct Thread<'a, C> {
    counter: C,
    script: &'a [Operation],
    position: usize,
    increments: u64,
}

impl<C: Counter> Thread<'_, C> {
    fn run_pipeline(&mut self, workload: &Workload) {
        for _ in 0..workload.pipeline {
            match self.script[self.position] {
                Operation::Increment(key) => {
                    self.counter.increment(&workload.keys[key]);
                    self.increments += 1;
                }
                Operation::Read(key) => {
                    black_box(self.counter.read(&workload.keys[key]));
                }
            }
            self.position += 1;
            if self.position == self.script.len() {
                self.position = 0;
            }
        }
        self.counter.flush();
    }
}

criterion_group! {
    name = benches;
    config = Criterion::default().sample_size(20);
    targets = workloads
}

fn main() {
    support::enter_workspace();
    benches();
}
