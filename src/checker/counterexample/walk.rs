//! Steps taken one by one: what people are shown of them, and where they can go on.

use serde::Serialize;
use serde_json::Value;

use super::explanation::{Explained, Explanation};
use super::format::{Counterexample, Step};
use super::matching::{Matcher, Reading};
use super::path::Path;
use super::rerun::decode;
use crate::model::{Description, Lane, MarkKind, State};
use crate::readable;
use crate::search::properties::Expectation;

/// A path that somebody takes step by step.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Walk {
    /// How many initial states there are to begin with.
    pub beginnings: usize,
    pub steps: Vec<Step>,
    pub explanation: Explanation,
    /// What can be done next.
    pub enabled: Vec<Enabled>,
    /// The `always` that do not hold in the last state.
    pub violated: Vec<String>,
}

/// Something that can be done.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Enabled {
    /// The action, as its model serialises it.
    pub action: Value,
    /// The action for people.
    pub text: String,
}

/// Replays actions from the initial state at this index.
pub(crate) fn walk(
    model: &Description<'_>,
    beginning: usize,
    values: &[Value],
) -> Result<Walk, String> {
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
        text: readable::visible(&model.describe(&action)),
    });
    let violated =
        (0..model.properties.len()).filter(|at| path.violates_at(model, *at, values.len()));
    Ok(Walk {
        beginnings: initial.len(),
        steps: path.steps(model, false),
        explanation: explain(model, &path),
        enabled: enabled.collect(),
        violated: violated
            .map(|at| model.properties[at].doc.name.to_owned())
            .collect(),
    })
}

/// Returns the state changes and the sequence diagram of a path.
pub(crate) fn explain(model: &Description<'_>, path: &Path) -> Explanation {
    let states = path.states.iter();
    let states: Vec<_> = states.map(|state| model.readable(state)).collect();
    let (mut lanes, marks) = model.diagram(&path.states, &path.actions);
    for mark in marks.iter().flatten() {
        for name in mark.from.iter().chain([&mark.lane]) {
            if lanes.iter().all(|lane| lane.name != *name) {
                lanes.push(Lane {
                    name: name.clone(),
                    // Who starts did not run before.
                    runs: mark.kind != MarkKind::Start,
                });
            }
        }
    }
    let pairs = states.windows(2).zip(marks);
    let steps = pairs.map(|(pair, marks)| Explained::new(&pair[0], &pair[1], marks));
    let mut views = Vec::from_iter(path.states.iter().map(|state| model.views(state)));
    if views.iter().all(Vec::is_empty) {
        views.clear();
    }
    Explanation {
        lanes,
        views,
        steps: steps.collect(),
        start: states.into_iter().next().unwrap_or_default(),
        conclusion: model.conclusion(&path.states, &path.actions),
        ..Explanation::default()
    }
}

/// As [`explain`], with the cause of a property's violation.
pub(crate) fn explain_violation(
    model: &Description<'_>,
    path: &Path,
    found: &Counterexample,
) -> Explanation {
    Explanation {
        cause: cause(model, path, found).unwrap_or_default(),
        ..explain(model, path)
    }
}

fn cause(model: &Description<'_>, path: &Path, found: &Counterexample) -> Option<String> {
    let property = found.property_in(model)?;
    // A replay on changed code may no longer violate the property.
    path.objection(model, property, found.cycle_start)
        .is_none()
        .then_some(())?;
    let misses_goal = |at: &usize| match model.compiled.claims[property] {
        Expectation::Stays(goal) => !model.holds(goal, &path.states[*at]),
        _ => true,
    };
    let last = path.actions.len();
    let end = (found.cycle_start.unwrap_or(last)..last)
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
    model.model.cause(&found.property, &states, &actions)
}

/// Explains a counterexample. Returns `None` if its steps cannot be taken.
pub(crate) fn explain_found(
    model: &Description<'_>,
    found: &Counterexample,
) -> Option<Explanation> {
    let (model, actions) = &decode(model, &found.actions(), found.is_failure()).ok()?;
    let is_whole = |path: &Path| path.actions.len() == actions.len();
    let violates = |path: &Path| match found.property_in(model) {
        Some(property) => path.objection(model, property, found.cycle_start).is_none(),
        None => is_whole(path),
    };
    let matcher = Matcher {
        model,
        recorded: found,
        actions,
    };
    let path = match matcher.read(&violates)? {
        Reading::Violating(path) | Reading::Harmless(path) if is_whole(&path) => path,
        _ => return None,
    };
    let mut explanation = explain_violation(model, &path, found);
    for (at, step) in explanation.steps.iter_mut().enumerate() {
        step.new_text = matcher.new_text(&path.actions[at], at);
    }
    Some(explanation)
}
