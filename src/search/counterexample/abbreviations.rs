//! Short forms of the JSON messages and calls in the steps of a path.
//!
//! Saved steps keep the whole JSON, because a replay matches them by their text. Only the displayed text is abbreviated.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::explanation::Explanation;
use super::format::Step;
use crate::readable::{self, IN_FLIGHT};

/// The number of characters of fields that a short form shows, unless it needs more to differ from the others.
const MAX_FIELDS: usize = 48;

/// The maximum number of characters of one field's value. A longer list is split into its elements.
const MAX_VALUE: usize = 24;

/// The short form of each JSON value in a path: its type, and the fields that distinguish it from the others of that type.
#[derive(Default)]
pub struct Abbreviations(BTreeMap<String, String>);

/// A JSON value, split into its type and its innermost fields.
struct Message<'a> {
    text: &'a str,
    /// The value of the field `type`, or the name of a Rust enum's variant. Empty if there is neither.
    kind: String,
    /// The path and the JSON text of each field.
    fields: Vec<(String, String)>,
}

impl Abbreviations {
    /// Finds the values in the steps and among the messages in flight.
    #[must_use]
    pub fn of(steps: &[Step], explanation: Option<&Explanation>) -> Self {
        // The texts are in the order of the path, so that numbered short forms are in the order of sending.
        let mut texts = Vec::new();
        texts.extend(explanation.into_iter().flat_map(|it| in_flight(&it.start)));
        for (index, step) in steps.iter().enumerate() {
            texts.push(&*step.text);
            if let Some(explained) = explanation.and_then(|it| it.steps.get(index)) {
                texts.extend(explained.new_text.as_deref());
                texts.extend(in_flight(&explained.change));
            }
        }
        let mut seen = BTreeSet::new();
        let mut kinds = BTreeMap::<String, Vec<Message<'_>>>::new();
        for mut rest in texts {
            while let Some((_, text, value, after)) = split_at_json(rest) {
                if seen.insert(text) {
                    let message = Message::new(text, &value);
                    kinds.entry(message.kind.clone()).or_default().push(message);
                }
                rest = after;
            }
        }
        let mut abbreviations = Abbreviations::default();
        for messages in kinds.values_mut() {
            abbreviations.add(messages);
        }
        abbreviations
    }

    /// Adds the messages of one type.
    fn add(&mut self, messages: &mut [Message<'_>]) {
        let (needed, varying) = distinguishing_paths(messages);
        truncate_values(messages);
        let mut uses = BTreeMap::<String, usize>::new();
        for message in messages {
            let mut short = message.short_form(&needed, &varying);
            // Two messages may differ only in the omitted parts of a value, or in the order of their keys.
            let count = uses.entry(short.clone()).or_default();
            *count += 1;
            if *count > 1 {
                short += &format!(" #{count}");
            }
            self.0.insert(message.text.to_owned(), short);
        }
    }

    /// Replaces each short form in some texts that omits something by a name, such as `sync m1`. Returns the definitions
    /// of the names, so that a drawing can show each value whole, but only once.
    pub(super) fn name_long_values<'a>(
        &mut self,
        texts: impl Iterator<Item = &'a str>,
    ) -> Vec<String> {
        let mut definitions = Vec::new();
        for mut rest in texts {
            while let Some((_, json, value, after)) = split_at_json(rest) {
                if let Some(short) = self.0.get_mut(json).filter(|short| short.contains('…')) {
                    let name = format!("m{}", definitions.len() + 1);
                    definitions.push(format!("{name} = {json}"));
                    let kind = Message::new(json, &value).kind;
                    *short = if kind.is_empty() || kind.contains('…') {
                        name
                    } else {
                        format!("{kind} {name}")
                    };
                }
                rest = after;
            }
        }
        definitions
    }

    /// Replaces each known value in a text by its short form.
    #[must_use]
    pub fn apply(&self, mut text: &str) -> String {
        let mut short = String::new();
        while let Some((before, json, _, after)) = split_at_json(text) {
            short += before;
            short += self.0.get(json).map_or(json, String::as_str);
            text = after;
        }
        short + text
    }

    /// Returns a copy of an explanation with short forms in its conclusion and for its messages in flight.
    #[must_use]
    pub fn apply_to(&self, explanation: &Explanation) -> Explanation {
        let mut explanation = explanation.clone();
        let changes = explanation.steps.iter_mut().map(|step| &mut step.change);
        for state in changes.chain([&mut explanation.start]) {
            let in_flight = state.get_mut(IN_FLIGHT).and_then(Value::as_array_mut);
            for packet in in_flight.into_iter().flatten() {
                if let Value::String(text) = packet {
                    *text = self.apply(text);
                }
            }
        }
        for line in &mut explanation.conclusion {
            *line = self.apply(line);
        }
        explanation
    }
}

