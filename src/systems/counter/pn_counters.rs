//! The algorithm of the counter, as a plain value without a lock, a log or a disk.
//!
//! A *writer* is a node together with its generation. For each key, a writer has two *sub-counters* that only grow: the
//! total of its increments, and that of its decrements. No other writer changes them, so the greater of two copies is
//! the newer one, and a merge keeps it. The value of a key is all increments minus all decrements.

mod clock;
mod conversion;
mod delta;
mod handle;
mod key_map;
mod probe_map;
mod stored;
mod sub_counter;
mod summary;

use std::collections::BTreeMap;

use clock::Clock;
pub use conversion::{EntryError, UnsupportedKeyError};
pub use delta::{CounterDelta, CounterEntries, CounterEntry};
use delta::{Entry, Group, Writer, sorted};
pub use handle::CounterHandle;
use key_map::{KeyId, KeyMap};
use smol_str::SmolStr;
pub use stored::{RestartError, SavedCounters};
use sub_counter::{Slot, SubCounter, SubCounters, join};
pub use summary::CounterSummary;

use crate::keys::saturate;
use crate::path::KeyHasher;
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
///
/// # Saving
///
/// **Only one copy may count under a generation**, or one's counts overwrite the other's. A serialized replica
/// therefore loads as [`SavedCounters`], which restarts under a new generation. A clone keeps the generation, so that
/// a model checker can branch: count in either the clone or its original.
///
/// Two replicas are equal if they have the same writer, the same sub-counters and the same
/// [changes](Self::take_changes). To test for convergence, compare their snapshots.
#[derive(Clone)]
pub struct PnCounters {
    counters: KeyMap,
    /// The writers in the order of their ids, beginning with this replica's.
    writers: Vec<KnownWriter>,
    /// The ids of the other writers. A tree has no slow case that a peer could choose.
    others: BTreeMap<Writer, WriterId>,
    /// The sub-counters that have changed since the last delta.
    changed: Vec<SubCounterId>,
}

/// Everything that a read or an increment needs, so that either waits for memory only once. The arrays are indexed by
/// [`Direction`].
#[derive(Clone)]
#[repr(C)]
struct Counter {
    /// The sums over all writers, so that a read need not visit them.
    sums: [u128; 2],
    own: [SubCounter; 2],
}

