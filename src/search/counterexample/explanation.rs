//! The displayed states and diagram of a path. They are saved with a counterexample, so that it can be shown without
//! the model.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::format::{Counterexample, SCHEMA};
use crate::limits::Provisional;
use crate::model::{Lane, Mark, MarkKind, Scripted};
use crate::readable::{self, Selection};

/// The data needed to display a path: the violated property, the participants, and the effect of each step.
#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Explanation {
    /// The values that violate the property, such as `a reads 2, b reads 1`. Empty if nothing is violated.
    ///
    /// One line for each [assumption](crate::model::Assumption) that the path breaks comes first.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause: String,
    /// A one-sentence description of the violated property.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub statement: String,
    /// The property's id in the specification, such as `CTR-S3`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The participants, in the order of the sequence diagram.
    pub lanes: Vec<Lane>,
    /// The steps that have led to the initial state.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub script: Vec<Scripted>,
    /// The initial state as a [`readable`] value.
    pub start: Value,
    pub steps: Vec<Explained>,
    /// Each replica's name and view, before the first step and after each. Empty if the model provides none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub views: Vec<Vec<(String, String)>>,
    /// Lines that explain what is wrong after the last step, if the model provides any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conclusion: Vec<String>,
    /// For the accepted prefix of a rejected log, the first rejected line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unexplained: Option<Value>,
    /// For a node in another language, the keys of its scenario.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scenario: Option<serde_json::Map<String, Value>>,
}

/// The effect of one step of a path: its change to the state, and its marks in the sequence diagram.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Explained {
    /// The change to the readable state, as a JSON merge patch.
    pub change: Value,
    /// The paths of the fields that become null, which a merge patch cannot express.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    nulls: Vec<Vec<String>>,
    /// The step's arrows and symbols in a sequence diagram.
    pub marks: Vec<Mark>,
    /// The steps within this one, if it runs a whole exchange.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inner: Vec<String>,
    /// The time of the step in nanoseconds since the first node has started, if the path depends on time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<u64>,
    /// The model's current text for the step's action, if it differs from the saved text.
    #[serde(skip)]
    pub(crate) new_text: Option<String>,
}

impl Explained {
    /// Returns the words that follow the step's text to give its time, or nothing if it has none.
    #[must_use]
    pub fn time_suffix(&self) -> String {
        let suffix = |nanos| format!(" (at {:?})", std::time::Duration::from_nanos(nanos));
        self.time.map(suffix).unwrap_or_default()
    }

    pub(super) fn new(before: &Value, after: &Value, marks: Vec<Mark>) -> Self {
        let change = readable::patch(before, after);
        Explained {
            inner: Vec::new(),
            time: None,
            nulls: readable::nulls(&change, after),
            change,
            marks,
            new_text: None,
        }
    }
}

impl Explanation {
    /// Returns an explanation that has a diagram but no states.
    pub fn drawn(lanes: Vec<Lane>, marks: Vec<Vec<Mark>>) -> Self {
        let steps = marks
            .into_iter()
            .map(|marks| Explained::new(&Value::Null, &Value::Null, marks));
        Explanation {
            lanes,
            steps: steps.collect(),
            ..Explanation::default()
        }
    }

    /// Returns a diagram with each step of `found` on a single lane, which needs neither the model nor a saved diagram.
    #[must_use]
    pub fn of_steps(found: &Counterexample) -> Self {
        let lane = Lane {
            name: found.system.clone(),
            runs: true,
        };
        let marks = vec![vec![Mark::new(MarkKind::Local, &lane.name)]; found.steps.len()];
        Self::drawn(vec![lane], marks)
    }

    /// Returns the whole state before the first step and after each, as readable values.
    #[must_use]
    pub fn states(&self) -> Vec<Value> {
        let mut states = vec![self.start.clone()];
        for step in &self.steps {
            let mut next = states.last().cloned().unwrap_or_default();
            readable::apply(&mut next, &step.change);
            for path in &step.nulls {
                readable::set_null(&mut next, path);
            }
            states.push(next);
        }
        states
    }

    /// Returns each step's changes to the state, one per line.
    #[must_use]
    pub fn changes(&self) -> Vec<Vec<String>> {
        let states = self.states();
        let pairs = states.windows(2);
        pairs
            .map(|pair| readable::changes(&pair[0], &pair[1]))
            .collect()
    }
}

impl Selection<'_> {
    /// Returns a copy of an explanation whose states have only the selected parts.
    #[must_use]
    pub fn of(&self, explanation: &Explanation) -> Explanation {
        let select = |state| self.apply(state).unwrap_or_else(|| json!({}));
        let states = explanation.states();
        let states = Vec::from_iter(states.iter().map(select));
        let steps = explanation.steps.iter().zip(states.windows(2));
        let steps = steps.map(|(step, pair)| Explained {
            inner: step.inner.clone(),
            time: step.time,
            new_text: step.new_text.clone(),
            ..Explained::new(&pair[0], &pair[1], step.marks.clone())
        });
        Explanation {
            start: states[0].clone(),
            steps: steps.collect(),
            ..explanation.clone()
        }
    }
}

/// The contents of a counterexample file: the steps and their explanation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Saved {
    #[serde(flatten)]
    pub counterexample: Counterexample,
    /// The displayed states and diagram, or `None` in files from releases that did not save them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explanation: Option<Explanation>,
}

impl Saved {
    /// Reads a file that `concord check --out` wrote in any release. It must be plain UTF-8, as it was written.
    pub fn read(bytes: &[u8]) -> Result<Self, String> {
        let text = str::from_utf8(bytes).map_err(|_| "the file is not UTF-8 text")?;
        serde_json::from_str(text).map_err(|error| {
            // The parser's error helps only if the file was meant to be a counterexample.
            if text.contains(SCHEMA) {
                format!("not a counterexample `{SCHEMA}`: {error}")
            } else {
                format!("not a counterexample `{SCHEMA}`: expected a file that `check --out` wrote")
            }
        })
    }
}

impl From<Counterexample> for Saved {
    fn from(counterexample: Counterexample) -> Self {
        Saved {
            counterexample,
            explanation: None,
        }
    }
}

impl Provisional {
    /// Converts a counterexample for the notice of a run that has not ended. `earlier` is the number of the run's
    /// earlier counterexamples to the same property.
    #[must_use]
    pub fn of(saved: &Saved, earlier: usize) -> Self {
        let found = &saved.counterexample;
        let steps = readable::counted(found.steps.len(), "step");
        Provisional {
            summary: format!("{} is violated in {steps}", found.property),
            earlier,
            saved: serde_json::to_value(saved).expect("a counterexample has a JSON form"),
        }
    }
}
