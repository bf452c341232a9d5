//! The counters that a process counts or reads, in bounded memory (CTR-36).
//!
//! A count is first *staged*. A commit turns the staged amounts into new versions and a log record. These versions
//! enter the [`Table`] and reach the peers only when they are *published*, so that many commits of a key cost one
//! entry. A *sweep* over the cache publishes them in slices of bounded size. Counters are evicted by generalized CLOCK, which
//! publishes them too.
//!
//! A copy of the store can still bring unpublished versions to a peer. Before each merge, the driver must therefore
//! check [`Replica::must_publish_before`](super::Replica::must_publish_before).
//!
//! The model `counter/cache` compares this with [`Replica::commit`](super::Replica::commit).

use std::ops::{ControlFlow, Range};

use super::defect::Defect;
use super::entries::{Changes, ENTRY_OVERHEAD, Entries, Version};
use super::faulty;
use super::filter::Filter;
use super::listing::{self, Listing};
use super::record::Record;
use super::replica::Config;
use super::slot::{Counts, Slot};
use super::slots::{SLOT_BYTES, Slots};
use super::summary::Summary;
use super::table::Table;
use crate::space::{parse_prefix, place, prefix_of, push_prefix};
use crate::{DataKey, Direction, Place};

const DIRECTIONS: [Direction; 2] = [Direction::Incr, Direction::Decr];

/// The maximum number of counters that are evicted together, unless they free too little. A batch shares one insertion
/// into the table.
const EVICTED_TOGETHER: usize = 4096;

/// The maximum number of counters that one eviction spares because they were used. Without it, the hand could go round
/// the whole cache three times.
const MAX_SPARED: usize = 8 * EVICTED_TOGETHER;

/// The sizes of a [`Cache`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub struct Capacity {
    /// The number of counters at which the cache is full.
    pub counters: usize,
    /// The memory of the counters, including long keys, above which the cache is full.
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
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Cache {
    /// The last two segments of this process's store keys.
    writer: String,
    capacity: Capacity,
    slots: Slots,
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
    pub(super) defect: Option<Defect>,
}

/// A counter with amounts that await a commit. It is unpacked, since it may be counted again.
#[derive(Clone, Debug)]
struct Staged {
    position: u32,
    counts: Counts,
    amounts: [u64; 2],
}

/// The progress of the publications, which go round the cache.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
#[doc(hidden)]
pub struct Sweep {
    round: u64,
    position: u32,
}

/// A counter in a [`Cache`].
#[derive(Debug)]
#[doc(hidden)]
pub struct Cached<'a> {
    cache: &'a mut Cache,
    position: u32,
}

/// Committed versions that a [`Cache`] has published. Pass them to [`Replica::publish`](super::Replica::publish), and
/// add them to the table before the next [`Cache::fetch`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[must_use]
#[doc(hidden)]
pub struct Published {
    /// The entries, which are not yet sorted.
    pub(super) entries: Entries,
    pub(super) summary_change: Summary,
}

impl Cache {
    /// Creates an empty cache. Pass every stored entry to [`Cache::preload`], and then call [`Cache::end_preload`].
    pub fn new(config: &Config, capacity: Capacity) -> Self {
        Self {
            writer: config.writer(),
            capacity,
            // A random seed keeps clients from choosing keys that collide.
            slots: Slots::new(u128::from_le_bytes(config.generation.0) as u64),
            hand: 0,
            staged: Vec::new(),
            staged_bytes: 0,
            unpublished: Vec::new(),
            unpublished_bytes: 0,
            sweep: Sweep::default(),
            uncached: None,
            total_counters: 0,
            defect: config.defect,
        }
    }

