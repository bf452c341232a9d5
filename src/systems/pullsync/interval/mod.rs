//! Sets of bin IDs, stored as disjoint inclusive ranges (spec 4).
//!
//! A small set is a sorted vector, because models hold millions of them. A set of many dense ranges is a bitmap.
//! Other large sets use blocks, so that a change shifts only one block.

mod bits;
mod blocks;
mod compact;
mod form;
mod iterators;
mod list;
#[cfg(test)]
mod tests;
mod text;
mod union;

use std::fmt;
use std::hash::{Hash, Hasher};
use std::iter;
use std::ops::RangeInclusive;

use blocks::{Blocks, CAPACITY};
use concord_base::provable;
use form::Form;
pub use iterators::Iter;
use list::{Range, add};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
pub use text::ParseError;
use union::union;

/// A set of numbers that is stored as ranges, and finds its gaps quickly.
///
/// ```
/// use concord_pullsync::IntervalSet;
///
/// let mut synced = IntervalSet::new(1);
/// synced.add(1, 3)?;
/// synced.add(7, 8)?;
/// assert_eq!(synced.gap_from(1), Some((4, Some(6))));
///
/// // Ranges that overlap or touch become one.
/// synced.add(3, 6)?;
/// assert_eq!(Vec::from_iter(&synced), [1..=8]);
///
/// synced.remove(4..=5);
/// assert_eq!(synced.len(), 6);
/// assert!(synced.contains_range(6..=8) && !synced.overlaps(4..=5));
/// # Ok::<(), concord_pullsync::interval::InvalidRange>(())
/// ```
///
/// The set ignores numbers below its *start limit*, which is 0 for a default or a collected set. They are neither
/// members nor gaps. Equality, hashing and serialization depend only on that limit and on the numbers. A
/// reversed `RangeInclusive` is empty, as elsewhere in Rust.
///
/// # Complexity
///
/// For n ranges, a *search* takes O(log n). A *change* takes a search, a step for each range that it joins or removes,
/// and a shift within one block of ranges. The few changes that split or join blocks also shift the index of blocks.
///
/// A set of many ranges that lie close together is a bitmap. There, a search takes O(1), plus a step for each 4,096
/// numbers that it skips, and a change also takes a step for each 64 numbers that it changes. The O(n) of a conversion
/// between the forms is amortized.
#[derive(Clone)]
pub struct IntervalSet {
    start: u64,
    /// How many numbers the set has, modulo 2^64.
    size: u64,
    form: Form,
}

/// The first run of numbers missing from a set (spec 4, `next`).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Gap {
    /// The first missing number. If nothing is missing, the ceiling, or `None` without one.
    pub start: Option<u64>,
    /// The last missing number. `None` if the gap is unbounded. If nothing is missing, it equals `start`.
    pub end: Option<u64>,
    /// Whether nothing is missing up to the ceiling.
    pub empty: bool,
}

/// The error for a range whose start is above its end.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the range {from}..={to} is inverted; the set is unchanged")]
pub struct InvalidRange {
    pub from: u64,
    pub to: u64,
}

impl IntervalSet {
    /// Creates an empty set with the start limit `start`. Does not allocate.
    pub const fn new(start: u64) -> Self {
        Self {
            start,
            size: 0,
            form: Form::Flat(Vec::new()),
        }
    }

    /// Adds `from..=to`, ignoring numbers below the start limit. One [change](Self#complexity).
    ///
    /// # Errors
    /// If the range is inverted; the set is unchanged.
    #[inline]
    pub fn add(&mut self, from: u64, to: u64) -> Result<(), InvalidRange> {
        if from > to {
            return Err(InvalidRange { from, to });
        }
        self.insert(from, to);
        Ok(())
    }

    /// Removes the numbers of `range` from the set, which can split a range in two. One [change](Self#complexity).
    pub fn remove(&mut self, range: RangeInclusive<u64>) {
        if range.is_empty() {
            return;
        }
        let (from, to) = (*range.start(), *range.end());
        let removed = match &mut self.form {
            Form::Flat(ranges) => Some(list::remove(ranges, from, to)),
            Form::Dense(bits) => bits.remove(from, to),
            Form::Blocked(blocks) => Some(blocks.remove(from, to)),
        };
        let Some(removed) = removed else {
            self.list_ranges();
            return self.remove(range);
        };
        self.size = self.size.wrapping_sub(removed);
        self.settle();
    }

