//! States as people read them: values with named parts, and what a step changed in them.
//!
//! A readable state is JSON. Parts that are none or empty are left out, so that they appear and go.

mod changes;
mod debug;
mod patch;
#[cfg(test)]
mod tests;

use std::fmt::Debug;

use serde_json::Value;

pub use changes::{changes, compact, lines, short};
#[cfg(feature = "logs")]
pub(crate) use debug::groups;
pub use patch::{apply, patch};

/// The name that a struct or variant with fields has, among its fields.
pub(crate) const NAME: &str = "is";

/// What the alternate [`Debug`] text of a value says, by its parts.
///
/// ```
/// use concord_checker::readable::{changes, of};
///
/// #[derive(Debug)]
/// struct Node {
///     seen: Vec<char>,
///     leader: Option<u8>,
/// }
///
/// let before = of(&Node { seen: vec!['x'], leader: None });
/// let after = of(&Node { seen: vec!['x', 'y'], leader: Some(2) });
/// assert_eq!(changes(&before, &after), ["leader: + 2", "seen: + 'y'"]);
/// ```
#[must_use]
pub fn of(value: &impl Debug) -> Value {
    debug::read(&format!("{value:#?}"))
}

/// What the [`Debug`] text of a value says, as logs are compared with it. Strings lose their quotes, tuples and sets are
/// lists, and what has a name is an object with it under `is`.
///
/// ```
/// use concord_checker::readable::data;
/// use serde_json::json;
///
/// let value = (Ok::<_, ()>(Some("a, \"b\"\u{1}")), None::<u8>, 'c', u64::MAX);
/// assert_eq!(data(&value), json!([{ "is": "Ok", "0": "a, \"b\"\u{1}" }, null, "c", u64::MAX]));
/// ```
#[must_use]
pub fn data(value: &impl Debug) -> Value {
    debug::data(&format!("{value:?}"))
}

/// A readable value without the fields of these names, at any depth.
#[must_use]
pub fn without(mut value: Value, fields: &[&str]) -> Value {
    match &mut value {
        Value::Object(parts) => {
            parts.retain(|name, _| !fields.contains(&name.as_str()));
            for part in parts.values_mut() {
                *part = without(part.take(), fields);
            }
            parts.retain(|_, part| !is_nothing(part));
        }
        Value::Array(parts) => {
            for part in parts {
                *part = without(part.take(), fields);
            }
        }
        _ => {}
    }
    value
}

/// The same without flags that are not set, at any depth: where they are set, they appear.
#[must_use]
pub fn flagged(value: Value) -> Value {
    match value {
        Value::Object(all) => {
            let set = all
                .into_iter()
                .filter(|(_, part)| *part != Value::Bool(false));
            parts(set.map(|(name, part)| (name, flagged(part))))
        }
        Value::Array(parts) => parts.into_iter().map(flagged).collect(),
        other => other,
    }
}

/// The same without names of structs that the field says where they stand: `store: Store {…}`.
#[must_use]
pub fn unnamed(value: Value) -> Value {
    let Value::Object(all) = value else {
        return value;
    };
    parts(all.into_iter().map(|(field, mut part)| {
        if let Value::Object(inner) = &mut part
            && let Some(name) = inner.get(NAME).and_then(Value::as_str)
            && name.eq_ignore_ascii_case(&field.replace('_', ""))
        {
            inner.remove(NAME);
        }
        (field, unnamed(part))
    }))
}

/// A readable value from its parts. What is none or empty is left out.
#[must_use]
pub fn parts<K: Into<String>>(parts: impl IntoIterator<Item = (K, Value)>) -> Value {
    let parts = parts.into_iter().filter(|(_, part)| !is_nothing(part));
    Value::Object(parts.map(|(name, part)| (name.into(), part)).collect())
}

fn is_nothing(part: &Value) -> bool {
    match part {
        Value::Null => true,
        Value::Array(parts) => parts.is_empty(),
        Value::Object(parts) => parts.is_empty(),
        _ => false,
    }
}

/// Returns a count with its noun, which is plural unless the count is 1.
#[must_use]
pub fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// The first characters of a text, and a sign that there are more.
#[must_use]
pub fn cut(mut text: String, most: usize) -> String {
    if let Some((end, _)) = text.char_indices().nth(most) {
        text.truncate(end);
        text.push('…');
    }
    text
}

/// Text that shows every control character instead of obeying it.
#[must_use]
pub fn visible(text: &str) -> String {
    let is_hidden = |char: char| {
        // Marks that turn the direction of text make it read otherwise than it is.
        char.is_control()
            || matches!(char, '\u{200e}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    let mut visible = String::with_capacity(text.len());
    for char in text.chars() {
        match is_hidden(char) {
            true => visible.extend(char.escape_default()),
            false => visible.push(char),
        }
    }
    visible
}

/// The same for text that has lines.
#[must_use]
pub fn visible_lines(text: &str) -> String {
    let lines = text.split('\n').map(visible);
    lines.collect::<Vec<_>>().join("\n")
}
