//! Times alternative implementations side by side. Each round samples all of them in shuffled order, so that changes in
//! machine load affect them equally. Criterion measures one function for seconds before the next, so its ratios include
//! such changes.

use std::hint::black_box;
use std::time::Duration;

use rand::SeedableRng as _;
use rand::seq::SliceRandom as _;
use rand_chacha::ChaCha8Rng;

use crate::cpu::CpuTime;
use crate::{Times, median};

const ROUNDS: usize = 31;

/// The target duration of a sample: a thousand times the cost of reading the clock.
const SAMPLE: Duration = Duration::from_millis(1);

/// The implementations to compare, by name. Each is timed by this thread's CPU time.
pub struct Rounds<'a> {
    variants: Vec<Variant<'a>>,
    count: usize,
}

struct Variant<'a> {
    name: &'static str,
    /// The number of calls in a sample.
    calls: u64,
    /// Times the given number of calls.
    time: Box<dyn FnMut(u64) -> Duration + 'a>,
    /// The nanoseconds per call of each sample.
    samples: Vec<f64>,
}

impl Default for Rounds<'_> {
    fn default() -> Self {
        Self {
            variants: Vec::new(),
            count: ROUNDS,
        }
    }
}

impl<'a> Rounds<'a> {
    /// Returns a set with only five rounds, for implementations that take half a second, or for many rows.
    pub fn few() -> Self {
        Self {
            count: 5,
            ..Self::default()
        }
    }

    /// Adds an implementation whose operation is one call of `call`.
    pub fn add<R>(&mut self, name: &'static str, mut call: impl FnMut() -> R + 'a) {
        self.add_timed(name, move |calls| {
            timed(|| {
                for _ in 0..calls {
                    black_box(call());
                }
            })
        });
    }

    /// Adds an implementation that times a given number of calls itself, using [`timed`].
    pub fn add_timed(&mut self, name: &'static str, time: impl FnMut(u64) -> Duration + 'a) {
        self.variants.push(Variant {
            name,
            calls: 1,
            time: Box::new(time),
            samples: Vec::with_capacity(self.count),
        });
    }

    /// Samples all implementations in turn.
    pub fn measure(mut self) -> Times {
        // Doubles the calls in a sample until it is so long that reading the clock costs next to nothing.
        for variant in &mut self.variants {
            while (variant.time)(variant.calls) < SAMPLE {
                variant.calls *= 2;
            }
        }
        let mut random = ChaCha8Rng::seed_from_u64(1);
        for _ in 0..self.count {
            self.variants.shuffle(&mut random);
            self.variants.iter_mut().for_each(Variant::sample);
        }
        let medians = self.variants.into_iter().map(|variant| {
            let time = median(variant.samples).expect("each round takes a sample");
            (variant.name, time)
        });
        medians.collect()
    }
}

impl Variant<'_> {
    /// Takes one sample, after an untimed call that warms the caches.
    fn sample(&mut self) {
        (self.time)(1);
        let time = (self.time)(self.calls);
        self.samples
            .push(time.as_nanos() as f64 / self.calls as f64);
    }
}

/// Returns this thread's CPU time for `work`.
pub fn timed(work: impl FnOnce()) -> Duration {
    let start = CpuTime::Thread.now();
    work();
    CpuTime::Thread.now() - start
}
