//! Reads logs of every supported format as streams of flat records.
//!
//! Memory is bounded by the size of one record. A stream ends after its first error or truncated record. A field that is
//! duplicated or unreadable is no error: it holds a placeholder until a verdict needs it.

mod edn;
mod format;
mod input;
mod itf;
mod jepsen;
mod json;
mod lines;
mod literal;
mod logfmt;
mod meter;
mod otlp;
mod regex;
mod sequence;
#[cfg(test)]
mod tests;
mod tracing;

use std::cell::Cell;
use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::iter;
use std::rc::Rc;

use concord_search::readable::cut;
use concord_trace::decode;
use serde_json::{Map, Value};

use super::{number, value};
use format::Detected;
pub use format::Format;
pub(super) use itf::PARAMETERS;
pub(super) use json::parse_all as parse_json;
use meter::Meter;
pub use meter::{read_document, read_text_document};
pub(super) use regex::compile as compile_regex;

/// The number of bytes at the start of a log from which its format is detected.
const HEAD: u64 = 16 << 10;

/// An item of a log reader's output: a record, a truncated record, or a notice of dropped data.
#[derive(Clone, Debug, PartialEq)]
pub enum Item {
    Record(Record),
    /// A truncated record, within which the file ends.
    Torn {
        number: u64,
        unit: &'static str,
    },
    /// A notice of data that was dropped at this position. The record with this number may still follow.
    Dropped {
        number: u64,
        unit: &'static str,
        why: String,
        /// The dropped text, or else the name of the dropped data.
        text: String,
    },
}

/// A line, span, state or other entry of a log.
#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    /// The record's number, from 1, counted separately for each `unit`, such as lines or spans.
    pub number: u64,
    pub unit: &'static str,
    pub fields: Map<String, Value>,
    /// The record's time and causes. Set for all OTLP records, whose file order is meaningless.
    pub span: Option<Box<Span>>,
}

impl Record {
    /// Removes a field and returns its value in canonical form.
    ///
    /// # Errors
    ///
    /// If the field is duplicated, or if any part of it is unreadable. The message names the field.
    pub fn take(&mut self, name: &str) -> Result<Option<Value>, String> {
        let Some(mut field) = self.fields.remove(name) else {
            return Ok(None);
        };
        value::check(name, &field)?;
        value::canonicalize(&mut field);
        Ok(Some(field))
    }
}

/// The time and the causes of an OTLP record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    /// The service instance or host. Times are comparable only within one instance.
    pub(crate) instance: String,
    /// The span's id, or `None` for log records, span events, and spans with an empty or all-zero id.
    pub(crate) id: Option<String>,
    /// The ids of the span's parent and linked spans. For a log record or span event, the id of its span.
    pub(crate) causes: Vec<String>,
    /// The start time, or 0 if it is unknown.
    pub(crate) start: u64,
    /// The end time, which is never less than `start`, or `u64::MAX` if both times are unknown.
    pub(crate) end: u64,
}

/// The reason why a log cannot be read further.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadError {
    /// The position of the invalid record, such as `(3, "line")`.
    pub at: Option<(u64, &'static str)>,
    pub why: String,
}

/// The position of a record in a log, as a number and its unit, such as `(3, "line")`.
type Position = (u64, &'static str);

/// The reason why a reader stops early.
enum Stop {
    /// The input ends within a record.
    Cut,
    Error(ReadError),
}

impl Stop {
    fn at(position: Position, why: impl Into<String>) -> Self {
        Stop::Error(ReadError {
            at: Some(position),
            why: why.into(),
        })
    }
}

impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> Self {
        ReadError {
            at: None,
            why: error.to_string(),
        }
    }
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        Stop::Error(error.into())
    }
}

/// A queue of the items that a reader has produced and that were not returned yet.
#[derive(Default)]
struct Output(VecDeque<Item>);

impl Output {
    fn record(&mut self, position: Position, fields: Map<String, Value>) {
        self.timed_record(position, fields, None);
    }

