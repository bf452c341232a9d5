//! Renders readable values and their differences as lines of text.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::{IN_FLIGHT, LOST, NAME, cut, is_empty, is_named_after};

/// Maximum length of a value that is printed on one line instead of field by field.
const MAX_INLINE: usize = 60;
/// Maximum length of the result of [`short`].
const MAX_SHORT: usize = 160;

/// Returns one line for each difference between two values, such as `a.term: 1 → 2` or `a.log: + 7`.
///
/// A list element has its index, unless it is appended or its value determines its position.
#[must_use]
pub fn changes(before: &Value, after: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    compare(&FieldPath::default(), Some(before), Some(after), &mut lines);
    lines
}

/// Returns the first `max` changes, each truncated after `max_length` characters, and a line that counts the rest.
pub fn first_changes(changes: Vec<String>, max: usize, max_length: usize) -> Vec<String> {
    let more = changes.len().saturating_sub(max);
    let first = changes
        .into_iter()
        .take(max)
        .map(|change| cut(change, max_length));
    first
        .chain((more > 0).then(|| format!("and {more} more")))
        .collect()
}

/// Returns a readable value as one line.
#[must_use]
pub fn compact(value: &Value) -> String {
    match value {
        Value::Null => "none".to_owned(),
        Value::String(text) if text.is_empty() => "\"\"".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(parts) => {
            let parts: Vec<_> = parts.iter().map(compact).collect();
            format!("[{}]", parts.join(", "))
        }
        Value::Object(parts) => {
            let name = parts.get(NAME).and_then(Value::as_str);
            let others = parts.iter().filter(|(part, _)| *part != NAME);
            let others = others.map(|(part, value)| format!("{part}: {}", compact(value)));
            let others = others.collect::<Vec<_>>().join(", ");
            match name {
                Some(name) if others.is_empty() => name.to_owned(),
                Some(name) => format!("{name} {{{others}}}"),
                None => format!("{{{others}}}"),
            }
        }
        other => other.to_string(),
    }
}

/// Returns a value as lines of the form `path: value`.
#[must_use]
pub fn lines(value: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    list(&FieldPath::default(), value, &mut lines);
    lines
}

/// Returns a readable value as one line, truncated after 160 characters.
#[must_use]
pub fn short(value: &Value) -> String {
    cut(compact(value), MAX_SHORT)
}

fn list(path: &FieldPath, value: &Value, lines: &mut Vec<String>) {
    let text = compact(value);
    // Each top-level field gets its own line.
    let may_inline = !path.0.is_empty() || !value.is_object();
    let is_inline = may_inline && text.chars().count() <= MAX_INLINE;
    match value {
        Value::Object(fields) if !is_inline => {
            // The name may be that of an enum variant.
            let field = path.0.rsplit('.').next().unwrap_or_default();
            if let Some(name) = fields.get(NAME)
                && !field.is_empty()
                && !is_named_after(value, field)
            {
                lines.push(path.line(&compact(name)));
            }
            for (name, field) in fields.iter().filter(|(name, _)| *name != NAME) {
                list(&path.field(name), field, lines);
            }
        }
        Value::Array(elements) if !is_inline => {
            for (index, element) in elements.iter().enumerate() {
                list(&path.index(index), element, lines);
            }
        }
        _ => lines.push(path.line(&text)),
    }
}

/// The location of a value within a state, such as `a.log[2].term`.
#[derive(Clone, Default)]
pub(super) struct FieldPath(pub(super) String);

impl FieldPath {
    pub(super) fn field(&self, name: &str) -> Self {
        match &*self.0 {
            "" => Self(name.to_owned()),
            path => Self(format!("{path}.{name}")),
        }
    }

    pub(super) fn index(&self, index: usize) -> Self {
        Self(format!("{}[{index}]", self.0))
    }

    fn line(&self, change: &str) -> String {
        match &*self.0 {
            "" => change.to_owned(),
            path => format!("{path}: {change}"),
        }
    }
}

