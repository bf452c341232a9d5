//! Reads the intact records of a damaged database file, and says which records are lost.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fs::{File, OpenOptions};
use std::io;
use std::ops::{Bound, Range};
use std::path::Path;
use std::sync::Arc;

use concord_wal::Recovered;
use data_encoding::HEXLOWER;
use redb::backends::FileBackend;
use redb::{
    BackendError, Key, StorageBackend, TableDefinition, TableHandle as _, Value, WriteTransaction,
};

use super::file::unknown_version;
use super::log;
use super::logged_file::LoggedFile;
use super::pages::{
    HEADER_SIZE, Header, MAGIC, PAGE_SIZE, Page, PageRef, SLOTS, Tree, unverified_value,
};
use super::runs::chunk_len;
use super::schema::{FORMAT, META};
use crate::error::Error;
use crate::integrity::Damage;

/// The maximum number of bytes of a key that a message shows.
const MAX_SHOWN: usize = 100;

/// A range of a table in which records may be lost. Its bounds are the stored keys of intact records; `None` is the
/// start or the end of the table.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Gap {
    pub(crate) after: Option<Vec<u8>>,
    pub(crate) before: Option<Vec<u8>>,
}

/// A gap, and the pages that cause it.
struct Loss {
    gap: Gap,
    bytes: Range<u64>,
    cause: String,
}

/// Takes a lock of the kind that redb takes on an open store, which is independent of `flock`.
type TryLock = fn(&FileBackend, Bound<u64>, Bound<u64>) -> Result<bool, BackendError>;

type Visit<'a, E> = dyn FnMut(&[u8], &[u8]) -> Result<(), E> + 'a;

/// The log of a file that may be damaged.
pub(crate) struct SalvagedLog {
    pub(crate) recovered: Recovered,
    /// Whether the checkpoint is intact. Otherwise it is unknown which records are folded or lost.
    pub(crate) has_checkpoint: bool,
    /// Whether the file records that the log may have data that no peer has.
    pub(crate) has_local: bool,
}

/// A read-only view of a database file that may be damaged. It holds a lock on the file.
pub(crate) struct Salvage {
    name: String,
    file: ReadOnlyFile,
    len: u64,
    header: Header,
    tables: BTreeMap<String, Tree>,
    /// The losses in the list of tables.
    unlisted: Vec<Loss>,
}

impl Salvage {
    /// Opens a file that no process writes to.
    pub(crate) fn open_shared(path: &Path) -> Result<Self, Error> {
        Self::open(
            path,
            File::options().read(true),
            FileBackend::try_lock_shared_range,
        )
    }

    /// Opens a file, and excludes all other processes from it.
    pub(super) fn open_exclusive(path: &Path) -> Result<Self, Error> {
        // Nothing is written, but NFS grants an exclusive lock only on a file that is open for writing.
        Self::open(
            path,
            File::options().read(true).write(true),
            FileBackend::try_lock_range,
        )
    }

    /// Opens a file, and locks it with `lock`. Fails unless it looks like a database, however damaged, of a known format.
    fn open(path: &Path, options: &OpenOptions, lock: TryLock) -> Result<Self, Error> {
        let name = path.display().to_string();
        let failed = |source| Error::Io {
            file: name.clone(),
            task: "opened",
            source,
        };
        let foreign = |found: &str| Error::NotADatabase {
            file: name.clone(),
            found: found.to_owned(),
            expected: "a store".to_owned(),
        };
        // Checked first, since opening a pipe would block.
        if !path.metadata().map_err(failed)?.is_file() {
            return Err(foreign("no file"));
        }
        let file = FileBackend::new(options.open(path).map_err(failed)?);
        let is_locked = lock(&file, Bound::Unbounded, Bound::Unbounded);
        if !is_locked.map_err(|error| failed(error.into()))? {
            return Err(Error::InUse { file: name });
        }
        let file = ReadOnlyFile(Arc::new(Locked(file)));
        let len = file.len().map_err(|error| failed(error.into()))?;
        let mut header = Header([0; HEADER_SIZE]);
        let stored = len.min(HEADER_SIZE as u64) as usize;
        let is_unreadable = file.read(0, &mut header.0[..stored]).is_err();
        if let Some(version) = header.unknown_version() {
            return Err(unknown_version(&name, version));
        }
        let mut salvage = Self {
            name: name.clone(),
            file,
            len,
            header,
            tables: BTreeMap::new(),
            unlisted: Vec::new(),
        };
        if !is_unreadable && !salvage.is_database() {
            return Err(foreign("another kind of file"));
        }
        let root = salvage.header.newest().and_then(|commit| commit.tables);
        (salvage.tables, salvage.unlisted) = salvage.list_tables(root);
        Ok(salvage)
    }

