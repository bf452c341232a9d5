//! Support code for the benches.
//!
//! Criterion reports absolute times, with the settings of [`groups`]. Ratios to baselines are measured separately, by
//! [`rounds`] for one thread and by [`pairs`] for two. A [`survey`] repeats them, and prints them as a table.

pub mod cpu;
pub mod groups;
pub mod pairs;
pub mod rounds;
pub mod survey;

use std::collections::BTreeMap;
use std::env;
use std::fmt;

/// The number of times that each ratio is measured.
pub const RUNS: usize = 3;

/// The nanoseconds per operation of each compared implementation, by name.
pub type Times = BTreeMap<&'static str, f64>;

/// Returns the median, or `None` if there are no numbers.
pub fn median(mut numbers: Vec<f64>) -> Option<f64> {
    numbers.sort_by(f64::total_cmp);
    let upper = *numbers.get(numbers.len() / 2)?;
    let lower = numbers[(numbers.len() - 1) / 2];
    Some((lower + upper) / 2.0)
}

/// The median of repeated measurements, and their range.
#[derive(Clone, Copy)]
pub struct Spread {
    median: f64,
    least: f64,
    greatest: f64,
}

impl Spread {
    /// Returns the spread, or `None` if there are no numbers.
    pub fn of(numbers: Vec<f64>) -> Option<Self> {
        Some(Self {
            least: numbers.iter().copied().reduce(f64::min)?,
            greatest: numbers.iter().copied().reduce(f64::max)?,
            median: median(numbers)?,
        })
    }
}

impl fmt::Display for Spread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            median,
            least,
            greatest,
        } = self;
        f.pad(&format!("{median:.2} ({least:.2} to {greatest:.2})"))
    }
}

/// Changes to the workspace root. Cargo starts a bench in its package, but a relative `CRITERION_HOME` or
/// `CARGO_TARGET_DIR` must name the same directory for all benches.
pub fn enter_workspace() {
    env::set_current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
        .expect("the workspace exists");
}

/// Returns whether the user has asked criterion to run the benchmarks without measuring them.
pub fn is_profiled() -> bool {
    env::args().any(|argument| argument == "--test" || argument.starts_with("--profile-time"))
}

/// The argument that Cargo passes to a real bench run, but not to a test run.
const BENCH: &str = "--bench";

/// Returns whether this is a real bench run, as opposed to a test run.
pub fn is_bench() -> bool {
    env::args().any(|argument| argument == BENCH)
}

/// Returns the user's arguments: name filters or criterion options.
pub fn arguments() -> Vec<String> {
    let arguments = env::args().skip(1);
    arguments.filter(|argument| argument != BENCH).collect()
}
