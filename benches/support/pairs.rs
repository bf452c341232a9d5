//! Measures the wall-clock time of work that two threads do concurrently. A sample counts only if the threads really
//! ran simultaneously: on a busy machine one often waits for a core, and the other then runs without contention.

use std::hint;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use concord_goals::{Samples, median};
use rand::SeedableRng as _;
use rand::seq::SliceRandom as _;
use rand_chacha::ChaCha8Rng;
#[cfg(target_os = "linux")]
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

use super::{Group, Measured, thread_time};

/// The minimum number of valid samples for a result. Sampling stops at `ENOUGH`.
const FEWEST: usize = 9;
const ENOUGH: usize = 31;

const MOST_ROUNDS: usize = 200;
const LONGEST: Duration = Duration::from_secs(10);

/// The maximum time that two running threads need to pass a [`Meeting`]. They keep trying for at most `PATIENCE`.
const PASSES: Duration = Duration::from_micros(20);
const PATIENCE: Duration = Duration::from_millis(200);

/// The minimum fraction of a sample that a thread must spend on a core to count as undisturbed.
pub const TOGETHER: f64 = 0.9;

/// The two-thread implementations to compare, by name.
pub struct Pairs<'a> {
    together: f64,
    variants: Vec<Variant<'a>>,
}

struct Variant<'a> {
    name: &'static str,
    threads: Threads,
    /// Does the work of one thread, given its index, and returns its share of the sample's operations.
    part: Box<dyn Fn(usize) -> u64 + Sync + 'a>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Threads {
    One,
    Two,
}

/// The samples of one implementation so far.
#[derive(Default)]
struct Paired {
    /// The wall-clock nanoseconds per operation of each valid sample.
    valid: Vec<f64>,
    tries: usize,
}

/// The interval in which a thread did its work, the CPU time that it got, and the operations that it counted.
struct Span {
    start: Instant,
    end: Instant,
    cpu: Duration,
    operations: u64,
}

impl<'a> Pairs<'a> {
    /// Returns an empty set, in which a sample is valid if every thread had a core for the fraction `together` of it.
    pub fn new(together: f64) -> Self {
        Self {
            together,
            variants: Vec::new(),
        }
    }

    /// Adds an implementation in which each of `threads` threads calls `part` with its index, for `operations`
    /// operations in total. A sample should take well under a millisecond, so that it is rarely preempted.
    pub fn add(
        &mut self,
        name: &'static str,
        threads: Threads,
        operations: u64,
        part: impl Fn(usize) + Sync + 'a,
    ) {
        self.add_counted(name, threads, move |thread| {
            part(thread);
            if thread == 0 { operations } else { 0 }
        });
    }

    /// Adds an implementation whose number of operations varies. A sample has the sum of the results of `part`.
    pub fn add_counted(
        &mut self,
        name: &'static str,
        threads: Threads,
        part: impl Fn(usize) -> u64 + Sync + 'a,
    ) {
        self.variants.push(Variant {
            name,
            threads,
            part: Box::new(part),
        });
    }

