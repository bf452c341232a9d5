//! Determines whether a search has compared all its states by `==`, and catches up on comparisons that it could not make.

use concord_search::assurance::Comparison;
use concord_search::bfs::Explored;
use concord_search::breadth_first::BreadthFirst;
use concord_search::frontier::StateSpace;
use concord_search::identifier::SMALL_SPACE;
use concord_search::limits::{Clock, Notice, Stop};
use concord_search::model::Description;

use super::backend::Backend;

/// Returns how the states of a finished search were compared. Fails if a limit prevents the remaining comparisons.
pub(super) fn complete(
    model: &Description<'_>,
    explored: &Explored,
    backend: &Backend,
    clock: &Clock<'_>,
) -> Result<Comparison, Stop> {
    let is_resumed = |notice: &Notice| matches!(notice, Notice::Resumed { .. });
    let is_split = backend.is_distributed() || explored.notices.iter().any(is_resumed);
    // A search that shares its fingerprints does not start again when it stops trusting `Hash`.
    let has_unsafe_merges =
        model.states.doubt().is_some() && (is_split || model.states.is_sampling());
    if model.states.is_exact() && !has_unsafe_merges {
        return Ok(Comparison::Exact);
    }
    // A search that stops has computed more states than it has counted. Whether those fit the budget depends on the threads.
    if explored.stop.is_some() {
        return Ok(Comparison::Sampled);
    }
    let is_decided = explored.early_answers.is_some();
    // Of the states that another process or an earlier run has found, the signature recomputes only a small space.
    if has_unsafe_merges || is_split && explored.states() > SMALL_SPACE {
        if !(explored.complete || is_decided) || !model.states.has_users_states() {
            return Ok(Comparison::Sampled);
        }
        compare_nearest_states(model, explored, clock)?;
    }
    if is_decided {
        return Ok(Comparison::Sampled);
    }
    Ok(model.comparison())
}

/// Visits the states breadth first, so that one table compares them all, until the budget is spent and `Hash` is trusted.
/// Every process visits the same states, so all of them report a collision.
fn compare_nearest_states(
    model: &Description<'_>,
    explored: &Explored,
    clock: &Clock<'_>,
) -> Result<(), Stop> {
    model.states.clear();
    let fingerprint = |state: &_| Some(model.fingerprint(state));
    let mut search = BreadthFirst::new(model, &fingerprint, usize::MAX).take(explored.expanded());
    while !model.states.is_sampling() && search.next().is_some() {
        clock.stop_growing().map_or(Ok(()), Err)?;
    }
    Ok(())
}
