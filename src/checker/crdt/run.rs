//! Runs the plan of a [`Convergence`](super::Convergence), and turns its findings into a [`Report`].

use std::sync::Arc;

use concord_search::invalid::catch_mistake;
use concord_search::limits::{Limits, Stop};
use concord_search::model::{Description, Verdict};
use concord_search::omission;
use concord_search::readable::counted;
use concord_search::simulator::Simulator as _;

use super::bounds::{OPERATIONS, OVERTAKEN};
use super::live::Reach;
use super::model::ConvergenceModel;
use super::report::{Exhaustive, Outcome, Report};
use super::violation::Violation;
use crate::engine::findings::{Findings, Job};
use crate::engine::plan::stages::{self, Budget, OpenBound};
use crate::engine::plan::{Change, DEFAULT_MEMORY, DEFAULT_WALKS, Plan};
use crate::engine::run::Search;
use crate::engine::simulation::Walks;
use crate::engine::simulation::campaign::{isolated, scope};

/// The minimum number of operations that a search must cover to pass, so that two operations can be concurrent.
const MIN_OPERATIONS: usize = 2;

/// The settings of a run other than the model's bounds: limits, random walks and their seed.
#[derive(Clone, Default)]
pub(super) struct Settings {
    /// The number of operations to search up to, or `None` to increase it until the default extent is covered.
    pub(super) operations: Option<usize>,
    pub(super) limits: Limits,
    pub(super) walks: Option<u64>,
    /// The maximum number of operations of a walk, if the user has set it.
    pub(super) walk_operations: Option<usize>,
    pub(super) keeps_going: bool,
    pub(super) seed: u64,
    pub(super) is_strict: bool,
    /// The names of the omissions that are intended.
    pub(super) allowed: Vec<String>,
}

/// Checks a model within an equal part of the default extent and of the timeout, which are divided among this many runs.
pub(super) fn run(model: &ConvergenceModel, settings: &Settings, runs: u32) -> Report {
    let mut report = Report::new(model);
    let result = catch_mistake(|| settings.run(model, runs, &mut report));
    report.outcome = result.unwrap_or_else(|error| Outcome::Error(error.to_string()));
    report
}

impl Settings {
    fn walk_count(&self) -> u64 {
        self.walks
            .unwrap_or(self.operations.map_or(DEFAULT_WALKS, |_| 0))
    }

    /// Returns how far the walks that follow a search may go.
    pub(super) fn reach(&self, model: &ConvergenceModel) -> Reach {
        let max = self.operations.map(|_| model.bounds.max_operations());
        let operations = self.walk_operations.or(max);
        operations.map_or(Reach::Unlimited, Reach::Operations)
    }

    fn run(&self, model: &ConvergenceModel, runs: u32, report: &mut Report) -> Outcome {
        if let Err(why) = model.validate() {
            return Outcome::Error(why);
        }
        let mut limits = self.limits.clone();
        limits.timeout = limits.timeout.map(|timeout| timeout / runs);
        let mut budget = None;
        if self.operations.is_none() {
            budget = Some(Budget {
                spare: limits.timeout,
                timeout: limits.timeout,
            });
            limits
                .memory
                .get_or_insert_with(|| Limits::default_memory(DEFAULT_MEMORY));
        }
        let bound = OpenBound {
            name: OPERATIONS,
            required: self.operations.unwrap_or(MIN_OPERATIONS) as u64,
            max: model.bounds.max_operations() as u64,
        };
        let mut search = Search::new(job(model), &limits, &());
        search.stops_at_once = true;
        let work = model.simulator(Reach::Unlimited).work();
        let plan = Plan {
            work: budget.map(|_| work.share(1.0 / f64::from(runs))),
            walks: Walks::mixed(self.seed, self.walk_count()).keep_going(self.keeps_going),
            needs_all_walks: self.operations.is_some(),
            ..Plan::new(search)
        };
        let reach = self.reach(model);

        // Each search counts its own reactions.
        let mut searched: Vec<ConvergenceModel> = Vec::new();
        let findings = plan.in_memory(&stages::convergence(bound, budget), &mut |changes| {
            let model = with_changes(model, changes);
            searched.extend(changes.first().map(|_| model.clone()));
            describe(&model, reach)
        });
        report.exhaustive = findings.exhausted.as_ref().and_then(|extent| {
            let operations = model.bounds.with(&extent.bounds).operations;
            let model = searched
                .iter()
                .find(|it| it.bounds.operations == operations)?;
            Some(Exhaustive {
                operations,
                states: extent.states,
                reactions: model.reactions(),
            })
        });
        report.sampling = findings.sampled.clone().filter(|it| it.walks > 0);
        match violations(model, reach, &findings) {
            Ok(violations) => report.violations = violations,
            Err(why) => return Outcome::Error(why),
        }
        self.outcome(model, findings, report)
    }

