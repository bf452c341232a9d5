//! Detects that an open store has been removed, moved, replaced or overwritten.
//!
//! Writes and syncs of such a file still succeed, but a restart opens another file, or finds the writes mixed into another
//! store.

use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::path::{self, Path, PathBuf};
use std::sync::{Arc, Mutex};

use redb::StorageBackend;

use crate::threads::locked;

/// The number of bytes at the start of a file that identify its state. They hold redb's header and the position of a
/// counter's log, the header of a causal checkpoint, or the mark of a causal journal.
pub(crate) const HEAD_SIZE: usize = 2048;

/// A path, and the file or directory that was opened through it. That must stay open, or another one could reuse its
/// inode number.
#[derive(Debug)]
pub(crate) struct OpenedPath {
    path: PathBuf,
    identity: Option<(u64, u64)>,
}

impl OpenedPath {
    pub(crate) fn new(path: &Path, opened: &Metadata) -> Self {
        // A program may change its working directory later, or lack the right to search that directory's parents.
        let absolute = path::absolute(path).ok().filter(|it| it.exists());
        Self {
            path: absolute.unwrap_or_else(|| path.to_owned()),
            identity: identity(opened),
        }
    }

    /// Fails unless the path still leads to the opened file. Call it after a write, and before its acknowledgement.
    pub(crate) fn check(&self) -> io::Result<()> {
        let change = match fs::metadata(&self.path) {
            Ok(found) if identity(&found) == self.identity => return Ok(()),
            Ok(_) => "replaced",
            Err(error) if error.kind() == ErrorKind::NotFound => "removed or moved",
            Err(error) => return Err(error),
        };
        Err(changed(change))
    }
}

/// An open file whose first bytes no other program may change, as `cp` does when it overwrites a file in place.
///
/// Every commit changes these bytes, so they differ in any copy of an earlier state. A file's times would not do,
/// because `touch` and our own concurrent writes change them too.
#[derive(Debug)]
pub(crate) struct OpenedFile {
    path: OpenedPath,
    file: Arc<dyn StorageBackend>,
    /// The first bytes as we have left them, at most [`HEAD_SIZE`].
    head: Mutex<Vec<u8>>,
}

impl OpenedFile {
    pub(crate) fn new(
        path: &Path,
        opened: &Metadata,
        file: Arc<dyn StorageBackend>,
    ) -> io::Result<Self> {
        let mut head = vec![0; opened.len().min(HEAD_SIZE as u64) as usize];
        file.read(0, &mut head)?;
        Ok(Self {
            path: OpenedPath::new(path, opened),
            file,
            head: Mutex::new(head),
        })
    }

    /// Fails unless a restart would find our writes. Call it after a write, and before its acknowledgement.
    pub(crate) fn check(&self) -> io::Result<()> {
        self.path.check()?;
        self.check_content()
    }

    /// Fails if the file has been overwritten. Call it before each change, which would otherwise ruin the new content.
    pub(crate) fn check_content(&self) -> io::Result<()> {
        self.compare(&locked(&self.head))
    }

    /// Calls `write`, which must write `data` at `offset`, unless the file has been overwritten.
    pub(crate) fn write(
        &self,
        offset: u64,
        data: &[u8],
        write: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<()> {
        if offset >= HEAD_SIZE as u64 {
            self.check_content()?;
            return write();
        }
        // The lock is held during the write, so that no other thread takes our bytes for another program's.
        let mut head = locked(&self.head);
        self.compare(&head)?;
        write()?;
        let start = offset as usize;
        let end = HEAD_SIZE.min(start + data.len());
        if head.len() < end {
            head.resize(end, 0);
        }
        head[start..end].copy_from_slice(&data[..end - start]);
        Ok(())
    }

    fn compare(&self, head: &[u8]) -> io::Result<()> {
        let found = &mut [0; HEAD_SIZE][..head.len()];
        match self.file.read(0, found).map_err(io::Error::from) {
            Ok(()) if found == head => Ok(()),
            Err(error) if error.kind() != ErrorKind::UnexpectedEof => Err(error),
            // A copy begins by emptying the file.
            _ => Err(changed("overwritten")),
        }
    }
}

fn changed(change: &str) -> io::Error {
    io::Error::other(format!(
        "the store was {change} while it was open, so a restart would not find its writes"
    ))
}

/// Returns the device and the inode number.
#[cfg(unix)]
fn identity(file: &Metadata) -> Option<(u64, u64)> {
    use std::os::unix::fs::MetadataExt as _;

    Some((file.dev(), file.ino()))
}

/// Returns `None`: the standard library identifies no files on this platform.
#[cfg(not(unix))]
fn identity(_: &Metadata) -> Option<(u64, u64)> {
    None
}
