//! Reads logfmt: `key=value` pairs whose keys and values may be quoted as by Go's `strconv.Quote`.
//!
//! The `logfmt` crate has not left version 0.0.2, and slog needs all of Go's escapes, also in keys.

use std::borrow::Cow;
use std::str::Chars;

use concord_trace::TextLine;
use serde_json::{Map, Value};

use super::{Output, Position, Stop, lines, literal, value};

pub(super) fn read_line(
    line: &TextLine<'_>,
    position: Position,
    output: &mut Output,
) -> Result<(), Stop> {
    let decoded = lines::text(line, position)?;
    let text = decoded.trim_ascii();
    if !text.contains('=') {
        if line.is_last {
            return Err(Stop::Cut);
        }
        output.skipped(position, text, "no key=value pair");
        return Ok(());
    }
    let mut rest = text;
    let mut fields = Map::new();
    while !rest.is_empty() {
        let (key, field) = pair(&mut rest).map_err(|why| match why {
            UNCLOSED if line.is_last => Stop::Cut,
            why => Stop::at(position, format!("not logfmt: {why}")),
        })?;
        value::insert(&mut fields, key, field);
        rest = rest.trim_ascii_start();
    }
    if matches!(decoded, Cow::Owned(_)) {
        lines::mark_replaced(&mut fields);
    }
    output.record(position, fields);
    Ok(())
}

const UNCLOSED: &str = "a quoted string does not end";

/// Consumes one `key=value` pair. A key without a value gets the value `true`.
fn pair(rest: &mut &str) -> Result<(String, Value), &'static str> {
    let key = match quoted(rest)? {
        Some(key) => key.as_str().unwrap_or_default().to_owned(),
        None => bare(rest, &[' ', '\t', '=']).to_owned(),
    };
    let Some(after) = rest.strip_prefix('=') else {
        return Ok((key, true.into()));
    };
    *rest = after;
    let field = match quoted(rest)? {
        Some(text) => text,
        None => literal::scalar(bare(rest, &[' ', '\t'])),
    };
    Ok((key, field))
}

fn bare<'a>(rest: &mut &'a str, ends: &[char]) -> &'a str {
    let word;
    (word, *rest) = rest.split_at(rest.find(ends).unwrap_or(rest.len()));
    word
}

/// Consumes a quoted string if one follows.
fn quoted(rest: &mut &str) -> Result<Option<Value>, &'static str> {
    let Some(mut chars) = rest.strip_prefix('"').map(str::chars) else {
        return Ok(None);
    };
    let mut text = String::new();
    let mut is_valid = true;
    loop {
        let char = match chars.next().ok_or(UNCLOSED)? {
            '"' => break,
            '\\' => match chars.next().ok_or(UNCLOSED)? {
                'a' => '\u{7}',
                'b' => '\u{8}',
                'f' => '\u{c}',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'v' => '\u{b}',
                // Go writes `\x` for control characters, and for bytes that are not UTF-8, which remain distinct here.
                prefix @ ('x' | 'u' | 'U') => {
                    let char = code_point(&mut chars, prefix);
                    is_valid &= char.is_some();
                    char.unwrap_or_default()
                }
                escaped @ ('"' | '\\' | '/' | '\'') => escaped,
                // Some writers escape only quotes, as in "C:\Windows".
                other => {
                    text.push('\\');
                    other
                }
            },
            char => char,
        };
        text.push(char);
    }
    *rest = chars.as_str();
    Ok(Some(if is_valid {
        text.into()
    } else {
        value::unreadable("has an invalid character escape")
    }))
}

/// Consumes the digits of the escape that begins with `prefix`, if they are valid.
fn code_point(chars: &mut Chars<'_>, prefix: char) -> Option<char> {
    let length = match prefix {
        'x' => 2,
        'u' => 4,
        _ => 8,
    };
    let (digits, rest) = chars.as_str().split_at_checked(length)?;
    let char = char::from_u32(u32::from_str_radix(digits, 16).ok()?)?;
    *chars = rest.chars();
    Some(char)
}
