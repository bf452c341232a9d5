//! Random walks, for spaces that no search covers. They find violations of safety, and prove nothing.
//!
//! Walks are made in batches. Each depends on the seed, its number and what earlier batches covered, so the result is the
//! same for any number of threads.

mod coverage;
mod random_walk;
mod shrink;

use serde::Serialize;

use crate::checker::Checkable;
use crate::counterexample::format::{Counterexample, Origin};
use crate::engine::report::{FairKinds, Kind, PropertyVerdict, Reference, Run, Verdict};
use crate::engine::run::{Job, Outcome, expected};
use crate::model::plan::{CompiledProperties, Plan};
use crate::search::limits::{Clock, Limits, Observer, Progress, Stop};
use crate::search::pool::ThreadPool;
use coverage::Covered;
use random_walk::{Policy, RandomWalk};

/// Steps that the walks of a batch may take together, about.
const BATCH: usize = 1 << 14;

/// Which walks to make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Walks {
    pub seed: u64,
    /// How many, at most.
    pub count: u64,
    /// Most steps of one.
    pub depth: usize,
}

impl Walks {
    /// So many walks of at most `depth` steps.
    #[must_use]
    pub fn new(seed: u64, count: u64, depth: usize) -> Self {
        Walks { seed, count, depth }
    }
}

/// What walks gave.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Simulated {
    /// A run that is never complete. No step of a counterexample can be left out, unless a limit ended its shrinking.
    pub outcome: Outcome,
    pub coverage: Coverage,
}

/// What walks covered, beside the states and actions of their run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Coverage {
    /// Walks that were made.
    pub walks: u64,
    /// Different pairs of kinds of action that followed each other.
    pub pairs: usize,
    /// Whether the run counts all states that were visited: it stops counting at ten million.
    pub counts_all_states: bool,
}

/// Walks through `model` until an `always` is violated; of a variant, until all are that must be. Of the limits, threads,
/// timeout and interrupt apply.
pub fn simulate<M: Checkable>(
    model: &M,
    job: Job<'_>,
    walks: Walks,
    limits: &Limits,
    observer: &dyn Observer,
) -> Simulated {
    let (plan, clock, origin) = (Plan::new(model), Clock::start(limits), job.origin());
    let properties = plan.claims.iter().map(|claim| PropertyVerdict {
        name: claim.name.to_owned(),
        kind: claim.goal.kind(),
        fairness: FairKinds::of(&claim.goal, claim.fairness),
        verdict: Verdict::Unknown,
        expected: expected(claim.name, claim.goal.kind(), job),
        counterexample: None,
    });
    let mut simulation = Simulation {
        compiled: &plan.compiled,
        walks,
        clock: &clock,
        properties: properties.collect(),
        covered: Covered::new(plan.kinds.len()),
        violations: Vec::new(),
    };
    let stop = simulation.run(limits.threads, observer, &|policy, open| {
        random_walk::make(&plan, policy, walks.depth, open)
    });
    let mut counterexamples = Vec::new();
    for (claim, choices) in &simulation.violations {
        let path = shrink::shrink(&plan, *claim, choices, &clock);
        simulation.properties[*claim].counterexample = Some(Reference {
            length: path.actions.len(),
            file: None,
        });
        counterexamples.push(Counterexample::new(&plan, &origin, *claim, &path, None));
    }
    let coverage = simulation.covered.coverage();
    let run = simulation.into_run(&plan, &origin, limits.threads);
    let stop = stop.or_else(|| clock.stop());
    Simulated {
        outcome: Outcome {
            run,
            counterexamples,
            stop,
        },
        coverage,
    }
}

/// Makes a walk by a policy, and judges the predicates with these bits on the way.
type Make<'a> = &'a (dyn Fn(Policy<'_>, u64) -> RandomWalk + Sync);

struct Simulation<'a> {
    compiled: &'a CompiledProperties,
    walks: Walks,
    clock: &'a Clock<'a>,
    properties: Vec<PropertyVerdict>,
    covered: Covered,
    /// Claims, each with the [`RandomWalk::choices`] that violate it.
    violations: Vec<(usize, Vec<u32>)>,
}

impl Simulation<'_> {
    fn run(&mut self, threads: usize, observer: &dyn Observer, make: Make<'_>) -> Option<Stop> {
        let Walks { seed, count, depth } = self.walks;
        let batch = (BATCH / depth.max(1)).clamp(16, 256);
        let mut found = vec![None; self.properties.len()];
        ThreadPool::run(threads, observer, |pool, observer| {
            for first in (0..count).step_by(batch) {
                if let Some(stop) = self.clock.stop() {
                    return Some(stop);
                }
                let open = self.compiled.open(&found) & !self.compiled.live();
                let made = pool.share((first..count).take(batch).collect(), |number| {
                    make(Policy::new(seed, number, &self.covered), open)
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
        for (claim, property) in self.properties.iter_mut().enumerate() {
            let (None, Some(steps)) = (found[claim], walk.found[claim]) else {
                continue;
            };
            found[claim] = Some(steps);
            if property.kind == Kind::Always {
                property.verdict = Verdict::Violated;
                self.violations
                    .push((claim, walk.choices[..=steps as usize].to_vec()));
            } else {
                property.verdict = Verdict::Reached;
            }
        }
    }

    fn is_enough(&self) -> bool {
        let is_missing = |property: &PropertyVerdict| {
            let is_awaited =
                property.kind == Kind::Always && property.expected == Some(Verdict::Violated);
            is_awaited && property.verdict == Verdict::Unknown
        };
        !self.violations.is_empty() && !self.properties.iter().any(is_missing)
    }

    fn into_run<M: Checkable>(
        self,
        plan: &Plan<'_, M>,
        origin: &Origin<'_>,
        threads: usize,
    ) -> Run {
        let Covered {
            actions, longest, ..
        } = &self.covered;
        let seconds = self.clock.elapsed().as_secs_f64();
        Run {
            strategy: "simulation".to_owned(),
            depth: *longest,
            peak_bytes: self.clock.memory().look(),
            properties: self.properties,
            ..Run::counted(
                plan,
                origin,
                threads,
                self.covered.states(),
                actions,
                seconds,
            )
        }
    }
}
