//! A replica's durable storage, in the embedded database redb.
//!
//! Synced writes survive a crash of the process or the machine (CTR-13). Each write is atomic, and never survives
//! without the writes before it. A file that is not an intact database of the right format is rejected by name and left
//! unchanged. This assumes redb 5 on storage that honours flushes; every page is verified whenever it is read. Tested with
//! killed processes (`tests/nodes/faults`) and on a simulated disk (`tests/counter/node/disk.rs`).

mod deferred;
pub(crate) mod file;
mod log;
mod logged_file;
pub(crate) mod monitor;
mod pages;
pub(crate) mod rebuild;
mod rewrite;
pub(crate) mod runs;
pub(crate) mod salvage;
pub(crate) mod schema;
#[cfg(test)]
mod tests;
pub(crate) mod uncached;

use std::fmt;
use std::marker::PhantomData;
use std::path::Path;

use concord_merkle::driver::Backend;
use redb::{Durability, ReadTransaction, ReadableDatabase as _, StorageBackend, WriteTransaction};

use crate::error::Error;
use crate::integrity::Event;
use deferred::Failure;
use file::{Kind, Opened, begin};
use log::Log;
use monitor::Monitor;
use rebuild::Fill;
use schema::{Flaw, Schema};

/// The default size of redb's page cache: enough for a commit of a few thousand keys.
pub(crate) const CACHE_BYTES: usize = 32 << 20;

/// An open database. Opening the same file a second time fails.
///
/// Each write is a separate transaction that redb keeps in memory, until [`Backend::sync`] makes them all durable.
/// After a failed write or sync, all calls fail until the file is reopened, since redb's state may differ from the
/// file. A sync also fails if the file has been overwritten or removed, or on Unix moved or replaced.
#[derive(Debug)]
pub struct Database<S: Schema> {
    /// Name of the file, for errors.
    file: String,
    /// Declared before `redb`, so that a fold ends before the database is closed.
    log: Log,
    redb: redb::Database,
    monitor: Monitor,
    /// The contents that were loaded on opening, kept until `load` takes them or the first write.
    opened: Option<S::Disk>,
    image: ImageFile<S>,
    unsynced: bool,
    stopped: bool,
    last: Option<PendingWrite>,
}

/// The transaction of the last write before a sync. It stays open, so that the sync commits it durably.
struct PendingWrite(WriteTransaction);

impl fmt::Debug for PendingWrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Last")
    }
}

