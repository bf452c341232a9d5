//! The blocked form of an interval set: sorted ranges in short blocks, with an index of the blocks' starts. An
//! insertion shifts only one block.

use std::mem;

use super::list::{self, Range};

/// The maximum number of ranges in a block.
pub(super) const CAPACITY: usize = 64;

/// The maximum combined number of ranges at which two adjacent blocks are merged.
const JOINED: usize = CAPACITY / 2;

/// The number of ranges per block when building from sorted input. The rest is spare capacity.
pub(super) const FILL: usize = CAPACITY / 4 * 3;

/// Sorted ranges in one or more nonempty blocks.
#[derive(Clone)]
pub(super) struct Blocks {
    /// The start of each block's first range.
    firsts: Vec<u64>,
    blocks: Vec<Vec<Range>>,
    /// The block count at which [`Self::has_grown`] next returns true.
    grown: usize,
}

impl Blocks {
    /// Splits a list of ranges into blocks, without normalizing it.
    pub(super) fn cut(ranges: &[Range]) -> Self {
        Self::of(ranges.chunks(FILL).map(<[_]>::to_vec).collect())
    }

    /// Indexes nonempty blocks of sorted ranges.
    pub(super) fn of(blocks: Vec<Vec<Range>>) -> Self {
        Self {
            firsts: blocks.iter().map(|block| block[0].0).collect(),
            grown: blocks.len() + 1,
            blocks,
        }
    }

    /// Returns the ranges of each block.
    pub(super) fn slices(&self) -> &[Vec<Range>] {
        &self.blocks
    }

    /// Returns the last range of the last block.
    pub(super) fn last(&self) -> Option<&Range> {
        self.blocks.last()?.last()
    }

    /// Checks the invariants of the blocks and their index.
    #[cfg(test)]
    pub(super) fn held(&self) -> Result<(), String> {
        let firsts: Vec<u64> = self.blocks.iter().map(|block| block[0].0).collect();
        let sizes: Vec<usize> = self.blocks.iter().map(Vec::len).collect();
        let is_sparse = sizes.windows(2).any(|pair| pair[0] + pair[1] <= JOINED);
        let is_full = sizes.iter().any(|size| *size > CAPACITY);
        if firsts != self.firsts || sizes.len() < 2 || is_sparse || is_full {
            return Err(format!("{sizes:?} under {:?}", self.firsts));
        }
        Ok(())
    }

    /// Returns whether the block count has grown by more than a quarter since creation or the last true result. This
    /// amortizes the caller's scan of all blocks.
    pub(super) fn has_grown(&mut self) -> bool {
        let has_grown = self.blocks.len() >= self.grown;
        if has_grown {
            self.grown = self.blocks.len() + self.blocks.len() / 4 + 1;
        }
        has_grown
    }

    /// Takes the ranges out of the only block, or returns `None` if there are several blocks.
    pub(super) fn single(&mut self) -> Option<Vec<Range>> {
        match &mut self.blocks[..] {
            [single] => Some(mem::take(single)),
            _ => None,
        }
    }

    /// Returns the index of the block in which `number` belongs. O(log n).
    fn find(&self, number: u64) -> usize {
        let started = self.firsts.partition_point(|first| *first <= number);
        started.saturating_sub(1)
    }

    /// Returns whether some range contains `number`.
    pub(super) fn contains(&self, number: u64) -> bool {
        list::contains(&self.blocks[self.find(number)], number)
    }

    /// Returns the first gap at or above `from`, like [`list::gap`].
    pub(super) fn gap(&self, from: u64) -> Option<(u64, Option<u64>)> {
        let at = self.find(from);
        let next = || self.firsts.get(at + 1).copied();
        list::gap(&self.blocks[at], from, next)
    }

    /// Adds `from..=to`. Amortized O(log n), plus a shift within a block, and one of the index if a block is split or
    /// merged.
    pub(super) fn add(&mut self, from: u64, mut to: u64) {
        let at = self.find(from);
        let mut shrank = false;
        let touched = to.saturating_add(1);
        if self
            .firsts
            .get(at + 1)
            .is_some_and(|first| *first <= touched)
        {
            to = self.swallow(at + 1, to);
            shrank = true;
        }
        let block = &mut self.blocks[at];
        let before = block.len();
        list::add(block, from, to);
        shrank |= block.len() < before;
        self.firsts[at] = block[0].0;
        if block.len() > CAPACITY {
            self.split_block(at);
        } else if shrank {
            self.join_around(at);
        }
    }

    /// Removes the ranges that start at or before `to + 1` from block `start` onwards. Returns the maximum of their
    /// ends and `to`.
    fn swallow(&mut self, start: usize, to: u64) -> u64 {
        let touched = to.saturating_add(1);
        let behind = self.firsts[start..].partition_point(|first| *first <= touched);
        let last = start + behind - 1;
        let block = &mut self.blocks[last];
        let gone = list::started(block, touched);
        let end = block[gone - 1].1;
        block.drain(..gone);
        let kept = match block.first() {
            Some(first) => {
                self.firsts[last] = first.0;
                last
            }
            None => last + 1,
        };
        self.firsts.drain(start..kept);
        self.blocks.drain(start..kept);
        to.max(end)
    }

    /// Splits a block in half. The last block gives up only its last range, since appends are likely.
    fn split_block(&mut self, at: usize) {
        let is_last = at + 1 == self.blocks.len();
        let block = &mut self.blocks[at];
        let half = if is_last { CAPACITY } else { block.len() / 2 };
        let mut behind = Vec::with_capacity(CAPACITY + 1);
        behind.extend(block.drain(half..));
        self.firsts.insert(at + 1, behind[0].0);
        self.blocks.insert(at + 1, behind);
    }

    /// Merges the shrunken block `at` and its successor with their neighbours, where a pair has few enough ranges.
    fn join_around(&mut self, at: usize) {
        for first in [at + 1, at, at.wrapping_sub(1)] {
            let Some([left, right]) = self
                .blocks
                .get_mut(first..)
                .and_then(<[_]>::first_chunk_mut)
            else {
                continue;
            };
            if left.len() + right.len() <= JOINED {
                left.append(right);
                self.blocks.remove(first + 1);
                self.firsts.remove(first + 1);
            }
        }
    }
}
