//! The counters that a process counts or reads, in bounded memory (CTR-36).
//!
//! A count is first *staged*. A commit turns the staged amounts into new versions and a log record. These versions
//! enter the [`Table`] and reach the peers only when they are *published*, so that many commits of a key cost one
//! entry. A counter with staged or unpublished counts stays in memory. Others are evicted by CLOCK.
//!
//! A copy of the store can still bring unpublished versions to a peer. Before each merge, the driver must therefore
//! check [`Replica::must_publish_before`](super::Replica::must_publish_before).
//!
//! The model `counter/cache` compares this with [`Replica::commit`](super::Replica::commit).

use std::hash::BuildHasher as _;
use std::ops::ControlFlow;

use foldhash::fast::FixedState;
use hashbrown::HashTable;
use smol_str::SmolStr;

use super::defect::Defect;
use super::entries::{ENTRY_OVERHEAD, Entries, Version, sorted};
use super::filter::Filter;
use super::record::Record;
use super::replica::Config;
use super::summary::Summary;
use super::table::Table;
use crate::counter::space::{place, prefix_of, push_prefix, push_writer};
use crate::counter::{DataKey, Direction, Place};

/// The memory of a counter without its key: its slot, and its share of the index.
const SLOT_BYTES: usize = size_of::<Slot>() + 16;

/// The sizes of a [`Cache`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Capacity {
    /// The number of counters above which they are evicted.
    pub counters: usize,
    /// The total length of the counters' keys above which they are evicted.
    pub key_bytes: usize,
    /// The size of the filter of stored counters.
    pub filter_bytes: usize,
}

impl Capacity {
    /// Divides this much memory.
    pub fn of_bytes(bytes: usize) -> Self {
        let share = bytes / 7;
        Self {
            counters: (share / SLOT_BYTES * 4).min(u32::MAX as usize / 2),
            key_bytes: share * 2,
            filter_bytes: share.min(1 << 28),
        }
    }
}

/// The working set of counters.
#[derive(Clone, Debug)]
pub struct Cache {
    /// The last two segments of this process's store keys.
    writer: String,
    capacity: Capacity,
    hasher: FixedState,
    /// The positions in `slots`, by the hash of their path.
    index: HashTable<u32>,
    slots: Vec<Slot>,
    /// The positions in `slots` that hold no counter.
    free: Vec<u32>,
    /// The next candidate for eviction.
    hand: usize,
    key_bytes: usize,
    staged: Vec<(u32, Direction)>,
    staged_bytes: usize,
    /// The committed sub-counters that the table lacks, each with its version in the table.
    unpublished: Vec<(u32, Direction, Version)>,
    unpublished_bytes: usize,
    /// The key prefixes of the table's entries.
    filter: Filter,
    /// Whether the table may have an entry of this generation for a counter that is not cached.
    has_uncached_own: bool,
    defect: Option<Defect>,
}

/// One counter. Arrays are indexed by direction.
#[derive(Clone, Debug, Default)]
struct Slot {
    /// The data key without its leading slash.
    path: SmolStr,
    /// The sums of all other generations' sub-counters, if `is_loaded`.
    others: [u128; 2],
    own: [Version; 2],
    staged: [u64; 2],
    is_unpublished: [bool; 2],
    is_loaded: bool,
    is_recent: bool,
    is_used: bool,
}

/// A counter in a [`Cache`].
#[derive(Debug)]
pub struct Cached<'a> {
    cache: &'a mut Cache,
    position: u32,
}

/// The committed versions that a [`Cache`] publishes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Published {
    pub(super) entries: Entries,
    pub(super) summary_change: Summary,
}

impl Cache {
    /// Creates an empty cache. Pass the key of every stored entry to [`Cache::note_stored`].
    pub fn new(config: &Config, capacity: Capacity) -> Self {
        let mut writer = String::new();
        push_writer(&config.node, &config.generation, &mut writer);
        Self {
            writer,
            capacity,
            // A random seed keeps clients from choosing keys that collide.
            hasher: FixedState::with_seed(u128::from_le_bytes(config.generation.0) as u64),
            index: HashTable::new(),
            slots: Vec::new(),
            free: Vec::new(),
            hand: 0,
            key_bytes: 0,
            staged: Vec::new(),
            staged_bytes: 0,
            unpublished: Vec::new(),
            unpublished_bytes: 0,
            filter: Filter::new(capacity.filter_bytes),
            has_uncached_own: config.is_resumed,
            defect: config.defect,
        }
    }

    /// Records that the table has an entry with this key, which this cache did not publish.
    pub fn note_stored(&mut self, key: &str) {
        if let Some(prefix) = prefix_of(key) {
            self.filter.insert(prefix);
        }
    }

