//! The values of logs and histories: JSON, in which an object with one of the keys below stands for another type.

use std::cmp::Ordering;

use concord_search::readable::cut;
use concord_trace::MAX_DEPTH;
use serde_json::map::Entry;
use serde_json::{Map, Value};

use super::number::{self, Decimal};

/// A set, as a list of its elements.
pub(super) const SET: &str = "#set";
/// A function with keys of any type, as a list of pairs.
pub(super) const MAP: &str = "#map";
pub(super) const TUPLE: &str = "#tup";
/// An integer, as a string of digits.
pub(super) const BIGINT: &str = "#bigint";
/// A [number] that neither a 64-bit integer nor a float holds, as a string.
pub(super) const NUMBER: &str = "#number";
/// An instant, as nanoseconds since 1970.
pub(super) const INSTANT: &str = "#inst";
/// A value that the writer of an ITF trace could not express.
pub(super) const UNSERIALIZABLE: &str = "#unserializable";
/// The values of a duplicated key, as a list. It is an error only for a verdict that needs the key.
const REPEATED: &str = "#repeated";
/// A value that could not be read, with the reason. It is an error only for a verdict that needs the value.
const UNREADABLE: &str = "#unreadable";

pub(super) fn tagged(tag: &str, content: impl Into<Value>) -> Value {
    let mut fields = Map::new();
    fields.insert(tag.to_owned(), content.into());
    fields.into()
}

/// Returns the key and the value of an object whose only key begins with `#`.
pub(super) fn tag(value: &Value) -> Option<(&str, &Value)> {
    let fields = value.as_object().filter(|fields| fields.len() == 1)?;
    let (key, content) = fields.iter().next()?;
    key.starts_with('#').then_some((key, content))
}

/// Returns the placeholder of an unreadable value. `why` continues a sentence about its field, as in "has …".
pub(super) fn unreadable(why: impl Into<String>) -> Value {
    tagged(UNREADABLE, why.into())
}

pub(super) fn too_deep() -> Value {
    unreadable(format!(
        "is nested too deeply: the maximum depth is {MAX_DEPTH}"
    ))
}

/// Returns whether the value itself, rather than a part of it, is unreadable or duplicated.
pub(super) fn is_placeholder(value: &Value) -> bool {
    matches!(tag(value), Some((UNREADABLE | REPEATED, _)))
}

/// Returns the keys and values of a `#map`.
pub(super) fn pairs(value: &Value) -> Option<impl Iterator<Item = (&Value, &Value)> + Clone> {
    let Some((MAP, Value::Array(pairs))) = tag(value) else {
        return None;
    };
    let is_pair = |pair: &Value| pair.as_array().is_some_and(|pair| pair.len() == 2);
    let are_pairs = pairs.iter().all(is_pair);
    are_pairs.then(|| pairs.iter().map(|pair| (&pair[0], &pair[1])))
}

/// Inserts a field. A key that is already present keeps all its values, as [`REPEATED`].
pub(super) fn insert(fields: &mut Map<String, Value>, key: String, value: Value) {
    match fields.entry(key) {
        Entry::Vacant(entry) => _ = entry.insert(value),
        Entry::Occupied(entry) => {
            let known = entry.into_mut();
            // Only an object with a single field is a tagged value.
            let object = known.as_object_mut().filter(|object| object.len() == 1);
            match object.and_then(|object| object.get_mut(REPEATED)) {
                Some(Value::Array(values)) => values.push(value),
                _ => *known = tagged(REPEATED, vec![known.take(), value]),
            }
        }
    }
}

/// Returns the values of a duplicated key, in the order of the file.
pub(super) fn repeated(value: &Value) -> Option<&[Value]> {
    match tag(value)? {
        (REPEATED, Value::Array(values)) if !values.is_empty() => Some(values),
        _ => None,
    }
}

/// Gives a duplicated key its last value, and `#key` its first. Any other key is left as it is.
pub(super) fn keep_last(fields: &mut Map<String, Value>, key: &str) {
    if let Some([first, .., last]) = fields.get(key).and_then(repeated) {
        let first = first.clone();
        fields.insert(key.to_owned(), last.clone());
        fields.entry(format!("#{key}")).or_insert(first);
    }
}

/// Fails with a message that names the field if any part of its value is unreadable or duplicated.
pub(super) fn check(name: &str, value: &Value) -> Result<(), String> {
    match flaw(value) {
        None => Ok(()),
        Some((path, why)) => {
            let path = cut(format!("{name}{path}"), 100);
            Err(format!("the field `{path}` {why}"))
        }
    }
}

/// Returns the path of the first part of a value that is unreadable or duplicated, and the reason.
fn flaw(value: &Value) -> Option<(String, String)> {
    let within = |name: &dyn std::fmt::Display, part| {
        flaw(part).map(|(path, why)| (format!(".{name}{path}"), why))
    };
    let why = match (value, tag(value)) {
        (Value::Array(parts), _) | (_, Some((SET | TUPLE, Value::Array(parts)))) => {
            let mut parts = parts.iter().enumerate();
            return parts.find_map(|(index, part)| within(&index, part));
        }
        (_, Some((UNREADABLE, Value::String(why)))) => why.clone(),
        (_, Some((REPEATED, _))) => "is duplicated".to_owned(),
        (_, Some((UNSERIALIZABLE, _))) => format!("is `{UNSERIALIZABLE}`"),
        (_, Some((tag @ (SET | TUPLE), _))) => format!("has a `{tag}` that is not a list"),
        (_, Some((BIGINT, digits))) if digits.as_str().and_then(number::integer).is_none() => {
            format!("has a `{BIGINT}` that is not a string of decimal digits")
        }
        (_, Some((MAP, _))) => match pairs(value) {
            None => format!("has a `{MAP}` that is not a list of pairs"),
            Some(pairs) => {
                let mut parts = pairs.clone();
                let part = parts.find_map(|(key, part)| flaw(key).or_else(|| within(key, part)));
                return part.or_else(|| duplicate_key(pairs.map(|(key, _)| key)));
            }
        },
        (Value::Object(fields), _) => {
            return fields.iter().find_map(|(name, part)| within(name, part));
        }
        _ => return None,
    };
    Some((String::new(), why))
}

