//! Diagnoses a log line that no behavior of the model explains.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::{self, Display};

use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::format::Origin;
use concord_search::counterexample::path::Path;
use concord_search::counterexample::rerun::EXPLAINED;
use concord_search::counterexample::walk::explain;
use concord_search::limits::{Clock, Limits};
use concord_search::model::logged::Request;
use concord_search::model::{Description, Kind, PropertyInfo, State};
use concord_search::readable::{changes, compact, cut, sorted_by_key, visible};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::event::{Constraint, Hidden};
use super::model::retake;
use super::partition::Partition;
use super::pattern::View;
use super::search::{Goal, Search};
use super::space::{StateCache, Step};
use super::stepper::{PathSummary, States, Stepper};
use super::{LogError, Place, Specification};

/// The maximum number of steps in the explained prefix that is saved with a refusal.
const MAX_STEPS: usize = 100_000;

/// The maximum number of states that a diagnosis examines. The next constants limit the states, steps and characters
/// that it shows.
const EXAMINED: usize = 1_000;
const STATES: usize = 3;
const ALLOWED: usize = 8;
const LENGTH: usize = 400;

/// The maximum number of additional hidden steps that are tried to explain a refused line. `EXTRA_STATES` limits the
/// states that they start from.
const EXTRA_HIDDEN: u16 = 8;
const EXTRA_STATES: usize = 1_000;

/// The diagnosis of the first log line that no behavior of the model explains.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Refusal {
    #[serde(flatten)]
    pub place: Place,
    /// The reason for the refusal: the constraint that no step satisfies, or the event that the line waits for.
    pub why: String,
    /// For each other node, the location of its next line and the reason why that line cannot be explained either.
    pub others: Vec<String>,
    /// The number of states that the system can be in before the line.
    pub state_count: usize,
    /// The possible states that match the line most closely.
    pub states: Vec<Value>,
    /// The steps that the model allows instead, closest match first.
    pub allowed: Vec<Allowed>,
    /// The number of further allowed steps that are not listed.
    pub more_allowed: usize,
    /// The number of hidden steps that would explain the line, if a number slightly above the configured maximum does.
    pub hidden_needed: Option<u16>,
    /// The longest explained prefix of the log, unless it has over 100,000 steps or a limit is reached.
    #[serde(skip)]
    pub prefix: Option<Saved>,
}

/// A step that the model allows in place of the refused log line.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[non_exhaustive]
pub struct Allowed {
    pub action: String,
    /// The differences between the step and the line.
    pub differences: Vec<String>,
}

/// A refused log line with the allowed hidden steps. Counterexamples store it, so that it can be checked again.
#[derive(Serialize, Deserialize)]
struct Unexplained {
    line: Constraint,
    hidden: Hidden,
}

/// Returns whether a previously refused line can now be explained from this state.
pub fn is_explained(model: &Description<'_>, state: &State, unexplained: &Value) -> bool {
    Unexplained::deserialize(unexplained).is_ok_and(|Unexplained { line, hidden }| {
        let limits = Limits::default();
        let clock = Clock::start(&limits);
        let mut stepper = Stepper::new(model, &hidden, &clock, None, Goal::Verdict);
        let states = stepper.states([(state.clone(), PathSummary::initial(0))]);
        explains(&mut stepper, &states, hidden.most, &line)
            .is_some_and(|(is_explained, _)| is_explained)
    })
}

/// Returns whether the model explains a line after up to `most` hidden steps, and the number of states that these steps
/// reach. Returns `None` if a limit is reached.
fn explains(
    stepper: &mut Stepper<'_>,
    states: &States,
    most: u16,
    line: &Constraint,
) -> Option<(bool, usize)> {
    let (states, mut next) = (stepper.with_hidden(states, most).ok()?, States::default());
    // A step that was found before a limit counts.
    let _ = stepper.step(&states, Some(line), None, &mut next);
    Some((!next.is_empty(), states.len()))
}

