//! Replays saved counterexamples, and reports the result as `concord.rerun/1`.

use serde::Serialize;
use serde_json::Value;

use super::cause::own_cause;
use super::explanation::Explanation;
use super::format::{Counterexample, SCHEMA};
use super::matching::{Matcher, Reading};
use super::path::Path;
use crate::model::logged::CONSTRUCTED;
use crate::model::{Action, Description, Kind, RecordedAction, State};
use crate::readable;

/// The name of the pseudo-property under which the accepted prefix of a rejected log is saved as a counterexample.
pub const EXPLAINED: &str = "next_line_is_explained";

/// The beginning of the reason why a counterexample on which the model's code fails is unusable.
const MODEL_FAILS: &str = "the model fails";

/// A function that returns whether a saved log line is a possible step of the model from a state.
pub(crate) type Explains = fn(&Description<'_>, &State, &Value) -> bool;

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

/// The result of replaying a counterexample.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rerun {
    /// Whether the property is still violated.
    pub verdict: RerunVerdict,
    /// Index of the step at which the replay differed from the recording, if any.
    pub step: Option<usize>,
    /// A description of how the replay differed from the recording, or of why the counterexample is unusable.
    pub message: Option<String>,
}

/// The detailed result of replaying a counterexample.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reproduction {
    /// The saved steps still violate the property, and reach the recorded states.
    Confirmed,
    /// The saved steps still violate the property, but reach states that differ from the recorded ones.
    StatesDiffer {
        /// The first step whose state differs from the recorded one, or `None` if the initial state differs.
        step: Option<usize>,
        /// The differences from the recorded state. Empty if the file has no states.
        changes: Vec<String>,
    },
    /// The saved steps no longer violate the property, but a search found another path that does.
    OtherPath,
    /// The steps can be taken, and the property holds.
    NotViolated {
        /// Index of the last step.
        step: Option<usize>,
        /// The reason why the property holds.
        why: String,
    },
    /// A step is no longer enabled.
    NotPossible { step: usize, text: String },
    /// The saved steps violate another invariant instead, for example because a node now raises an exception.
    OtherViolation {
        /// Index of the violating step, or `None` for the initial state.
        step: Option<usize>,
        /// The name of the violated invariant.
        property: String,
        /// The invariant's description of the violation, if it has one.
        cause: Option<String>,
    },
    /// The file cannot be read, or names an unknown model, property or action.
    Unusable { step: Option<usize>, why: String },
}

impl Rerun {
    /// Returns the result for a counterexample that cannot be used.
    pub fn unusable(message: impl Into<String>) -> Self {
        Reproduction::unusable(message).into()
    }

    /// Returns the `concord.rerun/1` document for a file.
    pub fn document<'a>(&self, file: &'a str) -> impl Serialize + use<'a> {
        Document {
            schema: "concord.rerun/1",
            file,
            caveat: None,
            inconclusive: None,
            verdict: self.verdict,
            step: self.step,
            result: None,
            violates: None,
            message: None,
        }
    }

    /// Returns 0 if confirmed, 1 if not reproduced, and 2 if unusable.
    pub fn exit_code(&self) -> u8 {
        match self.verdict {
            RerunVerdict::Confirmed => 0,
            RerunVerdict::NotReproduced => 1,
            RerunVerdict::Unusable => 2,
        }
    }
}

impl Reproduction {
    /// Returns the result for a counterexample that cannot be used.
    pub fn unusable(why: impl Into<String>) -> Self {
        Reproduction::Unusable {
            step: None,
            why: why.into(),
        }
    }

    /// Returns whether the property is still violated.
    #[must_use]
    pub fn verdict(&self) -> RerunVerdict {
        match self {
            Reproduction::Confirmed
            | Reproduction::OtherPath
            | Reproduction::StatesDiffer { .. } => RerunVerdict::Confirmed,
            Reproduction::NotViolated { .. } | Reproduction::NotPossible { .. } => {
                RerunVerdict::NotReproduced
            }
            Reproduction::Unusable { .. } | Reproduction::OtherViolation { .. } => {
                RerunVerdict::Unusable
            }
        }
    }

    /// Returns whether the steps fail in another way than the saved one.
    #[doc(hidden)]
    pub fn fails_otherwise(&self) -> bool {
        match self {
            Reproduction::OtherViolation { .. } => true,
            Reproduction::Unusable { why, .. } => why.starts_with(MODEL_FAILS),
            _ => false,
        }
    }

