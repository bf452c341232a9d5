//! Runs a CRDT check: exhaustive searches with an increasing number of operations, then random walks.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use super::action::Kind;
use super::bounds::Bounds;
use super::model::ConvergenceModel;
use super::properties::COMPARED;
use super::report::{Exhaustive, Outcome, Report, Sampled};
use super::violation::Violation;
use crate::engine::findings::{self, Job};
use crate::engine::run::Search;
use crate::engine::simulation::{Walks, simulate};
use crate::model::{Description, Verdict};
use crate::readable::counted;
use crate::search::assurance::Assurance;
use crate::search::invalid::catch_mistake;
use crate::search::limits::{Limits, Notice, Observer, Progress, Stop};

pub(super) const DEFAULT_TIME: Duration = Duration::from_secs(10);
const DEFAULT_MEMORY: usize = 4 << 30;
const DEFAULT_WALKS: u64 = 10_000;
/// The share of the time budget that searches may take. Walks get the rest.
const SEARCH_SHARE: f64 = 0.7;
/// The minimum number of operations that a search must cover to pass, so that two operations can be concurrent.
const MIN_OPERATIONS: usize = 2;

/// The number of random walks per batch. The timeout is checked only between batches, so it never interrupts shrinking.
const BATCH: u64 = 32;
/// The maximum number of operations per walk, for successive batches. Short walks matter because a later operation can
/// hide a divergence.
const WALK_OPERATIONS: [usize; 4] = [6, 10, 16, usize::MAX];
/// The minimum budget of each enabled sync mechanism in a walk, so that replicas reach the same set of operations.
const WALK_SYNCS: usize = 6;

/// The settings of a run other than the model's bounds: limits, random walks and their seed.
#[derive(Clone, Default)]
pub(super) struct Plan {
    /// The number of operations to search up to, or `None` to increase it until the time budget is spent.
    pub(super) operations: Option<usize>,
    pub(super) limits: Limits,
    pub(super) walks: Option<u64>,
    pub(super) seed: u64,
    pub(super) is_strict: bool,
}

pub(super) fn run(model: &ConvergenceModel, plan: &Plan) -> Report {
    let mut limits = plan.limits.clone();
    if plan.operations.is_none() {
        limits.timeout.get_or_insert(DEFAULT_TIME);
        let memory = || Limits::default_memory(DEFAULT_MEMORY);
        limits.memory.get_or_insert_with(memory);
    }
    let mut run = Run {
        model,
        plan,
        limits,
        started: Instant::now(),
        exhaustive: None,
        sampled: None,
        restrictions: Vec::new(),
        warnings: Vec::new(),
    };
    let result = catch_mistake(|| run.run());
    let result = result.unwrap_or_else(|error| Err(Outcome::Error(error.to_string())));
    Report {
        name: model.name.clone(),
        bounds: model.bounds,
        exhaustive: run.exhaustive,
        sampled: run.sampled,
        restrictions: run.restrictions,
        warnings: run.warnings,
        outcome: result.err().unwrap_or(Outcome::Holds),
    }
}

struct Run<'a> {
    model: &'a ConvergenceModel,
    plan: &'a Plan,
    limits: Limits,
    started: Instant,
    exhaustive: Option<Exhaustive>,
    sampled: Option<Sampled>,
    restrictions: Vec<String>,
    warnings: Vec<String>,
}