impl Refusal {
    /// Diagnoses the line at which a search stopped. Returns `None` if the search explained all lines.
    pub(super) fn of(
        mut search: Search<'_>,
        specification: &Specification,
        partition: &Partition<'_>,
    ) -> Result<Option<Self>, LogError> {
        let (end, refused) = search.end();
        let (end, mut first, mut others) = (end.clone(), None, Vec::new());
        for (node, line, wait) in search.order.next(&end) {
            let constraint = line
                .constraint()
                .filter(|_| wait.is_none())
                .map(Cow::into_owned);
            let says = constraint
                .as_ref()
                .map(|constraint| format!("nothing explains {}", cut(constraint.text(), LENGTH)));
            let why = wait.map(|wait| wait.text()).or(says).unwrap_or_default();
            match Some(node) == refused {
                true => first = Some((line.place.clone(), why, constraint)),
                false => others.push(format!("{}: {why}", line.place)),
            }
        }
        let Some((place, why, constraint)) = first else {
            return Ok(None);
        };
        let steps =
            search.order.constraints(&end) + search.simplest().map_or(0, |ways| ways.hidden);
        let before = &search.layer[&end];
        let most = search.stepper.hidden.most;
        let states = search.stepper.with_hidden(before, most);
        let states: Vec<u32> = states
            .as_deref()
            .unwrap_or(before)
            .keys()
            .copied()
            .collect();
        let mut refusal = Refusal {
            place,
            why,
            others,
            state_count: states.len(),
            states: Vec::new(),
            allowed: Vec::new(),
            more_allowed: 0,
            hidden_needed: None,
            prefix: None,
        };
        refusal.examine(&mut search.stepper.space, &states, constraint.as_ref());
        let mut size = states.len();
        for most in most.saturating_add(1)..=most.saturating_add(EXTRA_HIDDEN) {
            let line = constraint.as_ref().filter(|_| size <= EXTRA_STATES);
            match line.and_then(|line| explains(&mut search.stepper, before, most, line)) {
                Some((false, larger)) if larger > size => size = larger,
                found => {
                    refusal.hidden_needed = found.filter(|(fits, _)| *fits).map(|_| most);
                    break;
                }
            }
        }
        drop(search);
        if steps <= MAX_STEPS {
            refusal.prefix = refusal.find_prefix(specification, partition, constraint)?;
        }
        Ok(Some(refusal))
    }

    fn examine(
        &mut self,
        space: &mut StateCache<'_>,
        states: &[u32],
        constraint: Option<&Constraint>,
    ) {
        let mut allowed = BTreeMap::new();
        let mut nearest = Vec::new();
        for &state in states.iter().take(EXAMINED) {
            let steps = constraint
                .map(|constraint| alternatives(space, state, constraint))
                .unwrap_or_default();
            let distance = steps.iter().map(|(distance, _)| *distance).min();
            nearest.push((state, distance.unwrap_or([usize::MAX; 3])));
            allowed.extend(steps.into_iter().map(|(distance, step)| (step, distance)));
        }
        self.states = sorted_by_key(nearest, |(_, distance)| *distance)
            .iter()
            .take(STATES)
            .map(|(state, _)| space.view(*state).value.clone())
            .collect();
        // States may differ only in parts that logs cannot observe.
        self.states.dedup();
        let allowed = sorted_by_key(allowed, |(_, distance)| *distance);
        self.more_allowed = allowed.len().saturating_sub(ALLOWED);
        self.allowed = allowed
            .into_iter()
            .take(ALLOWED)
            .map(|(step, _)| step)
            .collect();
    }

    /// Repeats the search while recording actions, to obtain the longest explained prefix of the log.
    fn find_prefix(
        &self,
        specification: &Specification,
        partition: &Partition<'_>,
        line: Option<Constraint>,
    ) -> Result<Option<Saved>, LogError> {
        let clock = Clock::start(&specification.limits);
        let search = Search::run(specification, partition, &clock, Goal::Path)?;
        let origin = Origin {
            model: &specification.name,
            variant: &specification.variant,
        };
        let ways = search.simplest().filter(|_| search.stop.is_none());
        Ok(ways.map(|ways| {
            let (model, hidden) = (&specification.model, search.stepper.hidden.clone());
            let trail = ways.trail();
            let mut states = vec![model.initial().swap_remove(trail.initial as usize)];
            for (at, action) in trail.actions.iter().enumerate() {
                states.push(retake(model, &states[at], action));
            }
            let path = Path {
                states,
                actions: trail.actions,
            };
            let property = PropertyInfo::new(EXPLAINED, Kind::Always);
            let mut explanation = explain(model, &path);
            explanation.statement =
                format!("After these steps comes {}: {}.", self.place, self.why);
            explanation.unexplained = line.map(|line| json!(Unexplained { line, hidden }));
            Saved {
                counterexample: origin.counterexample(model, &property, &path, None),
                explanation: Some(explanation),
            }
        }))
    }
}

