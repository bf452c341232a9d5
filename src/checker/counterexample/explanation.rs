//! What people are shown of a path beside its actions. It is saved with a counterexample, so that this can be
//! shown without the model.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::format::{Counterexample, SCHEMA};
use crate::model::{Lane, Mark};
use crate::readable;

/// A path for people: what it violates, who takes part, and what each step does.
#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Explanation {
    /// The values that violate the property, such as `a reads 2, b reads 1`. Empty if the property provides none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause: String,
    /// What is claimed, in one sentence.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub statement: String,
    /// Id of the claim in the spec, if it has one: `CTR-S3`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Who takes part, in the order of a sequence diagram.
    pub lanes: Vec<Lane>,
    /// The initial state as a [`readable`] value.
    pub start: Value,
    pub steps: Vec<Explained>,
    /// Each replica's name and view, before the first step and after each. Empty if the model provides none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub views: Vec<Vec<(String, String)>>,
    /// Lines that explain what is wrong after the last step, if the model provides any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conclusion: Vec<String>,
    /// Of the explained part of a log: what its next line says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) unexplained: Option<Value>,
}

/// What a step does.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Explained {
    /// How it changes the readable state, as a JSON merge patch.
    pub change: Value,
    /// What a sequence diagram shows of it.
    pub marks: Vec<Mark>,
    /// The text of the action that was executed, if the counterexample has another.
    #[serde(skip)]
    pub(crate) new_text: Option<String>,
}

impl Explanation {
    /// What a diagram alone needs.
    pub(crate) fn drawn(lanes: Vec<Lane>, marks: Vec<Vec<Mark>>) -> Self {
        let steps = marks.into_iter().map(|marks| Explained {
            change: Value::Null,
            marks,
            new_text: None,
        });
        Explanation {
            lanes,
            steps: steps.collect(),
            ..Explanation::default()
        }
    }

    /// The whole state before the first step and after each, as readable values.
    #[must_use]
    pub fn states(&self) -> Vec<Value> {
        let mut states = vec![self.start.clone()];
        for step in &self.steps {
            let mut next = states.last().cloned().unwrap_or_default();
            readable::apply(&mut next, &step.change);
            states.push(next);
        }
        states
    }

    /// What each step changed, one difference a line.
    #[must_use]
    pub fn changes(&self) -> Vec<Vec<String>> {
        let states = self.states();
        let pairs = states.windows(2);
        pairs
            .map(|pair| readable::changes(&pair[0], &pair[1]))
            .collect()
    }
}

/// A counterexample as it is saved, with what people are shown of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Saved {
    #[serde(flatten)]
    pub counterexample: Counterexample,
    /// None in files of releases that saved none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explanation: Option<Explanation>,
}

impl Saved {
    /// Reads a file that `concord check --out` wrote, in whatever release.
    pub fn read(bytes: &[u8]) -> Result<Self, String> {
        let text = decoded(bytes)?;
        serde_json::from_str(&text)
            .map_err(|error| format!("not a counterexample `{SCHEMA}`: {error}"))
    }
}

/// The text of a file that an editor may have saved in another encoding than concord did.
fn decoded(bytes: &[u8]) -> Result<String, String> {
    let units = |read: fn([u8; 2]) -> u16, bytes: &[u8]| {
        let units = bytes.chunks(2).map(|pair| match pair {
            [one, other] => read([*one, *other]),
            // Half a unit is no character.
            _ => 0xd800,
        });
        String::from_utf16(&units.collect::<Vec<_>>())
            .map_err(|_| "the file begins as UTF-16 and does not go on as such".to_owned())
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => units(u16::from_le_bytes, rest),
        [0xfe, 0xff, rest @ ..] => units(u16::from_be_bytes, rest),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => String::from_utf8(rest.to_vec())
            .map_err(|_| "the file is no text in UTF-8 or UTF-16".to_owned()),
    }
}