impl<S: Schema> Database<S> {
    /// Opens or creates the database in this file, and reads all of it.
    ///
    /// Creation is atomic: at worst, a crash leaves a temporary file `.concord-*` in the same directory. An empty file
    /// is therefore a database that lost its content, not a new one.
    ///
    /// # Errors
    /// If the file is not an intact database of this schema, or is in use. The file is then unchanged.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, Error> {
        Self::open_as(path.as_ref(), ImageFile::whole())
    }

    /// Like [`Database::open`], but loads only the part that a running replica needs: see [`Schema::load_working`].
    /// `cache` is the size of the page cache.
    pub(crate) fn open_working(path: &Path, cache: usize) -> Result<Self, Error> {
        Self::open_as(path, ImageFile::working(cache))
    }

    fn open_as(path: &Path, image: ImageFile<S>) -> Result<Self, Error> {
        let opened = file::open(path, &image)?;
        Ok(Self::new(path.display().to_string(), opened, image))
    }

    /// Opens the database in `storage`, or creates one if `storage` is empty. `name` appears in errors.
    ///
    /// # Errors
    /// As [`Database::open`].
    pub fn with_backend(name: &str, storage: impl StorageBackend) -> Result<Self, Error> {
        let image = ImageFile::whole();
        let opened = file::with_backend(name, storage, &image)?;
        Ok(Self::new(name.to_owned(), opened, image))
    }

    fn new(file: String, opened: Opened<S::Disk>, image: ImageFile<S>) -> Self {
        Self {
            file,
            log: Log::new(opened.file),
            redb: opened.redb,
            monitor: opened.monitor,
            opened: Some(opened.data),
            image,
            unsynced: false,
            stopped: false,
            last: None,
        }
    }

    /// Rebuilds a file that opening refused with `cause`: see [`rebuild::rebuild`].
    pub(crate) fn rebuild(
        path: &Path,
        cause: Error,
        report: &dyn Fn(Event<'_>),
        fill: &mut Fill<'_>,
    ) -> Result<(), Error> {
        rebuild::rebuild(
            path,
            &ImageFile::<S>::working(CACHE_BYTES),
            cause,
            report,
            fill,
        )
    }

    pub(crate) fn monitor(&self) -> &Monitor {
        &self.monitor
    }

    /// Makes all further writes fail with `error`, as on a full disk.
    #[cfg(test)]
    pub(crate) fn fail(&self, error: &std::io::Error) {
        self.image.failure.set(error);
    }

    /// Returns the error that refuses this file as damaged.
    pub(crate) fn damaged(&self, found: &str) -> Error {
        file::damaged(&self.file, found.to_owned(), &self.image)
    }

    /// Closes the file cleanly, so that the next open needs no repair.
    ///
    /// # Errors
    /// If closing fails. Synced writes are still durable.
    pub fn close(mut self) -> Result<(), Error> {
        if !self.stopped {
            self.sync()?;
        }
        let closed = self.redb.close().map_err(|error| error.to_string());
        let failure = self.image.failure.get();
        let closed = closed.and(failure.map_or(Ok(()), |error| Err(error.to_string())));
        let file = self.file;
        closed.map_err(|cause| Error::InDoubt { file, cause })
    }

    /// Reads the current tables, including writes that did not reach the file because of a failure.
    pub(crate) fn read<T>(
        &self,
        read: impl FnOnce(&ReadTransaction) -> Result<T, Flaw>,
    ) -> Result<T, Error> {
        self.read_opened(|| read(&self.redb.begin_read()?))
    }

    /// Like [`Self::read`], but begins no transaction: `read` uses tables that an earlier read has opened.
    pub(crate) fn read_opened<T>(
        &self,
        read: impl FnOnce() -> Result<T, Flaw>,
    ) -> Result<T, Error> {
        if self.image.failure.get().is_none() {
            self.refuse_if_stopped()?;
        }
        // redb would still serve its cache, and fail other reads without the cause.
        if let Some(damage) = self.monitor().damage() {
            return Err(file::damaged(&self.file, damage.detail(), &self.image));
        }
        read().map_err(|flaw| file::flawed(&self.file, flaw, &self.image))
    }

    /// Runs `apply` as a separate transaction, like [`Backend::write`]. It may also write tables outside the schema.
    pub(crate) fn write_by(
        &mut self,
        apply: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>,
    ) -> Result<(), Error> {
        self.refuse_if_stopped()?;
        self.opened = None;
        self.unsynced = true;
        let written = self.transact(Durability::None, apply);
        written.map_err(|source| self.not_written(source))
    }

    fn not_written(&mut self, source: redb::Error) -> Error {
        self.stopped = true;
        Error::Write {
            file: self.file.clone(),
            source: Box::new(source),
        }
    }

    fn refuse_if_stopped(&self) -> Result<(), Error> {
        if self.stopped {
            let file = self.file.clone();
            return Err(Error::Stopped { file });
        }
        Ok(())
    }

    /// Runs `apply` in a new write transaction, and commits it.
    fn transact(
        &self,
        durability: Durability,
        apply: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>,
    ) -> Result<(), redb::Error> {
        let transaction = begin(&self.redb, durability)?;
        apply(&transaction)?;
        self.commit(transaction)
    }

    fn commit(&self, transaction: WriteTransaction) -> Result<(), redb::Error> {
        file::commit(transaction, &self.image.failure)
    }

    /// Returns the free pages of the file to the file system. All writes must be synced.
    pub(crate) fn compact(&mut self) -> Result<(), Error> {
        self.refuse_if_stopped()?;
        let compacted = self.redb.compact(redb::CompactionMode::Balanced);
        let compacted = compacted.map_err(redb::Error::from);
        let compacted = compacted.and_then(|_| Ok(self.image.failure.check()?));
        compacted.map_err(|error| self.stop(&error))
    }

    /// Stops the database after a failure, and returns the error that unsynced writes may or may not be on disk.
    fn stop(&mut self, error: &redb::Error) -> Error {
        self.stopped = true;
        Error::InDoubt {
            file: self.file.clone(),
            cause: error.to_string(),
        }
    }
}