/// Returns whether some path could display the step `text` as `shown`.
#[must_use]
pub fn may_show(mut shown: &str, mut text: &str) -> bool {
    while let Some((before, json, value, after)) = split_at_json(text) {
        let strip = |shown| {
            str::strip_prefix(shown, json)
                .or_else(|| Message::new(json, &value).strip_short_form(shown))
        };
        let Some(rest) = shown.strip_prefix(before).and_then(strip) else {
            return false;
        };
        shown = rest;
        text = after;
    }
    shown == text
}

impl<'a> Message<'a> {
    /// Returns the rest of a text that begins with one of this message's short forms.
    fn strip_short_form<'t>(&self, shown: &'t str) -> Option<&'t str> {
        let mut rest = shown.strip_prefix(&self.kind)?;
        if self.kind.is_empty() || !self.fields.is_empty() {
            rest = rest.trim_start().strip_prefix('{')?;
            let mut has_all = true;
            for (path, value) in &self.fields {
                let name = if path.is_empty() {
                    String::new()
                } else {
                    format!("{path}: ")
                };
                match rest
                    .strip_prefix(&name)
                    .and_then(|it| strip_value(it, value))
                {
                    Some(after) => rest = after.trim_start_matches(", "),
                    None => has_all = false,
                }
            }
            rest = rest.strip_prefix(if has_all { "}" } else { "…}" })?;
        }
        let number = rest.strip_prefix(" #");
        Some(number.map_or(rest, |it| {
            it.trim_start_matches(|it: char| it.is_ascii_digit())
        }))
    }

    fn new(text: &'a str, value: &Value) -> Self {
        let mut fields = Vec::new();
        let object = value.as_object();
        let only_field = object.and_then(|it| it.iter().next().filter(|_| it.len() == 1));
        let kind = match (value["type"].as_str(), only_field) {
            (Some(kind), _) => {
                flatten(String::new(), value, &mut fields);
                fields.retain(|(path, _)| path != "type");
                kind
            }
            (None, Some((name, body))) if name.starts_with(char::is_uppercase) => {
                flatten(String::new(), body, &mut fields);
                name
            }
            (None, _) => {
                flatten(String::new(), value, &mut fields);
                ""
            }
        };
        let kind = readable::cut(kind.to_owned(), MAX_FIELDS);
        Message { text, kind, fields }
    }

    /// Returns all fields if they fit. Otherwise returns the `needed` ones, and as many of the `varying` ones as fit.
    fn short_form(&self, needed: &BTreeSet<String>, varying: &BTreeSet<String>) -> String {
        let shown = self.fields.iter().map(|(path, value)| match path.as_str() {
            "" => (path, value.clone()),
            _ => (path, format!("{path}: {value}")),
        });
        let width = |text: &str| text.chars().count() + ", ".len();
        let fits = shown.clone().map(|(_, it)| width(&it)).sum::<usize>() <= MAX_FIELDS;
        let is_needed = |path: &String| needed.contains(path.as_str());
        let required = shown.clone().filter(|(path, _)| is_needed(path));
        let mut used: usize = required.map(|(_, it)| width(&it)).sum();
        let mut parts = Vec::new();
        for (path, text) in shown {
            if is_needed(path) {
                parts.push(text);
            } else if fits || varying.is_empty() || varying.contains(path.as_str()) {
                used += width(&text);
                if used <= MAX_FIELDS {
                    parts.push(text);
                }
            }
        }
        if parts.len() < self.fields.len() {
            parts.push("…".to_owned());
        }
        match (self.kind.as_str(), parts.join(", ")) {
            ("", fields) => format!("{{{fields}}}"),
            (kind, fields) if fields.is_empty() => kind.to_owned(),
            (kind, fields) => format!("{kind} {{{fields}}}"),
        }
    }
}

/// Returns the rest of a text that begins with a field's value, whole or [truncated](truncate_among).
fn strip_value<'t>(shown: &'t str, value: &str) -> Option<&'t str> {
    let is_end = |rest: &&str| rest.starts_with(", ") || rest.starts_with('}');
    shown.strip_prefix(value).filter(is_end).or_else(|| {
        let (start, rest) = shown.split_once('…')?;
        let (part, rest) = rest.split_at(rest.find([',', '}'])?);
        let is_cut =
            value.chars().count() > MAX_VALUE && !start.is_empty() && value.starts_with(start);
        (is_cut && value.contains(part.trim_end_matches('…'))).then_some(rest)
    })
}

