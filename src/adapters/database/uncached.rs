//! Reads single records from the file of an open database, past redb's cache.
//!
//! The [`Monitor`] sees only the pages that redb reads, and redb never reads a page again while it has it cached.

use std::io;

use redb::StorageBackend as _;

use super::file::Opened;
use super::logged_file::LoggedFile;
use super::monitor::Monitor;
use super::pages::{HEADER_SIZE, Header, Page, Tree};

/// A reader of the latest durable commit. No transaction may commit during a read.
pub(crate) struct Uncached {
    file: LoggedFile,
    monitor: Monitor,
}

impl Uncached {
    pub(crate) fn new<T>(opened: &Opened<T>) -> Self {
        Self {
            file: opened.file.clone(),
            monitor: opened.monitor.clone(),
        }
    }

    /// Fails if the file has been removed, moved, replaced or overwritten.
    pub(crate) fn check_path(&self) -> io::Result<()> {
        self.file.check_path()
    }

    /// Returns the encoded value of a key, in a table whose keys are ordered as bytes.
    ///
    /// Fails unless the file is still at its path, and every page from the header to the record is intact.
    /// The monitor reports a damaged one.
    pub(crate) fn get(&self, table: &str, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let mut header = Header([0; HEADER_SIZE]);
        self.read(0, &mut header.0)?;
        let commit = header.commit(header.primary_slot());
        let commit = commit.filter(|_| header.has_intact_constants());
        let Some(commit) = commit else {
            // The monitor has no checksum of the header.
            return Err(self.monitor.report(0..HEADER_SIZE as u64, "invalid header"));
        };
        // This comes second, because it would take a damaged header for that of another store.
        self.check_path()?;
        let tables = Tree::of_tables(commit.tables);
        let Some(definition) = self.find(tables, table.as_bytes())? else {
            return Ok(None);
        };
        let tree = Tree::of_table(&definition).ok_or(io::ErrorKind::InvalidData)?;
        self.find(tree, key)
    }

    fn find(&self, tree: Tree, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let Some(mut page) = tree.root else {
            return Ok(None);
        };
        loop {
            let bytes = page.bytes();
            let mut buffer = vec![0; (bytes.end - bytes.start) as usize];
            self.read(bytes.start, &mut buffer)?;
            let mismatch = || self.monitor.report(bytes, "checksum mismatch");
            match tree.decode(page, &buffer).ok_or_else(mismatch)? {
                Page::Branch { keys, children } => {
                    page = children[keys.partition_point(|bound| *bound < key)];
                }
                Page::Leaf(records) => {
                    let record = records.into_iter().find(|record| record.0 == key);
                    return Ok(record.map(|(_, value)| value.to_vec()));
                }
            }
        }
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let read = self.file.read(offset, out).map_err(io::Error::from);
        self.monitor.verify(offset, out, read)
    }
}
