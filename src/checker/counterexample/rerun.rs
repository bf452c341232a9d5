//! Recorded steps, executed again: `concord.rerun/1`.

use serde::Serialize;
use serde_json::Value;

use crate::checker::{Checkable, Goal, Kind};
use crate::conformance::{EXPLAINED, is_explained};
use crate::counterexample::explanation::Explanation;
use crate::counterexample::format::{Counterexample, SCHEMA, digest};
use crate::counterexample::path::{Path, read_action};
use crate::counterexample::walk::no_action;
use crate::model::plan::Plan;
use crate::readable;

/// Whether a counterexample still is one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RerunVerdict {
    /// Every step is enabled, and the property is violated as recorded.
    Confirmed,
    /// The model has changed, so that it is violated no longer.
    NotReproduced,
    /// It cannot be read, or names what does not exist.
    Unusable,
}

/// What executing a counterexample again gave.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rerun {
    /// Whether it still is one.
    pub verdict: RerunVerdict,
    /// Index of the step at which the difference showed, if it showed at a step.
    pub step: Option<usize>,
    /// The difference, or why the counterexample is unusable.
    pub message: Option<String>,
}

/// What became of a counterexample.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reproduction {
    /// The same steps violate the property through the same states.
    Confirmed,
    /// The same steps still violate the property; their states have changed since.
    StatesDiffer {
        /// The first step that leads to a state that is not the recorded one; none if the initial state is another.
        step: Option<usize>,
        /// What that state has that the recorded one had not, as far as that was recorded.
        changes: Vec<String>,
    },
    /// The steps can be taken, and the property holds.
    NotViolated {
        /// The last step.
        step: Option<usize>,
        /// In what way it holds.
        why: String,
    },
    /// A step cannot be taken any more.
    NotPossible { step: usize, text: String },
    /// It cannot be read, or names what does not exist.
    Unusable { step: Option<usize>, why: String },
}

impl Rerun {
    /// A counterexample that cannot be read or names what does not exist.
    pub fn unusable(message: impl Into<String>) -> Self {
        Reproduction::unusable(message).into()
    }

    /// The document `concord.rerun/1` for a file.
    pub fn document<'a>(&self, file: &'a str) -> impl Serialize + use<'a> {
        Document {
            schema: "concord.rerun/1",
            file,
            verdict: self.verdict,
            step: self.step,
            result: None,
            message: None,
        }
    }

    /// 0 confirmed, 1 not reproduced, 2 unusable.
    pub fn exit_code(&self) -> u8 {
        match self.verdict {
            RerunVerdict::Confirmed => 0,
            RerunVerdict::NotReproduced => 1,
            RerunVerdict::Unusable => 2,
        }
    }
}

impl Reproduction {
    /// A counterexample that cannot be read or names what does not exist.
    pub fn unusable(why: impl Into<String>) -> Self {
        Reproduction::Unusable {
            step: None,
            why: why.into(),
        }
    }

    /// Whether it still is a counterexample.
    #[must_use]
    pub fn verdict(&self) -> RerunVerdict {
        match self {
            Reproduction::Confirmed | Reproduction::StatesDiffer { .. } => RerunVerdict::Confirmed,
            Reproduction::NotViolated { .. } | Reproduction::NotPossible { .. } => {
                RerunVerdict::NotReproduced
            }
            Reproduction::Unusable { .. } => RerunVerdict::Unusable,
        }
    }

    /// Index of the step that it is about, if it is about one.
    #[must_use]
    pub fn step(&self) -> Option<usize> {
        match self {
            Reproduction::StatesDiffer { step, .. }
            | Reproduction::NotViolated { step, .. }
            | Reproduction::Unusable { step, .. } => *step,
            Reproduction::NotPossible { step, .. } => Some(*step),
            Reproduction::Confirmed => None,
        }
    }

    /// What there is to say beside the verdict.
    #[must_use]
    pub fn message(&self) -> Option<String> {
        match self {
            Reproduction::Confirmed => None,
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
        }
    }

    /// The document `concord.rerun/1` for a file.
    pub fn document<'a>(&self, file: &'a str) -> impl Serialize + use<'a> {
        Document {
            schema: "concord.rerun/1",
            file,
            verdict: self.verdict(),
            step: self.step(),
            result: Some(match self {
                Reproduction::Confirmed => "confirmed",
                Reproduction::StatesDiffer { .. } => "states_differ",
                Reproduction::NotViolated { .. } => "not_violated",
                Reproduction::NotPossible { .. } => "not_possible",
                Reproduction::Unusable { .. } => "unusable",
            }),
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

/// What a registry of an earlier kind says.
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
    verdict: RerunVerdict,
    step: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
}

/// Executes `recorded` on the model it was found on.
pub fn rerun<M: Checkable>(model: &M, recorded: &Counterexample) -> Rerun {
    reproduce(model, recorded, None).into()
}

