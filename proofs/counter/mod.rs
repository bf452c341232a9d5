//! The proofs about the counter: its versions, its keys, and the merge of its entries.

mod entries;
mod keys;
mod text;
mod versions;

use concord_prove::Proof;

pub use entries::merging;
pub use keys::naming;
pub use text::strings;
pub use versions::converging;

pub(crate) fn proofs() -> Vec<Proof> {
    vec![versions::proof(), keys::proof(), entries::proof()]
}
