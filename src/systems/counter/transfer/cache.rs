//! The counters that a process counts or reads, in bounded memory (CTR-36).
//!
//! A count is first *staged*. A commit turns the staged amounts into new versions and a log record. These versions
//! enter the [`Table`] and reach the peers only when they are *published*, so that many commits of a key cost one
//! entry. A *sweep* over the cache publishes them in slices of bounded size. Counters are evicted by generalized CLOCK, which
//! publishes them too. The memory that the counters leave free holds the stored versions of their peers' entries.
//!
//! A copy of the store can still bring unpublished versions to a peer. Before each merge, the driver must therefore
//! check [`Cache::must_publish_before`].

mod merge;

use std::ops::{ControlFlow, Range};

use concord_base::filter::Filter;
pub use merge::{Keys, LockCache, PendingMerge};

use super::actions::is_shared;
use super::entries::{ENTRY_OVERHEAD, Entries, Version};
use super::listing::Listing;
use super::peer_versions::{CELL_BYTES, PeerVersions, WriterId};
use super::record::Record;
use super::replica::Config;
use super::root_digest::RootDigest;
use super::slot::Slot;
use super::slots::{SLOT_BYTES, Slots};
use super::table::{Table, Visitor};
use crate::keys::{Place, place, prefix_of, push_prefix, split_prefix};
use crate::{DataKey, Direction, path};

const DIRECTIONS: [Direction; 2] = [Direction::Incr, Direction::Decr];

/// The maximum number of counters that one eviction spares because they were used, for each that a batch may evict.
/// Without it, the hand could go round the whole cache three times.
const SPARED_PER_EVICTED: usize = 8;

/// The number of peers' versions for each counter, for which a cache that has heard of peers takes fewer counters.
const RESERVED_VERSIONS: usize = 2;

/// The sizes of a [`Cache`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Capacity {
    /// The number of counters at which the cache is full.
    pub counters: usize,
    /// The memory of the counters, including long keys, above which the cache is full. Peers' versions get the rest of it.
    pub bytes: usize,
    /// The size of the filter of uncached counters.
    pub filter_bytes: usize,
}

impl Capacity {
    /// Returns the sizes of a cache that uses this many bytes for its counters and its filter together.
    pub fn of_bytes(bytes: usize) -> Self {
        let filter_bytes = (bytes / 10).min(1 << 28);
        let bytes = bytes - filter_bytes;
        Self {
            // Slots are never given back, so they must leave some room for long keys.
            counters: (bytes / SLOT_BYTES / 8 * 7).min(u32::MAX as usize / 2),
            bytes,
            filter_bytes,
        }
    }
}

/// The working set of counters.
#[derive(Clone, Hash, Debug)]
pub struct Cache {
    /// The last two segments of this process's store keys.
    writer: String,
    capacity: Capacity,
    slots: Slots,
    peer_versions: PeerVersions,
    /// Whether a merge has changed an entry of this generation, so that the table may be ahead of the slots.
    is_forked: bool,
    /// The next candidate for eviction.
    hand: u32,
    staged: Vec<Staged>,
    staged_bytes: usize,
    /// One bit for each position in `slots`, which is set if the table lacks a committed version of that counter.
    unpublished: Vec<u64>,
    unpublished_bytes: usize,
    sweep: Sweep,
    /// The directions in which uncached counters may have entries. It is `None` as long as the cache has all counters.
    uncached: Option<Filter>,
    /// The number of counters that have counts, whether or not they are cached.
    total_counters: u64,
    /// The total length of the paths at which a [list](Cache::list) is full.
    max_listed_bytes: usize,
    /// The maximum size of a batch of evictions.
    evicted_together: usize,
}

/// A counter with amounts that await a commit, by direction.
#[derive(Clone, Hash, Debug)]
struct Staged {
    position: u32,
    amounts: [u64; 2],
}

/// The process that writes an entry.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum WrittenBy {
    Own,
    Peer(WriterId),
    /// A process whose versions only the table has.
    Unlisted,
}

