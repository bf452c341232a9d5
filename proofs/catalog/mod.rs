//! The proofs about the catalog: the lookup before a split, and the split.

mod find;
mod split;

use concord_prove::Proof;

pub(crate) fn proofs() -> Vec<Proof> {
    vec![split::proof(), find::proof()]
}
