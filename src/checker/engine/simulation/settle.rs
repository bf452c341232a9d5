//! Continues a path under the model's fairness until it is quiet, and checks the liveness properties there.

use concord_counterexample::path::Path;
use concord_search::limits::Clock;
use concord_search::model::Description;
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
    let mut schedule = FairSchedule::new(model);
    let mut next_check = 0;
    for steps in 0..max_steps {
        let turn = schedule.turn(path.last());
        let cycle_start = turn.cycle_length.map(|length| path.actions.len() - length);
        let may_end = cycle_start.is_some() || turn.step.is_none();
        if may_end || turn.is_quiet && steps >= next_check {
            // A model without fairness is always quiet, and a check can read the whole path.
            next_check = 2 * steps;
            let mut properties = unmet(model, path, cycle_start);
            if properties.is_empty() {
                return Ending::Settled;
            }
            properties.retain(|property| may_end && violates(model, path, *property, cycle_start));
            if !properties.is_empty() {
                return Ending::Violated {
                    properties,
                    cycle_start,
                };
            }
        }
        let is_stopped = steps.is_multiple_of(16) && clock.stop().is_some();
        let Some(step) = turn.step.filter(|_| !is_stopped) else {
            break;
        };
        observe(&step);
        path.push(step.action, step.next);
    }
    Ending::Undecided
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
