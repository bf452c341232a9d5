//! Formats bin IDs and their ranges for counterexamples.

use crate::violation::braced;

/// Formats a number, with `max` for `u64::MAX`.
pub(super) fn number(number: u64) -> String {
    match u64::MAX - number {
        0 => "max".to_owned(),
        below @ 1..=9 => format!("max-{below}"),
        _ => number.to_string(),
    }
}

/// Formats an inclusive range.
pub(super) fn range((from, to): (u64, u64)) -> String {
    match from == to {
        true => number(from),
        false => format!("{}..={}", number(from), number(to)),
    }
}

pub(super) fn ranges(ranges: impl IntoIterator<Item = (u64, u64)>) -> String {
    braced(ranges.into_iter().map(range))
}
