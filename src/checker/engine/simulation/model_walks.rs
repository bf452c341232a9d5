//! Random walks through the states of any model. If it has liveness properties, each walk ends with fair steps.
//!
//! Walks run in batches. Each walk depends only on the seed, its index and the coverage of earlier batches, so the
//! result is independent of the number of threads.

use concord_search::diagnostics::Diagnosis;
use concord_search::invalid::refuse;
use concord_search::limits::{Clock, Observer, Progress, Stop};
use concord_search::model::{Description, Kind, PropertyInfo, Verdict};
use concord_search::omission::Omission;
use concord_search::pool::ThreadPool;
use concord_search::properties::Expectation;
use concord_search::sampling::Sampling;
use concord_search::walk::{Policy, WalkCoverage};

use super::random_walk::{RandomWalk, Walker};
use super::shrink::Shrinker;
use super::{Simulation, Walks, settle};
use crate::engine::diagnostics::apply_diagnosis;
use crate::engine::findings::{Finding, Findings, Job};
use crate::engine::report::{Frequency, Strategy};
use crate::engine::run::DIVERGED;
use crate::engine::vacuity;

/// The approximate maximum number of steps in one batch of walks.
const BATCH: usize = 1 << 14;

/// Runs the walks. Unwinds if the model is invalid.
pub(super) fn run(simulation: &Simulation<'_>, model: &Description<'_>) -> Findings {
    let plan = simulation.plan;
    let model = &model.with(|options| options.symmetry = false);
    let clock = &simulation.clock();
    // Live replicas check their own liveness properties, know which timers can fire, and report the extent of their own walks.
    let live = model.schema().live_simulator();
    let is_alone = live.is_none();
    let mut goals = model.properties.iter().filter(|it| it.kind.is_liveness());
    let lacks = |goal: &PropertyInfo| live.is_some_and(|it| !it.checks(goal.doc.name));
    let settles = model.has_liveness && (is_alone || goals.any(lacks));
    let mut walks = ModelWalks {
        model,
        job: plan.search.job,
        walks: plan.walks,
        settle_steps: settles.then(|| settle::max_steps(plan.walks.depth)),
        max_states: plan
            .search
            .limits
            .max_states
            .filter(|_| plan.walks.is_sample),
        undecided: 0,
        triggered: 0,
        clock,
        covered: WalkCoverage::new(model.compiled.kinds),
        deciding: vec![None; model.properties.len()],
        needed: vec![0; model.properties.len()],
        decided_by: vec![0; model.properties.len()],
    };
    let stop = walks.run(plan.search.limits.threads, plan.search.observer);
    let properties = (0..model.properties.len()).filter_map(|index| walks.finding(index));
    let properties = properties.collect();
    let covered = &walks.covered;
    let stop = stop.or_else(|| clock.stop());
    let mut findings = simulation.findings(model, covered, &covered.actions, clock);
    findings.properties = properties;
    findings.run.stop = stop;
    findings.run.sampled = (settles || plan.walks.is_sample && is_alone).then(|| walks.sampling());
    if findings.run.sampled.is_some() && !walks.is_enough() {
        findings.run.omissions = walks.omissions();
    }
    let findings = apply_diagnosis(Diagnosis::of([model]), model, plan, findings);
    findings.expect("there is no other process to lose")
}

struct ModelWalks<'a> {
    model: &'a Description<'a>,
    job: Job<'a>,
    walks: Walks,
    /// The maximum number of fair steps of a walk, if liveness is checked.
    settle_steps: Option<usize>,
    max_states: Option<usize>,
    /// The number of walks that have not settled.
    undecided: u64,
    /// The bits of the triggers of `leads_to` properties that have held in some state.
    triggered: u64,
    clock: &'a Clock<'a>,
    covered: WalkCoverage,
    /// For each property, the [`RandomWalk::choices`] of the first walk that decided it, up to the deciding state.
    deciding: Vec<Option<Vec<u32>>>,
    /// For each decided property, the number of walks up to that one.
    needed: Vec<u64>,
    /// For each property, the number of walks that have decided it.
    decided_by: Vec<u64>,
}