    /// Returns the index of the step that the result refers to, if any.
    #[must_use]
    pub fn step(&self) -> Option<usize> {
        match self {
            Reproduction::StatesDiffer { step, .. }
            | Reproduction::NotViolated { step, .. }
            | Reproduction::OtherViolation { step, .. }
            | Reproduction::Unusable { step, .. } => *step,
            Reproduction::NotPossible { step, .. } => Some(*step),
            Reproduction::Confirmed | Reproduction::OtherPath => None,
        }
    }

    /// Returns the details to print after the verdict, if any.
    #[must_use]
    pub fn message(&self) -> Option<String> {
        match self {
            Reproduction::Confirmed => None,
            Reproduction::OtherPath => {
                Some("by other steps, which `check` or `simulate` shows".to_owned())
            }
            Reproduction::StatesDiffer { step, changes } => {
                let place = match step {
                    Some(step) => format!("from step {} on", step + 1),
                    None => "from the beginning".to_owned(),
                };
                let first = changes.first().map(|change| format!(", by {change}"));
                let first = first.unwrap_or_default();
                let more = match changes.len() {
                    0 | 1 => String::new(),
                    all => format!(" and {} more", all - 1),
                };
                Some(format!("the states differ {place}{first}{more}"))
            }
            Reproduction::NotViolated { why, .. } | Reproduction::Unusable { why, .. } => {
                Some(why.clone())
            }
            Reproduction::NotPossible { text, .. } => Some(format!("`{text}` is not enabled")),
            Reproduction::OtherViolation {
                step,
                property,
                cause,
            } => {
                let place = match step {
                    Some(step) => format!("step {}", step + 1),
                    None => "the initial state".to_owned(),
                };
                let cause = cause.as_ref().map(|cause| format!(": {cause}"));
                let cause = cause.unwrap_or_default();
                Some(format!("{place} violates `{property}`{cause}"))
            }
        }
    }

    /// Returns the `concord.rerun/1` document for a file. `inconclusive` is the reason why a fix is not confirmed.
    pub fn document<'a>(
        &self,
        file: &'a str,
        caveat: Option<&'a str>,
        inconclusive: Option<String>,
    ) -> impl Serialize + use<'a> {
        Document {
            schema: "concord.rerun/1",
            file,
            caveat,
            inconclusive,
            verdict: self.verdict(),
            step: self.step(),
            result: Some(match self {
                Reproduction::Confirmed => "confirmed",
                Reproduction::StatesDiffer { .. } | Reproduction::OtherPath => "states_differ",
                Reproduction::NotViolated { .. } => "not_violated",
                Reproduction::NotPossible { .. } => "not_possible",
                Reproduction::Unusable { .. } | Reproduction::OtherViolation { .. } => "unusable",
            }),
            violates: match self {
                Reproduction::OtherViolation { property, .. } => Some(property.clone()),
                _ => None,
            },
            message: self.message(),
        }
    }
}

impl From<Reproduction> for Rerun {
    fn from(reproduction: Reproduction) -> Self {
        Rerun {
            verdict: reproduction.verdict(),
            step: reproduction.step(),
            message: reproduction.message(),
        }
    }
}

