//! Lines of a trace as JSON objects.

use std::io::{self, BufRead};

use serde_json::{Map, Value, json};

use super::lines::{End, LONGEST_LINE, Lines};
use super::{Flaw, Vocabulary};

/// The version of the format that is understood.
const VERSION: &str = "concord/1";

/// Most levels of objects and lists within each other, that of the line included: a limit of `serde_json`.
const DEEPEST: usize = 127;

/// What a blank line is, unless nothing but blank lines follows it.
const BLANK: &str = "blank line, expected a JSON object";

/// The objects of a log, one a line.
pub(crate) struct Objects<'a> {
    lines: Lines<'a>,
    line: u64,
}

pub(crate) struct Parsed {
    pub(crate) line: u64,
    pub(crate) object: Result<Map<String, Value>, Flaw>,
}

impl<'a> Objects<'a> {
    pub(crate) fn open(source: impl BufRead + 'a) -> io::Result<Self> {
        let lines = Lines::open(source)?;
        Ok(Self { lines, line: 0 })
    }

    /// The next line; none at the end. Nothing is read after a line that cannot be used.
    pub(crate) fn next(&mut self) -> io::Result<Option<Parsed>> {
        if let Some(refusal) = self.lines.refusal() {
            let object = Err(Flaw::of_line(refusal));
            return Ok(Some(Parsed { line: 1, object }));
        }
        let mut blank = None;
        loop {
            let end = self.lines.read()?;
            let text = self.lines.line();
            let is_blank = text.trim_ascii().is_empty();
            if is_blank && end == End::File {
                // Below steps, blank lines say nothing. Without any, something else is wrong with the file.
                blank = blank.filter(|line| *line == 1);
            } else {
                self.line += 1;
            }
            if is_blank && end == End::Line {
                blank = blank.or(Some(self.line));
                continue;
            }
            let parsed = |line, object| Some(Parsed { line, object });
            return Ok(match (blank, end) {
                (_, End::Zeros) => parsed(self.line, Err(Flaw::torn())),
                (Some(blank), _) => parsed(blank, Err(Flaw::of_line(BLANK))),
                (None, End::File) if is_blank => None,
                (None, End::None) => parsed(self.line, Err(too_long())),
                (None, _) => parsed(
                    self.line,
                    parse(
                        text,
                        (self.line == 1).then_some("a header"),
                        end == End::File,
                    ),
                ),
            });
        }
    }
}

/// The objects of any log, with the numbers of their lines. Blank lines are skipped, and none follows a flaw.
pub struct JsonLines<'a> {
    lines: Option<Lines<'a>>,
    line: u64,
}

impl<'a> JsonLines<'a> {
    /// Reads it as traces are read, however it was saved.
    ///
    /// # Errors
    /// Those of reading `source`.
    pub fn open(source: impl BufRead + 'a) -> io::Result<Self> {
        Ok(Self {
            lines: Some(Lines::open(source)?),
            line: 0,
        })
    }
}

impl Iterator for JsonLines<'_> {
    type Item = io::Result<(u64, Result<Map<String, Value>, Flaw>)>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut lines = self.lines.take()?;
        let first = (self.line == 0).then_some("a JSON object");
        let object = loop {
            self.line += 1;
            if let Some(refusal) = lines.refusal() {
                break Err(Flaw::of_line(refusal));
            }
            break match (lines.read(), lines.line().trim_ascii().is_empty()) {
                (Err(error), _) => return Some(Err(error)),
                (Ok(End::Zeros), _) => Err(Flaw::torn()),
                (Ok(End::None), _) => Err(too_long()),
                (Ok(End::File), true) => return None,
                (Ok(End::Line), true) => continue,
                (Ok(end), false) => parse(lines.line(), first, end == End::File),
            };
        };
        self.lines = object.is_ok().then_some(lines);
        Some(Ok((self.line, object)))
    }
}

fn too_long() -> Flaw {
    let most = LONGEST_LINE >> 20;
    Flaw::of_line(format!(
        "longer than {most} MiB, which is the most for one line"
    ))
}

/// Reads one line: the `first` has a name, and the file ends with it if it `is_last`.
fn parse(line: &[u8], first: Option<&str>, is_last: bool) -> Result<Map<String, Value>, Flaw> {
    match serde_json::from_slice(line) {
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

/// Why a line is not JSON, with what to save instead if that is known.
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
    // The place that an error names is that within its line, which is always the first one here.
    let message = error.to_string();
    let message = message.split(" at line ").next().unwrap_or_default();
    let column = column(line, error.column());
    Flaw::of_line(match message {
        "recursion limit exceeded" => {
            format!("nested too deeply at column {column}: {DEEPEST} levels are the most")
        }
        _ => format!("not JSON at column {column}: {message}"),
    })
}

/// What a file is that begins with this line instead of what is `expected`, and what to save instead.
fn foreign(line: &[u8], expected: &str) -> Option<String> {
    const PLAIN: &str = "save plain text with one JSON object per line";
    let text = String::from_utf8_lossy(line);
    let text = text.trim();
    let is_marked = text.starts_with(['/', '#', '<', '`']);
    match text.chars().next()? {
        '{' => None,
        '[' => Some("this is a JSON array: write one object per line".into()),
        _ if text.contains([',', ';', '\t']) && !is_marked => {
            Some(format!("this is CSV, as spreadsheets save it: {PLAIN}"))
        }
        _ => {
            let start: String = text.chars().take(20).collect();
            Some(format!(
                "the file begins with {start:?}, expected {expected}: {PLAIN}"
            ))
        }
    }
}

/// The number of the character that ends at the byte `end` of a line.
fn column(line: &[u8], end: usize) -> usize {
    let before = &line[..end.min(line.len())];
    String::from_utf8_lossy(before).chars().count()
}

/// What a JSON value is, in words.
pub(crate) fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "an object",
    }
}

/// Checks the header but for its configuration.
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

/// The result that the trace tells: exactly one of `returns` and `fails`.
pub(crate) fn expected(object: &mut Map<String, Value>) -> Result<Value, Flaw> {
    match (object.remove("returns"), object.remove("fails")) {
        (Some(value), None) => Ok(json!({ "returns": value })),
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
