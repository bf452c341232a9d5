//! Converts states to JSON values with named fields, and renders these values and their differences as text.
//!
//! [`of`] omits fields that are `None` or empty, and log mappings depend on that form. Counterexamples keep them: see
//! [`lossless`].

mod bounds;
mod changes;
pub(crate) mod debug;
pub mod escape;
mod patch;
mod selection;
mod sort;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::fmt::Debug;

use serde_json::{Map, Value};

pub use bounds::{bound, bounds};
pub use changes::{changes, compact, edits, first_changes, lines, short};
pub use debug::sort_sets;
pub use debug::{groups, typed};
pub use escape::{visible, visible_lines};
pub use patch::{apply, nulls, patch, set_null};
pub use selection::Selection;
pub use sort::sorted_by_key;

/// The key that holds the name of a struct or enum variant.
pub const NAME: &str = "is";
/// The key of a cluster's undelivered messages, whose positions have no meaning.
pub const IN_FLIGHT: &str = "in flight";
/// The text that is displayed in place of a stopped node's memory.
pub const LOST: &str = "(lost)";

thread_local! {
    /// Whether this thread is inside [`lossless`]. It cannot be a parameter, because it must reach [`of`] through a
    /// model's own `readable` method.
    static IS_LOSSLESS: Cell<bool> = const { Cell::new(false) };
}

/// Runs `render` so that [`of`], [`without`] and [`unnamed`] keep `None` and empty values. The default
/// [`Checkable::displayed`](crate::model::Checkable::displayed) uses it.
///
/// ```
/// use concord_search::readable::{lossless, of};
/// use serde_json::json;
///
/// let tombstones = std::collections::BTreeMap::from([(7, None::<u8>)]);
/// assert_eq!(of(&tombstones), json!({}));
/// assert_eq!(lossless(|| of(&tombstones)), json!({ "7": null }));
/// ```
pub fn lossless(render: impl FnOnce() -> Value) -> Value {
    struct Restore(bool);
    impl Drop for Restore {
        fn drop(&mut self) {
            IS_LOSSLESS.set(self.0);
        }
    }
    let _restore = Restore(IS_LOSSLESS.replace(true));
    render()
}

/// Returns whether this thread is inside [`lossless`].
pub fn is_lossless() -> bool {
    IS_LOSSLESS.get()
}

/// Parses the alternate [`Debug`] text of a value into a readable value.
///
/// ```
/// use concord_search::readable::{changes, of};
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

/// Parses the [`Debug`] text of a value into the form that logs are compared with. Strings lose their quotes, tuples and
/// sets become lists, and structs and variants become objects with their name under `is`.
///
/// ```
/// use concord_search::readable::data;
/// use serde_json::json;
///
/// let value = (Ok::<_, ()>(Some("a, \"b\"\u{1}")), None::<u8>, 'c', u64::MAX);
/// assert_eq!(data(&value), json!([{ "is": "Ok", "0": "a, \"b\"\u{1}" }, null, "c", u64::MAX]));
/// ```
#[must_use]
pub fn data(value: &impl Debug) -> Value {
    debug::data(&format!("{value:?}"))
}

/// Removes the named fields from a readable value, at any depth.
#[must_use]
pub fn without(mut value: Value, fields: &[&str]) -> Value {
    match &mut value {
        Value::Object(parts) => {
            parts.retain(|name, _| !fields.contains(&name.as_str()));
            for part in parts.values_mut() {
                *part = without(part.take(), fields);
            }
            parts.retain(|_, part| is_kept(part));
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

/// Removes the fields that are `false`, null or empty, at any depth.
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

/// Removes each struct name that repeats the name of its field, as in `store: Store {…}`.
#[must_use]
pub fn unnamed(value: Value) -> Value {
    let Value::Object(all) = value else {
        return value;
    };
    object(all.into_iter().map(|(field, mut part)| {
        if is_named_after(&part, &field)
            && let Value::Object(inner) = &mut part
        {
            inner.remove(NAME);
        }
        (field, unnamed(part))
    }))
}

fn is_named_after(value: &Value, field: &str) -> bool {
    let name = value.get(NAME).and_then(Value::as_str);
    name.is_some_and(|name| name.eq_ignore_ascii_case(&field.replace('_', "")))
}

/// Builds an object from named values, omitting those that are null or empty.
#[must_use]
pub fn parts<K: Into<String>>(parts: impl IntoIterator<Item = (K, Value)>) -> Value {
    object_of(parts.into_iter().filter(|(_, it)| !is_empty(it)))
}

/// Builds an object from named values. Omits null and empty values, except inside [`lossless`].
fn object<K: Into<String>>(fields: impl IntoIterator<Item = (K, Value)>) -> Value {
    object_of(fields.into_iter().filter(|(_, it)| is_kept(it)))
}

/// Builds an object by insertion. `collect` would compile a sort for each type of iterator.
pub fn object_of<K: Into<String>>(fields: impl Iterator<Item = (K, Value)>) -> Value {
    let mut object = Map::new();
    object.extend(fields.map(|(name, value)| (name.into(), value)));
    object.into()
}

fn is_kept(value: &Value) -> bool {
    is_lossless() || !is_empty(value)
}

/// Returns whether a value is null or an empty collection.
pub fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(elements) => elements.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        _ => false,
    }
}

/// Returns a count with its noun, which is plural unless the count is 1.
#[must_use]
pub fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Truncates a text after `most` characters, and marks the cut with `…`.
#[must_use]
pub fn cut(mut text: String, most: usize) -> String {
    if let Some((end, _)) = text.char_indices().nth(most) {
        text.truncate(end);
        text.push('…');
    }
    text
}

/// The maximum number of columns of the lines that qualify a verdict.
pub const MAX_COLUMNS: usize = 100;

/// Wraps a line at `width` columns, after a semicolon if possible, so that a search of the output finds each item of a
/// list. Further lines are indented by two more spaces than the first.
#[must_use]
#[cold]
pub fn wrap_list(line: &str, width: usize) -> String {
    let mut rest = line.trim_start_matches(' ');
    let indent = " ".repeat(line.len() - rest.len() + 2);
    let mut wrapped = indent[2..].to_owned();
    let mut room = width.saturating_sub(wrapped.len());
    while let Some((limit, next)) = rest.char_indices().nth(room) {
        let head = &rest[..limit + next.len_utf8()];
        let space = head
            .rfind("; ")
            .map(|at| at + 1)
            .or_else(|| head.rfind(' '));
        let Some(space) = space.or_else(|| rest.find(' ')) else {
            break;
        };
        wrapped.extend([&rest[..space], "\n", &indent]);
        rest = &rest[space + 1..];
        room = width.saturating_sub(indent.len());
    }
    wrapped + rest
}
