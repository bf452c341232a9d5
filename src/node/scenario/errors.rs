//! Explains why a text is no scenario. The messages of the parsers name Rust types, and for JSON no key.

use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use super::Scenario;
use crate::json::{Json, excerpt};

/// The maximum number of edits between an unknown key and the one that is suggested for it.
const MAX_EDITS: usize = 2;

/// Explains a text that is not a table in TOML.
pub(super) fn of_toml(text: &str, error: &toml::de::Error) -> String {
    if serde_json::from_str::<Value>(text).is_ok() {
        return r#"a scenario in JSON must be an object, such as {"nodes": 3}"#.to_owned();
    }
    let offset = error.span().map_or(0, |span| span.start);
    let before = text.get(..offset).unwrap_or_default();
    let mut lines = text.lines().skip(before.matches('\n').count());
    let has_colon = lines.next().is_some_and(|line| line.contains(':'));
    let is_word = text
        .get(offset..)
        .is_some_and(|rest| rest.starts_with(char::is_alphabetic));
    let hint = if is_word && before.trim_end_matches(' ').ends_with('=') {
        "text needs quotes, and `true` and `false` are in lower case"
    } else if has_colon || text.starts_with("---") {
        "TOML has `key = value`, also between braces, and not `key: value`; YAML is not supported"
    } else {
        ""
    };
    format!("it is neither TOML nor JSON: {error}{hint}")
}

/// Explains the first key that is unknown, or whose value has the wrong type.
pub(super) fn of_keys(keys: &Map<String, Value>) -> Option<String> {
    keys.iter().find_map(|(key, value)| match value {
        Value::Object(crdt) if key == "crdt" => crdt
            .iter()
            .find_map(|(key, value)| of_key(Place::Crdt, key, value)),
        _ => of_key(Place::Top, key, value),
    })
}

/// The table that has a key.
#[derive(Clone, Copy)]
enum Place {
    Top,
    Crdt,
}

impl Place {
    /// Returns the parser's error for a scenario that has only this key.
    fn error(self, key: &str, value: &Value) -> Option<String> {
        let scenario = match self {
            Place::Top => json!({ key: value }),
            Place::Crdt => json!({ "crdt": { key: value } }),
        };
        Some(Scenario::deserialize(scenario).err()?.to_string())
    }

    /// Returns the known keys, which serde lists only in the error for an unknown one.
    fn keys(self) -> Vec<String> {
        let error = self.error("", &Value::Null).unwrap_or_default();
        let quoted = expectation(&error).split('`').skip(1).step_by(2);
        quoted.map(str::to_owned).collect()
    }
}

fn of_key(place: Place, key: &str, value: &Value) -> Option<String> {
    let error = place.error(key, value)?;
    if !place.keys().iter().any(|known| known == key) {
        return Some(unknown_key(place, key));
    }
    let expected = match (key, expectation(&error)) {
        ("timer_firings", _) => return Some(error),
        ("crdt", _) => "a table, which the line `[crdt]` begins",
        ("order", _) => r#""any" or "fifo""#,
        ("delivery", _) => r#""causal", "per_sender", "any" or "never""#,
        ("faulty_nodes", _) => "a list of indices of nodes, such as [0, 1]",
        ("linearizable" | "causal" | "eventual", _) => r#"a data type, such as "register""#,
        ("script", _) => r#"a list of steps, such as ["timer at a", "deliver a -> b"]"#,
        ("timeout", _) => "a number of seconds",
        ("max_delay" | "clock_skew", _) => "a number of milliseconds",
        (_, "u8") => "a whole number from 0 to 255",
        (_, "usize") => "a whole number that is not negative",
        (_, "f64") => "a number",
        (_, "a boolean") => "true or false",
        (_, other) => other,
    };
    let value = Json::new(value.clone());
    Some(format!("`{key}` must be {expected}, not {value}"))
}

fn unknown_key(place: Place, key: &str) -> String {
    let (other, of_table, move_it) = match place {
        Place::Top => (Place::Crdt, "", "belongs in the table `crdt`"),
        Place::Crdt => (
            Place::Top,
            " in the table `crdt`",
            "does not belong in the table `crdt`; in TOML, move it above the line `[crdt]`",
        ),
    };
    if other.keys().iter().any(|known| known == key) {
        return format!("`{key}` {move_it}");
    }
    let key = excerpt(key);
    let known = place.keys();
    let edits = |known: &&String| strsim::osa_distance(&key, known);
    let hint = match known.iter().min_by_key(edits) {
        Some(nearest) if edits(&nearest) <= MAX_EDITS => format!("did you mean `{nearest}`?"),
        _ => format!("the keys are {}", known.join(", ")),
    };
    format!("unknown key `{key}`{of_table}; {hint}")
}

/// Returns the end of an error of serde, which says what it has expected.
fn expectation(error: &str) -> &str {
    error.rsplit(", expected ").next().unwrap_or(error)
}
