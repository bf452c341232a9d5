//! Refuses the calls and the expected view of a scenario if JSON would change them.

use serde_json::Value;

use super::Scenario;
use crate::json::Json;
use crate::json::round_trip::Usage;
use crate::{Error, Node};

impl Scenario {
    /// Checks the values that the scenario's methods were given. `views` is the usage of the nodes' views.
    pub(crate) fn validate_values<N: Node>(&self, views: Usage) -> Result<(), Error> {
        let calls = self.listed_calls().unwrap_or_default().concat();
        for (original, json) in self.original_calls.iter().zip(&calls) {
            original.check_as::<N::Call>(json, "call")?;
        }
        if let Some((original, json)) = self.original_expect.as_ref().zip(self.expect.as_ref()) {
            // It is only compared, so a null is its only loss, unless its type reads that back.
            let subject = "expected view";
            original
                .check_as::<N::View>(json, subject)
                .or_else(|_| original.check_nulls(json, subject, views))?;
        }
        Ok(())
    }

    /// Checks the values of a scenario that was read from this JSON text.
    pub(super) fn validate_json(text: &str) -> Result<(), String> {
        Json::oversized_integer(text.as_bytes()).map_or(Ok(()), |integer| {
            Err(format!(
                "the integer {integer} does not fit into 64 bits; write it as a string"
            ))
        })
    }

    /// Checks the values of a scenario that was read from TOML.
    pub(super) fn validate_toml(&self) -> Result<(), String> {
        for (key, value) in [("calls", &self.calls), ("expect", &self.expect)] {
            if let Some(part) = value.as_deref().and_then(converted_part) {
                return Err(format!(
                    "`{key}` has {part}, which JSON cannot carry; write it as a string"
                ));
            }
        }
        Ok(())
    }
}

/// Names the first part of a TOML value that has changed in its JSON form.
fn converted_part(value: &Value) -> Option<&'static str> {
    match value {
        // TOML has no null of its own.
        Value::Null => Some("`nan` or `inf`"),
        Value::Object(fields) if fields.contains_key("$__toml_private_datetime") => {
            Some("a date or a time")
        }
        Value::Object(fields) => fields.values().find_map(converted_part),
        Value::Array(elements) => elements.iter().find_map(converted_part),
        _ => None,
    }
}
