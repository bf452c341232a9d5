//! Writes into a folder that the user has named, and never through a symbolic link below it.
//!
//! Such a folder is often committed or restored from a cache, so its links may point to any file of the user.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;

/// Fails if a path is a symbolic link.
pub fn refuse_link(path: &Path) -> io::Result<()> {
    if path.is_symlink() {
        let path = path.display();
        return Err(io::Error::other(format!(
            "{path} is a symbolic link; remove it, or name another folder"
        )));
    }
    Ok(())
}

/// Creates or truncates a file. It replaces a symbolic link of that name, and leaves the link's target unchanged.
pub fn create(file: &Path) -> io::Result<File> {
    // Another process of the search may have removed the link first.
    if file.is_symlink()
        && let Err(error) = fs::remove_file(file)
        && error.kind() != ErrorKind::NotFound
    {
        return Err(error);
    }
    File::create(file)
}

/// Writes a file that [`create`] opens.
pub fn write(file: &Path, bytes: &[u8]) -> io::Result<()> {
    create(file)?.write_all(bytes)
}
