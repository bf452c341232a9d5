//! Matches JSON values against patterns, which are partial descriptions of values.
//!
//! An object pattern constrains only the fields that it has. For a list, these fields are positions, or `has` for some
//! element; `len` is the length of a list or an object. A list pattern gives all elements, in order unless it describes
//! a set. A `#map` gives all entries, and a variant describes a value of an enum. Other values are compared by their
//! text, since logs often have numbers as strings.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::iter::successors;

use concord_search::readable::{self, NAME, short};
use serde_json::{Map, Value};

use super::number::Decimal;
use super::value::{self, BIGINT, NUMBER, SET, TUPLE, tag};
use super::variant::{self, Constructor};

/// The tag of a pattern that holds unless the model has a different value.
pub(super) const OPTIONAL: &str = "#optional";

/// A state or an action's arguments as JSON, with the type information that pattern matching needs.
pub(super) struct View {
    pub(super) value: Value,
    /// The names of maps whose missing keys are 0, if the model defines the value. It may then omit empty parts.
    counters: Option<&'static [&'static str]>,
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
        counters: Option<&'static [&'static str]>,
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
            .is_some_and(|(name, _)| self.counters.unwrap_or_default().contains(&name))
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

/// Returns whether every value matches a pattern. A missing field matches `{}` too, but `has` requires an element.
pub(super) fn matches_anything(pattern: &Value) -> bool {
    let Value::Object(fields) = pattern else {
        return false;
    };
    (fields.iter()).all(|(name, part)| name != "has" && matches_anything(part))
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
                let is_marked = [pattern, value].iter().any(|list| list.get(SET).is_some());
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
            (Value::Object(fields), _) if !is_scalar(pattern) => {
                if let Some(pairs) = value::pairs(pattern) {
                    return self.map_matches(pairs, value, path);
                }
                if let Some((OPTIONAL, pattern)) = tag(pattern) {
                    return value.is_null() || self.matches(pattern, value, path);
                }
                (fields.iter())
                    .all(|(name, pattern)| self.field_matches(name, pattern, value, path))
                    || variant::split(pattern).is_some_and(|(name, payload)| {
                        self.variant_matches(name, payload, value, path)
                    })
            }
            (Value::Bool(false), Value::Null) => true,
            _ if !is_scalar(value) => false,
            (Value::Number(wanted), Value::Number(found))
                if !wanted.is_f64() && !found.is_f64() =>
            {
                wanted == found
            }
            (_, Value::Null) if text(pattern) == "0" => {
                (self.0.zip(path.0)).is_some_and(|(view, (_, parent))| view.is_counters(parent))
            }
            _ => text(pattern) == text(value) || is_float_of(pattern, value),
        }
    }

    /// Returns whether a value has exactly the entries that the pairs of a `#map` describe.
    fn map_matches<'p>(
        self,
        mut pairs: impl Iterator<Item = (&'p Value, &'p Value)>,
        value: &Value,
        path: &Path<'_>,
    ) -> bool {
        let Some(mut entries) = entries(value) else {
            return false;
        };
        let mut keys = None;
        let has_all = pairs.all(|(key, pattern)| {
            let name = text(key);
            let entry = entries.remove_entry(&*name).or_else(|| {
                let parse = |name: &Cow<'_, str>| (name.to_string(), parse_key(name));
                let keys = keys.get_or_insert_with(|| Vec::from_iter(entries.keys().map(parse)));
                let mut equal = keys.iter().filter(|(_, other)| matches(key, other));
                equal.find_map(|(name, _)| entries.remove_entry(name.as_str()))
            });
            match entry {
                Some((name, value)) => self.matches(pattern, value, &path.join(&name)),
                None => {
                    let may_omit = self.0.is_some_and(|view| view.counters.is_some());
                    may_omit && self.matches(pattern, &Value::Null, &path.join(&name))
                }
            }
        });
        let is_implied = |(name, value): (&Cow<'_, str>, &&Value)| {
            self.0.is_some_and(|view| {
                name == NAME && !view.is_unordered(path) || **value == 0 && view.is_counters(path)
            })
        };
        has_all && entries.iter().all(is_implied)
    }

    fn variant_matches(self, name: &str, payload: &Value, value: &Value, path: &Path<'_>) -> bool {
        // States have the content of an `Option` in its place.
        if name == "Some" && !value.is_null() && self.matches(payload, value, path) {
            return true;
        }
        let Some(constructor) = Constructor::of(value).filter(|found| found.name == name) else {
            return false;
        };
        // An empty record would match every payload.
        if constructor.fields.is_empty() || payload.as_object().is_some_and(Map::is_empty) {
            return constructor.fields.is_empty() && variant::is_unit(payload);
        }
        let only_field = constructor.only_field();
        only_field.is_some_and(|(name, field)| self.matches(payload, field, &path.join(name)))
            || (constructor.payload()).is_some_and(|fields| self.matches(payload, &fields, path))
    }

    fn element_matches(
        self,
        pattern: &Value,
        value: &Value,
        index: usize,
        path: &Path<'_>,
    ) -> bool {
        if is_scalar(pattern) {
            matches(pattern, value)
        } else {
            self.matches(pattern, value, &path.join(&index.to_string()))
        }
    }

    /// Returns whether a set's elements can be paired one to one with matching patterns. Repeated patterns may count
    /// once.
    fn set_matches(self, patterns: &[Value], values: &[Value], path: &Path<'_>) -> bool {
        if patterns.len() < values.len() {
            return false;
        }
        // A float has several texts.
        let is_plain = |part: &Value| is_scalar(part) && !part.is_f64() && !part.is_object();
        if patterns.iter().chain(values).all(is_plain) {
            let [patterns, values] = [patterns, values].map(|all| {
                let mut texts = Vec::from_iter(all.iter().map(text));
                texts.sort_unstable();
                texts.dedup();
                texts
            });
            return patterns == values;
        }
        let mut distinct = Vec::from_iter(patterns);
        if patterns.len() > values.len() {
            distinct.sort_by_cached_key(|pattern| text(pattern));
            distinct.dedup_by_key(|pattern| text(pattern));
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
        if self.matches(pattern, value, path) {
            return;
        }
        let known = all.len();
        for (key, pattern) in value::pairs(pattern).into_iter().flatten() {
            let name = text(key);
            if let Some(entry) = child(value, &name) {
                self.differences(
                    &format!("{place}.{name}"),
                    pattern,
                    entry,
                    &path.join(&name),
                    all,
                );
            }
        }
        match pattern {
            _ if all.len() > known => {}
            Value::Object(fields) if is_record(pattern) && variant::split(pattern).is_none() => {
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
    match value {
        Value::Array(_) => false,
        Value::Object(_) => matches!(tag(value), Some((NUMBER | BIGINT, _))),
        _ => true,
    }
}

/// Returns whether a value is an object with fields, rather than a set, a `#map` or another tagged value.
pub(super) fn is_record(value: &Value) -> bool {
    value.is_object() && tag(value).is_none_or(|(key, _)| key != OPTIONAL && !value::is_tag(key))
}

/// Returns whether the pattern is a number that a program prints for a float of the model.
fn is_float_of(pattern: &Value, value: &Value) -> bool {
    let float = match value {
        _ if !pattern.is_number() && !pattern.is_object() => None,
        Value::Number(number) if number.is_f64() => number.as_f64(),
        // A state has `1e20` and `inf` as text.
        Value::String(text) if !text.contains('.') => text
            .parse()
            .ok()
            .filter(|float| format!("{float:?}") == *text),
        _ => None,
    };
    let number = || text(pattern);
    float.is_some_and(|float: f64| match Decimal::parse(&number()) {
        None => !float.is_finite() && number().eq_ignore_ascii_case(&format!("{float:?}")),
        // C prints 17 digits.
        decimal => {
            decimal == Decimal::of_float(float)
                || decimal == Decimal::parse(&format!("{float:.16e}"))
        }
    })
}

/// Returns the elements of a list, a tuple or a set.
pub(crate) fn elements(value: &Value) -> Option<&[Value]> {
    match (value, tag(value)) {
        (Value::Array(elements), _) | (_, Some((SET | TUPLE, Value::Array(elements)))) => {
            Some(elements)
        }
        _ => None,
    }
}

/// Returns the parts of a map, a struct or a list by their keys, names or positions.
pub(super) fn entries(value: &Value) -> Option<BTreeMap<Cow<'_, str>, &Value>> {
    if let Some(pairs) = value::pairs(value) {
        return Some(pairs.map(|(key, part)| (text(key), part)).collect());
    }
    match value {
        Value::Null => Some(BTreeMap::new()),
        Value::Array(parts) => {
            let parts = parts.iter().enumerate();
            Some(
                parts
                    .map(|(index, part)| (index.to_string().into(), part))
                    .collect(),
            )
        }
        Value::Object(fields) => Some(
            fields
                .iter()
                .map(|(name, part)| (name.into(), part))
                .collect(),
        ),
        _ => None,
    }
}

/// Returns the key of a model's map from its name, which is its `Debug` text unless the key is a string.
fn parse_key(name: &str) -> Value {
    match readable::data(&format_args!("{name}")) {
        Value::String(_) if !name.ends_with(')') => name.into(),
        key => key,
    }
}

fn part<'a>(value: &'a Value, name: &str) -> Cow<'a, Value> {
    if let Some(child) = child(value, name) {
        return Cow::Borrowed(child);
    }
    Cow::Owned(match (name, elements(value), value) {
        ("len", Some(elements), _) => elements.len().into(),
        ("len", _, Value::Object(fields)) => value::pairs(value)
            .map_or(fields.len(), Iterator::count)
            .into(),
        ("len", _, Value::Null) => 0.into(),
        _ => Value::Null,
    })
}

