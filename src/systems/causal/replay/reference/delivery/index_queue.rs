//! A priority queue of slot indices.

use std::iter;

/// The number of bits in a word.
const WIDTH: usize = 64;

/// A set of indices, stored as a hierarchical bitmap. A leaf bit marks an index; an inner bit marks a nonempty subtree.
/// While indices are small, the root is the only leaf.
#[derive(Clone, Debug)]
pub(super) struct IndexQueue {
    root: u64,
    /// The bitmap levels below the root word, ending with the leaves.
    levels: Vec<Vec<u64>>,
}

impl IndexQueue {
    /// Creates an empty set without allocating.
    pub(super) const fn new() -> Self {
        Self {
            root: 0,
            levels: Vec::new(),
        }
    }

    #[inline]
    pub(super) const fn is_empty(&self) -> bool {
        self.root == 0
    }

    /// Inserts an index. O(log n).
    #[inline]
    pub(super) fn insert(&mut self, place: usize) {
        if place < WIDTH && self.levels.is_empty() {
            self.root |= 1 << place;
        } else {
            self.insert_below(place);
        }
    }

    fn insert_below(&mut self, mut place: usize) {
        while place >> (WIDTH.ilog2() as usize * (self.levels.len() + 1)) > 0 {
            self.levels.insert(0, vec![self.root]);
            self.root = (self.root != 0).into();
        }
        for level in self.levels.iter_mut().rev() {
            let bit = 1 << (place % WIDTH);
            place /= WIDTH;
            if level.len() <= place {
                level.resize(place + 1, 0);
            }
            level[place] |= bit;
        }
        self.root |= 1 << place;
    }

    /// Removes and returns the smallest index. O(log n).
    #[inline]
    pub(super) fn pop(&mut self) -> Option<usize> {
        if self.root == 0 {
            return None;
        }
        let place = self.root.trailing_zeros() as usize;
        if self.levels.is_empty() {
            self.root &= self.root - 1;
            return Some(place);
        }
        Some(self.pop_below(place))
    }

    fn pop_below(&mut self, mut place: usize) -> usize {
        for level in &self.levels {
            place = place * WIDTH + level[place].trailing_zeros() as usize;
        }
        let mut emptied = place;
        for level in self.levels.iter_mut().rev() {
            let word = &mut level[emptied / WIDTH];
            *word &= *word - 1;
            if *word != 0 {
                return place;
            }
            emptied /= WIDTH;
        }
        self.root &= self.root - 1;
        place
    }

    /// Removes all indices in ascending order.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = usize> {
        iter::from_fn(|| self.pop())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::IndexQueue;

    proptest! {
        #[test]
        fn index_queue_pops_in_ascending_order(
            ops in prop::collection::vec(prop::option::weighted(0.6, 0..300_000_usize), 0..200),
            bits in 1..19_u32,
        ) {
            let (mut agenda, mut expected) = (IndexQueue::new(), BTreeSet::new());
            for op in ops {
                if let Some(place) = op {
                    agenda.insert(place % (1 << bits));
                    expected.insert(place % (1 << bits));
                } else {
                    prop_assert_eq!(agenda.pop(), expected.pop_first());
                }
                prop_assert_eq!(agenda.is_empty(), expected.is_empty());
            }
            prop_assert!(agenda.drain().eq(expected));
        }
    }
}
