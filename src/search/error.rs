//! The errors of a search.

use std::io;
use std::path::PathBuf;

/// An error that prevents a search from producing a result.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SearchError {
    /// The model or its check is invalid, for example because it has no initial state or a wrong symmetry.
    #[error("{why}")]
    Invalid { why: String },
    /// A file or directory cannot be created or read.
    #[error("cannot use {}", path.display())]
    Io { path: PathBuf, source: io::Error },
    /// Another search is using the checkpoint.
    #[error("the checkpoint {} is in use by another run; nothing was changed", path.display())]
    InUse { path: PathBuf },
    /// The checkpoint belongs to a different search.
    #[error(
        "the checkpoint {} has the {what} {found}, expected {expected}; nothing was changed. Resume it with the \
         program and arguments that wrote it, or start again in another directory",
        path.display()
    )]
    Foreign {
        path: PathBuf,
        what: String,
        found: String,
        expected: String,
    },
    /// A file of the checkpoint is corrupt.
    #[error("{} is damaged: {why}; nothing was changed. Start again in another directory", path.display())]
    Damaged { path: PathBuf, why: String },
    /// Replaying steps gave different states: the model is nondeterministic, or differs from the one that wrote the
    /// checkpoint.
    #[error(
        "replaying the same steps reached different states: this search needs `actions`, `next_state` and \
         `Hash` to be deterministic across calls and processes, with equal parameters"
    )]
    Unstable,
    /// The model implements its own search, and does not support this backend.
    #[error("{model} cannot be searched on disk or by several processes")]
    Unsupported { model: String },
    /// A process of a distributed search did not connect, or cannot take part.
    #[error("process {process} cannot take part: {why}")]
    Absent { process: usize, why: String },
    /// Another process is running a different search.
    #[error(
        "process {process} has the {what} {found}, and this one {expected}: all need the same program and arguments"
    )]
    Unlike {
        process: usize,
        what: String,
        found: String,
        expected: String,
    },
    /// A process has exited or is unreachable. If there is a checkpoint, all processes can resume from it.
    #[error("process {process} is lost: {why}")]
    Lost { process: usize, why: String },
}

impl SearchError {
    pub(crate) fn io(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        |source| SearchError::Io { path, source }
    }

    pub(crate) fn damaged(path: impl Into<PathBuf>, why: impl ToString) -> Self {
        SearchError::Damaged {
            path: path.into(),
            why: why.to_string(),
        }
    }
}
