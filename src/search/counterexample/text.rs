//! Renders a counterexample as lines of text, for terminals and failed tests.

use std::fmt::{self, Display};

use serde_json::Value;

use super::abbreviations::Abbreviations;
use super::explanation::Explanation;
use super::format::Counterexample;
use super::ticks;
use crate::readable;

/// Maximum length of an initial state that is printed with [`States::Changes`].
const MAX_START: usize = 100;

/// Maximum number of lines about the final state with [`States::Changes`].
const MAX_FINAL_LINES: usize = 16;

/// Maximum number of the steps within a step, except with [`States::Full`].
const MAX_INNER_STEPS: usize = 16;

/// The level of detail of the states in a counterexample.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum States {
    /// Prints only the changes that each step makes to the state.
    #[default]
    Changes,
    /// Prints the whole state after each step, every message in full, and the steps within each exchange.
    Full,
    /// Prints the steps without states.
    None,
}

/// One line of a rendered counterexample.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Line {
    /// A step, numbered from 1, with the property that it violates, if any.
    Step {
        number: usize,
        text: String,
        violates: Option<String>,
    },
    /// A field or a change of the state after the preceding step, or of the initial state.
    State(String),
    /// A heading for a cycle, a terminal state or the final state.
    Then(String),
    /// A line of [`Explanation::conclusion`].
    Conclusion(String),
    /// A summary in place of several steps of a walk, in which periodic timers fire without visible output.
    Ticks(String),
    /// The heading of [`Explanation::script`].
    Script,
    /// One of its steps.
    Scripted(String),
    /// A step within the preceding one.
    Inner(String),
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
            Line::Ticks(text) => write!(f, "    …  {text}"),
            Line::Script => write!(f, "       before the search:"),
            Line::Scripted(text) => write!(f, "    ·  {text}"),
            Line::Inner(text) => write!(f, "       › {text}"),
        }
    }
}

/// Renders the steps of a counterexample, with their states if there is an explanation.
#[must_use]
pub fn tell(
    found: &Counterexample,
    explanation: Option<&Explanation>,
    states: States,
) -> Vec<Line> {
    tell_path(found, explanation, states, Some(&found.property))
}

/// Renders the steps of a path like [`tell`], but marks `violates` as the violated property, or none if it is `None`.
#[must_use]
pub fn tell_path(
    found: &Counterexample,
    explanation: Option<&Explanation>,
    states: States,
    violates: Option<&str>,
) -> Vec<Line> {
    let abbreviations = match states {
        States::Full => Abbreviations::default(),
        States::Changes | States::None => Abbreviations::of(&found.steps, explanation),
    };
    let conclusion = explanation.map_or(&[][..], |it| &it.conclusion);
    // Only the changes show abbreviated states, so the other layouts need no copy.
    let abbreviated = explanation.filter(|_| states == States::Changes);
    let abbreviated = abbreviated.map(|it| abbreviations.apply_to(it));
    let explanation = abbreviated.as_ref().or(explanation);
    let state_lines = match (explanation, states) {
        (None, _) | (_, States::None) => Vec::new(),
        (Some(explanation), States::Changes) => {
            let changes = explanation.changes().into_iter().zip(&found.steps);
            let changes = changes.map(|(mut changes, step)| {
                // A delivery's label already names the message that leaves the network.
                if let Some(message) = abbreviations.apply(&step.text).strip_prefix("deliver ")
                    && changes.len() > 1
                {
                    let removal = format!("{}: - {message}", readable::IN_FLIGHT);
                    changes.retain(|change| *change != removal);
                }
                if changes.is_empty() {
                    changes.push("no visible change".to_owned());
                }
                changes
            });
            // A long initial state is mostly empty fields.
            let start = readable::compact(&explanation.start);
            let is_short = start.chars().count() <= MAX_START;
            let start = is_short.then(|| format!("initially {start}"));
            [Vec::from_iter(start)].into_iter().chain(changes).collect()
        }
        (Some(explanation), States::Full) => {
            let states = explanation.states();
            // A name that varies is that of an enum variant.
            let name = |state: &Value| state.get(readable::NAME).map(readable::compact);
            let varies = states.iter().any(|state| name(state) != name(&states[0]));
            let lines = |state| {
                let name = name(state).filter(|_| varies);
                name.into_iter().chain(readable::lines(state)).collect()
            };
            states.iter().map(lines).collect()
        }
    };
    let state_at = |at: usize| {
        let lines = state_lines.get(at).cloned().unwrap_or_default();
        lines
            .into_iter()
            .map(|line| Line::State(readable::visible(&line)))
    };
    let violating = violates.map(|property| format!(", violating {property}"));
    let violating = violating.as_deref().unwrap_or_default();
    let mut lines = explanation.map_or_default(|it| script(it, states));
    lines.extend(state_at(0));
    let foldable = explanation.filter(|_| found.is_simulated() && states != States::Full);
    let is_tick = foldable.map_or_else(Vec::new, |explanation| ticks::find(found, explanation));
    let mut folded = 0..0;
    for (at, step) in found.steps.iter().enumerate() {
        if folded.contains(&at) {
            continue;
        }
        let count = is_tick
            .iter()
            .skip(at)
            .take_while(|is_tick| **is_tick)
            .count();
        if count >= ticks::MIN_FOLDED {
            folded = at..at + count;
            lines.push(Line::Ticks(ticks::summary(&found.steps[folded.clone()])));
            continue;
        }
        if found.cycle_start == Some(at) {
            let heading = format!("cycle (repeats forever{violating}):");
            lines.push(Line::Then(heading));
        }
        let is_last = at + 1 == found.steps.len() && !found.kind.is_liveness();
        let explained = explanation.and_then(|it| it.steps.get(at));
        let executed = explained.and_then(|it| it.new_text.as_ref());
        let time = explained.map(|it| it.time_suffix()).unwrap_or_default();
        lines.push(Line::Step {
            number: at + 1,
            text: readable::visible(&abbreviations.apply(executed.unwrap_or(&step.text))) + &time,
            violates: violates.filter(|_| is_last).map(str::to_owned),
        });
        if let Some(explained) = explained {
            let is_final = at + 1 == found.steps.len();
            lines.extend(inner_steps(&explained.inner, is_final, states));
        }
        lines.extend(state_at(at + 1));
    }
    if violates.is_none() {
        return lines;
    }
    if found.kind.is_liveness() && found.cycle_start.is_none() {
        let end = if found.is_suspected_livelock() {
            format!("suspected livelock (the system has not settled{violating})")
        } else {
            format!("terminal state (no action is enabled{violating})")
        };
        lines.push(Line::Then(end));
    }
    if !conclusion.is_empty() {
        let conclusion = conclusion.iter().map(|line| abbreviations.apply(line));
        lines.extend(conclusion.map(|line| Line::Conclusion(readable::visible(&line))));
    } else if let (Some(explanation), States::Changes) = (explanation, states) {
        lines.extend(final_state(explanation, found.kind.is_liveness()));
    }
    lines
}

