//! A counterexample line by line, for terminals and failed tests.

use std::fmt::{self, Display};

use serde_json::Value;

use super::explanation::Explanation;
use super::format::Counterexample;
use crate::readable;

/// An initial state that is longer is left out.
const START: usize = 100;

/// Most parts of the last state that are told.
const LEFT: usize = 16;

/// How much of states is told.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum States {
    /// What each step changed.
    #[default]
    Changes,
    /// The whole state after each step.
    Full,
    /// Nothing.
    None,
}

/// One line about a counterexample.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Line {
    /// A step, numbered from 1, and what it violates if it is that step.
    Step {
        number: usize,
        text: String,
        violates: Option<String>,
    },
    /// Something about the state after the step above, or about the initial one.
    State(String),
    /// How the steps go on.
    Then(String),
    /// A line of [`Explanation::conclusion`].
    Conclusion(String),
}

impl Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Line::Step {
                number,
                text,
                violates,
            } => {
                write!(f, "{number:>5}  {text}")?;
                match violates {
                    Some(property) => write!(f, "  ← violates {property}"),
                    None => Ok(()),
                }
            }
            Line::State(text) => write!(f, "         {text}"),
            Line::Then(text) => write!(f, "       {text}"),
            Line::Conclusion(text) => write!(f, "    {text}"),
        }
    }
}

/// The steps of a counterexample with what is known of their states.
#[must_use]
pub fn tell(
    found: &Counterexample,
    explanation: Option<&Explanation>,
    states: States,
) -> Vec<Line> {
    tell_path(found, explanation, states, Some(&found.property))
}

/// The same of steps that may violate nothing any more.
#[must_use]
pub fn tell_path(
    found: &Counterexample,
    explanation: Option<&Explanation>,
    states: States,
    violates: Option<&str>,
) -> Vec<Line> {
    let told = match (explanation, states) {
        (None, _) | (_, States::None) => Vec::new(),
        (Some(explanation), States::Changes) => {
            let changes = explanation.changes().into_iter().map(|mut changes| {
                if changes.is_empty() {
                    changes.push("nothing that is shown changes".to_owned());
                }
                changes
            });
            // A long one says little before anything has happened.
            let start = readable::compact(&explanation.start);
            let is_short = start.chars().count() <= START;
            let start = is_short.then(|| format!("initially {start}"));
            [Vec::from_iter(start)].into_iter().chain(changes).collect()
        }
        (Some(explanation), States::Full) => {
            let states = explanation.states().into_iter();
            states.map(|state| readable::lines(&state)).collect()
        }
    };
    let told = |at: usize| {
        let lines = told.get(at).cloned().unwrap_or_default();
        lines
            .into_iter()
            .map(|line| Line::State(readable::visible(&line)))
    };
    let violating = violates.map(|property| format!(", which violates {property}"));
    let violating = violating.as_deref().unwrap_or_default();
    let mut lines: Vec<Line> = told(0).collect();
    for (at, step) in found.steps.iter().enumerate() {
        if found.cycle_start == Some(at) {
            let again = format!("and then round and round{violating}:");
            lines.push(Line::Then(again));
        }
        let is_last = at + 1 == found.steps.len() && !found.kind.is_liveness();
        let executed = explanation.and_then(|it| it.steps.get(at)?.new_text.as_ref());
        lines.push(Line::Step {
            number: at + 1,
            text: readable::visible(executed.unwrap_or(&step.text)),
            violates: violates.filter(|_| is_last).map(str::to_owned),
        });
        lines.extend(told(at + 1));
    }
    if violates.is_none() {
        return lines;
    }
    if found.kind.is_liveness() && found.cycle_start.is_none() {
        let end = format!("where nothing can happen any more{violating}");
        lines.push(Line::Then(end));
    }
    if let Some(Explanation { conclusion, .. }) = explanation
        && !conclusion.is_empty()
    {
        let conclusion = conclusion.iter().map(|line| readable::visible(line));
        lines.extend(conclusion.map(Line::Conclusion));
    } else if let (Some(explanation), States::Changes) = (explanation, states) {
        lines.extend(left(explanation, found.kind.is_liveness()));
    }
    lines
}

/// What the last step did not change may be what is wrong, so the parts that it touched are told as a whole; all
/// parts where what is wrong is that nothing leads on.
fn left(explanation: &Explanation, is_liveness: bool) -> Vec<Line> {
    let states = explanation.states();
    let (Some(Value::Object(last)), Some(step)) = (states.last(), explanation.steps.last()) else {
        return Vec::new();
    };
    let is_touched = |name: &String| is_liveness || step.change.get(name).is_some();
    let touched = last.iter().filter(|(name, _)| is_touched(name));
    let touched = touched.map(|(name, part)| (name.clone(), part.clone()));
    let mut all = readable::lines(&readable::parts(touched));
    let more = all.len().saturating_sub(LEFT);
    all.truncate(LEFT);
    if more > 0 {
        all.push(format!("and {more} more parts"));
    }
    let told = all.iter().map(|line| Line::State(readable::visible(line)));
    let first = Line::Then("which leaves".to_owned());
    [first].into_iter().chain(told).collect()
}
