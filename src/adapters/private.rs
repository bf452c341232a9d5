//! Creates files and directories that only their owner can access, because stores and traces hold users' data.
//!
//! The mode is set at the creation, so no other user can open a file in between. Existing files keep their mode, and
//! `tempfile`, which creates the databases, sets the same one. On Windows, a file inherits the rights of its directory.

use std::fs::{DirBuilder, OpenOptions};

/// Returns the options for writing to a file that is private if they create it.
pub(crate) fn file() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.write(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options
}

/// Returns a builder of private directories.
#[cfg(unix)]
pub(crate) fn folder() -> DirBuilder {
    let mut builder = DirBuilder::new();
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder
}

/// Returns a builder of directories that inherit the rights of their parent.
#[cfg(not(unix))]
pub(crate) fn folder() -> DirBuilder {
    DirBuilder::new()
}
