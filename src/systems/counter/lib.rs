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
//! Each process writes its own sub-counters, under a unique id called its [`Generation`]. With honest writers, replicas
//! converge, and an acknowledged increment or decrement is lost only with the last disk that holds it. This assumes
//! that no generation is ever reused.
//!
//! - [`PnCounters`] is this algorithm as a plain value, and specifies what a node reads. It loads as [`SavedCounters`], and
//!   catches up over a lossy link with a [`CounterSummary`].
//! - [`Process`] is what nodes run. It replicates by [`transfer`], commits to the log of [`wal`], and shares its counts
//!   with other threads through [`shell`].
//! - `replay`, behind the feature `trace`, checks recorded traces. It also has upstream's design with its defects.
//!
//! Spec: `docs/spec/counter.md`. Models: `counter/*`.

pub mod keys;
mod path;
mod pn_counters;
pub mod process;
#[cfg(feature = "random")]
mod random;
#[cfg(feature = "trace")]
pub mod replay;
pub mod shell;
pub mod transfer;

// The shell imports `crate::sync`, so that loom can compile it with its own primitives.
use concord_base::sync;

#[doc(inline)]
pub use concord_wal as wal;
#[doc(inline)]
pub use keys::{DataKey, Direction, Generation, KeyError, MAX_AMOUNT};
pub use pn_counters::{
    CounterDelta, CounterEntries, CounterEntry, CounterHandle, CounterSummary, EntryError,
    OverflowError, PnCounters, ReplyCursor, RestartError, SavedCounters, UnsupportedKeyError,
};
#[doc(inline)]
pub use process::Process;