impl Run<'_> {
    fn run(&mut self) -> Result<(), Outcome> {
        self.model.validate().map_err(Outcome::Error)?;
        let doubt = self.deepen()?;
        self.walk()?;
        let is_denied = self.plan.is_strict && !self.warnings.is_empty();
        let doubt = doubt.or_else(|| is_denied.then(|| "a strict check has warnings".to_owned()));
        doubt.map_or(Ok(()), |why| Err(Outcome::Inconclusive(why)))
    }

    /// Returns the time until this share of the timeout has passed.
    fn remaining(&self, share: f64) -> Option<Duration> {
        let timeout = self.limits.timeout?;
        let deadline = Duration::try_from_secs_f64(timeout.as_secs_f64() * share);
        Some(deadline.ok()?.saturating_sub(self.started.elapsed()))
    }

    /// Runs searches with 1, 2, ... operations. Returns the reason if the result is inconclusive, and fails with a
    /// violation or an error.
    fn deepen(&mut self) -> Result<Option<String>, Outcome> {
        let max = (self.plan.operations).unwrap_or(self.model.bounds.max_operations());
        let required = self.plan.operations.unwrap_or(MIN_OPERATIONS);
        let (mut is_compared, mut estimate) = (false, 0.0);
        for operations in max.min(1)..=max {
            let is_required = operations <= required;
            let timeout = self.remaining(if is_required { 1.0 } else { SEARCH_SHARE });
            if !is_required && timeout.is_some_and(|time| time.as_secs_f64() < estimate) {
                break;
            }
            let before = self.model.reactions();
            let limits = self.limits.clone();
            let bounds = Bounds {
                operations,
                ..self.model.bounds
            };
            let (outcome, assurance) = self.check(bounds, |model, job, observer| {
                let limits = Limits { timeout, ..limits };
                let mut search = Search::new(job, &limits, observer);
                search.stops_at_once = true;
                search.outcome_in_memory(model)
            })?;
            match outcome.stop {
                Some(stop) if is_required => return Ok(Some(stopped(stop, operations))),
                Some(_) => break,
                None => assert!(
                    outcome.run.complete,
                    "only a limit or a violation ends a search"
                ),
            }
            let (states, properties) = (outcome.run.states, &outcome.run.properties);
            is_compared =
                (properties.iter()).any(|p| p.name == COMPARED && p.verdict == Verdict::Reached);
            if let Some(assurance) = assurance {
                self.restrictions = assurance.restrictions;
                self.warnings = assurance.warnings;
            }
            let growth = states as f64 / self.exhaustive.map_or(1, |last| last.states) as f64;
            // Half the expected time: a search that may just finish is worth starting.
            estimate = outcome.run.seconds * growth / 2.0;
            self.exhaustive = Some(Exhaustive {
                operations,
                states,
                reactions: self.model.reactions() - before,
            });
        }
        Ok((!is_compared).then(|| nothing_compared(&self.model.bounds)))
    }

    fn walk(&mut self) -> Result<(), Outcome> {
        let default = self.plan.operations.map_or(DEFAULT_WALKS, |_| 0);
        let (count, seed) = (self.plan.walks.unwrap_or(default), self.plan.seed);
        let limits = Limits {
            threads: self.limits.threads,
            ..Limits::default()
        };
        for (batch, operations) in (0..count.div_ceil(BATCH)).zip(WALK_OPERATIONS.iter().cycle()) {
            let (made, longest) = self.sampled.map_or((0, 0), |it| (it.walks, it.operations));
            if self.remaining(1.0).is_some_and(|time| time.is_zero()) {
                // Without `operations`, the timeout is a budget that the walks are meant to use up.
                if self.plan.operations.is_some() {
                    self.warnings.push(format!(
                        "the timeout ended the walks after {made} of {count}"
                    ));
                }
                break;
            }
            let bounds = walk_bounds(self.model.bounds, *operations);
            let size = BATCH.min(count - made);
            self.sampled = Some(Sampled {
                walks: made + size,
                operations: longest.max(bounds.operations),
                seed,
            });
            let sends = Kind::ALL.iter().filter(|kind| **kind != Kind::Receive);
            let depth = sends.map(|kind| kind.budget(&bounds)).sum::<usize>() * bounds.replicas;
            let walks = Walks::new(seed ^ batch.rotate_left(32), size, depth);
            self.check(bounds, |model, job, observer| {
                simulate(model, job, walks, &limits, observer).outcome
            })?;
        }
        Ok(())
    }

    /// Runs the engine on the model with these bounds. Fails with a violation or an error.
    fn check(
        &self,
        bounds: Bounds,
        engine: impl FnOnce(&Description<'_>, Job<'_>, &dyn Observer) -> findings::Outcome,
    ) -> Result<(findings::Outcome, Option<Assurance>), Outcome> {
        let model = ConvergenceModel {
            bounds,
            ..self.model.clone()
        };
        let description = describe(&model);
        let recorder = Recorder::default();
        let job = Job {
            model: &model.name,
            variant: None,
        };
        let outcome = engine(&description, job, &recorder);
        if let Some(why) = recorder.error.take() {
            return Err(Outcome::Error(why));
        }
        let shortest = outcome.counterexamples.iter();
        let Some(found) = shortest.min_by_key(|found| found.steps.len()) else {
            return Ok((outcome, recorder.assurance.take()));
        };
        Err(match Violation::new(&model, &description, found.clone()) {
            Some(violation) => Outcome::Violated(violation),
            None => {
                let steps = Vec::from_iter(found.steps.iter().map(|step| &*step.text));
                Outcome::Error(format!("the check failed at: {}", steps.join(", ")))
            }
        })
    }
}

pub(super) fn describe(model: &ConvergenceModel) -> Description<'static> {
    let (model, options) = model.clone().check().erase();
    Description::new(model, options)
}

pub(super) fn nothing_compared(bounds: &Bounds) -> String {
    let remedy = match (bounds.replicas, bounds.has_sync_callback()) {
        (1, _) => "use at least 2 replicas",
        (_, true) => "`ops` must offer an operation, and the bounds must allow a sync",
        (_, false) => {
            "`ops` must offer an operation, and either `apply` must return a message that is delivered, or \
             `merges`, `deltas`, `requests` or `sessions` must be set"
        }
    };
    format!("no two replicas were compared after an exchange; {remedy}")
}

fn walk_bounds(bounds: Bounds, operations: usize) -> Bounds {
    let raise = |budget: Option<usize>| budget.map(|n| if n > 0 { n.max(WALK_SYNCS) } else { 0 });
    Bounds {
        operations: operations.min(bounds.max_operations()),
        merges: raise(bounds.merges),
        deltas: raise(bounds.deltas),
        requests: raise(bounds.requests),
        sessions: raise(bounds.sessions),
        ..bounds
    }
}

fn stopped(stop: Stop, operations: usize) -> String {
    let limit = match stop {
        Stop::States => "the state limit",
        Stop::Time => "the timeout",
        Stop::Memory => "the memory limit",
        Stop::Interrupt => "an interrupt",
    };
    let operations = counted(operations, "operation");
    format!("{limit} ended the search with {operations}")
}

/// An observer that keeps the first error that the engine reports about the model, and the assurance of the search.
#[derive(Default)]
struct Recorder {
    error: RefCell<Option<String>>,
    assurance: RefCell<Option<Assurance>>,
}

impl Observer for Recorder {
    fn progress(&self, _: &Progress) {}

    fn finished(&self, assurance: &Assurance) {
        self.assurance.replace(Some(assurance.clone()));
    }

    fn notice(&self, notice: &Notice) {
        if let Notice::Invalid(why) | Notice::Reason { why, .. } = notice {
            self.error.borrow_mut().get_or_insert_with(|| why.clone());
        }
    }
}
