//! Handles that increment, decrement or read one counter without looking up its key.

use super::cell::{Cell, PaddedSlot};
use super::single::{Arena, Link, Single};
use crate::Direction;
use crate::sync::{Arc, on_drop};

/// A handle that counts either the increments or the decrements of one counter. Each clone counts in a separate cache
/// line, so give every thread its own.
#[derive(Debug)]
pub struct Handle {
    slot: Arc<PaddedSlot>,
    cell: Arc<Cell>,
    direction: Direction,
}

impl Handle {
    pub(super) fn new(cell: Arc<Cell>, direction: Direction) -> Self {
        let slot = cell.hand_out(direction);
        Self {
            slot,
            cell,
            direction,
        }
    }

    /// Counts one increment or decrement in memory, with a single atomic addition (CTR-8 steps 1 and 3; the flush is
    /// step 2).
    #[inline]
    pub fn add_one(&self) {
        self.slot.count.add_one();
    }

    /// Returns the value of the counter; see [`Reader::value`].
    #[inline]
    pub fn value(&self) -> u64 {
        self.cell.value()
    }
}

impl Clone for Handle {
    fn clone(&self) -> Self {
        Self::new(Arc::clone(&self.cell), self.direction)
    }
}

/// A single-thread handle that counts either the increments or the decrements of one counter. It is several times
/// faster than a [`Handle`], which threads may share.
#[derive(Debug)]
pub struct LocalHandle {
    count: Single,
    /// The list link that reserves `count` for this handle until it is dropped.
    link: Arc<Link>,
    cell: Arc<Cell>,
}

impl LocalHandle {
    pub(super) fn new(cell: Arc<Cell>, direction: Direction) -> Self {
        let link = cell.take_single(direction, &mut Arena::default());
        let count = link.count().clone();
        Self { count, link, cell }
    }

    /// Counts one increment or decrement in memory, with a load and a store (CTR-8 steps 1 and 3; the flush is step 2).
    #[inline]
    pub fn add_one(&mut self) {
        self.count.add_one();
    }

    /// Returns the value of the counter; see [`Reader::value`].
    #[inline]
    pub fn value(&self) -> u64 {
        self.cell.value()
    }
}

impl Drop for LocalHandle {
    fn drop(&mut self) {
        on_drop(|| self.link.leave());
    }
}

/// A handle that reads the value of one counter.
#[derive(Clone, Debug)]
pub struct Reader {
    cell: Arc<Cell>,
}

impl Reader {
    pub(super) fn new(cell: Arc<Cell>) -> Self {
        Self { cell }
    }

    /// Returns the sum of the counter's increments or of its decrements, saturating (CTR-30).
    pub fn sum(&self, direction: Direction) -> u64 {
        self.cell.side(direction).saturating_sum()
    }

    /// Like [`Self::value`], but returns the exact difference of the two sums. Takes a lock where that value is clamped.
    pub fn difference(&self) -> i128 {
        self.cell.signed_value()
    }

    /// Returns the value of the counter at some instant during the call (CTR-9, CTR-10). Lock-free and without
    /// allocation. Linear in the number of threads that count this key concurrently, at most 16, and independent of the
    /// number of sub-counters. Takes a lock only if the sum of the increments has reached 2^63.
    #[inline]
    pub fn value(&self) -> u64 {
        self.cell.value()
    }
}
