//! Readers of one JSON array, of indented JSON objects, and of EDN maps that stand alone or in a vector.

use concord_trace::kind;
use serde_json::{Map, Value};

use super::edn::Purpose;
use super::input::{Input, ParseError};
use super::json::{Cursor, Dialect};
use super::{Output, Position, Reader, Stop, edn};

/// Assigns positions to records: line numbers, or a running count if the first two records share a line.
#[derive(Default)]
struct Numbering {
    count: u64,
    is_by_line: bool,
}

impl Numbering {
    /// Returns the position of a new record that starts on `line`. `is_alone` says whether it has the line to itself,
    /// and matters only for the first record.
    fn count(&mut self, line: Position, is_alone: bool) -> Position {
        self.is_by_line |= self.count == 0 && is_alone;
        let position = self.next(line);
        self.count += 1;
        position
    }

    fn next(&self, line: Position) -> Position {
        match self.is_by_line {
            true => line,
            false => (self.count + 1, "record"),
        }
    }
}

/// Returns whether no other record starts on the rest of the current line.
fn ends_line(input: &mut Input<'_>) -> Result<bool, Stop> {
    let next = input.peek(|bytes| {
        let mut rest = bytes.iter().filter(|byte| !b" \t,".contains(byte));
        Ok((*rest.next().ok_or(ParseError::Cut)?, 0))
    });
    match next {
        Err(Stop::Cut) => Ok(true),
        next => Ok(!matches!(next?, Some((b'{' | b'#', _)))),
    }
}

fn object(value: Value, position: Position, expected: &str) -> Result<Map<String, Value>, Stop> {
    match value {
        Value::Object(fields) => Ok(fields),
        other => Err(Stop::at(
            position,
            format!("{}, expected {expected}", kind(&other)),
        )),
    }
}

pub(super) struct JsonArray<'a> {
    cursor: Cursor<'a>,
    dialect: Dialect,
    numbering: Numbering,
}

impl<'a> JsonArray<'a> {
    pub(super) fn new(input: Input<'a>, dialect: Dialect) -> Self {
        JsonArray {
            cursor: Cursor::new(input),
            dialect,
            numbering: Numbering::default(),
        }
    }
}

impl Reader for JsonArray<'_> {
    fn advance(&mut self, output: &mut Output) -> Result<bool, Stop> {
        let is_first = self.numbering.count == 0;
        if is_first {
            self.cursor.enter(b'[', "a JSON array")?;
        }
        if !self.cursor.has_next(b']')? {
            return self.cursor.finish("the JSON array").map(|()| false);
        }
        let line = self.cursor.input.line();
        let value = self.cursor.value()?;
        let is_alone = is_first && ends_line(&mut self.cursor.input)?;
        let position = self.numbering.count(line, is_alone);
        let fields = object(value, position, "a JSON object")?;
        self.dialect.emit(fields, position, output);
        Ok(true)
    }

    fn position(&self) -> Position {
        self.numbering.next(self.cursor.input.line())
    }
}

/// A reader of consecutive JSON objects, each of which may span lines.
pub(super) struct JsonObjects<'a> {
    cursor: Cursor<'a>,
    dialect: Dialect,
}

impl<'a> JsonObjects<'a> {
    pub(super) fn new(input: Input<'a>, dialect: Dialect) -> Self {
        let cursor = Cursor::new(input);
        JsonObjects { cursor, dialect }
    }
}

impl Reader for JsonObjects<'_> {
    fn advance(&mut self, output: &mut Output) -> Result<bool, Stop> {
        if self.cursor.peek()?.is_none() {
            return Ok(false);
        }
        let position = self.position();
        let fields = object(self.cursor.value()?, position, "a JSON object")?;
        self.dialect.emit(fields, position, output);
        Ok(true)
    }

    fn position(&self) -> Position {
        self.cursor.input.line()
    }
}

pub(super) struct EdnMaps<'a> {
    input: Input<'a>,
    purpose: Purpose,
    /// The bracket that closes the outer vector or list, while it is open.
    close: Option<u8>,
    numbering: Numbering,
}

impl<'a> EdnMaps<'a> {
    pub(super) fn new(input: Input<'a>, purpose: Purpose) -> Self {
        EdnMaps {
            input,
            purpose,
            close: None,
            numbering: Numbering::default(),
        }
    }

    fn read_map(&mut self, output: &mut Output) -> Result<(), Stop> {
        let line = self.input.line();
        if let Some(value) = self
            .input
            .parse(|bytes| edn::parse_record(bytes, self.purpose))?
        {
            let is_alone = self.numbering.count == 0 && ends_line(&mut self.input)?;
            let position = self.numbering.count(line, is_alone);
            output.record(position, object(value, position, "an EDN map")?);
        }
        Ok(())
    }
}

impl Reader for EdnMaps<'_> {
    fn advance(&mut self, output: &mut Output) -> Result<bool, Stop> {
        match (self.input.skip(edn::is_space)?, self.close) {
            (None, None) => return Ok(false),
            (None, Some(_)) => return Err(Stop::Cut),
            (Some(b';'), _) => {
                self.input.skip(|byte| !matches!(byte, b'\n' | b'\r'))?;
            }
            (Some(open @ (b'[' | b'(')), None) => {
                self.close = Some(if open == b'[' { b']' } else { b')' });
                self.input.consume(1);
            }
            (next, close) if next == close => {
                self.close = None;
                self.input.consume(1);
            }
            _ => self.read_map(output)?,
        }
        Ok(true)
    }

    fn position(&self) -> Position {
        self.numbering.next(self.input.line())
    }
}
