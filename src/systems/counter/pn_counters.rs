//! The algorithm of the counter, as a plain value without a lock, a log or a disk.
//!
//! A *writer* is a node together with its generation. For each key, a writer has two *sub-counters* that only grow: the
//! total of its increments, and that of its decrements. No other writer changes them, so the greater of two copies is
//! the newer one, and a merge keeps it. The value of a key is all increments minus all decrements.

mod delta;
mod key_map;
mod stored;

use std::collections::BTreeMap;

pub use delta::{CounterDelta, EntryError};
use delta::{Entry, Writer};
use foldhash::fast::FixedState;
use hashbrown::HashMap;
use key_map::{KeyId, KeyMap, Row};

use crate::keys::saturate;
use crate::path::KeyHasher;
use crate::transfer::Version;
use crate::{DataKey, Direction, Generation, KeyError};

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
/// a.merge(&b.snapshot());
/// assert_eq!(a.value("likes"), 4);
/// # Ok::<(), concord_counter::CountError>(())
/// ```
///
/// A key is a path, as on a node. Its leading slash is optional, and no segment may be empty, `.` or `..`. Any other
/// key, such as `likes/` or `x/../likes`, names no counter: counts are refused, and reads return 0.
///
/// **Only one copy may count under a generation.** A clone or a deserialized value has the generation of its original.
/// To continue from a copy that may be outdated, merge its [snapshot](Self::snapshot) into a [new](Self::new) replica.
///
/// Two replicas are equal if they have the same writer, the same sub-counters and the same
/// [changes](Self::take_changes). To test for convergence, compare their snapshots.
#[derive(Clone)]
pub struct PnCounters {
    counters: KeyMap<Counter>,
    /// The sub-counters of all other writers. No cost of a lookup grows with their number.
    others: HashMap<SubCounterId, SubCounter, FixedState>,
    /// The writers in the order of their ids, beginning with this replica's.
    writers: Vec<Writer>,
    writer_ids: BTreeMap<Writer, u32>,
    /// The sub-counters that have changed since the last delta.
    changed: Vec<SubCounterId>,
}

/// Everything that a read or an increment needs. The arrays are indexed by [`Direction`].
#[derive(Clone, Default)]
struct Counter {
    /// The sums over all writers, so that a read need not visit them.
    sums: [u128; 2],
    own: [SubCounter; 2],
}

#[derive(Clone, Copy, Default)]
struct SubCounter {
    /// The total, and the priority by which nodes order its versions.
    version: Version,
    is_changed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct SubCounterId {
    writer: u32,
    key: KeyId,
    direction: Direction,
}

/// The id of a replica's own writer.
const OWN: u32 = 0;

/// The reason why [`PnCounters`] refused a count. Nothing was changed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CountError {
    /// The amount would raise the counter's increments or decrements above [`u64::MAX`].
    #[error(
        "the counter's increments or decrements would add up to more than 2^64-1; nothing was changed"
    )]
    Overflow,
    /// The key is not in normal form.
    #[error(transparent)]
    Key(#[from] KeyError),
}

impl PnCounters {
    /// Creates an empty replica. `node` must never have used `generation` before, so draw it at random.
    ///
    /// In a delta, the slashes and percent signs of `node` are escaped.
    pub fn new(node: &str, generation: Generation) -> Self {
        Self::of(Writer::new(node, generation))
    }

    fn of(writer: Writer) -> Self {
        // Clients that choose keys cannot predict a random generation, and no result depends on the hashes.
        let seed = u128::from_le_bytes(writer.generation.0);
        Self {
            counters: KeyMap::new(KeyHasher::new(seed)),
            others: HashMap::with_hasher(FixedState::with_seed(seed as u64)),
            writer_ids: BTreeMap::from([(writer.clone(), OWN)]),
            writers: vec![writer],
            changed: Vec::new(),
        }
    }

    /// Adds `amount` to a counter, and returns its new [value](Self::value). O(1).
    ///
    /// # Errors
    /// If the key is not [in normal form](DataKey::parse), or the increments that this replica knows would add up to
    /// more than [`u64::MAX`]. Nothing changes.
    #[inline]
    pub fn increment(&mut self, key: &str, amount: u64) -> Result<u64, CountError> {
        self.count(key, Direction::Incr, amount)
    }

    /// Subtracts `amount` from a counter, and returns its new [value](Self::value). O(1).
    ///
    /// # Errors
    /// If the key is not [in normal form](DataKey::parse), or the decrements that this replica knows would add up to
    /// more than [`u64::MAX`]. Nothing changes.
    #[inline]
    pub fn decrement(&mut self, key: &str, amount: u64) -> Result<u64, CountError> {
        self.count(key, Direction::Decr, amount)
    }

