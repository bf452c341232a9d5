//! Sets of bin IDs, stored as disjoint inclusive ranges (spec 4).
//!
//! A small set is a sorted vector, because models hold millions of them. A set of many dense ranges is a bitmap.
//! Other large sets use blocks, so that an addition shifts only one block.

mod bits;
mod blocks;
pub mod faulty;
mod iterators;
mod list;
#[cfg(test)]
mod tests;
mod text;
mod union;

use std::fmt;
use std::hash::{Hash, Hasher};
use std::{iter, mem, slice};

use bits::Bits;
use blocks::{Blocks, CAPACITY};
use concord_base::provable;
use list::{Range, add};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
pub use text::ParseError;
use union::union;

/// A set of numbers that only grows, and finds its first gap quickly.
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
/// # Ok::<(), concord_pullsync::interval::InvalidRange>(())
/// ```
///
/// The set ignores numbers below its *start limit*, which is 0 for a default or a collected set. Equality, hashing and
/// serialization (as text) depend only on that limit and on the numbers. In complexities, n is the number of ranges.
#[derive(Clone)]
pub struct IntervalSet {
    start: u64,
    form: Form,
}

#[derive(Clone)]
enum Form {
    /// A sorted vector of up to [`CAPACITY`] ranges.
    Flat(Vec<Range>),
    /// A bitmap, for many ranges close together.
    Dense(Box<Bits>),
    /// Sorted ranges in at least two blocks.
    Blocked(Box<Blocks>),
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
            form: Form::Flat(Vec::new()),
        }
    }

    /// Adds `from..=to`, ignoring numbers below the start limit. Amortized O(log n) plus a shift within a block, or
    /// O(1) for a dense set.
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

    /// Returns the first gap up to `ceiling`, where 0 means no ceiling. Costs as much as [`Self::gap_from`], but O(1)
    /// unless the set is dense.
    pub fn next(&self, ceiling: Option<u64>) -> Gap {
        Gap::below(self.gap_from(self.start), ceiling)
    }

    /// Returns the start and end of the first gap at or above both `from` and the start limit, or `None` if there is
    /// none. The end is `None` for an unbounded gap. O(log n), or one step per 4096 numbers skipped in a dense set.
    pub fn gap_from(&self, from: u64) -> Option<(u64, Option<u64>)> {
        let from = from.max(self.start);
        match &self.form {
            Form::Flat(ranges) => list::gap(ranges, from, || None),
            Form::Dense(bits) => bits.gap(from),
            Form::Blocked(blocks) => blocks.gap(from),
        }
    }

    /// Returns whether `number` is in the set. O(log n).
    pub fn contains(&self, number: u64) -> bool {
        match &self.form {
            Form::Flat(ranges) => list::contains(ranges, number),
            Form::Dense(bits) => bits.contains(number),
            Form::Blocked(blocks) => blocks.contains(number),
        }
    }

    /// Returns whether the set has no number. O(1).
    pub fn is_empty(&self) -> bool {
        self.ranges().next().is_none()
    }

    /// Returns the end of the last range, or 0 if the set is empty. O(1).
    pub fn last(&self) -> u64 {
        let last = match &self.form {
            Form::Flat(ranges) => ranges.last(),
            Form::Dense(bits) => return bits.last(),
            Form::Blocked(blocks) => blocks.last(),
        };
        last.map_or(0, |range| range.1)
    }

    /// Returns the start limit, below which numbers are ignored.
    pub const fn start(&self) -> u64 {
        self.start
    }

    /// Like [`Self::iter`], with each range as its first and its last number.
    pub fn ranges(&self) -> impl Iterator<Item = (u64, u64)> + '_ {
        let bits = match &self.form {
            Form::Dense(bits) => Some(bits.ranges()),
            _ => None,
        };
        let listed = self.slices().flatten().copied();
        listed.chain(bits.into_iter().flatten())
    }

    /// Returns whether the ranges are canonical, which holds unless faulty code built the set. O(n).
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

    /// Parses the output of [`Self::encode`]. O(k log k) for k ranges, or O(k) if they are ascending.
    ///
    /// # Errors
    /// Describes the first invalid field.
    pub fn decode(text: &[u8]) -> Result<Self, ParseError> {
        text::decode(text)
    }

    /// The slow path of `insert`, kept apart so that small sets stay fast.
    #[inline(never)]
    fn insert_into_many(&mut self, from: u64, to: u64) {
        match &mut self.form {
            Form::Flat(ranges) => add(ranges, from, to),
            Form::Dense(bits) => {
                if !bits.add(from, to) {
                    let mut ranges = bits.ranges().collect();
                    add(&mut ranges, from, to);
                    self.form = Form::of(self.start, ranges);
                } else if bits.is_sparse() {
                    self.settle();
                }
            }
            Form::Blocked(blocks) => {
                blocks.add(from, to);
                if let Some(ranges) = blocks.single() {
                    self.form = Form::Flat(ranges);
                } else if blocks.has_grown() {
                    self.condense();
                }
            }
        }
    }

    /// Converts blocks to a bitmap if their ranges are dense.
    fn condense(&mut self) {
        if let Form::Blocked(blocks) = &self.form
            && let Some(bits) = dense(self.start, blocks.slices())
        {
            self.form = Form::Dense(Box::new(bits));
        }
    }

    /// Converts a bitmap to ranges if it has become sparse.
    fn settle(&mut self) {
        if let Form::Dense(bits) = &self.form
            && bits.is_sparse()
        {
            self.form = Form::of(self.start, bits.ranges().collect());
        }
    }

    /// Returns the stored slices of ranges. A bitmap has none.
    fn slices(&self) -> impl Iterator<Item = &[Range]> {
        let (flat, blocks) = match &self.form {
            Form::Flat(ranges) => (&ranges[..], &[][..]),
            Form::Dense(_) => (&[][..], &[][..]),
            Form::Blocked(blocks) => (&[][..], blocks.slices()),
        };
        iter::once(flat).chain(blocks.iter().map(Vec::as_slice))
    }

    /// Returns the number of ranges.
    fn count(&self) -> usize {
        match &self.form {
            Form::Dense(bits) => bits.count(),
            _ => self.slices().map(<[_]>::len).sum(),
        }
    }
}

