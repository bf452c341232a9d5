//! Parses JSON logs. Detects duplicate keys, and has a cursor for documents that are too large to hold in memory.

use std::fmt;

use concord_trace::internal::{MAX_DEPTH, TextLine};
use serde::de::{DeserializeOwned, DeserializeSeed, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

use super::input::{Input, ParseError, Parsed};
use super::{Output, Position, Stop, lines, tracing, value};

/// A parsed JSON value, with the keys that occur more than once in one of its objects.
pub(super) struct ParsedJson {
    pub(super) value: Value,
    pub(super) duplicates: Vec<String>,
}

impl ParsedJson {
    /// Returns the value, or an error if it has a duplicate key.
    pub(super) fn unique(self) -> Result<Value, String> {
        match self.duplicates.first() {
            Some(key) => Err(value::duplicate(key)),
            None => Ok(self.value),
        }
    }
}

impl<'de> Deserialize<'de> for ParsedJson {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut duplicates = Vec::new();
        let value = Builder(&mut duplicates).deserialize(deserializer)?;
        duplicates.sort_unstable();
        duplicates.dedup();
        Ok(ParsedJson { value, duplicates })
    }
}

/// Builds a value and collects duplicate keys, which `Value`'s own visitor overwrites.
struct Builder<'a>(&'a mut Vec<String>);

impl<'de> DeserializeSeed<'de> for Builder<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Builder<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut elements = Vec::new();
        while let Some(element) = access.next_element_seed(Builder(self.0))? {
            elements.push(element);
        }
        Ok(Value::Array(elements))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut fields = Map::new();
        while let Some(key) = access.next_key()? {
            let field = access.next_value_seed(Builder(self.0))?;
            if let Some(key) = value::insert_shadowing(&mut fields, key, field) {
                self.0.push(key);
            }
        }
        Ok(Value::Object(fields))
    }
}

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
        duplicates: &[String],
        position: Position,
        output: &mut Output,
    ) {
        for key in duplicates {
            output.dropped(position, value::repeated(key));
        }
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
    let mut duplicates = Vec::new();
    let parsed = serde_json::from_slice(line.text).map(|checked: ParsedJson| {
        duplicates = checked.duplicates;
        checked.value
    });
    let fields = line.object(parsed);
    let fields = fields.map_err(|flaw| lines::stop(position, &flaw))?;
    dialect.emit(fields, &duplicates, position, output);
    Ok(())
}

/// Parses the value at the start of `bytes`.
pub(super) fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Parsed<T> {
    let mut values = serde_json::Deserializer::from_slice(bytes).into_iter();
    let error = match values.next() {
        Some(Ok(value)) => return Ok((value, values.byte_offset())),
        Some(Err(error)) if !error.is_eof() => error,
        _ => return Err(ParseError::Cut),
    };
    let lines = bytes.split_inclusive(|byte| *byte == b'\n');
    let before: usize = (lines.take(error.line().saturating_sub(1)).map(<[u8]>::len)).sum();
    let message = error.to_string();
    let why = match message.split(" at line ").next().unwrap_or_default() {
        "recursion limit exceeded" => {
            format!("nested too deeply: the maximum depth is {MAX_DEPTH}")
        }
        message => format!("not JSON: {message}"),
    };
    let offset = (before + error.column()).saturating_sub(1);
    Err(ParseError::Invalid(offset, why))
}

/// A scanner over the members of a JSON object in a byte slice.
struct Members<'a> {
    bytes: &'a [u8],
    offset: usize,
}

impl Members<'_> {
    fn value<T: DeserializeOwned>(&mut self) -> Result<T, ParseError> {
        let (value, length) = parse(&self.bytes[self.offset..]).map_err(|error| match error {
            ParseError::Invalid(offset, why) => ParseError::Invalid(self.offset + offset, why),
            ParseError::Cut => ParseError::Cut,
        })?;
        self.offset += length;
        Ok(value)
    }

    fn punctuation(&mut self) -> Result<u8, ParseError> {
        let rest = self.bytes[self.offset..].trim_ascii_start();
        let byte = *rest.first().ok_or(ParseError::Cut)?;
        self.offset = self.bytes.len() - rest.len() + 1;
        Ok(byte)
    }

    /// Returns the next key, or `None` unless `separator` precedes it and a colon follows it.
    fn key(&mut self, separator: u8) -> Result<Option<String>, ParseError> {
        if self.punctuation()? != separator {
            return Ok(None);
        }
        let key = self.value()?;
        Ok((self.punctuation()? == b':').then_some(key))
    }
}

/// Returns the keys of the object with which `bytes` begin, and whether that object ends within them.
pub(super) fn first_keys(bytes: &[u8]) -> (Vec<String>, bool) {
    let (mut members, mut keys) = (Members { bytes, offset: 0 }, Vec::new());
    let mut scan = || {
        while let Some(key) = members.key(if keys.is_empty() { b'{' } else { b',' })? {
            keys.push(key);
            members.value::<IgnoredAny>()?;
        }
        Ok::<_, ParseError>(())
    };
    let is_complete = scan().is_ok();
    (keys, is_complete)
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
        let key = self.value()?;
        self.expect(b':', "`:` after a JSON key")?;
        self.peek()?;
        Ok(Some(key))
    }

    pub(super) fn value<T: DeserializeOwned>(&mut self) -> Result<T, Stop> {
        self.input.parse(parse)
    }

    /// Returns the value of a later member of the current object, if it is within the maximum size of a record and the
    /// memory limit.
    pub(super) fn look_ahead(&mut self, name: &str) -> Result<Option<ParsedJson>, Stop> {
        let found = self.input.peek(|bytes| {
            let mut members = Members { bytes, offset: 0 };
            loop {
                members.value::<IgnoredAny>()?;
                match members.key(b',')? {
                    Some(key) if key == name => {
                        return Ok((Some(members.value()?), members.offset));
                    }
                    Some(_) => {}
                    None => return Ok((None, members.offset)),
                }
            }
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
