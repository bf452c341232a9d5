//! An advisory lock on a file that is released as soon as it is dropped.

use std::fs::{File, TryLockError};

/// Either [`File::try_lock`] or [`File::try_lock_shared`].
pub(crate) type TryLock = fn(&File) -> Result<(), TryLockError>;

/// An open file that stays locked until it is dropped, or until the process exits.
#[derive(Debug)]
pub(crate) struct LockedFile(File);

impl LockedFile {
    pub(crate) fn new(file: File, try_lock: TryLock) -> Result<Self, TryLockError> {
        try_lock(&file)?;
        Ok(Self(file))
    }
}

impl Drop for LockedFile {
    fn drop(&mut self) {
        // Closing is not enough: a child that another thread spawns shares the descriptor and its lock until `exec`.
        let _ = self.0.unlock();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drop_releases_the_lock_although_a_copy_of_the_descriptor_is_open() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let lock = |try_lock: TryLock| LockedFile::new(file.reopen().unwrap(), try_lock);
        for try_lock in [File::try_lock, File::try_lock_shared] {
            let held = lock(try_lock).unwrap();
            let _inherited = held.0.try_clone().unwrap();
            assert!(matches!(
                lock(File::try_lock),
                Err(TryLockError::WouldBlock)
            ));
            drop(held);
            lock(File::try_lock).unwrap();
        }
    }
}
