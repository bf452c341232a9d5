//! Per-node counters for tweet statistics on a Merkle-CRDT key-value store. This design preceded `counter`, which
//! writes under new keys (a generation) in each incarnation.
//!
//! No node runs this design. Counter nodes use only its actions and results, such as [`Op`], and migrate its [`disk`]
//! format. The feature `trace` adds its reference core, `replay::State`.
//!
//! This design is flawed (spec section 6). Without upstream's other defects, with
//! [the documented layout](space::Layout::Documented) and no data loss, each node's entry follows its local counter, and
//! a sum is the sum over the nodes (STA-S1 to S10, L1, L2). The loss of one disk breaks that (T-3), which is why
//! `counter` has generations. Peers must be honest, and the assumptions of the replicated store apply. Spec:
//! `docs/spec/stats.md`. Models: `stats/*`.

pub mod disk;
mod message;
#[cfg(feature = "trace")]
pub mod replay;
pub mod space;

pub use message::{Failure, Op, Query, Returns, Stat, TweetStats};