    /// Returns the view that a file has after its newest commit is discarded. Later commits may have reused its pages.
    pub(crate) fn previous(&self) -> Self {
        let mut header = self.header.clone();
        if let Some(newest) = header.newest() {
            header
                .0
                .copy_within(SLOTS[1 - newest.slot].clone(), SLOTS[newest.slot].start);
        }
        let (tables, unlisted) = self.list_tables(header.newest().and_then(|commit| commit.tables));
        Self {
            name: self.name.clone(),
            file: self.file.clone(),
            len: self.len,
            header,
            tables,
            unlisted,
        }
    }

    /// Returns whether the file starts like a database, has an intact commit, or has a page with a format record.
    fn is_database(&self) -> bool {
        const MARK: &[u8] = b"concord/1 ";
        let stored = self.len.min(MAGIC.len() as u64) as usize;
        let has_format = |index: u64| {
            let mut page = [0; PAGE_SIZE];
            let read = self.file.read(index * PAGE_SIZE as u64, &mut page);
            read.is_ok() && page[0] == 1 && page.windows(MARK.len()).any(|text| text == MARK)
        };
        let pages = self.len / PAGE_SIZE as u64;
        self.header.0[..stored] == MAGIC[..stored]
            || self.header.newest().is_some()
            || (self.len.is_multiple_of(PAGE_SIZE as u64) && (1..pages).any(has_format))
    }

