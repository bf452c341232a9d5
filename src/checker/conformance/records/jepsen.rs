//! Jepsen's text log and `history.txt`: process, type, function, value and an optional error on each line.

use concord_trace::internal::TextLine;
use serde_json::{Map, Value};

use super::input::ParseError;
use super::{Output, Position, Stop, edn, lines};
use crate::readable::cut;

/// The loggers that print operations.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

pub(super) fn read_line(
    line: &TextLine<'_>,
    position: Position,
    output: &mut Output,
) -> Result<(), Stop> {
    let text = lines::text(line, position)?;
    match operation(text).map(fields) {
        Some(Ok(fields)) => output.record(position, fields),
        None | Some(Err(ParseError::Cut)) if line.is_last => return Err(Stop::Cut),
        None => {
            let text = cut(text.trim().to_owned(), 60);
            output.dropped(position, format!("not an operation: {text}"));
        }
        Some(Err(ParseError::Cut)) => {
            let why = "incomplete operation, expected a process, a type, a function and a value";
            return Err(Stop::at(position, why));
        }
        Some(Err(ParseError::Invalid(_, why))) => return Err(Stop::at(position, why)),
    }
    Ok(())
}

/// Returns the operation that the line holds after the logger's prefix, if any.
fn operation(line: &str) -> Option<&str> {
    let is_operation = |text: &&str| {
        let mut words = text.split_ascii_whitespace();
        // The analysis at the end of a log has lines such as `:type :ok`.
        words.next().is_some_and(|process| process != ":type")
            && matches!(words.next(), Some(":invoke" | ":ok" | ":fail" | ":info"))
    };
    let logged = LOGGERS.iter().filter_map(|logger| {
        let (_, message) = line.split_once(logger)?;
        let message = message.strip_prefix(':').unwrap_or(message).trim_start();
        Some(message.strip_prefix("- ").unwrap_or(message))
    });
    [line].into_iter().chain(logged).find(is_operation)
}

fn fields(operation: &str) -> Result<Map<String, Value>, ParseError> {
    let terminated = format!("{operation}\n");
    let (mut rest, mut fields) = (terminated.as_bytes(), Map::new());
    for name in ["process", "type", "f", "value"] {
        let (value, length) = edn::parse_value(rest)?;
        fields.insert(name.to_owned(), value);
        rest = &rest[length..];
    }
    if !rest.trim_ascii().is_empty() {
        // Jepsen prints errors without quotes, so they need not be EDN.
        let error = match edn::parse_value(rest) {
            Ok((error, length)) if rest[length..].trim_ascii().is_empty() => error,
            _ => String::from_utf8_lossy(rest.trim_ascii()).into(),
        };
        fields.insert("error".to_owned(), error);
    }
    Ok(fields)
}
