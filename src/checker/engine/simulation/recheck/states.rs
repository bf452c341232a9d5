//! Rechecks the counterexamples that are paths through a model's states.

use concord_search::counterexample::discovery::Discovery;
use concord_search::counterexample::follow::actions;
use concord_search::counterexample::format::CORRECT;
use concord_search::counterexample::path::Path;
use concord_search::counterexample::rerun::decode;
use concord_search::diagnostics::Diagnosis;
use concord_search::invalid::refuse;
use concord_search::limits::{Clock, Limits};
use concord_search::model::{COMPUTABLE, Description, NO_DEADLOCK, Verdict};
use concord_search::readable::counted;

use super::{ATTEMPTS, Case, MIN_WALKS, Rechecker, WALK_FACTOR, with_guesses};
use crate::engine::findings::{Findings, Job};
use crate::engine::plan::{DEFAULT_MEMORY, Plan, stages};
use crate::engine::run::Search;
use crate::engine::simulation::Walks;
use crate::engine::simulation::settle::{self, Ending};

/// The default maximum number of states of a required search.
const MAX_STATES: usize = 5_000_000;
/// The words in a node's omission that a bound ends the virtual time early.
const STOPS_TIME: &str = "stops the time";

/// The check that must finish before a bug counts as fixed.
#[derive(Clone, Copy, PartialEq)]
enum Requirement {
    Nothing,
    /// A search of all paths with at most this number of steps.
    Depth(usize),
    WholeSearch,
    Walks(u64),
}

/// A counterexample whose bug may have moved to other steps.
struct Open<'a, 's> {
    case: &'a mut Case<'s>,
    requirement: Requirement,
    /// Whether a path is known to reach the saved time.
    has_reached_time: bool,
}

