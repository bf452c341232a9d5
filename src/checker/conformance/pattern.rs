//! Matches JSON values against patterns, which are partial descriptions of values.
//!
//! An object pattern constrains only the fields that it has. For a list, these fields are positions, or `has` for some
//! element; `len` is the length of a list or an object. A list pattern gives all elements, in order unless it describes
//! a set. Other values are compared by their text, since logs often have numbers as strings.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::iter::successors;

use serde_json::Value;

use super::records::SET;
use crate::readable::{self, short};

/// The magnitude (2^53) above which a number with a fraction or an exponent is not exact.
const EXACT: f64 = (1_u64 << 53) as f64;

/// A state or an action's arguments as JSON, with the type information that pattern matching needs.
pub(super) struct View {
    pub(super) value: Value,
    /// The names of maps whose missing keys are 0.
    counters: &'static [&'static str],
    /// Returns the `Debug` text, which distinguishes sets and maps from lists and structs as JSON cannot.
    debug: Box<dyn Fn() -> String>,
    groups: OnceCell<Vec<(Vec<String>, bool)>>,
}

/// The path to a part of a value, innermost name first. The root has none.
#[derive(Clone, Copy)]
pub(super) struct Path<'a>(Option<(&'a str, &'a Path<'a>)>);

impl<'a> Path<'a> {
    pub(super) const ROOT: Self = Path(None);

    pub(super) fn join(&'a self, name: &'a str) -> Self {
        Path(Some((name, self)))
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &'a str> {
        successors(self.0, |(_, parent)| parent.0).map(|(name, _)| name)
    }
}

impl View {
    pub(super) fn new(
        value: Value,
        counters: &'static [&'static str],
        debug: impl Fn() -> String + 'static,
    ) -> Self {
        View {
            value,
            counters,
            debug: Box::new(debug),
            groups: OnceCell::new(),
        }
    }

    pub(super) fn matches(&self, pattern: &Value) -> bool {
        Matcher(Some(self)).matches(pattern, &self.value, &Path::ROOT)
    }

    /// Returns a sentence for each difference between this value and `pattern`.
    pub(super) fn differences(&self, name: &str, pattern: &Value) -> Vec<String> {
        let mut all = Vec::new();
        Matcher(Some(self)).differences(name, pattern, &self.value, &Path::ROOT, &mut all);
        all
    }

    /// Returns whether the value at this path is a map whose missing keys count as 0.
    pub(super) fn is_counters(&self, path: &Path<'_>) -> bool {
        path.0
            .is_some_and(|(name, _)| self.counters.contains(&name))
    }

    /// Returns whether the value at this path is a set or a map. A model may rearrange its logged state, so the answer
    /// comes from the value in the `Debug` text whose path has the longest common suffix.
    pub(super) fn is_unordered(&self, path: &Path<'_>) -> bool {
        let groups = self
            .groups
            .get_or_init(|| readable::groups(&(self.debug)()));
        let length = path.names().count();
        let scores = groups.iter().filter_map(|(names, is_unordered)| {
            let pairs = names.iter().rev().zip(path.names());
            let common = pairs.take_while(|(one, other)| one == other).count();
            let is_equal = common == length && common == names.len();
            (common > 0 || is_equal).then_some((common, is_equal, !is_unordered))
        });
        scores.max().is_some_and(|(.., is_ordered)| !is_ordered)
    }
}

/// Matches a pattern against plain JSON.
pub(super) fn matches(pattern: &Value, value: &Value) -> bool {
    Matcher(None).matches(pattern, value, &Path::ROOT)
}

#[derive(Clone, Copy)]
struct Matcher<'a>(Option<&'a View>);

