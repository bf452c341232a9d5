//! One sub-counter, and the list of those of one writer.

use std::sync::OnceLock;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::index::Index;
use super::key_map::{KeyId, KeyMap};
use crate::Direction;
use crate::transfer::Version;

#[derive(Clone, Copy, Default)]
pub(super) struct SubCounter {
    pub(super) slot: Slot,
    /// The default stands for a sub-counter that was never written.
    pub(super) version: Version,
    /// Whether the next delta must have it.
    pub(super) is_changed: bool,
}

/// A key and a direction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) struct Slot(pub(super) u32);

/// The sub-counters of another writer. It takes memory only for the keys that this writer has counted.
#[derive(Clone, Default)]
pub(super) struct SubCounters {
    pub(super) list: Vec<SubCounter>,
    index: Index<Slot>,
    /// The positions in the order of a delta. A new sub-counter discards this cache.
    order: OnceLock<Vec<u32>>,
}

impl SubCounter {
    #[inline]
    pub(super) fn is_written(&self) -> bool {
        self.version != Version::default()
    }

    /// Returns a hash that every replica computes alike. A sum of such digests does not depend on their order.
    pub(super) fn digest(&self, counters: &KeyMap) -> u64 {
        let key = counters.key(self.slot.key()).as_bytes();
        let name = xxh3_64_with_seed(key, self.slot.direction() as u64);
        let words = [name, self.version.priority, self.version.total];
        xxh3_64_with_seed(words.map(u64::to_le_bytes).as_flattened(), 0)
    }
}

/// Returns the greater total and the greater priority. A writer raises both together.
#[inline]
pub(super) fn join(one: Version, other: Version) -> Version {
    Version {
        total: one.total.max(other.total),
        priority: one.priority.max(other.priority),
    }
}

/// Returns the direction for the lowest bit of a number.
#[inline]
pub(super) const fn direction_of(number: u64) -> Direction {
    match number & 1 {
        0 => Direction::Incr,
        _ => Direction::Decr,
    }
}

impl Slot {
    #[inline]
    pub(super) const fn new(key: KeyId, direction: Direction) -> Self {
        Self(key << 1 | direction as u32)
    }

    #[inline]
    pub(super) const fn key(self) -> KeyId {
        self.0 >> 1
    }

    #[inline]
    pub(super) const fn direction(self) -> Direction {
        direction_of(self.0 as u64)
    }

    /// Returns this slot under other numbers for the keys.
    #[inline]
    pub(super) const fn renumbered(self, keys: &[u32]) -> Self {
        Self::new(keys[self.key() as usize], self.direction())
    }

    /// Fibonacci hashing spreads consecutive numbers so evenly that they seldom share a bucket.
    #[inline]
    const fn hash(self) -> u64 {
        (self.0 as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }
}

impl SubCounters {
    /// Indexes sub-counters of distinct slots.
    pub(super) fn new(list: Vec<SubCounter>) -> Self {
        let mut listed = Self {
            list,
            ..Self::default()
        };
        listed.reserve(listed.list.len());
        listed
    }

    #[inline(always)]
    pub(super) fn position(&self, slot: Slot) -> Option<u32> {
        let is_at = |position: u32| {
            self.list
                .get(position as usize)
                .is_some_and(|it| it.slot == slot)
        };
        let guess = self.index.guess(slot.hash())?;
        if is_at(guess) {
            return Some(guess);
        }
        self.index.find(slot.hash(), &slot, is_at)
    }

    /// Makes room for `len` sub-counters in all.
    #[inline]
    pub(super) fn reserve(&mut self, len: usize) {
        self.list.reserve(len.saturating_sub(self.list.len()));
        let hashes = self.list.iter().map(|it| it.slot.hash());
        let slot = |position: u32| self.list[position as usize].slot;
        self.index.reserve(len, hashes, slot);
    }

    #[inline(always)]
    pub(super) fn position_or_insert(&mut self, slot: Slot) -> u32 {
        self.position(slot).unwrap_or_else(|| self.insert(slot))
    }

    /// Adds an unwritten sub-counter, and returns its position.
    fn insert(&mut self, slot: Slot) -> u32 {
        self.order.take();
        self.reserve(self.list.len() + 1);
        let position = self.list.len() as u32;
        self.index.insert(slot.hash(), position, || slot);
        self.list.push(SubCounter {
            slot,
            ..SubCounter::default()
        });
        position
    }

    pub(super) fn ascending(&self, counters: &KeyMap) -> impl Iterator<Item = SubCounter> {
        let order = self.order.get_or_init(|| {
            let mut order = Vec::from_iter(0..self.list.len() as u32);
            counters.sort(&mut order, |&position| self.list[position as usize].slot);
            order
        });
        order.iter().map(|&position| self.list[position as usize])
    }
}
