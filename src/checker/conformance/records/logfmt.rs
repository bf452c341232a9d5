//! Reads logfmt: `key=value` pairs whose keys and values may be quoted as by Go's `strconv.Quote`.
//!
//! The `logfmt` crate has not left version 0.0.2, and slog needs all of Go's escapes, also in keys.

use concord_trace::internal::TextLine;
use serde_json::{Map, Value};

use super::{Output, Position, Stop, lines, value};
use crate::readable::cut;

pub(super) fn read_line(
    line: &TextLine<'_>,
    position: Position,
    output: &mut Output,
) -> Result<(), Stop> {
    let text = lines::text(line, position)?.trim_ascii();
    if !text.contains('=') {
        if line.is_last {
            return Err(Stop::Cut);
        }
        let text = cut(text.to_owned(), 60);
        output.dropped(position, format!("no key=value pair: {text}"));
        return Ok(());
    }
    let (mut rest, mut fields, mut duplicates) = (text, Map::new(), Vec::new());
    while !rest.is_empty() {
        let (key, field) = pair(&mut rest).map_err(|why| match why {
            UNCLOSED if line.is_last => Stop::Cut,
            why => Stop::at(position, format!("not logfmt: {why}")),
        })?;
        duplicates.extend(value::insert_shadowing(&mut fields, key, field));
        rest = rest.trim_ascii_start();
    }
    duplicates.sort_unstable();
    duplicates.dedup();
    for key in duplicates {
        output.dropped(position, value::repeated(&key));
    }
    output.record(position, fields);
    Ok(())
}

const UNCLOSED: &str = "a quoted string does not end";

/// Consumes one `key=value` pair. A key without a value gets the value `true`.
fn pair(rest: &mut &str) -> Result<(String, Value), &'static str> {
    let key = match quoted(rest)? {
        Some(key) => key,
        None => bare(rest, &[' ', '\t', '=']).to_owned(),
    };
    let Some(after) = rest.strip_prefix('=') else {
        return Ok((key, true.into()));
    };
    *rest = after;
    let field = match quoted(rest)? {
        Some(text) => text.into(),
        None => value::scalar(bare(rest, &[' ', '\t'])),
    };
    Ok((key, field))
}

fn bare<'a>(rest: &mut &'a str, ends: &[char]) -> &'a str {
    let word;
    (word, *rest) = rest.split_at(rest.find(ends).unwrap_or(rest.len()));
    word
}

/// Consumes a quoted string if one follows.
fn quoted(rest: &mut &str) -> Result<Option<String>, &'static str> {
    let Some(mut chars) = rest.strip_prefix('"').map(str::chars) else {
        return Ok(None);
    };
    let mut text = String::new();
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
                'x' => code_point(&mut chars, 2)?,
                'u' => code_point(&mut chars, 4)?,
                'U' => code_point(&mut chars, 8)?,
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
    Ok(Some(text))
}

fn code_point(chars: &mut impl Iterator<Item = char>, digits: usize) -> Result<char, &'static str> {
    const INVALID: &str = "invalid character escape";
    let code = (0..digits).try_fold(0, |code, _| {
        let digit = chars.next().ok_or(UNCLOSED)?.to_digit(16);
        digit.map(|digit| code << 4 | digit).ok_or(INVALID)
    });
    char::from_u32(code?).ok_or(INVALID)
}
