//! Relates the variants of Quint and Apalache, `{"tag": name, "value": payload}`, to the values of Rust enums.

use concord_search::readable::{self, NAME};
use serde_json::{Map, Value, json};

/// Returns the name and the payload of a variant.
pub(super) fn split(pattern: &Value) -> Option<(&str, &Value)> {
    let fields = pattern.as_object().filter(|fields| fields.len() == 2)?;
    Some((fields.get("tag")?.as_str()?, fields.get("value")?))
}

/// Returns whether a payload stands for none, in any of the forms that Quint and Apalache have written.
pub(super) fn is_unit(payload: &Value) -> bool {
    let is_empty = super::pattern::elements(payload).is_some_and(<[_]>::is_empty);
    is_empty
        || *payload == json!({})
        || *payload == "U_OF_UNIT"
        || *payload == json!({ "tag": "UNIT" })
}

/// The value of a Rust enum.
pub(super) struct Constructor {
    pub(super) name: String,
    /// The fields, by name or position.
    pub(super) fields: Map<String, Value>,
}

impl Constructor {
    /// Reads a part of a model's state as an enum, in the form of its `Debug` text or of `serde`.
    pub(super) fn of(value: &Value) -> Option<Self> {
        let mut fields = Map::new();
        let name = match value {
            Value::Null => "None".to_owned(),
            // Readable states leave short tuples as text.
            Value::String(text) if text.ends_with(')') => {
                let parsed = readable::data(&format_args!("{text}"));
                return Self::of(Some(&parsed).filter(|parsed| parsed.is_object())?);
            }
            Value::String(name) => name.clone(),
            Value::Object(all) if all.contains_key(NAME) => {
                fields = all.clone();
                fields.remove(NAME)?.as_str()?.to_owned()
            }
            Value::Object(all) if all.len() == 1 => {
                let (name, payload) = all.iter().next()?;
                fields.insert("0".to_owned(), payload.clone());
                name.clone()
            }
            _ => return None,
        };
        Some(Constructor { name, fields })
    }

    /// Returns the only field, which a payload may give alone.
    pub(super) fn only_field(&self) -> Option<(&String, &Value)> {
        self.fields.iter().next().filter(|_| self.fields.len() == 1)
    }

    /// Returns all fields as a record or, if there are several without names, as a tuple.
    pub(super) fn payload(&self) -> Option<Value> {
        let position = |index: usize| self.fields.get(&index.to_string()).cloned();
        match (position(0), self.fields.len()) {
            (_, 0) | (Some(_), 1) => None,
            (Some(_), length) => (0..length).map(position).collect(),
            (None, _) => Some(self.fields.clone().into()),
        }
    }
}
