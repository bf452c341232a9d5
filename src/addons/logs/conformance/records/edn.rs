//! Parses EDN, and the other forms that Clojure prints, into [values](value).
//!
//! Only an error that hides the end of a field fails the record. Any other makes its value unreadable. The
//! `clojure-reader` crate rejects the escapes `\b`, `\f` and `\uXXXX`, leaves the others undecoded, and has no maximum
//! depth.

use std::collections::BTreeSet;
use std::mem;

use concord_trace::MAX_DEPTH;
use serde_json::{Map, Value};

use super::super::time::{self, Scale};
use super::input::{ParseError, Parsed, ZEROS};
use super::{literal, number, value};

pub(super) fn is_space(byte: u8) -> bool {
    byte.is_ascii_whitespace() || byte == b','
}

fn is_delimiter(byte: u8) -> bool {
    is_space(byte) || matches!(byte, b'(' | b')' | b'[' | b']' | b'{' | b'}' | b'"' | b';')
}

/// The purpose for which values are read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Mappings and patterns name the parts of values by text, so a map of scalar keys is an object.
    Validation,
    /// Values are compared with each other, so keys and instants keep their types.
    History,
}

/// Parses the record at the start of `bytes`. Returns `None` for a form that `#_` discards.
pub(super) fn parse_record(bytes: &[u8], purpose: Purpose) -> Parsed<Option<Value>> {
    let mut parser = Parser::new(bytes, purpose);
    parser.expects_record = true;
    Ok((parser.form(0)?, parser.offset))
}

/// Parses the first value of a text log's `bytes`. A delimiter must follow a number, symbol or keyword.
pub(super) fn parse_value(bytes: &[u8], purpose: Purpose) -> Parsed<Value> {
    let mut parser = Parser::new(bytes, purpose);
    parser.has_bare_strings = true;
    Ok((parser.value(0)?, parser.offset))
}

struct Parser<'a> {
    bytes: &'a [u8],
    offset: usize,
    purpose: Purpose,
    /// Whether the next map is the record itself.
    expects_record: bool,
    /// Whether strings may lack their quotes, as in `10.0.0.1`.
    has_bare_strings: bool,
}

/// An element of a collection.
struct Element<'a> {
    value: Value,
    start: usize,
    text: &'a [u8],
}

fn invalid(offset: usize, why: &str) -> ParseError {
    ParseError::Invalid(offset, format!("not EDN: {why}"))
}

impl<'a> Parser<'a> {
    fn new(bytes: &'a [u8], purpose: Purpose) -> Self {
        Parser {
            bytes,
            offset: 0,
            purpose,
            expects_record: false,
            has_bare_strings: false,
        }
    }

    fn peek(&self) -> Result<u8, ParseError> {
        self.bytes.get(self.offset).copied().ok_or(ParseError::Cut)
    }

    fn next(&mut self) -> Result<u8, ParseError> {
        self.peek().inspect(|_| self.offset += 1)
    }

