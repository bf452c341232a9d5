//! Reads JSON logs, and has a cursor for documents that are too large to hold in memory.

mod parser;

use concord_trace::TextLine;
use serde_json::{Map, Value};

use super::input::{Input, ParseError};
use super::{Output, Position, Stop, lines, tracing};
use parser::Parser;
pub(crate) use parser::parse_all;

/// The variety of a JSON log: plain, or written by `tracing-subscriber`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    Plain,
    Tracing,
}

impl Dialect {
    /// Outputs a JSON object as a record.
    pub(super) fn emit(
        self,
        mut fields: Map<String, Value>,
        position: Position,
        output: &mut Output,
    ) {
        if self == Dialect::Tracing {
            fields = tracing::flatten(fields);
        }
        output.record(position, fields);
    }
}

pub(super) fn read_line(
    dialect: Dialect,
    line: &TextLine<'_>,
    position: Position,
    output: &mut Output,
) -> Result<(), Stop> {
    let parsed = match parse_all(line.text) {
        Ok(value) => Ok(value),
        Err(ParseError::Cut) if line.is_last && line.text.trim_ascii().starts_with(b"{") => {
            return Err(Stop::Cut);
        }
        // The advice for a malformed line is derived from the error of `serde_json`.
        Err(_) => serde_json::from_slice(line.text),
    };
    let fields = line
        .object(parsed)
        .map_err(|flaw| lines::stop(position, &flaw))?;
    dialect.emit(fields, position, output);
    Ok(())
}

/// Returns whether an object in `head` continues with a key on a new line. A truncated line of JSON Lines differs from
/// that, since another object follows it.
pub(super) fn is_indented(head: &[u8]) -> bool {
    let mut expects_key = false;
    for line in head.split(|byte| matches!(byte, b'\n' | b'\r')) {
        match line.trim_ascii() {
            [] => {}
            [b'"', ..] if expects_key => return true,
            [.., last] => expects_key = matches!(last, b'{' | b','),
        }
    }
    false
}

/// Returns the keys of the object with which `bytes` begin, and whether that object ends within them.
pub(super) fn first_keys(bytes: &[u8]) -> (Vec<String>, bool) {
    let mut keys = Vec::new();
    let scanned = Parser::run(bytes, |parser| {
        while parser.eat(if keys.is_empty() { b'{' } else { b',' })? {
            keys.push(parser.name()?);
            parser.skip()?;
        }
        Ok(())
    });
    (keys, scanned.is_ok())
}

/// Walks the outer objects and arrays of a document, and parses only the values that the caller requests.
pub(super) struct Cursor<'a> {
    pub(super) input: Input<'a>,
    /// Whether an object or array was just entered, so that no comma precedes the next member.
    is_at_start: bool,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(input: Input<'a>) -> Self {
        Cursor {
            input,
            is_at_start: false,
        }
    }

    /// Skips whitespace and returns the next byte, or `None` at the end.
    pub(super) fn peek(&mut self) -> Result<Option<u8>, Stop> {
        self.input.skip(|byte| byte.is_ascii_whitespace())
    }

    /// Consumes the next byte if it is `wanted`.
    fn eat(&mut self, wanted: u8) -> Result<bool, Stop> {
        let is_found = self.peek()?.ok_or(Stop::Cut)? == wanted;
        self.input.consume(is_found.into());
        Ok(is_found)
    }

    fn expect(&mut self, wanted: u8, expected: &str) -> Result<(), Stop> {
        match self.eat(wanted)? {
            true => Ok(()),
            false => Err(self.input.error(0, &format!("expected {expected}"))),
        }
    }

    /// Consumes the opening bracket of an object or an array. `expected` describes the value in the error message.
    pub(super) fn enter(&mut self, open: u8, expected: &str) -> Result<(), Stop> {
        self.is_at_start = true;
        self.expect(open, expected)
    }

    /// Advances to the next member of the current object or array. At its end, consumes `close` and returns `false`.
    pub(super) fn has_next(&mut self, close: u8) -> Result<bool, Stop> {
        let is_first = std::mem::take(&mut self.is_at_start);
        if self.eat(close)? {
            return Ok(false);
        }
        if !is_first && !self.eat(b',')? {
            let why = format!("not JSON: expected `,` or `{}`", char::from(close));
            return Err(self.input.error(0, &why));
        }
        self.peek()?;
        Ok(true)
    }

    /// Advances to the next member of the current object and returns its key, or consumes `}` and returns `None`.
    pub(super) fn next_key(&mut self) -> Result<Option<String>, Stop> {
        if !self.has_next(b'}')? {
            return Ok(None);
        }
        let key = self.input.parse(|bytes| Parser::run(bytes, Parser::name))?;
        self.peek()?;
        Ok(Some(key))
    }

    pub(super) fn value(&mut self) -> Result<Value, Stop> {
        self.input.parse(parser::parse)
    }

    pub(super) fn skip(&mut self) -> Result<(), Stop> {
        self.input.parse(|bytes| Parser::run(bytes, Parser::skip))
    }

    /// Returns the value of a later member of the current object, if it is within the maximum size of a record and the
    /// memory limit.
    pub(super) fn look_ahead(&mut self, name: &str) -> Result<Option<Value>, Stop> {
        let found = self.input.peek(|bytes| {
            Parser::run(bytes, |parser| {
                parser.skip()?;
                while parser.eat(b',')? {
                    if parser.name()? == name {
                        return parser.value(0).map(Some);
                    }
                    parser.skip()?;
                }
                Ok(None)
            })
        });
        match found {
            Err(_) if self.input.is_at_limit => Ok(None),
            found => Ok(found?.and_then(|(value, _)| value)),
        }
    }

    /// Checks that only whitespace follows the document.
    pub(super) fn finish(&mut self, document: &str) -> Result<(), Stop> {
        match self.peek()? {
            Some(_) => Err(self.input.error(0, &format!("text after {document}"))),
            None => Ok(()),
        }
    }
}
