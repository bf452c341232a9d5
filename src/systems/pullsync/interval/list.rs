//! The flat form of an interval set: sorted ranges in one vector.

use std::hint::select_unpredictable;

use crate::provable::provable;

/// A range with inclusive ends.
pub(super) type Range = (u64, u64);

provable!(
    mod pullsync_add {
        /// Returns the number of ranges that start at or below `number`. O(log n).
        pub(super) fn started(ranges: &[Range], number: u64) -> usize {
            ranges.partition_point(|range| range.0 <= number)
        }

        /// The number of trailing ranges that `add` searches linearly, because most additions are near the end.
        const NEAR: usize = 8;

        /// Adds `from..=to`. O(log n), plus the ranges merged and a shift of the later ones.
        #[inline]
        pub(super) fn add(ranges: &mut Vec<Range>, from: u64, to: u64) {
            let (below, above) = (from.saturating_sub(1), to.saturating_add(1));
            let mut behind = match ranges.len().checked_sub(NEAR) {
                Some(near) if ranges[near].0 > above => started(&ranges[..near], above),
                _ => ranges.len(),
            };
            while behind > 0 && ranges[behind - 1].0 > above {
                behind -= 1;
            }
            let mut first = behind;
            while first > 0 && ranges[first - 1].1 >= below {
                first -= 1;
            }
            if first == behind {
                return ranges.insert(first, (from, to));
            }
            ranges[first] = (ranges[first].0.min(from), ranges[behind - 1].1.max(to));
            ranges.drain(first + 1..behind);
        }
    }
);

/// Returns the first gap at or above `from`. `next` returns the start of the range that follows `ranges`.
pub(super) fn gap(
    ranges: &[Range],
    from: u64,
    next: impl FnOnce() -> Option<u64>,
) -> Option<(u64, Option<u64>)> {
    let behind = started(ranges, from);
    let mut start = from;
    if let Some(before) = behind.checked_sub(1) {
        // Branch-free, because containment is unpredictable.
        let end = ranges[before].1;
        let is_inside = end >= from;
        if is_inside & (end == u64::MAX) {
            return None;
        }
        start = select_unpredictable(is_inside, end.wrapping_add(1), from);
    }
    let next = ranges.get(behind).map(|range| range.0).or_else(next);
    Some((start, next.map(|next| next.saturating_sub(1))))
}

/// Returns whether some range contains `number`.
pub(super) fn contains(ranges: &[Range], number: u64) -> bool {
    let before = started(ranges, number).checked_sub(1);
    before.is_some_and(|before| number <= ranges[before].1)
}
