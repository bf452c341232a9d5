//! Waives the `sometimes` properties and actions that `--bound` rules out, or that a changed protocol has no use for.
//!
//! A bound rules out only what the model reaches without it. A second search, under the default bounds, decides that.

use std::time::Instant;

use concord_checker::checker::{
    Assurance, Bounds, Diagnosis, Limits, Observer, Outcome, Progress, Run, Stop, Verdict,
};
use concord_checker::crdt::COMPARED;
use concord_checker::registry::{Budget, CheckOptions, Reduction, Subject};

use crate::text::counted;

/// The state limits of successive searches under the default bounds. Most witnesses are near, and the default state
/// space may be far larger than the bounded one.
const ROUNDS: [usize; 4] = [4_000, 32_000, 250_000, 2_000_000];

/// The status of a `sometimes` property or an action kind in a run.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    Reached,
    Unreachable,
    /// The search ended too early to tell.
    Unknown,
    /// The model does not have it under these bounds.
    Absent,
}

/// A `sometimes` property that must be reached, or an action kind that must be taken.
enum Requirement {
    Property(String),
    Action(String),
}

impl Requirement {
    /// Returns the requirements that a run fails and that a bound may waive.
    fn unmet(run: &Run) -> Vec<Self> {
        // A CRDT check that compared nothing is no pass under any bounds.
        let properties = run.properties.iter().filter(|it| it.name != COMPARED);
        let properties = properties.map(|it| Self::Property(it.name.clone()));
        let all = properties.chain(run.actions.keys().cloned().map(Self::Action));
        let is_unmet = |it: &Self| run.is_correct() && it.status(run) == Status::Unreachable;
        all.filter(is_unmet).collect()
    }

    fn name(&self) -> &str {
        let (Self::Property(name) | Self::Action(name)) = self;
        name
    }

    fn status(&self, run: &Run) -> Status {
        match self {
            Self::Property(name) => {
                let property = run.properties.iter().find(|it| it.name == *name);
                property.map_or(Status::Absent, |it| match it.verdict {
                    Verdict::Reached => Status::Reached,
                    Verdict::Unreached => Status::Unreachable,
                    _ => Status::Unknown,
                })
            }
            Self::Action(kind) => match run.actions.get(kind) {
                None => Status::Absent,
                Some(0) if run.complete => Status::Unreachable,
                Some(0) => Status::Unknown,
                Some(_) => Status::Reached,
            },
        }
    }

    fn waive(&self, run: &mut Run) {
        match self {
            Self::Property(name) => {
                for property in run.properties.iter_mut().filter(|it| it.name == *name) {
                    property.expected = None;
                }
            }
            Self::Action(kind) => _ = run.actions.remove(kind),
        }
    }
}

/// The requirements that a run no longer has to meet.
#[derive(Default)]
pub(super) struct Waiver {
    /// The names of all waived properties and action kinds.
    pub(super) names: Vec<String>,
    /// A warning for each property that may be unreachable because of a bug instead.
    pub(super) warnings: Vec<String>,
}