    /// Returns the first gap up to `ceiling`, where 0 means no ceiling. One search.
    pub fn next(&self, ceiling: Option<u64>) -> Gap {
        Gap::below(self.gap_from(self.start), ceiling)
    }

    /// Returns the start and end of the first gap at or above both `from` and the start limit, or `None` if there is
    /// none. The end is `None` for an unbounded gap. One search.
    pub fn gap_from(&self, from: u64) -> Option<(u64, Option<u64>)> {
        let from = from.max(self.start);
        match &self.form {
            Form::Flat(ranges) => list::gap(ranges, from, || None),
            Form::Dense(_) => {
                let (from, to) = self.gaps(from..=u64::MAX).next()?.into_inner();
                Some((from, (to < u64::MAX).then_some(to)))
            }
            Form::Blocked(blocks) => blocks.gap(from),
        }
    }

    /// Returns whether `number` is in the set. One search.
    #[inline]
    pub fn contains(&self, number: u64) -> bool {
        match &self.form {
            Form::Flat(ranges) => list::contains(ranges, number),
            Form::Dense(bits) => bits.contains(number),
            Form::Blocked(blocks) => blocks.contains(number),
        }
    }

    /// Returns whether every number of `range` is in the set, which is true of an empty range. One search.
    #[inline]
    pub fn contains_range(&self, range: RangeInclusive<u64>) -> bool {
        let (from, to) = (*range.start(), *range.end());
        let covers = |(first, last)| first <= from && to <= last;
        range.is_empty() || self.ranges_in(from, to).next().is_some_and(covers)
    }

    /// Returns whether some number of `range` is in the set, which is false of an empty range. One search.
    #[inline]
    pub fn overlaps(&self, range: RangeInclusive<u64>) -> bool {
        let (from, to) = (*range.start(), *range.end());
        let meets = |(first, _)| first <= to;
        !range.is_empty() && self.ranges_in(from, to).next().is_some_and(meets)
    }

    /// Returns how many numbers the set has, which can be one more than `u64::MAX`. O(1).
    ///
    /// For the number of ranges, count [`Self::iter`].
    #[inline]
    pub fn len(&self) -> u128 {
        match self.size {
            0 if !self.is_empty() => 1 << u64::BITS,
            size => size.into(),
        }
    }

    /// Returns whether the set has no number. O(1).
    #[inline]
    pub fn is_empty(&self) -> bool {
        matches!(&self.form, Form::Flat(ranges) if ranges.is_empty())
    }

    /// Returns the end of the last range, or 0 if the set is empty. O(1), or one search in a bitmap.
    pub fn last(&self) -> u64 {
        let last = match &self.form {
            Form::Flat(ranges) => ranges.last(),
            Form::Dense(bits) => return bits.last().unwrap_or(0),
            Form::Blocked(blocks) => blocks.slices().last().and_then(|block| block.last()),
        };
        last.map_or(0, |range| range.1)
    }

    /// Returns the start limit, below which numbers are ignored.
    pub const fn start(&self) -> u64 {
        self.start
    }

    /// Returns whether the ranges are canonical, as they are after every operation. O(n).
    pub fn is_canonical(&self) -> bool {
        let mut least = Some(self.start);
        self.ranges().all(|(from, to)| {
            let is_apart = least.is_some_and(|least| least <= from);
            // Ranges must be separated by at least one missing number.
            least = to.checked_add(2);
            is_apart && from <= to
        })
    }

    /// Encodes the set in its stored form, which is ASCII. O(n).
    pub fn encode(&self) -> String {
        text::encode(self)
    }

    /// Parses the output of [`Self::encode`]. O(n) for ascending ranges, and otherwise one change per range.
    ///
    /// # Errors
    /// Describes the first invalid field.
    pub fn decode(text: &[u8]) -> Result<Self, ParseError> {
        text::decode(text)
    }

    /// The slow path of `insert`, kept apart so that small sets stay fast.
    #[inline(never)]
    fn insert_into_many(&mut self, from: u64, to: u64) {
        let added = match &mut self.form {
            Form::Flat(ranges) => Some(add(ranges, from, to)),
            Form::Dense(bits) => bits.add(from, to),
            Form::Blocked(blocks) => Some(blocks.add(from, to)),
        };
        let Some(added) = added else {
            return self.insert_outside(from, to);
        };
        self.size = self.size.wrapping_add(added);
        self.settle();
    }
}