impl Matcher<'_> {
    fn matches(self, pattern: &Value, value: &Value, path: &Path<'_>) -> bool {
        if let Some(patterns) = elements(pattern) {
            // Readable states leave out what is empty or not set.
            let Some(values) = elements(value) else {
                return patterns.is_empty() && value.is_null();
            };
            let is_set = || {
                let is_marked = pattern.is_object() || value.is_object();
                is_marked || self.0.is_some_and(|view| view.is_unordered(path))
            };
            let mut pairs = patterns.iter().zip(values).enumerate();
            return patterns.len() == values.len()
                && pairs.all(|(index, (pattern, value))| {
                    self.element_matches(pattern, value, index, path)
                })
                || patterns.len() > 1 && self.set_matches(patterns, values, path) && is_set();
        }
        match (pattern, value) {
            (Value::Object(fields), _) => fields
                .iter()
                .all(|(name, pattern)| self.field_matches(name, pattern, value, path)),
            (Value::Bool(false), Value::Null) => true,
            (_, Value::Array(_) | Value::Object(_)) => false,
            (Value::Number(wanted), Value::Number(found))
                if !wanted.is_f64() && !found.is_f64() =>
            {
                wanted == found
            }
            (_, Value::Null) if text(pattern) == "0" => {
                (self.0.zip(path.0)).is_some_and(|(view, (_, parent))| view.is_counters(parent))
            }
            _ => text(pattern) == text(value),
        }
    }

    fn element_matches(
        self,
        pattern: &Value,
        value: &Value,
        index: usize,
        path: &Path<'_>,
    ) -> bool {
        match is_scalar(pattern) {
            true => matches(pattern, value),
            false => self.matches(pattern, value, &path.join(&index.to_string())),
        }
    }

    /// Returns whether a set's elements can be paired one to one with matching patterns. Repeated patterns may count
    /// once.
    fn set_matches(self, patterns: &[Value], values: &[Value], path: &Path<'_>) -> bool {
        if patterns.len() < values.len() {
            return false;
        }
        if patterns.iter().chain(values).all(is_scalar) {
            let [patterns, values] = [patterns, values].map(|all| {
                let mut texts = Vec::from_iter(all.iter().map(text));
                texts.sort_unstable();
                texts.dedup();
                texts
            });
            return patterns == values;
        }
        let mut distinct = Vec::new();
        for pattern in patterns {
            if patterns.len() == values.len() || !distinct.contains(&pattern) {
                distinct.push(pattern);
            }
        }
        let fits = |pattern: usize, value: usize| {
            self.element_matches(distinct[pattern], &values[value], value, path)
        };
        distinct.len() == values.len() && has_perfect_matching(values.len(), fits)
    }

    fn field_matches(self, name: &str, pattern: &Value, value: &Value, path: &Path<'_>) -> bool {
        match elements(value).filter(|_| name == "has") {
            Some(values) => (0..)
                .zip(values)
                .any(|(index, value)| self.element_matches(pattern, value, index, path)),
            None => self.matches(pattern, &part(value, name), &path.join(name)),
        }
    }

    fn differences(
        self,
        place: &str,
        pattern: &Value,
        value: &Value,
        path: &Path<'_>,
        all: &mut Vec<String>,
    ) {
        match pattern {
            _ if self.matches(pattern, value, path) => {}
            Value::Object(fields) if elements(pattern).is_none() => {
                for (name, pattern) in fields {
                    if self.field_matches(name, pattern, value, path) {
                        continue;
                    }
                    if name == "has" && (elements(value).is_some() || !value.is_object()) {
                        all.push(format!("{place} lacks {}", short(pattern)));
                    } else {
                        let place = format!("{place}.{name}");
                        self.differences(
                            &place,
                            pattern,
                            &part(value, name),
                            &path.join(name),
                            all,
                        );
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
}

/// Returns whether the bipartite graph with `size` vertices per side and the edges `fits` has a perfect matching. Uses
/// augmenting paths.
fn has_perfect_matching(size: usize, fits: impl Fn(usize, usize) -> bool) -> bool {
    let (mut row_of, mut column_of) = (vec![None; size], vec![None; size]);
    (0..size).all(|first| {
        let (mut reached_from, mut rows) = (vec![None; size], vec![first]);
        while let Some(row) = rows.pop() {
            for column in 0..size {
                if reached_from[column].is_some() || !fits(row, column) {
                    continue;
                }
                reached_from[column] = Some(row);
                if let Some(other) = row_of[column] {
                    rows.push(other);
                    continue;
                }
                let mut free = Some(column);
                while let Some(column) = free
                    && let Some(row) = reached_from[column]
                {
                    row_of[column] = Some(row);
                    free = column_of[row].replace(column);
                }
                return true;
            }
        }
        false
    })
}

fn is_scalar(value: &Value) -> bool {
    !value.is_array() && !value.is_object()
}

/// Returns the elements of a list or a set.
pub(crate) fn elements(value: &Value) -> Option<&[Value]> {
    match value {
        Value::Array(elements) => Some(elements),
        // Comparing the only key is cheaper than a lookup.
        Value::Object(fields) if fields.len() == 1 => {
            let (_, elements) = fields.iter().next().filter(|(key, _)| *key == SET)?;
            Some(elements.as_array()?)
        }
        _ => None,
    }
}

fn part<'a>(value: &'a Value, name: &str) -> Cow<'a, Value> {
    if let Some(child) = child(value, name) {
        return Cow::Borrowed(child);
    }
    Cow::Owned(match (name, elements(value), value) {
        ("len", Some(elements), _) => elements.len().into(),
        ("len", _, Value::Object(fields)) => fields.len().into(),
        ("len", _, Value::Null) => 0.into(),
        _ => Value::Null,
    })
}

/// Returns a field by its name, or an element by its position.
pub(super) fn child<'a>(value: &'a Value, name: &str) -> Option<&'a Value> {
    value
        .get(name)
        .or_else(|| elements(value)?.get(name.parse::<usize>().ok()?))
}

/// Returns the text by which scalars are compared. `1`, `1.0` and `"1"` give equal texts.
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
