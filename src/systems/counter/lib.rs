//! A replicated PN-counter that survives the loss of a disk.
//!
//! ```
//! use concord_counter::{Generation, PnCounters};
//!
//! let mut a = PnCounters::new("a", Generation([1; 16]));
//! let mut b = PnCounters::new("b", Generation([2; 16]));
//! a.increment("likes", 3)?;
//! b.decrement("likes", 1)?;
//! b.merge(&a.take_changes());
//! assert_eq!(b.value("likes"), 2);
//! # Ok::<(), concord_counter::OverflowError>(())
//! ```
//!
//! Each process writes its own sub-counters, under a unique id called its *generation*. [`PnCounters`] is this algorithm
//! as a plain value, and specifies what a node reads.
//!
//! **Nodes run [`transfer::Replica`]**, behind the thread-safe counts of [`shell`]. [`State`] is the reference core: it
//! stores the same entries with one Merkle-CRDT block per change, as upstream does.
//!
//! With honest writers, replicas converge, and an acknowledged bump (increment or decrement) is lost only with the last
//! disk that holds it (CTR-S1 to S15, CTR-L1 to L4). With grouped commits, this holds for bumps that a completed flush
//! covers. Both cores assume that generations are never reused. The reference core also needs
//! [`Strategies::CORRECT`], collision-free addresses, and that a block held by a running replica can eventually be
//! fetched. Spec: `docs/spec/counter.md`. Models: `counter/*`.

#[doc(hidden)]
pub mod path;
mod pn_counters;
#[doc(hidden)]
pub mod process;
mod reference;
pub mod shell;
mod space;
#[cfg(feature = "trace")]
pub mod trace;
pub mod transfer;
#[doc(hidden)]
pub mod wal;

// The shell imports `crate::sync`, so that loom can compile it with its own primitives.
use concord_base::sync;

pub use pn_counters::{CounterDelta, EntryError, OverflowError, PnCounters};
pub use reference::message::{CallId, Failure, Input, Output, QueryEnd};
pub use reference::state::State;
pub use reference::strategy::{
    Acknowledged, ClosedReads, Commit, Difference, EmptyRead, FlushedTotal, Fold, Isolation, Lock,
    PublishFailure, Snapshot, Strategies, TotalSource,
};
pub use space::{
    DataKey, Direction, Generation, MAX_AMOUNT, Place, Small, SmallAddress, SmallKey, Space, Text,
    saturate,
};