impl<S: Schema> Backend<S::Disk, S::Write> for Database<S> {
    type Error = Error;

    fn load(&mut self) -> Result<S::Disk, Error> {
        self.refuse_if_stopped()?;
        match self.opened.take() {
            Some(disk) => Ok(disk),
            None => file::read(&self.file, &self.redb, &self.image),
        }
    }

    fn write(&mut self, write: &S::Write) -> Result<(), Error> {
        self.write_by(|to| S::apply(to, write))
    }

    fn write_last(&mut self, write: &S::Write) -> Result<(), Error> {
        self.refuse_if_stopped()?;
        self.opened = None;
        self.unsynced = true;
        let written = begin(&self.redb, Durability::Immediate).and_then(|transaction| {
            S::apply(&transaction, write)?;
            Ok(transaction)
        });
        let written = written.map_err(|source| self.not_written(source))?;
        self.last = Some(PendingWrite(written));
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Error> {
        self.refuse_if_stopped()?;
        if self.unsynced {
            let synced = match self.last.take() {
                Some(PendingWrite(last)) => self.commit(last),
                None => self.transact(Durability::Immediate, |_| Ok(())),
            };
            synced.map_err(|error| self.stop(&error))?;
            self.unsynced = false;
        }
        Ok(())
    }

    fn wipe(&mut self) -> Result<(), Error> {
        self.refuse_if_stopped()?;
        self.opened = None;
        let wiped = self.transact(Durability::Immediate, S::clear);
        wiped.map_err(|error| self.stop(&error))?;
        self.unsynced = false;
        Ok(())
    }
}

/// The database file format ([`Kind`]) for the tables of schema `S`.
#[derive(Debug)]
struct ImageFile<S> {
    schema: PhantomData<fn() -> S>,
    /// Whether opening loads only the part that a running replica needs, with `Schema::load_working`.
    is_working: bool,
    cache: usize,
    failure: Failure,
}

impl<S> ImageFile<S> {
    fn whole() -> Self {
        Self {
            schema: PhantomData,
            is_working: false,
            cache: CACHE_BYTES,
            failure: Failure::default(),
        }
    }

    fn working(cache: usize) -> Self {
        Self {
            is_working: true,
            cache,
            ..Self::whole()
        }
    }
}

impl<S: Schema> Kind for ImageFile<S> {
    type Opened = S::Disk;

    fn format(&self) -> String {
        S::format()
    }

    fn cache(&self) -> usize {
        self.cache
    }

    fn failure(&self) -> Option<Failure> {
        Some(self.failure.clone())
    }

    fn make(&self, to: &WriteTransaction) -> Result<(), redb::Error> {
        S::clear(to)
    }

    fn read(&self, from: &ReadTransaction) -> Result<S::Disk, Flaw> {
        if self.is_working {
            S::load_working(from)
        } else {
            S::load(from)
        }
    }

    fn replay(
        &self,
        to: &WriteTransaction,
        records: &mut dyn Iterator<Item = &[u8]>,
    ) -> Result<(), Flaw> {
        S::replay(to, records)
    }
}
