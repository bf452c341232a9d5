//! The errors of a counter, which say whether the failed call was applied.

#[doc(inline)]
pub use concord_counter::process::Applied;
use concord_counter::{KeyError, process};
use thiserror::Error;

use crate::cluster::ClusterError;
use crate::error::Error;

/// An error opening a counter. Nothing was changed.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The node id cannot be part of a key.
    #[error("node id {0:?}: expected a non-empty string without a slash, other than `.` and `..`")]
    Node(String),
    /// The operating system gave no random bytes for a generation (CTR-5).
    #[error("no random bytes for a generation: {0}")]
    Random(getrandom::Error),
    /// The database could not be opened or read.
    #[error(transparent)]
    Database(Error),
    /// The store belongs to another cluster.
    #[error(transparent)]
    Cluster(ClusterError),
}

/// An error from a call on a counter. It says whether the call changed anything.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum CallError {
    /// The database failed; the counter must be reopened.
    #[error("{applied}: {}; open the counter again", without_advice(source))]
    Database {
        /// Whether the call took effect before the database failed.
        applied: Applied,
        /// The database error.
        source: Error,
    },
    /// The database failed in an earlier call, or the counter is closed.
    #[error(
        "not applied: the counter was stopped by an earlier failure of its database, or closed"
    )]
    Stopped,
    /// The counter was closed before a count could be committed.
    #[error("the counter is closed; stop counting before you close or drop it")]
    Closed,
    /// Another process wrote under the generation that this counter resumed, for example because the whole machine was
    /// restored with its memory.
    #[error(
        "the store is an older copy: another process counted under its generation. Open it again, which begins a new \
         generation; counts made since it was opened last may be lost"
    )]
    Outdated,
    /// The count would take the sum of a counter's increments, or of its decrements, beyond `u64::MAX` (CTR-30).
    #[error(
        "the count would overflow: the increments of a key, and its decrements, may each sum to at most 2^64 - 1; nothing was changed"
    )]
    Overflow,
    /// The answer could depend on entries that the node lost to damage, and has not yet fetched again (CTR-31).
    #[error(
        "the store was damaged, and this count is unknown until the node has caught up with all its peers; try again, \
         or restart with --accept-loss to serve the intact counts; nothing was changed"
    )]
    Repairing,
    /// The action to remove is known from a store of an earlier release, which may be an outdated backup (CTR-48).
    #[error(
        "release 0.1.4 or earlier recorded this action, and may have taken it back since; try again once the node has \
         caught up with all its peers; nothing was changed"
    )]
    CatchingUp,
    /// The key is not in normal form (CTR-2).
    #[error(transparent)]
    Key(#[from] KeyError),
}

/// Returns the message of a database's error without its own advice, which that of a counter replaces.
fn without_advice(error: &Error) -> String {
    error.to_string().replace("; open the file again", "")
}

impl From<process::Error<Error>> for CallError {
    fn from(error: process::Error<Error>) -> Self {
        match error {
            process::Error::Store(applied, source) => Self::Database { applied, source },
            process::Error::Stopped => Self::Stopped,
            process::Error::Outdated => Self::Outdated,
            process::Error::Overflow => Self::Overflow,
            process::Error::Key(error) => Self::Key(error),
        }
    }
}
