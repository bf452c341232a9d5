//! The flat form of an interval set: sorted ranges in one vector.

use std::hint::select_unpredictable;

use concord_base::provable;

/// A range with inclusive ends.
pub(super) type Range = (u64, u64);

provable!(
    mod pullsync_add {
        /// Returns the number of ranges that start at or below `number`. O(log n).
        #[inline]
        pub(super) fn started(ranges: &[Range], number: u64) -> usize {
            ranges.partition_point(|range| range.0 <= number)
        }

        /// The number of trailing ranges that `add` searches linearly, because most additions are near the end.
        const NEAR: usize = 8;

        /// Adds `from..=to`, and returns how many numbers are new, modulo 2^64. O(log n), plus the ranges merged and a
        /// shift of the later ones.
        ///
        /// The usual range is near the end and closes at most one gap. Its cases are inlined, because a call would cost
        /// half as much again.
        #[inline(always)]
        pub(super) fn add(ranges: &mut Vec<Range>, from: u64, to: u64) -> u64 {
            let (below, above) = neighbours(from, to);
            if ranges.len() > NEAR && ranges[ranges.len() - NEAR].0 > above {
                return add_anywhere(ranges, from, to);
            }
            // Skip the ranges that lie beyond the new one. Shrinking a slice needs no bounds checks.
            let mut prefix = &mut ranges[..];
            while prefix.last().is_some_and(|last| last.0 > above) {
                let shorter = prefix.len() - 1;
                prefix = &mut prefix[..shorter];
            }
            let behind = prefix.len();
            match prefix {
                // The new range touches no other.
                [] => ranges.insert(0, (from, to)),
                [.., last] if last.1 < below => ranges.insert(behind, (from, to)),
                // It touches two, and perhaps more if it starts before both.
                [.., previous, last] if previous.1 >= below => {
                    if from < previous.0 {
                        return add_anywhere(ranges, from, to);
                    }
                    let old = size(*previous).wrapping_add(size(*last));
                    previous.1 = last.1.max(to);
                    let added = size(*previous).wrapping_sub(old);
                    // `remove` calls `memmove` even for the last element.
                    if behind == ranges.len() {
                        ranges.pop();
                    } else {
                        ranges.remove(behind - 1);
                    }
                    return added;
                }
                // It touches one.
                [.., last] => {
                    let old = size(*last);
                    *last = (last.0.min(from), last.1.max(to));
                    return size(*last).wrapping_sub(old);
                }
            }
            size((from, to))
        }

        /// The general case of `add`: replaces the ranges that touch `from..=to` by their union with it.
        #[inline(never)]
        fn add_anywhere(ranges: &mut Vec<Range>, from: u64, to: u64) -> u64 {
            let (below, above) = neighbours(from, to);
            let behind = started(ranges, above);
            let mut first = behind;
            while first > 0 && ranges[first - 1].1 >= below {
                first -= 1;
            }
            if first == behind {
                ranges.insert(first, (from, to));
                return size((from, to));
            }
            let old = total(&ranges[first..behind]);
            ranges[first] = (ranges[first].0.min(from), ranges[behind - 1].1.max(to));
            ranges.drain(first + 1..behind);
            size(ranges[first]).wrapping_sub(old)
        }

        /// Returns how many numbers a range has, modulo 2^64.
        #[inline]
        fn size(range: Range) -> u64 {
            range.1.wrapping_sub(range.0).wrapping_add(1)
        }

        /// Returns how many numbers the ranges have, modulo 2^64.
        pub(super) fn total(ranges: &[Range]) -> u64 {
            let sizes = ranges.iter().map(|range| size(*range));
            sizes.fold(0, u64::wrapping_add)
        }

        /// Returns the numbers just below and just above a range, saturating.
        #[inline]
        fn neighbours(from: u64, to: u64) -> (u64, u64) {
            (from.saturating_sub(1), to.saturating_add(1))
        }
    }
);

/// Removes `from..=to`, and returns how many numbers that were, modulo 2^64. O(log n), plus the ranges removed and a
/// shift of the later ones.
pub(super) fn remove(ranges: &mut Vec<Range>, from: u64, to: u64) -> u64 {
    let (first, behind) = (ended(ranges, from), started(ranges, to));
    if first == behind {
        return 0;
    }
    // Only the outer two of the overlapping ranges can keep a part.
    let (low, high) = (ranges[first].0, ranges[behind - 1].1);
    let parts = [(low, from.saturating_sub(1)), (to.saturating_add(1), high)];
    let kept = &parts[usize::from(low >= from)..1 + usize::from(high > to)];
    let removed = total(&ranges[first..behind]).wrapping_sub(total(kept));
    ranges.splice(first..behind, kept.iter().copied());
    removed
}

/// Returns the number of ranges that end below `number`. O(log n).
#[inline]
pub(super) fn ended(ranges: &[Range], number: u64) -> usize {
    ranges.partition_point(|range| range.1 < number)
}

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
#[inline]
pub(super) fn contains(ranges: &[Range], number: u64) -> bool {
    let before = started(ranges, number).checked_sub(1);
    before.is_some_and(|before| number <= ranges[before].1)
}
