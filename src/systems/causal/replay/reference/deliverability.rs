//! The rule by which plain vector clocks decide whether a message can be delivered (spec 2, rule 4).

use multiversion::multiversion;

use crate::clock::FEW;
use crate::{Clock, Node};

/// The maximum clock length for which comparing all entries is no slower than branching.
const FEWEST: usize = 4;

/// The number of clock entries compared in one vectorized, branch-free block.
const CHUNK: usize = 16;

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
        let (mine, theirs) = (self.entries(), stamp.entries());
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
        let (mine, theirs) = (self.entries(), stamp.entries());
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
