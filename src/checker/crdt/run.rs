//! Runs the plan of a [`Convergence`](super::Convergence), and returns its [`Report`].

use std::sync::Arc;

use concord_search::containment::contain;
use concord_search::invalid::catch_mistake;
use concord_search::limits::Limits;
use concord_search::model::Description;
use concord_search::omission;
use concord_search::simulator::Simulator as _;

use super::bounds::{OPERATIONS, OVERTAKEN};
use super::live::Reach;
use super::model::ConvergenceModel;
use super::report::{Exhaustive, Report};
use super::violation::Violation;
use crate::engine::extension::CheckExtension as _;
use crate::engine::findings::Job;
use crate::engine::plan::stages::{self, Budget, OpenBound};
use crate::engine::plan::{Change, DEFAULT_MEMORY, DEFAULT_WALKS, Plan};
use crate::engine::report::Run;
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
    let (model, settings) = (model.clone(), settings.clone());
    contain(move || {
        let mut report = Report::new(&model);
        let result = catch_mistake(|| settings.run(&model, runs, &mut report));
        let result = result.unwrap_or_else(|error| Err(error.to_string()));
        report.run.error = result.err();
        report
    })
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

    /// Fills in the report, or returns why the type cannot be checked.
    fn run(&self, model: &ConvergenceModel, runs: u32, report: &mut Report) -> Result<(), String> {
        model.validate()?;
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
        // After an error, the report shows only how far the check has got.
        report.run.sampled.clone_from(&findings.run.sampled);
        if let Some(why) = findings.failure() {
            return Err(why.to_owned());
        }
        let last = with_changes(model, &findings.changes);
        let description = describe(&last, reach);
        let mut run = findings.finish(&description, job(model));
        report.violations = violations(model, reach, &last, &description, &run)?;
        report.operations = last.bounds.operations;
        let restrictions = run.assurance.iter().flat_map(|it| &it.restrictions);
        report.restrictions = restrictions.map(ToString::to_string).collect();
        omission::allow(&mut run.omissions, &self.allowed);
        report.run = run;
        Ok(())
    }
}

/// Returns the shortest counterexample of the search, and then one for each further cause that the walks have found.
fn violations(
    model: &ConvergenceModel,
    reach: Reach,
    searched: &ConvergenceModel,
    description: &Description<'static>,
    run: &Run,
) -> Result<Vec<Violation>, String> {
    let paths = run.counterexamples.iter().filter(|it| !it.is_simulated());
    let mut violations = Vec::new();
    if let Some(found) = paths.min_by_key(|found| found.steps.len()) {
        let steps: Vec<_> = found.steps.iter().map(|step| &*step.text).collect();
        let error = format!("the check failed at: {}", steps.join(", "));
        violations.push(Violation::new(searched, description, found.clone()).ok_or(error)?);
    }
    let simulator = &model.simulator(reach);
    let scope = scope(&describe(model, reach), simulator);
    let known = violations.first().cloned();
    for saved in &run.findings {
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
