//! The algorithm of the counter, as a plain value without a lock, a log or a disk.
//!
//! A *writer* is a node together with its generation. For each key, a writer has two *sub-counters* that only grow: the
//! total of its increments, and that of its decrements. No other writer changes them, so the greater of two copies is
//! the newer one, and a merge keeps it. The value of a key is all increments minus all decrements.

mod delta;

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{BuildHasher as _, Hash, Hasher};

use concord_merkle::key::norm;
pub use delta::{CounterDelta, EntryError};
use delta::{Entry, Writer};
use foldhash::fast::FixedState;
use hashbrown::{HashMap, HashTable};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smol_str::SmolStr;

use crate::space::is_normal;
use crate::transfer::Version;
use crate::{Direction, Generation, saturate};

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
/// # Ok::<(), concord_counter::OverflowError>(())
/// ```
///
/// A key is a path, as on a node. So `likes`, `/likes/` and `x/../likes` name one counter, and `likes/today` another.
///
/// **Only one copy may count under a generation.** A clone or a deserialized value has the generation of its original.
/// To continue from a copy that may be outdated, merge its [snapshot](Self::snapshot) into a [new](Self::new) replica.
///
/// Two replicas are equal if they have the same writer, the same sub-counters and the same
/// [changes](Self::take_changes). To test for convergence, compare their snapshots.
#[derive(Clone)]
pub struct PnCounters {
    counters: Vec<Counter>,
    /// The index of each key in `counters`.
    indices: HashTable<u32>,
    /// The sub-counters of all other writers. No cost of a lookup grows with their number.
    others: HashMap<SubCounterId, SubCounter, FixedState>,
    /// The writers in the order of their ids, beginning with this replica's.
    writers: Vec<Writer>,
    writer_ids: BTreeMap<Writer, u32>,
    /// The sub-counters that have changed since the last delta.
    changed: Vec<SubCounterId>,
}

/// Everything that a read or an increment needs. The arrays are indexed by [`Direction`].
#[derive(Clone)]
struct Counter {
    key: SmolStr,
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
    counter: u32,
    direction: Direction,
}

/// The id of a replica's own writer.
const OWN: u32 = 0;

/// The error for an amount that would raise a counter's increments or decrements above [`u64::MAX`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "the counter's increments or decrements would add up to more than 2^64-1; nothing was changed"
)]
#[non_exhaustive]
pub struct OverflowError;

impl PnCounters {
    /// Creates an empty replica. `node` must never have used `generation` before, so draw it at random.
    pub fn new(node: &str, generation: Generation) -> Self {
        Self::of(Writer::new(node, generation))
    }

    fn of(writer: Writer) -> Self {
        // Clients that choose keys cannot predict a random generation, and no result depends on the hashes.
        let hasher = FixedState::with_seed(FixedState::default().hash_one(writer.generation));
        Self {
            counters: Vec::new(),
            indices: HashTable::new(),
            others: HashMap::with_hasher(hasher),
            writer_ids: BTreeMap::from([(writer.clone(), OWN)]),
            writers: vec![writer],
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
        if amount == 0 {
            return Ok(self.value(key));
        }
        // A new counter cannot overflow, so an error leaves no empty counter behind.
        let index = self.find_or_insert(key);
        let counter = &mut self.counters[index as usize];
        let sum = counter.sums[direction as usize] + u128::from(amount);
        if sum > u128::from(u64::MAX) {
            return Err(OverflowError);
        }
        counter.sums[direction as usize] = sum;
        let own = &mut counter.own[direction as usize];
        own.version.total += amount;
        own.version.priority = own.version.priority.saturating_add(amount);
        own.mark(SubCounterId::new(OWN, index, direction), &mut self.changed);
        Ok(counter.value())
    }

    /// Returns all increments minus all decrements, clamped to the range of `u64` as on a node. O(1).
    ///
    /// A counter that reads 0 may be in debt, which later increments pay first. [`Self::difference`] shows that.
    #[inline]
    pub fn value(&self, key: &str) -> u64 {
        self.get(key).map_or(0, Counter::value)
    }

    /// Returns all increments minus all decrements exactly. O(1).
    pub fn difference(&self, key: &str) -> i128 {
        let increments = self.sum(key, Direction::Incr).cast_signed();
        increments - self.sum(key, Direction::Decr).cast_signed()
    }

    /// Returns the sum of a counter's increments, or of its decrements. O(1).
    pub fn sum(&self, key: &str, direction: Direction) -> u128 {
        let counter = self.get(key);
        counter.map_or(0, |counter| counter.sums[direction as usize])
    }

    /// Returns the keys in ascending order, without a leading slash, and their values. O(n log n).
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64)> {
        let counters = self.counters.iter();
        let mut values = Vec::from_iter(counters.map(|counter| (&*counter.key, counter.value())));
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
                let index = self.find_or_insert(&entry.key);
                let id = SubCounterId::new(writer, index, entry.direction);
                let counter = &mut self.counters[index as usize];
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
        let delta = self.delta(self.changed.clone());
        for id in self.changed.drain(..) {
            let changed = match id.writer {
                OWN => &mut self.counters[id.counter as usize].own[id.direction as usize],
                _ => self.others.entry(id).or_default(),
            };
            changed.is_changed = false;
        }
        delta
    }

