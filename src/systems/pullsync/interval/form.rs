//! The three forms of an interval set, and when a set changes from one to another.
//!
//! A change of the form costs O(n). So a bitmap is built only after enough changes of the set to pay for it, and for
//! the way back.

use std::{iter, mem};

use super::IntervalSet;
use super::bits::Bits;
use super::blocks::{Blocks, CAPACITY, FILL, JOINED};
use super::list::{self, Range};

#[derive(Clone)]
pub(super) enum Form {
    /// A sorted vector of up to [`CAPACITY`] ranges.
    Flat(Vec<Range>),
    /// A bitmap, for more than [`JOINED`] ranges close together.
    Dense(Box<Bits>),
    /// More than [`JOINED`] sorted ranges in blocks.
    Blocked(Box<Blocks>),
}

impl Form {
    /// Stores a list of ranges as a vector or in blocks, without sorting or merging them.
    pub(super) fn listed(ranges: Vec<Range>) -> Self {
        if ranges.len() <= CAPACITY {
            return Self::Flat(ranges);
        }
        let blocks = ranges.chunks(FILL).map(<[_]>::to_vec).collect();
        Self::Blocked(Box::new(Blocks::of(blocks)))
    }

    fn bits(&self) -> Option<&Bits> {
        match self {
            Self::Dense(bits) => Some(bits),
            _ => None,
        }
    }
}

impl IntervalSet {
    /// Returns the number of ranges. O(1).
    pub(super) fn range_count(&self) -> usize {
        match &self.form {
            Form::Flat(ranges) => ranges.len(),
            Form::Dense(bits) => bits.count(),
            Form::Blocked(blocks) => blocks.count(),
        }
    }

    /// Returns the stored slices of ranges. A bitmap has none.
    pub(super) fn slices(&self) -> impl Iterator<Item = &[Range]> {
        let (flat, blocks) = match &self.form {
            Form::Flat(ranges) => (&ranges[..], &[][..]),
            Form::Dense(_) => (&[][..], &[][..]),
            Form::Blocked(blocks) => (&[][..], blocks.slices()),
        };
        iter::once(flat).chain(blocks.iter().map(Vec::as_slice))
    }

    /// Replaces the numbers of the set, and counts them. O(n).
    pub(super) fn replace(&mut self, form: Form) {
        self.form = form;
        self.size = match self.form.bits() {
            Some(bits) => bits.size(),
            None => self.slices().map(list::total).fold(0, u64::wrapping_add),
        };
    }

    /// Changes the form if it no longer suits the ranges.
    #[inline]
    pub(super) fn settle(&mut self) {
        let is_due = match &mut self.form {
            Form::Flat(ranges) => ranges.len() > CAPACITY,
            Form::Dense(bits) => bits.count() <= JOINED || bits.is_sparse(),
            Form::Blocked(blocks) => blocks.count() <= JOINED || blocks.has_grown(),
        };
        if is_due {
            self.choose_form();
        }
    }

    /// Changes to the form that suits the ranges best.
    #[cold]
    pub(super) fn choose_form(&mut self) {
        if self.range_count() <= CAPACITY {
            self.list_ranges();
        } else if self.can_afford_bitmap()
            && let Some(bits) = bitmap(self.start, &[self])
        {
            self.form = Form::Dense(bits);
        } else if !matches!(self.form, Form::Blocked(_)) {
            self.list_ranges();
        }
    }

    /// Changes to a vector or to blocks, which can hold any range.
    #[cold]
    pub(super) fn list_ranges(&mut self) {
        self.form = Form::listed(self.ranges().collect());
    }

    /// Adds a range that the set's bitmap has no room for.
    #[cold]
    pub(super) fn insert_outside(&mut self, from: u64, to: u64) {
        if !self.can_afford_bitmap() || !self.merge_densely(&Self::from_iter([from..=to])) {
            self.list_ranges();
            self.insert(from, to);
        }
    }

    /// Returns false for a bitmap that is too new to be rebuilt. Blocks wait for [`Blocks::has_grown`] instead.
    fn can_afford_bitmap(&self) -> bool {
        self.form.bits().is_none_or(Bits::is_amortized)
    }

    /// Merges `other` as a whole, if it is much larger than this set or a bitmap. Returns whether it did.
    pub(super) fn merge_in_bulk(&mut self, other: &Self) -> bool {
        if other.range_count() <= CAPACITY.max(8 * self.range_count()) {
            return other.form.bits().is_some() && self.merge_densely(other);
        }
        let own = mem::replace(self, other.clone());
        self.start = own.start;
        if let Some(below) = own.start.checked_sub(1) {
            self.remove(0..=below);
        }
        self.extend(&own);
        true
    }

    /// Changes to a bitmap of both sets, if their ranges are dense. Returns whether it did.
    fn merge_densely(&mut self, other: &Self) -> bool {
        let Some(bits) = bitmap(self.start, &[self, other]) else {
            return false;
        };
        self.replace(Form::Dense(bits));
        self.settle();
        true
    }
}

/// Returns the numbers of all `sets` from `start` on as one bitmap, or `None` if their ranges are too sparse.
pub(super) fn bitmap(start: u64, sets: &[&IntervalSet]) -> Option<Box<Bits>> {
    let ranges_up_to = |set, end| {
        let ranges =
            IntervalSet::ranges_in(set, start, end).take_while(move |range| range.0 <= end);
        ranges.map(|(from, to)| (from.max(start), to))
    };
    let firsts = sets
        .iter()
        .filter_map(|set| ranges_up_to(set, u64::MAX).next());
    let last = sets.iter().map(|set| set.last()).max()?;
    let count = sets.iter().map(|set| set.range_count()).sum();
    let mut bits = Bits::around(start, firsts.min()?, last, count)?;
    bits.overlay(start, sets.iter().filter_map(|set| set.form.bits()));
    for set in sets {
        // Of a bitmap, only the range below its window is still missing.
        let end = set.form.bits().map_or(u64::MAX, Bits::base);
        for (from, to) in ranges_up_to(set, end) {
            bits.add(from, to)?;
        }
    }
    bits.changes = 0;
    Some(Box::new(bits))
}
