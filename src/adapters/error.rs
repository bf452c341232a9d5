//! Database errors. Every message names the file and says whether it was changed.

use std::io;

use thiserror::Error;

/// An error opening, reading or writing a database.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum Error {
    /// The path exists but is not a database.
    #[error("{file}: found {found}, expected {expected}; nothing was changed")]
    NotADatabase {
        file: String,
        /// A description of the file or directory that was found instead.
        found: String,
        /// The expected file format.
        expected: String,
    },
    /// The file is a database of another program, another kind or another version.
    #[error("{file}: holds {found}, expected {expected}; nothing was changed")]
    OtherFormat {
        file: String,
        found: String,
        /// The expected file format.
        expected: String,
    },
    /// The file was modified or truncated by something other than this program.
    #[error("{file}: damaged: {found}; expected an intact {expected}; nothing was changed")]
    Damaged {
        file: String,
        /// A description of the damage.
        found: String,
        /// The expected file format.
        expected: String,
    },
    /// Another process, or another handle of this one, has the file open.
    #[error("{file}: is open elsewhere, expected to be its only user; nothing was changed")]
    InUse { file: String },
    /// The file could not be accessed.
    #[error("{file}: could not be {task}: {source}; nothing was changed")]
    Io {
        file: String,
        /// The operation that failed.
        task: &'static str,
        source: io::Error,
    },
    /// One atomic write failed.
    #[error("{file}: a write failed: {source}; nothing of it was applied; open the file again")]
    Write {
        file: String,
        source: Box<redb::Error>,
    },
    /// The writes since the last sync may or may not have reached the disk.
    #[error(
        "{file}: the writes since the last sync may or may not be on disk, all earlier ones are: \
         {cause}; open the file again"
    )]
    InDoubt { file: String, cause: String },
    /// The database rejects all calls, because an earlier write or sync failed.
    #[error("{file}: stopped by an earlier failure; nothing was changed; open the file again")]
    Stopped { file: String },
}