    /// Returns all sub-counters. O(n log n).
    pub fn snapshot(&self) -> CounterDelta {
        self.delta(self.ids().collect())
    }

    fn delta(&self, ids: Vec<SubCounterId>) -> CounterDelta {
        let entries = ids.into_iter().map(|id| {
            let key = self.counters[id.counter as usize].key.clone();
            let entry = Entry::new(key, id.direction, self.sub_counter(id).version);
            (&self.writers[id.writer as usize], entry)
        });
        CounterDelta::new(entries.collect())
    }

    fn ids(&self) -> impl Iterator<Item = SubCounterId> {
        let own = (0..self.counters.len() as u32).flat_map(|index| {
            [Direction::Incr, Direction::Decr].map(|it| SubCounterId::new(OWN, index, it))
        });
        own.chain(self.others.keys().copied())
    }

    fn sub_counter(&self, id: SubCounterId) -> &SubCounter {
        match id.writer {
            OWN => &self.counters[id.counter as usize].own[id.direction as usize],
            _ => &self.others[&id],
        }
    }

    fn writer_id(&mut self, writer: &Writer) -> u32 {
        *self.writer_ids.entry(writer.clone()).or_insert_with(|| {
            self.writers.push(writer.clone());
            u32::try_from(self.writers.len() - 1).expect("there are at most 2^32 writers")
        })
    }

    #[inline(always)]
    fn get(&self, key: &str) -> Option<&Counter> {
        // Stored keys are in normal form, so a key that is found needs no normalization.
        let index = self.find(key).or_else(|| self.find(&normal(key)))?;
        Some(&self.counters[index as usize])
    }

    #[inline(always)]
    fn find(&self, key: &str) -> Option<u32> {
        let key = key.strip_prefix('/').unwrap_or(key);
        let has_key = |index: &u32| self.counters[*index as usize].key == key;
        let hash = self.others.hasher().hash_one(key);
        self.indices.find(hash, has_key).copied()
    }

    #[inline(always)]
    fn find_or_insert(&mut self, key: &str) -> u32 {
        self.find(key).unwrap_or_else(|| self.insert(normal(key)))
    }

    /// Returns the index of a key in normal form, and adds its counter if it is new.
    #[cold]
    fn insert(&mut self, key: SmolStr) -> u32 {
        if let Some(index) = self.find(&key) {
            return index;
        }
        let index = u32::try_from(self.counters.len()).expect("there are at most 2^32 keys");
        self.counters.push(Counter {
            key,
            sums: [0; 2],
            own: Default::default(),
        });
        let hasher = self.others.hasher();
        let hash = |index: &u32| hasher.hash_one(&*self.counters[*index as usize].key);
        self.indices.insert_unique(hash(&index), index, hash);
        index
    }
}

/// Returns the normal form of a key (CTR-1), without its leading slash.
#[cold]
fn normal(key: &str) -> SmolStr {
    if is_normal(key) {
        key.into()
    } else {
        norm(key)[1..].into()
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
    const fn new(writer: u32, counter: u32, direction: Direction) -> Self {
        Self {
            writer,
            counter,
            direction,
        }
    }
}

/// The stored form of a replica, which does not depend on the order in which keys and writers became known.
#[derive(PartialEq, Hash, Serialize, Deserialize)]
#[serde(rename = "PnCounters", deny_unknown_fields)]
struct Contents {
    writer: Writer,
    unchanged: CounterDelta,
    changed: CounterDelta,
}

impl PnCounters {
    fn contents(&self) -> Contents {
        let unchanged = self.ids().filter(|id| !self.sub_counter(*id).is_changed);
        Contents {
            writer: self.writers[OWN as usize].clone(),
            unchanged: self.delta(unchanged.collect()),
            changed: self.delta(self.changed.clone()),
        }
    }
}

impl PartialEq for PnCounters {
    fn eq(&self, other: &Self) -> bool {
        self.contents() == other.contents()
    }
}

impl Eq for PnCounters {}

impl Hash for PnCounters {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.contents().hash(state);
    }
}

impl fmt::Debug for PnCounters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let contents = self.contents();
        f.debug_struct("PnCounters")
            .field("writer", &contents.writer)
            .field("unchanged", &contents.unchanged)
            .field("changed", &contents.changed)
            .finish()
    }
}

impl Serialize for PnCounters {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.contents().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for PnCounters {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let contents = Contents::deserialize(deserializer)?;
        let mut counters = Self::of(contents.writer);
        counters.merge(&contents.unchanged);
        _ = counters.take_changes();
        counters.merge(&contents.changed);
        Ok(counters)
    }
}