/// Converts the result of a `Subject` that implements only the older `rerun` method.
impl From<Rerun> for Reproduction {
    fn from(rerun: Rerun) -> Self {
        let why = rerun.message.unwrap_or_default();
        match (rerun.verdict, rerun.step) {
            (RerunVerdict::Confirmed, None) => Reproduction::Confirmed,
            (RerunVerdict::Confirmed, step) => Reproduction::StatesDiffer {
                step,
                changes: Vec::new(),
            },
            (RerunVerdict::NotReproduced, step) => Reproduction::NotViolated { step, why },
            (RerunVerdict::Unusable, step) => Reproduction::Unusable { step, why },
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
    inconclusive: Option<String>,
    verdict: RerunVerdict,
    step: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    violates: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
}

/// Replays `recorded` and checks its property again. Without `explains`, prefixes of logs are unusable.
pub fn reproduce(
    model: &Description<'_>,
    recorded: &Counterexample,
    explanation: Option<&Explanation>,
    explains: Option<Explains>,
) -> Reproduction {
    if recorded.schema != SCHEMA {
        let schema = readable::visible(&recorded.schema);
        return Reproduction::unusable(format!("schema is `{schema}`, not `{SCHEMA}`"));
    }
    if let Some(why) = &model.schema().mistake {
        return Reproduction::unusable(why);
    }
    let property = recorded.property_in(model);
    if property.is_none() && (recorded.property != EXPLAINED || explains.is_none()) {
        return Reproduction::unusable(match &*readable::visible(&recorded.property) {
            "" => "it is a walk that violates no property; `graph` can draw it".to_owned(),
            property => format!("the model has no property `{property}`"),
        });
    }
    if property.is_none() && recorded.steps.iter().any(|step| step.action == CONSTRUCTED) {
        return Reproduction::unusable(
            "its steps were constructed from log lines; validate the log again instead",
        );
    }
    let (model, actions) = &match decode(model, &recorded.actions(), recorded.is_failure()) {
        Ok(decoded) => decoded,
        Err((step, why)) => {
            let step = Some(step);
            return Reproduction::Unusable { step, why };
        }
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
        None => return Reproduction::unusable("the model has no initial state"),
        Some(Reading::Ambiguous) => {
            return Reproduction::unusable(
                "too many actions have the texts of its steps; check the model instead",
            );
        }
        Some(Reading::Violating(path)) => return compare(&matcher, &path, explanation),
        Some(Reading::Harmless(path)) => path,
    };
    if let Some(why) = failure(model, &path, matcher.is_whole(&path), property.is_some()) {
        return Reproduction::unusable(format!("{MODEL_FAILS}: {why}"));
    }
    if let Some(violation) = property.and_then(|_| other_violation(&matcher)) {
        return violation;
    }
    let step = path.actions.len();
    match recorded.steps.get(step) {
        Some(stuck) => Reproduction::NotPossible {
            step,
            text: readable::visible(&stuck.text),
        },
        None => Reproduction::NotViolated {
            step: step.checked_sub(1),
            why: objection(&path).unwrap_or_default(),
        },
    }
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
fn other_violation(matcher: &Matcher<'_>) -> Option<Reproduction> {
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
    Some(Reproduction::OtherViolation {
        step: at.checked_sub(1),
        property: model.properties[property].doc.name.to_owned(),
        cause: cause.map(|cause| readable::visible_lines(&cause)),
    })
}

/// Compares the states of a violating path with the recorded ones.
fn compare(matcher: &Matcher<'_>, path: &Path, explanation: Option<&Explanation>) -> Reproduction {
    let Some(differs) = matcher.first_difference(path) else {
        return Reproduction::Confirmed;
    };
    let before = explanation.and_then(|explanation| explanation.states().into_iter().nth(differs));
    let now = matcher.model.readable(&path.states[differs]);
    // Files from earlier releases omit empty and unset fields, which must not count as differences.
    let changes = |before| readable::changes(&readable::flagged(before), &readable::flagged(now));
    Reproduction::StatesDiffer {
        step: differs.checked_sub(1),
        changes: before.map_or_else(Vec::new, changes),
    }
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

/// The result of replaying one variant's steps on another variant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trial {
    /// A step is not enabled.
    NotEnabled { step: usize },
    /// A step is not an action of the model.
    Unknown { step: usize, message: String },
    /// All steps were executed.
    Executed {
        /// The violated properties: invariants in any state of the path, and liveness properties by a terminal state or
        /// a cycle at its end.
        violated: Vec<&'static str>,
    },
}

impl Trial {
    /// Returns whether the steps violate no property, or one of them is not enabled.
    pub fn is_harmless(&self) -> bool {
        match self {
            Trial::NotEnabled { .. } => true,
            Trial::Unknown { .. } => false,
            Trial::Executed { violated } => violated.is_empty(),
        }
    }
}

/// Replays recorded actions from every initial state of `model`, and returns the worst result.
pub fn trial(model: &Description<'_>, steps: &[Value]) -> Trial {
    let actions = match decode(model, steps, false) {
        Ok((_, actions)) => actions,
        Err((step, message)) => return Trial::Unknown { step, message },
    };
    let (mut furthest, mut paths) = (0, Vec::new());
    for initial in model.initial() {
        match Path::replay(model, initial, &actions) {
            Ok(path) => paths.push(path),
            Err(prefix) => furthest = furthest.max(prefix.actions.len()),
        }
    }
    if paths.is_empty() {
        return Trial::NotEnabled { step: furthest };
    }
    let violates = |path: &Path, property| {
        let cycles = (0..steps.len()).filter(|start| path.closes(*start));
        let mut endings = cycles.map(Some).chain([None]);
        endings.any(|cycle_start| path.objection(model, property, cycle_start).is_none())
    };
    let properties = model.properties.iter().enumerate();
    let violated = properties.filter(|(at, _)| paths.iter().any(|path| violates(path, *at)));
    Trial::Executed {
        violated: violated.map(|(_, property)| property.doc.name).collect(),
    }
}
