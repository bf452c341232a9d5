//! The reference for an interval set: a list of ranges that is sorted and joined anew after each change.

use std::ops::RangeInclusive;

/// A range with inclusive ends.
pub(super) type Range = (u64, u64);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Naive(pub(super) Vec<Range>);

impl Naive {
    /// Returns the union of ranges, of which the inverted ones are empty.
    pub(super) fn new(ranges: impl IntoIterator<Item = Range>) -> Self {
        let mut ranges = Vec::from_iter(ranges.into_iter().filter(|(from, to)| from <= to));
        ranges.sort();
        ranges.dedup_by(|next, last| {
            let touches = next.0 <= last.1.saturating_add(1);
            if touches {
                last.1 = last.1.max(next.1);
            }
            touches
        });
        Naive(ranges)
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = RangeInclusive<u64>> {
        self.0.iter().map(|&(from, to)| from..=to)
    }

    pub(super) fn complement(&self) -> Self {
        let mut gaps = Vec::with_capacity(self.0.len() + 1);
        let mut next = Some(0);
        for &(from, to) in &self.0 {
            gaps.extend(next.zip(from.checked_sub(1)));
            next = to.checked_add(1);
        }
        gaps.extend(next.zip(Some(u64::MAX)));
        Naive(gaps)
    }

    pub(super) fn union(&self, other: &Self) -> Self {
        Naive::new(self.0.iter().chain(&other.0).copied())
    }

    pub(super) fn without(&self, other: &Self) -> Self {
        self.complement().union(other).complement()
    }

    pub(super) fn within(&self, from: u64, to: u64) -> Self {
        Naive::new(self.0.iter().map(|it| (it.0.max(from), it.1.min(to))))
    }

    pub(super) fn overlaps(&self, from: u64, to: u64) -> bool {
        self.0.iter().any(|it| it.0.max(from) <= it.1.min(to))
    }

    pub(super) fn len(&self) -> u128 {
        let sizes = self.0.iter().map(|(from, to)| u128::from(to - from) + 1);
        sizes.sum()
    }

    /// Returns the stored form of these ranges with a start limit (spec 4).
    pub(super) fn text(&self, limit: u64) -> String {
        let ranges = self.0.iter();
        let ranges = ranges.map(|&(from, to)| format!(";{},{}", base_36(from), base_36(to)));
        base_36(limit) + &String::from_iter(ranges)
    }
}

fn base_36(number: u64) -> String {
    let mut digits = match number / 36 {
        0 => String::new(),
        higher => base_36(higher),
    };
    digits.extend(char::from_digit((number % 36) as u32, 36));
    digits
}
