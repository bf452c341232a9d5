//! A per-thread writer that increments and decrements counters by key.

use hashbrown::HashTable;
use smol_str::SmolStr;

use super::live::Live;
use super::single::{Arena, Single};
use crate::path::KeyHasher;
use crate::sync::on_drop;
use crate::{DataKey, Direction, path};

/// The mean number of spellings of a key that a writer caches at most, so that its memory grows only with the keys.
const SPELLINGS_PER_KEY: usize = 4;

/// A single-thread handle that increments or decrements any counter by key. It caches its counts, so a known key costs
/// a hash, a comparison, a load and a store, and no lock.
///
/// A key costs the same with and without its leading slash. Other spellings (CTR-2), such as `a//b/`, are cached too,
/// up to three for each key on average.
#[derive(Debug)]
pub struct Writer {
    live: Live,
    /// A copy of the table's, which saves an indirection.
    hasher: KeyHasher,
    lane: Lane,
}

/// A writer's cache of counts by key. When the writer is dropped, the next one reuses it.
#[derive(Debug, Default)]
pub(super) struct Lane {
    spellings: HashTable<Spelling>,
    /// The number of spellings that are in normal form.
    keys: usize,
    arena: Arena,
}

/// A key without its leading slash, with the writer's own increment and decrement counts. All spellings of a key share
/// these counts.
#[derive(Debug)]
struct Spelling {
    text: SmolStr,
    counts: [Option<Single>; 2],
}

impl Writer {
    pub(super) fn new(live: Live) -> Self {
        let lane = live.take_lane();
        let hasher = live.hasher().clone();
        Self { live, hasher, lane }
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
        let text = path::strip(key);
        let is_match = |known: &Spelling| path::is_same(known.text.as_bytes(), text.as_bytes());
        let hash = self.hasher.hash(text.as_bytes());
        let known = self.lane.spellings.find(hash, is_match);
        match known.map(|known| &known.counts[direction as usize]) {
            Some(Some(count)) => count.add_one(),
            _ => self.bump_new(direction, text),
        }
    }

    #[cold]
    fn bump_new(&mut self, direction: Direction, text: &str) {
        let Lane {
            spellings,
            keys,
            arena,
        } = &mut self.lane;
        let path = path::of(text);
        let counts = counts_of(spellings, &self.hasher, &path);
        *keys += usize::from(counts.iter().all(Option::is_none));
        let count = counts[direction as usize].get_or_insert_with(|| {
            let cell = self.live.cell(&DataKey::new(&path));
            cell.take_single(direction, arena).count().clone()
        });
        count.add_one();
        if path != text {
            let count = count.clone();
            if spellings.len() < SPELLINGS_PER_KEY * *keys {
                counts_of(spellings, &self.hasher, text)[direction as usize] = Some(count);
            }
        }
    }
}

/// Returns the counts of a spelling, which is added if it is new.
fn counts_of<'a>(
    spellings: &'a mut HashTable<Spelling>,
    hasher: &KeyHasher,
    text: &str,
) -> &'a mut [Option<Single>; 2] {
    let entry = spellings.entry(
        hasher.hash(text.as_bytes()),
        |known| known.text == text,
        |known| hasher.hash(known.text.as_bytes()),
    );
    let new = || Spelling {
        text: text.into(),
        counts: [None, None],
    };
    &mut entry.or_insert_with(new).into_mut().counts
}

impl Drop for Writer {
    fn drop(&mut self) {
        let lane = std::mem::take(&mut self.lane);
        on_drop(|| self.live.leave_lane(lane));
    }
}
