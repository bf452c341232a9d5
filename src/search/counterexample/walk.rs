//! Replays a path to explain it, and lists the actions that are enabled at its end.

use serde_json::Value;

use super::breach::breaches;
use super::cause::cause;
use super::explanation::{Explained, Explanation};
use super::format::{Counterexample, Step};
use super::matching::{Matcher, Reading};
use super::path::Path;
use super::rerun::decode;
use crate::model::{Description, Lane, MarkKind, State};
use crate::readable;

/// A path that a user extends one step at a time, as in `explore`.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Walk {
    /// The digests of the model's initial states.
    pub beginnings: Vec<String>,
    pub steps: Vec<Step>,
    pub explanation: Explanation,
    /// The actions that are enabled in the last state.
    pub enabled: Vec<Enabled>,
    /// The invariants that the last state violates.
    pub violated: Vec<String>,
    /// The properties that the walk violates: invariants in any of its states, and liveness properties by a terminal
    /// state or a cycle at its end.
    pub violations: Vec<Violation>,
}

/// The part of a walk that violates a property.
#[derive(Clone, Debug, PartialEq)]
pub struct Violation {
    pub property: &'static str,
    /// The number of steps: all of them, unless only an earlier state violates an invariant.
    pub length: usize,
    /// The index of the first step that repeats forever.
    pub cycle_start: Option<usize>,
}

/// An enabled action.
#[derive(Clone, Debug, PartialEq)]
pub struct Enabled {
    /// The action, as its model serialises it.
    pub action: Value,
    /// The action's display text.
    pub text: String,
}

/// Replays actions from the initial state at index `beginning`, and returns the path with the actions enabled at its
/// end.
pub fn walk(model: &Description<'_>, beginning: usize, values: &[Value]) -> Result<Walk, String> {
    let initial = model.initial();
    let first = initial.get(beginning).cloned();
    let first = first.ok_or("the model has no such initial state")?;
    let (model, actions) = &decode(model, values, false).map_err(|(_, why)| why)?;
    let path = Path::replay(model, first, actions).map_err(|prefix| {
        let at = prefix.actions.len();
        format!("step {} is not possible: {}", at + 1, values[at])
    })?;
    let enabled = model.enabled(path.last()).map(|(action, _)| Enabled {
        action: model.encode(&action, false),
        text: readable::visible(&model.describe_step(path.last(), &action)),
    });
    let violated =
        (0..model.properties.len()).filter(|at| path.violates_at(model, *at, values.len()));
    Ok(Walk {
        beginnings: initial.iter().map(|state| model.digest(state)).collect(),
        steps: path.steps(model, false),
        explanation: explain(model, &path),
        enabled: enabled.collect(),
        violated: violated
            .map(|at| model.properties[at].doc.name.to_owned())
            .collect(),
        violations: (0..model.properties.len())
            .filter_map(|property| violation(model, &path, property))
            .collect(),
    })
}

fn violation(model: &Description<'_>, path: &Path, index: usize) -> Option<Violation> {
    let property = &model.properties[index];
    let mut length = path.actions.len();
    let mut cycle_start = None;
    if property.kind.is_liveness() {
        let cycles = (0..length).filter(|start| path.closes(*start));
        let mut endings = cycles.map(Some).chain([None]);
        cycle_start = endings.find(|start| path.objection(model, index, *start).is_none())?;
    } else if !path.violates_at(model, index, length) {
        length = (0..length).find(|at| path.violates_at(model, index, *at))?;
    }
    Some(Violation {
        property: property.doc.name,
        length,
        cycle_start,
    })
}

