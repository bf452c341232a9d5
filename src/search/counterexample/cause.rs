//! Builds the sentence that opens the report of a violation. The property supplies it, or a default quotes the state.

use serde_json::Value;

use super::explanation::Explanation;
use super::format::Counterexample;
use super::path::Path;
use crate::model::{Description, NO_DEADLOCK, State};
use crate::properties::Expectation;
use crate::readable::{self, compact, short};

/// Maximum length of a state that is quoted whole.
const MAX_STATE: usize = 80;
/// Maximum number of changes that are quoted instead of a longer state, and the maximum length of each.
const MAX_CHANGES: usize = 3;
const MAX_CHANGE: usize = 80;

/// Returns the cause of a violation, or `None` if the path does not violate the property.
pub(super) fn cause(
    model: &Description<'_>,
    path: &Path,
    found: &Counterexample,
    explanation: &Explanation,
) -> Option<String> {
    if found.is_failure() {
        // Only a guarded model catches the panics of predicates.
        let why = model.guarded().failure(path.last())?;
        let Some(last) = path.states.iter().rposition(|it| it.value().is_some()) else {
            return Some(why);
        };
        let state = short(&explanation.states()[last]);
        return Some(format!("in the state {state}, {why}"));
    }
    let property = found.property_in(model)?;
    // A replay on changed code may no longer violate the property.
    if path.objection(model, property, found.cycle_start).is_some() {
        return None;
    }
    let own = own_cause(model, path, property, found.cycle_start);
    own.or_else(|| default_cause(found, explanation))
}

/// Returns the cause as the property's `explains` function describes it, or `None` if it has no such function.
pub(super) fn own_cause(
    model: &Description<'_>,
    path: &Path,
    property: usize,
    cycle_start: Option<usize>,
) -> Option<String> {
    let misses_goal = |at: &usize| match model.compiled.claims[property] {
        Expectation::Stays(goal) => !model.holds(goal, &path.states[*at]),
        _ => true,
    };
    let last = path.actions.len();
    let end = (cycle_start.unwrap_or(last)..last)
        .find(misses_goal)
        .unwrap_or(last);
    let states: Option<Vec<_>> = path.states[..=end].iter().map(State::value).collect();
    let states = states?;
    // A stuttering step has no action.
    let steps = path.actions.iter().zip(&states[1..]);
    let (actions, targets): (Vec<_>, Vec<_>) = steps
        .filter_map(|(action, state)| Some((action.value()?, *state)))
        .unzip();
    let states = [&states[..1], &targets].concat();
    let name = model.properties[property].doc.name;
    let cause = model.model.cause(name, &states, &actions);
    cause.filter(|cause| !cause.is_empty())
}

fn default_cause(found: &Counterexample, explanation: &Explanation) -> Option<String> {
    let states = explanation.states();
    let (steps, last) = (explanation.steps.len(), states.last()?);
    let is_small = compact(last).chars().count() <= MAX_STATE;
    let state = match explanation.views.last() {
        Some(views) if !is_small && !views.is_empty() => {
            let views = views
                .iter()
                .map(|(name, view)| format!("{name} reads {view}"));
            format!("a state where {}", Vec::from_iter(views).join(", "))
        }
        _ => format!("the state {}", short(last)),
    };
    Some(match found.cycle_start.map(|start| start + 1) {
        Some(first) if first == steps => format!("step {first} repeats forever in {state}"),
        Some(first) => format!("steps {first} to {steps} repeat forever, returning to {state}"),
        None if found.kind.is_liveness() || found.property == NO_DEADLOCK => {
            format!("no action is enabled in {state}")
        }
        None if steps == 0 => format!("the model starts in {state}"),
        None => match summarize(&states[steps - 1], last).filter(|_| !is_small) {
            Some(changes) => format!("step {steps} changes {changes}"),
            None => format!("step {steps} leads to {state}"),
        },
    })
}

/// Returns the first differences between two states as one line, if there are any.
fn summarize(before: &Value, after: &Value) -> Option<String> {
    let changes = readable::changes(before, after);
    // The step's own text names the message that it delivered.
    let changes =
        readable::sorted_by_key(changes, |change| change.starts_with(readable::IN_FLIGHT));
    let parts = readable::first_changes(changes, MAX_CHANGES, MAX_CHANGE);
    (!parts.is_empty()).then(|| parts.join("; "))
}
