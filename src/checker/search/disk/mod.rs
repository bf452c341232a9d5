//! The search for spaces beyond memory, and for runs that resume.
//!
//! It numbers states as the search in memory does, so counts, verdicts and counterexamples are the same. No state is
//! stored: the frontier is computed again along the spanning tree, so a model needs no encoding. Fingerprints are in a
//! file, against which successors are held in bulk: delayed duplicate detection.

mod checkpoint;
mod expansion;
mod journal;
mod known;
mod log;
mod replayed;
mod round;
mod search;
mod store;

use std::path::PathBuf;

use super::backend::SearchError;

pub(crate) use checkpoint::{Identity, Standing, Sums};
pub(crate) use expansion::Expansion;
pub(crate) use journal::Entry;
pub(crate) use replayed::{Reloading, Replay, Replayed, Tree};
pub(crate) use search::{explore, room};
pub(crate) use store::{SAVE_EVERY, Store};

/// Where a search keeps what does not fit into memory.
#[derive(Clone, Debug)]
pub struct Disk {
    directory: Option<PathBuf>,
    max_bytes: u64,
    pub(super) max_in_memory: usize,
}

impl Disk {
    /// Default memory limit of a search on disk, in bytes. A cgroup memory limit can lower it.
    pub const DEFAULT_MEMORY: usize = 2 << 30;

    /// Files without names in the system's folder for temporary ones. They end with the search, however it ends.
    #[must_use]
    pub fn temporary() -> Self {
        Disk {
            directory: None,
            max_bytes: u64::MAX,
            max_in_memory: usize::MAX,
        }
    }

    /// A checkpoint in this directory, which is made if need be. A search that finds its own there goes on with it.
    #[must_use]
    pub fn checkpoint(directory: impl Into<PathBuf>) -> Self {
        Disk {
            directory: Some(directory.into()),
            ..Disk::temporary()
        }
    }

    /// Most bytes that the files of a search may have.
    #[must_use]
    pub fn limit(mut self, bytes: u64) -> Self {
        self.max_bytes = bytes;
        self
    }

    /// Forgets the fingerprints in memory once they are so many, even if there is room for more.
    #[must_use]
    pub fn spill_at(mut self, states: usize) -> Self {
        self.max_in_memory = states;
        self
    }

    pub(crate) fn is_checkpoint(&self) -> bool {
        self.directory.is_some()
    }

    /// Returns whether this is a checkpoint in which a search has begun.
    pub(crate) fn has_begun(&self, identity: &Identity) -> bool {
        let directory = self.directory.as_ref();
        directory.is_some_and(|it| it.join(identity.directory()).exists())
    }

    /// The same for a further search of one model.
    pub(crate) fn below(&self, name: &str) -> Self {
        Disk {
            directory: self
                .directory
                .as_ref()
                .map(|directory| directory.join(name)),
            ..*self
        }
    }
}
