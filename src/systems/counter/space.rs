//! The store keys of sub-counters: text paths as in the spec, or small integers for models.
//!
//! A *sub-counter* is one generation's total for one direction of one counter. A *data key* names a counter, and a
//! *full key* is the store key of a sub-counter.

use std::borrow::Borrow;
use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;
use std::sync::Arc;

use concord_base::provable;
use concord_merkle::driver::mixed;
use concord_merkle::key::norm;
use concord_merkle::value::{Bytes, decode, encode};
use concord_merkle::{Block, Ids};
use data_encoding::HEXLOWER;
use serde::de::{Error as _, Unexpected};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::path::is_normal;

/// The maximum amount of one increment or decrement on a node. It keeps a few mistaken requests from exhausting a sum
/// (CTR-30).
pub const MAX_AMOUNT: u64 = 1 << 40;

/// Converts an exact sum or difference to 64 bits, saturating (CTR-30).
#[doc(hidden)]
#[inline]
pub fn saturate(exact: u128) -> u64 {
    u64::try_from(exact).unwrap_or(u64::MAX)
}

/// The direction of a bump (an increment or a decrement), which selects one of a counter's two sums.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Direction {
    /// An increment; key segment `incr`.
    Incr,
    /// A decrement; key segment `decr`.
    Decr,
}

impl Direction {
    /// Returns `incr` or `decr`, the direction's path segment in a store key (CTR-3).
    pub const fn segment(self) -> &'static str {
        match self {
            Self::Incr => "incr",
            Self::Decr => "decr",
        }
    }
}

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

    /// Returns the direction and the counter that a store key belongs to, if they can be determined.
    fn counter(_: &Self::Key) -> Option<(Direction, Self::DataKey)> {
        None
    }

    /// Returns whether a sub-counter is known to belong to this node.
    fn is_of(_: &Self::Key, _: &Self::Node) -> bool {
        false
    }

    /// Returns a unique pseudo-generation for an incarnation's `nth` write ([`super::TotalSource::Events`]).
    fn event(generation: &Self::Generation, nth: u64) -> Self::Generation;
}

/// The position of a store key relative to a counter's key prefix.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Place {
    /// The store key is not under the counter's prefix.
    Outside,
    /// The key is exactly two segments under the prefix: a sub-counter of this counter.
    Own,
    /// The key is under the prefix at another depth: a sub-counter of another counter (C-6).
    Nested,
}

/// The key space of text keys as in the spec, with block addresses of type `A`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Text<A>(PhantomData<A>);

/// The name of a counter: a slash-separated path in normal form (CTR-2).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub struct DataKey(Arc<str>);

impl DataKey {
    /// Creates a counter name by normalizing the path `key`. O(length).
    pub fn new(key: &str) -> Self {
        Self(norm(key).into())
    }

    /// Returns the key in normal form.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// A key compares and hashes like its string.
impl Borrow<str> for DataKey {
    fn borrow(&self) -> &str {
        &self.0
    }
}

/// The id under which a process writes its sub-counters: 16 random bytes, drawn by the caller (CTR-5).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Generation(pub [u8; 16]);

impl Generation {
    /// Parses a generation from 32 lower-case hex digits.
    pub fn parse(text: &str) -> Option<Self> {
        let bytes = HEXLOWER.decode(text.as_bytes()).ok()?.try_into().ok()?;
        Some(Self(bytes))
    }
}

impl std::fmt::Display for Generation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&HEXLOWER.encode(&self.0))
    }
}

impl Debug for Generation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{self}")
    }
}

impl Serialize for Generation {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Generation {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let invalid =
            || D::Error::invalid_value(Unexpected::Str(&text), &"32 lower-case hex digits");
        Self::parse(&text).ok_or_else(invalid)
    }
}

impl<A> Text<A> {
    /// Returns the direction and the counter of a full key, if it is the key of a sub-counter. O(length).
    pub fn counter_of(full: &str) -> Option<(Direction, DataKey)> {
        counter_of(full)
    }
}

impl<A: Copy + Ord + Hash + Debug + Serialize + Send + Sync + 'static> Ids for Text<A> {
    type Key = Arc<str>;
    type Value = Bytes;
    type Address = A;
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
        let mut full = below_stats(direction, key, node.len() + 33);
        push_writer(node, generation, &mut full);
        full.into()
    }

    fn view(direction: Direction, key: &DataKey) -> Arc<str> {
        below_stats(direction, key, 0).into()
    }

    fn floor(view: &Arc<str>) -> Arc<str> {
        Arc::clone(view)
    }

    fn place(view: &Arc<str>, full: &Arc<str>) -> Place {
        place(view, full)
    }

    fn encode(total: u64) -> Bytes {
        encode(total)
    }

    fn decode(value: &Bytes) -> u64 {
        decode(value)
    }

    fn counter(full: &Arc<str>) -> Option<(Direction, DataKey)> {
        Self::counter_of(full)
    }

    fn event(generation: &Generation, nth: u64) -> Generation {
        let mut bytes = generation.0;
        for (byte, more) in bytes[8..].iter_mut().zip(nth.to_be_bytes()) {
            *byte ^= more;
        }
        Generation(bytes)
    }
}

/// The prefix of all sub-counters (CTR-3).
const STATS: &str = "/STATS/";

/// The data key with which all others begin.
const ROOT: &str = "/";

const SLASH: char = '/';

