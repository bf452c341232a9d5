//! The key spaces of the reference core: text as in the spec, or small integers for models.

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use concord_merkle::driver::mixed;
use concord_merkle::value::{Bytes, decode, encode};
use concord_merkle::{Block, Entry, Ids};
use serde::{Deserialize, Serialize};

use crate::keys::{self, Place, Text};
use crate::{DataKey, Direction, Generation};

/// A key space: how the store keys of sub-counters are built and parsed (CTR-2 to CTR-4), and how totals are encoded.
pub trait Space: Ids {
    /// The name of a counter, always in normal form.
    type DataKey: Clone + Ord + Hash + Debug + Serialize + Send + Sync;
    /// The name of a node.
    type Node: Clone + Ord + Hash + Debug + Serialize + Send + Sync;
    /// The key prefix of a counter, built once per query.
    type View;
    /// The id under which a process writes its sub-counters, distinct from that of other runs (CTR-5).
    type Generation: Copy + Ord + Hash + Debug + Serialize + Send + Sync;

    /// Returns the store key of the sub-counter with this direction, counter, node and generation (CTR-3).
    fn full(
        direction: Direction,
        key: &Self::DataKey,
        node: &Self::Node,
        generation: &Self::Generation,
    ) -> Self::Key;

    /// Returns the prefix of a counter's sub-counters (CTR-3).
    fn view(direction: Direction, key: &Self::DataKey) -> Self::View;

    /// Returns the smallest possible key under a prefix. All keys under the prefix follow it contiguously.
    fn floor(view: &Self::View) -> Self::Key;

    /// Returns whether the store key `full` is outside the prefix `view`, a sub-counter of its counter, or nested
    /// deeper.
    fn place(view: &Self::View, full: &Self::Key) -> Place;

    /// Encodes a sub-counter's total as a store value (CTR-6).
    fn encode(total: u64) -> Self::Value;

    /// Decodes a sub-counter's total from a store value (CTR-6).
    fn decode(value: &Self::Value) -> u64;
}

impl<A: Copy + Ord + Hash + Debug + Serialize + Send + Sync + 'static> Space for Text<A> {
    type DataKey = DataKey;
    type Node = Arc<str>;
    /// A counter's key prefix with a trailing slash, which is also the lower bound of its keys.
    type View = Arc<str>;
    type Generation = Generation;

    fn full(
        direction: Direction,
        key: &DataKey,
        node: &Arc<str>,
        generation: &Generation,
    ) -> Arc<str> {
        keys::full(direction, key, node, generation).into()
    }

    fn view(direction: Direction, key: &DataKey) -> Arc<str> {
        keys::prefix(direction, key).into()
    }

    fn floor(view: &Arc<str>) -> Arc<str> {
        Arc::clone(view)
    }

    fn place(view: &Arc<str>, full: &Arc<str>) -> Place {
        keys::place(view, full)
    }

    fn encode(total: u64) -> Bytes {
        encode(total)
    }

    fn decode(value: &Bytes) -> u64 {
        decode(value)
    }
}

/// The key space of small integers, for models. Its data keys do not nest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub struct Small;

/// The store key of a sub-counter in the key space [`Small`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct SmallKey {
    /// Whether the sub-counter counts increments or decrements.
    pub direction: Direction,
    pub key: u8,
    pub node: u8,
    /// The number of the node's run (incarnation) that writes the sub-counter.
    pub generation: u8,
}

impl Ids for Small {
    type Key = SmallKey;
    type Value = u64;
    type Address = SmallAddress;
}

impl Space for Small {
    type DataKey = u8;
    type Node = u8;
    type View = (Direction, u8);
    type Generation = u8;

    fn full(direction: Direction, key: &u8, node: &u8, generation: &u8) -> SmallKey {
        SmallKey {
            direction,
            key: *key,
            node: *node,
            generation: *generation,
        }
    }

    fn view(direction: Direction, key: &u8) -> (Direction, u8) {
        (direction, *key)
    }

    fn floor(&(direction, key): &(Direction, u8)) -> SmallKey {
        Self::full(direction, &key, &0, &0)
    }

    fn place(&(direction, key): &(Direction, u8), full: &SmallKey) -> Place {
        if full.direction == direction && full.key == key {
            Place::Own
        } else {
            Place::Outside
        }
    }

    fn encode(total: u64) -> u64 {
        total
    }

    fn decode(value: &u64) -> u64 {
        *value
    }
}

/// A block address over [`Small`]. It encodes the block's contents, to make counterexamples readable, and hashes the
/// parts that do not fit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SmallAddress(u64);

impl SmallAddress {
    /// Returns the key that the block writes, with its value and its height, as far as they fit into the address.
    pub fn contents(self) -> (SmallKey, Entry<Small>) {
        let field = |from: u32, bits: u32| self.0 >> from & ((1 << bits) - 1);
        let key = SmallKey {
            direction: [Direction::Incr, Direction::Decr][field(44, 1) as usize],
            key: field(40, 4) as u8,
            node: field(53, 3) as u8,
            generation: field(45, 8) as u8,
        };
        let entry = Entry {
            value: field(32, 8),
            priority: field(56, 8),
        };
        (key, entry)
    }

    /// Returns the address of `block`. Equal blocks have equal addresses. While heights, values and generations are
    /// small, different blocks have different addresses, barring a collision of the 32-bit hash of their parents.
    pub fn of(block: &Block<Small>) -> Self {
        let parents = block.parents.iter().map(|parent| parent.0);
        let words = [block.height, block.value].into_iter().chain(parents);
        let hash = mixed(words) >> 32;
        let key = block.key;
        let fields = [
            (block.height, 8),
            (u64::from(key.node), 3),
            (u64::from(key.generation), 8),
            (key.direction as u64, 1),
            (u64::from(key.key), 4),
            (block.value, 8),
        ];
        let packed = fields.iter().fold(0, |packed, (field, bits)| {
            packed << bits | field & ((1 << bits) - 1)
        });
        Self(packed << 32 | hash)
    }
}

/// Formats a key as, for example, `a0+k1`: the increments of counter 1 by node a in generation 0.
impl Debug for SmallKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let node = char::from(b'a' + self.node);
        let sign = match self.direction {
            Direction::Incr => '+',
            Direction::Decr => '-',
        };
        write!(f, "{node}{}{sign}k{}", self.generation, self.key)
    }
}

/// Formats an address as, for example, `a0+k1=2@3`: node a in generation 0 raised counter 1 to 2 at height 3.
impl Debug for SmallAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (key, entry) = self.contents();
        write!(f, "{key:?}={}@{}", entry.value, entry.priority)
    }
}
