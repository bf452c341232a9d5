//! The algorithm of the counter, as a plain value without a lock, a log or a disk.
//!
//! A *writer* is a node together with its generation. For each key, a writer has two *sub-counters* that only grow: the
//! total of its increments, and that of its decrements. No other writer changes them, so the greater of two copies is
//! the newer one, and a merge keeps it. The value of a key is all increments minus all decrements.

mod clock;
mod conversion;
mod delta;
mod equality;
mod group;
mod handle;
mod index;
mod key_map;
mod maxima;
mod packed;
mod parts;
mod ranges;
mod saved;
mod sub_counter;
mod summary;
mod wire;

use std::collections::BTreeMap;
use std::ops::Range;
use std::{iter, mem};

use clock::Clock;
pub use conversion::{EntryError, UnsupportedKeyError};
pub use delta::{CounterDelta, CounterEntries, CounterEntry};
use group::{Group, Writer};
pub use handle::CounterHandle;
use key_map::{KeyId, KeyMap};
use maxima::Maxima;
pub use parts::ReplyCursor;
pub use saved::{RestartError, SavedCounters};
use sub_counter::{Slot, SubCounter, SubCounters, join};
pub use summary::CounterSummary;

use crate::keys::saturate;
use crate::path::KeyHasher;
use crate::transfer::Version;
use crate::{Direction, Generation};

/// A map of generation-keyed PN-counters, which replicas change independently and then merge.
///
/// ```
/// use concord_counter::{Generation, PnCounters};
///
/// let mut a = PnCounters::new("a", Generation([1; 16]));
/// let mut b = PnCounters::new("b", Generation([2; 16]));
/// a.increment("likes", 3)?;
/// b.merge(&a.take_changes());
///
/// // Node `a` loses its disk. Under a new generation, its new count adds to the old one.
/// let mut a = PnCounters::new("a", Generation([3; 16]));
/// a.increment("likes", 1)?;
/// a.merge(&b.changes_since(&a.summary()));
/// assert_eq!(a.value("likes"), 4);
/// # Ok::<(), concord_counter::OverflowError>(())
/// ```
///
/// Any string is a key, and different keys are different counters. A key is found in O(1). Keys that were chosen to
/// collide take O(log n), even if the generation is known.
///
/// # Replication
///
/// | link | send |
/// |---|---|
/// | reliable | [`take_changes`](Self::take_changes) to every peer |
/// | lossy | a [`summary`](Self::summary) now and then, which the peer answers with [`changes_since`](Self::changes_since) |
/// | lossy, with small messages | the same, answered with [`changes_in_parts`](Self::changes_in_parts) |
///
/// # Saving
///
/// **Only one copy may count under a generation**, or one's counts overwrite the other's. A serialized replica
/// therefore loads as [`SavedCounters`], which restarts under a new generation. A clone keeps the generation, so that
/// a model checker can branch: count in either the clone or its original.
///
/// Two replicas are equal if they have the same writer, the same sub-counters and the same
/// [changes](Self::take_changes), and know the same about the counts that they have missed. They then behave alike.
/// To test for convergence, compare their snapshots.
#[derive(Clone)]
pub struct PnCounters {
    counters: KeyMap,
    /// The writers in the order of their ids, beginning with this replica's.
    writers: Vec<KnownWriter>,
    /// A tree has no slow case that a peer could choose.
    ids: BTreeMap<Writer, WriterId>,
    /// The sub-counters that have changed since the last delta.
    changed: Vec<SubCounterId>,
}

/// The state of a key, beside the sub-counters of other writers. The arrays are indexed by [`Direction`].
#[derive(Clone, Default)]
struct Counter {
    /// The sums over all writers, so that a read need not visit them.
    sums: [u128; 2],
    /// The sub-counters of this replica's writer.
    own: [Version; 2],
}

#[derive(Clone)]
struct KnownWriter {
    writer: Writer,
    clock: Clock,
    /// This is empty for the replica's own writer, whose sub-counters are in the [`Counter`]s.
    sub_counters: SubCounters,
    maxima: Maxima,
}

/// The number of entries that a merge looks up together.
const BATCH: usize = 32;

type WriterId = u32;

/// The id of a replica's own writer.
const OWN: WriterId = 0;