    #[inline(always)]
    fn count(&mut self, key: &str, direction: Direction, amount: u64) -> Result<u64, CountError> {
        if amount == 0 {
            return match self.counters.get(key) {
                Some(counter) => Ok(counter.value()),
                None => Ok(DataKey::check(key).map(|()| 0)?),
            };
        }
        // A new counter cannot overflow, so an error leaves no empty counter behind.
        let row = self.counters.try_row(key)?;
        let counter = &mut row.value;
        let sum = counter.sums[direction as usize] + u128::from(amount);
        if sum > u128::from(u64::MAX) {
            return Err(CountError::Overflow);
        }
        counter.sums[direction as usize] = sum;
        let own = &mut counter.own[direction as usize];
        own.version.total += amount;
        own.version.priority = own.version.priority.saturating_add(amount);
        own.mark(SubCounterId::new(OWN, row.id, direction), &mut self.changed);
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
    pub fn difference(&self, key: &str) -> i128 {
        let increments = self.sum(key, Direction::Incr).cast_signed();
        increments - self.sum(key, Direction::Decr).cast_signed()
    }

    /// Returns the sum of a counter's increments, or of its decrements. O(1).
    pub fn sum(&self, key: &str, direction: Direction) -> u128 {
        let counter = self.counters.get(key);
        counter.map_or(0, |counter| counter.sums[direction as usize])
    }

    /// Returns the keys in ascending order, without a leading slash, and their values. O(n log n).
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        let item = |row: &Row<Counter>| (self.counters.key(row.id).as_str(), row.value.value());
        let mut values = Vec::from_iter(self.counters.rows().map(item));
        values.sort_unstable();
        values.into_iter()
    }

    /// Keeps the greater copy of each sub-counter, in time linear in the size of `delta`.
    ///
    /// Merging is commutative, associative and idempotent, so deltas may arrive in any order and any number of times.
    pub fn merge(&mut self, delta: &CounterDelta) {
        for (writer, entries) in delta.by_writer() {
            let writer = self.writer_id(writer);
            for entry in entries {
                let row = self.counters.row(&entry.key);
                let id = SubCounterId::new(writer, row.id, entry.direction);
                let counter = &mut row.value;
                let known = match writer {
                    OWN => &mut counter.own[entry.direction as usize],
                    _ => self.others.entry(id).or_default(),
                };
                let joined = Version {
                    total: known.version.total.max(entry.total),
                    priority: known.version.priority.max(entry.priority),
                };
                if joined != known.version {
                    let increase = joined.total - known.version.total;
                    counter.sums[entry.direction as usize] += u128::from(increase);
                    known.version = joined;
                    known.mark(id, &mut self.changed);
                }
            }
        }
    }

    /// Returns the sub-counters that have changed since the last call. O(k log k) for k of them.
    ///
    /// These include the changes by merges, so replicas relay each other's counts. Send the delta to every peer. A peer
    /// that is new or has missed a delta needs a [snapshot](Self::snapshot).
    #[must_use = "the next delta will not repeat these changes"]
    pub fn take_changes(&mut self) -> CounterDelta {
        let changes = self.changed.drain(..).map(|id| {
            let key = self.counters.key(id.key).clone();
            let changed = match id.writer {
                OWN => &mut self.counters.row(&key).value.own[id.direction as usize],
                _ => self.others.entry(id).or_default(),
            };
            changed.is_changed = false;
            let entry = Entry::new(key, id.direction, changed.version);
            (&self.writers[id.writer as usize], entry)
        });
        CounterDelta::new(changes.collect())
    }

    /// Returns all sub-counters. O(n log n).
    pub fn snapshot(&self) -> CounterDelta {
        self.select(|_| true)
    }

    fn select(&self, is_wanted: fn(&SubCounter) -> bool) -> CounterDelta {
        let own = self.counters.rows().flat_map(|row| {
            let ids =
                [Direction::Incr, Direction::Decr].map(|it| SubCounterId::new(OWN, row.id, it));
            ids.into_iter().zip(&row.value.own)
        });
        let all = own.chain(self.others.iter().map(|(id, other)| (*id, other)));
        let entries = all
            .filter(|(_, it)| is_wanted(it))
            .map(|(id, sub_counter)| {
                let key = self.counters.key(id.key).clone();
                let entry = Entry::new(key, id.direction, sub_counter.version);
                (&self.writers[id.writer as usize], entry)
            });
        CounterDelta::new(entries.collect())
    }

    fn writer_id(&mut self, writer: &Writer) -> u32 {
        *self.writer_ids.entry(writer.clone()).or_insert_with(|| {
            self.writers.push(writer.clone());
            u32::try_from(self.writers.len() - 1).expect("there are at most 2^32 writers")
        })
    }
}

impl Counter {
    #[inline]
    fn value(&self) -> u64 {
        let [increments, decrements] = self.sums;
        saturate(increments.saturating_sub(decrements))
    }
}

impl SubCounter {
    /// Lists the sub-counter in `changed`, unless it is there already.
    #[inline]
    fn mark(&mut self, id: SubCounterId, changed: &mut Vec<SubCounterId>) {
        if !self.is_changed {
            self.is_changed = true;
            changed.push(id);
        }
    }
}

impl SubCounterId {
    const fn new(writer: u32, key: KeyId, direction: Direction) -> Self {
        Self {
            writer,
            key,
            direction,
        }
    }
}
