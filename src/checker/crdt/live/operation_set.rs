//! Sets of operations, for executions of any length.

/// A bit set of operations, which are numbered in the order in which they are applied. It has no trailing zero word.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct OperationSet(Vec<u64>);

impl OperationSet {
    pub(super) fn words(&self) -> &[u64] {
        &self.0
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn contains(&self, operation: usize) -> bool {
        crate::crdt::spec::contains(&self.0, operation)
    }

    pub(super) fn insert(&mut self, operation: usize) {
        self.0.resize(self.0.len().max(operation / 64 + 1), 0);
        self.0[operation / 64] |= 1 << (operation % 64);
    }

    pub(super) fn union_with(&mut self, other: &Self) {
        self.0.resize(self.0.len().max(other.0.len()), 0);
        for (word, other) in self.0.iter_mut().zip(&other.0) {
            *word |= other;
        }
    }

    pub(super) fn is_subset(&self, other: &Self) -> bool {
        let mut pairs = self.0.iter().zip(&other.0).rev();
        self.0.len() <= other.0.len() && pairs.all(|(word, other)| word & !other == 0)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = usize> {
        (0..64 * self.0.len()).filter(|operation| self.contains(*operation))
    }
}
