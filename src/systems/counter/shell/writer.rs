//! A per-thread writer that increments and decrements counters by key.

use std::hash::{BuildHasher, Hasher};

use foldhash::fast::FixedState;
use hashbrown::HashTable;

use super::live::Live;
use super::single::{Arena, Single};
use crate::sync::on_drop;
use crate::{DataKey, Direction};

/// A single-thread handle that increments or decrements any counter by key. It caches its counts, so a known key costs
/// a hash, a comparison, a load and a store, and no lock.
///
/// Only keys in normal form are cached (CTR-2). Other spellings reach the same counter, but are normalized on every
/// call.
#[derive(Debug)]
pub struct Writer {
    live: Live,
    lane: Lane,
}

/// A writer's cache of counts by key. When the writer is dropped, the next one reuses it.
#[derive(Debug, Default)]
pub(super) struct Lane {
    keys: HashTable<Key>,
    arena: Arena,
}

/// A writer's cache entry: a counter's key, with the writer's own increment and decrement counts.
#[derive(Debug)]
struct Key {
    key: DataKey,
    counts: [Option<Single>; 2],
}

impl Writer {
    pub(super) fn new(live: Live) -> Self {
        let lane = live.take_lane();
        Self { live, lane }
    }

    /// Counts an increment of `key`.
    #[inline(always)]
    pub fn increment(&mut self, key: &str) {
        self.bump(Direction::Incr, key);
    }

    /// Counts a decrement of `key`.
    #[inline(always)]
    pub fn decrement(&mut self, key: &str) {
        self.bump(Direction::Decr, key);
    }

    #[inline(always)]
    fn bump(&mut self, direction: Direction, key: &str) {
        let hash = hash(key);
        let known = self
            .lane
            .keys
            .find(hash, |known| is_same(known.key.as_str(), key));
        match known.map(|known| &known.counts[direction as usize]) {
            Some(Some(count)) => count.add_one(),
            _ => self.bump_new(direction, key, hash),
        }
    }

    #[cold]
    fn bump_new(&mut self, direction: Direction, key: &str, hash_of_key: u64) {
        let normal = DataKey::new(key);
        let hash_of_normal = match normal.as_str() == key {
            true => hash_of_key,
            false => hash(normal.as_str()),
        };
        let Lane { keys, arena } = &mut self.lane;
        let is_it = |known: &Key| known.key == normal;
        let known = keys.entry(hash_of_normal, is_it, |known| hash(known.key.as_str()));
        let mut known = known.or_insert_with(|| Key {
            key: normal.clone(),
            counts: [None, None],
        });
        let count = known.get_mut().counts[direction as usize].get_or_insert_with(|| {
            let cell = self.live.cell_by(&normal, hash_of_normal);
            cell.take_single(direction, arena).count().clone()
        });
        count.add_one();
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        let lane = std::mem::take(&mut self.lane);
        on_drop(|| self.live.leave_lane(lane));
    }
}

/// Compares two keys like `==`, but without calling `memcmp` for common lengths.
#[inline(always)]
fn is_same(one: &str, other: &str) -> bool {
    #[inline(always)]
    fn ends_agree<const N: usize>(one: &[u8], other: &[u8]) -> bool {
        one.first_chunk::<N>() == other.first_chunk() && one.last_chunk::<N>() == other.last_chunk()
    }
    let (one, other) = (one.as_bytes(), other.as_bytes());
    match other.len() {
        length if length != one.len() => false,
        8..=16 => ends_agree::<8>(one, other),
        17..=32 => ends_agree::<16>(one, other),
        _ => {
            std::hint::cold_path();
            one == other
        }
    }
}

/// Returns the hash that all tables use for a normalized data key.
#[inline]
pub(super) fn hash(key: &str) -> u64 {
    let mut hasher = FixedState::default().build_hasher();
    hasher.write(key.as_bytes());
    hasher.finish()
}

#[test]
fn key_comparison_detects_any_byte_or_length_difference() {
    for length in 0..40 {
        let key = "a".repeat(length);
        assert!(is_same(&key, &key) && !is_same(&key, &format!("{key}a")));
        for at in 0..length {
            let other = format!("{}b{}", &key[..at], &key[at + 1..]);
            assert!(!is_same(&key, &other), "{other}");
        }
    }
}
