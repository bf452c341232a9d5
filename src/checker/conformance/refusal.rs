//! Why no behaviour explains a line.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::event::{Constraint, Hidden};
use super::model::DETERMINISTIC;
use super::pattern::differences;
use super::search::{Search, States, Stepper};
use super::space::Space;
use super::{Log, LogError, Place, Specification};
use crate::counterexample::explanation::Saved;
use crate::counterexample::format::{Counterexample, Origin};
use crate::counterexample::path::Path;
use crate::counterexample::rerun::EXPLAINED;
use crate::counterexample::walk::explain;
use crate::model::{Description, Kind, PropertyInfo, State};
use crate::readable::{changes, compact, cut, visible};
use crate::search::limits::Limits;

/// Maximum length of a saved prefix.
const MAX_STEPS: usize = 100_000;

/// Most states that are looked at, and that are shown; most steps that are shown; most characters of a state.
const EXAMINED: usize = 1_000;
const STATES: usize = 3;
const ALLOWED: usize = 8;
const LENGTH: usize = 400;

/// The first line that no behaviour explains.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Refusal {
    #[serde(flatten)]
    pub place: Place,
    /// What it says, or what it waits for.
    pub why: String,
    /// The same of the next lines of the other nodes.
    pub others: Vec<String>,
    /// How many states the system can be in there.
    pub state_count: usize,
    /// Those of them that come nearest to the line.
    pub states: Vec<Value>,
    /// The steps that the model allows there, the nearest first.
    pub allowed: Vec<Allowed>,
    /// How many more it allows.
    pub more_allowed: usize,
    /// The longest part that is explained, unless that has over 100,000 steps or a limit is reached.
    #[serde(skip)]
    pub prefix: Option<Saved>,
}

/// A step that the model allows in place of a line.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[non_exhaustive]
pub struct Allowed {
    pub action: String,
    /// How it differs from the line.
    pub differences: Vec<String>,
}

/// What a counterexample keeps of the line, so that it can be judged again.
#[derive(Serialize, Deserialize)]
struct Unexplained {
    line: Constraint,
    hidden: Hidden,
}

/// Whether a line that was refused is explained from this state now.
pub(crate) fn is_explained(model: &Description<'_>, state: &State, unexplained: &Value) -> bool {
    Unexplained::deserialize(unexplained).is_ok_and(|Unexplained { line, hidden }| {
        let (limits, mut next) = (Limits::default(), States::default());
        let mut stepper = Stepper::new(model, &hidden, &limits);
        let states = stepper.begin(vec![state.clone()], false);
        // What was found before a limit counts.
        let _ = stepper
            .with_hidden(&states)
            .and_then(|states| stepper.step(&states, &line, &mut next));
        !next.is_empty()
    })
}

impl Refusal {
    /// None if all lines are explained.
    pub(super) fn of(
        mut search: Search<'_>,
        specification: &Specification,
        log: &Log,
    ) -> Result<Option<Self>, LogError> {
        let (end, refused) = search.end();
        let (end, mut first, mut others) = (end.clone(), None, Vec::new());
        for (node, line, wait) in search.order.next(&end) {
            let constraint = line.event.constraint.clone().filter(|_| wait.is_none());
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
        let states = search.stepper.with_hidden(before);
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
            prefix: None,
        };
        refusal.examine(&mut search.stepper.space, &states, constraint.as_ref());
        drop(search);
        if steps <= MAX_STEPS {
            refusal.prefix = refusal.find_prefix(specification, log, constraint)?;
        }
        Ok(Some(refusal))
    }

    fn examine(&mut self, space: &mut Space<'_>, states: &[u32], constraint: Option<&Constraint>) {
        let (mut allowed, mut nearest) = (BTreeMap::new(), Vec::new());
        for (at, &state) in states.iter().enumerate().take(EXAMINED) {
            let steps = constraint
                .map(|constraint| alternatives(space, state, constraint))
                .unwrap_or_default();
            nearest.push((
                steps
                    .iter()
                    .map(|(distance, _)| *distance)
                    .min()
                    .unwrap_or([usize::MAX; 3]),
                at,
            ));
            allowed.extend(steps.into_iter().map(|(distance, step)| (step, distance)));
        }
        nearest.sort_unstable();
        self.states = nearest
            .iter()
            .take(STATES)
            .map(|(_, at)| space.view(states[*at]).clone())
            .collect();
        // States may differ only in what no log sees.
        self.states.dedup();
        let mut allowed = Vec::from_iter(allowed);
        allowed.sort_by_key(|(_, distance)| *distance);
        self.more_allowed = allowed.len().saturating_sub(ALLOWED);
        self.allowed = allowed
            .into_iter()
            .take(ALLOWED)
            .map(|(step, _)| step)
            .collect();
    }

    /// Searches once more, and keeps paths this time.
    fn find_prefix(
        &self,
        specification: &Specification,
        log: &Log,
        line: Option<Constraint>,
    ) -> Result<Option<Saved>, LogError> {
        let search = Search::run(specification, log, true)?;
        let origin = Origin {
            model: &specification.name,
            variant: &specification.variant,
        };
        let ways = search.simplest().filter(|_| search.stop.is_none());
        Ok(ways.map(|ways| {
            let (model, hidden) = (&specification.model, log.rules.hidden.clone());
            let path = Path::of_listed(model, &ways.path()).expect(DETERMINISTIC);
            let property = PropertyInfo::new(EXPLAINED, Kind::Always);
            let mut explanation = explain(model, &path);
            explanation.statement =
                format!("After these steps comes {}: {}.", self.place, self.why);
            explanation.unexplained = line.map(|line| json!(Unexplained { line, hidden }));
            Saved {
                counterexample: Counterexample::new(model, &origin, &property, &path, None),
                explanation: Some(explanation),
            }
        }))
    }
}

/// What can happen in a state, and in how many ways it differs from a line: in kind, in arguments, and in all.
fn alternatives(
    space: &mut Space<'_>,
    state: u32,
    line: &Constraint,
) -> Vec<([usize; 3], Allowed)> {
    let compare = |place, pattern: &Option<Value>, value: &Value| {
        let mut all = Vec::new();
        pattern
            .iter()
            .for_each(|pattern| differences(place, pattern, value, &mut all));
        all
    };
    let before = compare(line.before_name(), &line.before, space.view(state));
    if line.kinds.is_empty() {
        return vec![(
            [0, 0, before.len()],
            Allowed {
                action: "no step".to_owned(),
                differences: before,
            },
        )];
    }
    let labels: Vec<u32> = space.listed(state).collect();
    let alternative = |(number, label)| {
        let target = space.target(state, number)?;
        let label = space.label(label);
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
        ]
        .concat();
        Some((
            [0, args.len(), differences.len()],
            Allowed {
                action,
                differences,
            },
        ))
    };
    (0..).zip(labels).filter_map(alternative).collect()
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
        self.others
            .iter()
            .try_for_each(|other| writeln!(f, "  also stuck at {}", visible(other)))
    }
}