/// Renders the steps that have led to the initial state.
fn script(explanation: &Explanation, states: States) -> Vec<Line> {
    let mut lines = Vec::from_iter((!explanation.script.is_empty()).then_some(Line::Script));
    for (at, step) in explanation.script.iter().enumerate() {
        let is_final = explanation.steps.is_empty() && at + 1 == explanation.script.len();
        lines.push(Line::Scripted(readable::visible(&step.text)));
        lines.extend(inner_steps(&step.inner, is_final, states));
    }
    lines
}

/// Renders the steps within a step. By default, only the path's final step is opened, because the violation lies in it.
fn inner_steps(inner: &[String], is_final: bool, states: States) -> Vec<Line> {
    let hidden = match states {
        States::Full => 0,
        _ if is_final => inner.len().saturating_sub(MAX_INNER_STEPS),
        _ => return Vec::new(),
    };
    let earlier = (hidden > 0).then(|| {
        let steps = readable::counted(hidden, "earlier step");
        format!("{steps} (`--states full` shows all)")
    });
    let shown = inner[hidden..].iter().map(|text| readable::visible(text));
    earlier.into_iter().chain(shown).map(Line::Inner).collect()
}

/// Renders the top-level fields that the last step changed, because the error may be in a part that it left unchanged.
/// For a liveness violation, renders all fields.
fn final_state(explanation: &Explanation, is_liveness: bool) -> Vec<Line> {
    let states = explanation.states();
    let (Some(Value::Object(last)), Some(step)) = (states.last(), explanation.steps.last()) else {
        return Vec::new();
    };
    let is_touched = |name: &String| is_liveness || step.change.get(name).is_some();
    let touched = last.iter().filter(|(name, _)| is_touched(name));
    let touched = touched.map(|(name, part)| (name.clone(), part.clone()));
    let mut all = readable::lines(&readable::object_of(touched));
    let count = all.len();
    if count == 0 {
        return Vec::new();
    }
    if count > MAX_FINAL_LINES {
        // Empty fields are dropped first.
        let is_empty = |line: &String| {
            [": []", ": {}", ": none"]
                .iter()
                .any(|it| line.ends_with(it))
        };
        all.retain(|line| !is_empty(line));
        all.truncate(MAX_FINAL_LINES);
    }
    let more = count - all.len();
    if more > 0 {
        all.push(format!("… and {more} more (`--states full` shows all)"));
    }
    let lines = all.iter().map(|line| Line::State(readable::visible(line)));
    let first = Line::Then("final state:".to_owned());
    [first].into_iter().chain(lines).collect()
}