provable!(
    mod pullsync_limit {
        impl IntervalSet {
            /// Adds all ranges of `other`, ignoring numbers below this set's start limit. O(n + m), or O(m log n) if `other` is
            /// small.
            pub fn merge(&mut self, other: &Self) {
                if let (Form::Dense(bits), Form::Dense(others)) = (&mut self.form, &other.form)
                    && bits.merge(others)
                {
                    return self.settle();
                }
                // At most one range straddles the start limit.
                let cut = other
                    .ranges()
                    .take_while(|(from, _)| *from < self.start)
                    .last();
                if let Some((from, to)) = cut {
                    self.insert(from, to);
                }
                if matches!(self.form, Form::Dense(_)) || 8 * other.count() <= self.count() {
                    for (from, to) in other.ranges() {
                        self.insert(from, to);
                    }
                    return;
                }
                let listed: Vec<Range> = match &other.form {
                    Form::Dense(bits) => bits.ranges().collect(),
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
                self.form = if blocks.is_empty() {
                    Form::Flat(last)
                } else {
                    blocks.push(last);
                    Form::Blocked(Box::new(Blocks::of(blocks)))
                };
                self.condense();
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
                        add(ranges, from, to);
                        if ranges.len() > CAPACITY {
                            self.form = Form::of(self.start, mem::take(ranges));
                        }
                    }
                    _ => self.insert_into_many(from, to),
                }
            }
        }
    }
);

impl Form {
    /// Returns the representation (vector, bitmap or blocks) that suits these canonical ranges.
    fn of(start: u64, ranges: Vec<Range>) -> Self {
        if ranges.len() <= CAPACITY {
            return Self::Flat(ranges);
        }
        match dense(start, slice::from_ref(&ranges)) {
            Some(bits) => Self::Dense(Box::new(bits)),
            None => Self::Blocked(Box::new(Blocks::cut(&ranges))),
        }
    }
}

/// Converts canonical ranges to a bitmap, if they are dense enough.
fn dense(start: u64, slices: &[Vec<Range>]) -> Option<Bits> {
    let ends = [slices.first()?.first()?, slices.last()?.last()?];
    let count = slices.iter().map(Vec::len).sum();
    let mut bits = Bits::around(start, ends.map(|range| *range), count)?;
    for (from, to) in slices.iter().flatten() {
        bits.add(*from, *to);
    }
    Some(bits)
}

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
        self.start == other.start && self.ranges().eq(other.ranges())
    }
}

impl Eq for IntervalSet {}

impl Hash for IntervalSet {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.start.hash(state);
        self.count().hash(state);
        self.ranges().for_each(|range| range.hash(state));
    }
}

impl fmt::Debug for IntervalSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "from {} ", self.start)?;
        f.debug_set().entries(self.iter()).finish()
    }
}

/// Serializes the set as its encoded text.
impl Serialize for IntervalSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.encode())
    }
}

/// Deserializes the set like [`IntervalSet::decode`].
impl<'de> Deserialize<'de> for IntervalSet {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        Self::decode(text.as_bytes()).map_err(D::Error::custom)
    }
}

impl Default for IntervalSet {
    fn default() -> Self {
        Self::new(0)
    }
}
