//! Vector clocks over a fixed group (spec 2).

use std::cmp::Ordering;

use concord_base::simd::raise;
use multiversion::multiversion;
use smallvec::SmallVec;

/// A group member, identified by the index of its name in byte order.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, serde::Serialize, serde::Deserialize,
)]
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
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize, serde::Deserialize)]
#[serde(transparent)]
pub struct Clock(SmallVec<[u64; 4]>);

/// Whether a node can deliver a message (spec 2, rule 4).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Deliverability {
    /// The message is its sender's next one, and all its dependencies are delivered.
    Apply,
    /// The message was already delivered.
    Duplicate,
    /// The message must wait, because a message of `node` that it depends on is undelivered.
    Wait {
        /// The sender of an undelivered message that the waiting message depends on.
        node: Node,
        /// The sequence number up to which the messages of `node` must be delivered first.
        seq: u64,
    },
}

impl Clock {
    /// Returns a clock with all entries 0.
    pub fn zero(members: usize) -> Self {
        Self(SmallVec::from_elem(0, members))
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

    /// Returns whether a node with this clock can deliver the message of `sender` with `stamp` (spec 2, rule 4). O(n).
    #[inline]
    pub fn deliverability(&self, sender: Node, stamp: &Self) -> Deliverability {
        let (mine, seq) = (self.get(sender), stamp.get(sender));
        if seq <= mine {
            return Deliverability::Duplicate;
        }
        if seq - mine > 1 {
            return Deliverability::Wait {
                node: sender,
                seq: seq - 1,
            };
        }
        match self.unreached(sender, stamp, 0) {
            Some((node, seq)) => Deliverability::Wait { node, seq },
            None => Deliverability::Apply,
        }
    }

    /// Returns a message's first undelivered dependency: its predecessor, or else a message of another member at index
    /// `from` or above. The sender's entry in `stamp` must be at least that in the clock.
    #[inline(always)]
    pub(super) fn missing(&self, sender: Node, stamp: &Self, from: usize) -> Option<(Node, u64)> {
        let (mine, theirs) = (self.0.as_slice(), stamp.0.as_slice());
        let seq = stamp.get(sender);
        let is_next = seq - self.get(sender) <= 1;
        if mine.len() == theirs.len() && mine.len() <= FEWEST {
            // Branch-free, because the missing entry is unpredictable.
            let others = below(mine, theirs) & !(1 << sender.0);
            if is_next & (others == 0) {
                return None;
            }
            let other = place(others.trailing_zeros() as usize);
            let node = if is_next { other } else { sender };
            return Some((node, stamp.get(node) - u64::from(!is_next)));
        }
        if is_next {
            self.unreached(sender, stamp, from)
        } else {
            Some((sender, seq - 1))
        }
    }

    /// Returns the first member, other than `sender` and at index `from` or above, whose entry in this clock is below
    /// its entry in `stamp`. Also returns the entry in `stamp`.
    #[inline]
    fn unreached(&self, sender: Node, stamp: &Self, from: usize) -> Option<(Node, u64)> {
        let (mine, theirs) = (self.0.as_slice(), stamp.0.as_slice());
        let at = if mine.len() != theirs.len() {
            let is_below = |at: &usize| *at != sender.index() && self.get(place(*at)) < theirs[*at];
            (from..theirs.len()).find(is_below)
        } else if mine.len() <= FEW {
            let others = below(mine, theirs) & !(1 << sender.0);
            (others != 0).then(|| others.trailing_zeros() as usize)
        } else {
            first_below(mine, theirs, sender.index(), from)
        };
        at.map(|at| (place(at), theirs[at]))
    }
}

/// Converts an index to a node. It fits, because groups have at most 65,535 members.
const fn place(at: usize) -> Node {
    Node(at as u16)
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

/// The maximum clock length for which a plain loop is faster than dispatching on CPU features.
const FEW: usize = 16;

/// The maximum clock length for which comparing all entries is no slower than branching.
const FEWEST: usize = 4;

/// The number of clock entries compared in one vectorized, branch-free block.
const CHUNK: usize = 16;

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

/// Returns a mask with bit `i` set if `mine[i] < theirs[i]`. Takes at most 64 entries.
#[inline(always)]
fn below(mine: &[u64], theirs: &[u64]) -> u64 {
    let pairs = mine.iter().zip(theirs).rev();
    pairs.fold(0, |below, (mine, theirs)| {
        2 * below + u64::from(mine < theirs)
    })
}

/// Returns the first index at or above `from`, except `but`, where `mine` is below `theirs`. The lengths must be equal.
#[multiversion(targets("x86_64+avx2"))]
fn first_below(mine: &[u64], theirs: &[u64], but: usize, from: usize) -> Option<usize> {
    let mut at = from.min(mine.len());
    while at < mine.len() {
        let end = mine.len().min(at + CHUNK);
        let (mine, theirs) = (&mine[at..end], &theirs[at..end]);
        let mut below = match (mine.first_chunk(), theirs.first_chunk()) {
            (Some(mine), Some(theirs)) => below_of_many(mine, theirs),
            _ => below(mine, theirs),
        };
        if (at..end).contains(&but) {
            below &= !(1 << (but - at));
        }
        if below != 0 {
            return Some(at + below.trailing_zeros() as usize);
        }
        at = end;
    }
    None
}

/// Returns a mask with bit `i` set if `mine[i] < theirs[i]`. This is the vectorized form of [`below`].
#[inline(always)]
fn below_of_many(mine: &[u64; CHUNK], theirs: &[u64; CHUNK]) -> u64 {
    let mut below = 0;
    for at in 0..CHUNK {
        below |= u64::from(mine[at] < theirs[at]) << at;
    }
    below
}
