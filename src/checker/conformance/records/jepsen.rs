//! Reads Jepsen's text log and `history.txt`. Each line has a process, type, function, value and an optional error.

use std::borrow::Cow;

use concord_search::readable::cut;
use concord_trace::internal::TextLine;
use serde_json::{Map, Value};

use super::edn::Purpose;
use super::input::ParseError;
use super::{Output, Position, Stop, edn, lines};

/// The names of the Jepsen loggers that print operations.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

pub(super) fn read_line(
    purpose: Purpose,
    line: &TextLine<'_>,
    position: Position,
    output: &mut Output,
) -> Result<(), Stop> {
    let text = lines::text(line, position)?;
    let operation = operation(&text);
    let is_client =
        operation.is_some_and(|text| text.starts_with(|first: char| first.is_ascii_digit()));
    match operation.map(|operation| fields(operation, purpose)) {
        Some(Ok(mut fields)) => {
            if matches!(text, Cow::Owned(_)) {
                lines::mark_replaced(&mut fields);
            }
            output.record(position, fields);
        }
        _ if line.is_last => return Err(Stop::Cut),
        Some(Err(ParseError::Cut)) if is_client => {
            let why = "incomplete operation, expected a process, a type, a function and a value";
            return Err(Stop::at(position, why));
        }
        Some(Err(ParseError::Invalid(_, why))) if is_client => return Err(Stop::at(position, why)),
        // A nemesis may print any Java object.
        _ => {
            let text = cut(text.trim().to_owned(), 60);
            output.dropped(position, format!("not an operation: {text}"));
        }
    }
    Ok(())
}

/// Returns the operation that the line holds after the logger's prefix, if any.
fn operation(line: &str) -> Option<&str> {
    let is_operation = |text: &&str| {
        let mut words = text.split_ascii_whitespace();
        let is_process = |word: &str| word.parse::<i64>().is_ok() || word.contains("nemesis");
        let is_keyword = |word: &str| word.starts_with(':');
        // A misspelled type must reach the check, which names it.
        words.next().is_some_and(is_process)
            && words.next().is_some_and(|kind| {
                matches!(kind, ":invoke" | ":ok" | ":fail" | ":info")
                    || is_keyword(kind) && words.next().is_some_and(is_keyword)
            })
    };
    let logged = LOGGERS.iter().filter_map(|logger| {
        let (_, message) = line.split_once(logger)?;
        let message = message.strip_prefix(':').unwrap_or(message).trim_start();
        Some(message.strip_prefix("- ").unwrap_or(message))
    });
    let mut candidates = [line].into_iter().chain(logged).map(str::trim_start);
    candidates.find(is_operation)
}

fn fields(operation: &str, purpose: Purpose) -> Result<Map<String, Value>, ParseError> {
    let terminated = format!("{operation}\n");
    let (mut rest, mut fields) = (terminated.as_bytes(), Map::new());
    for name in ["process", "type", "f", "value"] {
        let (value, length) = edn::parse_value(rest, purpose)?;
        fields.insert(name.to_owned(), value);
        rest = &rest[length..];
    }
    if !rest.trim_ascii().is_empty() {
        // Jepsen prints errors without quotes, so they need not be EDN.
        let error = match edn::parse_value(rest, purpose) {
            Ok((error, length)) if rest[length..].trim_ascii().is_empty() => error,
            _ => String::from_utf8_lossy(rest.trim_ascii()).into(),
        };
        fields.insert("error".to_owned(), error);
    }
    Ok(fields)
}