/// Returns a field by its name, an element by its position, or an entry of a `#map` by the text of its key.
pub(super) fn child<'a>(value: &'a Value, name: &str) -> Option<&'a Value> {
    let entry = || {
        let pairs = value::pairs(value)?.filter(|(key, _)| text(key) == name);
        pairs
            .max_by_key(|(key, _)| key.is_string())
            .map(|(_, part)| part)
    };
    value
        .get(name)
        .or_else(|| elements(value)?.get(name.parse::<usize>().ok()?))
        .or_else(entry)
}

/// Returns the text by which values are compared. `1`, `1.0` and `"1"` give equal texts, and so do equal sets.
pub(super) fn text(value: &Value) -> Cow<'_, str> {
    match value {
        Value::String(text) => text.into(),
        Value::Null => "none".into(),
        Value::Number(number) if number.is_f64() => {
            let whole = number.as_f64().filter(|float| float.fract() == 0.0);
            let decimal = whole.and_then(Decimal::of_float);
            decimal
                .map_or_else(|| number.to_string(), |decimal| decimal.to_string())
                .into()
        }
        Value::Number(_) | Value::Bool(_) => value.to_string().into(),
        Value::Array(_) | Value::Object(_) => {
            let value = value::canonical(value);
            let text = match tag(&value) {
                Some((NUMBER, Value::String(text))) => text.clone(),
                _ if value.is_number() => text(&value).into_owned(),
                _ => value.to_string(),
            };
            text.into()
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::matches;

    #[test]
    fn pattern_matches_a_value_partially() {
        let value = json!({ "n": 1, "list": [{ "x": 1 }, 2], "big": u64::MAX });
        let said = json!([{ "n": "1" }, { "n": 1.0 }, { "list": { "1": 2, "len": 2, "has": { "x": 1 } } }, { "gone": [] }, { "gone": "none" }]);
        let wrong = json!([{ "n": 1.5 }, { "list": [{}] }, { "list": { "has": 3 } }, { "gone": 0 }, { "big": u64::MAX - 1 }, 1]);
        for (patterns, expected) in [(said, true), (wrong, false)] {
            for pattern in patterns.as_array().unwrap() {
                assert_eq!(matches(pattern, &value), expected, "{pattern}");
            }
        }
    }
}