pub(super) fn recheck(rechecker: &Rechecker<'_>, model: &Description<'_>, cases: &mut [Case<'_>]) {
    let mut model = model.with(|options| options.fails_fast = false);
    let mut open = Vec::new();
    let parts = cases.len();
    for case in cases {
        let recorded = case.recorded;
        // The saved steps show whether the saved run has allowed stuttering.
        if let Ok((decoded, _)) = decode(&model, &recorded.actions(), recorded.is_failure()) {
            model = decoded;
        }
        open.extend(follow(
            rechecker,
            &model.guarded(),
            case,
            &rechecker.optional(parts),
        ));
    }
    walk(rechecker, &model, &mut open);
    if rechecker.sample.is_none() {
        search(rechecker, &model, &mut open);
    }
    if !open.is_empty()
        && let Err(error) = Diagnosis::of([&model]).audit(&rechecker.optional(1))
    {
        refuse(error);
    }
}

/// Follows the saved steps. Returns the remaining work, unless the model lacks the property.
fn follow<'a, 's>(
    rechecker: &Rechecker<'_>,
    model: &Description<'_>,
    case: &'a mut Case<'s>,
    limits: &Limits,
) -> Option<Open<'a, 's>> {
    let recorded = case.recorded;
    let mut properties = model.properties.iter();
    let Some(property) = properties.position(|it| it.doc.name == recorded.property) else {
        if !case.has_replayed {
            case.doubt("its steps come from a log, which must be validated again");
        }
        return None;
    };
    // Any new action, however unrelated, leads out of a saved cycle or terminal state.
    let is_invariant = !recorded.kind.is_liveness() && recorded.property != NO_DEADLOCK;
    let is_refuted = is_invariant && case.has_replayed;
    let clock = &Clock::start(limits);
    let mut has_reached_time = false;
    let mut is_time_running = false;
    for attempt in (0..ATTEMPTS).take_while(|_| clock.stop().is_none()) {
        let mut path = with_guesses(attempt, |guesses| {
            actions::follow(model, recorded, guesses, clock)
        })?;
        if case.time.is_some() && !has_reached_time {
            let time = model.times(&path.states, &path.actions).pop();
            has_reached_time = time.is_none() || time >= case.time;
            is_time_running |= model.enabled(path.last()).next().is_some();
        }
        // A guess can add steps, and a check would not report a violation beyond the bound on the depth.
        let steps = path.actions.len();
        let is_within = model.schema().depth.is_none_or(|depth| steps <= depth);
        if is_within && violates(model, &mut path, property, clock) {
            case.violated();
            break;
        }
    }
    // A new periodic timer puts many more steps before the saved time, so that the saved depth says nothing.
    let is_late = is_time_running && !has_reached_time;
    let requirement = match Discovery::of(recorded) {
        _ if is_refuted => Requirement::Nothing,
        Some(saved) => Requirement::Walks(saved.count),
        None if rechecker.sample.is_some() => Requirement::Nothing,
        None if is_invariant && !is_late => Requirement::Depth(recorded.steps.len()),
        None => Requirement::WholeSearch,
    };
    Some(Open {
        case,
        requirement,
        has_reached_time,
    })
}

/// Returns whether a path, followed by fair steps, violates a property.
fn violates(model: &Description<'_>, path: &mut Path, index: usize, clock: &Clock<'_>) -> bool {
    let property = &model.properties[index];
    if model.has_liveness {
        let max_steps = settle::max_steps(path.actions.len());
        let ending = settle::settle(model, path, max_steps, clock, &mut |_| ());
        if property.kind.is_liveness() {
            return matches!(ending, Ending::Violated { properties, .. } if properties.contains(&index));
        }
    }
    path.objection(model, index, None).is_none()
        && model
            .spurious(property, &path.states, &path.actions, None)
            .is_none()
}

/// Repeats the saved walks, if there are any, and then takes optional ones.
fn walk(rechecker: &Rechecker<'_>, model: &Description<'_>, open: &mut [Open<'_, '_>]) {
    let discoveries = open.iter().filter_map(|it| Discovery::of(it.case.recorded));
    let Some(saved) = discoveries.max_by_key(|it| it.count) else {
        return;
    };
    let mut walks = rechecker.sample.unwrap_or_else(|| Walks::mixed(0, 0));
    walks.seed = saved.seed;
    walks.count = saved.count;
    walks.depth = saved.depth.unwrap_or(walks.depth);
    let mut total = 0;
    for is_first in [true, false] {
        let sought = open.iter().filter(|it| it.case.is_open());
        let is_required = is_first
            && sought
                .clone()
                .any(|it| it.requirement != Requirement::Nothing);
        let sought = Vec::from_iter(sought.map(|it| &*it.case.recorded.property));
        if sought.is_empty() {
            return;
        }
        let limits = if is_required {
            rechecker.required()
        } else {
            rechecker.optional(1)
        };
        // The walks of a variant go on until they have violated all of its properties.
        let job = Job {
            model: &model.schema().name,
            variant: Some((CORRECT, &sought)),
        };
        let plan = Plan {
            walks,
            ..Plan::new(Search::new(job, &limits, &()))
        };
        let findings = plan.simulate(&model.guarded());
        total += findings.walks();
        for it in open.iter_mut() {
            it.observe(&findings);
            match it.requirement {
                Requirement::Walks(required) if total < required => {
                    it.case.too_few_walks(total, required)
                }
                _ if total == 0 && !is_first && rechecker.limits.timeout.is_some() => {
                    it.case.too_few_walks(0, 1)
                }
                _ => it.case.not_found_in_walks(total),
            }
        }
        walks.seed = saved.seed.wrapping_add(1);
        walks.count = saved.count.saturating_mul(WALK_FACTOR).max(MIN_WALKS);
    }
}

/// Searches to the saved depth, and then without a maximum depth.
fn search(rechecker: &Rechecker<'_>, model: &Description<'_>, open: &mut [Open<'_, '_>]) {
    let depths = open.iter().filter_map(|it| match it.requirement {
        Requirement::Depth(depth) if it.case.is_open() => Some(depth),
        _ => None,
    });
    for max_depth in depths.max().map(Some).into_iter().chain([None]) {
        let mut sought = open.iter().filter(|it| it.case.is_open()).peekable();
        if sought.peek().is_none() {
            return;
        }
        let is_required =
            max_depth.is_some() || sought.any(|it| it.requirement == Requirement::WholeSearch);
        let mut limits = if is_required {
            rechecker.required()
        } else {
            rechecker.optional(1)
        };
        // The saved run has reached its depth, with however many states.
        if max_depth.is_none() {
            limits.max_states.get_or_insert(MAX_STATES);
        }
        limits
            .memory
            .get_or_insert_with(|| Limits::default_memory(DEFAULT_MEMORY));
        let job = Job {
            model: &model.schema().name,
            variant: None,
        };
        let mut plan = Plan::new(Search::new(job, &limits, &()));
        plan.search.max_depth = max_depth;
        plan.may_prove = true;
        plan.deepens = false;
        let findings = plan.in_memory(&stages::decision(), &mut |_| model.with(|_| ()));
        let max_depth = max_depth.filter(|_| !findings.run.complete);
        for it in open.iter_mut() {
            it.observe(&findings);
            it.conclude(&findings, max_depth);
        }
        if findings.run.complete {
            return;
        }
    }
}

impl Open<'_, '_> {
    /// Records the violations of a search or of walks.
    fn observe(&mut self, findings: &Findings) {
        if let Some(error) = findings.error() {
            refuse(error);
        }
        for finding in findings
            .properties
            .iter()
            .filter(|it| it.verdict == Verdict::Violated)
        {
            let name = finding.property.doc.name;
            // The other properties hold only on the condition of these.
            let is_fatal = finding.property.is_required || name == COMPUTABLE;
            if name == self.case.recorded.property {
                self.case.violated();
            } else if is_fatal && self.requirement != Requirement::Nothing {
                self.case.hidden_by(name);
            }
        }
    }

    /// Records whether a search has met the requirement.
    fn conclude(&mut self, findings: &Findings, max_depth: Option<usize>) {
        let case = &mut *self.case;
        let mut properties = findings.properties.iter();
        let finding = properties.find(|it| it.property.doc.name == case.recorded.property);
        let holds = finding.map_or(findings.run.complete, |it| it.verdict == Verdict::Holds);
        let mut messages = findings.run.omissions.iter().map(|it| &it.message);
        if let Some(message) = messages.find(|it| it.contains(STOPS_TIME))
            && !case.has_replayed
            && !self.has_reached_time
        {
            case.doubt(message);
        }
        let bound = findings.run.within_steps();
        match (self.requirement, max_depth) {
            (Requirement::Depth(depth), _) if bound.is_some_and(|bound| bound < depth) => {
                case.doubt(format!(
                    "the bound `depth` is below the saved depth of {depth}"
                ));
            }
            _ if holds => case.fixed(),
            (Requirement::Depth(_), Some(depth)) if findings.run.stop.is_none() => {
                case.not_found_in(format!("the paths of up to {}", counted(depth, "step")));
            }
            (Requirement::Depth(depth), Some(_)) => {
                case.doubt(format!(
                    "a limit has ended it before the saved depth of {depth}"
                ));
            }
            (Requirement::WholeSearch, None) => {
                let why = finding.and_then(|it| it.why.as_deref());
                case.doubt(why.unwrap_or("a limit has ended it"));
            }
            (Requirement::Nothing, None) if Discovery::of(case.recorded).is_none() => {
                case.not_found_in("the saved steps and a part of the search");
            }
            _ => {}
        }
    }
}
