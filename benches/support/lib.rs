//! Support code for the benches: CPU time as a measurement, and the measurement of performance goals.
//!
//! Criterion groups report absolute times. Goals are ratios and are measured separately, by [`rounds`] for one thread
//! and by [`pairs`] for two. The whole set of goals is measured [`RUNS`] times in sequence, and the median run decides.
//! A [`survey`] compares each operation of a plain type with its fastest baseline.

pub mod cpu;
pub mod groups;
pub mod memory;
pub mod pairs;
pub mod rounds;
pub mod survey;

use std::collections::BTreeMap;
use std::env;
use std::fmt;
use std::time::Duration;

use concord_goals::{self as goals, Bound, Goal, Run, Samples, Spread};

use cpu::CpuTime;

/// The number of times that each goal is measured.
pub const RUNS: usize = 3;

/// The measurements of the implementations that a group compares, by name.
pub type Group = BTreeMap<&'static str, Measured>;

/// The measurement of one implementation.
pub struct Measured {
    /// The median nanoseconds per operation, or `None` if too few samples were valid.
    pub median: Option<f64>,
    /// The sample counts, for measurements whose samples can be invalid.
    pub samples: Option<Samples>,
}

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.median {
            Some(median) => write!(f, "{median:.2} ns"),
            None => write!(f, "not valid"),
        }
    }
}

/// The goals of one bench, with their measurements so far.
#[derive(Default)]
pub struct Goals(Vec<Goal>);

/// Changes to the workspace root. Cargo starts a bench in its package, but a relative `CRITERION_HOME` or
/// `CARGO_TARGET_DIR` must name the same directory here as in `concord-reports`.
pub fn enter_workspace() {
    env::set_current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
        .expect("the workspace exists");
}

/// Runs `measure`, which records each goal once, [`RUNS`] times, and saves the results of `bench` for `concord-reports`.
///
/// Does nothing unless this run [measures the goals](measures_goals).
pub fn measure(bench: &str, measure: impl Fn(&mut Goals)) {
    if measures_goals() {
        repeat(bench, measure).save(bench);
    }
}

/// Returns whether this is a real bench run with no arguments or with `goals`. Criterion options mean that the user is
/// comparing with a saved baseline, and the goals would add minutes.
pub fn measures_goals() -> bool {
    is_bench() && arguments().iter().all(|argument| argument == "goals")
}

/// Returns whether the user has asked criterion to run the benchmarks without measuring them.
pub fn is_profiled() -> bool {
    env::args().any(|argument| argument == "--test" || argument.starts_with("--profile-time"))
}

/// Runs `measure` repeatedly, and returns the goals without saving them.
pub fn repeat(bench: &str, measure: impl Fn(&mut Goals)) -> Goals {
    let mut goals = Goals::default();
    for run in 1..=RUNS {
        println!("\ngoals of {bench}, run {run} of {RUNS}");
        measure(&mut goals);
    }
    println!("\nmedians of {bench}, with their ranges");
    for goal in &goals.0 {
        let Goal { id, what, peer, .. } = goal;
        match Spread::of(goal.runs.iter().filter_map(|run| run.ratio).collect()) {
            Some(ratios) => print!("{id:4} {what} / {peer}: {ratios}; "),
            None => print!("{id:4} {what} / {peer}: "),
        }
        println!("{}: {}", goal.bound, goal.verdict());
    }
    goals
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

fn thread_time() -> Duration {
    CpuTime::Thread.now()
}

impl Goals {
    /// Records a goal that compares the first named implementation of a group with the second.
    pub fn record(
        &mut self,
        id: &str,
        what: &str,
        bound: Bound,
        [concord, peer]: [&str; 2],
        group: &Group,
    ) {
        let both = [concord, peer].map(|name| &group[name]);
        println!("{id:4} {what}: {} / {peer}: {}", both[0], both[1]);
        let ratio = match both.map(|measured| measured.median) {
            [Some(concord), Some(peer)] => Some(bound.ratio(concord, peer)),
            _ => None,
        };
        let samples = both.iter().filter_map(|measured| measured.samples);
        let samples = samples.min_by_key(|samples| samples.kept);
        self.push(id, what, bound, peer, Run { ratio, samples });
    }

    /// Records a ratio that was measured by other means.
    pub fn push(&mut self, id: &str, what: &str, bound: Bound, peer: &str, run: Run) {
        println!("     {run}; {bound}");
        self.add(id, what, bound, peer, run);
    }

    fn save(&self, bench: &str) {
        enter_workspace();
        goals::save(&goals::directory(), bench, &self.0).expect("the target directory is writable");
    }

    fn add(&mut self, id: &str, what: &str, bound: Bound, peer: &str, run: Run) {
        let is_same = |goal: &&mut Goal| (&*goal.id, &*goal.what, &*goal.peer) == (id, what, peer);
        match self.0.iter_mut().find(is_same) {
            Some(goal) => goal.runs.push(run),
            None => self.0.push(Goal {
                id: id.into(),
                what: what.into(),
                peer: peer.into(),
                bound,
                runs: vec![run],
            }),
        }
    }
}
