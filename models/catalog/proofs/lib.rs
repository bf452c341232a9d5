//! The proofs about the catalog: the lookup before a split, and the split.
#![allow(unreachable_pub, reason = "the included text keeps its visibility")]

mod find;
mod split;

use concord_prove::Proof;

/// Returns these proofs.
pub fn proofs() -> Vec<Proof> {
    vec![split::proof(), find::proof()]
}
