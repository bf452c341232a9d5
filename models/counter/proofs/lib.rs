//! The proofs about the counter: its versions, its keys, and the merge of its entries.
#![allow(unreachable_pub, reason = "the included text keeps its visibility")]

mod entries;
mod keys;
mod text;
mod versions;

use concord_prove::Proof;

pub use entries::merging;
pub use keys::naming;
pub use text::strings;
pub use versions::converging;

/// Returns these proofs.
pub fn proofs() -> Vec<Proof> {
    vec![versions::proof(), keys::proof(), entries::proof()]
}
