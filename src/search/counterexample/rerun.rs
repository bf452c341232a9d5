//! Replays saved counterexamples, and reports the result as `concord.rerun/1`.

use serde::Serialize;
use serde_json::Value;

use super::cause::own_cause;
use super::earlier_releases;
use super::explanation::Explanation;
use super::format::{Counterexample, SCHEMA};
use super::matching::{Matcher, Reading};
use super::path::Path;
use crate::model::logged::CONSTRUCTED;
use crate::model::{Action, Description, Kind, RecordedAction, State};
use crate::readable;

/// The name of the pseudo-property under which the accepted prefix of a rejected log is saved as a counterexample.
pub const EXPLAINED: &str = "next_line_is_explained";

/// A function that returns whether a saved log line is a possible step of the model from a state.
pub type Explains = fn(&Description<'_>, &State, &Value) -> bool;

/// Whether a saved counterexample still violates its property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RerunVerdict {
    /// Every step is enabled and the property is violated as recorded, or other steps violate it.
    Confirmed,
    /// The model has changed, and the steps no longer violate the property.
    NotReproduced,
    /// The file cannot be read, or names an unknown model, property or action. Steps that now fail in another way, by a
    /// panic or by violating another invariant, are unusable too: they show neither the bug nor its repair. So are
    /// those whose search for other steps is inconclusive.
    Unusable,
}

/// The reason for the verdict of a replay.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RerunKind {
    /// The saved steps still violate the property, and reach the recorded states.
    Confirmed,
    /// The saved steps still violate the property, but reach states that differ from the recorded ones.
    StatesDiffer,
    /// The saved steps no longer violate the property, but a search found another path that does.
    OtherPath,
    /// The steps can be taken, and the property holds.
    NotViolated,
    /// The step with this text is no longer enabled.
    NotPossible { text: String },
    /// The saved steps violate this invariant instead, for example because a node now raises an exception.
    OtherViolation { property: String },
    /// The model's code fails on the saved steps, for example by a panic.
    ModelFails,
    /// The file cannot be read, or names an unknown model, property or action.
    Unusable,
}

/// The result of replaying a counterexample, and of seeking its bug again if the steps no longer show it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rerun {
    /// Whether the property is still violated.
    pub verdict: RerunVerdict,
    /// The reason for the verdict.
    pub kind: RerunKind,
    /// Index of the step at which the replay differed from the recording, if any.
    pub step: Option<usize>,
    /// A description of how the replay differed from the recording, or of why the counterexample is unusable.
    pub message: Option<String>,
    /// The reason why the search for other steps has not confirmed the fix.
    pub inconclusive: Option<String>,
    /// The executions in which that search has found no violation, if they cover the saved run but not the whole model.
    pub extent: Option<String>,
}

impl Rerun {
    fn new(kind: RerunKind, step: Option<usize>, message: Option<String>) -> Self {
        let verdict = match kind {
            RerunKind::Confirmed | RerunKind::StatesDiffer | RerunKind::OtherPath => {
                RerunVerdict::Confirmed
            }
            RerunKind::NotViolated | RerunKind::NotPossible { .. } => RerunVerdict::NotReproduced,
            RerunKind::OtherViolation { .. } | RerunKind::ModelFails | RerunKind::Unusable => {
                RerunVerdict::Unusable
            }
        };
        Rerun {
            verdict,
            kind,
            step,
            message,
            inconclusive: None,
            extent: None,
        }
    }

    /// Returns the result for a counterexample that cannot be used.
    pub fn unusable(why: impl Into<String>) -> Self {
        Rerun::new(RerunKind::Unusable, None, Some(why.into()))
    }

    /// Returns the result for a property that only other steps than the saved ones violate.
    #[must_use]
    pub fn other_path() -> Self {
        let message = "by other steps, which `check` or `simulate` shows";
        Rerun::new(RerunKind::OtherPath, None, Some(message.to_owned()))
    }

    /// Returns the result for steps that violate another invariant. `step` is `None` if the initial state does.
    #[must_use]
    pub fn other_violation(step: Option<usize>, property: &str, cause: Option<String>) -> Self {
        let mut message = match step {
            Some(step) => format!("step {} violates `{property}`", step + 1),
            None => format!("the initial state violates `{property}`"),
        };
        if let Some(cause) = cause {
            message += &format!(": {cause}");
        }
        let property = property.to_owned();
        Rerun::new(RerunKind::OtherViolation { property }, step, Some(message))
    }