/// Executes `recorded` on a model, and judges the property by what it does now. What was saved with it tells how
/// states have changed.
pub fn reproduce<M: Checkable>(
    model: &M,
    recorded: &Counterexample,
    explanation: Option<&Explanation>,
) -> Reproduction {
    let plan = Plan::new(model);
    if recorded.schema != SCHEMA {
        let schema = readable::visible(&recorded.schema);
        return Reproduction::unusable(format!("schema is `{schema}`, not `{SCHEMA}`"));
    }
    let mut claims = plan.claims.iter();
    let claim = claims.position(|claim| claim.name == recorded.property);
    if claim.is_none() && recorded.property != EXPLAINED {
        let property = readable::visible(&recorded.property);
        return Reproduction::unusable(format!("the model claims no property `{property}`"));
    }
    let actions = match read_actions::<M>(recorded.steps.iter().map(|step| &step.action)) {
        Ok(actions) => actions,
        Err((step, why)) => {
            let step = Some(step);
            return Reproduction::Unusable { step, why };
        }
    };
    let mut initial: Vec<_> = plan.initial().collect();
    // Of several initial states, the recorded one if it is still there.
    if let Some(known) = initial
        .iter()
        .position(|state| digest(state) == recorded.init)
    {
        initial = vec![initial.swap_remove(known)];
    }
    let from = |state| execute(&plan, claim, recorded, explanation, &actions, state);
    let reproductions = initial.into_iter().map(from);
    let best = reproductions.min_by_key(|reproduction| match reproduction {
        Reproduction::Confirmed => (0, 0),
        Reproduction::StatesDiffer { .. } => (1, 0),
        Reproduction::NotPossible { step, .. } => (3, usize::MAX - step),
        _ => (2, 0),
    });
    best.unwrap_or_else(|| Reproduction::unusable("the model has no initial state"))
}

/// Without a claim, the steps are the explained part of a log.
fn execute<M: Checkable>(
    plan: &Plan<'_, M>,
    claim: Option<usize>,
    recorded: &Counterexample,
    explanation: Option<&Explanation>,
    actions: &[M::Action],
    initial: M::State,
) -> Reproduction {
    let mut path = Path::from(initial);
    for (step, action) in actions.iter().enumerate() {
        if !path.take(plan, action) {
            let text = readable::visible(&recorded.steps[step].text);
            return Reproduction::NotPossible { step, text };
        }
    }
    let objection = match claim {
        Some(claim) => objection(plan, &path, claim, recorded.cycle_start),
        None => explanation
            .and_then(|explanation| explanation.unexplained.as_ref())
            .filter(|line| is_explained(plan.model, path.last(), line))
            .map(|_| "the model explains the next line of the log".to_owned()),
    };
    if let Some(why) = objection {
        let step = recorded.steps.len().checked_sub(1);
        return Reproduction::NotViolated { step, why };
    }
    let digests = recorded.steps.iter().map(|step| &step.state);
    let digests = [&recorded.init].into_iter().chain(digests);
    let mut states = path.states.iter().zip(digests);
    let Some(differs) = states.position(|(state, known)| digest(state) != *known) else {
        return Reproduction::Confirmed;
    };
    let before = explanation.and_then(|explanation| explanation.states().into_iter().nth(differs));
    let now = plan.model.readable(&path.states[differs]);
    Reproduction::StatesDiffer {
        step: differs.checked_sub(1),
        changes: before.map_or_else(Vec::new, |before| readable::changes(&before, &now)),
    }
}

/// Why a path that was recorded as a violation is none.
fn objection<M: Checkable>(
    plan: &Plan<'_, M>,
    path: &Path<M>,
    claim: usize,
    cycle_start: Option<usize>,
) -> Option<String> {
    if let Goal::Always(p) = &plan.claims[claim].goal
        && !path.states.iter().all(|state| p(plan.model, state))
    {
        return None;
    }
    path.objection(plan, claim, cycle_start)
}

/// The recorded actions, or the first that the model does not know.
fn read_actions<'a, M: Checkable>(
    values: impl Iterator<Item = &'a Value>,
) -> Result<Vec<M::Action>, (usize, String)> {
    let read =
        |(step, value)| read_action::<M>(value).map_err(|error| (step, no_action(value, error)));
    values.enumerate().map(read).collect()
}

/// What steps that were recorded on one variant do on another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trial {
    /// A step is not enabled.
    NotEnabled { step: usize },
    /// A step is no action of the model at all.
    Unknown { step: usize, message: String },
    /// All steps were executed.
    Executed {
        /// Claims that the path violates: `always` in any of its states, liveness by ending where
        /// no action is enabled or by going round any cycle that ends with the path.
        violated: Vec<&'static str>,
    },
}

impl Trial {
    /// Whether the steps violate nothing, be it because one of them is not enabled.
    pub fn is_harmless(&self) -> bool {
        match self {
            Trial::NotEnabled { .. } => true,
            Trial::Unknown { .. } => false,
            Trial::Executed { violated } => violated.is_empty(),
        }
    }
}

/// Executes recorded actions from every initial state of a model, and tells the worst that happens.
pub fn trial<M: Checkable>(model: &M, steps: &[Value]) -> Trial {
    let plan = Plan::new(model);
    let actions = match read_actions::<M>(steps.iter()) {
        Ok(actions) => actions,
        Err((step, message)) => return Trial::Unknown { step, message },
    };
    let mut furthest = 0;
    let mut executed: Option<Vec<&'static str>> = None;
    for initial in plan.initial() {
        let mut path = Path::from(initial);
        let blocked = actions.iter().position(|action| !path.take(&plan, action));
        if let Some(step) = blocked {
            furthest = furthest.max(step);
            continue;
        }
        let violated = executed.get_or_insert_default();
        for (index, claim) in plan.claims.iter().enumerate() {
            if !violated.contains(&claim.name) && violates(&plan, &path, index) {
                violated.push(claim.name);
            }
        }
    }
    match executed {
        Some(violated) => Trial::Executed { violated },
        None => Trial::NotEnabled { step: furthest },
    }
}

fn violates<M: Checkable>(plan: &Plan<'_, M>, path: &Path<M>, claim: usize) -> bool {
    let goal = &plan.claims[claim].goal;
    if let Goal::Always(p) = goal {
        return path.states.iter().any(|state| !p(plan.model, state));
    }
    let objects = |cycle_start| path.objection(plan, claim, cycle_start).is_some();
    goal.kind() != Kind::Sometimes
        && !(objects(None) && path.cycle_starts().all(|start| objects(Some(start))))
}