    /// Returns the number of cached counters.
    pub fn counters(&self) -> usize {
        self.index.len()
    }

    /// Returns the approximate size of the entries that the next commit changes.
    pub fn staged_bytes(&self) -> usize {
        self.staged_bytes
    }

    /// Returns the approximate size of the entries that [`Cache::publish`] would return.
    pub fn unpublished_bytes(&self) -> usize {
        self.unpublished_bytes
    }

    /// Returns a cached counter. Only the normal form of its key finds it, with or without the leading slash.
    #[inline]
    pub fn get(&mut self, key: &str) -> Option<Cached<'_>> {
        let position = self.find(key.strip_prefix('/').unwrap_or(key))?;
        self.slots[position as usize].is_recent = true;
        Some(Cached {
            cache: self,
            position,
        })
    }

    #[inline]
    fn find(&self, path: &str) -> Option<u32> {
        let is_match = |position: &u32| self.slots[*position as usize].path == path;
        let found = self.index.find(self.hasher.hash_one(path), is_match);
        found.copied()
    }

    /// Returns a counter, after adding it to the cache if necessary. If `needs_sums` is set, [`Cached::sums`] is known.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn fetch<T: Table>(
        &mut self,
        key: &DataKey,
        needs_sums: bool,
        table: &T,
    ) -> Result<Cached<'_>, T::Error> {
        let path = &key.as_str()[1..];
        let cached = self.find(path);
        let is_loaded = cached.is_some_and(|position| self.slots[position as usize].is_loaded);
        let needs_own = cached.is_none() && self.has_uncached_own;
        let stored = if is_loaded {
            None
        } else {
            self.read(path, needs_sums || needs_own, table)?
        };
        let position = cached.unwrap_or_else(|| self.insert(path));
        if let Some(stored) = stored {
            let slot = &mut self.slots[position as usize];
            slot.is_loaded = true;
            slot.others = stored.map(|(others, _)| others);
            if needs_own {
                slot.own = stored.map(|(_, own)| own);
            }
        }
        Ok(Cached {
            cache: self,
            position,
        })
    }

    /// Returns a counter's stored state in both directions, or `None` if that takes a scan and `may_scan` is not set.
    fn read<T: Table>(
        &self,
        path: &str,
        may_scan: bool,
        table: &T,
    ) -> Result<Option<[Stored; 2]>, T::Error> {
        let mut stored = [Stored::default(); 2];
        let mut prefix = String::with_capacity(entry_bytes(path, ""));
        for direction in [Direction::Incr, Direction::Decr] {
            prefix.clear();
            push_prefix(direction, path, &mut prefix);
            if self.filter.may_contain(&prefix) {
                if !may_scan {
                    return Ok(None);
                }
                stored[direction as usize] = scan(table, &prefix, &self.writer)?;
            }
        }
        Ok(Some(stored))
    }

    fn insert(&mut self, path: &str) -> u32 {
        self.key_bytes += path.len();
        // Some counter can be evicted as long as there are more counters than pinned sub-counters.
        while (self.index.len() >= self.capacity.counters
            || self.key_bytes > self.capacity.key_bytes)
            && self.index.len() > self.staged.len() + self.unpublished.len()
        {
            self.advance_hand();
        }
        let position = self.free.pop().unwrap_or_else(|| {
            self.slots.push(Slot::default());
            u32::try_from(self.slots.len() - 1).expect("fewer than 2^32 counters fit into memory")
        });
        self.slots[position as usize] = Slot {
            path: path.into(),
            is_used: true,
            ..Slot::default()
        };
        let hash = |position: &u32| {
            let slot = &self.slots[*position as usize];
            self.hasher.hash_one(slot.path.as_str())
        };
        self.index.insert_unique(hash(&position), position, hash);
        position
    }

    /// Evicts the counter under the hand, unless it is pinned or was used since the hand last passed it.
    fn advance_hand(&mut self) {
        let position = self.hand;
        self.hand = (position + 1) % self.slots.len();
        let slot = &mut self.slots[position];
        let is_pinned = slot.staged != [0; 2] || slot.is_unpublished != [false; 2];
        if !slot.is_used || is_pinned || std::mem::take(&mut slot.is_recent) {
            return;
        }
        let evicted = std::mem::take(slot);
        let hash = self.hasher.hash_one(evicted.path.as_str());
        let entry = self
            .index
            .find_entry(hash, |found| *found as usize == position);
        let (position, _) = entry.expect("a used slot is indexed").remove();
        self.free.push(position);
        self.key_bytes -= evicted.path.len();
        self.has_uncached_own |= evicted.own != [Version::default(); 2]
            && self.defect != Some(Defect::EvictedTotalForgotten);
    }

    /// Adds the staged amounts to their sub-counters (CTR-22), and appends the new versions to `record`. `height` is
    /// [`Replica::log_height`](super::Replica::log_height). Make the record durable before the next [`Cache::publish`].
    pub fn commit(&mut self, height: u64, record: &mut Record) {
        if !self.staged.is_empty() {
            record.push_writer(&self.writer);
        }
        for (position, direction) in self.staged.drain(..) {
            let slot = &mut self.slots[position as usize];
            let own = &mut slot.own[direction as usize];
            if !std::mem::replace(&mut slot.is_unpublished[direction as usize], true) {
                self.unpublished.push((position, direction, *own));
                self.unpublished_bytes += entry_bytes(&slot.path, &self.writer);
            }
            *own = own.after_commit(std::mem::take(&mut slot.staged[direction as usize]), height);
            record.push_own(direction, &slot.path, *own);
        }
        self.staged_bytes = 0;
    }

    /// Returns the versions that were committed since the last call. Pass them to
    /// [`Replica::publish`](super::Replica::publish), and add them to the table before the next [`Cache::fetch`].
    pub fn publish(&mut self) -> Published {
        // In this order, the slots are read without cache misses.
        self.unpublished
            .sort_unstable_by_key(|(position, ..)| *position);
        let mut unsorted = Entries::with_capacity(self.unpublished.len(), self.unpublished_bytes);
        let mut summary_change = Summary::default();
        let mut key = String::new();
        for (position, direction, previous) in self.unpublished.drain(..) {
            let slot = &mut self.slots[position as usize];
            slot.is_unpublished[direction as usize] = false;
            key.clear();
            push_prefix(direction, &slot.path, &mut key);
            self.filter.insert(&key);
            key.push_str(&self.writer);
            let version = slot.own[direction as usize];
            summary_change.replace(&key, previous, version);
            unsorted.push(&key, version);
        }
        self.unpublished_bytes = 0;
        Published {
            entries: sorted(unsorted.iter().collect()),
            summary_change,
        }
    }

    /// Records that a merge raised a sum of a counter. If the exact `increase` is unknown, the sums are loaded again.
    ///
    /// The increase is added to the other generations' sum, so it must not include a count that this cache committed.
    pub fn raise(&mut self, direction: Direction, key: &DataKey, increase: Option<u64>) {
        let Some(position) = self.find(&key.as_str()[1..]) else {
            return;
        };
        let slot = &mut self.slots[position as usize];
        match increase {
            Some(increase) => slot.others[direction as usize] += u128::from(increase),
            None => slot.is_loaded = false,
        }
    }
}

