//! The state of a counter replica.

use std::collections::VecDeque;

use concord_base::map::FlatMap;
use concord_merkle::driver::Host;
use concord_merkle::{self as merkle, Disk, SortedMap, Store};
use serde::Serialize;

use super::message::{CallId, Input, Output};
use super::space::Space;
use super::strategy::{Isolation, Strategies};
use crate::Direction;
use crate::keys::{Place, saturate};

/// The state of a running counter replica (spec section 3). Only its store's disk contents survive a crash (CTR-13).
///
/// ```
/// use concord_base::machine::Machine;
/// use concord_counter::Direction;
/// use concord_counter::replay::{Input, Output, Small, SmallAddress, State};
/// use concord_merkle::{self as merkle, Disk};
///
/// let mut counter = State::<Small>::new(0, 0, Disk::default());
/// let mut outputs = Vec::new();
/// counter.step(Input::Bump { call: 1, direction: Direction::Incr, key: 7 }, &mut outputs);
///
/// // The increment takes effect once the driver has stored its block.
/// let Some(Output::Store(merkle::Output::Store(block))) = outputs.pop() else { panic!() };
/// let stored = merkle::Input::Stored(Some(SmallAddress::of(&block)));
/// counter.step(Input::Store(stored), &mut outputs);
/// assert_eq!(counter.value(&7), 1);
/// ```
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct State<S: Space> {
    pub(super) node: S::Node,
    pub(super) generation: S::Generation,
    pub(super) strategies: Strategies,
    pub(super) store: Store<S>,
    /// The totals that this generation has written to the store, by direction and counter; absent means 0.
    pub(super) totals: SortedMap<(Direction, S::DataKey), u64>,
    /// The call that holds the write mutex, with its write.
    pub(super) holder: Option<Writer<S>>,
    /// The calls that wait for the write mutex, oldest first.
    pub(super) waiting: VecDeque<Writer<S>>,
    /// The calls whose block is stored locally and is still being announced to peers.
    pub(super) publishing: FlatMap<CallId, Publication<S>>,
    /// Reads in progress, each with its sum of increments once that is known.
    pub(super) reads: FlatMap<CallId, Read<S>>,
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
        /// The new total to write; 0 until the call holds the write mutex.
        total: u64,
    },
    Raw {
        key: S::Key,
        value: S::Value,
    },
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

    /// Like [`State::new`], but `strategies` selects defects.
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
            holder: None,
            waiting: VecDeque::new(),
            publishing: FlatMap::new(),
            reads: FlatMap::new(),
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
    pub fn rename(&mut self, node: S::Node) {
        self.node = node;
    }

    /// Returns the generation under which this replica writes its sub-counters.
    pub fn generation(&self) -> S::Generation {
        self.generation
    }

    /// Returns this generation's cached total of a counter.
    pub fn total(&self, direction: Direction, key: &S::DataKey) -> u64 {
        self.totals
            .get(&(direction, key.clone()))
            .copied()
            .unwrap_or(0)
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
    pub fn value(&self, key: &S::DataKey) -> u64 {
        let incr = self.sum(Direction::Incr, key);
        incr.saturating_sub(self.sum(Direction::Decr, key))
    }

    /// Like [`Self::value`], but with sums that do not wrap (CTR-30).
    pub(super) fn exact_value(&self, key: &S::DataKey) -> u64 {
        let sum = |direction| self.exact_sum_of_first(direction, key, usize::MAX);
        saturate(sum(Direction::Incr).saturating_sub(sum(Direction::Decr)))
    }

    pub(super) fn sum_of_first(&self, direction: Direction, key: &S::DataKey, limit: usize) -> u64 {
        // Upstream's sums are modulo 2^64 (CTR-7).
        self.exact_sum_of_first(direction, key, limit) as u64
    }

    fn exact_sum_of_first(&self, direction: Direction, key: &S::DataKey, limit: usize) -> u128 {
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
