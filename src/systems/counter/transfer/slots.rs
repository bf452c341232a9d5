//! A hash table of [`Slot`]s, each of which keeps its position until it is removed.

use std::hash::{self, Hasher};
use std::ops::{Index, IndexMut, Range};

use hashbrown::HashTable;

use super::slot::Slot;
use crate::path::{self, KeyHasher};

/// The memory of a short counter: its slot, and its share of an index that is half full.
pub(super) const SLOT_BYTES: usize = size_of::<Slot>() + 12;

/// The number of slots that are allocated together. One vector would need its memory twice while it grows. Smaller
/// pages would cost up to a quarter more, because the allocator rounds an aligned block up.
const PAGE_LEN: usize = 1 << 16;

#[derive(Clone, Debug)]
pub(super) struct Slots {
    hasher: KeyHasher,
    /// The positions of the used slots, by the hash of their path.
    index: HashTable<u32>,
    /// The previous index, which still has the positions in `unmigrated`. It is empty once there are none.
    old_index: HashTable<u32>,
    unmigrated: Range<u32>,
    /// The number of positions that each insertion moves to a new index.
    migrated_together: usize,
    len: usize,
    pages: Vec<Vec<Slot>>,
    free: Vec<u32>,
    heap_bytes: usize,
}

impl Slots {
    pub(super) fn new(seed: u128, migrated_together: usize) -> Self {
        Self {
            hasher: KeyHasher::new(seed),
            index: HashTable::new(),
            old_index: HashTable::new(),
            unmigrated: 0..0,
            migrated_together,
            len: 0,
            pages: Vec::new(),
            free: Vec::new(),
            heap_bytes: 0,
        }
    }

    /// Returns the number of used slots.
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Returns the number of positions, used or free.
    pub(super) fn positions(&self) -> usize {
        self.len() + self.free.len()
    }

    /// Returns the memory of long keys and numbers.
    pub(super) fn heap_bytes(&self) -> usize {
        self.heap_bytes
    }

    /// Returns the used slots with their positions.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u32, &Slot)> {
        let slots = (0..).zip(self.pages.iter().flatten());
        slots.filter(|(_, slot)| !slot.is_free())
    }

    #[inline]
    pub(super) fn hash(&self, path: &[u8]) -> u64 {
        self.hasher.hash(path)
    }

    #[inline(always)]
    pub(super) fn find(&self, path: &str) -> Option<u32> {
        self.find_hashed(self.hash(path.as_bytes()), path)
    }

    #[inline(always)]
    pub(super) fn find_hashed(&self, hash: u64, path: &str) -> Option<u32> {
        // The first candidate is nearly always right. The index would call a comparison instead of inlining it.
        match self.index.find(hash, |_| true) {
            Some(&first) if path::is_same(self[first].path(), path.as_bytes()) => Some(first),
            _ => self.search(hash, path),
        }
    }

    // Not inlined, so that the lookup of a cached counter stays small.
    #[cold]
    #[inline(never)]
    fn search(&self, hash: u64, path: &str) -> Option<u32> {
        let is_match = |position: &u32| self[*position].path() == path.as_bytes();
        let found = self.index.find(hash, is_match);
        found
            .or_else(|| self.old_index.find(hash, is_match))
            .copied()
    }

    /// Adds a slot for a path that has none, and returns its position.
    pub(super) fn insert(&mut self, path: &str) -> u32 {
        if self.index.len() == self.index.capacity() {
            self.begin_migration();
        }
        if !self.unmigrated.is_empty() {
            self.migrate();
        }
        let position = self.free.pop().unwrap_or_else(|| self.allocate());
        self.len += 1;
        self[position] = Slot::new(path);
        self.heap_bytes += self[position].heap_bytes();
        let hash = self.hash(path.as_bytes());
        self.index.insert_unique(hash, position, has_room);
        position
    }

    fn allocate(&mut self) -> u32 {
        let position = self.positions();
        if position.is_multiple_of(PAGE_LEN) {
            // The first page grows with its slots, so that a small cache stays small.
            self.pages.push(Vec::with_capacity(position.min(PAGE_LEN)));
        }
        self.pages[position / PAGE_LEN].push(Slot::default());
        u32::try_from(position).expect("fewer than 2^32 counters fit into memory")
    }

    /// Replaces a full index. Its own growth would move all positions at once, and read the slots in random order.
    fn begin_migration(&mut self) {
        // The new index must not fill up before the migration has ended.
        let spare = (self.len / 4).max(self.positions() / self.migrated_together) + 1;
        let index = HashTable::with_capacity(self.len + spare);
        self.old_index = std::mem::replace(&mut self.index, index);
        self.unmigrated = 0..self.positions() as u32;
    }

    fn migrate(&mut self) {
        for position in self.unmigrated.clone().take(self.migrated_together) {
            self.unmigrated.start += 1;
            if self[position].is_free() {
                continue;
            }
            let hash = self.hash(self[position].path());
            // A slot that was reused during the migration is already in the new index.
            if self.index.find(hash, |found| *found == position).is_none() {
                self.index.insert_unique(hash, position, has_room);
            }
        }
        if self.unmigrated.is_empty() {
            self.old_index = HashTable::new();
        }
    }

    /// Frees a used slot, and returns the hash of its path.
    pub(super) fn remove(&mut self, position: u32) -> u64 {
        let slot = std::mem::take(&mut self[position]);
        let hash = self.hash(slot.path());
        for index in [&mut self.index, &mut self.old_index] {
            if let Ok(entry) = index.find_entry(hash, |found| *found == position) {
                entry.remove();
            }
        }
        self.len -= 1;
        self.free.push(position);
        self.heap_bytes -= slot.heap_bytes();
        hash
    }

    /// Makes a change that may move a slot to the heap.
    #[inline(always)]
    pub(super) fn resize(&mut self, position: u32, change: impl FnOnce(&mut Slot)) {
        let slot = &mut self[position];
        let before = slot.heap_bytes();
        change(slot);
        let added = slot.heap_bytes() - before;
        self.heap_bytes += added;
    }
}

