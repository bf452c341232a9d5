//! Upstream's key-value store on a Merkle-DAG, which no node runs. Nodes use only its keys, its values and its
//! stored forms.
//!
//! The feature `trace` adds the store itself, on which the reference cores of `counter` and `stats` run. Replicas that
//! merged the same blocks have equal entries (CTR-S1). Without upstream's defects, every replica eventually merges
//! every block that a running peer holds (CTR-L1, CTR-L2). This assumes that addresses are collision-free, and that a
//! block held by a running replica can eventually be fetched. Spec: `docs/spec/counter.md`, section 5. The models of
//! those reference cores check it.

mod block;
mod check;
pub mod driver;
pub mod key;
mod memory;
#[cfg(feature = "trace")]
pub mod replay;
pub mod value;

pub use block::{Block, Disk, Entry, Ids, SmallIds, Write};
pub use concord_base::map::{SortedMap, SortedSet};
pub use memory::{Image, Memory};
#[cfg(feature = "trace")]
pub use replay::{
    message::{Exchanged, Fetched, Input, Output, Patience},
    state::Store,
    strategy,
};
