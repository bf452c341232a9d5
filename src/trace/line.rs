//! Parses the lines of a trace as JSON objects.

use std::io::{self, BufRead};

use serde_json::{Map, Value, json};

use super::lines::{End, LONGEST_LINE, Lines};
use super::memory::{Footprint, check_room};
use super::syntax::Syntax;
use super::text::Text;
use super::{Flaw, Vocabulary};

/// The supported version of the trace format.
const VERSION: &str = "concord/1";

/// The maximum nesting depth of objects and lists, including the line's own object. This is a limit of `serde_json`.
pub const MAX_DEPTH: usize = 127;

/// The length in bytes from which a line is parsed only if the process has room for it.
const LONG_LINE: usize = 16 << 10;

/// The number of copies of a parsed line that a replay and the report of a divergence may hold at once.
const COPIES: usize = 3;

/// An iterator over the JSON objects of a log, with their line numbers. It skips blank lines, and ends after a parse
/// error.
pub struct JsonLines<'a> {
    lines: Option<TextLines<'a>>,
    /// The description of the first object, for errors.
    first: &'static str,
}

impl<'a> JsonLines<'a> {
    /// Opens a log, with the same decoding and decompression as for traces.
    ///
    /// # Errors
    /// If reading `source` fails.
    pub fn open(source: impl BufRead + 'a) -> io::Result<Self> {
        Self::beginning_with("a JSON object", source)
    }

    pub(crate) fn beginning_with(
        first: &'static str,
        source: impl BufRead + 'a,
    ) -> io::Result<Self> {
        let lines = Lines::open(source)?;
        Ok(Self {
            lines: Some(TextLines { lines, number: 0 }),
            first,
        })
    }
}

impl Iterator for JsonLines<'_> {
    type Item = io::Result<(u64, Result<Map<String, Value>, Flaw>)>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut lines = self.lines.take()?;
        let first = (lines.number == 0).then_some(self.first);
        let object = loop {
            break match lines.read() {
                Err(error) => return Some(Err(error)),
                Ok(None) => return None,
                Ok(Some(Ok(line))) if line.is_blank() => continue,
                Ok(Some(line)) => line.and_then(|line| parse(line.text, first, line.is_last)),
            };
        };
        let number = lines.number;
        self.lines = object.is_ok().then_some(lines);
        Some(Ok((number, object)))
    }
}

/// The numbered lines of a log.
pub struct TextLines<'a> {
    lines: Lines<'a>,
    number: u64,
}

/// One line of a log.
pub struct TextLine<'a> {
    /// The bytes before the line end.
    pub text: &'a [u8],
    /// Whether the file ends here without a line end.
    pub is_last: bool,
}

impl<'a> TextLines<'a> {
    /// Splits text that is already decoded.
    #[must_use]
    pub fn new(reader: Box<dyn BufRead + 'a>) -> Self {
        let lines = Lines::new(Text {
            reader,
            refusal: None,
        });
        Self { lines, number: 0 }
    }

    /// Returns the number of the line that was read last, from 1.
    #[must_use]
    pub fn number(&self) -> u64 {
        self.number
    }

    /// Returns the next line, or a parse error if it is too long or ends in zeros.
    ///
    /// # Errors
    /// If reading the source fails.
    pub fn read(&mut self) -> io::Result<Option<Result<TextLine<'_>, Flaw>>> {
        self.number += 1;
        if let Some(refusal) = self.lines.refusal() {
            return Ok(Some(Err(Flaw::of_line(refusal))));
        }
        let end = self.lines.read()?;
        let line = TextLine {
            text: self.lines.line(),
            is_last: end == End::File,
        };
        Ok(match end {
            End::Zeros => Some(Err(Flaw::torn())),
            End::None => Some(Err(too_long())),
            End::File if line.is_blank() => None,
            End::File | End::Line => Some(Ok(line)),
        })
    }
}

impl TextLine<'_> {
    /// Returns whether the line has only whitespace.
    #[must_use]
    pub fn is_blank(&self) -> bool {
        self.text.trim_ascii().is_empty()
    }

    /// Returns the object that the caller `parsed` from this line.
    ///
    /// # Errors
    /// If the line is not a JSON object.
    pub fn object(&self, parsed: serde_json::Result<Value>) -> Result<Map<String, Value>, Flaw> {
        object(parsed, self.text, None, self.is_last)
    }
}

fn too_long() -> Flaw {
    let most = LONGEST_LINE >> 20;
    Flaw::of_line(format!(
        "longer than {most} MiB, the maximum length of a line"
    ))
}

/// Parses one line. For the file's first line, `first` names the expected content. `is_last` means that the file ends
/// without a line ending.
fn parse(line: &[u8], first: Option<&str>, is_last: bool) -> Result<Map<String, Value>, Flaw> {
    if line.len() >= LONG_LINE {
        let bytes = Footprint::default().add(line).saturating_mul(COPIES);
        check_room(bytes).map_err(|error| Flaw::of_line(error.to_string()))?;
    }
    object(serde_json::from_slice(line), line, first, is_last)
}

