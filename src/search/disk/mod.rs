//! The search on disk, for state spaces that exceed memory and for resumable runs.
//!
//! It numbers states as the in-memory search does, so counts, verdicts and counterexamples are identical. States are
//! not stored: the frontier is recomputed along the spanning tree, so a model needs no serialization. Fingerprints are
//! kept in a file, against which successors are checked in bulk (delayed duplicate detection).

mod checkpoint;
mod expansion;
pub mod folder;
mod journal;
mod known;
mod lock;
mod log;
mod replayed;
mod round;
mod search;
mod store;

use std::path::PathBuf;

use super::error::SearchError;

pub use checkpoint::{Identity, SavedProgress, Sums};
pub use expansion::Expansion;
pub use journal::Entry;
pub use replayed::{Reloading, Replay, Replayed, Tree};
pub use search::{explore, room};
pub use store::{SAVE_EVERY, Store};

/// The location and limits of the files to which a search spills.
#[derive(Clone, Debug)]
pub struct Disk {
    directory: Option<PathBuf>,
    /// The number of the directory's last components that concord has added to the user's path.
    subfolders: usize,
    max_bytes: u64,
    max_in_memory: usize,
}

impl Disk {
    /// Default memory limit of a search on disk, in bytes. A cgroup memory limit can lower it.
    pub const DEFAULT_MEMORY: usize = 2 << 30;

    /// Keeps the search's data in unnamed files in the system's temporary directory. They are removed when the search
    /// ends, even if it is killed.
    #[must_use]
    pub fn temporary() -> Self {
        Disk {
            directory: None,
            subfolders: 0,
            max_bytes: u64::MAX,
            max_in_memory: usize::MAX,
        }
    }

    /// Keeps the files as a checkpoint in `directory`, which is created if necessary. A search resumes if it finds its
    /// own checkpoint there.
    ///
    /// A checkpoint takes 14 bytes for each state, plus the transitions for liveness. It is saved at most every 50 ms,
    /// and `kill -9` loses the work since the last save. If a memoized search restarts without its tables, the
    /// directory has the files of both searches, and the second one is resumed.
    #[must_use]
    pub fn checkpoint(directory: impl Into<PathBuf>) -> Self {
        Disk {
            directory: Some(directory.into()),
            ..Disk::temporary()
        }
    }

    /// Sets the maximum total size of a search's files, in bytes.
    #[must_use]
    pub fn limit(mut self, bytes: u64) -> Self {
        self.max_bytes = bytes;
        self
    }

    /// Spills the in-memory fingerprints once there are `states` of them, even if memory remains.
    #[must_use]
    pub fn spill_at(mut self, states: usize) -> Self {
        self.max_in_memory = states;
        self
    }

    /// Returns whether the files outlast the search, so that it can be resumed.
    #[must_use]
    pub fn is_checkpoint(&self) -> bool {
        self.directory.is_some()
    }
}

/// Returns the number of fingerprints at which a search [spills](Disk::spill_at) them.
pub fn max_in_memory(disk: &Disk) -> usize {
    disk.max_in_memory
}

/// Returns whether the checkpoint directory already has files of the search with this identity.
pub fn has_begun(disk: &Disk, identity: &Identity) -> bool {
    let directory = disk.directory.as_ref();
    directory.is_some_and(|it| it.join(identity.directory()).exists())
}

/// Returns the settings of `disk` with the subdirectory `name`, for a follow-up search of the same model.
pub fn below(disk: &Disk, name: &str) -> Disk {
    Disk {
        directory: disk.directory.as_ref().map(|it| it.join(name)),
        subfolders: disk.subfolders + 1,
        ..*disk
    }
}
