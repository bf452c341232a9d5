//! Parses the literals that several formats share.

use concord_search::readable::cut;
use serde_json::{Number, Value};

use super::input::ParseError;
use super::{number, value};

const NOT_UTF8: &str = "is not UTF-8: save the file as UTF-8";

/// Returns unquoted text as a number or a boolean if that prints as the same text, and otherwise as a string.
pub(super) fn scalar(text: &str) -> Value {
    match (text, text.parse::<Number>()) {
        ("true", _) => true.into(),
        ("false", _) => false.into(),
        // Whole floats compare as integers, which would make the version `1.0` equal to `1`.
        (_, Ok(number)) if number.to_string() == text && !text.ends_with(".0") => number.into(),
        _ => text.into(),
    }
}

/// Returns the value of a number of JSON or EDN, or `None` if it is malformed.
pub(super) fn number(token: &str) -> Option<Value> {
    // Some readers take a leading zero for octal, and others ignore it.
    let is_padded = matches!(number::unsigned(token).as_bytes(), [b'0', b'0'..=b'9', ..]);
    number::parse(token).filter(|_| !is_padded)
}

/// Returns the placeholder of a token that has no value.
pub(super) fn unknown(token: &str) -> Value {
    let token = cut(token.to_owned(), 40);
    value::unreadable(format!("has `{token}`, which is not understood"))
}

pub(super) fn not_utf8() -> Value {
    value::unreadable(NOT_UTF8)
}

/// Returns the bytes before the first quote that is not escaped.
pub(super) fn until_quote(bytes: &[u8]) -> Result<&[u8], ParseError> {
    let mut length = 0;
    loop {
        let rest = bytes.get(length..).ok_or(ParseError::Cut)?;
        let special = rest.iter().position(|byte| matches!(byte, b'"' | b'\\'));
        length += special.ok_or(ParseError::Cut)?;
        if bytes[length] == b'"' {
            return Ok(&bytes[..length]);
        }
        length += 2;
    }
}

/// Decodes the bytes between the quotes of a JSON or EDN string. Returns a placeholder as the error.
pub(super) fn string(bytes: &[u8]) -> Result<String, Value> {
    let mut rest = str::from_utf8(bytes).map_err(|_| not_utf8())?;
    if !bytes.contains(&b'\\') {
        return Ok(rest.to_owned());
    }
    let mut text = String::with_capacity(rest.len());
    while let Some((plain, escape)) = rest.split_once('\\') {
        text.push_str(plain);
        let Some((char, length)) = unescape(escape) else {
            let length = if escape.starts_with('u') { 5 } else { 1 };
            let escape = String::from_iter(escape.chars().take(length));
            return Err(value::unreadable(format!(
                "has the invalid escape `\\{escape}`"
            )));
        };
        text.push(char);
        rest = &escape[length..];
    }
    text.push_str(rest);
    Ok(text)
}

/// Returns the character that the text after a backslash stands for, and the length of that text.
fn unescape(escape: &str) -> Option<(char, usize)> {
    let char = match escape.chars().next()? {
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'b' => '\u{8}',
        'f' => '\u{c}',
        char @ ('"' | '\\' | '/') => char,
        'u' => {
            let unit = |text: &str| {
                let digits = text.get(..4).filter(|digits| !digits.starts_with('+'))?;
                u16::from_str_radix(digits, 16).ok()
            };
            let first = unit(&escape[1..])?;
            let second = escape[5..].strip_prefix("\\u").and_then(unit);
            let char = char::decode_utf16([first, second.unwrap_or(0)])
                .next()?
                .ok()?;
            return Some((char, 6 * char.len_utf16() - 1));
        }
        _ => return None,
    };
    Some((char, 1))
}
