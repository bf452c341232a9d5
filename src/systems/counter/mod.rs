//! A PN-counter on a Merkle-CRDT key-value store. Each process writes its own sub-counters, under a unique id called
//! its *generation*.
//!
//! With [`Strategies::CORRECT`] and honest writers, replicas converge, and an acknowledged bump (increment or
//! decrement) is lost only with the last disk that holds it (CTR-S1 to S15, CTR-L1 to L4). With grouped commits
//! ([`Commit::Grouped`]), this holds for bumps that a completed flush covers. It assumes that generations are never
//! reused, that addresses are collision-free, and that a block held by a running replica can eventually be fetched.
//! Spec: `docs/spec/counter.md`. Models: `counter/*`.
//!
//! [`State`] writes one block per change, as upstream does. [`transfer`] replicates the same entries without history.

mod dense;
mod faulty;
mod flush;
mod message;
pub mod shell;
mod space;
mod state;
mod step;
mod strategy;
pub mod trace;
pub mod transfer;

pub use dense::Totals;
pub use message::{CallId, Direction, Failure, Input, MAX_AMOUNT, Output, QueryEnd};
pub use space::{DataKey, Generation, Place, Small, SmallAddress, SmallKey, Space, Text};
pub use state::State;
pub use strategy::{
    Acknowledged, ClosedReads, Commit, Difference, EmptyRead, FlushedTotal, Fold, Isolation, Lock,
    PublishFailure, Snapshot, Strategies, TotalSource,
};
