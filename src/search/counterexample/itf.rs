//! Writes counterexamples in the Informal Trace Format of Apalache and Quint (Apalache ADR-015).

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::explanation::Explanation;
use super::format::Counterexample;
use crate::readable::{NAME, object_of};

/// The only variable of a model whose states have no named parts.
const STATE: &str = "state";

impl Counterexample {
    /// Returns the states of `explanation` as a trace in the Informal Trace Format (ITF).
    ///
    /// The top-level parts of the states are the variables, and the `#meta` of each state has the action that led to it.
    /// For a liveness violation, `loop` is the index of the state that the last state repeats.
    ///
    /// These are the displayed states. For a trace that can be validated against the model, use
    /// `concord graph --format itf`.
    #[must_use]
    pub fn to_itf(&self, explanation: &Explanation) -> String {
        self.itf_of(explanation.states())
    }

    /// Returns the ITF trace with these states: the initial one, and one for each step.
    pub fn itf_of(&self, mut states: Vec<Value>) -> String {
        // ITF reserves names that begin with `#`.
        let are_variables =
            |parts: &Map<_, _>| !parts.keys().any(|name: &String| name.starts_with('#'));
        let has_variables = |state: &Value| state.as_object().is_some_and(are_variables);
        let is_wrapped = !states.iter().all(has_variables);
        if is_wrapped {
            for state in &mut states {
                *state = json!({ STATE: state.take() });
            }
        }
        let parts = states.iter().filter_map(Value::as_object);
        let variables: BTreeSet<_> = parts.flat_map(Map::keys).collect();
        let encode = |(index, state): (usize, &Value)| -> Value {
            let mut meta = json!({ "index": index });
            if is_wrapped {
                meta["wrapped"] = STATE.into();
            }
            if let Some(step) = index.checked_sub(1).and_then(|step| self.steps.get(step)) {
                meta["action"] = step.action.clone();
                meta["text"] = step.text.as_str().into();
            }
            let values = variables
                .iter()
                .map(|name| (name.as_str(), expression(&state[name])));
            object_of(values.chain([("#meta", meta)]))
        };
        let description = match &*self.property {
            "" => "a walk".to_owned(),
            property => format!("violates {property}"),
        };
        let mut trace = json!({
            "#meta": {
                "format": "ITF",
                "format-description": "https://apalache-mc.org/docs/adr/015adr-trace.html",
                "source": format!("{}@{}", self.model, self.variant),
                "description": description,
            },
            "vars": variables,
            "states": states.iter().enumerate().map(encode).collect::<Value>(),
        });
        // A liveness violation without a cycle stutters in its last state.
        let is_liveness = self.kind.is_liveness();
        let start = self.cycle_start.or(is_liveness.then_some(self.steps.len()));
        if let Some(start) = start.filter(|start| *start < states.len()) {
            trace["loop"] = start.into();
        }
        format!("{trace:#}\n")
    }
}

/// Returns whether `name` can be a field of an ITF record. ITF readers turn fields into identifiers, and the Python
/// reader rejects [`NAME`], which is a keyword there.
fn is_field_name(name: &str) -> bool {
    name != NAME
        && name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name
            .chars()
            .all(|char| char.is_ascii_alphanumeric() || char == '_')
}

fn expression(value: &Value) -> Value {
    match value {
        // ITF has neither null nor fractions, and every state must define every variable.
        Value::Null => json!({ "tag": "None", "value": { "#tup": [] } }),
        Value::Number(number) if number.is_f64() => {
            json!({ "#unserializable": number.to_string() })
        }
        Value::Number(number) => json!({ "#bigint": number.to_string() }),
        Value::Bool(_) | Value::String(_) => value.clone(),
        Value::Array(elements) => elements.iter().map(expression).collect(),
        Value::Object(fields) => {
            let pairs = fields.iter().map(|(name, field)| (name, expression(field)));
            // An empty record would match every state.
            let is_record = !fields.is_empty() && fields.keys().all(|name| is_field_name(name));
            if is_record || is_tagged(fields) {
                object_of(pairs)
            } else {
                json!({ "#map": pairs.collect::<Vec<_>>() })
            }
        }
    }
}

/// Returns whether an object already has the form of an ITF set, map or integer.
fn is_tagged(fields: &Map<String, Value>) -> bool {
    let is_pair = |pair: &Value| pair.as_array().is_some_and(|pair| pair.len() == 2);
    fields.len() == 1
        && fields
            .iter()
            .all(|(tag, content)| match (tag.as_str(), content) {
                ("#set", Value::Array(_)) | ("#bigint", Value::String(_)) => true,
                ("#map", Value::Array(pairs)) => pairs.iter().all(is_pair),
                _ => false,
            })
}