    /// Returns the tables that a tree lists, and the losses in that list.
    fn list_tables(&self, root: Option<PageRef>) -> (BTreeMap<String, Tree>, Vec<Loss>) {
        let mut tables = BTreeMap::new();
        let Ok(unlisted) =
            self.walk::<Infallible>(Tree::of_tables(root), &mut |name, definition| {
                let name = String::from_utf8_lossy(name).into_owned();
                tables.extend(Tree::of_table(definition).map(|tree| (name, tree)));
                Ok(())
            });
        (tables, unlisted)
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns whether the file is too short to tell a truncated database from another file.
    pub(super) fn is_stub(&self) -> bool {
        self.len < MAGIC.len() as u64
    }

    /// Returns the file as a storage that refuses writes.
    pub(crate) fn backend(&self) -> impl StorageBackend + use<> {
        self.file.clone()
    }

    /// Returns the format that the file records, unless that record is lost.
    pub(crate) fn format(&self) -> Option<String> {
        let format = self.meta(FORMAT)?;
        Some(String::from_utf8_lossy(&format).into_owned())
    }

    /// Returns the format names on all pages, including free ones and those of lost tables. A name may be outdated or
    /// damaged. O(size of the file).
    pub(crate) fn surviving_formats(&self) -> impl Iterator<Item = String> {
        (1..self.len / PAGE_SIZE as u64).filter_map(|index| {
            let mut page = [0; PAGE_SIZE];
            self.file.read(index * PAGE_SIZE as u64, &mut page).ok()?;
            let format = unverified_value(&page, FORMAT.as_bytes())?;
            Some(String::from_utf8_lossy(format).into_owned())
        })
    }

    /// Returns a record of the table `meta`, if it exists and is intact.
    pub(crate) fn meta(&self, name: &str) -> Option<Vec<u8>> {
        let mut found = None;
        let Ok(_) = self.visit(META.name(), &mut |key, value| {
            if key == name.as_bytes() {
                found = Some(value.to_vec());
            }
            Ok::<(), Infallible>(())
        });
        found
    }

    /// Reads the log that a crash left, if any.
    pub(crate) fn log(&self) -> io::Result<Option<SalvagedLog>> {
        let file = LoggedFile::open(Box::new(self.backend()), None)?;
        let checkpoint = self.meta(log::CHECKPOINT);
        let checkpoint = checkpoint.and_then(|bytes| log::decode_checkpoint(&bytes));
        Ok(file.recover(checkpoint)?.map(|recovered| SalvagedLog {
            recovered,
            has_checkpoint: checkpoint.is_some(),
            has_local: self.meta(log::HAS_LOCAL).is_some(),
        }))
    }

    /// Passes the stored key and value of each intact record of a table to `visit`, in order. Returns the ranges in
    /// which records may be lost or outdated. A table that does not exist has no records and no gaps.
    pub(crate) fn visit<E>(&self, table: &str, visit: &mut Visit<'_, E>) -> Result<Vec<Gap>, E> {
        let tree = self.tables.get(table);
        let losses = self.walk(tree.copied().unwrap_or_default(), visit)?;
        if self.header.has_lost_commit() || (tree.is_none() && !self.unlisted.is_empty()) {
            return Ok(vec![Gap::default()]);
        }
        Ok(losses.into_iter().map(|loss| loss.gap).collect())
    }

    /// Returns whether the file has a table, even an empty one, or may have lost it.
    pub(crate) fn may_have_table(&self, table: &str) -> bool {
        self.tables.contains_key(table)
            || self.header.has_lost_commit()
            || !self.unlisted.is_empty()
    }

    /// Copies the intact records of a table, and returns its gaps.
    pub(crate) fn copy<K: Key + 'static, V: Value + 'static>(
        &self,
        table: TableDefinition<'_, K, V>,
        to: &WriteTransaction,
    ) -> Result<Vec<Gap>, redb::Error> {
        let mut copy = to.open_table(table)?;
        self.visit(table.name(), &mut |key, value| {
            copy.insert(K::from_bytes(key), V::from_bytes(value))?;
            Ok(())
        })
    }

    /// Verifies all tables and the log. Returns the number of intact records, and the damage.
    pub(crate) fn survey(&self) -> (u64, Vec<Damage>) {
        let mut damages = Vec::from_iter(self.header_damage());
        let describe = |loss: &Loss, records: String| Damage {
            file: self.name.clone(),
            bytes: loss.bytes.clone(),
            cause: loss.cause.clone(),
            records,
        };
        let whole_tables = |loss| describe(loss, format!("whole tables{}", loss.gap.bounds(0)));
        damages.extend(self.unlisted.iter().map(whole_tables));
        let mut records = 0;
        for (name, tree) in &self.tables {
            let has_chunks = name.ends_with(".runs");
            let Ok(losses) = self.walk(*tree, &mut |key, value| {
                records += if has_chunks { chunk_len(key, value) } else { 1 };
                Ok::<(), Infallible>(())
            });
            // The keys of a run's chunks start with the run's number.
            let skipped = if has_chunks { 8 } else { 0 };
            damages.extend(losses.iter().map(|loss| {
                let bounds = loss.gap.bounds(skipped);
                describe(loss, format!("the records of table {name:?}{bounds}"))
            }));
        }
        let root = self.header.newest().and_then(|commit| commit.system_tables);
        let (system_tables, mut losses) = self.list_tables(root);
        for tree in system_tables.into_values() {
            let Ok(lost) = self.walk::<Infallible>(tree, &mut |_, _| Ok(()));
            losses.extend(lost);
        }
        let free_lists =
            |loss| describe(loss, "no records, only the lists of free pages".to_owned());
        damages.extend(losses.iter().map(free_lists));
        if let Ok(Some(log)) = self.log()
            && log.has_checkpoint
        {
            records += log.recovered.unfolded().count() as u64;
            damages.extend(log::damage(&self.name, &log.recovered));
        }
        (records, damages)
    }

    fn header_damage(&self) -> Option<Damage> {
        let records = if self.header.newest().is_none() {
            "all records"
        } else if self.header.has_lost_commit() {
            "the records of the last commit"
        } else if !self.header.has_intact_constants() {
            "no records"
        } else {
            return None;
        };
        let cause = if self.len < HEADER_SIZE as u64 {
            "the file ends within its header"
        } else {
            "invalid header"
        };
        Some(Damage {
            file: self.name.clone(),
            bytes: 0..HEADER_SIZE as u64,
            cause: cause.to_owned(),
            records: records.to_owned(),
        })
    }

    /// Describes damage that opening found although all pages of all tables are intact.
    pub(crate) fn unlocated(&self, cause: String) -> Damage {
        Damage {
            file: self.name.clone(),
            bytes: 0..self.len,
            cause,
            records: "no page of any table".to_owned(),
        }
    }

    /// Visits the intact records of a tree in order, and returns its losses. Adjacent lost pages are one loss.
    fn walk<E>(&self, tree: Tree, visit: &mut Visit<'_, E>) -> Result<Vec<Loss>, E> {
        let mut losses: Vec<Loss> = Vec::new();
        let mut last_key: Option<Vec<u8>> = None;
        let mut pending = Vec::from_iter(tree.root);
        let mut buffer = Vec::new();
        while let Some(page) = pending.pop() {
            let open_loss = losses.last_mut().filter(|loss| loss.gap.before.is_none());
            match self.read_page(tree, page, &mut buffer) {
                Ok(Page::Branch { children, .. }) => pending.extend(children.into_iter().rev()),
                Ok(Page::Leaf(records)) => {
                    if let Some(loss) = open_loss {
                        loss.gap.before = records.first().map(|(key, _)| key.to_vec());
                    }
                    last_key = records.last().map(|(key, _)| key.to_vec());
                    for (key, value) in records {
                        visit(key, value)?;
                    }
                }
                Err(_) if open_loss.is_some() => {}
                Err(cause) => losses.push(Loss {
                    gap: Gap {
                        after: last_key.clone(),
                        before: None,
                    },
                    bytes: page.bytes(),
                    cause,
                }),
            }
        }
        Ok(losses)
    }

    /// Reads and verifies a page. The error is the cause of its loss.
    fn read_page<'a>(
        &self,
        tree: Tree,
        page: PageRef,
        buffer: &'a mut Vec<u8>,
    ) -> Result<Page<'a>, String> {
        let Range { start, end } = page.bytes();
        if start >= self.len {
            return Err("beyond the end of the file".to_owned());
        }
        // The end of a page is often unused, so a truncated page may still be intact.
        buffer.resize((end.min(self.len) - start) as usize, 0);
        let read = self.file.read(start, buffer);
        read.map_err(|error| format!("unreadable ({error})"))?;
        let decoded = tree.decode(page, buffer);
        decoded.ok_or_else(|| "checksum mismatch".to_owned())
    }
}

