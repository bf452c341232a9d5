//! Finds the few recent sub-counters among the many of a writer.

use std::ops::Range;

/// The number of positions in a block, and that of blocks in a section.
const BLOCK: usize = 16;
const SECTION: usize = 256;

/// The greatest priority in each block of a writer's positions, and in each section of blocks.
///
/// A list in the order of the priorities would find them too, but each increment would have to move its sub-counter there.
#[derive(Clone, Default)]
pub(super) struct Maxima {
    blocks: Vec<u64>,
    sections: Vec<u64>,
}

impl Maxima {
    /// Records the new priority of a position.
    #[inline(always)]
    pub(super) fn raise(&mut self, position: u32, priority: u64) {
        let block = position as usize / BLOCK;
        let maxima = (
            self.blocks.get_mut(block),
            self.sections.get_mut(block / SECTION),
        );
        let (Some(of_block), Some(of_section)) = maxima else {
            return self.grow(position, priority);
        };
        *of_block = priority.max(*of_block);
        *of_section = priority.max(*of_section);
    }

    #[cold]
    #[inline(never)]
    fn grow(&mut self, position: u32, priority: u64) {
        let block = position as usize / BLOCK;
        self.blocks.resize(block + 1, 0);
        self.sections.resize(block / SECTION + 1, 0);
        self.raise(position, priority);
    }

    /// Returns the blocks whose greatest priority is wanted. The last may extend beyond the positions in use.
    pub(super) fn blocks(
        &self,
        is_wanted: impl Fn(u64) -> bool + Copy,
    ) -> impl Iterator<Item = Range<usize>> {
        let sections = self.sections.iter().zip(self.blocks.chunks(SECTION));
        sections
            .enumerate()
            .filter(move |(_, (maximum, _))| is_wanted(**maximum))
            .flat_map(|(section, (_, blocks))| (section * SECTION..).zip(blocks))
            .filter(move |(_, maximum)| is_wanted(**maximum))
            .map(|(block, _)| block * BLOCK..(block + 1) * BLOCK)
    }
}
