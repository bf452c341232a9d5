//! Sets of operations, for executions of any length.

use std::cell::OnceCell;
use std::rc::Rc;

use crate::crdt::spec::contains;

const BLOCK_WORDS: usize = 32;
const BLOCK_BITS: usize = 64 * BLOCK_WORDS;

/// A bit set of operations, which are numbered in the order in which they are applied.
///
/// Every message and reading has such sets, so copies share their blocks. Invariant: no block ends with a zero word,
/// and the last block is not empty.
#[derive(Default)]
pub(super) struct OperationSet {
    blocks: Vec<Rc<Vec<u64>>>,
    /// The words of several blocks, once they were needed in one piece.
    words: OnceCell<Vec<u64>>,
}

impl OperationSet {
    pub(super) fn words(&self) -> &[u64] {
        if let [block] = &self.blocks[..] {
            return block;
        }
        self.words.get_or_init(|| {
            let mut words = Vec::new();
            for (index, block) in self.blocks.iter().enumerate() {
                words.resize(index * BLOCK_WORDS, 0);
                words.extend_from_slice(block);
            }
            words
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    pub(super) fn contains(&self, operation: usize) -> bool {
        let block = self.blocks.get(operation / BLOCK_BITS);
        block.is_some_and(|block| contains(block, operation % BLOCK_BITS))
    }

    /// Returns the blocks for a change, after adding empty ones up to this number.
    fn blocks_mut(&mut self, count: usize) -> &mut [Rc<Vec<u64>>] {
        self.words.take();
        if self.blocks.len() < count {
            self.blocks.resize(count, Rc::default());
        }
        &mut self.blocks
    }

    pub(super) fn insert(&mut self, operation: usize) {
        let index = operation / BLOCK_BITS;
        let bit = operation % BLOCK_BITS;
        let block = Rc::make_mut(&mut self.blocks_mut(index + 1)[index]);
        block.resize(block.len().max(bit / 64 + 1), 0);
        block[bit / 64] |= 1 << (bit % 64);
    }

    pub(super) fn union_with(&mut self, other: &Self) {
        let blocks = self.blocks_mut(other.blocks.len());
        for (block, other) in blocks.iter_mut().zip(&other.blocks) {
            if is_subset(block, other) {
                block.clone_from(other);
            } else if !is_subset(other, block) {
                let block = Rc::make_mut(block);
                block.resize(block.len().max(other.len()), 0);
                for (word, other) in block.iter_mut().zip(other.iter()) {
                    *word |= other;
                }
            }
        }
    }

    pub(super) fn is_subset(&self, other: &Self) -> bool {
        let mut pairs = self.blocks.iter().zip(&other.blocks).rev();
        self.blocks.len() <= other.blocks.len() && pairs.all(|(one, other)| is_subset(one, other))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = usize> {
        let blocks = self.blocks.iter().enumerate();
        blocks.flat_map(|(index, block)| {
            let bits = (0..64 * block.len()).filter(|bit| contains(block, *bit));
            bits.map(move |bit| index * BLOCK_BITS + bit)
        })
    }
}

fn is_subset(one: &Rc<Vec<u64>>, other: &Rc<Vec<u64>>) -> bool {
    let mut pairs = one.iter().zip(other.iter()).rev();
    Rc::ptr_eq(one, other)
        || one.len() <= other.len() && pairs.all(|(word, other)| word & !other == 0)
}

impl Clone for OperationSet {
    fn clone(&self) -> Self {
        OperationSet {
            blocks: self.blocks.clone(),
            words: OnceCell::new(),
        }
    }
}

impl PartialEq for OperationSet {
    /// Starts with the newest operations, in which sets most often differ.
    fn eq(&self, other: &Self) -> bool {
        self.blocks.iter().rev().eq(other.blocks.iter().rev())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rand::{RngExt as _, SeedableRng as _};

    use super::*;
    use concord_search::simulator::Random;

    #[test]
    fn operation_sets_agree_with_ordered_sets() {
        let seed = 1;
        println!("seed {seed}");
        let mut random = Random::seed_from_u64(seed);
        let mut sets = vec![(OperationSet::default(), BTreeSet::new()); 4];
        for _ in 0..1_000 {
            let (other, expected_other) = sets[random.random_range(0..4)].clone();
            let (set, expected) = &mut sets[random.random_range(0..4)];
            match random.random_range(0..8) {
                0 => (*set, *expected) = Default::default(),
                1..=3 => {
                    set.union_with(&other);
                    expected.extend(&expected_other);
                }
                _ => {
                    let operation = random.random_range(0..3 * BLOCK_BITS);
                    set.insert(operation);
                    expected.insert(operation);
                }
            }
            assert_eq!(BTreeSet::from_iter(set.iter()), *expected);
            assert_eq!(*set == other, *expected == expected_other);
            assert_eq!(set.is_subset(&other), expected.is_subset(&expected_other));
            for operation in &expected_other {
                assert_eq!(set.contains(*operation), expected.contains(operation));
                assert_eq!(
                    contains(set.words(), *operation),
                    expected.contains(operation)
                );
            }
        }
    }
}
