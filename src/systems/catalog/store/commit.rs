//! The commit of a batch to a store, as atomic steps.

mod faulty;

use std::sync::Arc;

use faulty::Stage;
use serde::Serialize;

use super::{CommitAt, Mutation, Store};
use crate::error::Error;
use crate::strategy::Strategies;

/// A batch of mutations that is being committed to a store.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Commit {
    mutations: Arc<[Mutation]>,
    start_ts: u64,
    at: CommitAt,
    /// The progress of a faulty multi-step commit. A correct commit stays at the first stage.
    stage: Stage,
}

/// The state of a commit after a step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CommitStep {
    /// The commit needs another step; this is its new state.
    Next(Commit),
    /// The commit has ended, with its commit timestamp or an error.
    Done(Result<u64, Error>),
}

impl Commit {
    /// Starts the commit of a batch. `start_ts` and `at` are as in [`Store::apply`].
    pub const fn new(mutations: Arc<[Mutation]>, start_ts: u64, at: CommitAt) -> Self {
        Self {
            mutations,
            start_ts,
            at,
            stage: Stage::Begun,
        }
    }

    /// Replaces the choice of commit timestamp, even if a defective commit has already fixed or published it.
    #[must_use]
    pub const fn with_at(mut self, at: CommitAt) -> Self {
        self.at = at;
        self
    }

    /// Returns the batch, in the order in which it is checked and written.
    pub fn mutations(&self) -> &[Mutation] {
        &self.mutations
    }

    /// Returns the start timestamp. A key with a later version is a conflict.
    pub const fn start_ts(&self) -> u64 {
        self.start_ts
    }

    /// Returns how the commit timestamp is chosen.
    pub const fn at(&self) -> CommitAt {
        self.at
    }

    /// Takes the next step of committing the batch. Without defects, there is only one step.
    pub fn advance<S: Store>(self, store: &mut S, how: &Strategies) -> CommitStep {
        if faulty::is_apart(how) {
            return faulty::advance(self, store, how);
        }
        CommitStep::Done(store.apply(&self.mutations, self.start_ts, self.at))
    }
}
