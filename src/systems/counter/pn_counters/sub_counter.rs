//! One sub-counter, and the list of those of one writer.

use std::hash::BuildHasher as _;
use std::sync::OnceLock;

use foldhash::fast::FixedState;
use xxhash_rust::xxh3::{xxh3_128, xxh3_128_with_seed};

use super::key_map::{KeyId, KeyMap};
use super::probe_map::ProbeMap;
use crate::Direction;
use crate::transfer::Version;

#[derive(Clone, Copy)]
pub(super) struct SubCounter {
    pub(super) slot: Slot,
    /// The default stands for a sub-counter that was never written.
    pub(super) version: Version,
    /// 1 after a change. `Option` would keep the tag of a row in a `bool`, far from the key, and slow down each read.
    changed: u8,
}

/// A key and a direction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Slot(pub(super) u32);

/// The sub-counters of another writer. It takes memory only for the keys that this writer has counted.
#[derive(Clone, Default)]
pub(super) struct SubCounters {
    pub(super) list: Vec<SubCounter>,
    positions: ProbeMap<Slot, u32>,
    /// The positions in the order of a delta. A new sub-counter discards this cache.
    order: OnceLock<Vec<u32>>,
}

impl SubCounter {
    pub(super) fn new(slot: Slot) -> Self {
        Self {
            slot,
            version: Version::default(),
            changed: 0,
        }
    }

    #[inline]
    pub(super) fn is_written(&self) -> bool {
        self.version != Version::default()
    }

    /// Records a change, and returns whether it is the first since the last delta.
    #[inline]
    pub(super) const fn mark(&mut self) -> bool {
        let is_first = !self.is_changed();
        self.changed = 1;
        is_first
    }

    pub(super) const fn unmark(&mut self) {
        self.changed = 0;
    }

    #[inline]
    pub(super) const fn is_changed(&self) -> bool {
        self.changed != 0
    }

    /// Returns a hash that every replica computes alike. A sum of such digests does not depend on their order.
    pub(super) fn digest(&self, counters: &KeyMap) -> u128 {
        let key = xxh3_128(counters.row(self.slot.key()).key.as_bytes());
        let version = u128::from(self.version.priority) << 64 | u128::from(self.version.total);
        let words = [key, version].map(u128::to_le_bytes);
        xxh3_128_with_seed(words.as_flattened(), self.slot.direction() as u64)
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
        match self.0 & 1 {
            0 => Direction::Incr,
            _ => Direction::Decr,
        }
    }

    #[inline]
    fn hash(self) -> u64 {
        FixedState::default().hash_one(self.0)
    }
}

impl SubCounters {
    #[inline(always)]
    pub(super) fn position(&self, slot: Slot) -> Option<u32> {
        let place = self.positions.find(slot.hash(), &slot, |it| *it == slot)?;
        Some(self.positions.row(place)?.value)
    }

    /// Makes room for `len` sub-counters in all.
    pub(super) fn reserve(&mut self, len: usize) {
        self.list.reserve(len.saturating_sub(self.list.len()));
        self.positions.reserve(len, |slot| slot.hash(), |_, _| {});
    }

    /// Adds an unwritten sub-counter, and returns its position.
    pub(super) fn insert(&mut self, slot: Slot) -> u32 {
        self.order.take();
        let position = self.list.len() as u32;
        self.list.push(SubCounter::new(slot));
        self.positions
            .insert(slot, position, |slot| slot.hash(), |_, _| {});
        position
    }

    pub(super) fn ascending(&self, counters: &KeyMap) -> impl Iterator<Item = &SubCounter> {
        let order = self.order.get_or_init(|| {
            let mut order = Vec::from_iter(0..self.list.len() as u32);
            counters.sort(&mut order, |&position| self.list[position as usize].slot);
            order
        });
        order.iter().map(|&position| &self.list[position as usize])
    }
}