impl ModelWalks<'_> {
    fn run(&mut self, threads: usize, observer: &dyn Observer) -> Option<Stop> {
        let Walks {
            seed, count, depth, ..
        } = self.walks;
        let batch = (BATCH / depth.max(1)).clamp(16, 256);
        let mut found = vec![None; self.deciding.len()];
        let initial = &self.model.initial();
        let weights = self.weights();
        // Every walk evaluates the witnesses, so that the report can say how often each is reached.
        let claims = self
            .model
            .properties
            .iter()
            .zip(&self.model.compiled.claims);
        let witnesses = claims.filter(|(property, _)| property.kind == Kind::Sometimes);
        let witnesses = witnesses.fold(0, |mask, (_, claim)| mask | claim.mask());
        ThreadPool::run(threads, observer, |pool, observer| {
            for first in (0..count).step_by(batch) {
                if let Some(stop) = self.clock.stop() {
                    return Some(stop);
                }
                let open =
                    self.model.compiled.open(&found) & !self.model.compiled.live() | witnesses;
                let walker = Walker {
                    model: self.model,
                    initial,
                    depth,
                    settle_steps: self.settle_steps,
                    open,
                    triggers: self.untriggered().map(|(_, bit)| bit).sum(),
                    clock: self.clock,
                };
                let made = pool.share((first..count).take(batch).collect(), |number| {
                    let mut policy = Policy::new(seed, number, &self.covered);
                    if let Some(weights) = &weights {
                        policy.set_weights(weights);
                    }
                    walker.walk(policy)
                });
                for walk in made {
                    self.take(&walk, &mut found);
                    if self.is_enough() {
                        return None;
                    }
                    if self
                        .max_states
                        .is_some_and(|max| self.covered.states() >= max)
                    {
                        return Some(Stop::States);
                    }
                }
                observer.progress(&Progress {
                    states: self.covered.states(),
                    transitions: self.covered.actions.iter().sum(),
                    depth: self.covered.longest,
                    queue: (count - self.covered.walks) as usize,
                    elapsed: self.clock.elapsed(),
                    restarts: 0,
                });
            }
            None
        })
    }

    /// Returns the weight of each action kind, if the user has given any.
    fn weights(&self) -> Option<Vec<u32>> {
        let mut weights = vec![1; self.model.compiled.kinds];
        for (name, weight) in self.walks.weights? {
            match self.model.kinds.position(name) {
                Some(kind) => weights[usize::from(kind)] = *weight,
                // The current bounds may rule out a kind.
                None if self
                    .model
                    .model
                    .declared()
                    .is_some_and(|model| model.knows(name)) => {}
                None => refuse(format_args!(
                    "`{name}` has a weight, but is not a declared action kind"
                )),
            }
        }
        Some(weights)
    }

    fn sampling(&self) -> Sampling {
        let mut sampling = Sampling::with_seed(self.walks.seed);
        sampling.walks = self.covered.walks;
        sampling.steps = self.covered.actions.iter().sum();
        sampling.settle_steps = self.settle_steps.unwrap_or(0);
        sampling.undecided = self.undecided;
        sampling
    }

    /// Returns the omissions of walks that no violation has ended early.
    fn omissions(&self) -> Vec<Omission> {
        let untriggered = self.untriggered().map(|(name, _)| name);
        let mut omissions = Vec::from_iter(untriggered.map(vacuity::untriggered));
        let has_settled = self.undecided < self.covered.walks;
        for (property, walk) in self.model.properties.iter().zip(&self.deciding) {
            if property.kind.is_liveness() && walk.is_none() && !has_settled {
                omissions.push(vacuity::undecided(property.doc.name, None));
            }
        }
        omissions
    }

    /// Returns the name of each checked `leads_to` property that no walk has triggered, with the mask of its trigger.
    fn untriggered(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let properties = self
            .model
            .properties
            .iter()
            .zip(&self.model.compiled.claims);
        let triggers = properties.filter_map(|(property, claim)| match claim {
            Expectation::LeadsTo(Some(bit), _) => Some((property.doc.name, 1 << bit)),
            _ => None,
        });
        triggers.filter(|(_, mask)| self.settle_steps.is_some() && self.triggered & mask == 0)
    }

    fn take(&mut self, walk: &RandomWalk, found: &mut [Option<u32>]) {
        self.triggered |= walk.triggered;
        // A walk that a timeout has cut short says nothing about whether the system settles.
        if !walk.is_undecided || self.clock.stop().is_none() {
            self.covered.add(&walk.states, &walk.kinds);
            self.undecided += u64::from(walk.is_undecided);
            for (count, found) in self.decided_by.iter_mut().zip(&walk.found) {
                *count += u64::from(found.is_some());
            }
        }
        for (index, found) in found.iter_mut().enumerate() {
            if let (None, Some(steps)) = (*found, walk.found[index]) {
                *found = Some(steps);
                self.needed[index] = self.covered.walks;
                self.deciding[index] = Some(walk.choices[..=steps as usize].to_vec());
            }
        }
    }

    /// Returns whether the simulation can stop: some property is violated, and so is each one that is expected to be.
    fn is_enough(&self) -> bool {
        let properties = self.model.properties.iter().zip(&self.deciding);
        let mut checked = properties.filter(|(property, _)| {
            property.kind == Kind::Always
                || property.kind.is_liveness() && self.settle_steps.is_some()
        });
        let is_awaited = |property| self.job.expected(property) == Some(Verdict::Violated);
        !self.walks.keeps_going
            && checked.clone().any(|(_, walk)| walk.is_some())
            && checked.all(|(property, walk)| walk.is_some() || !is_awaited(property))
    }

    /// Returns the simulation's result for a property, or `None` for the built-in panic invariant if it is not
    /// violated.
    fn finding(&self, index: usize) -> Option<Finding> {
        let (model, property) = (&self.model.with(|_| ()), self.model.properties[index]);
        let finding = |verdict| Finding {
            walks: (property.kind == Kind::Sometimes).then_some(Frequency {
                reached: self.decided_by[index],
                total: self.covered.walks,
            }),
            ..Finding::new(property, verdict).by(Strategy::Simulation)
        };
        let is_decided = self.settle_steps.is_some() && self.undecided < self.covered.walks;
        let shrinker = Shrinker {
            model,
            property: index,
            settle_steps: self.settle_steps.unwrap_or(0),
            clock: self.clock,
        };
        Some(match &self.deciding[index] {
            None if model.guard == Some(index) => return None,
            None if property.kind.is_liveness() && !is_decided => {
                Finding::new(property, Verdict::Unknown)
            }
            None => finding(Verdict::Unknown),
            Some(_) if property.kind == Kind::Sometimes => finding(Verdict::Reached),
            Some(choices) => match shrinker.shrink(choices) {
                Some(found) => Finding {
                    cycle_start: found.cycle_start,
                    discovery: Some(self.walks.discovery(self.needed[index])),
                    ..finding(Verdict::Violated)
                        .with_path(model, Some(found.path.completed(model, index)))
                },
                None => finding(Verdict::Violated).because(DIVERGED),
            },
        })
    }
}