fn object(
    parsed: serde_json::Result<Value>,
    line: &[u8],
    first: Option<&str>,
    is_last: bool,
) -> Result<Map<String, Value>, Flaw> {
    match parsed {
        Ok(Value::Object(object)) => Ok(object),
        Ok(other) => Err(match first.and_then(|first| foreign(line, first)) {
            Some(form) => Flaw::of_line(form),
            None => {
                let kind = kind(&other);
                Flaw::of_line(format!("{kind}, expected a JSON object"))
            }
        }),
        Err(error) => Err(not_json(line, &error, first, is_last)),
    }
}

/// Returns the error for a line that is not JSON, with a suggested fix if one is known.
fn not_json(line: &[u8], error: &serde_json::Error, first: Option<&str>, is_last: bool) -> Flaw {
    let is_open = error.is_eof() && line.trim_ascii_start().starts_with(b"{");
    if is_open && is_last {
        return Flaw::torn();
    }
    if is_open {
        return Flaw::of_line(
            "the JSON object does not end on this line: write each object on one line, without indentation",
        );
    }
    if line.contains(&0) {
        let message = "zeros between the steps, as a crash leaves them: remove them";
        return Flaw::of_line(message);
    }
    if let Err(error) = str::from_utf8(line) {
        let column = column(line, error.valid_up_to() + 1);
        return Flaw::of_line(format!(
            "not UTF-8 at column {column}: save the file as UTF-8"
        ));
    }
    if let Some(form) = first.and_then(|first| foreign(line, first)) {
        return Flaw::of_line(form);
    }
    // The error's own position always says line 1, because only one line was parsed.
    let message = error.to_string();
    let message = message.split(" at line ").next().unwrap_or_default();
    let column = column(line, error.column());
    Flaw::of_line(match message {
        "recursion limit exceeded" => {
            format!("nested too deeply at column {column}: the maximum depth is {MAX_DEPTH}")
        }
        _ => format!("not JSON at column {column}: {message}"),
    })
}

/// Returns the error message for a file that begins with `line` instead of `expected`, with a suggested fix.
fn foreign(line: &[u8], expected: &str) -> Option<String> {
    const PLAIN: &str = "save plain text with one JSON object per line";
    Some(match Syntax::guess(line) {
        Syntax::Json => return None,
        Syntax::JsonArray => "this is a JSON array: write one object per line".into(),
        Syntax::Text => {
            let text = String::from_utf8_lossy(line);
            let start: String = text.trim().chars().take(20).collect();
            format!("the file begins with {start:?}, expected {expected}: {PLAIN}")
        }
        syntax => format!("this is {}: {PLAIN}", syntax.name()),
    })
}

/// Returns the column, in characters, that ends at byte `end` of a line.
fn column(line: &[u8], end: usize) -> usize {
    let before = &line[..end.min(line.len())];
    String::from_utf8_lossy(before).chars().count()
}

/// Returns the name of a JSON value's type, for messages.
#[must_use]
pub fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "an object",
    }
}

/// Validates the header, except for its configuration.
pub(crate) fn header<V: Vocabulary>(object: &Map<String, Value>) -> Result<(), Flaw> {
    exactly(object, "trace", VERSION)?;
    exactly(object, "system", V::SYSTEM)
}

fn exactly(object: &Map<String, Value>, field: &str, wanted: &str) -> Result<(), Flaw> {
    match object.get(field) {
        None => Err(Flaw::of(field, format!("missing, expected \"{wanted}\""))),
        Some(Value::String(found)) if found == wanted => Ok(()),
        Some(found) => Err(Flaw::of(field, format!("{found}, expected \"{wanted}\""))),
    }
}

pub(crate) fn op(object: &Map<String, Value>) -> Result<String, Flaw> {
    match object.get("op") {
        Some(Value::String(op)) => Ok(op.clone()),
        Some(other) => {
            let kind = kind(other);
            Err(Flaw::of("op", format!("{kind}, expected a string")))
        }
        None => Err(Flaw::of("op", "missing, expected a string")),
    }
}

/// Removes and returns the recorded result, which must be exactly one of `returns` and `fails`.
pub(crate) fn expected(object: &mut Map<String, Value>) -> Result<Value, Flaw> {
    match (object.remove("returns"), object.remove("fails")) {
        // `json!` would copy the value.
        (Some(value), None) => Ok(Value::from_iter([("returns", value)])),
        (None, Some(Value::String(code))) => Ok(json!({ "fails": code })),
        (None, Some(other)) => {
            let kind = kind(&other);
            Err(Flaw::of("fails", format!("{kind}, expected a string")))
        }
        (None, None) => Err(Flaw::of(
            "returns",
            "missing, expected either returns or fails",
        )),
        (Some(_), Some(_)) => Err(Flaw::of(
            "fails",
            "present beside returns, expected only one of them",
        )),
    }
}