#[derive(Clone, Copy)]
struct SubCounterId {
    writer: WriterId,
    /// The position in the writer's list, or the [`Slot`] of an own sub-counter.
    position: u32,
}

/// The error for an amount that would raise a counter's increments or decrements above [`u64::MAX`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "the counter's increments or decrements would add up to more than 2^64-1; nothing was changed"
)]
#[non_exhaustive]
pub struct OverflowError;

impl PnCounters {
    /// Creates an empty replica. `node` must never have used `generation` before, so draw it at random, for example
    /// with `Generation::random` of the feature `random`.
    ///
    /// In a delta, the slashes and percent signs of `node` are escaped.
    pub fn new(node: &str, generation: Generation) -> Self {
        Self::of(Writer::new(node, generation))
    }

    fn of(writer: Writer) -> Self {
        // Clients that choose keys cannot predict a random generation, and no result depends on the hashes.
        let hasher = KeyHasher::new(u128::from_le_bytes(writer.generation.0));
        Self {
            counters: KeyMap::new(hasher),
            ids: BTreeMap::from([(writer.clone(), OWN)]),
            writers: vec![KnownWriter::new(writer)],
            changed: Vec::new(),
        }
    }

    /// Adds `amount` to a counter, and returns its new [value](Self::value). O(1).
    ///
    /// # Errors
    /// If the increments that this replica knows would add up to more than [`u64::MAX`]. Nothing changes.
    #[inline]
    pub fn increment(&mut self, key: &str, amount: u64) -> Result<u64, OverflowError> {
        self.count(key, Direction::Incr, amount)
    }

    /// Subtracts `amount` from a counter, and returns its new [value](Self::value). O(1).
    ///
    /// # Errors
    /// If the decrements that this replica knows would add up to more than [`u64::MAX`]. Nothing changes.
    #[inline]
    pub fn decrement(&mut self, key: &str, amount: u64) -> Result<u64, OverflowError> {
        self.count(key, Direction::Decr, amount)
    }

    #[inline(always)]
    fn count(
        &mut self,
        key: &str,
        direction: Direction,
        amount: u64,
    ) -> Result<u64, OverflowError> {
        // No counter is empty: a zero inserts none, and a new one cannot overflow.
        if amount == 0 {
            std::hint::cold_path();
            return Ok(self.value(key));
        }
        let key = self.counters.id_or_insert(key);
        self.add(key, direction, amount)
    }

    /// Adds a positive amount to this replica's own sub-counter.
    #[inline(always)]
    fn add(&mut self, key: KeyId, direction: Direction, amount: u64) -> Result<u64, OverflowError> {
        let (counter, is_changed) = self.counters.counter_mut(key);
        let sum = u64::try_from(counter.sums[direction as usize]).ok();
        let sum = sum.and_then(|sum| sum.checked_add(amount));
        counter.sums[direction as usize] = sum.ok_or(OverflowError)?.into();
        let value = counter.value();
        let KnownWriter { clock, maxima, .. } = &mut self.writers[OWN as usize];
        let priority = clock.advance(amount);
        let own = &mut counter.own[direction as usize];
        own.total += amount;
        own.priority = priority;
        let position = Slot::new(key, direction).0;
        maxima.raise(position, priority);
        if !mem::replace(&mut is_changed[direction as usize], true) {
            self.changed.push(SubCounterId {
                writer: OWN,
                position,
            });
        }
        Ok(value)
    }

    /// Returns all increments minus all decrements, clamped to the range of `u64` as on a node. O(1).
    ///
    /// A counter that reads 0 may be in debt, which later increments pay first. [`Self::difference`] shows that.
    #[inline]
    pub fn value(&self, key: &str) -> u64 {
        self.counters.get(key).map_or(0, Counter::value)
    }

    /// Returns all increments minus all decrements exactly. O(1).
    #[inline]
    pub fn difference(&self, key: &str) -> i128 {
        let [increments, decrements] = self
            .counters
            .get(key)
            .map_or([0; 2], |counter| counter.sums);
        increments.cast_signed() - decrements.cast_signed()
    }

    /// Returns the sum of a counter's increments, or of its decrements. O(1).
    #[inline]
    pub fn sum(&self, key: &str, direction: Direction) -> u128 {
        let counter = self.counters.get(key);
        counter.map_or(0, |counter| counter.sums[direction as usize])
    }

