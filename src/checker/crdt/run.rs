//! Runs a CRDT check: exhaustive searches with an increasing number of operations, then random walks.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use concord_search::assurance::Assurance;
use concord_search::invalid::catch_mistake;
use concord_search::limits::{Limits, Notice, Observer, Progress, Stop};
use concord_search::model::{Description, Verdict};
use concord_search::readable::counted;
use concord_search::sampling::Sampling;

use super::bounds::Bounds;
use super::live::Reach;
use super::model::ConvergenceModel;
use super::properties::COMPARED;
use super::report::{Exhaustive, Outcome, Report};
use super::violation::Violation;
use crate::engine::findings::{self, Job};
use crate::engine::open_bound::{DEFAULT_MEMORY, DEFAULT_TIME, DEFAULT_WALKS, SEARCH_SHARE, share};
use crate::engine::run::Search;
use crate::engine::simulation::Walks;
use crate::engine::simulation::campaign::{Campaign, Sample, isolated, scope};

/// The minimum number of operations that a search must cover to pass, so that two operations can be concurrent.
const MIN_OPERATIONS: usize = 2;

/// The settings of a run other than the model's bounds: limits, random walks and their seed.
#[derive(Clone, Default)]
pub(super) struct Plan {
    /// The number of operations to search up to, or `None` to increase it until the time budget is spent.
    pub(super) operations: Option<usize>,
    pub(super) limits: Limits,
    pub(super) walks: Option<u64>,
    /// The maximum number of operations of a walk, if the user has set it.
    pub(super) walk_operations: Option<usize>,
    pub(super) keeps_going: bool,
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
        sampling: None,
        violations: Vec::new(),
        restrictions: Vec::new(),
        warnings: Vec::new(),
    };
    let result = catch_mistake(|| run.run());
    let result = result.unwrap_or_else(|error| Err(Outcome::Error(error.to_string())));
    Report {
        name: model.name.clone(),
        bounds: model.bounds,
        exhaustive: run.exhaustive,
        sampling: run.sampling,
        violations: run.violations,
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
    sampling: Option<Sampling>,
    violations: Vec<Violation>,
    restrictions: Vec<String>,
    warnings: Vec<String>,
}

impl<'a> Run<'a> {
    fn run(&mut self) -> Result<(), Outcome> {
        self.model.validate().map_err(Outcome::Error)?;
        let doubt = match self.deepen() {
            Err(Outcome::Violated(violation)) if self.plan.keeps_going => {
                self.violations.push(violation);
                None
            }
            result => result?,
        };
        self.walk()?;
        if let Some(first) = self.violations.first() {
            return Err(Outcome::Violated(first.clone()));
        }
        let is_denied = self.plan.is_strict && !self.warnings.is_empty();
        let doubt = doubt.or_else(|| is_denied.then(|| "a strict check has warnings".to_owned()));
        doubt.map_or(Ok(()), |why| Err(Outcome::Inconclusive(why)))
    }

    /// Returns the time until this share of the timeout has passed.
    fn remaining(&self, fraction: f64) -> Option<Duration> {
        let deadline = share(self.limits.timeout?, fraction);
        Some(deadline.saturating_sub(self.started.elapsed()))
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
            let limits = Limits {
                timeout,
                ..self.limits.clone()
            };
            let bounds = Bounds {
                operations,
                ..self.model.bounds
            };
            let (outcome, assurance) = self.check(bounds, &limits)?;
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
        let count = self.plan.walks.unwrap_or(default);
        if count == 0 {
            let steps = self.model.options.steps().into_iter();
            self.warnings
                .extend(steps.map(|steps| format!("never exercised without `walks`: {steps}")));
            return Ok(());
        }
        let max = self
            .plan
            .operations
            .map(|_| self.model.bounds.max_operations());
        let reach = self
            .plan
            .walk_operations
            .or(max)
            .map_or(Reach::Unlimited, Reach::Operations);
        let simulator = &self.model.simulator(reach);
        let model = &describe(self.model);
        let campaign = Campaign {
            model,
            simulator,
            job: self.job(),
            walks: Walks::mixed(self.plan.seed, count).keep_going(self.plan.keeps_going),
            selected: &[],
            fixed: Vec::new(),
            timeout: self.plan.limits.timeout.and(self.remaining(1.0)),
        };
        let limits = Limits {
            threads: self.limits.threads,
            timeout: self.remaining(1.0),
            ..Limits::default()
        };
        let Sample {
            sampling,
            findings,
            stop,
            ..
        } = campaign.run(&limits, &());
        let walks = sampling.walks;
        // Without `operations`, the timeout is a budget that the walks are meant to use up.
        if stop.is_some() && self.plan.operations.is_some() {
            self.warnings.push(format!(
                "the timeout ended the walks after {walks} of {count}"
            ));
        }
        self.sampling = (walks > 0).then_some(sampling);
        let searched = self.violations.first().cloned();
        for saved in findings {
            let violation = || Violation::simulated(simulator, scope(model, simulator), saved);
            let is_new =
                |found: &Violation| searched.as_ref().map(Violation::cause) != Some(found.cause());
            self.violations.extend(isolated(violation).filter(is_new));
        }
        Ok(())
    }

    fn job(&self) -> Job<'a> {
        Job {
            model: &self.model.name,
            variant: None,
        }
    }

    /// Searches the model with these bounds. Fails with a violation or an error.
    fn check(
        &self,
        bounds: Bounds,
        limits: &Limits,
    ) -> Result<(findings::Outcome, Option<Assurance>), Outcome> {
        let model = ConvergenceModel {
            bounds,
            ..self.model.clone()
        };
        let description = describe(&model);
        let recorder = Recorder::default();
        let mut search = Search::new(self.job(), limits, &recorder);
        search.stops_at_once = true;
        let outcome = search.outcome_in_memory(&description);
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