    /// Adds the caveats to a report that has its violations, and returns its verdict.
    fn outcome(
        &self,
        model: &ConvergenceModel,
        findings: Findings,
        report: &mut Report,
    ) -> Outcome {
        if let Some(first) = report.violations.first() {
            return Outcome::Violated(first.clone());
        }
        let restrictions = findings.assurance.iter().flat_map(|it| &it.restrictions);
        report.restrictions = restrictions.map(ToString::to_string).collect();
        report.cuts = findings.run.cuts;
        report.omissions = findings.run.omissions;
        omission::allow(&mut report.omissions, &self.allowed);
        if let Some(stop) = findings.stop {
            let operations = with_changes(model, &findings.changes).bounds.operations;
            Outcome::Inconclusive(stopped(stop, operations))
        } else if !report.cuts.is_empty() {
            Outcome::Inconclusive("a limit has cut the check short".to_owned())
        } else if !omission::are_allowed(&report.omissions) {
            Outcome::Inconclusive("the check has exercised too little".to_owned())
        } else {
            Outcome::Holds
        }
    }
}

/// Returns the shortest counterexample of the search, and then one for each further cause that the walks have found.
fn violations(
    model: &ConvergenceModel,
    reach: Reach,
    findings: &Findings,
) -> Result<Vec<Violation>, String> {
    if let Some(why) = findings.failure() {
        return Err(why.to_owned());
    }
    let searched = with_changes(model, &findings.changes);
    let description = describe(&searched, reach);
    let violated = findings
        .properties
        .iter()
        .filter(|it| it.verdict == Verdict::Violated);
    let paths = violated.filter_map(|it| it.record(&description, job(model)));
    let mut violations = Vec::new();
    if let Some(found) = paths.min_by_key(|found| found.steps.len()) {
        let steps: Vec<_> = found.steps.iter().map(|step| &*step.text).collect();
        let error = format!("the check failed at: {}", steps.join(", "));
        violations.push(Violation::new(&searched, &description, found).ok_or(error)?);
    }
    let simulator = &model.simulator(reach);
    let scope = scope(&describe(model, reach), simulator);
    let known = violations.first().cloned();
    for saved in &findings.simulated {
        let violation = isolated(|| Violation::simulated(simulator, scope.clone(), saved.clone()));
        let is_new =
            |found: &Violation| known.as_ref().map(Violation::cause) != Some(found.cause());
        violations.extend(violation.filter(is_new));
    }
    Ok(violations)
}

fn job(model: &ConvergenceModel) -> Job<'_> {
    Job {
        model: &model.name,
        variant: None,
    }
}

/// Returns the model with the bounds that a stage has set, and with no reactions.
fn with_changes(model: &ConvergenceModel, changes: &[Change]) -> ConvergenceModel {
    let mut model = model.clone();
    for (name, value) in changes {
        if *name == OVERTAKEN {
            model.bounds.overtaken = *value as usize;
        } else {
            model.bounds.operations = *value as usize;
        }
    }
    model.reactions = Arc::default();
    model
}

pub(super) fn describe(model: &ConvergenceModel, reach: Reach) -> Description<'static> {
    let simulator = Arc::new(model.simulator(reach));
    let (model, options) = model.clone().check().simulator(simulator).erase();
    Description::new(model, options)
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
