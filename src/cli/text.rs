//! Words, numbers and colours of human output.

use std::fmt::Write as _;

use anstyle::{AnsiColor, Style};
use concord_checker::checker::{self, Bounds, Counterexample, Explanation, Line, States};
use concord_checker::readable::{self, visible};
use concord_checker::registry::{Origin, Status, Variant};
use serde_json::Value;

/// Names and headings.
pub const BOLD: Style = Style::new().bold();
pub(crate) const DIM: Style = Style::new().dimmed();
/// Success.
pub const GREEN: Style = AnsiColor::Green.on_default().bold();
/// Failure.
pub const RED: Style = AnsiColor::Red.on_default().bold();
/// Notes and inconclusive results.
pub const YELLOW: Style = AnsiColor::Yellow.on_default().bold();

/// Columns to fill where no terminal says how many it has.
pub(crate) const WIDTH: usize = 80;

/// Maximum number of names in an abbreviated list.
pub(crate) const MAX_NAMES: usize = 6;

/// Why formatting into a string is expected to succeed.
pub const WRITABLE: &str = "a string can be written to";

/// `12,345`.
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// `1 step`, `7 steps`.
pub fn counted(number: usize, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", grouped(number as u64))
}

/// `0.4 s`, `123 s`.
pub fn seconds(seconds: f64) -> String {
    let decimals = if seconds < 100.0 { 1 } else { 0 };
    format!("{seconds:.decimals$} s")
}

/// `crashes=1 replicas=3`, in lines of at most `width` columns that begin with `indent`. What is 0 or
/// false does not bound anything that happens, and is left out.
pub(crate) fn bounds(bounds: &Bounds, indent: &str, width: usize) -> String {
    let parts = bounds
        .iter()
        .filter(|(_, value)| **value != 0 && **value != false);
    let parts = parts.map(|(name, value)| bound(name, value));
    wrapped(parts, indent, width)
}

/// The same as lines of their own, if there are any.
pub(crate) fn bounds_below(bounds: &Bounds, width: usize) -> String {
    let lines = self::bounds(bounds, "  ", width);
    match lines.trim().is_empty() {
        true => String::new(),
        false => format!("{DIM}{lines}{DIM:#}\n"),
    }
}

/// `order=fifo`.
pub(crate) fn bound(name: &str, to: &Value) -> String {
    match to.as_str() {
        Some(to) => format!("{name}={to}"),
        None => format!("{name}={to}"),
    }
}

/// Words in lines of at most `width` columns that begin with `indent`.
fn wrapped(words: impl IntoIterator<Item = String>, indent: &str, width: usize) -> String {
    let mut lines = vec![String::from(indent)];
    for word in words {
        let last = lines.last_mut().expect("there is a first line");
        if last.len() == indent.len() {
            last.push_str(&word);
        } else if last.chars().count() + 1 + word.chars().count() <= width {
            last.push(' ');
            last.push_str(&word);
        } else {
            lines.push(format!("{indent}{word}"));
        }
    }
    lines.join("\n")
}

/// Where a fault comes from, for reports.
pub fn origin(fault: &Variant) -> &'static str {
    match (fault.origin, fault.status) {
        (Origin::Mutant, _) => "mutant of our own",
        (Origin::Upstream, Some(Status::Present)) => "known defect, present",
        (Origin::Upstream, Some(Status::Fixed)) => "known defect, fixed since",
        (Origin::Upstream, None) => "known defect",
    }
}

/// The first `most` of `names`, and how many more there are.
pub(crate) fn some<'a>(names: impl IntoIterator<Item = &'a str>, max: usize) -> String {
    let names: Vec<_> = names.into_iter().collect();
    let rest = names.len().saturating_sub(max);
    let some = names[..names.len() - rest].join(", ");
    match rest {
        0 => some,
        rest => format!("{some} and {rest} more"),
    }
}

/// What a counterexample violates, then its steps, numbered from 1 as everywhere, with what each changed.
pub(crate) fn explained(
    found: &Counterexample,
    explanation: Option<&Explanation>,
    states: States,
    terminal: Option<usize>,
    violates: Option<&str>,
) -> String {
    let mut text = String::new();
    for line in explanation.iter().flat_map(|it| it.cause.lines()) {
        writeln!(text, "  {BOLD}{}{BOLD:#}", visible(line)).expect(WRITABLE);
    }
    if let Some(Explanation { statement, id, .. }) = explanation
        && !statement.is_empty()
    {
        // Some invariants have their name for an id.
        let id = id.as_ref().filter(|id| **id != found.property);
        let id = id.map(|id| format!("{id}: "));
        let statement = format!("{}{}", id.unwrap_or_default(), visible(statement));
        let words = statement.split(' ').map(str::to_owned);
        let lines = wrapped(words, "  ", terminal.unwrap_or(usize::MAX));
        writeln!(text, "{lines}").expect(WRITABLE);
    }
    for line in checker::tell_path(found, explanation, states, violates) {
        let written = match &line {
            Line::Step {
                violates: Some(_), ..
            }
            | Line::Then(_) => writeln!(text, "{RED}{line}{RED:#}"),
            Line::State(_) => {
                // Whoever asks for whole states wants all of them.
                let max = terminal.filter(|_| states != States::Full);
                let line = cut(line.to_string(), max.unwrap_or(usize::MAX));
                writeln!(text, "{DIM}{line}{DIM:#}")
            }
            _ => writeln!(text, "{line}"),
        };
        written.expect(WRITABLE);
    }
    text
}

/// A line within so many columns.
fn cut(line: String, max: usize) -> String {
    match line.chars().count() > max {
        true => readable::cut(line, max.saturating_sub(1)),
        false => line,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_are_wrapped() {
        let value = serde_json::json!({"a": 1, "b": 0, "c": "fifo", "d": false, "e": 22});
        let text = bounds(value.as_object().expect("it is an object"), "  ", 12);
        assert_eq!(text, "  a=1 c=fifo\n  e=22");
    }

    #[test]
    fn long_lists_are_cut() {
        assert_eq!(some(["a", "b"], 2), "a, b");
        assert_eq!(some(["a", "b", "c"], 1), "a and 2 more");
    }

    #[test]
    fn long_lines_are_cut() {
        assert_eq!(cut("äbc".to_owned(), 3), "äbc");
        assert_eq!(cut("äbcd".to_owned(), 3), "äb…");
    }

    #[test]
    fn numbers_are_grouped_by_three_digits() {
        let texts = [0, 999, 1000, 1_234_567].map(grouped);
        assert_eq!(texts, ["0", "999", "1,000", "1,234,567"]);
    }
}