/// Waives the requirements of a run that its changed bounds rule out. `default` returns the model without `--bound`.
///
/// If `limits` end the search of that model, the run becomes inconclusive. Their state limit does not apply.
pub(super) fn apply(
    outcome: &mut Outcome,
    default: impl FnOnce() -> Option<Box<dyn Subject>>,
    budget: Budget,
    limits: &Limits,
) -> Waiver {
    let run = &mut outcome.run;
    let unmet = Requirement::unmet(run);
    let mut waiver = Waiver::default();
    let Some(default) = (!unmet.is_empty()).then(default).flatten() else {
        return waiver;
    };
    let baseline = search(default, &unmet, budget, limits);
    let limit = baseline.stop.filter(|stop| *stop != Stop::States);
    let is_changed = run.bounds != baseline.run.bounds;
    let is_lowered = is_lowered(&run.bounds, &baseline.run.bounds);
    for requirement in unmet {
        let name = requirement.name();
        let doubt = match (requirement.status(&baseline.run), &requirement) {
            (Status::Unreachable, _) => continue,
            (Status::Unknown, _) if !is_changed => continue,
            (Status::Unknown, _) if limit.is_some() => {
                for property in run.properties.iter_mut().filter(|it| it.name == name) {
                    property.verdict = Verdict::Unknown;
                }
                run.complete = false;
                outcome.stop = limit;
                continue;
            }
            (Status::Unknown, _) => Some(format!(
                "nor in the first {} under the default bounds",
                counted(baseline.run.states, "state")
            )),
            // The search has already warned of every action that is never taken.
            (_, Requirement::Action(_)) => None,
            (Status::Reached, _) if is_lowered => None,
            (Status::Reached, _) => Some("although no bound is lowered".to_owned()),
            (Status::Absent, _) => Some("although only these bounds ask for it".to_owned()),
        };
        let warning = doubt.map(|doubt| format!("`{name}` is never reached, {doubt}"));
        waiver.warnings.extend(warning);
        waiver.names.push(name.to_owned());
        requirement.waive(run);
    }
    waiver
}

/// Turns the unmet requirements of a run under `--no-comparisons` into a warning, unless the run has taken no step.
pub(super) fn of_coverage(run: &mut Run, assurance: Option<&mut Assurance>) {
    let unmet = Requirement::unmet(run);
    let Some(assurance) = assurance.filter(|_| !unmet.is_empty() && run.transitions > 0) else {
        return;
    };
    unmet.iter().for_each(|requirement| requirement.waive(run));
    let names = Vec::from_iter(unmet.iter().map(Requirement::name)).join(", ");
    // The search has already warned of every action that is never taken.
    for requirement in &unmet {
        if let Requirement::Property(name) = requirement {
            assurance
                .warnings
                .push(format!("`{name}` is never reached"));
        }
    }
    let restriction = format!("--no-comparisons waives {names}");
    assurance.restrictions.push(restriction);
}

/// Searches a model until it has decided every requirement, or reaches a limit.
fn search(
    mut subject: Box<dyn Subject>,
    requirements: &[Requirement],
    budget: Budget,
    limits: &Limits,
) -> Outcome {
    let mut options = CheckOptions::default();
    options.only = requirements.iter().map(|it| it.name().to_owned()).collect();
    // These only save work, so a model may refuse them.
    let _ = subject.set_options(&options);
    let _ = subject.reduce(Reduction::SafetyOnly, budget);
    let started = Instant::now();
    let round = |states| {
        let limits = Limits {
            max_states: Some(states),
            timeout: limits
                .timeout
                .map(|it| it.saturating_sub(started.elapsed())),
            ..limits.clone()
        };
        subject.check(None, budget, &limits, &Unreported)
    };
    let mut outcome = round(ROUNDS[0]);
    for states in &ROUNDS[1..] {
        let is_open = |it: &Requirement| it.status(&outcome.run) == Status::Unknown;
        if outcome.stop == Some(Stop::States) && requirements.iter().any(is_open) {
            outcome = round(*states);
        }
    }
    outcome
}

/// Returns whether some bound is below its default.
fn is_lowered(bounds: &Bounds, defaults: &Bounds) -> bool {
    let is_below = |name, value: u64| Some(value < defaults.get(name)?.as_u64()?);
    let mut bounds = bounds.iter();
    bounds.any(|(name, value)| value.as_u64().and_then(|it| is_below(name, it)) == Some(true))
}

/// The observer of a search whose verdicts are not reported, so that it needs neither an audit nor a hint.
struct Unreported;

impl Observer for Unreported {
    fn progress(&self, _: &Progress) {}

    fn defer(&self, _: Diagnosis) -> Option<Diagnosis> {
        None
    }
}