/// The progress of the publications, which go round the cache.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Sweep {
    round: u64,
    position: u32,
}

/// A counter in a [`Cache`].
#[derive(Debug)]
pub struct Cached<'a> {
    cache: &'a mut Cache,
    position: u32,
}

/// Committed versions that a [`Cache`] has published. Pass them to [`Replica::publish`](super::Replica::publish), and
/// add them to the table before the next [`Cache::fetch`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[must_use]
pub struct Published {
    /// The entries, which are not yet sorted.
    pub(super) entries: Entries,
    pub(super) root_digest_change: RootDigest,
}

impl Cache {
    /// Creates an empty cache. Pass every stored entry to [`Cache::preload`], and then call [`Cache::end_preload`].
    pub fn new(config: &Config, capacity: Capacity) -> Self {
        let seed = config.hash_seed;
        Self {
            writer: config.writer(),
            capacity,
            slots: Slots::new(seed, config.thresholds.migrated_together),
            peer_versions: PeerVersions::new(
                seed as u64,
                capacity.counters,
                capacity.bytes,
                config.thresholds.versions_per_counter,
            ),
            is_forked: false,
            hand: 0,
            staged: Vec::new(),
            staged_bytes: 0,
            unpublished: Vec::new(),
            unpublished_bytes: 0,
            sweep: Sweep::default(),
            uncached: None,
            total_counters: 0,
            max_listed_bytes: config.thresholds.listed_bytes,
            evicted_together: config.thresholds.evicted_together,
        }
    }

    /// Adds a stored entry to its counter, unless there is no room for that counter.
    pub fn preload(&mut self, key: &str, version: Version) {
        let prefix = prefix_of(key).unwrap_or_default();
        let Some((direction, path)) = split_prefix(prefix) else {
            return;
        };
        let cached = self.slots.find(path);
        let Some(position) = cached.or_else(|| self.admit(direction, path)) else {
            return;
        };
        let writer = self.writer_named(&key[prefix.len()..]);
        self.add_stored(position, direction, writer, version);
    }

    /// Returns the writer whose store keys end with `name`.
    fn writer_named(&mut self, name: &str) -> WrittenBy {
        if name == self.writer {
            return WrittenBy::Own;
        }
        // The earlier generations of this node write no more, and each action has a name of its own.
        let own_node = self.writer.trim_end_matches(|digit| digit != '/');
        if name.starts_with(own_node) || is_shared(name) {
            return WrittenBy::Unlisted;
        }
        self.peer_versions
            .writer(name)
            .map_or(WrittenBy::Unlisted, WrittenBy::Peer)
    }

    /// Adds an entry of the table to a counter that has just entered the cache.
    fn add_stored(
        &mut self,
        position: u32,
        direction: Direction,
        writer: WrittenBy,
        version: Version,
    ) {
        self.slots.resize(position, |slot| match writer {
            WrittenBy::Own => {
                slot.set_own(direction, version);
                slot.set_published(direction, version);
            }
            WrittenBy::Peer(_) | WrittenBy::Unlisted => {
                slot.replace_other(direction, 0, version.total)
            }
        });
        if let WrittenBy::Peer(id) = writer {
            self.peer_versions.set(position, id, direction, version);
        }
    }

