//! Detects that an open store has been removed, moved or replaced.
//!
//! On Unix, writes and syncs of such a file still succeed, but a restart opens another file.

use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::path::{self, Path, PathBuf};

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
        Err(io::Error::other(format!(
            "the store was {change} while it was open, so a restart would not find its writes"
        )))
    }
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
