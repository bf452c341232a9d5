//! Random walks, for state spaces too large to search. They find safety violations, but prove nothing.
//!
//! Walks run in batches. Each walk depends only on the seed, its index and the coverage of earlier batches, so the
//! result is independent of the number of threads.

mod coverage;
mod random_walk;
pub(crate) mod shrink;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use serde::Serialize;

use super::findings::{Finding, Findings, Job, Outcome};
use super::report::Run;
use super::run::DIVERGED;
use super::vacuity;
use crate::model::{Description, Kind, Verdict};
use crate::search::backend::{Backend, SearchError};
use crate::search::diagnostics::Diagnosis;
use crate::search::limits::{Clock, Limits, Observer, Progress, Stop};
use crate::search::pool::ThreadPool;
use coverage::WalkCoverage;
use random_walk::{Policy, RandomWalk};

/// The approximate maximum number of steps in one batch of walks.
const BATCH: usize = 1 << 14;

/// The seed, number and length of a simulation's random walks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Walks {
    pub seed: u64,
    /// The maximum number of walks.
    pub count: u64,
    /// The maximum number of steps per walk.
    pub depth: usize,
}

impl Walks {
    /// Creates the parameters for `count` walks of at most `depth` steps.
    #[must_use]
    pub fn new(seed: u64, count: u64, depth: usize) -> Self {
        Walks { seed, count, depth }
    }
}

/// The result of a simulation.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Simulated {
    /// The simulation's report and counterexamples. The run is never marked complete. Counterexamples are shrunk until
    /// no single step can be removed, unless a limit is reached.
    pub outcome: Outcome,
    pub coverage: Coverage,
}

/// The coverage of a simulation, in addition to the state and action counts of its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Coverage {
    /// The number of walks taken.
    pub walks: u64,
    /// The number of distinct pairs of consecutive action kinds.
    pub pairs: usize,
    /// Whether the run's state count includes all visited states. Counting stops at ten million.
    pub counts_all_states: bool,
}

/// Runs random walks on a model, and returns their verdicts and coverage; see [`crate::checker::simulate`].
pub(crate) fn simulate(
    model: &Description<'_>,
    job: Job<'_>,
    walks: Walks,
    limits: &Limits,
    observer: &dyn Observer,
) -> Simulated {
    let run = || make_walks(model, job, walks, limits, observer);
    catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|panic| {
        let error = SearchError::of_panic(&*panic).unwrap_or_else(|| resume_unwind(panic));
        Simulated {
            outcome: Findings::invalid(model, job, &error).outcome(model, job, observer),
            coverage: WalkCoverage::new(0).coverage(),
        }
    })
}

/// Runs the random walks of a simulation. Unwinds if the model is invalid.
fn make_walks(
    model: &Description<'_>,
    job: Job<'_>,
    walks: Walks,
    limits: &Limits,
    observer: &dyn Observer,
) -> Simulated {
    vacuity::validate(model, job);
    let model = &model.with(|options| options.symmetry = false);
    let clock = &Clock::start(limits);
    let mut simulation = Simulation {
        model,
        job,
        walks,
        clock,
        covered: WalkCoverage::new(model.compiled.kinds),
        deciding: vec![None; model.properties.len()],
    };
    let stop = simulation.run(limits.threads, observer);
    let properties = (0..model.properties.len()).filter_map(|index| simulation.finding(index));
    let (properties, covered) = (properties.collect(), &simulation.covered);
    let (origin, seconds) = (job.origin(), clock.elapsed().as_secs_f64());
    let (states, actions) = (covered.states(), &covered.actions);
    let run = Run {
        strategy: "simulation".to_owned(),
        depth: covered.longest,
        peak_bytes: clock.memory().look(),
        ..Run::counted(model, &origin, limits.threads, states, actions, seconds)
    };
    let findings = Findings {
        run,
        stop: stop.or_else(|| clock.stop()),
        notices: Vec::new(),
        assurance: None,
        properties,
    };
    let findings =
        Diagnosis::of([model]).apply(model, job, findings, limits, observer, &Backend::Memory);
    let findings = findings.expect("there is no other process to lose");
    Simulated {
        outcome: findings.outcome(model, job, observer),
        coverage: covered.coverage(),
    }
}

struct Simulation<'a> {
    model: &'a Description<'a>,
    job: Job<'a>,
    walks: Walks,
    clock: &'a Clock<'a>,
    covered: WalkCoverage,
    /// For each property, the [`RandomWalk::choices`] of the first walk that decided it, up to the deciding state.
    deciding: Vec<Option<Vec<u32>>>,
}

impl Simulation<'_> {
    fn run(&mut self, threads: usize, observer: &dyn Observer) -> Option<Stop> {
        let Walks { seed, count, depth } = self.walks;
        let batch = (BATCH / depth.max(1)).clamp(16, 256);
        let mut found = vec![None; self.deciding.len()];
        ThreadPool::run(threads, observer, |pool, observer| {
            for first in (0..count).step_by(batch) {
                if let Some(stop) = self.clock.stop() {
                    return Some(stop);
                }
                let open = self.model.compiled.open(&found) & !self.model.compiled.live();
                let made = pool.share((first..count).take(batch).collect(), |number| {
                    let policy = Policy::new(seed, number, &self.covered);
                    random_walk::make(self.model, policy, depth, open, self.clock)
                });
                for walk in made {
                    self.take(&walk, &mut found);
                    if self.is_enough() {
                        return None;
                    }
                }
                observer.progress(&Progress {
                    states: self.covered.states(),
                    transitions: self.covered.actions.iter().sum(),
                    depth: self.covered.longest,
                    queue: (count - self.covered.coverage().walks) as usize,
                    elapsed: self.clock.elapsed(),
                });
            }
            None
        })
    }

    fn take(&mut self, walk: &RandomWalk, found: &mut [Option<u32>]) {
        self.covered.add(walk);
        for (index, found) in found.iter_mut().enumerate() {
            if let (None, Some(steps)) = (*found, walk.found[index]) {
                *found = Some(steps);
                self.deciding[index] = Some(walk.choices[..=steps as usize].to_vec());
            }
        }
    }

    /// Returns whether the simulation can stop: some invariant is violated, and so is each one that is expected to be.
    fn is_enough(&self) -> bool {
        let properties = self.model.properties.iter().zip(&self.deciding);
        let mut invariants = properties.filter(|(property, _)| property.kind == Kind::Always);
        let is_awaited = |property| self.job.expected(property) == Some(Verdict::Violated);
        invariants.clone().any(|(_, walk)| walk.is_some())
            && invariants.all(|(property, walk)| walk.is_some() || !is_awaited(property))
    }

    /// Returns the simulation's result for a property, or `None` for the built-in panic invariant if it is not
    /// violated.
    fn finding(&self, index: usize) -> Option<Finding> {
        let (model, property) = (&self.model.with(|_| ()), self.model.properties[index]);
        let finding = |verdict| Finding::new(property, verdict);
        Some(match &self.deciding[index] {
            None if model.guard == Some(index) => return None,
            None => finding(Verdict::Unknown),
            Some(_) if property.kind == Kind::Sometimes => finding(Verdict::Reached),
            Some(choices) => match shrink::shrink(model, index, choices, self.clock) {
                Some(path) => {
                    finding(Verdict::Violated).with_path(model, Some(path.completed(model, index)))
                }
                None => finding(Verdict::Violated).because(DIVERGED),
            },
        })
    }
}
