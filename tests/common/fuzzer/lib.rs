//! The sizes and the seed of tests, and fuzzing of parsers. This crate depends on no package of the workspace, so that
//! the unit tests of each can use it.

mod mutator;

use std::env;
use std::panic::{AssertUnwindSafe, catch_unwind};

pub use mutator::Mutator;

/// Returns the size of a test: `small` by default, and `full` if `CONCORD_FULL=1`, as in `.ci/run slow`.
pub fn sized<T>(small: T, full: T) -> T {
    let is_full = env::var_os("CONCORD_FULL").is_some_and(|value| value == "1");
    if is_full { full } else { small }
}

/// Returns the seed of random tests: `CONCORD_SEED`, or 1 by default.
pub fn seed() -> u64 {
    let seed = env::var("CONCORD_SEED").ok();
    seed.map_or(1, |seed| seed.parse().expect("CONCORD_SEED is a number"))
}

/// Calls a function, and returns the peak number of bytes that it allocated.
pub type Meter = fn(&mut dyn FnMut()) -> u64;

/// Runs a parser on valid samples, their prefixes, and mutations with huge numbers, deep nesting and random damage.
pub struct Fuzzer {
    samples: Vec<Vec<u8>>,
    rounds: u64,
    meter: Option<Meter>,
}

impl Fuzzer {
    /// Returns a fuzzer for a parser that accepts `samples`.
    pub fn new(samples: impl IntoIterator<Item: AsRef<[u8]>>) -> Self {
        Fuzzer {
            samples: samples.into_iter().map(|it| it.as_ref().to_vec()).collect(),
            rounds: 1_000,
            meter: None,
        }
    }

    /// Sets the number of inputs per sample and kind of mutation in the full suite. The default suite has a tenth of
    /// them.
    #[must_use]
    pub fn rounds(self, rounds: u64) -> Self {
        Fuzzer { rounds, ..self }
    }

    /// Limits the memory for each input to 1 MiB plus 256 times its length.
    #[must_use]
    pub fn metered(self, meter: Meter) -> Self {
        let meter = Some(meter);
        Fuzzer { meter, ..self }
    }

    /// Runs `parse`, which returns whether it accepts the input.
    ///
    /// # Panics
    /// With the seed and the input, if `parse` panics, exceeds the memory limit or rejects a sample. Also if it
    /// rejects nothing.
    pub fn run(&self, mut parse: impl FnMut(&[u8]) -> bool) {
        self.fuzz(&mut parse);
    }

    /// Like [`Fuzzer::run`], for a parser of text.
    pub fn run_text(&self, mut parse: impl FnMut(&str) -> bool) {
        self.fuzz(&mut |bytes| parse(&String::from_utf8_lossy(bytes)));
    }

    fn fuzz(&self, parse: &mut dyn FnMut(&[u8]) -> bool) {
        let seed = seed();
        let rounds = sized(self.rounds.div_ceil(10), self.rounds);
        // An abort cannot be caught, so the seed is printed first.
        println!("CONCORD_SEED={seed}");
        let mut rejected = 0;
        for sample in &self.samples {
            let text = sample.escape_ascii();
            assert!(self.accepts(parse, sample), "the sample {text} is rejected");
            let mut check = |input: &[u8]| rejected += u64::from(!self.accepts(parse, input));
            let stride = sample.len() / rounds as usize + 1;
            for end in (0..sample.len()).step_by(stride) {
                check(&sample[..end]);
            }
            let mut mutator = Mutator::new(seed, sample);
            for input in mutator.nested(sample) {
                check(&input);
            }
            for round in 0..rounds {
                check(&mutator.damaged(sample));
                check(&mutator.inflated(sample));
                if round % 4 == 0 {
                    check(&mutator.arbitrary());
                }
            }
        }
        assert!(rejected > 0, "seed {seed}: no input is rejected");
    }

    fn accepts(&self, parse: &mut dyn FnMut(&[u8]) -> bool, input: &[u8]) -> bool {
        let mut result = None;
        let mut call = || result = catch_unwind(AssertUnwindSafe(|| parse(input))).ok();
        let peak = match self.meter {
            Some(meter) => meter(&mut call),
            None => {
                call();
                0
            }
        };
        let cause = match result {
            Some(is_accepted) if peak <= (1 << 20) + 256 * input.len() as u64 => {
                return is_accepted;
            }
            Some(_) => format!("{peak} bytes allocated"),
            None => "panic".to_owned(),
        };
        let start = input[..input.len().min(5_000)].escape_ascii();
        panic!("seed {}: {cause} on {} bytes: {start}", seed(), input.len());
    }
}