fn duplicate_key<'a>(keys: impl Iterator<Item = &'a Value>) -> Option<(String, String)> {
    let mut keys = Vec::from_iter(keys.map(canonical));
    keys.sort_unstable_by(compare);
    let pair = keys.windows(2).find(|pair| pair[0] == pair[1])?;
    let key = cut(pair[0].to_string(), 100);
    Some((String::new(), format!("has the key {key} twice")))
}

/// Returns the [canonical form](canonicalize) of a value.
pub(super) fn canonical(value: &Value) -> Value {
    let mut value = value.clone();
    canonicalize(&mut value);
    value
}

/// Rewrites a value so that values of equal meaning are `==`. Sets and `#map`s are sorted, a `#map` of strings becomes
/// an object, a `#tup` becomes a list, and each number takes its one form.
pub(crate) fn canonicalize(value: &mut Value) {
    match value {
        Value::Array(parts) => return parts.iter_mut().for_each(canonicalize),
        Value::Object(fields) => {
            fields.values_mut().for_each(canonicalize);
            // Another crate of the program may make `serde_json` preserve the order of keys.
            fields.sort_keys();
        }
        Value::Number(number) if number.is_f64() => {
            let whole = number.as_f64().filter(|float| float.fract() == 0.0);
            if let Some(decimal) = whole.and_then(Decimal::of_float) {
                *value = decimal.to_value();
            }
            return;
        }
        _ => return,
    }
    match tag(value) {
        Some((SET, _)) => {
            if let Value::Array(elements) = &mut value[SET] {
                elements.sort_unstable_by(compare);
                elements.dedup();
            }
        }
        Some((MAP, _)) => match as_object(value) {
            Some(fields) => *value = fields.into(),
            None => (value[MAP].as_array_mut().into_iter())
                .for_each(|pairs| pairs.sort_unstable_by(compare)),
        },
        _ => untag(value),
    }
}

/// Replaces a `#tup` by a list, and a number in a string by its [one form](number).
pub(super) fn untag(value: &mut Value) {
    let plain = match tag(value) {
        Some((TUPLE, Value::Array(_))) => Some(value[TUPLE].take()),
        Some((BIGINT, Value::String(digits))) => number::integer(digits),
        Some((NUMBER, Value::String(text))) => number::parse(text),
        _ => None,
    };
    if let Some(plain) = plain {
        *value = plain;
    }
}

/// Converts a `#map` to an object, if its keys are distinct strings and the object does not look like a tagged value.
fn as_object(map: &Value) -> Option<Map<String, Value>> {
    let mut fields = Map::new();
    for (key, part) in pairs(map)? {
        if fields
            .insert(key.as_str()?.to_owned(), part.clone())
            .is_some()
        {
            return None;
        }
    }
    fields.sort_keys();
    Some(fields).filter(|fields| fields.len() != 1 || !fields.keys().all(|key| is_tag(key)))
}

/// Returns whether an object with only this key stands for another type.
pub(super) fn is_tag(key: &str) -> bool {
    [
        SET,
        MAP,
        TUPLE,
        BIGINT,
        NUMBER,
        INSTANT,
        UNSERIALIZABLE,
        REPEATED,
        UNREADABLE,
    ]
    .contains(&key)
}

/// A total order of canonical values.
pub(super) fn compare(one: &Value, other: &Value) -> Ordering {
    let rank = |value: &Value| match value {
        Value::Null => 0,
        Value::Bool(false) => 1,
        Value::Bool(true) => 2,
        Value::Number(number) => 3 + u8::from(number.is_f64()),
        Value::String(_) => 5,
        Value::Array(_) => 6,
        Value::Object(_) => 7,
    };
    let within_type = || match (one, other) {
        (Value::Number(one), Value::Number(other)) => (one.as_i128().cmp(&other.as_i128()))
            .then_with(|| {
                one.as_f64()
                    .partial_cmp(&other.as_f64())
                    .unwrap_or(Ordering::Equal)
            }),
        (Value::String(one), Value::String(other)) => one.cmp(other),
        (Value::Array(one), Value::Array(other)) => {
            let mut orders = one
                .iter()
                .zip(other)
                .map(|(one, other)| compare(one, other));
            (orders.find(|order| order.is_ne())).unwrap_or_else(|| one.len().cmp(&other.len()))
        }
        (Value::Object(one), Value::Object(other)) => {
            one.keys().cmp(other.keys()).then_with(|| {
                let parts = one.values().zip(other.values());
                let mut orders = parts.map(|(one, other)| compare(one, other));
                orders
                    .find(|order| order.is_ne())
                    .unwrap_or(Ordering::Equal)
            })
        }
        _ => Ordering::Equal,
    };
    rank(one).cmp(&rank(other)).then_with(within_type)
}
