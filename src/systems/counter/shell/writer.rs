//! A per-thread writer that increments and decrements counters by key.

use hashbrown::HashTable;
use smol_str::SmolStr;

use super::live::Live;
use super::single::{Arena, Single};
use crate::path::KeyHasher;
use crate::sync::on_drop;
use crate::{DataKey, Direction, KeyError, path};

/// A single-thread handle that increments or decrements any counter by key. It caches its counts, so a known key costs
/// a hash, a comparison, a load and a store, and no lock.
///
/// A key costs the same with and without its leading slash.
#[derive(Debug)]
pub struct ThreadWriter {
    live: Live,
    /// A copy of the table's, which saves an indirection.
    hasher: KeyHasher,
    lane: Lane,
}

/// A writer's cache of counts by key. When the writer is dropped, the next one reuses it.
#[derive(Debug, Default)]
pub(super) struct Lane {
    keys: HashTable<Known>,
    arena: Arena,
}

/// A key without its leading slash, with the writer's own increment and decrement counts.
#[derive(Debug)]
struct Known {
    path: SmolStr,
    counts: [Option<Single>; 2],
}

impl ThreadWriter {
    pub(super) fn new(live: Live) -> Self {
        let lane = live.take_lane();
        let hasher = live.hasher().clone();
        Self { live, hasher, lane }
    }

    /// Counts an increment of `key`.
    ///
    /// # Errors
    /// If the key is not [in normal form](DataKey::parse). Nothing is counted.
    #[inline(always)]
    pub fn increment(&mut self, key: &str) -> Result<(), KeyError> {
        self.bump(Direction::Incr, key)
    }

    /// Counts a decrement of `key`.
    ///
    /// # Errors
    /// As [`ThreadWriter::increment`].
    #[inline(always)]
    pub fn decrement(&mut self, key: &str) -> Result<(), KeyError> {
        self.bump(Direction::Decr, key)
    }

    #[inline(always)]
    fn bump(&mut self, direction: Direction, key: &str) -> Result<(), KeyError> {
        let path = path::strip(key).as_bytes();
        let is_match = |known: &Known| path::is_same(known.path.as_bytes(), path);
        // Known keys are in normal form, so a key that is found needs no check.
        let known = self.lane.keys.find(self.hasher.hash(path), is_match);
        match known.map(|known| &known.counts[direction as usize]) {
            Some(Some(count)) => count.add_one(),
            _ => self.bump_new(direction, key)?,
        }
        Ok(())
    }

    #[cold]
    fn bump_new(&mut self, direction: Direction, key: &str) -> Result<(), KeyError> {
        let cell = self.live.cell(&DataKey::parse(key)?);
        let Lane { keys, arena } = &mut self.lane;
        let path = path::strip(key);
        let entry = keys.entry(
            self.hasher.hash(path.as_bytes()),
            |known| known.path == path,
            |known| self.hasher.hash(known.path.as_bytes()),
        );
        let new = || Known {
            path: path.into(),
            counts: [None, None],
        };
        let counts = &mut entry.or_insert_with(new).into_mut().counts;
        let count = cell.take_single(direction, arena).count().clone();
        counts[direction as usize].insert(count).add_one();
        Ok(())
    }
}

impl Drop for ThreadWriter {
    fn drop(&mut self) {
        let lane = std::mem::take(&mut self.lane);
        on_drop(|| self.live.leave_lane(lane));
    }
}
