//! Seeded bugs: upstream's interval set insertion, search and parsing (D1 to D5 and D7), individually selectable.

use super::list::Range;
use super::text::{self, ParseError};
use super::{Form, Gap, IntervalSet, InvalidRange};
use crate::strategy::{Edge, Full, Inside, Intervals, Inverted, Parse, ZeroEnd};

/// Adds `from..=to` to `set`, with the defects that `how` selects (D1 to D3). O(n), unless `how` is correct.
///
/// # Errors
/// As [`IntervalSet::add`].
pub fn add(set: &mut IntervalSet, from: u64, to: u64, how: Intervals) -> Result<(), InvalidRange> {
    if how == Intervals::CORRECT {
        return set.add(from, to);
    }
    let mut ranges: Vec<Range> = set.ranges().collect();
    add_to(&mut ranges, set.start, (from, to), how)?;
    set.replace(Form::listed(ranges));
    Ok(())
}

/// Adds all ranges of `other` to `set`, with the defects that `how` selects (D1, D2). O(n m), unless `how` is correct.
pub fn merge(set: &mut IntervalSet, other: &IntervalSet, how: Intervals) {
    if how == Intervals::CORRECT {
        return set.merge(other);
    }
    let mut ranges: Vec<Range> = set.ranges().collect();
    for range in other.ranges() {
        // Only a set built by this module can hold inverted ranges.
        let _: Result<(), InvalidRange> = add_to(&mut ranges, set.start, range, how);
    }
    set.replace(Form::listed(ranges));
}

/// Returns the set's first gap up to `ceiling`, with the defects that `how` selects (D4, D5).
pub fn next(set: &IntervalSet, ceiling: Option<u64>, how: Intervals) -> Gap {
    if how == Intervals::CORRECT {
        return set.next(ceiling);
    }
    let mut ranges = set.ranges();
    Gap::below(gap(set.start, ranges.next(), ranges.next(), how), ceiling)
}

/// Parses `text` into `set` (D1 to D3, D7). Depending on `how`, the set is replaced range by range, or atomically so
/// that an error leaves it unchanged.
///
/// # Errors
/// As [`IntervalSet::decode`].
pub fn decode_into(set: &mut IntervalSet, text: &[u8], how: Intervals) -> Result<(), ParseError> {
    if how == Intervals::CORRECT {
        *set = IntervalSet::decode(text)?;
        return Ok(());
    }
    let mut parsed = IntervalSet::new(0);
    let target = match how.parse {
        Parse::Whole => &mut parsed,
        Parse::Piecewise => &mut *set,
    };
    let (start, fields) = text::fields(text)?;
    // The dense form depends on the start limit.
    target.list_ranges();
    target.start = start;
    for (field, range) in fields {
        let (from, to) = range?;
        if field == 1 {
            target.replace(Form::Flat(Vec::new()));
        }
        let added = add(target, from, to, how);
        added.map_err(|_| ParseError::Inverted { field })?;
    }
    if how.parse == Parse::Whole {
        *set = parsed;
    }
    Ok(())
}

/// Adds a range to a list that may not be canonical.
fn add_to(
    ranges: &mut Vec<Range>,
    start: u64,
    (from, to): Range,
    how: Intervals,
) -> Result<(), InvalidRange> {
    if from > to && how.inverted == Inverted::Refused {
        return Err(InvalidRange { from, to });
    }
    if to < start {
        return Ok(());
    }
    let added = (from.max(start), to);
    let is_inside = |range: &Range| range.0 < added.0 && added.1.saturating_add(2) <= range.1;
    let around = ranges.iter().position(is_inside);
    match around.filter(|_| how.inside == Inside::Kept) {
        Some(around) => ranges.insert(around + 1, added),
        None => unite(ranges, added, how.edge),
    }
    Ok(())
}

fn unite(ranges: &mut Vec<Range>, mut added: Range, edge: Edge) {
    let behind = |number: u64| match edge {
        Edge::Saturating => number.saturating_add(1),
        Edge::Wrapping => number.wrapping_add(1),
    };
    let mut place = 0;
    let mut is_merged = false;
    let mut is_past = false;
    ranges.retain(|range| {
        if is_past {
            return true;
        }
        let overlaps = range.0 <= added.1 && added.0 <= range.1;
        let touches = overlaps || behind(added.1) == range.0 || behind(range.1) == added.0;
        if touches {
            added = (added.0.min(range.0), added.1.max(range.1));
            is_merged = true;
        }
        is_past = behind(added.1) <= range.0;
        place += usize::from(!is_merged && !is_past);
        !touches
    });
    ranges.insert(place, added);
}

/// Returns the first gap, computed from the first two ranges only.
fn gap(
    start: u64,
    first: Option<Range>,
    second: Option<Range>,
    how: Intervals,
) -> Option<(u64, Option<u64>)> {
    let (from, next) = match first {
        Some(first) if first.0 <= start => match (first.1.checked_add(1), how.full) {
            (Some(behind), _) => (behind, second),
            (None, Full::FromZero) => (0, None),
            (None, Full::Nothing) => return None,
        },
        first => (start, first),
    };
    let end = next.map(|next| next.0.saturating_sub(1));
    let end = end.filter(|end| *end != 0 || how.zero_end == ZeroEnd::Bound);
    Some((from, end))
}
