//! A batch that waits for its commit.

use std::sync::Arc;

use serde::Serialize;

use crate::error::Error;
use crate::store::{CommitAt, Mutation, Store};

/// The mutations of a prepared save or split, with the timestamps that their commit needs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Commit {
    mutations: Arc<[Mutation]>,
    /// The timestamp of the plan's reads. A key with a later version is a conflict.
    start_ts: u64,
    /// The earliest commit timestamp.
    min_ts: u64,
}

impl Commit {
    pub(super) const fn new(mutations: Arc<[Mutation]>, start_ts: u64, min_ts: u64) -> Self {
        Self {
            mutations,
            start_ts,
            min_ts,
        }
    }

    pub(super) fn mutations(&self) -> &[Mutation] {
        &self.mutations
    }

    pub(super) const fn start_ts(&self) -> u64 {
        self.start_ts
    }

    /// Makes the batch commit at `ts` or later.
    pub(super) fn delay_to(&mut self, ts: u64) {
        self.min_ts = self.min_ts.max(ts);
    }

    /// Writes the batch, and returns its timestamp.
    pub(super) fn apply(&self, store: &mut impl Store) -> Result<u64, Error> {
        // The store chooses the timestamp. One that was chosen earlier could lie in the past of another client's
        // read, and that client would see no conflict (D2).
        store.apply(&self.mutations, self.start_ts, CommitAt::After(self.min_ts))
    }
}
