//! Why a directory of a node cannot be opened or written.

use std::io;

use concord_causal::process;
use concord_causal::replica::UpdateError;
use thiserror::Error;

use crate::ClusterError;
use crate::integrity::Damage;

/// Why a node's directory could not be opened, read or written. Each message says whether files changed.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum StoreError {
    /// Another process, or another handle in this one, has locked the directory.
    #[error("{directory}: locked by another process or handle; nothing was changed")]
    InUse { directory: String },
    /// A file could not be accessed or read.
    #[error("{file}: could not be {task}: {source}; nothing was changed")]
    Unchanged {
        file: String,
        /// The failed operation as a past participle, such as `read`.
        task: &'static str,
        source: io::Error,
    },
    /// A file has contents that neither a complete nor an interrupted write can produce.
    #[error("{file}: damaged at byte {offset}: {found}, expected {expected}; nothing was changed")]
    Damaged {
        file: String,
        /// The byte offset of the damage.
        offset: u64,
        /// A description of the actual contents.
        found: String,
        /// A description of the expected contents.
        expected: String,
    },
    /// The directory belongs to another node or group.
    #[error("{file}: belongs to {found}, expected {expected}; nothing was changed")]
    OtherNode {
        file: String,
        /// A description of the directory's node.
        found: String,
        /// A description of the expected node.
        expected: String,
    },
    /// The initial clock of the settings does not fit their group, or has an entry beyond 32 bits.
    #[error("{directory}: the initial clock is invalid: {source}; nothing was changed")]
    InitialClock {
        directory: String,
        source: UpdateError,
    },
    /// A write or sync failed, which counts as a crash of the node (spec 6.1).
    #[error(
        "{file}: could not be {task} at byte {offset}: {source}; writes since the last sync may be \
         lost; open the directory again"
    )]
    Write {
        file: String,
        /// The failed operation as a past participle, such as `synced`.
        task: &'static str,
        /// The file's length before the operation.
        offset: u64,
        source: io::Error,
    },
    /// The operation was refused, because an earlier write or sync failed.
    #[error("{directory}: stopped by an earlier failure; nothing was changed; open it again")]
    Stopped { directory: String },
    /// The directory is damaged, and the peers cannot supply the lost messages.
    #[error(
        "{}; cannot repair: {reason}; nothing was changed; start the peers or restore a backup, or pass \
         --accept-loss to continue without these messages",
        Vec::from_iter(damages.iter().map(Damage::to_string)).join("; ")
    )]
    Unrepaired {
        damages: Vec<Damage>,
        /// Why the repair is impossible.
        reason: String,
    },
    /// The directory belongs to another cluster.
    #[error("{directory}: {source}")]
    Cluster {
        directory: String,
        source: ClusterError,
    },
    /// The checkpoint is intact, but has a format that this release does not know.
    #[error("{file}: written by a later release; nothing was changed")]
    LaterRelease { file: String },
    /// The directory has none of a node's files.
    #[error("{directory}: not the directory of a causal node; nothing was changed")]
    NotANode { directory: String },
}

impl StoreError {
    pub(super) fn unchanged(file: String, task: &'static str, source: io::Error) -> Self {
        Self::Unchanged { file, task, source }
    }
}

impl From<process::Error> for StoreError {
    fn from(error: process::Error) -> Self {
        use process::Error as E;
        match error {
            E::Unchanged { file, task, source } => Self::Unchanged { file, task, source },
            E::Damaged {
                file,
                offset,
                found,
                expected,
            } => Self::Damaged {
                file,
                offset,
                found,
                expected,
            },
            E::OtherNode {
                file,
                found,
                expected,
            } => Self::OtherNode {
                file,
                found,
                expected,
            },
            E::InitialClock { directory, source } => Self::InitialClock { directory, source },
            E::Write {
                file,
                task,
                offset,
                source,
            } => Self::Write {
                file,
                task,
                offset,
                source,
            },
            E::Stopped { directory } => Self::Stopped { directory },
            E::LaterRelease { file } => Self::LaterRelease { file },
        }
    }
}

/// Converts the core's description of damage to the public one.
pub(super) fn described(damage: &process::Damage) -> Damage {
    let process::Damage {
        file,
        bytes,
        cause,
        records,
    } = damage.clone();
    Damage {
        file,
        bytes,
        cause,
        records,
    }
}