/// Returns a few paths that together tell all messages apart, and all paths at which any two differ.
fn distinguishing_paths(messages: &[Message<'_>]) -> (BTreeSet<String>, BTreeSet<String>) {
    let mut columns = BTreeMap::<&str, Vec<(usize, &str)>>::new();
    for (index, message) in messages.iter().enumerate() {
        for (path, value) in &message.fields {
            columns.entry(path).or_default().push((index, value));
        }
    }
    let mut needed = BTreeSet::new();
    let mut varying = BTreeSet::new();
    // Messages are in one class while the needed paths do not tell them apart.
    let mut classes = vec![0; messages.len()];
    let mut class_count = 1;
    for (path, column) in columns {
        if column.len() == messages.len() && column.iter().all(|(_, it)| *it == column[0].1) {
            continue;
        }
        varying.insert(path.to_owned());
        if class_count == messages.len() {
            continue;
        }
        let mut values = vec![None; messages.len()];
        for (index, value) in column {
            values[index] = Some(value);
        }
        let mut refined = BTreeMap::new();
        for (class, value) in classes.iter_mut().zip(values) {
            let next = refined.len();
            *class = *refined.entry((*class, value)).or_insert(next);
        }
        if refined.len() > class_count {
            class_count = refined.len();
            needed.insert(path.to_owned());
        }
    }
    (needed, varying)
}

/// Returns the texts of the messages in flight in a state, or in a change of it.
fn in_flight(state: &Value) -> impl Iterator<Item = &str> {
    let packets = state.get(IN_FLIGHT).and_then(Value::as_array);
    packets.into_iter().flatten().filter_map(Value::as_str)
}

/// Truncates each long value so that it stays distinct from the other values of its field.
fn truncate_values(messages: &mut [Message<'_>]) {
    let mut columns = BTreeMap::<String, BTreeSet<String>>::new();
    for (path, value) in messages.iter().flat_map(|it| &it.fields) {
        columns
            .entry(path.clone())
            .or_default()
            .insert(value.clone());
    }
    for (path, value) in messages.iter_mut().flat_map(|it| &mut it.fields) {
        *value = truncate_among(value, &columns[path], MAX_VALUE);
    }
}

/// Truncates one of `texts` to `max` characters. If it would then look like another, it keeps its start and the place
/// where the two differ.
fn truncate_among(text: &String, texts: &BTreeSet<String>, max: usize) -> String {
    // The longest common prefix is shared with a neighbour in sorted order.
    let before = texts.range::<String, _>(..text).next_back();
    let after = texts.range::<String, _>(text..).nth(1);
    let common = |other: &String| {
        let pairs = text.chars().zip(other.chars());
        pairs.take_while(|(one, other)| one == other).count()
    };
    let shared = before
        .into_iter()
        .chain(after)
        .map(common)
        .max()
        .unwrap_or(0);
    if shared < max {
        return readable::cut(text.clone(), max);
    }
    // The characters before the difference often name the field.
    let context = max / 3;
    let rest = text.chars().skip(shared - context);
    readable::cut(
        text.chars()
            .take(context)
            .chain(['…'])
            .chain(rest)
            .collect(),
        max,
    )
}

/// Appends the innermost fields of a value, each with its path.
fn flatten(path: String, value: &Value, fields: &mut Vec<(String, String)>) {
    match value {
        Value::Object(object) if !object.is_empty() => {
            let separator = if path.is_empty() { "" } else { "." };
            for (name, value) in object {
                // Such a key would look like a path.
                let name = if name.is_empty() || name.contains(['.', '[', ':']) {
                    format!("{name:?}")
                } else {
                    name.clone()
                };
                flatten(format!("{path}{separator}{name}"), value, fields);
            }
        }
        Value::Array(elements) if value.to_string().len() > MAX_VALUE => {
            for (index, value) in elements.iter().enumerate() {
                flatten(format!("{path}[{index}]"), value, fields);
            }
        }
        _ => fields.push((path, value.to_string())),
    }
}

/// Finds the first word of a text that begins a compact JSON object or a long list. Returns the text before that value,
/// its text, the value, and the text after it.
fn split_at_json(text: &str) -> Option<(&str, &str, Value, &str)> {
    for (start, _) in text.match_indices(['{', '[']) {
        let (before, rest) = text.split_at(start);
        if !before.is_empty() && !before.ends_with(' ') {
            continue;
        }
        let mut values = serde_json::Deserializer::from_str(rest).into_iter::<Value>();
        let Some(Ok(value)) = values.next() else {
            continue;
        };
        let (json, after) = rest.split_at(values.byte_offset());
        // The `Debug` text of a map or a list may be valid JSON too, but it has spaces.
        let is_compact = value.to_string().len() == json.len();
        if is_compact && (json.starts_with("{\"") || json.len() > MAX_FIELDS) {
            return Some((before, json, value, after));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the displayed text of a step that delivers each message.
    fn deliveries(messages: &[Value]) -> Vec<String> {
        let step = |message| Step {
            action: Value::Null,
            text: format!("deliver {message} a -> b"),
            state: String::new(),
        };
        let steps: Vec<_> = messages.iter().map(step).collect();
        let abbreviations = Abbreviations::of(&steps, None);
        let texts = steps.iter().map(|step| abbreviations.apply(&step.text));
        texts
            .map(|text| text.replace("deliver ", "").replace(" a -> b", ""))
            .collect()
    }

    #[test]
    fn short_form_is_recognized_as_that_of_its_own_message_alone() {
        let long = |end| format!("{}{end}", "x".repeat(60));
        let messages = [
            json!({"Prepare": 1}),
            json!({"Prepare": 12}),
            json!({"type": "ack"}),
            json!({"type": "add", "delta": 1, "key": 2}),
            json!({"type": "add", "delta": 2, "key": 1}),
            json!({"type": "put", "name": long(0), "value": long(1), "other": long(2)}),
            json!({"type": "put", "name": long(0), "value": long(3), "other": long(2)}),
        ];
        for (own, short) in messages.iter().zip(deliveries(&messages)) {
            for message in &messages {
                let [shown, text] =
                    [short.clone(), message.to_string()].map(|it| format!("deliver {it} a -> b"));
                assert_eq!(
                    may_show(&shown, &text),
                    message == own,
                    "{shown} for {text}"
                );
            }
        }
    }

    #[test]
    fn short_messages_show_their_type_and_all_fields() {
        let messages = [
            json!({"type": "add", "delta": 2, "key": "2"}),
            json!({"type": "read"}),
            json!({"Vote": {"term": 3}}),
            json!({"Ack": 7}),
            json!({"term": [1, 2]}),
            json!([1, "x"]),
        ];
        let expected = [
            r#"add {delta: 2, key: "2"}"#,
            "read",
            "Vote {term: 3}",
            "Ack {7}",
            "{term: [1,2]}",
            r#"[1,"x"]"#,
        ];
        assert_eq!(deliveries(&messages), expected);
    }

    #[test]
    fn long_messages_show_the_fields_that_differ() {
        let sync = |last: u8| json!({"type": "sync", "from": "a", "log": [vec![0; 200], [last]]});
        let expected = ["sync {log[1]: [1], …}", "sync {log[1]: [2], …}"];
        assert_eq!(deliveries(&[sync(1), sync(2)]), expected);
    }

    #[test]
    fn long_values_show_the_place_where_they_differ() {
        let put = |last| json!({"type": "put", "id": format!("550e8400-e29b-41d4-a716-44665544000{last}")});
        let expected = [
            r#"put {id: "550e840…655440002"}"#,
            r#"put {id: "550e840…655440001"}"#,
        ];
        assert_eq!(deliveries(&[put(2), put(1)]), expected);
    }

    #[test]
    fn key_with_a_dot_differs_from_a_path() {
        let messages = [json!({"a.b": 1}), json!({"a": {"b": 1}})];
        assert_eq!(deliveries(&messages), [r#"{"a.b": 1}"#, "{a.b: 1}"]);
    }

    #[test]
    fn different_messages_have_different_short_forms() {
        let padding = "x".repeat(100);
        let mut messages = vec![json!({"type": "m"}), json!({"type": "m", "bits": {}})];
        for number in 0..64 {
            let bits: Vec<_> = (0..6)
                .map(|bit| json!({"set": number >> bit & 1}))
                .collect();
            messages.push(json!({"type": "m", "a": padding, "bits": bits}));
            messages.push(json!({"type": "m", "a": format!("{padding}{number}")}));
        }
        let distinct: BTreeSet<_> = deliveries(&messages).into_iter().collect();
        assert_eq!(distinct.len(), messages.len());
    }

    #[test]
    fn debug_text_and_truncated_json_stay_unchanged() {
        for text in [r#"set {"a": 1}"#, r#"send {"type":"m","a":{"b":1},…"#] {
            assert!(split_at_json(text).is_none(), "{text}");
        }
    }
}
