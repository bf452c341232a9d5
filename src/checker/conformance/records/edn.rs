//! Parses EDN, as Clojure prints it, into JSON values.
//!
//! The `clojure-reader` crate rejects the escapes `\b`, `\f` and `\uXXXX`, leaves the others undecoded, and has no
//! maximum depth.

use concord_trace::internal::MAX_DEPTH;
use serde_json::{Map, Number, Value};

use super::input::{ParseError, Parsed};
use super::value;

pub(super) fn is_space(byte: u8) -> bool {
    byte.is_ascii_whitespace() || byte == b','
}

fn is_delimiter(byte: u8) -> bool {
    is_space(byte) || matches!(byte, b'(' | b')' | b'[' | b']' | b'{' | b'}' | b'"' | b';')
}

/// Parses the form at the start of `bytes`. Returns `None` for a form that `#_` discards.
pub(super) fn parse_form(bytes: &[u8]) -> Parsed<Option<Value>> {
    let mut parser = Parser::new(bytes);
    Ok((parser.form(0)?, parser.offset))
}

/// Parses the first value of `bytes`. A delimiter must follow a number, symbol or keyword.
pub(super) fn parse_value(bytes: &[u8]) -> Parsed<Value> {
    let mut parser = Parser::new(bytes);
    Ok((parser.value(0)?, parser.offset))
}

struct Parser<'a> {
    bytes: &'a [u8],
    offset: usize,
}

fn invalid(offset: usize, why: &str) -> ParseError {
    ParseError::Invalid(offset, format!("not EDN: {why}"))
}

impl<'a> Parser<'a> {
    fn new(bytes: &'a [u8]) -> Self {
        Parser { bytes, offset: 0 }
    }

    fn peek(&self) -> Result<u8, ParseError> {
        self.bytes.get(self.offset).copied().ok_or(ParseError::Cut)
    }

    fn next(&mut self) -> Result<u8, ParseError> {
        self.peek().inspect(|_| self.offset += 1)
    }