    /// Counts the stored counters. Reads the whole table again, unless all of them are cached.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn end_preload<T: Table>(&mut self, table: &T) -> Result<(), T::Error> {
        self.total_counters = if self.has_all() {
            self.counters() as u64
        } else {
            Listing::count(table, usize::MAX)?
        };
        Ok(())
    }

    /// Adds an uncached counter that gets an entry, if this is its first one and there is room. Returns its position.
    fn admit(&mut self, direction: Direction, path: &str) -> Option<u32> {
        // No read includes an entry whose key is not in normal form.
        if !path::is_normal(path) {
            return None;
        }
        // The sums of a counter with other stored entries would be incomplete without a read of the table.
        if self.is_full() || self.may_be_stored(path) != [false; 2] {
            self.note_uncached(direction, self.slots.hash(path.as_bytes()));
            return None;
        }
        Some(self.insert(path))
    }

    /// Adds a counter without entries, and returns its position.
    fn insert(&mut self, path: &str) -> u32 {
        let position = self.slots.insert(path);
        self.limit_peer_versions();
        position
    }

    fn limit_peer_versions(&mut self) {
        let free_bytes = self.capacity.bytes.saturating_sub(self.counter_bytes());
        self.peer_versions.limit(free_bytes, self.slots.positions());
    }

    fn counter_bytes(&self) -> usize {
        self.slots.positions().min(self.capacity.counters) * SLOT_BYTES + self.slots.heap_bytes()
    }

    /// Returns the approximate memory of the peers' versions.
    pub fn peer_version_bytes(&self) -> usize {
        self.peer_versions.bytes()
    }

    fn note_uncached(&mut self, direction: Direction, hash: u64) {
        let bytes = self.capacity.filter_bytes;
        let filter = self.uncached.get_or_insert_with(|| Filter::new(bytes));
        filter.insert(directed(direction, hash));
    }

    /// Returns, for each direction, whether an uncached counter may have entries.
    fn may_be_stored(&self, path: &str) -> [bool; 2] {
        let Some(filter) = &self.uncached else {
            return [false; 2];
        };
        let hash = self.slots.hash(path.as_bytes());
        DIRECTIONS.map(|direction| filter.may_contain(directed(direction, hash)))
    }

    /// Returns whether a counter is known to have no counts, without being cached.
    pub fn is_absent(&self, key: &DataKey) -> bool {
        let path = &key.as_str()[1..];
        self.slots.find(path).is_none() && self.may_be_stored(path) == [false; 2]
    }

    /// Returns whether every stored counter is cached.
    pub fn has_all(&self) -> bool {
        self.uncached.is_none()
    }

    /// Returns the number of cached counters that have counts. O(cached counters).
    pub fn counters(&self) -> usize {
        self.slots
            .iter()
            .filter(|(_, slot)| !slot.is_zero())
            .count()
    }

    /// Returns the number of counters that have counts, cached or not, including staged ones.
    pub fn total_counters(&self) -> u64 {
        self.total_counters
    }

    /// Returns the positions of all cached counters. A counter keeps its position until it is evicted.
    pub fn positions(&self) -> Range<u32> {
        0..self.slots.positions() as u32
    }

    /// Removes up to `count` of the first `positions`, and returns the sorted paths of the counters there that have counts.
    pub fn list(&self, positions: &mut Range<u32>, count: usize) -> Vec<String> {
        let mut paths = Vec::new();
        let mut bytes = 0;
        for position in positions.take(count) {
            let slot = &self.slots[position];
            if !slot.is_free() && !slot.is_zero() {
                bytes += slot.path().len();
                paths.push(path_of(slot).to_owned());
            }
            if bytes >= self.max_listed_bytes {
                break;
            }
        }
        paths.sort_unstable();
        paths
    }

    /// Returns the paths of the counters that have no other counts than staged ones.
    pub fn new_paths(&self) -> impl Iterator<Item = &str> {
        let slots = self
            .staged
            .iter()
            .map(|staged| &self.slots[staged.position]);
        slots
            .filter(|slot| !slot.has_committed_counts())
            .map(path_of)
    }

    /// Returns the approximate size of the entries that the next commit changes.
    #[inline]
    pub fn staged_bytes(&self) -> usize {
        self.staged_bytes
    }

    /// Returns the approximate size of the entries that are committed but not published.
    pub fn unpublished_bytes(&self) -> usize {
        self.unpublished_bytes
    }

    /// Returns a cached counter, by its key in normal form. The leading slash is optional.
    #[inline(always)]
    pub fn get(&mut self, key: &str) -> Option<Cached<'_>> {
        let position = self.slots.find(path::strip(key))?;
        self.slots[position].note_use();
        Some(Cached {
            cache: self,
            position,
        })
    }

    /// Returns a counter, after adding it to the cache if necessary, even if that [is full](Cache::is_full).
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn fetch<T: Table>(&mut self, key: &DataKey, table: &T) -> Result<Cached<'_>, T::Error> {
        let path = &key.as_str()[1..];
        let position = match self.slots.find(path) {
            Some(position) => position,
            None => {
                let stored = self.read(path, table)?;
                self.load(path, &stored)
            }
        };
        Ok(Cached {
            cache: self,
            position,
        })
    }

    /// Adds an uncached counter with its stored entries, and returns its position.
    fn load(&mut self, path: &str, stored: &Entries) -> u32 {
        let position = self.insert(path);
        for (key, version) in stored.iter() {
            let prefix = prefix_of(key).expect("it is a sub-counter");
            let (direction, _) = split_prefix(prefix).expect("it is a sub-counter");
            let writer = self.writer_named(&key[prefix.len()..]);
            self.add_stored(position, direction, writer, version);
        }
        position
    }

    /// Returns the stored entries of an uncached counter.
    fn read<T: Table>(&self, path: &str, table: &T) -> Result<Entries, T::Error> {
        let mut stored = Entries::default();
        self.scan_stored(path, table, &mut |key, version| {
            stored.push(key, version);
            ControlFlow::Continue(())
        })?;
        Ok(stored)
    }

    /// Visits the stored entries of an uncached counter. A break skips the rest of one direction.
    fn scan_stored<T: Table>(
        &self,
        path: &str,
        table: &T,
        visit: &mut Visitor<'_>,
    ) -> Result<(), T::Error> {
        let may_be_stored = self.may_be_stored(path);
        // The store keys of decrements come first.
        for direction in [Direction::Decr, Direction::Incr] {
            if !may_be_stored[direction as usize] {
                continue;
            }
            let mut prefix = String::with_capacity(entry_bytes(path.len(), ""));
            push_prefix(direction, path, &mut prefix);
            table.scan_counter(&prefix, &mut |key, version| {
                match place(&prefix, key) {
                    Place::Outside => return ControlFlow::Break(()),
                    Place::Nested => {}
                    Place::Own => visit(key, version)?,
                }
                ControlFlow::Continue(())
            })?;
        }
        Ok(())
    }

    /// Adds the staged amounts to their sub-counters (CTR-22), and appends the new versions to `record`.
    /// Write the record to the log before the next publication or eviction.
    pub fn commit(&mut self, record: &mut Record) {
        if !self.staged.is_empty() {
            record.push_writer(&self.writer);
        }
        self.unpublished
            .resize(self.slots.positions().div_ceil(64), 0);
        for &Staged { position, amounts } in &self.staged {
            self.slots.resize(position, |slot| {
                slot.set_staged(None);
                for direction in DIRECTIONS {
                    let amount = amounts[direction as usize];
                    if amount == 0 {
                        continue;
                    }
                    let old = slot.own(direction);
                    let new = old.after_commit(amount);
                    // An entry is counted once, however many commits precede its publication. A saturated version does not
                    // change, and so needs none.
                    if old == slot.published(direction) && new != old {
                        self.unpublished[position as usize / 64] |= 1 << (position % 64);
                        self.unpublished_bytes += entry_bytes(slot.path().len(), &self.writer);
                    }
                    record.push_count(direction, slot.path(), new);
                    slot.set_own(direction, new);
                }
            });
        }
        self.staged.clear();
        self.staged_bytes = 0;
    }

    /// Continues the sweep until it has published `max_bytes`, or everything.
    pub fn publish(&mut self, max_bytes: usize) -> Published {
        let mut published = Published::default();
        let first_round = self.sweep.round;
        while self.unpublished_bytes > 0 && published.entries.bytes() < max_bytes {
            if let Some(position) = self.next_unpublished(self.sweep.position) {
                self.publish_counter(position, &mut published);
                self.sweep.position = position + 1;
            } else {
                // If the bitmap lacked a counter, this loop would otherwise hold the lock of the cache forever.
                assert!(
                    self.sweep.round == first_round,
                    "one round publishes every counter"
                );
                self.sweep.round += 1;
                self.sweep.position = 0;
            }
        }
        // This completes every awaited sweep. Otherwise the next commit would make `has_swept` false again.
        if self.unpublished_bytes == 0 {
            self.sweep = self.sweep_end();
        }
        published
    }

    /// Returns the progress at which every commit so far will have been published.
    pub fn sweep_end(&self) -> Sweep {
        Sweep {
            // A counter behind the current position is reached only in the next round.
            round: self.sweep.round + 1,
            ..self.sweep
        }
    }

    /// Returns whether every commit is published that preceded the call of [`Cache::sweep_end`] that returned `end`.
    pub fn has_swept(&self, end: Sweep) -> bool {
        self.unpublished_bytes == 0 || self.sweep >= end
    }

    fn next_unpublished(&self, first: u32) -> Option<u32> {
        let mut mask = u64::MAX << (first % 64);
        let words = self.unpublished.get(first as usize / 64..)?;
        for (index, word) in (first / 64..).zip(words) {
            if word & mask != 0 {
                return Some(index * 64 + (word & mask).trailing_zeros());
            }
            mask = u64::MAX;
        }
        None
    }

    /// Adds a counter's unpublished versions, if any, to `published`.
    fn publish_counter(&mut self, position: u32, published: &mut Published) {
        for direction in DIRECTIONS {
            let slot = &self.slots[position];
            let old = slot.published(direction);
            let new = slot.own(direction);
            if old == new {
                continue;
            }
            let path = path_of(slot);
            let key = published.entries.push_with(new, |key| {
                push_prefix(direction, path, key);
                key.push_str(&self.writer);
            });
            published.root_digest_change.replace(key, old, new);
            self.unpublished[position as usize / 64] &= !(1 << (position % 64));
            self.unpublished_bytes -= entry_bytes(path.len(), &self.writer);
            self.slots
                .resize(position, |slot| slot.set_published(direction, new));
        }
    }

    /// Returns whether the driver should [evict](Cache::evict) before it fetches another counter.
    pub fn is_full(&self) -> bool {
        let Capacity {
            counters, bytes, ..
        } = self.capacity;
        let positions = self.slots.positions();
        let reserved = self.peer_versions.writer_count().min(RESERVED_VERSIONS) * CELL_BYTES;
        // A new position stays for good, so it must leave room for the versions of all.
        let needs_position = self.slots.len() == positions;
        let lacks_room =
            reserved > 0 && self.counter_bytes() + SLOT_BYTES + (positions + 1) * reserved > bytes;
        self.slots.len() >= counters
            || self.counter_bytes() > bytes
            || (needs_position && lacks_room)
    }

    /// Evicts some counters that were not used lately, until the cache is not full, unless nearly all are staged. Returns
    /// their unpublished versions.
    pub fn evict(&mut self) -> Published {
        let mut published = Published::default();
        // During a large transaction, the hand would go round the whole cache for each of the few other counters.
        if self.slots.len() - self.staged.len() <= self.slots.len() / 32 {
            return published;
        }
        let kept = self.slots.len() - self.evicted_together.min(self.slots.len() / 16);
        let max_spared = SPARED_PER_EVICTED * self.evicted_together;
        let mut spared = 0;
        while ((self.slots.len() > kept && spared < max_spared) || self.is_full())
            && self.slots.len() > self.staged.len()
        {
            let position = self.hand;
            self.hand = (position + 1) % self.slots.positions() as u32;
            let slot = &mut self.slots[position];
            // A staged counter must keep its position until its commit.
            if slot.is_free() || slot.staged().is_some() {
                continue;
            }
            if slot.age() && spared < max_spared {
                spared += 1;
            } else {
                self.evict_counter(position, &mut published);
            }
        }
        published
    }

    fn evict_counter(&mut self, position: u32, published: &mut Published) {
        // The next fetch of this counter reads the table, which must therefore get its latest versions.
        self.publish_counter(position, published);
        let slot = &self.slots[position];
        let has_entries = DIRECTIONS.map(|direction| slot.has_entries(direction));
        let hash = self.slots.remove(position);
        self.peer_versions.remove(position);
        for direction in DIRECTIONS {
            if has_entries[direction as usize] {
                self.note_uncached(direction, hash);
            }
        }
    }
}

