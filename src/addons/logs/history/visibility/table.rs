//! Vectors with indices of 32 bits, which halve the memory of a long history's references.

use std::ops::{Deref, DerefMut, Index, IndexMut};

/// A vector that is indexed by `u32`.
#[derive(Clone)]
pub(super) struct Table<T>(pub(super) Vec<T>);

impl<T: Clone> Table<T> {
    pub(super) fn filled(value: T, len: usize) -> Self {
        Table(vec![value; len])
    }
}

impl<T> Index<u32> for Table<T> {
    type Output = T;

    fn index(&self, index: u32) -> &T {
        &self.0[index as usize]
    }
}

impl<T> IndexMut<u32> for Table<T> {
    fn index_mut(&mut self, index: u32) -> &mut T {
        &mut self.0[index as usize]
    }
}

impl<T> Deref for Table<T> {
    type Target = Vec<T>;

    fn deref(&self) -> &Vec<T> {
        &self.0
    }
}

impl<T> DerefMut for Table<T> {
    fn deref_mut(&mut self) -> &mut Vec<T> {
        &mut self.0
    }
}

/// Converts a length or an index. The 2^32 items of a table that overflows would take tens of gigabytes.
pub(super) fn narrow(index: usize) -> u32 {
    u32::try_from(index).expect("the index fits into 32 bits")
}

/// The base-2 logarithm of the number of items in a chunk of an [`Arena`].
const CHUNK_BITS: u32 = 16;
const CHUNK: usize = 1 << CHUNK_BITS;

/// A stack of runs of items. Unlike a vector, it never needs room for a second copy in order to grow.
pub(super) struct Arena<T> {
    /// The items, in chunks of at most [`CHUNK`]. A run lies within one chunk.
    chunks: Vec<Vec<T>>,
}

impl<T: Copy> Arena<T> {
    pub(super) fn new() -> Self {
        Arena {
            chunks: vec![Vec::new()],
        }
    }

    /// Returns an index that is greater than those of all items.
    pub(super) fn end(&self) -> u32 {
        let last = self.chunks.len() - 1;
        narrow(last * CHUNK + self.chunks[last].len())
    }

    /// Adds a run, and returns the index of its first item. Runs of one item have consecutive indices.
    pub(super) fn push(&mut self, run: &[T]) -> u32 {
        if self.chunks[self.chunks.len() - 1].len() + run.len() > CHUNK {
            self.chunks.push(Vec::with_capacity(CHUNK));
        }
        let index = self.end();
        self.chunks[(index >> CHUNK_BITS) as usize].extend_from_slice(run);
        index
    }

    /// Returns the items from an index to the end of its chunk.
    pub(super) fn tail(&self, index: u32) -> &[T] {
        &self.chunks[(index >> CHUNK_BITS) as usize][index as usize % CHUNK..]
    }

    pub(super) fn tail_mut(&mut self, index: u32) -> &mut [T] {
        &mut self.chunks[(index >> CHUNK_BITS) as usize][index as usize % CHUNK..]
    }

    /// Removes the runs that were added since [`Arena::end`] returned `end`.
    pub(super) fn truncate(&mut self, end: u32) {
        let count = (end as usize).div_ceil(CHUNK).max(1);
        self.chunks.truncate(count);
        self.chunks[count - 1].truncate(end as usize - (count - 1) * CHUNK);
    }
}