    /// Consumes the text before the first byte for which `is_end` holds.
    fn until(&mut self, is_end: impl Fn(u8) -> bool) -> Result<&'a str, ParseError> {
        let rest = &self.bytes[self.offset..];
        let length = rest.iter().position(|byte| is_end(*byte));
        let text = str::from_utf8(&rest[..length.ok_or(ParseError::Cut)?]).map_err(|error| {
            let why = "not UTF-8: save the file as UTF-8".to_owned();
            ParseError::Invalid(self.offset + error.valid_up_to(), why)
        })?;
        self.offset += text.len();
        Ok(text)
    }

    /// Skips whitespace and comments, and returns the next byte.
    fn skip_space(&mut self) -> Result<u8, ParseError> {
        loop {
            match self.peek()? {
                b';' => drop(self.until(|byte| matches!(byte, b'\n' | b'\r'))?),
                byte if is_space(byte) => self.offset += 1,
                byte => return Ok(byte),
            }
        }
    }

    fn value(&mut self, depth: usize) -> Result<Value, ParseError> {
        loop {
            if let Some(value) = self.form(depth)? {
                return Ok(value);
            }
        }
    }

    /// Parses one EDN form at the nesting depth `depth`. Returns `None` for a form that `#_` discards.
    fn form(&mut self, depth: usize) -> Result<Option<Value>, ParseError> {
        let first = self.skip_space()?;
        if !matches!(first, b'#' | b'\\') && !is_delimiter(first) {
            return Ok(Some(atom(self.until(is_delimiter)?)));
        }
        if depth >= MAX_DEPTH && !matches!(first, b'"' | b'\\') {
            let why = format!("nested too deeply: the maximum depth is {MAX_DEPTH}");
            return Err(ParseError::Invalid(self.offset, why));
        }
        self.offset += 1;
        Ok(Some(match first {
            b'"' => self.string()?.into(),
            b'\\' => self.character()?.into(),
            b'[' => self.elements(b']', depth + 1)?.into(),
            b'(' => self.elements(b')', depth + 1)?.into(),
            b'{' => self.map("", depth + 1)?.into(),
            b'#' => return self.dispatch(depth + 1),
            close => {
                let why = format!("unexpected `{}`", char::from(close));
                return Err(invalid(self.offset - 1, &why));
            }
        }))
    }

    /// Parses the form after a `#`.
    fn dispatch(&mut self, depth: usize) -> Result<Option<Value>, ParseError> {
        let start = self.offset;
        Ok(Some(match self.next()? {
            b'{' => value::set(self.elements(b'}', depth)?),
            b'_' => return self.value(depth).map(|_| None),
            // `##Inf`, `##NaN` and the var `#'name`.
            b'#' | b'\'' => self.until(is_delimiter)?.into(),
            b':' => {
                let namespace = self.until(is_delimiter)?;
                if self.skip_space()? != b'{' {
                    return Err(invalid(start, "expected a map after its namespace"));
                }
                self.offset += 1;
                self.map(namespace, depth)?.into()
            }
            // Records, `#inst` and `#uuid` stand for the value after their tag.
            byte if byte.is_ascii_alphabetic() => {
                self.until(is_delimiter)?;
                self.value(depth)?
            }
            _ => return Err(invalid(start, "expected a tag or a set after `#`")),
        }))
    }

    /// Returns the next element of a collection and its offset, or consumes the bracket `close` and returns `None`.
    fn element(&mut self, close: u8, depth: usize) -> Result<Option<(Value, usize)>, ParseError> {
        while self.skip_space()? != close {
            let start = self.offset;
            if let Some(value) = self.form(depth)? {
                return Ok(Some((value, start)));
            }
        }
        self.offset += 1;
        Ok(None)
    }

    fn elements(&mut self, close: u8, depth: usize) -> Result<Vec<Value>, ParseError> {
        let mut elements = Vec::new();
        while let Some((element, _)) = self.element(close, depth)? {
            elements.push(element);
        }
        Ok(elements)
    }

    fn map(&mut self, namespace: &str, depth: usize) -> Result<Map<String, Value>, ParseError> {
        let mut fields = Map::new();
        while let Some((key, start)) = self.element(b'}', depth)? {
            let at_key = |why| ParseError::Invalid(start, why);
            let mut key = value::key(key).map_err(at_key)?;
            if !namespace.is_empty() && self.bytes[start] == b':' && !key.contains('/') {
                key = format!("{namespace}/{key}");
            }
            let field = self.element(b'}', depth)?;
            let (field, _) = field.ok_or_else(|| invalid(start, "a key has no value"))?;
            value::insert_new(&mut fields, key, field).map_err(at_key)?;
        }
        Ok(fields)
    }

    fn string(&mut self) -> Result<String, ParseError> {
        let mut text = String::new();
        loop {
            text.push_str(self.until(|byte| matches!(byte, b'"' | b'\\'))?);
            if self.next()? == b'"' {
                // JSON's `{"a":1}` would otherwise have the keyword `:1` as its value.
                return match self.peek()? {
                    b':' => Err(invalid(self.offset, "a colon after a string")),
                    _ => Ok(text),
                };
            }
            text.push(match self.next()? {
                b'n' => '\n',
                b'r' => '\r',
                b't' => '\t',
                b'b' => '\u{8}',
                b'f' => '\u{c}',
                b'u' => self.unicode_escape()?,
                byte @ (b'"' | b'\\') => byte.into(),
                _ => return Err(invalid(self.offset - 2, "unknown escape")),
            });
        }
    }

    /// Parses the digits after `\u`, and the second half of a surrogate pair.
    fn unicode_escape(&mut self) -> Result<char, ParseError> {
        let start = self.offset - 2;
        let error = || invalid(start, "invalid Unicode escape");
        let code_unit = |parser: &mut Self| {
            (0..4).try_fold(0, |unit, _| {
                let digit = char::from(parser.next()?).to_digit(16).ok_or_else(error)?;
                Ok(unit << 4 | digit as u16)
            })
        };
        let mut units = [code_unit(self)?, 0];
        if (0xd800..0xdc00).contains(&units[0]) && self.next()? == b'\\' && self.next()? == b'u' {
            units[1] = code_unit(self)?;
        }
        let decoded = char::decode_utf16(units).next();
        decoded.and_then(Result::ok).ok_or_else(error)
    }

    fn character(&mut self) -> Result<String, ParseError> {
        let start = self.offset;
        if is_delimiter(self.peek()?) {
            return Ok(char::from(self.next()?).into());
        }
        let name = self.until(is_delimiter)?;
        let code = || u32::from_str_radix(name.strip_prefix('u')?, 16).ok();
        let char = match name {
            _ if name.chars().count() == 1 => return Ok(name.to_owned()),
            "newline" => Some('\n'),
            "return" => Some('\r'),
            "space" => Some(' '),
            "tab" => Some('\t'),
            "backspace" => Some('\u{8}'),
            "formfeed" => Some('\u{c}'),
            _ => code().and_then(char::from_u32),
        };
        char.map(String::from)
            .ok_or_else(|| invalid(start, "unknown character name"))
    }
}

/// Returns the value of a keyword, symbol or number. Ratios and hexadecimal numbers remain text.
fn atom(token: &str) -> Value {
    if let Some(keyword) = token.strip_prefix(':') {
        return keyword.into();
    }
    let unsigned = token.strip_prefix(['-', '+']).unwrap_or(token);
    match token {
        "nil" => Value::Null,
        "true" => true.into(),
        "false" => false.into(),
        _ if unsigned.starts_with(|first: char| first.is_ascii_digit()) => {
            let digits = token.strip_suffix(['N', 'M']).unwrap_or(token);
            let float = || Number::from_f64(digits.parse().ok()?).map(Value::Number);
            let number = value::integer(digits).or_else(float);
            number.unwrap_or_else(|| token.into())
        }
        symbol => symbol.into(),
    }
}