    /// Samples all implementations in shuffled order, until each has enough samples or the attempts run out.
    pub fn measure(self) -> Group {
        let variants = &self.variants;
        let mut paired: Vec<Paired> = variants.iter().map(|_| Paired::default()).collect();
        let meeting = Meeting::default();
        #[cfg(target_os = "linux")]
        let allowed = sched_getaffinity(None).expect("a thread may know its cores");
        let start = Instant::now();
        let run = |at: usize, thread| {
            let variant: &Variant<'_> = &variants[at];
            if variant.threads == Threads::Two {
                meeting.attend(thread);
            }
            Span::of(|| (variant.part)(thread))
        };
        let (orders, ordered) = mpsc::channel();
        let (done, spans) = mpsc::channel();
        thread::scope(|scope| {
            let run = &run;
            #[cfg(target_os = "linux")]
            stay(&allowed, 0);
            scope.spawn(move || {
                #[cfg(target_os = "linux")]
                stay(&allowed, 1);
                for at in ordered {
                    done.send(run(at, 1)).expect("the first thread waits");
                }
            });
            let sample = |at: usize| {
                if variants[at].threads == Threads::One {
                    return vec![run(at, 0)];
                }
                orders.send(at).expect("the other thread waits for orders");
                let ours = run(at, 0);
                vec![ours, spans.recv().expect("the other thread answers")]
            };
            let mut order: Vec<usize> = (0..variants.len()).collect();
            let mut random = ChaCha8Rng::seed_from_u64(1);
            for _ in 0..MOST_ROUNDS {
                order.shuffle(&mut random);
                for &at in &order {
                    if start.elapsed() < LONGEST && paired[at].valid.len() < ENOUGH {
                        paired[at].take(&sample(at), self.together);
                    }
                }
            }
            drop(orders);
            #[cfg(target_os = "linux")]
            sched_setaffinity(None, &allowed).expect("it was allowed before");
        });
        let names = variants.iter().map(|variant| variant.name);
        names
            .zip(paired.into_iter().map(Paired::measured))
            .collect()
    }
}

impl Paired {
    fn take(&mut self, spans: &[Span], together: f64) {
        self.tries += 1;
        let start = spans.iter().map(|span| span.start).min();
        let end = spans.iter().map(|span| span.end).max();
        let wall = end.expect("a span") - start.expect("a span");
        let cpu: Duration = spans.iter().map(|span| span.cpu).sum();
        let least = wall.mul_f64(together * spans.len() as f64);
        if cpu >= least {
            let operations: u64 = spans.iter().map(|span| span.operations).sum();
            let nanoseconds = wall.as_nanos() as f64;
            self.valid.push(nanoseconds / operations as f64);
        }
    }

    fn measured(self) -> Measured {
        let samples = Samples {
            kept: self.valid.len(),
            tries: self.tries,
        };
        Measured {
            median: median(self.valid).filter(|_| samples.kept >= FEWEST),
            samples: Some(samples),
        }
    }
}

impl Span {
    fn of(work: impl FnOnce() -> u64) -> Self {
        let (start, cpu) = (Instant::now(), thread_time());
        let operations = work();
        Self {
            cpu: thread_time() - cpu,
            end: Instant::now(),
            start,
            operations,
        }
    }
}

/// A spin barrier at which two threads wait until both have a core.
#[derive(Default)]
struct Meeting {
    arrived: AtomicUsize,
    over: AtomicBool,
}

impl Meeting {
    /// Releases both threads at the same time. They spin, because a thread that sleeps or yields would be absent when
    /// the other gets its core. Passing twice without delay shows that both are running. After `PATIENCE`, they
    /// continue anyway.
    fn attend(&self, thread: usize) {
        let start = Instant::now();
        loop {
            let before = Instant::now();
            self.pass();
            self.pass();
            if thread == 0 {
                let is_over = before.elapsed() < PASSES || start.elapsed() > PATIENCE;
                self.over.store(is_over, Ordering::Release);
            }
            self.pass();
            if self.over.load(Ordering::Acquire) {
                return;
            }
        }
    }

    fn pass(&self) {
        let before = self.arrived.fetch_add(1, Ordering::AcqRel);
        let both = (before / 2 + 1) * 2;
        while self.arrived.load(Ordering::Acquire) < both {
            hint::spin_loop();
        }
    }
}

/// Pins the calling thread to one of the first two allowed cores, if there are two. A busy scheduler can otherwise
/// leave both threads on one core for a long time.
#[cfg(target_os = "linux")]
fn stay(allowed: &CpuSet, thread: usize) {
    let mut cores = (0..CpuSet::MAX_CPU).filter(|core| allowed.is_set(*core));
    if let (Some(core), true) = (cores.nth(thread), allowed.count() > 1) {
        let mut only = CpuSet::new();
        only.set(core);
        sched_setaffinity(None, &only).expect("the core is allowed");
    }
}
