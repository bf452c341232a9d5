//! The counters of a replica by key. It numbers the keys, and sorts by them quickly.

use std::sync::OnceLock;

use smol_str::SmolStr;

use super::Counter;
use super::probe_map::{ProbeMap, Row};
use super::sub_counter::Slot;
use crate::path::{KeyHasher, is_same};

/// The position of a key in the order of insertion.
pub(super) type KeyId = u32;

#[derive(Clone)]
pub(super) struct KeyMap {
    /// Keys and counters are in the table itself, which saves a cache miss among many keys.
    table: ProbeMap<SmolStr, Counter>,
    /// The place in `table` of each id.
    places: Vec<usize>,
    hasher: KeyHasher,
    /// Deltas are sorted, and numbers sort much faster than text. A new key discards this cache.
    order: OnceLock<Order>,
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
            table: ProbeMap::default(),
            places: Vec::new(),
            hasher,
            order: OnceLock::new(),
        }
    }

    pub(super) const fn len(&self) -> usize {
        self.places.len()
    }

    /// Returns the place of a key, which is valid until the next insertion.
    #[inline(always)]
    pub(super) fn place(&self, key: &str) -> Option<usize> {
        let is_key = |known: &SmolStr| is_same(known.as_bytes(), key.as_bytes());
        self.table
            .find(self.hasher.hash(key.as_bytes()), key, is_key)
    }

    /// Returns the place of a key. If it is new, `owned` provides its copy.
    #[inline(always)]
    pub(super) fn place_or_insert(&mut self, key: &str, owned: impl FnOnce() -> SmolStr) -> usize {
        match self.place(key) {
            Some(place) => place,
            None => {
                std::hint::cold_path();
                self.insert(owned())
            }
        }
    }

    fn insert(&mut self, key: SmolStr) -> usize {
        // A slot needs one more bit for the direction.
        let id = i32::try_from(self.len()).expect("there are at most 2^31 keys");
        self.order.take();
        self.places.push(0);
        self.table.insert(
            key,
            Counter::new(id.cast_unsigned()),
            |key| self.hasher.hash(key.as_bytes()),
            |counter, place| self.places[counter.id() as usize] = place,
        )
    }

    #[inline(always)]
    pub(super) fn get(&self, key: &str) -> Option<&Counter> {
        Some(&self.at(self.place(key)?)?.value)
    }

    #[inline(always)]
    pub(super) fn at(&self, place: usize) -> Option<&Row<SmolStr, Counter>> {
        self.table.row(place)
    }

    #[inline(always)]
    pub(super) fn at_mut(&mut self, place: usize) -> &mut Counter {
        self.table.value_mut(place)
    }

    #[inline(always)]
    pub(super) fn row(&self, id: KeyId) -> &Row<SmolStr, Counter> {
        let row = self.at(self.places[id as usize]);
        row.expect("each id has a row")
    }

    #[inline(always)]
    pub(super) fn counter_mut(&mut self, id: KeyId) -> &mut Counter {
        self.at_mut(self.places[id as usize])
    }

    /// Returns the rows in an arbitrary order.
    pub(super) fn rows(&self) -> impl Iterator<Item = &Row<SmolStr, Counter>> {
        self.table.rows()
    }

    pub(super) fn ascending(&self) -> impl Iterator<Item = &Row<SmolStr, Counter>> {
        self.order().ids.iter().map(|&id| self.row(id))
    }

    /// Sorts `items` by the key and then the direction of their slots.
    pub(super) fn sort<T>(&self, items: &mut [T], slot: impl Fn(&T) -> Slot) {
        // Ranking all keys must not take much longer than sorting these items by their text.
        if self.order.get().is_some() || 4 * items.len() > self.len() {
            let ranks = &self.order().ranks;
            let ranked = |slot: Slot| Slot::new(ranks[slot.key() as usize], slot.direction());
            items.sort_by_cached_key(|item| ranked(slot(item)));
        } else {
            let spelled = |slot: Slot| (self.row(slot.key()).key.as_str(), slot.direction());
            items.sort_by_cached_key(|item| spelled(slot(item)));
        }
    }

    fn order(&self) -> &Order {
        self.order.get_or_init(|| {
            let mut keys =
                Vec::from_iter(self.rows().map(|row| (row.key.as_str(), row.value.id())));
            keys.sort_unstable();
            let ids = Vec::from_iter(keys.iter().map(|&(_, id)| id));
            let mut ranks = vec![0; ids.len()];
            for (&id, rank) in ids.iter().zip(0..) {
                ranks[id as usize] = rank;
            }
            Order { ids, ranks }
        })
    }
}
