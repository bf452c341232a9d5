//! The state of a counter replica.

use std::collections::VecDeque;

use concord_base::map::FlatMap;
use concord_merkle::driver::Host;
use concord_merkle::{self as merkle, Disk, Lookups, Records, SortedMap, Store};
use serde::Serialize;

use super::faulty;
use super::message::{CallId, Failure, Input, Output};
use super::strategy::{Difference, EmptyRead, Isolation, Strategies, TotalSource};
use crate::{Direction, Place, Space};

/// The state of a running counter replica (spec section 3). Only its store's disk contents survive a crash (CTR-13).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct State<S: Space> {
    pub(super) node: S::Node,
    pub(super) generation: S::Generation,
    pub(super) strategies: Strategies,
    pub(crate) store: Store<S>,
    /// The totals that this generation has written to the store, by direction and counter; absent means 0.
    pub(crate) totals: SortedMap<(Direction, S::DataKey), u64>,
    /// The totals that were raised in memory and are not yet flushed, by direction and counter.
    pub(crate) counted: SortedMap<(Direction, S::DataKey), u64>,
    /// The calls that wait for the next flush to begin and complete, oldest first.
    pub(super) callers: Vec<CallId>,
    /// The call that holds the write mutex, with its write.
    pub(super) holder: Option<Writer<S>>,
    /// The calls that wait for the write mutex, oldest first.
    pub(super) waiting: VecDeque<Writer<S>>,
    /// The calls whose block is stored locally and is still being announced to peers.
    pub(super) publishing: FlatMap<CallId, Publication<S>>,
    /// Reads in progress, each with its sum of increments once that is known.
    pub(super) reads: FlatMap<CallId, Read<S>>,
    /// The number of writes in this incarnation, for [`crate::TotalSource::Events`].
    pub(super) events: u64,
    pub(super) closed: bool,
}

/// A call that holds or waits for the write mutex, with its pending write.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Writer<S: Space> {
    pub(super) call: CallId,
    pub(super) write: Pending<S>,
}

/// The pending write of a call.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) enum Pending<S: Space> {
    Bump {
        direction: Direction,
        key: S::DataKey,
        unreadable: bool,
        /// The new total to write; 0 until the call holds the write mutex.
        total: u64,
    },
    Raw {
        key: S::Key,
        value: S::Value,
    },
    Flush(Flush<S>),
}

/// The totals and calls that a flush covers; empty until the flush holds the write mutex.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Flush<S: Space> {
    /// The totals that the flush writes, sorted by direction and counter.
    pub(super) totals: Vec<((Direction, S::DataKey), u64)>,
    /// The calls that return when the flush ends.
    pub(super) callers: Vec<CallId>,
}

/// A locally stored write whose block is being announced to peers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Publication<S: Space> {
    pub(super) block: S::Address,
    pub(super) write: Pending<S>,
}

/// A read in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Read<S: Space> {
    pub(super) key: S::DataKey,
    pub(super) incr: Option<u64>,
}

impl<S: Space> State<S> {
    /// Opens a replica on the contents of `disk` (CTR-12), with a fresh generation that the caller draws (CTR-5).
    pub fn new(node: S::Node, generation: S::Generation, disk: Disk<S>) -> Self {
        Self::open(node, generation, disk, Strategies::CORRECT)
    }

    /// Like [`State::new`], but `strategies` selects defects and when counts become durable.
    pub fn open(
        node: S::Node,
        generation: S::Generation,
        disk: Disk<S>,
        strategies: Strategies,
    ) -> Self {
        Self {
            node,
            generation,
            strategies,
            store: Store::open(disk, strategies.store),
            totals: SortedMap::new(),
            counted: SortedMap::new(),
            callers: Vec::new(),
            holder: None,
            waiting: VecDeque::new(),
            publishing: FlatMap::new(),
            reads: FlatMap::new(),
            events: 0,
            closed: false,
        }
    }

    /// Returns the replicated store.
    pub fn store(&self) -> &Store<S> {
        &self.store
    }

    /// Returns the node's name.
    pub fn node(&self) -> &S::Node {
        &self.node
    }

    /// Renames a node that has written nothing, so that models can treat such nodes as interchangeable.
    #[doc(hidden)]
    pub fn rename(&mut self, node: S::Node) {
        self.node = node;
    }

    /// Returns the generation under which this replica writes its sub-counters.
    pub fn generation(&self) -> S::Generation {
        self.generation
    }

    /// Returns this generation's cached total of a counter.
    pub fn total(&self, direction: Direction, key: &S::DataKey) -> u64 {
        let total = self.totals.get(&(direction, key.clone())).copied();
        total.unwrap_or_else(|| match self.strategies.total {
            TotalSource::Seeded => self.written(direction, key),
            _ => 0,
        })
    }

    /// Returns the total in this generation's stored entry of a counter.
    pub(super) fn written(&self, direction: Direction, key: &S::DataKey) -> u64 {
        let entries = &self.store.disk().entries;
        let entry = entries.get(&self.own_key(direction, key));
        entry.map_or(0, |entry| S::decode(&entry.value))
    }

