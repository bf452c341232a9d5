//! Handles for counting or reading one data key.

use crate::counter::Direction;
use crate::sync::{Arc, on_drop};

use super::cell::{Cell, PaddedSlot};
use super::single::{Arena, Node, Single};

/// A handle that counts one direction of one data key. Each clone counts in a separate cache line, so give every thread
/// its own.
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

    /// Adds one, with a single atomic addition (CTR-8 steps 1 and 3; the flush is step 2).
    #[inline]
    pub fn add_one(&self) {
        self.slot.count.add_one();
    }

    /// Sets the count to `total`, to continue from it.
    pub(super) fn resume(&self, total: u64) {
        self.slot.count.store(total);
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

/// A single-thread handle that counts one direction of one data key. It is several times faster than a [`Handle`],
/// which threads may share.
#[derive(Debug)]
pub struct LocalHandle {
    count: Single,
    /// The handle's list node, which is released on drop.
    node: Arc<Node>,
    cell: Arc<Cell>,
}

impl LocalHandle {
    pub(super) fn new(cell: Arc<Cell>, direction: Direction) -> Self {
        let node = cell.take_single(direction, &mut Arena::default());
        let count = node.count().clone();
        Self { count, node, cell }
    }

    /// Adds one, with a load and a store (CTR-8 steps 1 and 3; the flush is step 2).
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
        on_drop(|| self.node.leave());
    }
}

/// A handle that reads one data key.
#[derive(Clone, Debug)]
pub struct Reader {
    pub(super) cell: Arc<Cell>,
}

impl Reader {
    pub(super) fn new(cell: Arc<Cell>) -> Self {
        Self { cell }
    }

    /// Returns the value of the counter at some instant during the call (CTR-9, CTR-10). Lock-free and without
    /// allocation. Linear in the number of threads that count this key concurrently, at most 16, and independent of the
    /// number of sub-counters.
    #[inline]
    pub fn value(&self) -> u64 {
        self.cell.value()
    }
}
