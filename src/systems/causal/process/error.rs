//! Why a directory cannot be opened or written.

use std::io;
use std::ops::Range;

use crate::replica::UpdateError;

/// A failure of a directory. Each variant becomes the adapter's `StoreError` of the same name, which has its message.
#[derive(Debug)]
pub enum Error {
    /// A file could not be read or listed.
    Unchanged {
        file: String,
        task: &'static str,
        source: io::Error,
    },
    /// No write can have left the contents of a file.
    Damaged {
        file: String,
        offset: u64,
        found: String,
        expected: String,
    },
    /// The directory belongs to another member or group.
    OtherNode {
        file: String,
        found: String,
        expected: String,
    },
    /// The initial clock of the settings does not fit their group.
    InitialClock {
        directory: String,
        source: UpdateError,
    },
    /// A write or sync failed, which stops the process.
    Write {
        file: String,
        task: &'static str,
        offset: u64,
        source: io::Error,
    },
    /// An earlier failure has stopped the process.
    Stopped { directory: String },
    /// The checkpoint has a format that this release does not know.
    LaterRelease { file: String },
}

impl Error {
    pub(super) fn unchanged(file: String, task: &'static str, source: io::Error) -> Self {
        Self::Unchanged { file, task, source }
    }
}

/// A part of a file that failed verification.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Damage {
    pub file: String,
    pub bytes: Range<u64>,
    /// The check that failed.
    pub cause: String,
    /// A description of the records that were stored there.
    pub records: String,
}
