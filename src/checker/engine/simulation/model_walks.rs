//! Random walks through the states of any model. They check only safety.
//!
//! Walks run in batches. Each walk depends only on the seed, its index and the coverage of earlier batches, so the
//! result is independent of the number of threads.

use concord_search::diagnostics::Diagnosis;
use concord_search::limits::{Clock, Observer, Progress, Stop};
use concord_search::model::{Description, Kind, Verdict};
use concord_search::pool::ThreadPool;

use super::coverage::WalkCoverage;
use super::random_walk::{self, Policy, RandomWalk};
use super::{Simulation, Walks, shrink};
use crate::engine::diagnostics::apply_diagnosis;
use crate::engine::findings::{Finding, Findings, Job};
use crate::engine::report::Strategy;
use crate::engine::run::DIVERGED;

/// The approximate maximum number of steps in one batch of walks.
const BATCH: usize = 1 << 14;

/// Runs the walks. Unwinds if the model is invalid.
pub(super) fn run(simulation: &Simulation<'_>, model: &Description<'_>) -> Findings {
    let plan = simulation.plan;
    let model = &model.with(|options| options.symmetry = false);
    let clock = &simulation.clock();
    let mut walks = ModelWalks {
        model,
        job: plan.search.job,
        walks: plan.walks,
        clock,
        covered: WalkCoverage::new(model.compiled.kinds),
        deciding: vec![None; model.properties.len()],
    };
    let stop = walks.run(plan.search.limits.threads, plan.search.observer);
    let properties = (0..model.properties.len()).filter_map(|index| walks.finding(index));
    let properties = properties.collect();
    let covered = &walks.covered;
    let findings = Findings {
        stop: stop.or_else(|| clock.stop()),
        properties,
        ..simulation.findings(model, covered, &covered.actions, clock)
    };
    let findings = apply_diagnosis(Diagnosis::of([model]), model, plan, findings);
    findings.expect("there is no other process to lose")
}

struct ModelWalks<'a> {
    model: &'a Description<'a>,
    job: Job<'a>,
    walks: Walks,
    clock: &'a Clock<'a>,
    covered: WalkCoverage,
    /// For each property, the [`RandomWalk::choices`] of the first walk that decided it, up to the deciding state.
    deciding: Vec<Option<Vec<u32>>>,
}

impl ModelWalks<'_> {
    fn run(&mut self, threads: usize, observer: &dyn Observer) -> Option<Stop> {
        let Walks {
            seed, count, depth, ..
        } = self.walks;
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
        self.covered.add(&walk.states, &walk.kinds);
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
        !self.walks.keeps_going
            && invariants.clone().any(|(_, walk)| walk.is_some())
            && invariants.all(|(property, walk)| walk.is_some() || !is_awaited(property))
    }

    /// Returns the simulation's result for a property, or `None` for the built-in panic invariant if it is not
    /// violated.
    fn finding(&self, index: usize) -> Option<Finding> {
        let (model, property) = (&self.model.with(|_| ()), self.model.properties[index]);
        let finding = |verdict| Finding::new(property, verdict).by(Strategy::Simulation);
        Some(match &self.deciding[index] {
            None if model.guard == Some(index) => return None,
            None if property.kind.is_liveness() => Finding::new(property, Verdict::Unknown),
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