/// Stands for the function with which an index would hash its entries if it had to grow.
fn has_room(_: &u32) -> u64 {
    unreachable!("the index has room")
}

/// Omits the hasher and the indexes, which only find the slots.
impl hash::Hash for Slots {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self {
            hasher: _,
            index: _,
            old_index: _,
            unmigrated,
            migrated_together: _,
            len,
            pages,
            free,
            heap_bytes,
        } = self;
        (unmigrated, len, pages, free, heap_bytes).hash(state);
    }
}

impl Index<u32> for Slots {
    type Output = Slot;

    #[inline]
    fn index(&self, position: u32) -> &Slot {
        &self.pages[position as usize / PAGE_LEN][position as usize % PAGE_LEN]
    }
}

impl IndexMut<u32> for Slots {
    #[inline]
    fn index_mut(&mut self, position: u32) -> &mut Slot {
        &mut self.pages[position as usize / PAGE_LEN][position as usize % PAGE_LEN]
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeSet, VecDeque};

    use super::*;

    const MIGRATED_TOGETHER: usize = 32;

    #[test]
    fn slots_keep_their_positions_while_others_come_and_go() {
        const KEPT: usize = PAGE_LEN + 100;
        let path = |number: usize| format!("{number:0width$}", width = number % 60);
        let mut slots = Slots::new(7, MIGRATED_TOGETHER);
        let mut kept = VecDeque::new();
        for number in 0..4 * KEPT {
            if kept.len() == KEPT {
                slots.remove(kept.pop_front().expect("it is full"));
                assert_eq!(slots.find(&path(number - KEPT)), None);
            }
            let position = slots.insert(&path(number));
            slots.resize(position, |slot| {
                slot.replace_other(crate::Direction::Incr, 0, u64::MAX)
            });
            kept.push_back(position);
        }
        assert_eq!([slots.len(), slots.positions()], [KEPT; 2]);
        assert!(slots.index.capacity() < 2 * KEPT);
        for (number, position) in (3 * KEPT..).zip(kept) {
            assert_eq!(slots.find(&path(number)), Some(position));
        }
        let heap_bytes: usize = slots.iter().map(|(_, slot)| slot.heap_bytes()).sum();
        assert!(heap_bytes > 0 && heap_bytes == slots.heap_bytes());
    }

    /// Each word is a factor of some multiplication, which is 0 if the word equals the secret that it is mixed with.
    #[test]
    fn public_constants_of_foldhash_make_no_keys_collide() {
        const CONSTANTS: [u64; 2] = [0xc0ac_29b7_c97c_50dd, 0x3f84_d5b5_b547_0917];
        for (seed, constant, words) in (0..3).flat_map(|seed| {
            CONSTANTS
                .into_iter()
                .flat_map(move |constant| [2, 4, 16, 40].map(|words| (seed, constant, words)))
        }) {
            let slots = Slots::new(seed, MIGRATED_TOGETHER);
            let hashes = (0..1000).map(|number| {
                let mut key = vec![constant.to_ne_bytes(); words];
                key[0] = u64::to_ne_bytes(number);
                slots.hash(key.as_flattened())
            });
            // A table takes the position from the low bits.
            let positions = BTreeSet::from_iter(hashes.map(|hash| hash % 1024));
            assert!(
                positions.len() > 300,
                "{seed} {constant:x} {words}: {}",
                positions.len()
            );
        }
    }

    #[test]
    fn slots_are_found_removed_and_reused_during_a_migration() {
        let mut slots = Slots::new(7, MIGRATED_TOGETHER);
        let mut paths = Vec::new();
        while slots.unmigrated.len() < 10 * MIGRATED_TOGETHER {
            paths.push(paths.len().to_string());
            slots.insert(&paths[paths.len() - 1]);
        }
        for step in 0..20 {
            let position = step * 101 % paths.len();
            slots.remove(position as u32);
            assert_eq!(slots.find(&paths[position]), None);
            paths[position].push('x');
            slots.insert(&paths[position]);
            for (position, path) in (0..).zip(&paths) {
                assert_eq!(slots.find(path), Some(position));
            }
        }
        assert_eq!(
            [slots.index.len(), slots.old_index.capacity()],
            [paths.len(), 0]
        );
    }
}