/// Returns the steps that are possible in a state, each with a measure of how much it differs from the refused line: in
/// kind, in arguments, and in total.
fn alternatives(
    space: &mut StateCache<'_>,
    state: u32,
    line: &Constraint,
) -> Vec<([usize; 3], Allowed)> {
    let compare = |name, pattern: &Option<Value>, view: &View| {
        (pattern.as_ref()).map_or_else(Vec::new, |pattern| view.differences(name, pattern))
    };
    let violated = |space: &StateCache<'_>, target| {
        let holds = line.fields.is_none()
            || (space.model).line_holds(&line.line(), space.state(state), space.state(target));
        Vec::from_iter((!holds).then(|| "a line constraint does not hold".to_owned()))
    };
    let before = compare(line.before_name(), &line.before, space.view(state));
    if line.kinds.is_empty() {
        let before = [before, violated(space, state)].concat();
        return vec![(
            [0, 0, before.len()],
            Allowed {
                action: "no step".to_owned(),
                differences: before,
            },
        )];
    }
    let request = Request {
        line: line.line(),
        is_hidden: false,
        lifts_bounds: false,
    };
    let (constructed, listed) = (space.constructed(state, &request), space.listed(state));
    let alternative = |step: &Step| {
        let target = space
            .target(state, step)
            .filter(|_| step.exceeds.get().is_none())?;
        let label = space.label(step.label);
        let (action, args) = (label.text.clone(), compare("args", &line.args, &label.args));
        if !line.has_kind(label) {
            return Some((
                [1, args.len(), 0],
                Allowed {
                    action,
                    differences: vec![format!("its kind is {}", label.kind)],
                },
            ));
        }
        let differences = [
            &args[..],
            &before,
            &compare("after", &line.after, space.view(target)),
            &violated(space, target),
        ]
        .concat();
        // A listed action that the line did not construct has no difference to show.
        if differences.is_empty() {
            return None;
        }
        Some((
            [0, args.len(), differences.len()],
            Allowed {
                action,
                differences,
            },
        ))
    };
    let steps = constructed
        .iter()
        .flat_map(|steps| steps.iter())
        .chain(listed.iter());
    steps.filter_map(alternative).collect()
}

impl Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "  {}: {}", self.place, visible(&self.why))?;
        match self.state_count {
            0 => writeln!(f, "  the model has no initial state")?,
            1 => writeln!(f, "  the system is in this state:")?,
            all if all == self.states.len() => {
                writeln!(f, "  the system is in one of these states:")?
            }
            all => writeln!(
                f,
                "  the system is in one of {all} states, of which these come nearest:"
            )?,
        }
        for (at, state) in self.states.iter().enumerate() {
            let text = match at {
                1.. if state.is_object() => {
                    format!("or with {}", changes(&self.states[0], state).join("; "))
                }
                _ => compact(state),
            };
            writeln!(f, "    {}", visible(&cut(text, LENGTH)))?;
        }
        if !self.allowed.is_empty() {
            writeln!(f, "  the model allows:")?;
        }
        for Allowed {
            action,
            differences,
        } in &self.allowed
        {
            writeln!(
                f,
                "    {}: {}",
                visible(action),
                visible(&cut(differences.join("; "), LENGTH))
            )?;
        }
        if self.more_allowed > 0 {
            writeln!(f, "    and {} more", self.more_allowed)?;
        }
        if let Some(steps) = self.hidden_needed {
            writeln!(
                f,
                "  {steps} hidden steps before the line would explain it, which is above the maximum"
            )?;
        }
        self.others
            .iter()
            .try_for_each(|other| writeln!(f, "  also stuck at {}", visible(other)))
    }
}