impl Cached<'_> {
    /// Returns the exact sums of the increments and of the decrements, including staged ones, if they are known.
    #[inline]
    pub fn sums(&self) -> Option<[u128; 2]> {
        let slot = &self.cache.slots[self.position as usize];
        let sum = |index: usize| slot.others[index] + u128::from(slot.own_total(index));
        slot.is_loaded.then(|| [sum(0), sum(1)])
    }

    /// Stages an amount for the next commit, saturating. Returns the total of this process's sub-counter.
    #[inline]
    pub fn add(&mut self, direction: Direction, amount: u64) -> u64 {
        let cache = &mut *self.cache;
        let slot = &mut cache.slots[self.position as usize];
        let staged = &mut slot.staged[direction as usize];
        if *staged == 0 && amount > 0 {
            cache.staged.push((self.position, direction));
            cache.staged_bytes += entry_bytes(&slot.path, &cache.writer);
        }
        *staged = staged.saturating_add(amount);
        slot.own_total(direction as usize)
    }
}

impl Slot {
    fn own_total(&self, index: usize) -> u64 {
        self.own[index].total.saturating_add(self.staged[index])
    }
}

fn entry_bytes(path: &str, writer: &str) -> usize {
    "/STATS/incr//".len() + path.len() + writer.len() + ENTRY_OVERHEAD
}

/// The sum of all other generations' sub-counters of a counter, and the version of this generation's.
type Stored = (u128, Version);

fn scan<T: Table>(table: &T, prefix: &str, writer: &str) -> Result<Stored, T::Error> {
    let mut others = 0;
    let mut own = Version::default();
    table.scan(prefix, &mut |key, version| {
        match place(prefix, key) {
            Place::Outside => return ControlFlow::Break(()),
            Place::Nested => {}
            Place::Own if key[prefix.len()..] == *writer => own = version,
            Place::Own => others += u128::from(version.total),
        }
        ControlFlow::Continue(())
    })?;
    Ok((others, own))
}
