//! The concurrent visited set of the depth-first lookahead.
//!
//! Fingerprints are stored by node id, and a linearly probed index of 32-bit slots finds them. A slot has an id and, in
//! the bits that ids do not need yet, a part of the fingerprint. So a lookup rarely reads another state's fingerprint,
//! and the index grows in place, because the fingerprints suffice to rebuild it.

use std::ops::Range;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{PoisonError, RwLock};

use super::pages::{PAGE, Pages};
use crate::numbers::prefetch;

/// The number of node ids that a thread reserves at once.
const RESERVED: u32 = PAGE as u32;
/// The maximum load of the index, in percent.
const MAX_LOAD: usize = 85;
/// The number of fingerprints whose cache misses overlap while the index is rebuilt.
const REBUILD_BATCH: usize = 256;

/// A concurrent map from state fingerprints to node ids of the lookahead's graph.
///
/// Threads insert under the read lock. They take the write lock to reserve ids, which also makes room for them.
#[derive(Default)]
pub(super) struct Nodes(RwLock<Table>);

#[derive(Default)]
struct Table {
    /// The fingerprint of each node, or zero for an unused id.
    fingerprints: Pages<AtomicU64>,
    /// The index. A slot is zero if it is free, and otherwise has its node's id plus one in the bits of `id_mask`.
    slots: Pages<AtomicU32>,
    id_mask: u32,
    /// The number of reserved ids.
    end: u32,
}

impl Nodes {
    /// Inserts the fingerprints that are absent, and calls `found` with the index and the node id of each fingerprint,
    /// and with whether it is new. New ids come from the thread's `reserved` range.
    #[inline]
    pub(super) fn insert_all(
        &self,
        fingerprints: &[u64],
        reserved: &mut Range<u32>,
        mut found: impl FnMut(usize, u32, bool),
    ) {
        let mut first = 0;
        while first < fingerprints.len() {
            if reserved.start == reserved.end {
                let mut table = self.0.write().unwrap_or_else(PoisonError::into_inner);
                *reserved = table.reserve();
            }
            let batch = first..fingerprints.len().min(first + reserved.len());
            first = batch.end;
            let table = self.0.read().unwrap_or_else(PoisonError::into_inner);
            prefetch(
                fingerprints[batch.clone()]
                    .iter()
                    .map(|it| table.touch(*it)),
            );
            for index in batch {
                let node = table.get_or_insert(fingerprints[index].max(1), reserved.start);
                let is_new = node == reserved.start;
                reserved.start += u32::from(is_new);
                found(index, node, is_new);
            }
        }
    }

    /// Returns an exclusive upper bound of the node ids.
    pub(super) fn end(&self) -> usize {
        self.0.read().unwrap_or_else(PoisonError::into_inner).end as usize
    }
}

impl Table {
    #[inline]
    fn home(&self, fingerprint: u64) -> usize {
        ((u128::from(fingerprint) * self.slots.len() as u128) >> 64) as usize
    }

    #[inline]
    fn after(&self, position: usize) -> usize {
        if position + 1 < self.slots.len() {
            position + 1
        } else {
            0
        }
    }

    #[inline]
    fn touch(&self, fingerprint: u64) -> u32 {
        self.slots[self.home(fingerprint)].load(Ordering::Relaxed)
    }

    #[inline]
    fn slot(&self, fingerprint: u64, node: u32) -> u32 {
        fingerprint as u32 & !self.id_mask | (node + 1)
    }

    /// Returns the node id of a nonzero fingerprint, after inserting it with the id `unused` if it is absent.
    #[inline]
    fn get_or_insert(&self, fingerprint: u64, unused: u32) -> u32 {
        let own = self.slot(fingerprint, unused);
        let mut position = self.home(fingerprint);
        loop {
            let slot = &self.slots[position];
            let mut other = slot.load(Ordering::Acquire);
            if other == 0 {
                // A thread that sees the slot must also see the fingerprint.
                let stored = &self.fingerprints[unused as usize];
                stored.store(fingerprint, Ordering::Relaxed);
                match slot.compare_exchange(0, own, Ordering::Release, Ordering::Acquire) {
                    Ok(_) => return unused,
                    Err(winner) => other = winner,
                }
                stored.store(0, Ordering::Relaxed);
            }
            if (other ^ own) & !self.id_mask == 0 {
                let node = (other & self.id_mask) - 1;
                if self.fingerprints[node as usize].load(Ordering::Relaxed) == fingerprint {
                    return node;
                }
            }
            position = self.after(position);
        }
    }

    #[cold]
    fn reserve(&mut self) -> Range<u32> {
        let first = self.end;
        let end = first.checked_add(RESERVED);
        self.end = end.expect("a search in memory has fewer than 2^32 states");
        self.fingerprints.grow(self.end as usize);
        let min_slots = (self.end as usize).div_ceil(MAX_LOAD) * 100;
        if self.slots.len() < min_slots {
            self.rebuild(min_slots.next_power_of_two(), first);
        }
        first..self.end
    }

    /// Grows the index to `len` slots, and fills it with the nodes below `end`.
    fn rebuild(&mut self, len: usize, end: u32) {
        self.slots.reset();
        self.slots.grow(len);
        self.id_mask = u32::try_from(len - 1).unwrap_or(u32::MAX);
        for first in (0..end).step_by(REBUILD_BATCH) {
            let nodes = (first..end).take(REBUILD_BATCH);
            let fingerprint = |node| self.fingerprints[node as usize].load(Ordering::Relaxed);
            prefetch(nodes.clone().map(|node| self.touch(fingerprint(node))));
            for node in nodes.filter(|node| fingerprint(*node) != 0) {
                let mut position = self.home(fingerprint(node));
                while self.slots[position].load(Ordering::Relaxed) != 0 {
                    position = self.after(position);
                }
                self.slots[position].store(self.slot(fingerprint(node), node), Ordering::Relaxed);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::thread;

    use super::*;
    use crate::fingerprint::hash;

    #[test]
    fn concurrent_insertions_agree_on_ids_while_the_index_grows() {
        // Each pair has one home and one tag, so only the stored fingerprint distinguishes it.
        let pairs = (0..8 * PAGE).flat_map(|n| [hash(&n), hash(&n) ^ 1]);
        let fingerprints = Vec::from_iter(pairs.chain([0]));
        let nodes = Nodes::default();
        let insert = || {
            let mut ids = Vec::new();
            let mut new = 0;
            nodes.insert_all(&fingerprints, &mut (0..0), |_, node, is_new| {
                ids.push(node);
                new += usize::from(is_new);
            });
            (ids, new)
        };
        let (first, second) = thread::scope(|scope| {
            let other = scope.spawn(insert);
            (insert(), other.join().unwrap())
        });
        assert_eq!(first.0, second.0);
        assert_eq!(first.1 + second.1, fingerprints.len());
        assert_eq!(BTreeSet::from_iter(&first.0).len(), fingerprints.len());
        assert_eq!(insert(), (first.0, 0));
    }
}
