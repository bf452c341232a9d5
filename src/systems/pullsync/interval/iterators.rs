//! Iteration over a set, its gaps, intersections and differences, and sets from iterators.

use std::ops::RangeInclusive;
use std::{iter, slice, vec};

use super::bits::Runs;
use super::list::{self, Range};
use super::{Form, IntervalSet};

impl IntervalSet {
    /// Returns the ranges in ascending order. No two of them overlap or touch.
    #[inline]
    pub fn iter(&self) -> Iter<'_> {
        Iter(self.all_ranges())
    }

    /// Like [`Self::iter`], with each range as its first and its last number.
    #[inline]
    pub fn ranges(&self) -> impl Iterator<Item = (u64, u64)> + '_ {
        self.all_ranges()
    }

    /// Returns the ranges of missing numbers in `within`, in ascending order. One search, and then one step per gap.
    ///
    /// Numbers below the start limit do not count as missing.
    #[inline(always)]
    pub fn gaps(&self, within: RangeInclusive<u64>) -> impl Iterator<Item = RangeInclusive<u64>> {
        let (first, last) = (self.start.max(*within.start()), *within.end());
        Gaps {
            ranges: self.ranges_in(first, last),
            first,
            last,
            is_done: within.is_empty() || first > last,
        }
    }

    /// Returns the ranges of the numbers that are in both sets, in ascending order. O(n + m), and at most one search
    /// per range of the smaller set, plus a step per result.
    ///
    /// ```
    /// use concord_pullsync::IntervalSet;
    ///
    /// let offered = IntervalSet::from_iter([1..=5, 8..=9]);
    /// let wanted = IntervalSet::from_iter([4..=8]);
    /// let both: IntervalSet = offered.intersection(&wanted).collect();
    /// assert_eq!(Vec::from_iter(&both), [4..=5, 8..=8]);
    /// ```
    #[inline]
    pub fn intersection(&self, other: &Self) -> impl Iterator<Item = RangeInclusive<u64>> {
        let (mut ours, mut theirs) = (self.all_ranges(), other.all_ranges());
        let (mut our_next, mut their_next) = (ours.next(), theirs.next());
        iter::from_fn(move || {
            loop {
                let (a, b) = (our_next?, their_next?);
                // The range that ends first can meet no later one.
                if a.1 < b.1 {
                    our_next = ours.next_reaching(b.0, self);
                } else {
                    their_next = theirs.next_reaching(a.0, other);
                }
                let (from, to) = (a.0.max(b.0), a.1.min(b.1));
                if from <= to {
                    return Some(from..=to);
                }
            }
        })
    }

    /// Returns the ranges of the numbers that are in this set but not in `other`, in ascending order. Costs as much as
    /// [`Self::intersection`].
    ///
    /// ```
    /// use concord_pullsync::IntervalSet;
    ///
    /// let offered = IntervalSet::from_iter([1..=5, 8..=9]);
    /// let synced = IntervalSet::from_iter([4..=8]);
    /// assert_eq!(Vec::from_iter(offered.difference(&synced)), [1..=3, 9..=9]);
    /// ```
    #[inline]
    pub fn difference(&self, other: &Self) -> impl Iterator<Item = RangeInclusive<u64>> {
        let mut ours = self.all_ranges();
        let mut theirs = other.all_ranges();
        let mut our_next = ours.next();
        let mut their_next = theirs.next();
        iter::from_fn(move || {
            loop {
                let (from, to) = our_next?;
                let Some(cut) = their_next.filter(|cut| cut.0 <= to) else {
                    our_next = ours.next();
                    return Some(from..=to);
                };
                if cut.1 < from {
                    their_next = theirs.next_reaching(from, other);
                    continue;
                }
                // The cut overlaps our range. The part above it may meet further cuts.
                our_next = if cut.1 < to {
                    Some((cut.1 + 1, to))
                } else {
                    ours.next_reaching(cut.1, self)
                };
                if from < cut.0 {
                    return Some(from..=cut.0 - 1);
                }
            }
        })
    }

    #[inline]
    fn all_ranges(&self) -> Ranges<'_> {
        match &self.form {
            Form::Flat(ranges) => Ranges::listed(ranges, &[]),
            Form::Dense(bits) => Ranges::Dense(bits.runs(0, u64::MAX)),
            Form::Blocked(blocks) => Ranges::listed(&[], blocks.slices()),
        }
    }

    /// Returns the ranges that end at or above `from`. Their numbers outside `from..=to` may be left out.
    #[inline(always)]
    pub(super) fn ranges_in(&self, from: u64, to: u64) -> Ranges<'_> {
        let (block, later) = match &self.form {
            Form::Flat(ranges) => (ranges, &[][..]),
            Form::Dense(bits) => return Ranges::Dense(bits.runs(from, to)),
            Form::Blocked(blocks) => {
                let at = blocks.find(from);
                (&blocks.slices()[at], &blocks.slices()[at + 1..])
            }
        };
        Ranges::listed(&block[list::ended(block, from)..], later)
    }
}