/// Returns the state changes and the sequence diagram of a path.
pub fn explain(model: &Description<'_>, path: &Path) -> Explanation {
    let states = path.states.iter();
    let states: Vec<_> = states.map(|state| model.readable(state)).collect();
    let (mut lanes, marks) = model.diagram(&path.states, &path.actions);
    for mark in marks.iter().flatten() {
        for name in mark.from.iter().chain([&mark.lane]) {
            if lanes.iter().all(|lane| lane.name != *name) {
                // A participant that starts before it stops was not running initially.
                let mut own = marks.iter().flatten().filter(|mark| mark.lane == *name);
                let first = own.find(|mark| {
                    matches!(
                        mark.kind,
                        MarkKind::Start | MarkKind::Stop | MarkKind::Crash
                    )
                });
                lanes.push(Lane {
                    name: name.clone(),
                    runs: first.is_none_or(|mark| mark.kind != MarkKind::Start),
                });
            }
        }
    }
    let pairs = states.windows(2).zip(marks);
    let steps = pairs.map(|(pair, marks)| Explained::new(&pair[0], &pair[1], marks));
    let mut steps: Vec<_> = steps.collect();
    for ((step, state), action) in steps.iter_mut().zip(&path.states).zip(&path.actions) {
        step.inner = model.inner_steps(state, action);
    }
    let timed = steps
        .iter_mut()
        .zip(&path.actions)
        .filter(|(_, action)| action.value().is_some());
    for ((step, _), time) in timed.zip(model.times(&path.states, &path.actions)) {
        step.time = time.as_nanos().try_into().ok();
    }
    let mut views = Vec::from_iter(path.states.iter().map(|state| model.views(state)));
    if views.iter().all(Vec::is_empty) {
        views.clear();
    }
    Explanation {
        lanes,
        views,
        steps,
        script: model.script(&path.states[0]),
        start: states.into_iter().next().unwrap_or_default(),
        conclusion: model.conclusion(&path.states, &path.actions),
        ..Explanation::default()
    }
}

/// Returns the state changes and the sequence diagram of a counterexample's path, with the cause of the violation.
pub fn explain_violation(
    model: &Description<'_>,
    path: &Path,
    found: &Counterexample,
) -> Explanation {
    let mut explanation = explain(model, path);
    explanation.cause = cause(model, path, found, &explanation).unwrap_or_default();
    // The model's conclusion covers every property, so it may contain the cause.
    let cause = Vec::from_iter(explanation.cause.lines());
    let mut runs = explanation.conclusion.windows(cause.len().max(1));
    if let Some(start) = runs.position(|run| run == cause) {
        explanation.conclusion.drain(start..start + cause.len());
    }
    // Without a cause, the path violates nothing.
    if !explanation.cause.is_empty() {
        let mut lines = breaches(model, path, &found.property);
        lines.push(explanation.cause);
        explanation.cause = lines.join("\n");
    }
    explanation
}

/// Explains a counterexample. Returns `None` if its steps cannot be taken.
pub fn explain_found(model: &Description<'_>, found: &Counterexample) -> Option<Explanation> {
    with_path(model, found, |matcher, path| {
        let mut explanation = explain_violation(matcher.model, path, found);
        for (at, step) in explanation.steps.iter_mut().enumerate() {
            step.new_text = matcher.new_text(&path.states[at], &path.actions[at], at);
        }
        Some(explanation)
    })
}

/// Converts each state of a counterexample to JSON. Returns `None` if the model no longer reaches the saved states.
pub fn state_values(model: &Description<'_>, found: &Counterexample) -> Option<Vec<Value>> {
    with_path(model, found, |matcher, path| {
        let states = path.states.iter().map(|it| state_value(matcher.model, it));
        matcher
            .first_difference(path)
            .is_none()
            .then(|| states.collect())
    })
}

/// Returns a state as logs spell it, with its sets and maps tagged if they are known.
fn state_value(model: &Description<'_>, state: &State) -> Value {
    let declared = model.model.declared().filter(|_| model.schema().is_strict);
    match (declared, state.value()) {
        (Some(declared), Some(value)) => declared.logged_state(value),
        (Some(_), None) => readable::data(state),
        (None, _) => readable::typed(&format!("{state:?}")),
    }
}

/// Replays a counterexample and passes its path to `read`. Returns `None` if its steps cannot be taken.
pub(super) fn with_path<T>(
    model: &Description<'_>,
    found: &Counterexample,
    read: impl FnOnce(&Matcher<'_>, &Path) -> Option<T>,
) -> Option<T> {
    let (model, actions) = &decode(model, &found.actions(), found.is_failure()).ok()?;
    let matcher = Matcher {
        model,
        recorded: found,
        actions,
    };
    let violates = |path: &Path| match found.property_in(model) {
        Some(property) => path.objection(model, property, found.cycle_start).is_none(),
        None => matcher.is_whole(path),
    };
    match matcher.read(&violates)? {
        Reading::Violating(path) | Reading::Harmless(path) if matcher.is_whole(&path) => {
            read(&matcher, &path)
        }
        _ => None,
    }
}
