//! Reads a directory's files without changing them, and locates damage.

use super::checkpoint::CheckpointError;
use super::directory::Directory;
use super::encoding::DecodeError;
use super::error::Error;
use super::layout::{self, CHECKPOINT, CLOCK};
use super::recovery::has_updates;
use crate::Settings;

/// Returns a file's path for error messages.
pub(super) fn path(directory: &impl Directory, file: &str) -> String {
    format!("{}/{file}", directory.name())
}

/// A reader of a node's directory.
pub(super) struct Scan<'a, D> {
    pub(super) directory: &'a mut D,
    pub(super) settings: &'a Settings,
}

impl<'a, D: Directory> Scan<'a, D> {
    /// Returns a reader for the node with these settings.
    pub(super) const fn new(directory: &'a mut D, settings: &'a Settings) -> Self {
        Self {
            directory,
            settings,
        }
    }

    /// Returns the content of a file, or `None` if it does not exist.
    pub(super) fn read(&mut self, file: &str) -> Result<Option<Vec<u8>>, Error> {
        let read = self.directory.read(file);
        read.map_err(|source| Error::unchanged(path(self.directory, file), "read", source))
    }

    /// Returns the content of a file that must exist.
    pub(super) fn read_required(&mut self, file: &str) -> Result<Vec<u8>, Error> {
        let content = self.read(file)?;
        content.ok_or_else(|| {
            self.damaged(
                file,
                0,
                "no such file",
                "the file that the checkpoint refers to",
            )
        })
    }

    /// Returns the error for a damaged file.
    pub(super) fn damaged(
        &self,
        file: &str,
        offset: u64,
        found: impl Into<String>,
        expected: impl Into<String>,
    ) -> Error {
        Error::Damaged {
            file: path(self.directory, file),
            offset,
            found: found.into(),
            expected: expected.into(),
        }
    }

    /// Returns the names of all files.
    pub(super) fn files(&mut self) -> Result<Vec<String>, Error> {
        let names = self.directory.files();
        names.map_err(|source| Error::unchanged(self.directory.name(), "listed", source))
    }

    /// Checks that a directory without a checkpoint holds at most the leftovers of an interrupted first checkpoint.
    pub(super) fn check_unused(&mut self) -> Result<(), Error> {
        let names = self.files()?;
        // After a failed sync of the names, a power loss can undo the first checkpoint and keep the next one's journal.
        // The first journal is removed only once a later checkpoint is durable.
        let has_first_journal = names.contains(&layout::journal(1));
        for name in names {
            let is_first = match layout::generation_of(&name) {
                Some(1) => self.read(&name)?.is_none_or(|content| {
                    !has_updates(&content) && (content.is_empty() || name == layout::journal(1))
                }),
                Some(later) if has_first_journal && name == layout::journal(later) => self
                    .read(&name)?
                    .is_none_or(|content| !has_updates(&content)),
                Some(_) => false,
                None => name != CLOCK,
            };
            if !is_first {
                let found = format!("no such file, although {name} exists");
                return Err(self.damaged(
                    CHECKPOINT,
                    0,
                    found,
                    "a checkpoint or an unused directory",
                ));
            }
        }
        Ok(())
    }

    /// Returns the error for a checkpoint that cannot be used.
    pub(super) fn unusable(&self, unusable: CheckpointError) -> Error {
        match unusable {
            CheckpointError::Damaged(flaw) => self.flawed(CHECKPOINT, 0, flaw),
            CheckpointError::Later => Error::LaterRelease {
                file: path(self.directory, CHECKPOINT),
            },
            CheckpointError::Other(found, expected) => Error::OtherNode {
                file: path(self.directory, CHECKPOINT),
                found,
                expected,
            },
        }
    }

    /// Returns the error for a part of a file that begins at `start` and cannot be decoded.
    pub(super) fn flawed(&self, file: &str, start: u64, flaw: DecodeError) -> Error {
        self.damaged(file, start + flaw.offset as u64, flaw.found, flaw.expected)
    }
}