#[derive(Clone)]
struct KnownWriter {
    writer: Writer,
    clock: Clock,
    /// This is empty for the replica's own writer.
    sub_counters: SubCounters,
}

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
    /// Creates an empty replica. `node` must never have used `generation` before, so draw it at random.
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
            writers: vec![KnownWriter::new(writer)],
            others: BTreeMap::new(),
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
        let place = self.counters.place_or_insert(key, || key.into());
        self.add(place, direction, amount)
    }

    /// Adds a positive amount to this replica's own sub-counter.
    #[inline(always)]
    fn add(
        &mut self,
        place: usize,
        direction: Direction,
        amount: u64,
    ) -> Result<u64, OverflowError> {
        let counter = self.counters.at_mut(place);
        let sum = u64::try_from(counter.sums[direction as usize]).ok();
        let sum = sum.and_then(|sum| sum.checked_add(amount));
        counter.sums[direction as usize] = sum.ok_or(OverflowError)?.into();
        let own = &mut counter.own[direction as usize];
        own.version.total += amount;
        own.version.priority = self.writers[OWN as usize].clock.advance(amount);
        if own.mark() {
            self.changed.push(SubCounterId {
                writer: OWN,
                position: own.slot.0,
            });
        }
        Ok(counter.value())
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

    /// Returns the keys in ascending order, and their values. O(n log n) after a new key, and otherwise O(n).
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        let rows = self.counters.ascending();
        rows.map(|row| (row.key.as_str(), row.value.value()))
    }

    /// Keeps the greater copy of each sub-counter. O(1) for each entry of `delta`, and O(log w) for each of its writers,
    /// among the w that are known.
    ///
    /// Merging is commutative, associative and idempotent, so deltas may arrive in any order and any number of times.
    pub fn merge(&mut self, delta: &CounterDelta) {
        for Group { writer, entries } in delta.groups() {
            let writer = self.writer_id(writer).unwrap_or_else(|| self.admit(writer));
            let KnownWriter {
                clock,
                sub_counters,
                ..
            } = &mut self.writers[writer as usize];
            clock.remember_prefix();
            if writer != OWN {
                sub_counters.reserve(entries.len());
            }
            for entry in entries {
                let place = self
                    .counters
                    .place_or_insert(&entry.key, || entry.key.clone());
                let Counter { sums, own } = self.counters.at_mut(place);
                let slot = own[entry.direction as usize].slot;
                let (position, known) = if writer == OWN {
                    (slot.0, &mut own[entry.direction as usize])
                } else {
                    let position = sub_counters
                        .position(slot)
                        .unwrap_or_else(|| sub_counters.insert(slot));
                    (position, &mut sub_counters.list[position as usize])
                };
                let joined = join(known.version, entry.version());
                if joined != known.version {
                    let increase = joined.total - known.version.total;
                    sums[entry.direction as usize] += u128::from(increase);
                    clock.observe(increase, joined.priority);
                    known.version = joined;
                    if known.mark() {
                        self.changed.push(SubCounterId { writer, position });
                    }
                }
            }
        }
    }

    /// Returns the sub-counters that have changed since the last call. O(k log k) for k of them.
    ///
    /// These include the changes by merges, so replicas relay each other's counts. Send the delta to every peer. A peer
    /// that is new or has missed a delta catches up with a [summary](Self::summary).
    #[must_use = "the next delta will not repeat these changes"]
    pub fn take_changes(&mut self) -> CounterDelta {
        let mut changed = std::mem::take(&mut self.changed);
        let delta = self.delta(&mut changed);
        self.changed = changed;
        self.forget_changes();
        delta
    }

    /// Returns all sub-counters. O(n log n), and O(n) if none is new since the last call.
    pub fn snapshot(&self) -> CounterDelta {
        CounterDelta::new(self.select(|_| true, SmolStr::clone))
    }

    /// Returns the wanted sub-counters in the order of a delta, with the keys that `key` copies or borrows.
    fn select<'a, K>(
        &'a self,
        is_wanted: impl Fn(&SubCounter) -> bool,
        key: impl Fn(&'a SmolStr) -> K,
    ) -> Vec<Group<K>> {
        sorted(self.writer_ids().map(|id| {
            let KnownWriter {
                writer,
                sub_counters,
                ..
            } = &self.writers[id as usize];
            let mut entries = Vec::with_capacity(sub_counters.list.len());
            let add = |it: &SubCounter| {
                if it.is_written() && is_wanted(it) {
                    let key = key(&self.counters.row(it.slot.key()).key);
                    entries.push(Entry::new(key, it.slot.direction(), it.version));
                }
            };
            match id {
                OWN => self
                    .counters
                    .ascending()
                    .flat_map(|row| &row.value.own)
                    .for_each(add),
                _ => sub_counters.ascending(&self.counters).for_each(add),
            }
            let writer = writer.clone();
            Group { writer, entries }
        }))
    }

    /// Returns the delta of some sub-counters, in a time that does not depend on the others.
    fn delta(&self, ids: &mut [SubCounterId]) -> CounterDelta {
        ids.sort_unstable_by_key(|id| id.writer);
        CounterDelta::new(sorted(ids.chunk_by_mut(|a, b| a.writer == b.writer).map(
            |ids| {
                self.counters.sort(ids, |&id| self.sub_counter(id).slot);
                let entries = ids.iter().map(|&id| {
                    let SubCounter { slot, version, .. } = *self.sub_counter(id);
                    Entry::new(
                        self.counters.row(slot.key()).key.clone(),
                        slot.direction(),
                        version,
                    )
                });
                Group {
                    writer: self.writers[ids[0].writer as usize].writer.clone(),
                    entries: entries.collect(),
                }
            },
        )))
    }

    #[inline]
    fn sub_counter(&self, SubCounterId { writer, position }: SubCounterId) -> &SubCounter {
        let slot = Slot(position);
        match writer {
            OWN => &self.counters.row(slot.key()).value.own[slot.direction() as usize],
            _ => &self.writers[writer as usize].sub_counters.list[position as usize],
        }
    }

    /// Returns a writer's sub-counters with their ids, in no particular order.
    fn sub_counters(&self, writer: WriterId) -> impl Iterator<Item = (SubCounterId, &SubCounter)> {
        let rows = self
            .counters
            .rows()
            .take(if writer == OWN { usize::MAX } else { 0 });
        let own = rows
            .flat_map(|row| &row.value.own)
            .map(|it| (it.slot.0, it));
        let listed = (0..).zip(&self.writers[writer as usize].sub_counters.list);
        let written = own.chain(listed).filter(|(_, it)| it.is_written());
        written.map(move |(position, it)| (SubCounterId { writer, position }, it))
    }

    fn forget_changes(&mut self) {
        for SubCounterId { writer, position } in self.changed.drain(..) {
            let slot = Slot(position);
            let sub_counter = match writer {
                OWN => &mut self.counters.counter_mut(slot.key()).own[slot.direction() as usize],
                _ => &mut self.writers[writer as usize].sub_counters.list[position as usize],
            };
            sub_counter.unmark();
        }
    }

    /// Returns this replica's writer, and then the others in ascending order.
    fn writer_ids(&self) -> impl Iterator<Item = WriterId> {
        [OWN].into_iter().chain(self.others.values().copied())
    }

    fn writer_id(&self, writer: &Writer) -> Option<WriterId> {
        if *writer == self.writers[OWN as usize].writer {
            return Some(OWN);
        }
        self.others.get(writer).copied()
    }

    fn admit(&mut self, writer: &Writer) -> WriterId {
        let id = WriterId::try_from(self.writers.len()).expect("there are at most 2^32 writers");
        self.others.insert(writer.clone(), id);
        self.writers.push(KnownWriter::new(writer.clone()));
        id
    }
}

impl Counter {
    fn new(id: KeyId) -> Self {
        let slots = [Direction::Incr, Direction::Decr].map(|it| Slot::new(id, it));
        Self {
            sums: [0; 2],
            own: slots.map(SubCounter::new),
        }
    }

    #[inline]
    const fn id(&self) -> KeyId {
        self.own[0].slot.key()
    }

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
        }
    }
}