/// Returns a counter's prefix and a slash, with capacity for `more` bytes.
fn below_stats(direction: Direction, key: &DataKey, more: usize) -> String {
    let mut below = String::with_capacity("/STATS/incr/".len() + key.0.len() + more);
    push_prefix(direction, &key.0[1..], &mut below);
    below
}

provable!(
    mod counter_writer {
        /// Appends the last two segments of a store key, which name the only process that writes it (CTR-3).
        pub(super) fn push_writer(node: &str, generation: &Generation, out: &mut String) {
            out.push_str(node);
            out.push(SLASH);
            push_digits(generation, out);
        }
    }
);

provable!(
    mod counter_keys {
        /// Appends a counter's prefix and a slash to `out`. `path` is its data key without the leading slash.
        #[inline]
        pub(super) fn push_prefix(direction: Direction, path: &str, out: &mut String) {
            out.push_str(STATS);
            out.push_str(direction.segment());
            out.push(SLASH);
            if !path.is_empty() {
                out.push_str(path);
                out.push(SLASH);
            }
        }

        /// Returns a store key without its node and generation: the prefix of its counter, and a slash.
        pub(crate) fn prefix_of(full: &str) -> Option<&str> {
            let (slash, _) = full.rmatch_indices(SLASH).nth(1)?;
            Some(&full[..=slash])
        }

        /// Returns the direction and the counter of a store key, if it is the key of a sub-counter.
        pub(crate) fn counter_of(full: &str) -> Option<(Direction, DataKey)> {
            let below = prefix_of(full)?.strip_prefix(STATS)?;
            let directions = [Direction::Incr, Direction::Decr];
            let (direction, key) = directions.into_iter().find_map(|direction| {
                let key = below.strip_prefix(direction.segment())?;
                Some((direction, key))
            })?;
            key.starts_with(ROOT)
                .then(|| (direction, DataKey::new(key)))
        }

        /// Classifies the store key `full` relative to the prefix `view`, like [`Space::place`] but for borrowed text.
        #[inline]
        pub(super) fn place(view: &str, full: &str) -> Place {
            match full.strip_prefix(view) {
                Some(rest) if slashes(rest) == 1 => Place::Own,
                Some(rest) if !rest.is_empty() => Place::Nested,
                _ => Place::Outside,
            }
        }
    }
);

/// The offset of a counter's path in the store keys of its sub-counters.
pub(super) const PATH_OFFSET: usize = "/STATS/incr/".len();

/// Inverts [`push_prefix`] without allocating. Unlike [`counter_of`], rejects a path that is not in normal form.
pub(super) fn parse_prefix(prefix: &str) -> Option<(Direction, &str)> {
    split_prefix(prefix).filter(|(_, path)| is_normal(path))
}

/// Like [`parse_prefix`], but leaves the test for the normal form to the caller.
#[inline]
pub(super) fn split_prefix(prefix: &str) -> Option<(Direction, &str)> {
    let below = prefix.strip_prefix(STATS)?;
    let (direction, path) = match below.strip_prefix("incr/") {
        Some(path) => (Direction::Incr, path),
        None => (Direction::Decr, below.strip_prefix("decr/")?),
    };
    if path.is_empty() {
        return Some((direction, path));
    }
    let path = path.strip_suffix(SLASH)?;
    (!path.is_empty()).then_some((direction, path))
}

fn push_digits(generation: &Generation, out: &mut String) {
    HEXLOWER.encode_append(&generation.0, out);
}

/// Counts the slashes in `text`. Byte-sized sums vectorize well, and reads spend their time here.
fn slashes(text: &str) -> usize {
    let chunks = text.as_bytes().chunks(usize::from(u8::MAX));
    let in_chunk = |chunk: &[u8]| chunk.iter().map(|byte| u8::from(*byte == b'/')).sum::<u8>();
    chunks.map(|chunk| usize::from(in_chunk(chunk))).sum()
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

    fn counter(full: &SmallKey) -> Option<(Direction, u8)> {
        Some((full.direction, full.key))
    }

    fn is_of(full: &SmallKey, node: &u8) -> bool {
        full.node == *node
    }

    fn event(generation: &u8, nth: u64) -> u8 {
        // A model has few incarnations, so events use the upper half of the range.
        let nth = u8::try_from(nth).unwrap_or(u8::MAX);
        0x80_u8
            .wrapping_add(generation.wrapping_mul(16))
            .wrapping_add(nth)
    }
}

/// A block address over [`Small`]. It encodes the block's contents, to make counterexamples readable, and hashes the
/// parts that do not fit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SmallAddress(u64);

impl SmallAddress {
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
        let field = |from: u32, bits: u32| self.0 >> from & ((1 << bits) - 1);
        let node = char::from(b'a' + field(53, 3) as u8);
        let sign = if field(44, 1) == 0 { '+' } else { '-' };
        let (life, key, value, height) = (field(45, 8), field(40, 4), field(32, 8), self.0 >> 56);
        write!(f, "{node}{life}{sign}k{key}={value}@{height}")
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn parse_prefix_accepts_exactly_the_prefixes_in_normal_form(
            prefix in "/STATS/(incr|decr|incrs)/((k|é|[.]{0,3})/){0,3}",
        ) {
            let normal = counter_of(&format!("{prefix}a/0"))
                .filter(|(direction, key)| below_stats(*direction, key, 0) == prefix);
            let expected = normal.as_ref().map(|(direction, key)| (*direction, &key.as_str()[1..]));
            prop_assert_eq!(parse_prefix(&prefix), expected);
        }
    }
}
