//! Reads Jepsen's text log and `history.txt`. Each line has a process, type, function, value and an optional error.

use std::borrow::Cow;
use std::cell::Cell;

use concord_trace::TextLine;
use serde_json::{Map, Value};

use super::edn::Purpose;
use super::input::ParseError;
use super::{Output, Position, Stop, edn, lines};

/// The names of the Jepsen loggers that print operations.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// The reader of one log.
pub(super) struct Log {
    purpose: Purpose,
    /// Whether one of the [`LOGGERS`] has printed an operation. The lines of other loggers then only mention operations.
    has_logger: Cell<bool>,
}

impl Log {
    pub(super) fn new(purpose: Purpose) -> Self {
        Log {
            purpose,
            has_logger: Cell::new(false),
        }
    }

    pub(super) fn read_line(
        &self,
        line: &TextLine<'_>,
        position: Position,
        output: &mut Output,
    ) -> Result<(), Stop> {
        let text = lines::text(line, position)?;
        let operation = self.operation(&text);
        let is_client = operation.is_some_and(|text| !words(text).take(1).any(is_nemesis));
        match operation.map(|operation| fields(operation, self.purpose)) {
            Some(Ok(mut fields)) => {
                if matches!(text, Cow::Owned(_)) {
                    lines::mark_replaced(&mut fields);
                }
                output.record(position, fields);
            }
            _ if line.is_last => return Err(Stop::Cut),
            Some(Err(ParseError::Cut)) if is_client => {
                let why =
                    "incomplete operation, expected a process, a type, a function and a value";
                return Err(Stop::at(position, why));
            }
            Some(Err(ParseError::Invalid(_, why))) if is_client => {
                return Err(Stop::at(position, why));
            }
            // A nemesis may print any Java object.
            _ => output.skipped(position, &text, "not an operation"),
        }
        Ok(())
    }

    /// Returns the operation that the line holds after any prefix, such as the time and the name of the logger.
    fn operation<'a>(&self, line: &'a str) -> Option<&'a str> {
        let line = line.trim_start();
        if is_operation(line, true) {
            return Some(line);
        }
        let Some((_, message)) = LOGGERS.iter().find_map(|logger| line.split_once(logger)) else {
            return after_prefix(line).filter(|_| !self.has_logger.get());
        };
        let message = message.strip_prefix(':').unwrap_or(message).trim_start();
        let message = message.strip_prefix("- ").unwrap_or(message).trim_start();
        let operation = Some(message).filter(|message| is_operation(message, true));
        let operation = operation.or_else(|| after_prefix(message))?;
        self.has_logger.set(true);
        Some(operation)
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split_ascii_whitespace()
}

fn is_nemesis(word: &str) -> bool {
    word.contains("nemesis")
}

/// Returns the first suffix of whole words that is an operation.
fn after_prefix(text: &str) -> Option<&str> {
    let suffixes = text
        .match_indices([' ', '\t'])
        .map(|(at, _)| &text[at + 1..]);
    suffixes
        .filter(|suffix| !suffix.starts_with([' ', '\t']))
        .find(|suffix| is_operation(suffix, false))
}

/// Returns whether a text begins with a process and a type. Less is required if an operation `is_expected` there.
fn is_operation(text: &str, is_expected: bool) -> bool {
    let mut words = words(text);
    let (Some(process), Some(kind)) = (words.next(), words.next()) else {
        return false;
    };
    let is_type = matches!(kind, ":invoke" | ":ok" | ":fail" | ":info");
    let has_function = words.next().is_some_and(|word| word.starts_with(':'));
    if is_nemesis(kind) {
        // The first word is a prefix, such as the number of the line.
        false
    } else if process.parse::<i64>().is_ok() || is_nemesis(process) {
        // A misspelled type must reach the check, which names it.
        is_type && (is_expected || has_function)
            || is_expected && kind.starts_with(':') && has_function
    } else {
        // Any word may precede a type in a sentence or a map, but only Jepsen's columns are separated by tabs.
        is_type && has_function && text[process.len()..].starts_with('\t')
    }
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
