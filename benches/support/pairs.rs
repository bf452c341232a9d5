//! Measures the wall-clock time of work that two threads do concurrently. A sample counts only if the threads really
//! ran simultaneously: on a busy machine one often waits for a core, and the other then runs without contention.

use std::hint;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use rand::SeedableRng as _;
use rand::seq::SliceRandom as _;
use rand_chacha::ChaCha8Rng;
#[cfg(target_os = "linux")]
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

use crate::rounds::timed;
use crate::{Times, median};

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
    /// The number of operations of both threads in a sample.
    operations: u64,
    /// Does the work of one thread, given its index.
    part: Box<dyn Fn(usize) + Sync + 'a>,
}

/// The interval in which a thread did its work, and the CPU time that it got.
struct Span {
    start: Instant,
    end: Instant,
    cpu: Duration,
}

impl<'a> Pairs<'a> {
    /// Returns an empty set, in which a sample is valid if every thread had a core for the fraction `together` of it.
    pub fn new(together: f64) -> Self {
        Self {
            together,
            variants: Vec::new(),
        }
    }

    /// Adds an implementation in which each thread calls `part` with its index, for `operations` operations in total.
    /// A sample should take well under a millisecond, so that it is rarely preempted.
    pub fn add(&mut self, name: &'static str, operations: u64, part: impl Fn(usize) + Sync + 'a) {
        self.variants.push(Variant {
            name,
            operations,
            part: Box::new(part),
        });
    }

    /// Measures all implementations, on two threads that are pinned to two cores. The result lacks those that got too few
    /// valid samples.
    pub fn measure(self) -> Times {
        let meeting = Meeting::default();
        let run_part = |variant: usize, thread| {
            meeting.attend(thread);
            Span::of(|| (self.variants[variant].part)(thread))
        };
        let (send_variant, variants) = mpsc::channel();
        let (send_span, spans) = mpsc::channel();
        // Both threads are new, so that the caller is not left pinned.
        thread::scope(|scope| {
            scope.spawn(|| {
                pin_to_core(1);
                for variant in variants {
                    let span = run_part(variant, 1);
                    send_span.send(span).expect("the first thread waits");
                }
            });
            let first = scope.spawn(|| {
                pin_to_core(0);
                // This closure owns the sender, so the second thread ends with it.
                self.sample_in_turn(move |variant| {
                    send_variant.send(variant).expect("the second thread waits");
                    let ours = run_part(variant, 0);
                    [ours, spans.recv().expect("the second thread answers")]
                })
            });
            first.join().expect("no implementation panics")
        })
    }

    /// Calls `sample` with the index of each implementation in shuffled order, until each has enough valid samples or the
    /// attempts run out.
    fn sample_in_turn(&self, sample: impl Fn(usize) -> [Span; 2]) -> Times {
        let start = Instant::now();
        let mut valid = vec![Vec::new(); self.variants.len()];
        let mut order = Vec::from_iter(0..self.variants.len());
        let mut random = ChaCha8Rng::seed_from_u64(1);
        for _ in 0..MOST_ROUNDS {
            order.shuffle(&mut random);
            for &index in &order {
                if start.elapsed() < LONGEST
                    && valid[index].len() < ENOUGH
                    && let Some(time) = self.wall_time(sample(index))
                {
                    let operations = self.variants[index].operations;
                    valid[index].push(time.as_nanos() as f64 / operations as f64);
                }
            }
        }
        let sampled = self.variants.iter().zip(valid);
        sampled
            .filter(|(_, samples)| samples.len() >= FEWEST)
            .filter_map(|(variant, samples)| Some((variant.name, median(samples)?)))
            .collect()
    }

    /// Returns the duration of a sample, unless its threads were without a core for too much of it.
    fn wall_time(&self, [first, second]: [Span; 2]) -> Option<Duration> {
        let wall = first.end.max(second.end) - first.start.min(second.start);
        let mean_cpu = (first.cpu + second.cpu) / 2;
        (mean_cpu >= wall.mul_f64(self.together)).then_some(wall)
    }
}

impl Span {
    fn of(work: impl FnOnce()) -> Self {
        let start = Instant::now();
        let cpu = timed(work);
        Self {
            start,
            end: Instant::now(),
            cpu,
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
fn pin_to_core(index: usize) {
    let allowed = sched_getaffinity(None).expect("a thread may know its cores");
    let cores = Vec::from_iter((0..CpuSet::MAX_CPU).filter(|core| allowed.is_set(*core)));
    if cores.len() > 1 {
        let mut only = CpuSet::new();
        only.set(cores[index]);
        sched_setaffinity(None, &only).expect("the core is allowed");
    }
}

#[cfg(not(target_os = "linux"))]
fn pin_to_core(_: usize) {}
