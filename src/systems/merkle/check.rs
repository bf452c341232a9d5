//! Whole-replica invariants of the store.

use concord_base::map::SortedSet;

use super::block::{Disk, Ids};

impl<I: Ids> Disk<I> {
    /// Returns whether every processed block is a head or an ancestor of a head (CTR-S12). O(blocks).
    pub fn heads_cover_processed(&self) -> bool {
        let covered = self.ancestry();
        self.processed.keys().all(|block| covered.contains(block))
    }

    /// Returns the addresses of the heads and of their ancestors. O(blocks).
    fn ancestry(&self) -> SortedSet<I::Address> {
        let mut covered = SortedSet::new();
        let mut todo: Vec<I::Address> = self.heads.keys().copied().collect();
        while let Some(address) = todo.pop() {
            if covered.insert(address, ()).is_none()
                && let Some(block) = self.blocks.get(&address)
            {
                todo.extend(&block.parents);
            }
        }
        covered
    }

    /// Returns whether every parent of a processed block is processed. O(blocks).
    pub fn processed_is_closed(&self) -> bool {
        self.processed.keys().all(|address| {
            let block = self.blocks.get(address);
            block.is_some_and(|block| {
                let mut parents = block.parents.iter();
                parents.all(|parent| self.processed.contains(parent))
            })
        })
    }
}