    /// Consumes the bytes before the first one for which `is_end` holds. They are outside a string, so a zero is damage.
    fn until(&mut self, is_end: impl Fn(u8) -> bool) -> Result<&'a [u8], ParseError> {
        let rest = &self.bytes[self.offset..];
        let length = rest.iter().position(|byte| *byte == 0 || is_end(*byte));
        let length = length.ok_or(ParseError::Cut)?;
        self.offset += length;
        if rest[length] == 0 {
            return Err(ParseError::Invalid(self.offset, ZEROS.to_owned()));
        }
        Ok(&rest[..length])
    }

    /// Consumes a token and returns its value.
    fn token(&mut self, convert: impl FnOnce(&str) -> Value) -> Result<Value, ParseError> {
        let token = str::from_utf8(self.until(is_delimiter)?);
        Ok(token.map_or_else(|_| literal::not_utf8(), convert))
    }

    /// Consumes the rest of a string and returns the bytes before its closing quote.
    fn quoted(&mut self) -> Result<&'a [u8], ParseError> {
        let content = literal::until_quote(&self.bytes[self.offset..])?;
        self.offset += content.len() + 1;
        Ok(content)
    }

    /// Skips whitespace and comments, and returns the next byte.
    fn skip_space(&mut self) -> Result<u8, ParseError> {
        loop {
            match self.peek()? {
                b';' => _ = self.until(|byte| matches!(byte, b'\n' | b'\r'))?,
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

    /// Consumes a value that has no meaning, such as metadata.
    fn discard(&mut self, depth: usize) -> Result<(), ParseError> {
        let expects_record = mem::take(&mut self.expects_record);
        self.value(depth)?;
        self.expects_record = expects_record;
        Ok(())
    }

    /// Parses one form at the nesting depth `depth`. Returns `None` for metadata, and for a form that `#_` discards.
    fn form(&mut self, depth: usize) -> Result<Option<Value>, ParseError> {
        let first = self.skip_space()?;
        if !matches!(first, b'#' | b'\\' | b'^') && !is_delimiter(first) {
            let has_bare_strings = self.has_bare_strings;
            return self.token(|token| atom(token, has_bare_strings)).map(Some);
        }
        // Only a chain of tags gets here, since brackets are skipped without recursion.
        if depth > 2 * MAX_DEPTH {
            let why = format!("nested too deeply: the maximum depth is {MAX_DEPTH}");
            return Err(ParseError::Invalid(self.offset, why));
        }
        self.offset += 1;
        Ok(Some(match first {
            b'"' => literal::string(self.quoted()?).map_or_else(|error| error, Value::String),
            b'\\' => self.character()?,
            b'[' | b'(' | b'{' if depth >= MAX_DEPTH => self.skip_collection()?,
            b'[' => self.list(b']', depth + 1)?,
            b'(' => self.list(b')', depth + 1)?,
            b'{' => self.map("", depth + 1)?,
            b'^' => return self.discard(depth + 1).map(|()| None),
            b'#' => return self.dispatch(depth + 1),
            close => {
                let why = format!("unexpected `{}`", char::from(close));
                return Err(invalid(self.offset - 1, &why));
            }
        }))
    }

    /// Consumes the rest of a collection that is nested too deeply.
    fn skip_collection(&mut self) -> Result<Value, ParseError> {
        let mut depth = 1_usize;
        while depth > 0 {
            self.skip_space()?;
            match self.next()? {
                b'"' => _ = self.quoted()?,
                b'\\' => _ = self.next()?,
                b'[' | b'(' | b'{' => depth += 1,
                b']' | b')' | b'}' => depth -= 1,
                _ => {}
            }
        }
        Ok(value::too_deep())
    }

    /// Parses the form after a `#`.
    fn dispatch(&mut self, depth: usize) -> Result<Option<Value>, ParseError> {
        let start = self.offset;
        let first = self.peek()?;
        if first.is_ascii_alphabetic() {
            return self.tagged(depth).map(Some);
        }
        if is_delimiter(first) && !matches!(first, b'{' | b'"') {
            // Clojure prints this in place of a collection beyond `*print-level*`.
            return Ok(Some(literal::unknown("#")));
        }
        Ok(Some(match self.next()? {
            b'{' if depth > MAX_DEPTH => self.skip_collection()?,
            b'{' => self.set(depth)?,
            b'_' | b'^' => return self.discard(depth).map(|()| None),
            b'#' => {
                self.token(|name| number::parse(name).unwrap_or_else(|| literal::unknown(name)))?
            }
            // A var and a regular expression stand for their text.
            b'\'' => self.token(|name| name.into())?,
            b'"' => {
                str::from_utf8(self.quoted()?).map_or_else(|_| literal::not_utf8(), Value::from)
            }
            b':' => {
                let namespace = String::from_utf8_lossy(self.until(is_delimiter)?);
                if self.skip_space()? != b'{' {
                    return Err(invalid(start, "expected a map after its namespace"));
                }
                self.offset += 1;
                if depth > MAX_DEPTH {
                    self.skip_collection()?
                } else {
                    self.map(&namespace, depth)?
                }
            }
            b'<' => self.skip_object()?,
            b'=' | b'?' => self
                .discard(depth)
                .map(|()| literal::unknown(&format!("#{}", char::from(first))))?,
            _ => return Err(invalid(start, "expected a tag or a set after `#`")),
        }))
    }

    /// Parses a tag and its value. A record or an unknown tag stands for that value.
    fn tagged(&mut self, depth: usize) -> Result<Value, ParseError> {
        let tag = self.until(is_delimiter)?;
        let mut value = self.value(depth)?;
        match (tag, &mut value) {
            (b"uuid", Value::String(text)) => text.make_ascii_lowercase(),
            (b"inst", _) if self.purpose == Purpose::History => {
                if let Some(time) = time::parse(&value).filter(|time| time.scale != Scale::Number) {
                    value = value::tagged(value::INSTANT, number::parse(&time.whole.to_string()));
                }
            }
            _ => {}
        }
        Ok(value)
    }

    /// Consumes the rest of `#<Class text>`, as Clojure before 1.7 prints a Java object.
    fn skip_object(&mut self) -> Result<Value, ParseError> {
        let start = self.offset - 2;
        let mut depth = 1_usize;
        while depth > 0 {
            let previous = self.bytes[self.offset - 1];
            match self.next()? {
                b'<' if previous == b'#' => depth += 1,
                b'>' if !b"-= ".contains(&previous) => {
                    let next = self.peek()?;
                    depth -= usize::from(next == b'>' || is_delimiter(next));
                }
                b'\n' => return Err(invalid(start, "`#<` does not end on its line")),
                _ => {}
            }
        }
        Ok(literal::unknown("#<"))
    }

    /// Returns the next element of a collection, or consumes the bracket `close` and returns `None`.
    fn element(&mut self, close: u8, depth: usize) -> Result<Option<Element<'a>>, ParseError> {
        while self.skip_space()? != close {
            let start = self.offset;
            if let Some(value) = self.form(depth)? {
                let text = &self.bytes[start..self.offset];
                return Ok(Some(Element { value, start, text }));
            }
        }
        self.offset += 1;
        Ok(None)
    }

    fn list(&mut self, close: u8, depth: usize) -> Result<Value, ParseError> {
        let mut elements = Vec::new();
        while let Some(element) = self.element(close, depth)? {
            elements.push(element.value);
        }
        Ok(elements.into())
    }

    fn set(&mut self, depth: usize) -> Result<Value, ParseError> {
        let mut elements = Vec::new();
        while let Some(element) = self.element(b'}', depth)? {
            elements.push((element, ()));
        }
        distinguish(&mut elements);
        let repeated = elements
            .windows(2)
            .find(|pair| pair[0].0.text == pair[1].0.text);
        if let Some([(element, ()), _]) = repeated {
            let text =
                concord_search::readable::cut(String::from_utf8_lossy(element.text).into(), 40);
            return Ok(value::unreadable(format!("has a set with `{text}` twice")));
        }
        let elements = elements.into_iter().map(|(element, ())| element.value);
        Ok(value::tagged(value::SET, Value::from_iter(elements)))
    }

    fn map(&mut self, namespace: &str, depth: usize) -> Result<Value, ParseError> {
        let is_record = mem::take(&mut self.expects_record);
        let mut entries: Vec<(Element<'a>, Value)> = Vec::with_capacity(8);
        // The end of the last entry, if its key and value are keywords.
        let mut keyword_end = None;
        while let Some(mut key) = self.element(b'}', depth)? {
            if let Some(end) = keyword_end
                && is_record
                && self.continues_keyword(&entries, end, &key)
                && let Some((_, field)) = entries.last_mut()
            {
                *field = value::unreadable("is a keyword with spaces");
                keyword_end = Some(self.offset);
                continue;
            }
            // JSON's `{"a":1}` would otherwise have the keyword `:1` as its value.
            let is_json = key.text[0] == b'"' && self.peek()? == b':';
            if is_json && is_record {
                return Err(invalid(self.offset, "a colon after a string"));
            }
            let Some(mut field) = self.element(b'}', depth)? else {
                if is_record {
                    return Err(invalid(key.start, "a key has no value"));
                }
                return Ok(value::unreadable("has a key without a value"));
            };
            if is_json {
                field.value = value::unreadable("has a colon after a string, as in JSON");
            }
            keyword_end = (key.text[0] == b':' && field.text[0] == b':').then_some(self.offset);
            qualify(&mut key, namespace);
            entries.push((key, field.value));
        }
        if !is_record {
            distinguish(&mut entries);
        }
        if !is_record && !self.is_object(&entries) {
            let pairs = entries
                .into_iter()
                .map(|(key, field)| vec![key.value, field]);
            return Ok(value::tagged(value::MAP, Value::from_iter(pairs)));
        }
        let mut fields = Map::new();
        for (key, field) in entries {
            value::insert(&mut fields, name(key.value), field);
        }
        Ok(fields.into())
    }

    /// Returns whether `word` is the rest of the keyword that ends at `end`. Clojure does not escape spaces in keywords,
    /// but it prints a comma between entries.
    fn continues_keyword(
        &self,
        entries: &[(Element<'_>, Value)],
        end: usize,
        word: &Element<'_>,
    ) -> bool {
        let follows_comma =
            |(key, _): &(Element<'_>, Value)| self.bytes[..key.start].ends_with(b", ");
        let ends_entry = matches!(self.peek(), Ok(b',' | b'}'));
        let is_rest = match &self.bytes[end..word.start] {
            b"" | b" " => word.text[0] != b':' || ends_entry,
            b"," | b", " => word.text[0].is_ascii_alphabetic() && word.value.is_string(),
            _ => false,
        };
        is_rest && entries.last().is_some_and(follows_comma)
    }

    /// Returns whether the sorted entries of a map become an object rather than a `#map`.
    fn is_object(&self, entries: &[(Element<'_>, Value)]) -> bool {
        let keys = || entries.iter().map(|(key, _)| &key.value);
        if keys().all(Value::is_string) {
            return entries.len() != 1 || !keys().filter_map(Value::as_str).all(value::is_tag);
        }
        let distinct = entries.chunk_by(|one, other| one.0.value == other.0.value);
        self.purpose == Purpose::Validation
            && keys().all(|key| !key.is_array() && !key.is_object())
            && BTreeSet::from_iter(keys().cloned().map(name)).len() == distinct.count()
    }

    fn character(&mut self) -> Result<Value, ParseError> {
        let first = self.peek()?;
        if first == 0 || is_delimiter(first) {
            return Ok(char::from(self.next()?).to_string().into());
        }
        self.token(|name| {
            let code = |prefix, radix| u32::from_str_radix(name.strip_prefix(prefix)?, radix).ok();
            let char = match name {
                _ if name.chars().count() == 1 => return name.into(),
                "newline" => Some('\n'),
                "return" => Some('\r'),
                "space" => Some(' '),
                "tab" => Some('\t'),
                "backspace" => Some('\u{8}'),
                "formfeed" => Some('\u{c}'),
                _ => code('u', 16).or(code('o', 8)).and_then(char::from_u32),
            };
            char.map_or_else(
                || literal::unknown(&format!("\\{name}")),
                |char| char.to_string().into(),
            )
        })
    }
}

/// Adds the namespace of a map to a key that is a keyword or symbol. The namespace `_` stands for none.
fn qualify(key: &mut Element<'_>, namespace: &str) {
    if let Value::String(name) = &mut key.value
        && !namespace.is_empty()
        && !b"\"\\#".contains(&key.text[0])
    {
        match name.split_once('/') {
            None => *name = format!("{namespace}/{name}"),
            Some(("_", plain)) => *name = plain.to_owned(),
            Some(_) => {}
        }
    }
}

/// Sorts the keys of a map or the elements of a set. Keywords, symbols and characters are read as strings, so those that
/// would collide, such as `:a` and `"a"`, keep their EDN text.
fn distinguish<T>(entries: &mut [(Element<'_>, T)]) {
    for (key, _) in entries.iter_mut() {
        value::canonicalize(&mut key.value);
    }
    entries.sort_unstable_by(|(one, _), (other, _)| {
        value::compare(&one.value, &other.value).then_with(|| one.text.cmp(other.text))
    });
    for equal in entries.chunk_by_mut(|one, other| one.0.value == other.0.value) {
        if let [(first, _), .., (last, _)] = &*equal
            && first.value.is_string()
            && first.text[0] != last.text[0]
        {
            for (key, _) in equal {
                key.value = String::from_utf8_lossy(key.text).into();
            }
        }
    }
}

/// Returns a key as the name of a field.
fn name(key: Value) -> String {
    match key {
        Value::String(text) => text,
        other => other.to_string(),
    }
}

/// Returns the value of a keyword, symbol or number.
fn atom(token: &str, has_bare_strings: bool) -> Value {
    if let Some(keyword) = token.strip_prefix(':') {
        return keyword.into();
    }
    match token {
        "nil" => Value::Null,
        "true" => true.into(),
        "false" => false.into(),
        // Clojure prints this in place of the elements beyond `*print-length*`.
        "..." => literal::unknown(token),
        _ if number::unsigned(token).starts_with(|first: char| first.is_ascii_digit()) => {
            let hexadecimal = || u64::from_str_radix(token.strip_prefix("0x")?, 16).ok();
            let number = literal::number(token.strip_suffix(['N', 'M']).unwrap_or(token));
            match number.or_else(|| hexadecimal().map(Value::from)) {
                Some(number) => number,
                None if has_bare_strings => token.into(),
                None => literal::unknown(token),
            }
        }
        symbol => symbol.into(),
    }
}
