//! Steps taken one by one: what people are shown of them, and where they can go on.

use std::fmt::Display;

use serde::Serialize;
use serde_json::Value;

use crate::checker::{Checkable, Goal};
use crate::counterexample::explanation::{Explained, Explanation, Lane, Mark, MarkKind};
use crate::counterexample::format::{Counterexample, Step, digest};
use crate::counterexample::path::{Path, read_action};
use crate::model::plan::Plan;
use crate::readable;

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

/// Takes steps from the initial state of this number.
pub fn walk<M: Checkable>(model: &M, beginning: usize, actions: &[Value]) -> Result<Walk, String> {
    let plan = Plan::new(model);
    let initial: Vec<_> = plan.initial().collect();
    let beginnings = initial.len();
    let first = initial.into_iter().nth(beginning);
    let mut path = Path::from(first.ok_or("the model has no such initial state")?);
    for (at, action) in actions.iter().enumerate() {
        let read = read_action::<M>(action).map_err(|error| no_action(action, error))?;
        if !path.take(&plan, &read) {
            return Err(format!("step {} is not possible: {action}", at + 1));
        }
    }
    let mut enabled = Vec::new();
    plan.steps(path.last(), &mut Vec::new(), |action, _| {
        enabled.push(Enabled {
            action: value(action),
            text: readable::visible(&model.describe(action)),
        });
    });
    let claims = plan.claims.iter();
    let violated = claims.filter(|claim| match claim.goal {
        Goal::Always(p) => !p(model, path.last()),
        _ => false,
    });
    Ok(Walk {
        beginnings,
        steps: steps(model, &path),
        explanation: explain(model, &path),
        enabled,
        violated: violated.map(|claim| claim.name.to_owned()).collect(),
    })
}

pub(crate) fn no_action(action: &Value, error: impl Display) -> String {
    format!("{action} is no action of the model: {error}")
}

fn value(action: &impl Serialize) -> Value {
    serde_json::to_value(action).expect("a model's actions have a JSON form")
}

/// The JSON form of an action without the name of its variant.
pub(crate) fn arguments(action: &impl Serialize) -> Value {
    match value(action) {
        Value::Object(tagged) if tagged.len() == 1 => {
            tagged.into_values().next().unwrap_or_default()
        }
        other => other,
    }
}

/// The steps of a path as they are saved.
pub(crate) fn steps<M: Checkable>(model: &M, path: &Path<M>) -> Vec<Step> {
    let steps = path.actions.iter().zip(&path.states[1..]);
    let steps = steps.map(|(action, state)| Step {
        action: value(action),
        text: readable::visible(&model.describe(action)),
        state: digest(state),
    });
    steps.collect()
}

/// What people are shown of a path, but for what is claimed.
pub(crate) fn explain<M: Checkable>(model: &M, path: &Path<M>) -> Explanation {
    let states: Vec<_> = path
        .states
        .iter()
        .map(|state| model.readable(state))
        .collect();
    let marks = model.marks(&path.states, &path.actions);
    let mut lanes = model.lanes(&path.states[0]);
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
    let steps = pairs.map(|(pair, marks)| Explained {
        change: readable::patch(&pair[0], &pair[1]),
        marks,
    });
    Explanation {
        lanes,
        steps: steps.collect(),
        start: states.into_iter().next().unwrap_or_default(),
        ..Explanation::default()
    }
}

/// What the fields of an action tell of who takes part: a message from one to another, or something on one lane.
pub(crate) fn mark_of(action: &Value, name: impl Fn(&str) -> String) -> Option<Mark> {
    const FROM: [&str; 3] = ["src", "from", "sender"];
    const TO: [&str; 3] = ["dst", "to", "receiver"];
    const AT: [&str; 9] = [
        "node", "id", "actor", "process", "thread", "replica", "server", "client", "at",
    ];
    const LOSS: [&str; 3] = ["drop", "lose", "loss"];
    let of = |keys: &[&str]| {
        let found = keys.iter().find_map(|key| action.get(key));
        found.map(|lane| name(&readable::compact(lane)))
    };
    let kind = action.get("is").and_then(Value::as_str);
    let kind = kind.unwrap_or_default().to_lowercase();
    let (Some(from), Some(to)) = (of(&FROM), of(&TO)) else {
        let kind = match &*kind {
            "start" | "recover" | "restart" => MarkKind::Start,
            "crash" => MarkKind::Crash,
            _ => MarkKind::Local,
        };
        return of(&AT).map(|lane| Mark::new(kind, lane));
    };
    let kind = match LOSS.iter().any(|word| kind.starts_with(word)) {
        true => MarkKind::Lost,
        false => MarkKind::Message,
    };
    let text = ["msg", "message"].iter().find_map(|key| action.get(key));
    let mark = Mark::new(kind, to).from(from);
    Some(match text {
        Some(text) => mark.saying(readable::compact(text)),
        None => mark,
    })
}

/// What people are shown of a counterexample that was found on this model; none if its steps cannot be taken.
pub fn explain_found<M: Checkable>(model: &M, found: &Counterexample) -> Option<Explanation> {
    let plan = Plan::new(model);
    let actions = found
        .steps
        .iter()
        .map(|step| read_action::<M>(&step.action));
    let actions: Vec<M::Action> = actions.collect::<Result<_, _>>().ok()?;
    let take = |first| {
        let mut path = Path::from(first);
        let is_possible = actions.iter().all(|action| path.take(&plan, action));
        is_possible.then_some(path)
    };
    // If no initial state is the recorded one, states have changed since.
    let recorded = plan.initial().find(|state| digest(state) == found.init);
    let path = recorded
        .and_then(take)
        .or_else(|| plan.initial().find_map(take));
    Some(explain(model, &path?))
}
