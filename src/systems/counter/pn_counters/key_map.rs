//! The counters of a replica by key. It numbers the keys, and sorts by them quickly.

use std::ops::Range;
use std::sync::OnceLock;

use super::Counter;
use super::index::Index;
use super::sub_counter::{Slot, SubCounter};
use crate::path::{KeyHasher, is_same};

/// The position of a key in the order of insertion.
pub(super) type KeyId = u32;

/// The length of the longest key that a row holds.
const INLINE: usize = 61;

#[derive(Clone)]
pub(super) struct KeyMap {
    rows: Vec<Row>,
    index: Index<Box<[u8]>>,
    hasher: KeyHasher,
    /// All keys in one string, and the place of each.
    text: String,
    spans: Vec<Range<usize>>,
    /// Deltas are sorted, and numbers sort much faster than text. A new key discards this cache.
    order: OnceLock<Order>,
    /// The ids of the last discarded order, which the next one need not sort again.
    sorted_before: Vec<KeyId>,
}

/// Everything that a read or an increment needs, in two adjacent cache lines, so that either waits for memory only once.
#[derive(Clone)]
#[repr(C, align(64))]
struct Row {
    counter: Counter,
    /// Whether the next delta must have each of the replica's own sub-counters. Inside `counter`, these would need padding.
    is_changed: [bool; 2],
    /// The length of the key, or `u8::MAX` if the key is too long for `copy`.
    len: u8,
    copy: [u8; INLINE],
}

#[derive(Clone)]
struct Order {
    /// The ids of the keys in ascending order.
    ids: Vec<KeyId>,
    /// The position of each id in `ids`.
    ranks: Vec<u32>,
}

impl KeyMap {
    pub(super) fn new(hasher: KeyHasher) -> Self {
        Self {
            rows: Vec::new(),
            index: Index::default(),
            hasher,
            text: String::new(),
            spans: Vec::new(),
            order: OnceLock::new(),
            sorted_before: Vec::new(),
        }
    }

    pub(super) const fn len(&self) -> usize {
        self.rows.len()
    }

    #[inline(always)]
    pub(super) fn id(&self, key: &[u8]) -> Option<KeyId> {
        let guess = self.guess(key)?;
        if self.is_id_of(guess, key) {
            return Some(guess);
        }
        let is_at = |id| self.is_id_of(id, key);
        self.index.find(self.hasher.hash(key), key, is_at)
    }

    #[inline(always)]
    pub(super) fn guess(&self, key: &[u8]) -> Option<KeyId> {
        self.index.guess(self.hasher.hash(key))
    }

    /// Returns whether `id`, which may be any number, is that of `key`.
    #[inline(always)]
    pub(super) fn is_id_of(&self, id: KeyId, key: &[u8]) -> bool {
        let Some(row) = self.rows.get(id as usize) else {
            return false;
        };
        if key.len() > INLINE {
            return self.key(id).as_bytes() == key;
        }
        usize::from(row.len) == key.len() && is_same(&row.copy[..key.len()], key)
    }

    #[inline(always)]
    pub(super) fn id_or_insert(&mut self, key: &str) -> KeyId {
        match self.id(key.as_bytes()) {
            Some(id) => id,
            None => {
                std::hint::cold_path();
                self.insert(key)
            }
        }
    }

    /// Makes room for `len` keys in all.
    #[inline]
    pub(super) fn reserve(&mut self, len: usize) {
        self.rows.reserve(len.saturating_sub(self.rows.len()));
        self.spans.reserve(len.saturating_sub(self.spans.len()));
        let key = |id: KeyId| &self.text.as_bytes()[self.spans[id as usize].clone()];
        let hashes = (0..self.rows.len() as KeyId).map(|id| self.hasher.hash(key(id)));
        self.index.reserve(len, hashes, |id| key(id).into());
    }

    /// Adds a key that is not yet known.
    pub(super) fn insert(&mut self, key: &str) -> KeyId {
        self.reserve(self.len() + 1);
        let id = self.len() as KeyId;
        let hash = self.hasher.hash(key.as_bytes());
        self.index.insert(hash, id, || key.as_bytes().into());
        self.spans
            .push(self.text.len()..self.text.len() + key.len());
        self.text.push_str(key);
        let row = self.rows.push_mut(Row {
            counter: Counter::default(),
            is_changed: [false; 2],
            len: u8::MAX,
            copy: [0; INLINE],
        });
        if let Some(copy) = row.copy.get_mut(..key.len()) {
            copy.copy_from_slice(key.as_bytes());
            row.len = key.len() as u8;
        }
        if let Some(order) = self.order.take() {
            self.sorted_before = order.ids;
        }
        id
    }

    #[inline(always)]
    pub(super) fn get(&self, key: &str) -> Option<&Counter> {
        Some(self.counter(self.id(key.as_bytes())?))
    }

    #[inline(always)]
    pub(super) fn key(&self, id: KeyId) -> &str {
        &self.text[self.spans[id as usize].clone()]
    }

    #[inline(always)]
    pub(super) fn counter(&self, id: KeyId) -> &Counter {
        &self.rows[id as usize].counter
    }

    /// Returns a counter, and whether each of its own sub-counters has changed.
    #[inline(always)]
    pub(super) fn counter_mut(&mut self, id: KeyId) -> (&mut Counter, &mut [bool; 2]) {
        let row = &mut self.rows[id as usize];
        (&mut row.counter, &mut row.is_changed)
    }

    /// Returns a sub-counter of the replica's own writer.
    #[inline]
    pub(super) fn own(&self, slot: Slot) -> SubCounter {
        let row = &self.rows[slot.key() as usize];
        SubCounter {
            slot,
            version: row.counter.own[slot.direction() as usize],
            is_changed: row.is_changed[slot.direction() as usize],
        }
    }

    /// Returns the ids in ascending order of their keys.
    pub(super) fn ascending(&self) -> &[KeyId] {
        &self.order().ids
    }

    /// Returns the position of each id in [`Self::ascending`].
    pub(super) fn ranks(&self) -> &[u32] {
        &self.order().ranks
    }

    /// Sorts `items` by the key and then the direction of their slots.
    pub(super) fn sort<T>(&self, items: &mut [T], slot: impl Fn(&T) -> Slot) {
        if items.len() < 2 {
            return;
        }
        // Ranking all keys must not take much longer than sorting these items by their text.
        if self.order.get().is_some() || 4 * items.len() > self.len() {
            let ranks = self.ranks();
            items.sort_by_cached_key(|item| slot(item).renumbered(ranks));
        } else {
            let spelled = |slot: Slot| (self.key(slot.key()), slot.direction());
            items.sort_by_cached_key(|item| spelled(slot(item)));
        }
    }

    fn order(&self) -> &Order {
        self.order.get_or_init(|| {
            let new = self.sorted_before.len() as KeyId..self.len() as KeyId;
            let ids = self.sorted_before.iter().copied().chain(new);
            let mut keys = Vec::from_iter(ids.map(|id| (self.key(id), id)));
            // The stable sort takes linear time for a sorted run.
            keys.sort();
            let ids = Vec::from_iter(keys.iter().map(|&(_, id)| id));
            let mut ranks = vec![0; ids.len()];
            for (&id, rank) in ids.iter().zip(0..) {
                ranks[id as usize] = rank;
            }
            Order { ids, ranks }
        })
    }
}