    fn timed_record(
        &mut self,
        (number, unit): Position,
        fields: Map<String, Value>,
        span: Option<Span>,
    ) {
        self.0.push_back(Item::Record(Record {
            number,
            unit,
            fields,
            span: span.map(Box::new),
        }));
    }

    fn dropped(&mut self, (number, unit): Position, text: &str, why: String) {
        let text = text.to_owned();
        self.0.push_back(Item::Dropped {
            number,
            unit,
            why,
            text,
        });
    }

    /// Reports text that is no record, and quotes its start after the `reason`.
    fn skipped(&mut self, position: Position, text: &str, reason: &str) {
        let text = text.trim();
        self.dropped(
            position,
            text,
            format!("{reason}: {}", cut(text.to_owned(), 60)),
        );
    }
}

/// A streaming parser for one log format.
trait Reader {
    /// Reads a bounded part of the input and appends its items to `output`. Returns `false` at the end of the input.
    fn advance(&mut self, output: &mut Output) -> Result<bool, Stop>;

    /// Returns the position of the current record, to report it if the input is truncated.
    fn position(&self) -> Position;
}

/// Returns the records of a log, which may be compressed or in UTF-16. A record that would take more than `max_memory`
/// bytes, or for which the system leaves no room, is an error.
pub fn read<'a>(
    input: Box<dyn BufRead + 'a>,
    format: &Format,
    max_memory: Option<usize>,
) -> Box<dyn Iterator<Item = Result<Item, ReadError>> + 'a> {
    match Items::open(input, format, max_memory) {
        Ok(items) => Box::new(items),
        Err(error) => Box::new(iter::once(Err(error.into()))),
    }
}

struct Items<'a> {
    reader: Option<Box<dyn Reader + 'a>>,
    output: Output,
    error: Option<ReadError>,
    /// The error to report if the log appears to have another format. It applies only until a record is read.
    mismatch: Option<String>,
    has_dropped: bool,
    /// The [`Meter`]'s estimate of the current record's size in memory.
    estimate: Rc<Cell<usize>>,
}

impl<'a> Items<'a> {
    fn open(
        input: Box<dyn BufRead + 'a>,
        format: &Format,
        max_memory: Option<usize>,
    ) -> io::Result<Self> {
        let mut text = decode(input)?;
        let mut head = Vec::new();
        text.by_ref().take(HEAD).read_to_end(&mut head)?;
        let detected = Detected::of(&head);
        let mismatch = format.mismatch(detected, &head);
        let text = Meter::new(&head, text, max_memory);
        let estimate = Rc::clone(&text.estimate);
        let text = Box::new(Cursor::new(head.clone()).chain(BufReader::new(text)));
        Ok(Items {
            reader: Some(format.reader(detected, &head, text)),
            output: Output::default(),
            error: None,
            mismatch,
            has_dropped: false,
            estimate,
        })
    }
}

impl Iterator for Items<'_> {
    type Item = Result<Item, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(item) = self.output.0.pop_front() {
                self.estimate.set(0);
                match item {
                    Item::Record(_) => self.mismatch = None,
                    Item::Dropped { .. } => self.has_dropped = true,
                    Item::Torn { .. } => {}
                }
                return Some(Ok(item));
            }
            let Some(reader) = &mut self.reader else {
                return self.error.take().map(Err);
            };
            match reader.advance(&mut self.output) {
                Ok(true) => continue,
                Ok(false) => {
                    let why = self.mismatch.take().filter(|_| self.has_dropped);
                    self.error = why.map(|why| ReadError { at: None, why });
                }
                Err(Stop::Cut) => {
                    let (number, unit) = reader.position();
                    self.output.0.push_back(Item::Torn { number, unit });
                }
                Err(Stop::Error(ReadError { at, why })) => {
                    let why = at.and(self.mismatch.take()).unwrap_or(why);
                    self.error = Some(ReadError { at, why });
                }
            }
            self.reader = None;
        }
    }
}