provable!(
    mod pullsync_limit {
        impl IntervalSet {
            /// Adds all ranges of `other`, ignoring numbers below this set's start limit. At most one
            /// [change](Self#complexity) per range of `other`, and O(n + m) for sets of similar size and density.
            pub fn merge(&mut self, other: &Self) {
                let is_small = 8 * other.range_count() <= self.range_count() + CAPACITY;
                if !is_small && self.merge_in_bulk(other) {
                    return;
                }
                // At most one range straddles the start limit.
                let cut = other
                    .ranges()
                    .take_while(|(from, _)| *from < self.start)
                    .last();
                if let Some((from, to)) = cut {
                    self.insert(from, to);
                }
                if is_small || matches!(self.form, Form::Dense(_)) {
                    for (from, to) in other.ranges() {
                        self.insert(from, to);
                    }
                    return;
                }
                let listed: Vec<Range> = match &other.form {
                    Form::Dense(_) => other.ranges().collect(),
                    _ => Vec::new(),
                };
                let others = other.slices().chain(iter::once(&listed[..]));
                let (mut blocks, last) = union(
                    self.slices(),
                    others.map(|ranges| {
                        let below = ranges.partition_point(|range| range.0 < self.start);
                        &ranges[below..]
                    }),
                );
                if blocks.is_empty() {
                    return self.replace(Form::Flat(last));
                }
                blocks.push(last);
                self.replace(Form::Blocked(Box::new(Blocks::of(blocks))));
                self.choose_form();
            }

            /// Adds a range that is not inverted, ignoring numbers below the start limit.
            #[inline(always)]
            fn insert(&mut self, from: u64, to: u64) {
                if to < self.start {
                    return;
                }
                let from = from.max(self.start);
                match &mut self.form {
                    Form::Flat(ranges) => {
                        self.size = self.size.wrapping_add(add(ranges, from, to));
                        if ranges.len() > CAPACITY {
                            self.choose_form();
                        }
                    }
                    _ => self.insert_into_many(from, to),
                }
            }
        }
    }
);

impl Gap {
    /// Clips a gap to a ceiling.
    fn below(gap: Option<(u64, Option<u64>)>, ceiling: Option<u64>) -> Self {
        match (gap, ceiling.filter(|ceiling| *ceiling != 0)) {
            (None, None) => Self {
                start: None,
                end: None,
                empty: true,
            },
            (Some((start, end)), None) => Self {
                start: Some(start),
                end,
                empty: false,
            },
            (Some((start, end)), Some(ceiling)) if start <= ceiling => Self {
                start: Some(start),
                end: Some(end.map_or(ceiling, |end| end.min(ceiling))),
                empty: false,
            },
            (_, Some(ceiling)) => Self {
                start: Some(ceiling),
                end: Some(ceiling),
                empty: true,
            },
        }
    }
}

impl PartialEq for IntervalSet {
    fn eq(&self, other: &Self) -> bool {
        if (self.start, self.size) != (other.start, other.size) {
            return false;
        }
        match (&self.form, &other.form) {
            (Form::Flat(ours), Form::Flat(theirs)) => ours == theirs,
            // Below the shared words, one set has at most its first range. So equal ends and sizes settle the rest.
            (Form::Dense(ours), Form::Dense(theirs)) => {
                let ends = |set: &Self| (set.ranges().next(), set.last());
                ends(self) == ends(other) && ours.agrees_with(theirs)
            }
            _ => self.ranges().eq(other.ranges()),
        }
    }
}

impl Eq for IntervalSet {}

impl Hash for IntervalSet {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.start.hash(state);
        self.range_count().hash(state);
        self.ranges().for_each(|range| range.hash(state));
    }
}

impl fmt::Debug for IntervalSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "from {} ", self.start)?;
        f.debug_set().entries(self.iter()).finish()
    }
}

/// Serializes the set as a string: its encoded text in a human-readable format, and otherwise a compact form, which
/// lists the distances between the ends of the ranges, or is a bitmap if they are many and close together. O(n).
impl Serialize for IntervalSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.serialize_str(&self.encode())
        } else {
            serializer.serialize_str(&compact::encode(self))
        }
    }
}

/// Deserializes the set from either string, in any format. Unlike [`IntervalSet::decode`], this refuses ranges that no
/// set writes: those below the start limit, and those that do not follow the previous range after a gap. O(n).
impl<'de> Deserialize<'de> for IntervalSet {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // The string tells its form, because serde's buffers for flattened fields and enums always claim to be readable.
        compact::decode(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

impl Default for IntervalSet {
    fn default() -> Self {
        Self::new(0)
    }
}
