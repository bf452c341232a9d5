//! The durable catalog: reads, saves, splits, deltas, bootstrap, syncs (spec 6, 7, 9, 10, 13.3 to 13.8).
//!
//! Each operation that takes several atomic steps (spec 11) is a value whose `advance` takes one step, so that a driver
//! can interleave operations.

mod adopt;
mod bootstrap;
mod commit;
mod compare;
mod deltas;
mod read;
mod save;
mod split;
mod sync;

pub use adopt::Adopting;
#[cfg(feature = "trace")]
pub(crate) use bootstrap::seed;
pub use bootstrap::{BootstrapStep, Bootstrapping};
pub use deltas::{Changes, changes_since, delta_floor, delta_mutations};
pub use read::{
    Reading, next_route_id, next_route_id_at, routes_at, snapshot, snapshot_at, version, version_at,
};
pub use save::{SavePlan, Saved};
use serde::Serialize;
pub(crate) use split::halves;
pub use split::{Split, SplitPlan};
pub use sync::{Follower, SyncStep, Syncing};

use super::error::Error;
use super::route::Route;

/// One version of the route table, read at one timestamp (spec 1.1).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Snapshot {
    /// The catalog version; 0 before the first save.
    pub version: u64,
    /// The routes in catalog order (spec 4). They may overlap.
    pub routes: Vec<Route>,
    /// The timestamp of the read, or the commit timestamp for a table that was just saved (C6).
    pub read_ts: u64,
}

impl Snapshot {
    /// Returns whether the catalog has never been written, in which case a bootstrap saves the initial table (spec 9).
    pub const fn is_unseeded(&self) -> bool {
        self.version == 0 && self.routes.is_empty()
    }
}

/// The state of an operation after one atomic step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step<T, R> {
    /// The operation needs another step; this is its new state.
    Next(T),
    /// The operation has ended with this result.
    Done(Result<R, Error>),
}

impl<T, R> Step<T, R> {
    /// Returns a step that continues with the state in `next`, or that ends the operation with the error in `next`.
    pub(crate) fn go_on(next: Result<T, Error>) -> Self {
        match next {
            Ok(next) => Self::Next(next),
            Err(error) => Self::Done(Err(error)),
        }
    }

    /// Maps this step to a step of an enclosing operation.
    pub(crate) fn within<U, Q>(
        self,
        next: impl FnOnce(T) -> U,
        done: impl FnOnce(R) -> Q,
    ) -> Step<U, Q> {
        match self {
            Self::Next(operation) => Step::Next(next(operation)),
            Self::Done(result) => Step::Done(result.map(done)),
        }
    }

    /// Calls `advance` until the operation ends, and returns its result.
    pub(crate) fn finish(mut self, mut advance: impl FnMut(T) -> Self) -> Result<R, Error> {
        loop {
            match self {
                Self::Next(operation) => self = advance(operation),
                Self::Done(result) => return result,
            }
        }
    }
}

/// Ignores the error that the engine already has a newer table.
pub(crate) fn swallow_stale(applied: Result<(), Error>) -> Result<(), Error> {
    match applied {
        Err(Error::SnapshotVersionStale { .. }) => Ok(()),
        applied => applied,
    }
}
