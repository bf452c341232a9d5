//! Iteration over a set and over its gaps, and sets from iterators.

use std::ops::RangeInclusive;
use std::{iter, vec};

use super::IntervalSet;

impl IntervalSet {
    /// Returns the ranges in ascending order. No two of them overlap or touch.
    pub fn iter(&self) -> impl Iterator<Item = RangeInclusive<u64>> + '_ {
        self.ranges().map(|(from, to)| from..=to)
    }

    /// Returns the ranges of missing numbers in `within`, in ascending order. Each costs one [`Self::gap_from`].
    ///
    /// Numbers below the start limit do not count as missing.
    pub fn gaps(&self, within: RangeInclusive<u64>) -> impl Iterator<Item = RangeInclusive<u64>> {
        let last = *within.end();
        let mut next = (!within.is_empty()).then_some(*within.start());
        iter::from_fn(move || {
            let (from, to) = self.gap_from(next?).filter(|(from, _)| *from <= last)?;
            let to = to.map_or(last, |to| to.min(last));
            next = to.checked_add(1);
            Some(from..=to)
        })
    }
}

impl<'a> IntoIterator for &'a IntervalSet {
    type Item = RangeInclusive<u64>;
    type IntoIter = Box<dyn Iterator<Item = Self::Item> + Send + Sync + 'a>;

    fn into_iter(self) -> Self::IntoIter {
        Box::new(self.iter())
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
