//! Continues a path under the model's fairness until it is quiet, and checks the liveness properties there.

use concord_search::counterexample::path::Path;
use concord_search::limits::Clock;
use concord_search::model::{Description, State};
use concord_search::properties::Expectation;
use concord_search::walk::{FairSchedule, Step};

/// The result of the fair steps at the end of a walk.
#[derive(PartialEq)]
pub(super) enum Ending {
    /// The system is quiet or in a fair cycle, and has met every goal.
    Settled,
    /// A terminal state or a fair cycle violates the properties with these indices.
    Violated {
        properties: Vec<usize>,
        cycle_start: Option<usize>,
    },
    /// A limit or the model's boundary has ended the steps first.
    Undecided,
}

/// Returns the maximum number of fair steps after `depth` random ones, each of which may have left work behind.
pub(super) fn max_steps(depth: usize) -> usize {
    depth.saturating_mul(10).saturating_add(1_000)
}

/// Appends at most `max_steps` fair steps to a path, and passes each to `observe`.
pub(super) fn settle(
    model: &Description<'_>,
    path: &mut Path,
    max_steps: usize,
    clock: &Clock<'_>,
    observe: &mut dyn FnMut(&Step),
) -> Ending {
    if let Some(violated) = violating_cycle(model, path) {
        return violated;
    }
    let claims = &model.compiled.claims;
    let must_stay = claims
        .iter()
        .any(|claim| matches!(claim, Expectation::Stays(_)));
    let may_reopen = must_stay
        || claims
            .iter()
            .any(|claim| matches!(claim, Expectation::LeadsTo(Some(_), _)));
    let mut schedule = FairSchedule::new(model);
    let mut ending = Ending::Undecided;
    // A check can read the whole path, so the intervals between those that decide nothing double.
    let mut next_cycle_check = 0;
    let mut next_goal_check = 0;
    for steps in 0..max_steps {
        let turn = schedule.turn(path.last());
        let cycle_start = turn.cycle_length.map(|length| path.actions.len() - length);
        if turn.step.is_none() || cycle_start.is_some() && steps >= next_cycle_check {
            next_cycle_check = 2 * steps;
            ending = conclude(model, path, cycle_start);
            if ending != Ending::Undecided {
                break;
            }
        } else if (turn.is_quiet || !may_reopen) && steps >= next_goal_check {
            next_goal_check = 2 * steps;
            ending = if unmet(model, path, None).is_empty() {
                Ending::Settled
            } else {
                Ending::Undecided
            };
            // Unless the path may stop here, the actions that follow can undo a goal that must stay met. They can also
            // be on the way to a skipped goal.
            let may_end = !must_stay && model.skipped_goals.is_empty()
                || turn.is_quiet && model.options.may_stop;
            if ending == Ending::Settled && may_end {
                break;
            }
        }
        let is_stopped = steps.is_multiple_of(16) && clock.stop().is_some();
        let Some(step) = turn.step.filter(|_| !is_stopped) else {
            break;
        };
        observe(&step);
        path.push(step.action, step.next);
    }
    ending
}

/// Returns the violation by the shortest or the longest cycle that ends in the last state of a path, if there is one.
///
/// Random steps can form cycles that the fair schedule avoids, such as a message that is sent and lost forever.
pub(super) fn violating_cycle(model: &Description<'_>, path: &Path) -> Option<Ending> {
    let last = path.last();
    let is_last = |state: &State| state.cached_hash() == last.cached_hash() && state == last;
    let mut visits = (0..path.actions.len()).filter(|index| is_last(&path.states[*index]));
    let starts = [visits.next_back(), visits.next()].into_iter().flatten();
    starts
        .map(|start| conclude(model, path, Some(start)))
        .find(|ending| matches!(ending, Ending::Violated { .. }))
}

/// Checks a path that ends in the cycle from `cycle_start` or, without one, has no further step.
fn conclude(model: &Description<'_>, path: &Path, cycle_start: Option<usize>) -> Ending {
    let mut properties = unmet(model, path, cycle_start);
    if properties.is_empty() {
        return Ending::Settled;
    }
    properties.retain(|property| violates(model, path, *property, cycle_start));
    if properties.is_empty() {
        return Ending::Undecided;
    }
    Ending::Violated {
        properties,
        cycle_start,
    }
}

/// Returns the indices of the liveness properties whose goals are still open.
fn unmet(model: &Description<'_>, path: &Path, cycle_start: Option<usize>) -> Vec<usize> {
    let is_unmet = |index: &usize| {
        model.properties[*index].kind.is_liveness()
            && path.satisfaction(model, *index, cycle_start).is_none()
    };
    (0..model.properties.len()).filter(is_unmet).collect()
}

/// Returns whether a path passes the tests that a search applies to its own counterexamples.
fn violates(
    model: &Description<'_>,
    path: &Path,
    index: usize,
    cycle_start: Option<usize>,
) -> bool {
    let property = &model.properties[index];
    path.objection(model, index, cycle_start).is_none()
        && model
            .spurious(property, &path.states, &path.actions, cycle_start)
            .is_none()
}
