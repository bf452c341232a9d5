//! Why a counter fails, and what has become of the call.

use concord_systems::counter::Failure;
use thiserror::Error;

use crate::error::Error;

/// Why a counter could not be opened. Nothing was changed.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum OpenError<E: std::error::Error = Error> {
    /// The node id cannot be part of a key.
    #[error("node id {0:?}: expected a non-empty text without slash that is no dot segment")]
    Node(String),
    /// The operating system gave no random bytes for a generation (CTR-5).
    #[error("no random bytes for a generation: {0}")]
    Random(getrandom::Error),
    /// The database could not be opened or read.
    #[error(transparent)]
    Database(E),
}

/// Why a call failed, and whether it changed anything.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum CallError<E: std::error::Error = Error> {
    /// The counter says why and whether the call was applied.
    #[error(transparent)]
    Failed(Failure),
    /// The database failed; the counter is of no further use.
    #[error("{applied}: {source}; open the counter again")]
    Database {
        /// Whether a bump was applied, or blocks were merged.
        applied: Applied,
        /// What the database says.
        source: E,
    },
    /// The database failed in an earlier call.
    #[error("not applied: the counter was stopped by an earlier failure of its database")]
    Stopped,
    /// Another process wrote under the generation that this counter resumed, for example because the whole machine was
    /// restored with its memory.
    #[error(
        "the store is an older copy: another process counted under its generation. Open it again, which begins a new \
         generation; counts made since it was opened last may be lost"
    )]
    Outdated,
}

impl<E: std::error::Error> CallError<E> {
    /// Marks a failure of the database as one that interrupted a merge.
    pub(super) fn partly_applied(mut self) -> Self {
        if let Self::Database { applied, .. } = &mut self {
            *applied = Applied::Partly;
        }
        self
    }
}

/// What became of a call whose database failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Applied {
    /// Nothing, and nothing will: the call may be repeated on the counter once opened again.
    No,
    /// Nothing, everything, or of several writes some: a read on the counter once opened again tells.
    Unknown,
    /// Some of it may be there. It is harmless to repeat the call.
    Partly,
}

impl std::fmt::Display for Applied {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::No => "not applied",
            Self::Unknown => "applied or not, a read after opening again tells",
            Self::Partly => "merged in part, harmless to repeat",
        })
    }
}
