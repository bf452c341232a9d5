//! Conversions to JSON values that several formats share.

use serde_json::map::Entry;
use serde_json::{Map, Number, Value};

use crate::readable::cut;

/// The only key of an object that represents a set.
pub(crate) const SET: &str = "#set";

/// Maximum size of a composite map key as text. Each level of nested keys doubles the escapes.
const MAX_KEY: usize = 64 << 10;

pub(super) fn set(elements: Vec<Value>) -> Value {
    Map::from_iter([(SET.to_owned(), elements.into())]).into()
}

/// Returns a map key as text.
pub(super) fn key(value: Value) -> Result<String, String> {
    match value {
        Value::String(text) => Ok(text),
        other => Some(other.to_string())
            .filter(|text| text.len() <= MAX_KEY)
            .ok_or_else(|| format!("a key exceeds the maximum size of {} KiB", MAX_KEY >> 10)),
    }
}

/// Returns a decimal integer as a number, or as a string if it exceeds 64 bits. Returns `None` for other text.
pub(super) fn integer(text: &str) -> Option<Value> {
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let number = text.parse().ok().and_then(Number::from_i128);
    Some(number.map_or_else(|| text.into(), Value::Number))
}

/// Returns unquoted text as a number or a boolean if that prints as the same text, and otherwise as a string.
pub(super) fn scalar(text: &str) -> Value {
    match (text, text.parse::<Number>()) {
        ("true", _) => true.into(),
        ("false", _) => false.into(),
        // Whole floats compare as integers, which would make the version `1.0` equal to `1`.
        (_, Ok(number)) if number.to_string() == text && !text.ends_with(".0") => number.into(),
        _ => text.into(),
    }
}

/// Returns the error message for a duplicate key.
pub(super) fn duplicate(key: &str) -> String {
    format!("duplicate key `{}`", cut(key.to_owned(), 100))
}

/// Inserts a field, or fails if its key is already present.
pub(super) fn insert_new(
    fields: &mut Map<String, Value>,
    key: String,
    value: Value,
) -> Result<(), String> {
    match fields.entry(key) {
        Entry::Occupied(entry) => Err(duplicate(entry.key())),
        Entry::Vacant(entry) => {
            entry.insert(value);
            Ok(())
        }
    }
}

/// Inserts a field. If its key is already present, keeps the first value under `#key` and returns the key.
pub(super) fn insert_shadowing(
    fields: &mut Map<String, Value>,
    key: String,
    value: Value,
) -> Option<String> {
    match fields.entry(key) {
        Entry::Occupied(mut entry) => {
            let (key, shadowed) = (entry.key().clone(), entry.insert(value));
            fields.entry(format!("#{key}")).or_insert(shadowed);
            Some(key)
        }
        Entry::Vacant(entry) => {
            entry.insert(value);
            None
        }
    }
}

/// Returns the warning for a duplicate key, in a format that allows duplicates.
pub(super) fn repeated(key: &str) -> String {
    let key = cut(key.to_owned(), 100);
    format!("duplicate key `{key}`: it has the last value, and `#{key}` has the first")
}
