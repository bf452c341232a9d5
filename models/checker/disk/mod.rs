//! The search for spaces beyond memory, and for runs that resume.
//!
//! It numbers states as the search in memory does, so counts, verdicts and counterexamples are the same. No state is
//! stored: the frontier is computed again along the spanning tree, so a model needs no encoding. Fingerprints are in a
//! file, against which successors are held in bulk: delayed duplicate detection.

mod checkpoint;
mod journal;
mod known;
mod log;
mod replayed;
mod round;
mod search;
mod store;

use std::io;
use std::path::PathBuf;

pub(super) use checkpoint::Identity;
pub(super) use replayed::Replayed;
pub(super) use search::explore;

/// Where a search keeps what does not fit into memory.
#[derive(Clone, Debug)]
pub struct Disk {
    directory: Option<PathBuf>,
    most_bytes: u64,
    most_in_memory: usize,
}

impl Disk {
    /// Bytes that the process may have unless a limit of memory is given.
    pub const DEFAULT_MEMORY: usize = 2 << 30;

    /// Files without names in the system's folder for temporary ones. They end with the search, however it ends.
    #[must_use]
    pub fn temporary() -> Self {
        Disk {
            directory: None,
            most_bytes: u64::MAX,
            most_in_memory: usize::MAX,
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
        self.most_bytes = bytes;
        self
    }

    /// Forgets the fingerprints in memory once they are so many, even if there is room for more.
    #[must_use]
    pub fn spill_at(mut self, states: usize) -> Self {
        self.most_in_memory = states;
        self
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

/// Why a search on disk gave no result.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DiskError {
    /// A file or directory cannot be made or read.
    #[error("cannot use {}", path.display())]
    Io { path: PathBuf, source: io::Error },
    /// Another search has the checkpoint.
    #[error("the checkpoint {} is in use by another run; nothing was changed", path.display())]
    InUse { path: PathBuf },
    /// The checkpoint is that of another search.
    #[error(
        "the checkpoint {} has the {what} {found}, expected {expected}; nothing was changed. Resume it with what \
         wrote it, or begin anew in another directory",
        path.display()
    )]
    Foreign {
        path: PathBuf,
        what: String,
        found: String,
        expected: String,
    },
    /// A file of the checkpoint is not as it was written.
    #[error("{} is damaged: {why}; nothing was changed. Begin anew in another directory", path.display())]
    Damaged { path: PathBuf, why: String },
    /// The model is no function of its state, or not the one that wrote the checkpoint.
    #[error(
        "the same steps lead to other states when they are taken again: a search on disk needs `actions`, \
         `next_state` and `Hash` to give the same at every call and in every process"
    )]
    Unstable,
    /// The model has a search of its own.
    #[error("{model} cannot be searched on disk")]
    Unsupported { model: String },
}

impl DiskError {
    fn io(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        |source| DiskError::Io { path, source }
    }

    fn damaged(path: impl Into<PathBuf>, why: impl ToString) -> Self {
        DiskError::Damaged {
            path: path.into(),
            why: why.to_string(),
        }
    }
}