impl Gap {
    /// Describes the bounds, without the first `skipped` bytes of each key.
    fn bounds(&self, skipped: usize) -> String {
        let show = |key: &Vec<u8>| shown(key.get(skipped..).unwrap_or_default());
        match (
            self.after.as_ref().map(show),
            self.before.as_ref().map(show),
        ) {
            (Some(after), Some(before)) => format!(" between {after} and {before}"),
            (Some(after), None) => format!(" after {after}"),
            (None, Some(before)) => format!(" before {before}"),
            (None, None) => String::new(),
        }
    }
}

/// Renders a key as quoted text if it is printable, otherwise in hex.
fn shown(key: &[u8]) -> String {
    let text = str::from_utf8(key).ok();
    let ellipsis = if key.len() > MAX_SHOWN { "..." } else { "" };
    match text.filter(|text| !text.contains(char::is_control)) {
        Some(text) => format!(
            "{:?}{ellipsis}",
            &text[..text.floor_char_boundary(MAX_SHOWN)]
        ),
        None => format!(
            "0x{}{ellipsis}",
            HEXLOWER.encode(&key[..key.len().min(MAX_SHOWN)])
        ),
    }
}

#[derive(Debug)]
struct Locked(FileBackend);

impl Drop for Locked {
    fn drop(&mut self) {
        // A child that another thread spawns would keep the lock of a closed descriptor until `exec`.
        let _ = self.0.close();
    }
}

#[derive(Clone, Debug)]
struct ReadOnlyFile(Arc<Locked>);

impl StorageBackend for ReadOnlyFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.0.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.0.0.read(offset, out)
    }

    fn set_len(&self, _: u64) -> Result<(), BackendError> {
        Err(io::Error::from(io::ErrorKind::ReadOnlyFilesystem).into())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, _: u64, _: &[u8]) -> Result<(), BackendError> {
        Err(io::Error::from(io::ErrorKind::ReadOnlyFilesystem).into())
    }
}
