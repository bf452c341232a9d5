//! The blocked form of an interval set: sorted ranges in short blocks, with an index of the blocks' starts. A change
//! shifts only one block, unless it splits or joins blocks.

use super::list::{self, Range};

/// The maximum number of ranges in a flat set, and in a block of a set with few blocks.
pub(super) const CAPACITY: usize = 64;

/// The maximum combined number of ranges at which two adjacent blocks are joined.
pub(super) const JOINED: usize = CAPACITY / 2;

/// The number of ranges per block when building from sorted input. The rest is spare capacity.
pub(super) const FILL: usize = CAPACITY / 4 * 3;

/// Sorted ranges in nonempty blocks.
#[derive(Clone)]
pub(super) struct Blocks {
    /// The start of each block's first range.
    firsts: Vec<u64>,
    blocks: Vec<Vec<Range>>,
    /// The number of ranges.
    count: usize,
    /// The number of ranges beyond which [`Self::has_grown`] next returns true.
    grown: usize,
}

impl Blocks {
    /// Indexes nonempty blocks of sorted ranges.
    pub(super) fn of(blocks: Vec<Vec<Range>>) -> Self {
        let count = blocks.iter().map(Vec::len).sum();
        Self {
            firsts: blocks.iter().map(|block| block[0].0).collect(),
            blocks,
            count,
            grown: count + count / 4,
        }
    }

    /// Returns the ranges of each block.
    #[inline]
    pub(super) fn slices(&self) -> &[Vec<Range>] {
        &self.blocks
    }

    /// Returns the number of ranges.
    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Returns whether the ranges have grown by more than a quarter since creation or the last true result. This
    /// amortizes the caller's change of the form.
    pub(super) fn has_grown(&mut self) -> bool {
        let has_grown = self.count > self.grown;
        if has_grown {
            self.grown = self.count + self.count / 4;
        }
        has_grown
    }

    /// Returns the index of the block in which `number` belongs. O(log n).
    #[inline]
    pub(super) fn find(&self, number: u64) -> usize {
        let started = self.firsts.partition_point(|first| *first <= number);
        started.saturating_sub(1)
    }

    /// Returns whether some range contains `number`.
    #[inline]
    pub(super) fn contains(&self, number: u64) -> bool {
        list::contains(&self.blocks[self.find(number)], number)
    }

    /// Returns the first gap at or above `from`, like [`list::gap`].
    pub(super) fn gap(&self, from: u64) -> Option<(u64, Option<u64>)> {
        let at = self.find(from);
        let next = || self.firsts.get(at + 1).copied();
        list::gap(&self.blocks[at], from, next)
    }

    /// Adds `from..=to`, and returns how many numbers are new, modulo 2^64.
    pub(super) fn add(&mut self, from: u64, to: u64) -> u64 {
        let last = self.blocks.len() - 1;
        // Ranges often arrive in ascending order, and then need no search.
        let is_last = from >= self.firsts[last];
        let at = if is_last { last } else { self.find(from) };
        let touched = to.saturating_add(1);
        if at == last || touched < self.firsts[at + 1] {
            return self.edit(at, |block| list::add(block, from, to));
        }
        // The range touches later blocks. Their touched ranges move into it, so that only one block has to change.
        let block = &self.blocks[self.find(touched)];
        let to = to.max(block[list::started(block, touched) - 1].1);
        let moved = self.remove(self.firsts[at + 1], to);
        self.add(from, to).wrapping_sub(moved)
    }

    /// Removes `from..=to`, and returns how many numbers that were, modulo 2^64. No block may be left afterwards.
    pub(super) fn remove(&mut self, from: u64, to: u64) -> u64 {
        let at = self.find(from);
        let mut removed = 0_u64;
        if self.firsts.get(at + 1).is_some_and(|first| *first <= to) {
            let covered = at + 1..self.find(to);
            self.firsts.drain(covered.clone());
            for block in self.blocks.drain(covered) {
                self.count -= block.len();
                removed = removed.wrapping_add(list::total(&block));
            }
            // The later block goes first, because an edit can renumber the blocks after it.
            removed =
                removed.wrapping_add(self.edit(at + 1, |block| list::remove(block, from, to)));
        }
        removed.wrapping_add(self.edit(at, |block| list::remove(block, from, to)))
    }

    /// Applies `change` to one block, and then restores the index and the sizes of the blocks.
    #[inline]
    fn edit(&mut self, at: usize, change: impl FnOnce(&mut Vec<Range>) -> u64) -> u64 {
        let block = &mut self.blocks[at];
        self.count -= block.len();
        let changed = change(block);
        let length = block.len();
        self.count += length;
        match block.first() {
            Some(first) => self.firsts[at] = first.0,
            None => _ = self.take_block(at),
        }
        if length > self.capacity() {
            self.split(at);
        } else if length <= JOINED {
            self.join(at + 1);
            self.join(at);
        }
        changed
    }

    /// Returns the number of ranges beyond which a block is split. It grows with the index, which each split shifts.
    fn capacity(&self) -> usize {
        CAPACITY.max(self.blocks.len() / CAPACITY)
    }

    /// Splits a block in half. The last block gives up only its last range, since appends are likely.
    fn split(&mut self, at: usize) {
        let mut behind = Vec::with_capacity(self.capacity() + 1);
        let is_last = at + 1 == self.blocks.len();
        let block = &mut self.blocks[at];
        let kept = if is_last {
            block.len() - 1
        } else {
            block.len() / 2
        };
        behind.extend(block.drain(kept..));
        self.firsts.insert(at + 1, behind[0].0);
        self.blocks.insert(at + 1, behind);
    }

    /// Appends a block to the one before it, if both exist and have few ranges together.
    #[inline]
    fn join(&mut self, at: usize) {
        if (1..self.blocks.len()).contains(&at)
            && self.blocks[at - 1].len() + self.blocks[at].len() <= JOINED
        {
            let block = self.take_block(at);
            self.blocks[at - 1].extend(block);
        }
    }

    fn take_block(&mut self, at: usize) -> Vec<Range> {
        self.firsts.remove(at);
        self.blocks.remove(at)
    }

    /// Checks the index, and the sizes of the blocks of a set that has few.
    #[cfg(test)]
    pub(super) fn is_balanced(&self) -> bool {
        let sizes = Vec::from_iter(self.blocks.iter().map(Vec::len));
        let firsts = self.blocks.iter().map(|block| &block[0].0);
        firsts.eq(&self.firsts)
            && sizes.windows(2).all(|pair| pair[0] + pair[1] > JOINED)
            && sizes.iter().all(|size| *size <= CAPACITY)
    }
}