    /// Adds a stored entry to its counter, unless there is no room for that counter.
    pub fn preload(&mut self, key: &str, version: Version) {
        let prefix = prefix_of(key).unwrap_or_default();
        // No read includes an entry whose key is not in normal form.
        let Some((direction, path)) = parse_prefix(prefix) else {
            return;
        };
        let is_own = key[prefix.len()..] == self.writer;
        let cached = self.slots.find(path);
        let Some(position) = cached.or_else(|| self.admit(direction, path)) else {
            return;
        };
        let index = direction as usize;
        self.change(position, |counts| {
            if is_own {
                counts.own[index] = version;
                counts.published[index] = version;
            } else {
                counts.others[index] += u128::from(version.total);
            }
        });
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

    /// Counts the uncached counters to which a merge gives their first entries. Call it before `table` has the changes,
    /// and fetch or evict nothing until they are [raised](Cache::raise).
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn count_new<T: Table>(&mut self, changes: &Changes, table: &T) -> Result<(), T::Error> {
        for path in self.possibly_new(changes) {
            let stored = self.read(path, self.may_be_stored(path), table)?;
            self.total_counters += u64::from(stored == Counts::default());
        }
        Ok(())
    }

    /// Returns the distinct paths of the uncached counters that may have had no entries before a merge.
    fn possibly_new<'a>(&self, changes: &'a Changes) -> Vec<&'a str> {
        let Changes { entries, increases } = changes;
        // A sum that rose by less than its new totals had counts before. This spares most merges the reads of the table.
        let totals = (!self.has_all())
            .then(|| entries.increases_over(&vec![Version::default(); entries.len()]));
        let mut paths = Vec::new();
        for (index, ((_, key), increase)) in increases.iter().enumerate() {
            let path = &key.as_str()[1..];
            let had_counts = totals
                .as_ref()
                .is_some_and(|totals| totals[index].1 != *increase);
            if !had_counts && self.slots.find(path).is_none() {
                paths.push(path);
            }
        }
        paths.sort_unstable();
        paths.dedup();
        paths
    }

    /// Records that a merge raised a sum of a counter. If the exact `increase` is unknown, the sums are loaded again.
    ///
    /// The increase is added to the other generations' sum, so it must not include a count that this cache committed.
    pub fn raise(&mut self, direction: Direction, key: &DataKey, increase: Option<u64>) {
        let path = &key.as_str()[1..];
        let cached = self.slots.find(path);
        self.total_counters +=
            u64::from(cached.is_some_and(|position| self.slots[position].is_zero()));
        let Some(position) = cached.or_else(|| self.admit(direction, path)) else {
            return;
        };
        match increase {
            Some(increase) => self.change(position, |counts| {
                counts.others[direction as usize] += u128::from(increase);
            }),
            None => self.slots[position].set_loaded(false),
        }
    }

    /// Adds an uncached counter that gets an entry, if this is its first one and there is room. Returns its position.
    fn admit(&mut self, direction: Direction, path: &str) -> Option<u32> {
        // The sums of a counter with other stored entries would be incomplete without a read of the table.
        if self.is_full() || self.may_be_stored(path) != [false; 2] {
            self.note_uncached(direction, self.slots.hash(path.as_bytes()));
            return None;
        }
        let position = self.slots.insert(path);
        self.slots[position].set_loaded(true);
        Some(position)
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
            if bytes >= listing::MAX_BYTES {
                break;
            }
        }
        paths.sort_unstable();
        paths
    }

    /// Returns the paths of the counters that are known to have no other counts than staged ones.
    pub fn new_paths(&self) -> impl Iterator<Item = &str> {
        let staged = self.staged.iter();
        let new = staged.filter(|staged| staged.counts == Counts::default());
        let slots = new.map(|staged| &self.slots[staged.position]);
        slots.filter(|slot| slot.is_loaded()).map(path_of)
    }

    /// Returns the approximate size of the entries that the next commit changes.
    pub fn staged_bytes(&self) -> usize {
        self.staged_bytes
    }

    /// Returns the approximate size of the entries that are committed but not published.
    pub fn unpublished_bytes(&self) -> usize {
        self.unpublished_bytes
    }

    /// Returns a cached counter. Only the normal form of its key finds it, with or without the leading slash.
    #[inline]
    pub fn get(&mut self, key: &str) -> Option<Cached<'_>> {
        let position = self.slots.find(key.strip_prefix('/').unwrap_or(key))?;
        self.slots[position].note_use();
        Some(Cached {
            cache: self,
            position,
        })
    }

    /// Returns a counter, after adding it to the cache if necessary, even if that [is full](Cache::is_full).
    /// Its [sums](Cached::sums) are known.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn fetch<T: Table>(&mut self, key: &DataKey, table: &T) -> Result<Cached<'_>, T::Error> {
        let path = &key.as_str()[1..];
        let position = match self.slots.find(path) {
            Some(position) if !self.slots[position].is_loaded() => {
                let stored = self.read(path, [true; 2], table)?;
                self.change(position, |counts| counts.others = stored.others);
                self.slots[position].set_loaded(true);
                position
            }
            Some(position) => position,
            None => {
                let stored = self.read(path, self.may_be_stored(path), table)?;
                self.insert(path, stored)
            }
        };
        Ok(Cached {
            cache: self,
            position,
        })
    }

    /// Adds an uncached counter with its stored state, and returns its position.
    pub(super) fn insert(&mut self, path: &str, stored: Counts) -> u32 {
        if self.defect == Some(Defect::EvictedTotalForgotten) {
            return faulty::insert(self, path, stored);
        }
        let position = self.slots.insert(path);
        self.change(position, |counts| *counts = stored);
        self.slots[position].set_loaded(true);
        position
    }

    /// Returns the stored state of a counter in the selected directions.
    fn read<T: Table>(
        &self,
        path: &str,
        directions: [bool; 2],
        table: &T,
    ) -> Result<Counts, T::Error> {
        let mut counts = Counts::default();
        for index in (0..2).filter(|index| directions[*index]) {
            let mut prefix = String::with_capacity(entry_bytes(path.len(), ""));
            push_prefix(DIRECTIONS[index], path, &mut prefix);
            table.scan_counter(&prefix, &mut |key, version| {
                match place(&prefix, key) {
                    Place::Outside => return ControlFlow::Break(()),
                    Place::Nested => {}
                    Place::Own if key[prefix.len()..] == self.writer => counts.own[index] = version,
                    Place::Own => counts.others[index] += u128::from(version.total),
                }
                ControlFlow::Continue(())
            })?;
        }
        counts.published = counts.own;
        Ok(counts)
    }

    /// Changes the committed state of a counter, whether or not it is staged.
    fn change(&mut self, position: u32, change: impl FnOnce(&mut Counts)) {
        if let Some(index) = self.slots[position].staged() {
            return change(&mut self.staged[index].counts);
        }
        let mut counts = self.slots[position].counts();
        change(&mut counts);
        self.slots.resize(position, |slot| slot.set_counts(&counts));
    }

    /// Adds the staged amounts to their sub-counters (CTR-22), and appends the new versions to `record`. `height` is
    /// [`Replica::log_height`](super::Replica::log_height). Write the record to the log before the next publication
    /// or eviction.
    pub fn commit(&mut self, height: u64, record: &mut Record) {
        if !self.staged.is_empty() {
            record.push_writer(&self.writer);
        }
        self.unpublished
            .resize(self.slots.positions().div_ceil(64), 0);
        for staged in &mut self.staged {
            let Staged {
                position,
                counts,
                amounts,
            } = staged;
            let path = self.slots[*position].path();
            for index in (0..2).filter(|index| amounts[*index] > 0) {
                let own = &mut counts.own[index];
                let was_published = *own == counts.published[index];
                *own = own.after_commit(amounts[index], height);
                // An entry is counted once, however many commits precede its publication. A saturated version does not
                // change, and so needs none.
                if was_published && *own != counts.published[index] {
                    self.unpublished[*position as usize / 64] |= 1 << (*position % 64);
                    self.unpublished_bytes += entry_bytes(path.len(), &self.writer);
                }
                record.push_own(DIRECTIONS[index], path, *own);
            }
            self.slots.resize(*position, |slot| slot.set_counts(counts));
        }
        self.staged.clear();
        self.staged_bytes = 0;
    }

    /// Continues the sweep until it has published `max_bytes`, or everything.
    pub fn publish(&mut self, max_bytes: usize) -> Published {
        let mut published = Published::default();
        while self.unpublished_bytes > 0 && published.entries.bytes() < max_bytes {
            if let Some(position) = self.next_unpublished(self.sweep.position) {
                self.publish_counter(position, &mut published);
                self.sweep.position = position + 1;
            } else {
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
        if self.defect == Some(Defect::SweepEndsEarly) {
            return self.sweep;
        }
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

    /// Adds a counter's unpublished versions, if any, to `published`. Returns its state.
    fn publish_counter(&mut self, position: u32, published: &mut Published) -> Counts {
        let mut before = Counts::default();
        self.change(position, |counts| {
            before = *counts;
            counts.published = counts.own;
        });
        let path = path_of(&self.slots[position]);
        for index in (0..2).filter(|index| before.own[*index] != before.published[*index]) {
            let version = before.own[index];
            let key = published.entries.push_with(version, |key| {
                push_prefix(DIRECTIONS[index], path, key);
                key.push_str(&self.writer);
            });
            published
                .summary_change
                .replace(key, before.published[index], version);
            self.unpublished[position as usize / 64] &= !(1 << (position % 64));
            self.unpublished_bytes -= entry_bytes(path.len(), &self.writer);
        }
        before
    }

    /// Returns whether the driver should [evict](Cache::evict) before it fetches another counter.
    pub fn is_full(&self) -> bool {
        let Capacity {
            counters, bytes, ..
        } = self.capacity;
        let slot_bytes = self.slots.positions().min(counters) * SLOT_BYTES;
        self.slots.len() >= counters || slot_bytes + self.slots.heap_bytes() > bytes
    }

    /// Evicts some counters that were not used lately, until the cache is not full, unless nearly all are staged. Returns
    /// their unpublished versions.
    pub fn evict(&mut self) -> Published {
        let mut published = Published::default();
        // During a large transaction, the hand would go round the whole cache for each of the few other counters.
        if self.slots.len() - self.staged.len() <= self.slots.len() / 32 {
            return published;
        }
        let kept = self.slots.len() - EVICTED_TOGETHER.min(self.slots.len() / 16);
        let mut spared = 0;
        while ((self.slots.len() > kept && spared < MAX_SPARED) || self.is_full())
            && self.slots.len() > self.staged.len()
        {
            let position = self.hand;
            self.hand = (position + 1) % self.slots.positions() as u32;
            let slot = &mut self.slots[position];
            // A staged counter must keep its position until its commit.
            if slot.is_free() || slot.staged().is_some() {
                continue;
            }
            if slot.age() && spared < MAX_SPARED {
                spared += 1;
            } else {
                self.evict_counter(position, &mut published);
            }
        }
        published
    }

    fn evict_counter(&mut self, position: u32, published: &mut Published) {
        // The next fetch of this counter reads the table, which must therefore get its latest versions.
        let counts = self.publish_counter(position, published);
        let is_loaded = self.slots[position].is_loaded();
        let hash = self.slots.remove(position);
        for (index, direction) in DIRECTIONS.into_iter().enumerate() {
            let has_own = counts.own[index] != Version::default();
            // A counter whose sums are not loaded may have entries in either direction.
            if has_own || counts.others[index] > 0 || !is_loaded {
                self.note_uncached(direction, hash);
            }
        }
    }
}

impl Cached<'_> {
    /// Returns whether [`Cached::sums`] is known.
    #[inline]
    pub fn is_loaded(&self) -> bool {
        self.cache.slots[self.position].is_loaded()
    }

    /// Returns the exact sums of the increments and of the decrements, including staged ones, if they are known.
    #[inline]
    pub fn sums(&self) -> Option<[u128; 2]> {
        let sums = |counts: &Counts, amounts: [u64; 2]| {
            let own = |index: usize| counts.own[index].total.saturating_add(amounts[index]);
            [0, 1].map(|index| counts.others[index] + u128::from(own(index)))
        };
        let slot = &self.cache.slots[self.position];
        slot.is_loaded().then(|| match slot.staged() {
            Some(index) => sums(
                &self.cache.staged[index].counts,
                self.cache.staged[index].amounts,
            ),
            None => sums(&slot.counts(), [0; 2]),
        })
    }

    /// Stages an amount for the next commit, saturating. Returns the total of this process's sub-counter, or 0 if the
    /// amount is 0.
    #[inline]
    pub fn add(&mut self, direction: Direction, amount: u64) -> u64 {
        if amount == 0 {
            return 0;
        }
        let Self { cache, position } = self;
        let slot = &cache.slots[*position];
        let bytes = entry_bytes(slot.path().len(), &cache.writer);
        let index = slot.staged().unwrap_or(cache.staged.len());
        if index == cache.staged.len() {
            cache.total_counters += u64::from(slot.is_zero());
            cache.staged.push(Staged {
                position: *position,
                counts: slot.counts(),
                amounts: [0; 2],
            });
            cache
                .slots
                .resize(*position, |slot| slot.set_staged(index as u32));
        }
        let Staged {
            counts, amounts, ..
        } = &mut cache.staged[index];
        let staged = &mut amounts[direction as usize];
        if *staged == 0 {
            cache.staged_bytes += bytes;
        }
        *staged = staged.saturating_add(amount);
        counts.own[direction as usize].total.saturating_add(*staged)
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
            let counts = cache.staged.swap_remove(index).counts;
            cache
                .slots
                .resize(position, |slot| slot.set_counts(&counts));
            cache.total_counters -= u64::from(cache.slots[position].is_zero());
            if let Some(moved) = cache.staged.get(index) {
                cache
                    .slots
                    .resize(moved.position, |slot| slot.set_staged(index as u32));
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
