//! Reads the JSON lines of `tracing-subscriber`, with or without `flatten_event`.

use concord_search::readable;
use serde_json::{Map, Value};

use super::value;

/// The metadata fields that `tracing-subscriber` adds to each event.
const ENVELOPE: [&str; 9] = [
    "timestamp",
    "level",
    "target",
    "filename",
    "line_number",
    "span",
    "spans",
    "threadName",
    "threadId",
];

/// Flattens a `tracing` line into one record. The event's fields take precedence, then the metadata fields, then the
/// fields of the spans from the innermost outward.
///
/// `fields`, `span` and `spans` keep the original text. A metadata field that the event shadows moves to `#name`.
pub(super) fn flatten(mut line: Map<String, Value>) -> Map<String, Value> {
    // The subscriber repeats a key when an event or a span has a field with the name of one of its own.
    for name in ENVELOPE {
        value::keep_last(&mut line, name);
    }
    for (name, field) in &mut line {
        let spans = match (name.as_str(), field) {
            ("spans", Value::Array(spans)) => &mut spans[..],
            ("span", span) => std::slice::from_mut(span),
            _ => continue,
        };
        for span in spans.iter_mut().filter_map(Value::as_object_mut) {
            value::keep_last(span, "name");
        }
    }
    let spans = line.get("spans").and_then(Value::as_array);
    let spans = spans.into_iter().flatten().chain(line.get("span"));
    let span_fields = spans.filter_map(Value::as_object).flatten();
    let mut flat: Map<_, _> = span_fields.map(decoded).collect();
    let event: Vec<_> = match line.get("fields") {
        Some(Value::Object(event)) => event.iter().map(decoded).collect(),
        _ => {
            let is_own = |name: &String| !ENVELOPE.contains(&name.as_str());
            let mut event = line.clone();
            event.retain(|name, _| is_own(name));
            line.retain(|name, _| !is_own(name));
            let fields = event.iter().map(decoded).collect();
            line.insert("fields".to_owned(), event.into());
            fields
        }
    };
    for (name, field) in event {
        if let Some(shadowed) = line.insert(name.clone(), field) {
            line.entry(format!("#{name}")).or_insert(shadowed);
        }
    }
    flat.append(&mut line);
    flat
}

fn decoded((name, field): (&String, &Value)) -> (String, Value) {
    let field = match field {
        Value::String(text) if name != "message" && is_debug(text) => {
            readable::data(&format_args!("{text}"))
        }
        _ => field.clone(),
    };
    (name.clone(), field)
}

/// Returns whether `text` has the form of derived `Debug` output. The log does not mark `?` fields.
fn is_debug(text: &str) -> bool {
    let mut scanner = Scanner(text);
    let is_plain_word = text != "None" && !text.ends_with(['"', '\'', ')', ']', '}']);
    !is_plain_word && scanner.value(0, false).is_some() && scanner.0.is_empty()
}

/// Recognizes `Debug` text, so that prose such as `[redacted]` or `took 5 (ms)` remains a string.
struct Scanner<'a>(&'a str);

impl Scanner<'_> {
    /// The maximum nesting depth. Deeper text remains a string.
    const MAX_DEPTH: usize = 32;

    fn eat(&mut self, prefix: &str) -> bool {
        let rest = self.0.strip_prefix(prefix);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }

    /// Consumes an unquoted token: a name, a number, or a value with a custom `Debug` form, such as `1.5ms`.
    fn word(&mut self) -> &str {
        let end = self.0.find(|char| " ,()[]{}\"'".contains(char));
        let word = &self.0[..end.unwrap_or(self.0.len())];
        let word = word.strip_suffix(':').unwrap_or(word);
        self.0 = &self.0[word.len()..];
        word
    }

    /// Consumes one `Debug` value. Inside a named struct or variant (`is_named`), any token is valid, because UUIDs and
    /// addresses have custom forms.
    fn value(&mut self, depth: usize, is_named: bool) -> Option<()> {
        if self.eat("\"") {
            return self.quoted("\"").map(drop);
        }
        if self.eat("'") {
            return (self.quoted("'")? == 1).then_some(());
        }
        let word = self.word();
        let is_name = word.starts_with(char::is_uppercase);
        let is_leaf = is_name
            || is_named && !word.is_empty()
            || word.starts_with(|first: char| first.is_ascii_digit() || first == '-')
            || matches!(word, "true" | "false" | "inf");
        let brackets: &[_] = match word {
            "" => &[("(", ")"), ("[", "]"), ("{", "}")],
            _ if is_name => &[("(", ")"), (" { ", " }")],
            _ => &[],
        };
        match brackets.iter().find(|(open, _)| self.eat(open)) {
            Some((_, close)) if depth < Self::MAX_DEPTH => {
                self.parts(close, depth + 1, is_named || is_name)
            }
            Some(_) => None,
            None => is_leaf.then_some(()),
        }
    }

    fn parts(&mut self, close: &str, depth: usize, is_named: bool) -> Option<()> {
        while !self.eat(close) {
            self.value(depth, is_named)?;
            if close.ends_with('}') && self.eat(": ") {
                self.value(depth, is_named)?;
            }
            if !self.eat(", ") && !self.eat(",") && !self.0.starts_with(close) {
                return None;
            }
        }
        Some(())
    }

    /// Consumes the rest of a string or character, and returns the number of its characters and escapes.
    fn quoted(&mut self, quote: &str) -> Option<usize> {
        let mut length = 0;
        while !self.eat(quote) {
            self.eat("\\");
            let mut chars = self.0.chars();
            chars.next()?;
            (self.0, length) = (chars.as_str(), length + 1);
        }
        Some(length)
    }
}
