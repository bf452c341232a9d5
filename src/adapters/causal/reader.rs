//! Reads a directory's files without changing them, and locates damage.

use concord_systems::causal::Settings;

use super::checkpoint::CheckpointError;
use super::directory::Directory;
use super::encoding::DecodeError;
use super::error::StoreError;
use super::journal;
use super::layout::{self, CHECKPOINT, CLOCK};

/// Returns a file's path for error messages.
pub(super) fn path(directory: &impl Directory, file: &str) -> String {
    format!("{}/{file}", directory.name())
}

pub(super) struct Scan<'a, D> {
    pub(super) directory: &'a mut D,
    pub(super) settings: &'a Settings,
}

impl<'a, D: Directory> Scan<'a, D> {
    pub(super) const fn new(directory: &'a mut D, settings: &'a Settings) -> Self {
        Self {
            directory,
            settings,
        }
    }

    pub(super) fn read(&mut self, file: &str) -> Result<Option<Vec<u8>>, StoreError> {
        let read = self.directory.read(file);
        read.map_err(|source| StoreError::unchanged(path(self.directory, file), "read", source))
    }

    pub(super) fn read_required(&mut self, file: &str) -> Result<Vec<u8>, StoreError> {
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

    pub(super) fn damaged(
        &self,
        file: &str,
        offset: u64,
        found: impl Into<String>,
        expected: impl Into<String>,
    ) -> StoreError {
        StoreError::Damaged {
            file: path(self.directory, file),
            offset,
            found: found.into(),
            expected: expected.into(),
        }
    }

    pub(super) fn files(&mut self) -> Result<Vec<String>, StoreError> {
        let names = self.directory.files();
        names.map_err(|source| StoreError::unchanged(self.directory.name(), "listed", source))
    }

    /// Checks that a directory without a checkpoint holds at most the leftovers of an interrupted first checkpoint.
    pub(super) fn check_unused(&mut self) -> Result<(), StoreError> {
        for name in self.files()? {
            let is_first = match layout::generation_of(&name) {
                Some(1) => self.read(&name)?.is_none_or(|content| {
                    !journal::has_updates(&content)
                        && (content.is_empty() || name == layout::journal(1))
                }),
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

    pub(super) fn unusable(&self, unusable: CheckpointError) -> StoreError {
        match unusable {
            CheckpointError::Damaged(flaw) => self.flawed(CHECKPOINT, 0, flaw),
            CheckpointError::Later => StoreError::LaterRelease {
                file: path(self.directory, CHECKPOINT),
            },
            CheckpointError::Other(found, expected) => StoreError::OtherNode {
                file: path(self.directory, CHECKPOINT),
                found,
                expected,
            },
        }
    }

    pub(super) fn flawed(&self, file: &str, start: u64, flaw: DecodeError) -> StoreError {
        self.damaged(file, start + flaw.offset as u64, flaw.found, flaw.expected)
    }
}
