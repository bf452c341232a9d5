//! Vector clocks over a fixed group (spec 2).

use std::cmp::Ordering;

use concord_base::simd::raise;
use concord_base::wide::Wide;
use multiversion::multiversion;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;

/// A group member, identified by the index of its name in byte order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Node(pub u16);

impl Node {
    /// Returns the member's index in its group.
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

/// A vector clock with one counter per group member.
///
/// `PartialOrd` is happened-before: concurrent clocks, and clocks of different lengths, are incomparable. Up to four
/// entries are stored inline.
///
/// ```
/// use concord_causal::Clock;
///
/// let (mut one, other) = (Clock::from_entries([1, 0]), Clock::from_entries([0, 2]));
/// assert_eq!(one.partial_cmp(&other), None);
/// one.merge(&other);
/// assert!(other < one);
/// ```
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Clock(SmallVec<u64, 4>);

impl Clock {
    /// Returns a clock with all entries 0.
    pub fn zero(members: usize) -> Self {
        Self(std::iter::repeat_n(0, members).collect())
    }

    /// Creates a clock from entries in member order.
    pub fn from_entries(entries: impl IntoIterator<Item = u64>) -> Self {
        Self(entries.into_iter().collect())
    }

    /// Returns the entries in member order.
    #[inline]
    pub fn entries(&self) -> &[u64] {
        &self.0
    }

    /// Returns the entry of `node`, or 0 if it is absent (spec 2, rule 2).
    #[inline]
    pub fn get(&self, node: Node) -> u64 {
        self.0.get(node.index()).copied().unwrap_or(0)
    }

    /// Sets the entry of `node` to `value`.
    ///
    /// # Panics
    /// If `node` is not a member of the group.
    #[inline]
    pub fn set(&mut self, node: Node, value: u64) {
        self.0[node.index()] = value;
    }

    /// Sets this clock to the entrywise maximum of itself and `other` (spec 2, rule 5). O(n).
    #[inline]
    pub fn merge(&mut self, other: &Self) {
        let (mine, theirs) = (self.0.as_mut_slice(), other.0.as_slice());
        if mine.len() < theirs.len() {
            self.merge_longer(theirs);
        } else if theirs.len() <= FEW {
            let both = mine.iter_mut().zip(theirs);
            both.for_each(|(mine, theirs)| *mine = (*mine).max(*theirs));
        } else {
            raise(mine, theirs);
        }
    }

    #[cold]
    fn merge_longer(&mut self, theirs: &[u64]) {
        self.0.resize(theirs.len(), 0);
        raise(&mut self.0, theirs);
    }
}

impl PartialOrd for Clock {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        let (mine, theirs) = (self.0.as_slice(), other.0.as_slice());
        if mine.len() != theirs.len() {
            return None;
        }
        let sides = if mine.len() <= FEW {
            sides(mine, theirs)
        } else {
            sides_of_many(mine, theirs)
        };
        match sides {
            (false, false) => Some(Ordering::Equal),
            (true, false) => Some(Ordering::Less),
            (false, true) => Some(Ordering::Greater),
            (true, true) => None,
        }
    }
}

impl Serialize for Clock {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().copied().map(Wide))
    }
}

impl<'de> Deserialize<'de> for Clock {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let entries = Vec::<Wide>::deserialize(deserializer)?;
        Ok(Self::from_entries(entries.into_iter().map(|entry| entry.0)))
    }
}

/// The maximum clock length for which a plain loop is faster than dispatching on CPU features.
const FEW: usize = 16;

/// Returns whether any entry of `mine` is below its counterpart in `theirs`, and whether any is above.
#[inline(always)]
fn sides(mine: &[u64], theirs: &[u64]) -> (bool, bool) {
    let (mut below, mut above) = (0_u64, 0_u64);
    for (mine, theirs) in mine.iter().zip(theirs) {
        below |= u64::from(mine < theirs);
        above |= u64::from(mine > theirs);
    }
    (below != 0, above != 0)
}

#[multiversion(targets("x86_64+avx2"))]
fn sides_of_many(mine: &[u64], theirs: &[u64]) -> (bool, bool) {
    sides(mine, theirs)
}
