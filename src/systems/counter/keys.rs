//! The names of counters, and the store keys of their sub-counters (CTR-2 to CTR-4).
//!
//! A *sub-counter* is one generation's total for one direction of one counter. A *data key* names a counter, and a
//! *full key* is the store key of a sub-counter.
//!
//! ```
//! use concord_counter::keys::{self, Place};
//! use concord_counter::{DataKey, Direction, Generation};
//!
//! let (key, generation) = (DataKey::new("likes"), Generation([1; 16]));
//! let full = keys::full(Direction::Incr, &key, "a", &generation);
//! assert_eq!(full, format!("/STATS/incr/likes/a/{generation}"));
//!
//! let prefix = keys::prefix(Direction::Incr, &key);
//! assert_eq!(keys::place(&prefix, &full), Place::Own);
//! assert_eq!(keys::counter_of(&full), Some((Direction::Incr, key)));
//! ```

use std::borrow::Borrow;
use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;
use std::sync::Arc;

use concord_base::provable;
use concord_merkle::Ids;
use concord_merkle::key::norm;
use concord_merkle::value::Bytes;
use data_encoding::HEXLOWER;
use serde::de::{Error as _, Unexpected};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::path::{is_normal, strip};

/// The maximum amount of one increment or decrement on a node. It keeps a few mistaken requests from exhausting a sum
/// (CTR-30).
pub const MAX_AMOUNT: u64 = 1 << 40;

/// Converts an exact sum or difference to 64 bits, saturating (CTR-30).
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

/// The identifier types of a Merkle-CRDT store with text keys, whose block addresses have the type `A`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Text<A>(PhantomData<A>);

/// The name of a counter: a slash-separated path in normal form (CTR-2).
///
/// ```
/// use concord_counter::DataKey;
///
/// assert_eq!(DataKey::new("likes//t1/").as_str(), "/likes/t1");
/// ```
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub struct DataKey(Arc<str>);

impl DataKey {
    /// Creates a counter name by normalizing the path `key`. O(length).
    pub fn new(key: &str) -> Self {
        Self(norm(key).into())
    }

    /// Like [`DataKey::new`], but keeps different keys apart: only the leading slash is optional.
    ///
    /// ```
    /// use concord_counter::DataKey;
    ///
    /// assert_eq!(DataKey::parse("likes/bob"), DataKey::parse("/likes/bob"));
    /// let error = DataKey::parse("likes/bob/../alice").unwrap_err();
    /// assert_eq!(error.normal.as_str(), "/likes/alice");
    /// ```
    ///
    /// # Errors
    /// If a segment of `key` is empty, `.` or `..`.
    pub fn parse(key: &str) -> Result<Self, KeyError> {
        let normal = Self::new(key);
        if is_normal(strip(key)) {
            Ok(normal)
        } else {
            Err(KeyError { normal })
        }
    }

    /// Returns the key in normal form.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The error for a key that is not in normal form (CTR-2).
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "the key is not in its normal form {:?}, which has its earlier counts; escape ids that may be empty, contain `/`, \
     or be `.` or `..`; nothing was changed",
    normal.as_str()
)]
#[non_exhaustive]
pub struct KeyError {
    /// The normal form of the key.
    pub normal: DataKey,
}

/// A key compares and hashes like its string.
impl Borrow<str> for DataKey {
    fn borrow(&self) -> &str {
        &self.0
    }
}

/// The id under which a process writes its sub-counters: 16 random bytes, drawn by the caller (CTR-5).
///
/// ```
/// use concord_counter::Generation;
///
/// let generation = Generation([0xab; 16]);
/// assert_eq!(Generation::parse(&generation.to_string()), Some(generation));
/// ```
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

impl<A: Copy + Ord + Hash + Debug + Serialize + Send + Sync + 'static> Ids for Text<A> {
    type Key = Arc<str>;
    type Value = Bytes;
    type Address = A;
}

/// The prefix of all sub-counters (CTR-3).
const STATS: &str = "/STATS/";

/// The data key with which all others begin.
const ROOT: &str = "/";

const SLASH: char = '/';

/// Returns the store key of the sub-counter with this direction, counter, node and generation (CTR-3).
pub fn full(direction: Direction, key: &DataKey, node: &str, generation: &Generation) -> String {
    let mut full = below_stats(direction, key, node.len() + 33);
    push_writer(node, generation, &mut full);
    full
}

/// Returns the prefix of a counter's sub-counters, with a trailing slash. It is also the lower bound of their keys.
pub fn prefix(direction: Direction, key: &DataKey) -> String {
    below_stats(direction, key, 0)
}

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
        pub fn counter_of(full: &str) -> Option<(Direction, DataKey)> {
            let below = prefix_of(full)?.strip_prefix(STATS)?;
            let directions = [Direction::Incr, Direction::Decr];
            let (direction, key) = directions.into_iter().find_map(|direction| {
                let key = below.strip_prefix(direction.segment())?;
                Some((direction, key))
            })?;
            key.starts_with(ROOT)
                .then(|| (direction, DataKey::new(key)))
        }

        /// Classifies the store key `full` relative to `view`, the [`prefix`] of a counter.
        #[inline]
        pub fn place(view: &str, full: &str) -> Place {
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

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::path;

    #[test]
    fn comparison_detects_any_byte_or_length_difference() {
        let is_same = |one: &str, other: &str| path::is_same(one.as_bytes(), other.as_bytes());
        for length in 0..40 {
            let key = "a".repeat(length);
            assert!(is_same(&key, &key) && !is_same(&key, &format!("{key}a")));
            for at in 0..length {
                let other = format!("{}b{}", &key[..at], &key[at + 1..]);
                assert!(!is_same(&key, &other), "{other}");
            }
        }
    }

    proptest! {
        #[test]
        fn parse_accepts_exactly_the_normal_form_with_or_without_its_slash(key in "[ké./]{0,8}") {
            let normal = DataKey::new(&key);
            let is_valid = [normal.as_str(), &normal.as_str()[1..]].contains(&key.as_str());
            let expected = if is_valid { Ok(normal) } else { Err(KeyError { normal }) };
            prop_assert_eq!(DataKey::parse(&key), expected);
        }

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