    /// Returns 0 if confirmed, 1 if not reproduced, and 2 if unusable.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        match self.verdict {
            RerunVerdict::Confirmed => 0,
            RerunVerdict::NotReproduced => 1,
            RerunVerdict::Unusable => 2,
        }
    }

    /// Returns the `concord.rerun/1` document for a file, with the caveat of its model.
    #[must_use]
    pub fn document<'a>(&'a self, file: &'a str, caveat: Option<&'a str>) -> impl Serialize {
        let (result, violates) = match &self.kind {
            RerunKind::Confirmed => ("confirmed", None),
            RerunKind::StatesDiffer | RerunKind::OtherPath => ("states_differ", None),
            RerunKind::NotViolated => ("not_violated", None),
            RerunKind::NotPossible { .. } => ("not_possible", None),
            RerunKind::OtherViolation { property } => ("unusable", Some(property.as_str())),
            RerunKind::ModelFails | RerunKind::Unusable => ("unusable", None),
        };
        Document {
            schema: "concord.rerun/1",
            file,
            caveat,
            inconclusive: self.inconclusive.as_deref(),
            verdict: self.verdict,
            step: self.step,
            result,
            violates,
            message: self.message.as_deref(),
        }
    }
}

#[derive(Serialize)]
struct Document<'a> {
    schema: &'static str,
    file: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    caveat: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    inconclusive: Option<&'a str>,
    verdict: RerunVerdict,
    step: Option<usize>,
    result: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    violates: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'a str>,
}

/// Replays `recorded` and checks its property again. Without `explains`, prefixes of logs are unusable.
pub fn replay(
    model: &Description<'_>,
    recorded: &Counterexample,
    explanation: Option<&Explanation>,
    explains: Option<Explains>,
) -> Rerun {
    if recorded.schema != SCHEMA {
        let schema = readable::visible(&recorded.schema);
        return Rerun::unusable(format!("schema is `{schema}`, not `{SCHEMA}`"));
    }
    if let Some(why) = &model.schema().mistake {
        return Rerun::unusable(why);
    }
    let property = recorded.property_in(model);
    if property.is_none() && (recorded.property != EXPLAINED || explains.is_none()) {
        return Rerun::unusable(match &*readable::visible(&recorded.property) {
            "" => "it is a walk that violates no property; `graph` can draw it".to_owned(),
            property => format!("the model has no property `{property}`"),
        });
    }
    if property.is_none() && recorded.steps.iter().any(|step| step.action == CONSTRUCTED) {
        return Rerun::unusable(
            "its steps were constructed from log lines; validate the log again instead",
        );
    }
    let (model, actions) = &match decode(model, &recorded.actions(), recorded.is_failure()) {
        Ok(decoded) => decoded,
        Err((step, why)) => return Rerun::new(RerunKind::Unusable, Some(step), Some(why)),
    };
    let objection = |path: &Path| match property {
        Some(property) => {
            let start = recorded.cycle_start;
            let recurs = |start| path.violates_on_second_lap(model, property, start);
            (path.objection(model, property, start)).filter(|_| !start.is_some_and(recurs))
        }
        None => explains?(model, path.last(), explanation?.unexplained.as_ref()?)
            .then(|| "the model explains the next line of the log".to_owned()),
    };
    let matcher = Matcher {
        model,
        recorded,
        actions,
    };
    let violates =
        |path: &Path| (property.is_some() || matcher.is_whole(path)) && objection(path).is_none();
    let path = match matcher.read(&violates) {
        None => return Rerun::unusable("the model has no initial state"),
        Some(Reading::Ambiguous) => {
            return Rerun::unusable(
                "too many actions have the texts of its steps; check the model instead",
            );
        }
        Some(Reading::Violating(path)) => return compare(&matcher, &path, explanation),
        Some(Reading::Harmless(path)) => path,
    };
    if let Some(why) = failure(model, &path, matcher.is_whole(&path), property.is_some()) {
        let message = format!("the model fails: {why}");
        return Rerun::new(RerunKind::ModelFails, None, Some(message));
    }
    if let Some(violation) = property.and_then(|_| other_violation(&matcher)) {
        return violation;
    }
    let step = path.actions.len();
    let Some(stuck) = recorded.steps.get(step) else {
        let why = objection(&path).unwrap_or_default();
        return Rerun::new(RerunKind::NotViolated, step.checked_sub(1), Some(why));
    };
    let text = readable::visible(&stuck.text);
    let message = format!("`{text}` is not enabled");
    Rerun::new(RerunKind::NotPossible { text }, Some(step), Some(message))
}