/// Appends a line for each difference between two values. `None` stands for an absent field.
fn compare(
    path: &FieldPath,
    before: Option<&Value>,
    after: Option<&Value>,
    lines: &mut Vec<String>,
) {
    if before == after {
        return;
    }
    let is_lost = |value: Option<&Value>| value.is_some_and(|value| value == LOST);
    if is_lost(after) {
        return lines.extend(before.map(|_| path.line("lost")));
    }
    if is_lost(before) {
        return lines.extend(after.map(|after| path.line(&compact(after))));
    }
    // `Debug` does not distinguish an empty map from an empty set, and some states omit empty collections.
    let is_blank = |value: Option<&Value>| value.is_none_or(|it| !it.is_null() && is_empty(it));
    let is_map = |fields: &Map<_, _>| !fields.is_empty() && !fields.contains_key(NAME);
    // A new or removed record with empty fields is shorter as one line.
    let is_split = |fields: &Map<_, Value>, other: Option<&Value>| {
        is_map(fields) && is_blank(other) && (other.is_some() || !fields.values().any(is_empty))
    };
    match (before, after) {
        (Some(Value::Object(old)), Some(Value::Object(new))) if old.get(NAME) == new.get(NAME) => {
            compare_fields(path, old, new, lines);
        }
        (_, Some(Value::Object(new))) if is_split(new, before) => {
            compare_fields(path, &Map::new(), new, lines);
        }
        (Some(Value::Object(old)), _) if is_split(old, after) => {
            compare_fields(path, old, &Map::new(), lines);
        }
        (Some(Value::Array(old)), Some(Value::Array(new))) => compare_lists(path, old, new, lines),
        (None, Some(Value::Array(new))) if !new.is_empty() => compare_lists(path, &[], new, lines),
        (Some(Value::Array(old)), None) if !old.is_empty() => compare_lists(path, old, &[], lines),
        (None, Some(Value::Bool(true))) => lines.push(path.line("true")),
        (None, Some(new)) => lines.push(path.line(&format!("+ {}", compact(new)))),
        (Some(old), None) => lines.push(path.line(&format!("- {}", compact(old)))),
        (Some(old), Some(new)) => lines.push(path.line(&replacement(old, new))),
        (None, None) => {}
    }
}

/// Formats a change as `old → new`. Uses JSON if both values would print alike, as `1` and `"1"` do.
fn replacement(old: &Value, new: &Value) -> String {
    match [old, new].map(compact) {
        [before, after] if before == after => format!("{old} → {new}"),
        texts => texts.join(" → "),
    }
}

fn compare_fields(
    path: &FieldPath,
    before: &Map<String, Value>,
    after: &Map<String, Value>,
    lines: &mut Vec<String>,
) {
    let names: BTreeSet<_> = before.keys().chain(after.keys()).collect();
    for name in names {
        compare(&path.field(name), before.get(name), after.get(name), lines);
    }
}

fn compare_lists(path: &FieldPath, before: &[Value], after: &[Value], lines: &mut Vec<String>) {
    let (removed, inserted) = edits(before, after);
    let is_network = path.0 == IN_FLIGHT;
    if before.len() == after.len() && !is_network {
        let pairs = || before.iter().zip(after).enumerate();
        let changed = pairs().filter(|(_, (old, new))| old != new).count();
        let whole = [before, after].map(Value::from);
        let is_inline = |list: &Value| compact(list).chars().count() <= MAX_INLINE;
        let is_clock = before.iter().chain(after).all(Value::is_number);
        if (is_clock || removed.len() < changed) && whole.iter().all(is_inline) {
            return lines.push(path.line(&replacement(&whole[0], &whole[1])));
        }
        // Otherwise the elements have shifted, as in a queue.
        if removed.len() == changed {
            for (index, (old, new)) in pairs() {
                compare(&path.index(index), Some(old), Some(new), lines);
            }
            return;
        }
    }
    let mut push = |sign: char, list: &[Value], index: usize, is_implied: bool| {
        let path = match is_implied || is_network {
            true => path.clone(),
            false => path.index(index),
        };
        lines.push(path.line(&format!("{sign} {}", compact(&list[index]))));
    };
    for &index in &removed {
        let copies = before.iter().filter(|old| **old == before[index]).count();
        push('-', before, index, copies == 1 || after.is_empty());
    }
    // Sets are sorted lists, whose indices mean nothing.
    let is_set = after.is_sorted_by(|a, b| match (a, b) {
        (Value::Number(a), Value::Number(b)) => a.as_f64() < b.as_f64(),
        (Value::String(a), Value::String(b)) => a < b,
        _ => false,
    });
    for (count, &index) in inserted.iter().enumerate() {
        let is_appended = after.len() - index == inserted.len() - count;
        push('+', after, index, is_set || is_appended);
    }
}

/// Returns the indices in `before` and in `after` that are outside a longest common subsequence. Also used by
/// `concord-cli`; not public API.
pub fn edits<T: PartialEq>(before: &[T], after: &[T]) -> (Vec<usize>, Vec<usize>) {
    let prefix = before.iter().zip(after).take_while(|(a, b)| a == b).count();
    let (old, new) = (&before[prefix..], &after[prefix..]);
    let mut common = vec![vec![0_u32; new.len() + 1]; old.len() + 1];
    for i in (0..old.len()).rev() {
        for j in (0..new.len()).rev() {
            common[i][j] = match old[i] == new[j] {
                true => common[i + 1][j + 1] + 1,
                false => common[i + 1][j].max(common[i][j + 1]),
            };
        }
    }
    let (mut i, mut j, mut removed, mut inserted) = (0, 0, Vec::new(), Vec::new());
    while i < old.len() || j < new.len() {
        if old.get(i) == new.get(j) {
            (i, j) = (i + 1, j + 1);
        } else if j == new.len() || i < old.len() && common[i + 1][j] >= common[i][j + 1] {
            removed.push(prefix + i);
            i += 1;
        } else {
            inserted.push(prefix + j);
            j += 1;
        }
    }
    (removed, inserted)
}