    /// Returns the number of keys that any writer has counted, even if their value is 0. O(1).
    pub const fn len(&self) -> usize {
        self.counters.len()
    }

    /// Returns whether no key has been counted.
    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the keys in ascending order, and their values. O(n), and O(k log k) for k new keys since the last call.
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        let keys = self.counters.ascending().iter();
        keys.map(|&key| (self.counters.key(key), self.counters.counter(key).value()))
    }

    /// Keeps the greater copy of each sub-counter. O(1) for each entry of `delta`, and O(log w) for each of its writers,
    /// among the w that are known.
    ///
    /// Deltas may arrive in any order and any number of times: the resulting counts are the same.
    pub fn merge(&mut self, delta: &CounterDelta) {
        for group in &delta.0 {
            let writer = self.admit(&group.writer, group.entries.len());
            let before = self.writers[writer as usize].clock.complete_prefix();
            self.merge_entries(writer, group);
            let clock = &mut self.writers[writer as usize].clock;
            clock.finish_merge(before, &group.covers);
        }
    }

    /// Takes each step for a batch of entries before the next step. In such short loops, the processor waits for the
    /// memory of many entries at once.
    fn merge_entries(&mut self, writer: WriterId, group: &Group) {
        self.counters.reserve(group.entries.len());
        for entries in group.entries.chunks(BATCH) {
            let mut keys = [0; BATCH];
            for (key, entry) in keys.iter_mut().zip(entries) {
                *key = self
                    .counters
                    .guess(group.key_bytes(entry))
                    .unwrap_or(KeyId::MAX);
            }
            for (key, entry) in keys.iter_mut().zip(entries) {
                if !self.counters.is_id_of(*key, group.key_bytes(entry)) {
                    std::hint::cold_path();
                    *key = self.counters.id_or_insert(group.name(entry).0);
                }
            }
            let slots = iter::zip(&keys, entries).map(|(&key, it)| Slot::new(key, it.direction()));
            let mut positions = [0; BATCH];
            let listed = &mut self.writers[writer as usize].sub_counters;
            for (position, slot) in positions.iter_mut().zip(slots.clone()) {
                *position = if writer == OWN {
                    slot.0
                } else {
                    listed.position_or_insert(slot)
                };
            }
            for ((&position, slot), entry) in positions.iter().zip(slots).zip(entries) {
                self.merge_version(SubCounterId { writer, position }, slot, entry.version);
            }
        }
    }

    /// Keeps the greater copy of one sub-counter.
    #[inline(always)]
    fn merge_version(&mut self, id: SubCounterId, slot: Slot, version: Version) {
        let known = &mut self.writers[id.writer as usize];
        let direction = slot.direction() as usize;
        let (counter, is_own_changed) = self.counters.counter_mut(slot.key());
        let (kept, is_changed) = if id.writer == OWN {
            (&mut counter.own[direction], &mut is_own_changed[direction])
        } else {
            let listed = &mut known.sub_counters.list[id.position as usize];
            (&mut listed.version, &mut listed.is_changed)
        };
        let joined = join(*kept, version);
        if joined == *kept {
            return;
        }
        let increase = joined.total - kept.total;
        *kept = joined;
        counter.sums[direction] += u128::from(increase);
        known.clock.observe(increase, joined.priority);
        known.maxima.raise(id.position, joined.priority);
        if !mem::replace(is_changed, true) {
            self.changed.push(id);
        }
    }

    /// Returns the sub-counters that have changed since the last call. O(k log k) for k of them.
    ///
    /// These include the changes by merges, so replicas relay each other's counts. Send the delta to every peer. A peer
    /// that is new or has missed a delta catches up with a [summary](Self::summary).
    #[must_use = "the next delta will not repeat these changes"]
    pub fn take_changes(&mut self) -> CounterDelta {
        let mut changed = mem::take(&mut self.changed);
        changed.sort_unstable_by_key(|id| id.writer);
        let groups = changed
            .chunk_by_mut(|a, b| a.writer == b.writer)
            .map(|ids| {
                self.counters.sort(ids, |&id| self.sub_counter(id).slot);
                self.group(ids[0].writer, ids.iter().map(|&id| self.sub_counter(id)))
            });
        let mut groups = Vec::from_iter(groups);
        groups.sort_by(|a, b| a.writer.cmp(&b.writer));
        self.changed = changed;
        self.forget_changes();
        CounterDelta(groups)
    }

    fn forget_changes(&mut self) {
        for SubCounterId { writer, position } in self.changed.drain(..) {
            let slot = Slot(position);
            let is_changed = match writer {
                OWN => &mut self.counters.counter_mut(slot.key()).1[slot.direction() as usize],
                _ => {
                    &mut self.writers[writer as usize].sub_counters.list[position as usize]
                        .is_changed
                }
            };
            *is_changed = false;
        }
    }

    #[inline(always)]
    fn sub_counter(&self, SubCounterId { writer, position }: SubCounterId) -> SubCounter {
        match writer {
            OWN => self.counters.own(Slot(position)),
            _ => self.writers[writer as usize].sub_counters.list[position as usize],
        }
    }

    /// Returns all sub-counters. O(n log n), and O(n) if none is new since the last call.
    pub fn snapshot(&self) -> CounterDelta {
        self.select(|_| true)
    }

    /// Returns a delta of the wanted sub-counters.
    fn select(&self, is_wanted: impl Fn(&SubCounter) -> bool) -> CounterDelta {
        let groups = self.writer_ids().filter_map(|writer| {
            let mut wanted = self.ascending(writer);
            wanted.retain(&is_wanted);
            (!wanted.is_empty()).then(|| self.group(writer, wanted.into_iter()))
        });
        CounterDelta(groups.collect())
    }

    /// Returns the entries for some sorted sub-counters of a writer.
    fn group(
        &self,
        writer: WriterId,
        sub_counters: impl ExactSizeIterator<Item = SubCounter>,
    ) -> Group {
        let name = |slot: Slot| (self.counters.key(slot.key()), slot.direction());
        let entries = sub_counters.map(|it| (name(it.slot), it.version));
        Group::new(&self.writers[writer as usize].writer, entries)
    }

    /// Returns a writer's sub-counters in the order of a delta.
    fn ascending(&self, writer: WriterId) -> Vec<SubCounter> {
        if writer != OWN {
            let listed = &self.writers[writer as usize].sub_counters;
            return listed.ascending(&self.counters).collect();
        }
        let mut own = Vec::with_capacity(self.len());
        for &key in self.counters.ascending() {
            let both =
                [Direction::Incr, Direction::Decr].map(|it| self.counters.own(Slot::new(key, it)));
            own.extend(both.into_iter().filter(SubCounter::is_written));
        }
        own
    }

    /// Returns a writer's sub-counters at some positions, which need not all be in use.
    fn sub_counters(
        &self,
        writer: WriterId,
        positions: Range<usize>,
    ) -> impl Iterator<Item = SubCounter> {
        let listed = &self.writers[writer as usize].sub_counters.list;
        let len = if writer == OWN {
            2 * self.len()
        } else {
            listed.len()
        };
        let all = (positions.start..positions.end.min(len)).map(move |position| match writer {
            OWN => self.counters.own(Slot(position as u32)),
            _ => listed[position],
        });
        all.filter(SubCounter::is_written)
    }

    /// Returns the ids in ascending order of their writers.
    fn writer_ids(&self) -> impl Iterator<Item = WriterId> {
        self.ids.values().copied()
    }

    /// Returns the id of a writer, which may be new, and makes room for `len` of its sub-counters.
    fn admit(&mut self, writer: &Writer, len: usize) -> WriterId {
        let id = self.ids.get(writer).copied().unwrap_or_else(|| {
            let id =
                WriterId::try_from(self.writers.len()).expect("there are at most 2^32 writers");
            self.ids.insert(writer.clone(), id);
            self.writers.push(KnownWriter::new(writer.clone()));
            id
        });
        if id != OWN {
            self.writers[id as usize].sub_counters.reserve(len);
        }
        id
    }
}

impl Counter {
    #[inline]
    fn value(&self) -> u64 {
        let [increments, decrements] = self.sums;
        saturate(increments.saturating_sub(decrements))
    }
}

impl KnownWriter {
    fn new(writer: Writer) -> Self {
        Self {
            writer,
            clock: Clock::new(),
            sub_counters: SubCounters::default(),
            maxima: Maxima::default(),
        }
    }
}
