//! A hash table of [`Slot`]s, each of which keeps its position until it is removed.

use std::hash::BuildHasher as _;
use std::ops::{Index, IndexMut};

use foldhash::fast::FixedState;
use hashbrown::HashTable;

use super::slot::Slot;

/// The memory of a short counter: its slot, and its share of an index that is half full.
pub(super) const SLOT_BYTES: usize = size_of::<Slot>() + 12;

/// The number of slots that are allocated together. One vector would need its memory twice while it grows.
const PAGE_LEN: usize = 1 << 12;

#[derive(Clone, Debug)]
pub(super) struct Slots {
    hasher: FixedState,
    /// The positions of the used slots, by the hash of their path.
    index: HashTable<u32>,
    pages: Vec<Vec<Slot>>,
    free: Vec<u32>,
    heap_bytes: usize,
}

impl Slots {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            hasher: FixedState::with_seed(seed),
            index: HashTable::new(),
            pages: Vec::new(),
            free: Vec::new(),
            heap_bytes: 0,
        }
    }

    /// Returns the number of used slots.
    pub(super) fn len(&self) -> usize {
        self.index.len()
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
        self.hasher.hash_one(path)
    }

    #[inline]
    pub(super) fn find(&self, path: &str) -> Option<u32> {
        let is_match = |position: &u32| self[*position].path() == path.as_bytes();
        self.index
            .find(self.hash(path.as_bytes()), is_match)
            .copied()
    }

    /// Adds a slot for a path that has none, and returns its position.
    pub(super) fn insert(&mut self, path: &str) -> u32 {
        if self.index.len() == self.index.capacity() {
            self.rebuild_index();
        }
        let position = self.free.pop().unwrap_or_else(|| self.allocate());
        self[position] = Slot::new(path);
        self.heap_bytes += self[position].heap_bytes();
        let hash = self.hash(path.as_bytes());
        self.index.insert_unique(hash, position, has_room);
        position
    }

    fn allocate(&mut self) -> u32 {
        let position = self.positions();
        if position.is_multiple_of(PAGE_LEN) {
            self.pages.push(Vec::new());
        }
        self.pages[position / PAGE_LEN].push(Slot::default());
        u32::try_from(position).expect("fewer than 2^32 counters fit into memory")
    }

    /// Makes room in the index. Its own growth would keep the old table meanwhile, and read the slots in random order.
    fn rebuild_index(&mut self) {
        let capacity = self.len() + self.len() / 4 + 1;
        self.index = HashTable::new();
        let mut index = HashTable::with_capacity(capacity);
        for (position, slot) in self.iter() {
            index.insert_unique(self.hash(slot.path()), position, has_room);
        }
        self.index = index;
    }

    /// Frees a used slot, and returns the hash of its path.
    pub(super) fn remove(&mut self, position: u32) -> u64 {
        let slot = std::mem::take(&mut self[position]);
        let hash = self.hash(slot.path());
        let entry = self.index.find_entry(hash, |found| *found == position);
        entry.expect("a used slot is indexed").remove();
        self.free.push(position);
        self.heap_bytes -= slot.heap_bytes();
        hash
    }

    /// Makes a change that may move a slot to the heap.
    #[inline]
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
    use std::collections::VecDeque;

    use super::*;

    #[test]
    fn slots_keep_their_positions_while_others_come_and_go() {
        const KEPT: usize = PAGE_LEN + 100;
        let path = |number: usize| format!("{number:0width$}", width = number % 60);
        let mut slots = Slots::new(7);
        let mut kept = VecDeque::new();
        for number in 0..4 * KEPT {
            if kept.len() == KEPT {
                slots.remove(kept.pop_front().expect("it is full"));
                assert_eq!(slots.find(&path(number - KEPT)), None);
            }
            let position = slots.insert(&path(number));
            slots.resize(position, |slot| slot.set_staged(0));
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
}