/// Returns the message of a failure of the model's code, such as a panic, on the path or on a step from its last state.
/// Such a failure must not count as a repair. `evaluates` is false for the prefix of a log, which may have left the
/// workload that the properties assume.
fn failure(
    model: &Description<'_>,
    path: &Path,
    is_whole: bool,
    evaluates: bool,
) -> Option<String> {
    let mut next = model.listed(path.last());
    next.retain(|action| !is_whole || matches!(action, Action::Fail(_)));
    let next = next
        .iter()
        .filter_map(|action| model.successor(path.last(), action));
    let states = path.states.iter().cloned().chain(next);
    states
        .filter(|state| evaluates || state.value().is_none())
        .find_map(|state| model.failure(&state))
}

/// Returns the first violation of any invariant by a path that matches the saved steps. It must not count as a repair:
/// a node that has failed takes no more steps, so it satisfies most other properties.
fn other_violation(matcher: &Matcher<'_>) -> Option<Rerun> {
    let model = matcher.model;
    let invariants =
        (0..model.properties.len()).filter(|at| model.properties[*at].kind == Kind::Always);
    let first_violation = |path: &Path| {
        (0..path.states.len()).find_map(|at| {
            let violates = |property: &usize| path.violates_at(model, *property, at);
            Some((at, invariants.clone().find(violates)?))
        })
    };
    let Reading::Violating(mut path) = matcher.read(&|path| first_violation(path).is_some())?
    else {
        return None;
    };
    let (at, property) = first_violation(&path)?;
    path.actions.truncate(at);
    path.states.truncate(at + 1);
    let cause = model.failure(path.last());
    let cause = cause.or_else(|| own_cause(model, &path, property, None));
    Some(Rerun::other_violation(
        at.checked_sub(1),
        model.properties[property].doc.name,
        cause.map(|cause| readable::visible_lines(&cause)),
    ))
}

/// Compares the states of a violating path with the recorded ones.
fn compare(matcher: &Matcher<'_>, path: &Path, explanation: Option<&Explanation>) -> Rerun {
    let Some(differs) = matcher.first_difference(path) else {
        return Rerun::new(RerunKind::Confirmed, None, None);
    };
    let before = explanation.and_then(|explanation| explanation.states().into_iter().nth(differs));
    let now = matcher.model.readable(&path.states[differs]);
    let changes = before.map_or_else(Vec::new, |before| earlier_releases::changes(before, now));
    let mut message = match differs {
        0 => "the states differ from the beginning".to_owned(),
        step => format!("the states differ from step {step} on"),
    };
    if let Some(first) = changes.first() {
        message += &format!(", by {first}");
    }
    if changes.len() > 1 {
        message += &format!(" and {} more", changes.len() - 1);
    }
    Rerun::new(
        RerunKind::StatesDiffer,
        differs.checked_sub(1),
        Some(message),
    )
}

/// Decodes recorded actions, and returns them with a model that stutters if they do. Fails with the index of the first
/// unknown action.
pub fn decode<'a>(
    model: &Description<'a>,
    values: &[Value],
    by_position: bool,
) -> Result<(Description<'a>, Vec<RecordedAction>), (usize, String)> {
    let decode = |(step, value)| model.decode(value, by_position).map_err(|why| (step, why));
    let actions = values.iter().enumerate().map(decode);
    let actions: Vec<_> = actions.collect::<Result<_, _>>()?;
    let stutters = actions.iter().any(|step| step.matches(&Action::Stutter));
    Ok((model.with(|options| options.may_stop |= stutters), actions))
}
