//! The reading of a pullsync node.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};

use concord_checker::cluster::letter;

use crate::names::{chunks, ids};

/// A pullsync node. One byte stands for the address of a chunk, which counterexamples write as `#17`. The records of
/// its size are its chunks and its synced intervals.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Pullsync {
    /// The chunks that the node stores.
    pub chunks: BTreeSet<u8>,
    /// Those of the stored chunks that a peer would reject, because their data is invalid or damaged, or because it
    /// accepts none of their stamps.
    pub invalid: BTreeSet<u8>,
    /// The chunks whose upload this node has acknowledged, across its restarts.
    pub uploaded: BTreeSet<u8>,
    /// The chunks whose deletion or eviction this node has acknowledged, across its restarts.
    pub deleted: BTreeSet<u8>,
    /// The chunks that the node offers to its peers, by their bin and their ID within that bin.
    pub index: BTreeMap<(u8, u64), u8>,
    /// The IDs that the node has recorded as synced, by the peer's position in the view and the bin.
    pub synced: BTreeMap<(usize, u8), BTreeSet<u64>>,
    /// The chunks that the node has requested, and still waits for.
    pub waiting: BTreeSet<u8>,
}

impl Display for Pullsync {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "chunks {{{}}}", chunks(&self.chunks))?;
        if !self.invalid.is_empty() {
            write!(f, ", invalid {{{}}}", chunks(&self.invalid))?;
        }
        if !self.waiting.is_empty() {
            write!(f, ", waiting {{{}}}", chunks(&self.waiting))?;
        }
        let mut prefix = "sealed ";
        for (&(peer, bin), sealed) in self.synced.iter().filter(|(_, ids)| !ids.is_empty()) {
            let peer = letter(peer as u8);
            write!(f, ", {prefix}{{{}}} in bin {bin} of {peer}", ids(sealed))?;
            prefix = "";
        }
        Ok(())
    }
}
