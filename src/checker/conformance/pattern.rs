//! A value that says part of another.
//!
//! An object says the fields that it has; of a list, the elements at these positions, and with `has` that some element is
//! so. `len` is the length of either. A list says all elements. Other values are compared by their text, since logs often
//! have numbers as strings.

use std::borrow::Cow;

use serde_json::Value;

use crate::readable::short;

/// Above it, a number with a fraction or an exponent is not exact.
const EXACT: f64 = (1_u64 << 53) as f64;

pub(super) fn matches(pattern: &Value, value: &Value) -> bool {
    match (pattern, value) {
        (Value::Object(fields), _) => fields
            .iter()
            .all(|(name, pattern)| field_matches(name, pattern, value)),
        (Value::Array(patterns), Value::Array(values)) => {
            patterns.len() == values.len()
                && patterns
                    .iter()
                    .zip(values)
                    .all(|(pattern, value)| matches(pattern, value))
        }
        // Readable states leave out what is empty or not set.
        (Value::Array(patterns), _) => patterns.is_empty() && value.is_null(),
        (Value::Bool(false), Value::Null) => true,
        (_, Value::Array(_) | Value::Object(_)) => false,
        (Value::Number(wanted), Value::Number(found)) if !wanted.is_f64() && !found.is_f64() => {
            wanted == found
        }
        _ => text(pattern) == text(value),
    }
}

fn field_matches(name: &str, pattern: &Value, value: &Value) -> bool {
    match (name, value) {
        ("has", Value::Array(elements)) => elements.iter().any(|element| matches(pattern, element)),
        _ => matches(pattern, &part(value, name)),
    }
}

fn part<'a>(value: &'a Value, name: &str) -> Cow<'a, Value> {
    match (child(value, name), name, value) {
        (Some(child), ..) => Cow::Borrowed(child),
        (_, "len", Value::Array(elements)) => Cow::Owned(elements.len().into()),
        (_, "len", Value::Object(fields)) => Cow::Owned(fields.len().into()),
        (_, "len", Value::Null) => Cow::Owned(0.into()),
        _ => Cow::Owned(Value::Null),
    }
}

/// A field by its name, or an element by its position.
pub(super) fn child<'a>(value: &'a Value, name: &str) -> Option<&'a Value> {
    match value {
        Value::Array(elements) => elements.get(name.parse::<usize>().ok()?),
        _ => value.get(name),
    }
}

/// The same for `1`, `1.0` and `"1"`.
pub(super) fn text(value: &Value) -> Cow<'_, str> {
    match (value, value.as_f64()) {
        (Value::String(text), _) => text.into(),
        (Value::Null, _) => "none".into(),
        (_, Some(number)) if value.is_f64() && number.fract() == 0.0 && number.abs() < EXACT => {
            (number as i64).to_string().into()
        }
        _ => value.to_string().into(),
    }
}

/// Adds a sentence for each part in which `value` is not as `pattern` says.
pub(super) fn differences(place: &str, pattern: &Value, value: &Value, all: &mut Vec<String>) {
    match pattern {
        _ if matches(pattern, value) => {}
        Value::Object(fields) => {
            for (name, pattern) in fields
                .iter()
                .filter(|(name, pattern)| !field_matches(name, pattern, value))
            {
                match name == "has" && !value.is_object() {
                    true => all.push(format!("{place} lacks {}", short(pattern))),
                    false => {
                        differences(&format!("{place}.{name}"), pattern, &part(value, name), all)
                    }
                }
            }
        }
        _ => all.push(format!(
            "{place} is {}, the line says {}",
            short(value),
            short(pattern)
        )),
    }
}
