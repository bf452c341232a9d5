//! Formats numbers, bounds and counterexamples for the terminal.

use std::fmt::Write as _;
use std::path::Path;

use anstyle::AnsiColor;
use concord_checker::engine::{Judgement, Run};
use concord_checker::registry::{Origin, Status, Variant};
use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::text::{Line, States, tell_path};
use concord_search::model::{Bounds, Verdict};
use concord_search::readable::{self, visible};
use concord_search::sampling::Sampling;

use crate::console::Style;
use crate::options::StateFilter;

/// The style of names and headings.
pub const BOLD: Style = Style(anstyle::Style::new().bold());
pub(crate) const DIM: Style = Style(anstyle::Style::new().dimmed());
const PLAIN: Style = Style(anstyle::Style::new());
/// The style of successful results.
pub const GREEN: Style = Style(AnsiColor::Green.on_default().bold());
/// The style of failures.
pub const RED: Style = Style(AnsiColor::Red.on_default().bold());
/// The style of notes and inconclusive results.
pub const YELLOW: Style = Style(AnsiColor::Yellow.on_default().bold());

/// The width of tables and bounds when output is not a terminal.
pub(crate) const WIDTH: usize = 80;

/// Minimum number of columns after the indentation of a wrapped line.
const MIN_COLUMNS: usize = 8;

/// Maximum number of names in an abbreviated list.
pub(crate) const MAX_NAMES: usize = 6;

/// The `expect` message for formatting into a `String`, which cannot fail.
pub const WRITABLE: &str = "a string can be written to";

/// Formats a path as one word of a shell command.
pub(crate) fn shell_word(path: &Path) -> String {
    crate::shell::quote(&path.to_string_lossy())
}

/// Formats a number with thousands separators: `12,345`.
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

/// Formats a count with its noun: `1 step`, `7 steps`.
pub fn counted(number: usize, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", grouped(number as u64))
}

/// Returns the lines that qualify the verdict on a correct model: its bounds, restrictions, cuts, omissions and warnings.
pub(crate) fn caveats(run: &Run) -> Vec<String> {
    let Some(assurance) = run.assurance.as_ref().filter(|_| run.is_correct()) else {
        return Vec::new();
    };
    let warnings = assurance.warnings.iter().map(|it| format!("warning: {it}"));
    let proof = run.method_lines(run.judgement() == Judgement::Inconclusive);
    let proof = proof.unwrap_or_default();
    let proof = proof.lines().map(|line| line.trim().to_owned());
    let restrictions = assurance.restrictions_line();
    let bounds = Some(run.bounds_text()).filter(|it| !it.is_empty());
    let sample = assurance.sampled.iter().map(|it| format!("sampled: {it}"));
    let bounds = bounds.into_iter().map(|bounds| format!("bounds: {bounds}"));
    bounds
        .chain(proof)
        .chain(sample)
        .chain(restrictions)
        .chain(
            assurance
                .sampled
                .iter()
                .filter_map(Sampling::restrictions_line),
        )
        .chain(run.caveats())
        .chain(warnings)
        .collect()
}

/// Formats a run's number of states. A pair invariant replaces the search, and leaves none.
pub(crate) fn states(count: usize) -> String {
    if count == 0 {
        "-".to_owned()
    } else {
        grouped(count as u64)
    }
}

/// Says how many walks have reached each of the `max` rarest witnesses.
pub(crate) fn witnesses(run: &Run, max: usize) -> String {
    let reached = run
        .properties
        .iter()
        .filter(|it| it.verdict == Verdict::Reached);
    let mut counts = Vec::from_iter(reached.filter_map(|it| Some((it.walks?, &it.name))));
    counts.sort_by_key(|(walks, _)| walks.reached);
    let texts = Vec::from_iter(
        counts
            .iter()
            .map(|(walks, name)| format!("{} in {walks}", visible(name))),
    );
    some(texts.iter().map(String::as_str), max)
}

/// Formats a duration: `0.4 s`, `123 s`.
pub fn seconds(seconds: f64) -> String {
    let decimals = if seconds < 100.0 { 1 } else { 0 };
    format!("{seconds:.decimals$} s")
}

/// Returns bounds as `crashes=1 replicas=3`, in lines of at most `width` columns that begin with `indent`. Omits those
/// that have their default value.
pub(crate) fn bounds(bounds: &Bounds, indent: &str, width: usize) -> String {
    let line = format!("{indent}{}", readable::bounds(bounds));
    wrap(&line, indent.len(), Some(width))
}

/// Returns [`bounds`] as indented, dimmed lines, or an empty string if there are none.
pub(crate) fn bounds_below(bounds: &Bounds, width: usize) -> String {
    let lines = self::bounds(bounds, "  ", width);
    match lines.trim().is_empty() {
        true => String::new(),
        false => format!("{DIM}{lines}{DIM:#}\n"),
    }
}

