//! The replicated store under `counter` and `stats`: a key-value store on a Merkle-DAG.
//!
//! Replicas that merged the same blocks have equal entries (CTR-S1). With [the correct strategies](strategy::Strategies::CORRECT), every replica
//! eventually merges every block that a running peer holds (CTR-L1, CTR-L2). This assumes that addresses are
//! collision-free, and that a block held by a running replica can eventually be fetched. Spec: `docs/spec/counter.md`,
//! section 5. The models of the systems that use the store check it.

mod block;
mod check;
pub mod driver;
mod faulty;
pub mod key;
mod memory;
mod message;
mod put;
#[cfg(feature = "trace")]
pub mod replay;
mod state;
mod step;
pub mod strategy;
pub mod value;

pub use block::{Block, Disk, Entry, Ids, SmallIds, Write};
pub use concord_base::map::{SortedMap, SortedSet};
pub use memory::{Image, Memory};
pub use message::{Exchanged, Fetched, Input, Output, Patience};
pub use state::Store;