    /// Returns whether `full` is a key that this generation writes.
    pub fn writes(&self, full: &S::Key) -> bool {
        let counter = S::counter(full);
        counter.is_some_and(|(direction, key)| self.own_key(direction, &key) == *full)
    }

    /// Returns whether the replica continues the totals of earlier incarnations ([`Strategies::resuming`]).
    pub fn resumes(&self) -> bool {
        self.strategies.total == TotalSource::Seeded
    }

    /// Drops the store's in-memory blocks that the disk holds: see [`Store::release`].
    pub fn release(&mut self) {
        self.store.release();
    }

    /// Drops the store's in-memory records that can be reloaded from the disk: see [`Store::release_records`].
    pub fn release_records(&mut self) -> bool {
        self.store.release_records()
    }

    /// Returns the records that must be loaded from the disk before a step with `input`: see [`Store::lookups`].
    pub fn lookups(&self, input: &Input<S>) -> Lookups<S> {
        let own = match input {
            Input::Store(input) => return self.store.lookups(input),
            Input::Bump { direction, key, .. } | Input::Count { direction, key, .. } => {
                (*direction, key.clone())
            }
            _ => return Lookups::default(),
        };
        // A resumed replica reads its stored total before the first bump of a counter.
        let is_read = self.resumes() && self.totals.get(&own).is_none();
        let keys = is_read.then(|| self.own_key(own.0, &own.1));
        Lookups {
            keys: keys.into_iter().collect(),
            blocks: Vec::new(),
        }
    }

    /// Gives the store the records that were loaded from the disk: see [`Store::supply`].
    pub fn supply(&mut self, records: Records<S>) {
        self.store.supply(records);
    }

    /// Returns whether any call waits for the write mutex.
    pub fn has_waiting_writers(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Returns the call and the block of each announcement in progress.
    pub fn publications(&self) -> impl Iterator<Item = (CallId, S::Address)> {
        let publishing = self.publishing.iter();
        publishing.map(|(call, publication)| (*call, publication.block))
    }

    /// Returns the reads that wait for a query, each with whether the first of its two queries has run.
    pub fn reads(&self) -> impl Iterator<Item = (CallId, bool)> {
        let reads = self.reads.iter();
        reads.map(|(call, read)| (*call, read.incr.is_some()))
    }

    /// Returns whether the store was closed gracefully.
    pub fn is_closed(&self) -> bool {
        self.closed
    }

    /// Returns the sum of one direction of a counter over the current entries (CTR-9). Linear in the entries under the
    /// prefix, without allocation per entry.
    pub fn sum(&self, direction: Direction, key: &S::DataKey) -> u64 {
        self.sum_of_first(direction, key, usize::MAX)
    }

    /// Returns the value of a counter, as a read does. Linear in the entries under its prefixes.
    ///
    /// # Errors
    /// [`Failure::NotFound`] for a key without entries, with [`EmptyRead::Error`] only.
    pub fn value(&self, key: &S::DataKey) -> Result<u64, Failure> {
        let incr = self.sum(Direction::Incr, key);
        self.difference(key, incr, self.sum(Direction::Decr, key))
    }

    pub(super) fn sum_of_first(&self, direction: Direction, key: &S::DataKey, limit: usize) -> u64 {
        // Upstream's sums are modulo 2^64 (CTR-7).
        self.exact_sum_of_first(direction, key, limit) as u64
    }

    pub(super) fn exact_sum_of_first(
        &self,
        direction: Direction,
        key: &S::DataKey,
        limit: usize,
    ) -> u128 {
        let view = S::view(direction, key);
        let mut sum = 0;
        let entries = self.store.disk().entries.iter_from(&S::floor(&view));
        for (full, entry) in entries.take(limit) {
            match S::place(&view, full) {
                Place::Outside => break,
                Place::Nested if self.strategies.isolation == Isolation::OwnSubCounters => {}
                Place::Nested | Place::Own => sum += u128::from(S::decode(&entry.value)),
            }
        }
        sum
    }

    pub(super) fn difference(
        &self,
        key: &S::DataKey,
        incr: u64,
        decr: u64,
    ) -> Result<u64, Failure> {
        if self.strategies.empty_read == EmptyRead::Error && !faulty::has_entries(self, key) {
            return Err(Failure::NotFound);
        }
        Ok(match self.strategies.difference {
            Difference::Clamped => incr.saturating_sub(decr),
            Difference::Wrapping => incr.wrapping_sub(decr),
        })
    }
}

impl<S: Space> Host for State<S> {
    type Ids = S;

    fn store(&self) -> Option<&Store<S>> {
        Some(&self.store)
    }

    fn wrap(input: merkle::Input<S>) -> Input<S> {
        Input::Store(input)
    }

    fn unwrap(output: Output<S>) -> Result<merkle::Output<S>, Output<S>> {
        match output {
            Output::Store(output) => Ok(output),
            output => Err(output),
        }
    }
}