/// An iterator over the ranges of a set in any form.
#[derive(Clone)]
pub(super) enum Ranges<'a> {
    /// The rest of the current block, and the later blocks.
    Listed(slice::Iter<'a, Range>, slice::Iter<'a, Vec<Range>>),
    Dense(Runs<'a>),
}

impl<'a> Ranges<'a> {
    #[inline]
    fn listed(block: &'a [Range], later: &'a [Vec<Range>]) -> Self {
        Self::Listed(block.iter(), later.iter())
    }

    /// Returns the next range of `set` that ends at or above `number`. Its lower numbers may be left out.
    #[inline(always)]
    fn next_reaching(&mut self, number: u64, set: &'a IntervalSet) -> Option<Range> {
        /// The number of steps that cost about as much as a search.
        const STEPS: usize = 16;
        // Where two sets interleave, the number of steps is unpredictable, so take the first few without a branch.
        if let Self::Listed(block, _) = self
            && let Some(near) = block.as_slice().first_chunk::<4>()
        {
            let skipped = near.iter().filter(|range| range.1 < number).count();
            *block = block.as_slice()[skipped..].iter();
        }
        for _ in 0..STEPS {
            let range = self.next()?;
            if range.1 >= number {
                return Some(range);
            }
        }
        *self = set.ranges_in(number, u64::MAX);
        self.next()
    }
}

impl Iterator for Ranges<'_> {
    type Item = Range;

    #[inline(always)]
    fn next(&mut self) -> Option<Range> {
        match self {
            Self::Listed(block, later) => {
                if block.as_slice().is_empty() {
                    *block = later.next()?.iter();
                }
                block.next().copied()
            }
            Self::Dense(runs) => runs.next(),
        }
    }
}

/// The iterator of [`IntervalSet::gaps`].
struct Gaps<'a> {
    ranges: Ranges<'a>,
    /// The first number that is still to be examined.
    first: u64,
    last: u64,
    is_done: bool,
}

impl Iterator for Gaps<'_> {
    type Item = RangeInclusive<u64>;

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        while !self.is_done {
            let gap = self.first;
            let from = match self.ranges.next() {
                Some((from, to)) if to < self.last => {
                    self.first = to + 1;
                    from
                }
                Some((from, _)) if from <= self.last => {
                    self.is_done = true;
                    from
                }
                _ => {
                    self.is_done = true;
                    return Some(gap..=self.last);
                }
            };
            // Only the first range can have no gap before it.
            if gap < from {
                return Some(gap..=from - 1);
            }
        }
        None
    }
}

/// The iterator of [`IntervalSet::iter`].
#[derive(Clone)]
pub struct Iter<'a>(Ranges<'a>);

impl Iterator for Iter<'_> {
    type Item = RangeInclusive<u64>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.0.next().map(|(from, to)| from..=to)
    }
}

impl<'a> IntoIterator for &'a IntervalSet {
    type Item = RangeInclusive<u64>;
    type IntoIter = Iter<'a>;

    #[inline]
    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl IntoIterator for IntervalSet {
    type Item = RangeInclusive<u64>;
    type IntoIter = vec::IntoIter<Self::Item>;

    fn into_iter(self) -> Self::IntoIter {
        Vec::from_iter(self.iter()).into_iter()
    }
}

/// Adds each range. An inverted range is empty, and adds nothing.
impl Extend<RangeInclusive<u64>> for IntervalSet {
    fn extend<I: IntoIterator<Item = RangeInclusive<u64>>>(&mut self, ranges: I) {
        for range in ranges.into_iter().filter(|range| !range.is_empty()) {
            self.insert(*range.start(), *range.end());
        }
    }
}

impl Extend<u64> for IntervalSet {
    fn extend<I: IntoIterator<Item = u64>>(&mut self, numbers: I) {
        self.extend(numbers.into_iter().map(|number| number..=number));
    }
}

/// Collects ranges into a set with the start limit 0.
impl FromIterator<RangeInclusive<u64>> for IntervalSet {
    fn from_iter<I: IntoIterator<Item = RangeInclusive<u64>>>(ranges: I) -> Self {
        let mut set = Self::default();
        set.extend(ranges);
        set
    }
}

/// Collects numbers into a set with the start limit 0.
impl FromIterator<u64> for IntervalSet {
    fn from_iter<I: IntoIterator<Item = u64>>(numbers: I) -> Self {
        numbers.into_iter().map(|number| number..=number).collect()
    }
}