/// Wraps a line without colours at the terminal's width, if there is one, and indents the continuation lines by `indent`
/// columns. Breaks at spaces where possible.
pub(crate) fn wrap(line: &str, indent: usize, terminal: Option<usize>) -> String {
    let width = terminal.unwrap_or(usize::MAX).max(indent + MIN_COLUMNS);
    let (mut text, mut rest, mut room) = (String::new(), line, width);
    // The first line must not break within its own indentation or step number.
    let mut min_break = indent;
    while let Some((limit, next)) = rest.char_indices().nth(room) {
        let space = rest[..limit + next.len_utf8()].rfind(' ');
        let (head, tail) = rest.split_at(space.filter(|at| *at > min_break).unwrap_or(limit));
        (rest, room, min_break) = (tail.trim_start_matches(' '), width - indent, 0);
        text.push_str(head.trim_end_matches(' '));
        if !rest.is_empty() {
            write!(text, "\n{:indent$}", "").expect(WRITABLE);
        }
    }
    text + rest
}

/// Describes the origin of a variant, for reports.
pub fn origin(fault: &Variant) -> &'static str {
    match (fault.origin, fault.status) {
        (Origin::Mutant, _) => "mutant of our own",
        (Origin::Upstream, Some(Status::Present)) => "known defect, present",
        (Origin::Upstream, Some(Status::Fixed)) => "known defect, fixed since",
        (Origin::Upstream, None) => "known defect",
    }
}

/// Joins the first `max` names, and counts the rest.
pub(crate) fn some<'a>(names: impl IntoIterator<Item = &'a str>, max: usize) -> String {
    let names: Vec<_> = names.into_iter().collect();
    let rest = names.len().saturating_sub(max);
    let some = names[..names.len() - rest].join(", ");
    match rest {
        0 => some,
        rest => format!("{some} and {rest} more"),
    }
}

/// The options for rendering a counterexample.
#[derive(Clone, Copy)]
pub(crate) struct Layout<'a> {
    pub(crate) states: States,
    pub(crate) filter: &'a StateFilter,
    /// The terminal's width. Other output is not wrapped, so that it can be searched by line.
    pub(crate) terminal: Option<usize>,
}

/// Renders a counterexample: its cause, its property, and its numbered steps with their states.
pub(crate) fn explained(
    found: &Counterexample,
    explanation: Option<&Explanation>,
    layout: Layout<'_>,
    violates: Option<&str>,
) -> String {
    let mut text = String::new();
    let mut push = |line: &str, indent, style: Style| {
        for line in wrap(line, indent, layout.terminal).lines() {
            writeln!(text, "{style}{line}{style:#}").expect(WRITABLE);
        }
    };
    for line in explanation.iter().flat_map(|it| it.cause.lines()) {
        push(&format!("  {}", visible(line)), 4, BOLD);
    }
    if let Some(Explanation { statement, id, .. }) = explanation
        && !statement.is_empty()
    {
        // Some invariants have their name as their id.
        let id = id.as_ref().filter(|id| **id != found.property);
        let id = id.map(|id| format!("{id}: ")).unwrap_or_default();
        push(&format!("  {id}{}", visible(statement)), 2, PLAIN);
    }
    let selected = explanation.map(|it| layout.filter.apply(it));
    for line in tell_path(found, selected.as_ref(), layout.states, violates) {
        let (indent, style) = match &line {
            Line::Step { violates: None, .. } => (7, PLAIN),
            Line::Step { .. } | Line::Then(_) => (7, RED),
            Line::State(_) => (13, DIM),
            Line::Script | Line::Scripted(_) => (7, DIM),
            Line::Inner(_) => (9, PLAIN),
            _ => (8, PLAIN),
        };
        push(&line.to_string(), indent, style);
    }
    text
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
    fn long_lists_are_truncated() {
        assert_eq!(some(["a", "b"], 2), "a, b");
        assert_eq!(some(["a", "b", "c"], 1), "a and 2 more");
    }

    #[test]
    fn default_bounds_are_omitted() {
        let value = serde_json::json!({"exchange": false, "links": "concurrent", "started": true});
        let text = bounds(value.as_object().expect("it is an object"), "", WIDTH);
        assert_eq!(text, "exchange=false");
    }

    #[test]
    fn long_lines_are_wrapped_without_loss() {
        let line = "  äbcdefghijklm no pq rstuvw";
        assert_eq!(wrap(line, 4, None), line);
        let wrapped = "  äbcdefghij\n    klm no\n    pq\n    rstuvw";
        assert_eq!(wrap(line, 4, Some(12)), wrapped);
        assert_eq!(wrap(line, 4, Some(0)), wrapped);
    }

    #[test]
    fn numbers_are_grouped_by_three_digits() {
        let texts = [0, 999, 1000, 1_234_567].map(grouped);
        assert_eq!(texts, ["0", "999", "1,000", "1,234,567"]);
    }
}
