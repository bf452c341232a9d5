//! The file system operations that a node uses: appends, truncations, replacements and syncs.

use std::io;
use std::path::{Path, PathBuf};

use super::layout;

/// The files of one directory, by name. A crash may discard unsynced changes and leave any prefix of an append. No
/// other operation can be torn.
pub trait Directory {
    /// Returns the directory's name for error messages.
    fn name(&self) -> String;

    /// Returns the names of the files, in any order.
    ///
    /// # Errors
    /// If the file system fails.
    fn files(&mut self) -> io::Result<Vec<String>>;

    /// Returns the content of a file, or `None` if it does not exist.
    ///
    /// # Errors
    /// If the file system fails.
    fn read(&mut self, file: &str) -> io::Result<Option<Vec<u8>>>;

    /// Creates a file with this content, replacing any existing one.
    ///
    /// # Errors
    /// If the file system fails. The file may then hold any prefix of the content.
    fn create(&mut self, file: &str, content: &[u8]) -> io::Result<()>;

    /// Appends to an existing file.
    ///
    /// # Errors
    /// If the file system fails. Any prefix of the bytes may then have been appended.
    fn append(&mut self, file: &str, bytes: &[u8]) -> io::Result<()>;

    /// Truncates an existing file to `len` bytes.
    ///
    /// # Errors
    /// If the file system fails.
    fn cut(&mut self, file: &str, len: u64) -> io::Result<()>;

    /// Replaces the end of an existing file, from `offset` on, with `bytes`, which must not be shorter. By default,
    /// truncates the file and appends.
    ///
    /// # Errors
    /// If the file system fails. The file may then end with any prefix of the bytes.
    fn replace_end(&mut self, file: &str, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.cut(file, offset)?;
        self.append(file, bytes)
    }

    /// Overwrites the first bytes of an existing file, which lie within one sector.
    ///
    /// # Errors
    /// If the file system fails. The file then begins with either the old or the new bytes.
    fn replace_start(&mut self, file: &str, bytes: &[u8]) -> io::Result<()>;

    /// Makes the content of a file durable, but not its name.
    ///
    /// # Errors
    /// If the file system fails. Unsynced content may then be durable or not.
    fn sync(&mut self, file: &str) -> io::Result<()>;

    /// Renames a file, atomically replacing any file named `to`.
    ///
    /// # Errors
    /// If the file system fails.
    fn rename(&mut self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file.
    ///
    /// # Errors
    /// If the file system fails.
    fn remove(&mut self, file: &str) -> io::Result<()>;

    /// Makes the names of all files durable.
    ///
    /// # Errors
    /// If the file system fails. Later syncs may then skip the unsynced names until these change again.
    fn sync_names(&mut self) -> io::Result<()>;

    /// Makes a durable copy of all files before a repair replaces them, and returns its location. By default, each
    /// copy stays in the directory as `damaged.N.FILE`.
    ///
    /// # Errors
    /// If the file system fails.
    fn keep_evidence(&mut self) -> io::Result<PathBuf> {
        copy_in_place(self)
    }
}

/// Makes a durable copy `damaged.N.FILE` of each file that holds a part of the state, and returns their location.
pub fn copy_in_place(directory: &mut (impl Directory + ?Sized)) -> io::Result<PathBuf> {
    let names = directory.files()?;
    let prefix = layout::unused_name(&names, "damaged");
    for name in names.iter().filter(|name| layout::is_data(name)) {
        let copy = format!("{prefix}.{name}");
        let content = directory.read(name)?.unwrap_or_default();
        directory.create(&copy, &content)?;
        directory.sync(&copy)?;
    }
    directory.sync_names()?;
    Ok(Path::new(&directory.name()).join(prefix + ".*"))
}
