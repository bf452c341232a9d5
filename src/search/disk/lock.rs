//! The lock that keeps two searches from writing to one checkpoint.

use std::fs::{File, TryLockError};
use std::path::Path;

use super::SearchError;

/// An exclusive lock that lasts until it is dropped, or until the process exits.
pub(super) struct CheckpointLock(File);

impl CheckpointLock {
    /// Locks the checkpoint in `directory` through its file of visited states.
    pub(super) fn acquire(directory: &Path, visited: &File) -> Result<Self, SearchError> {
        let file = visited.try_clone().map_err(SearchError::io(directory))?;
        match file.try_lock() {
            Ok(()) => Ok(Self(file)),
            Err(TryLockError::WouldBlock) => Err(SearchError::InUse {
                path: directory.to_owned(),
            }),
            Err(TryLockError::Error(error)) => Err(SearchError::io(directory)(error)),
        }
    }
}

impl Drop for CheckpointLock {
    fn drop(&mut self) {
        // Closing is not enough: a child that another thread spawns shares the descriptor and its lock until `exec`.
        let _ = self.0.unlock();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drop_releases_the_checkpoint_although_its_file_is_open() {
        let first = tempfile::NamedTempFile::new().unwrap();
        let second = first.reopen().unwrap();
        let acquire = |file| CheckpointLock::acquire(Path::new("checkpoint"), file);
        let held = acquire(first.as_file()).unwrap();
        assert!(matches!(acquire(&second), Err(SearchError::InUse { .. })));
        drop(held);
        acquire(&second).unwrap();
    }
}