impl Cached<'_> {
    /// Returns the exact sums of the increments and of the decrements, including staged ones.
    #[inline(always)]
    pub fn sums(&self) -> [u128; 2] {
        let slot = &self.cache.slots[self.position];
        let amounts = slot
            .staged()
            .map_or([0; 2], |index| self.cache.staged[index].amounts);
        let mut sums = amounts.map(u128::from);
        // Most counters have only one direction.
        for direction in DIRECTIONS {
            if slot.has_entries(direction) {
                let own = slot
                    .total(direction)
                    .saturating_add(amounts[direction as usize]);
                sums[direction as usize] = slot.others(direction) + u128::from(own);
            }
        }
        sums
    }

    /// Stages an amount for the next commit, saturating. Returns the total of this process's sub-counter, or 0 if the
    /// amount is 0.
    #[inline(always)]
    pub fn add(&mut self, direction: Direction, amount: u64) -> u64 {
        if amount == 0 {
            return 0;
        }
        let Self { cache, position } = self;
        let slot = &mut cache.slots[*position];
        let total = slot.total(direction);
        let index = slot.staged().unwrap_or(cache.staged.len());
        if index == cache.staged.len() {
            cache.total_counters += u64::from(total == 0 && slot.is_zero());
            slot.set_staged(Some(index));
            cache.staged.push(Staged {
                position: *position,
                amounts: [0; 2],
            });
        }
        let staged = &mut cache.staged[index].amounts[direction as usize];
        if *staged == 0 {
            cache.staged_bytes += entry_bytes(slot.path().len(), &cache.writer);
        }
        *staged = staged.saturating_add(amount);
        total.saturating_add(*staged)
    }

    /// Returns the [size of the staged entries](Cache::staged_bytes) of all counters.
    #[inline]
    pub fn all_staged_bytes(&self) -> usize {
        self.cache.staged_bytes
    }

    /// Undoes a call of [`Cached::add`] that did not saturate (CTR-42).
    ///
    /// # Panics
    /// If the amount is no longer staged.
    pub fn unstage(self, direction: Direction, amount: u64) {
        if amount == 0 {
            return;
        }
        let Self { cache, position } = self;
        let slot = &cache.slots[position];
        let index = slot.staged().expect("the amount is staged");
        let amounts = &mut cache.staged[index].amounts;
        let staged = &mut amounts[direction as usize];
        *staged = staged.checked_sub(amount).expect("the amount is staged");
        if *staged == 0 {
            cache.staged_bytes -= entry_bytes(slot.path().len(), &cache.writer);
        }
        // A counter that stayed staged would be listed as one that has counts.
        if *amounts == [0; 2] {
            cache.staged.swap_remove(index);
            cache.slots[position].set_staged(None);
            cache.total_counters -= u64::from(cache.slots[position].is_zero());
            if let Some(moved) = cache.staged.get(index) {
                cache.slots[moved.position].set_staged(Some(index));
            }
        }
    }
}

fn path_of(slot: &Slot) -> &str {
    str::from_utf8(slot.path()).expect("a slot is made from text")
}

/// Returns the hash of one direction of a counter. Only its low bits differ, so that both share a word of the filter.
fn directed(direction: Direction, hash: u64) -> u64 {
    hash ^ (direction as u64 * 0x9e_37_79)
}

#[inline]
fn entry_bytes(path_len: usize, writer: &str) -> usize {
    "/STATS/incr//".len() + path_len + writer.len() + ENTRY_OVERHEAD
}
