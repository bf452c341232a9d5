//! What a step changed, one difference a line.

use serde_json::{Map, Value};

use super::{NAME, cut};

/// A value that fits on a line is shown as a whole.
const WHOLE: usize = 60;
/// What appears or goes is cut off after so many characters.
const LONGEST: usize = 160;

/// Each difference as a line: where, and what stood and stands there.
#[must_use]
pub fn changes(before: &Value, after: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    compare(&Place(String::new()), before, after, &mut lines);
    lines
}

/// A readable value on one line.
#[must_use]
pub fn compact(value: &Value) -> String {
    match value {
        Value::Null => "none".to_owned(),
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

/// A whole value, one part a line.
#[must_use]
pub fn lines(value: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    list(&Place(String::new()), value, &mut lines);
    lines
}

fn list(place: &Place, value: &Value, lines: &mut Vec<String>) {
    let text = compact(value);
    // Named parts of a state are worth a line each.
    let may_be_whole = !place.0.is_empty() || !value.is_object();
    let is_short = may_be_whole && text.chars().count() <= WHOLE;
    match value {
        Value::Object(parts) if !is_short => {
            for (name, part) in parts.iter().filter(|(name, _)| *name != NAME) {
                list(&place.part(name), part, lines);
            }
        }
        Value::Array(parts) if !is_short => {
            for (at, part) in parts.iter().enumerate() {
                list(&place.at(at), part, lines);
            }
        }
        _ => lines.push(place.line(&text)),
    }
}

/// Where a difference is, as a path of names.
struct Place(String);

impl Place {
    fn part(&self, name: &str) -> Self {
        match &*self.0 {
            "" => Place(name.to_owned()),
            place => Place(format!("{place}.{name}")),
        }
    }

    fn at(&self, index: usize) -> Self {
        Place(format!("{}[{index}]", self.0))
    }

    fn line(&self, change: &str) -> String {
        match &*self.0 {
            "" => change.to_owned(),
            place => format!("{place}: {change}"),
        }
    }
}

fn compare(place: &Place, before: &Value, after: &Value, lines: &mut Vec<String>) {
    if before == after {
        return;
    }
    match (before, after) {
        (Value::Object(before), Value::Object(after)) if before.get(NAME) == after.get(NAME) => {
            compare_parts(place, before, after, lines);
        }
        // Parts that are not there have nothing in them.
        (Value::Null, Value::Object(after)) if !after.contains_key(NAME) => {
            compare_parts(place, &Map::new(), after, lines);
        }
        (Value::Object(before), Value::Null) if !before.contains_key(NAME) => {
            compare_parts(place, before, &Map::new(), lines);
        }
        (Value::Array(before), Value::Array(after)) => compare_lists(place, before, after, lines),
        (Value::Null, Value::Array(after)) => compare_lists(place, &[], after, lines),
        (Value::Array(before), Value::Null) => compare_lists(place, before, &[], lines),
        // A flag that is set says enough.
        (Value::Null, Value::Bool(true)) => lines.push(place.line("true")),
        (Value::Null, after) => lines.push(place.line(&format!("+ {}", short(after)))),
        (before, Value::Null) => lines.push(place.line(&format!("- {}", short(before)))),
        _ => lines.push(place.line(&format!("{} → {}", short(before), short(after)))),
    }
}

fn compare_parts(
    place: &Place,
    before: &Map<String, Value>,
    after: &Map<String, Value>,
    lines: &mut Vec<String>,
) {
    let gone = before.keys().filter(|name| !after.contains_key(*name));
    let mut names: Vec<_> = after.keys().chain(gone).collect();
    names.sort();
    let part = |parts: &Map<String, Value>, name| parts.get(name).cloned().unwrap_or_default();
    for name in names {
        let (before, after) = (part(before, name), part(after, name));
        compare(&place.part(name), &before, &after, lines);
    }
}

fn compare_lists(place: &Place, before: &[Value], after: &[Value], lines: &mut Vec<String>) {
    let (gone, new) = (without(before, after), without(after, before));
    let pairs = || before.iter().zip(after).enumerate();
    let moved = pairs().filter(|(_, (old, new))| old != new).count();
    if before.len() == after.len() {
        let texts = [before, after].map(|list| compact(&list.into()));
        // Numbers say something by their place, as in a clock; so does whatever only changed places.
        let is_placed = gone.is_empty() || before.iter().chain(after).all(Value::is_number);
        if is_placed && texts.iter().all(|text| text.chars().count() <= WHOLE) {
            lines.push(place.line(&texts.join(" → ")));
            return;
        }
        let has_parts =
            |list: &[Value]| list.iter().any(|part| part.is_object() || part.is_array());
        if is_placed || has_parts(before) && moved <= gone.len() {
            for (at, (old, new)) in pairs() {
                compare(&place.at(at), old, new, lines);
            }
            return;
        }
    }
    lines.extend(
        gone.iter()
            .map(|old| place.line(&format!("- {}", short(old)))),
    );
    lines.extend(
        new.iter()
            .map(|new| place.line(&format!("+ {}", short(new)))),
    );
}

/// The parts of one list that another lacks; of equal ones each counts.
fn without<'a>(parts: &'a [Value], others: &[Value]) -> Vec<&'a Value> {
    let mut others: Vec<_> = others.iter().collect();
    let mut left: Vec<_> = parts.iter().collect();
    left.retain(|part| match others.iter().position(|other| other == part) {
        Some(at) => {
            others.swap_remove(at);
            false
        }
        None => true,
    });
    left
}

/// A readable value on one line, cut off where it is long.
#[must_use]
pub fn short(value: &Value) -> String {
    cut(compact(value), LONGEST)
}
