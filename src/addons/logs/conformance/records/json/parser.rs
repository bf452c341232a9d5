//! Parses JSON into [values](value).
//!
//! `serde_json` rounds long numbers, overwrites duplicate keys, and rejects a whole record for one invalid string.

use concord_trace::MAX_DEPTH;
use serde_json::{Map, Value};

use super::super::input::{ParseError, Parsed};
use super::super::{literal, value};

/// Parses the value at the start of `bytes`.
pub(super) fn parse(bytes: &[u8]) -> Parsed<Value> {
    Parser::run(bytes, |parser| parser.value(0))
}

/// Parses a text that has one value and nothing else.
pub(crate) fn parse_all(bytes: &[u8]) -> Result<Value, ParseError> {
    let (value, length) = parse(bytes)?;
    if bytes[length..].trim_ascii().is_empty() {
        Ok(value)
    } else {
        Err(invalid(length, "trailing characters"))
    }
}

pub(super) struct Parser<'a> {
    bytes: &'a [u8],
    offset: usize,
}

fn invalid(offset: usize, why: &str) -> ParseError {
    ParseError::Invalid(offset, format!("not JSON: {why}"))
}

impl<'a> Parser<'a> {
    pub(super) fn run<T>(
        bytes: &'a [u8],
        parse: impl FnOnce(&mut Self) -> Result<T, ParseError>,
    ) -> Parsed<T> {
        let mut parser = Parser { bytes, offset: 0 };
        Ok((parse(&mut parser)?, parser.offset))
    }

    /// Skips whitespace and returns the next byte.
    fn peek(&mut self) -> Result<u8, ParseError> {
        let rest = self.bytes[self.offset..].trim_ascii_start();
        self.offset = self.bytes.len() - rest.len();
        rest.first().copied().ok_or(ParseError::Cut)
    }

    /// Consumes the next byte if it is `wanted`.
    pub(super) fn eat(&mut self, wanted: u8) -> Result<bool, ParseError> {
        let is_found = self.peek()? == wanted;
        self.offset += usize::from(is_found);
        Ok(is_found)
    }

    /// Consumes the comma before another member, or the bracket `close`.
    fn has_next(&mut self, close: u8) -> Result<bool, ParseError> {
        let has_next = self.eat(b',')?;
        if !has_next && !self.eat(close)? {
            let why = format!("expected `,` or `{}`", char::from(close));
            return Err(invalid(self.offset, &why));
        }
        Ok(has_next)
    }

    pub(super) fn value(&mut self, depth: usize) -> Result<Value, ParseError> {
        match self.peek()? {
            b'"' => Ok(literal::string(self.quoted()?).map_or_else(|error| error, Value::String)),
            b'[' | b'{' if depth >= MAX_DEPTH => self.skip().map(|()| value::too_deep()),
            b'[' => self.array(depth + 1),
            b'{' => self.object(depth + 1),
            _ => self.atom(),
        }
    }

    fn array(&mut self, depth: usize) -> Result<Value, ParseError> {
        self.offset += 1;
        let mut elements = Vec::new();
        let mut has_next = !self.eat(b']')?;
        while has_next {
            elements.push(self.value(depth)?);
            has_next = self.has_next(b']')?;
        }
        Ok(elements.into())
    }

    fn object(&mut self, depth: usize) -> Result<Value, ParseError> {
        self.offset += 1;
        let mut fields = Map::new();
        let mut has_next = !self.eat(b'}')?;
        while has_next {
            let key = self.key()?;
            let field = self.value(depth)?;
            match literal::string(key) {
                Ok(key) => value::insert(&mut fields, key, field),
                Err(error) => _ = fields.insert(String::from_utf8_lossy(key).into(), error),
            }
            has_next = self.has_next(b'}')?;
        }
        Ok(fields.into())
    }

    /// Consumes a key and its colon, and returns the bytes between the quotes.
    fn key(&mut self) -> Result<&'a [u8], ParseError> {
        if self.peek()? != b'"' {
            return Err(invalid(self.offset, "key must be a string"));
        }
        let key = self.quoted()?;
        if !self.eat(b':')? {
            return Err(invalid(self.offset, "expected `:`"));
        }
        Ok(key)
    }

    /// Consumes a key and its colon. A key that cannot be decoded is returned as it is written.
    pub(super) fn name(&mut self) -> Result<String, ParseError> {
        let key = self.key()?;
        Ok(literal::string(key).unwrap_or_else(|_| String::from_utf8_lossy(key).into()))
    }

    /// Consumes a string and returns the bytes between its quotes.
    fn quoted(&mut self) -> Result<&'a [u8], ParseError> {
        let rest = &self.bytes[self.offset + 1..];
        let content = literal::until_quote(rest);
        // Otherwise a missing quote would make the rest of the file a truncated record.
        if content.as_deref().unwrap_or(rest).contains(&b'\n') {
            return Err(invalid(self.offset, "a string does not end on its line"));
        }
        content.inspect(|content| self.offset += content.len() + 2)
    }

    fn atom(&mut self) -> Result<Value, ParseError> {
        let start = self.offset;
        let rest = &self.bytes[start..];
        let is_end = |byte: &u8| !byte.is_ascii_alphanumeric() && !b"+-.".contains(byte);
        self.offset += rest.iter().position(is_end).ok_or(ParseError::Cut)?;
        let token = str::from_utf8(&self.bytes[start..self.offset]).unwrap_or_default();
        Ok(match token {
            "null" => Value::Null,
            "true" => true.into(),
            "false" => false.into(),
            // Python writes these three.
            "NaN" | "Infinity" | "-Infinity" => {
                value::tagged(value::NUMBER, token.trim_end_matches("inity"))
            }
            _ if matches!(rest[0], b'-' | b'0'..=b'9') => {
                literal::number(token).unwrap_or_else(|| literal::unknown(token))
            }
            _ => return Err(invalid(start, "expected value")),
        })
    }

    /// Consumes a value of any depth. Within it, only strings and the number of brackets are checked.
    pub(super) fn skip(&mut self) -> Result<(), ParseError> {
        let mut depth = 0_usize;
        loop {
            match self.peek()? {
                b'"' => _ = self.quoted()?,
                b'[' | b'{' => {
                    depth += 1;
                    self.offset += 1;
                }
                _ if depth == 0 => _ = self.atom()?,
                byte => {
                    depth -= usize::from(matches!(byte, b']' | b'}'));
                    self.offset += 1;
                }
            }
            if depth == 0 {
                return Ok(());
            }
        }
    }
}
