//! An embedded database as the disk of a replica.
//!
//! Claim: what was synced survives a crash of the process or the machine, whole (CTR-13); each write
//! is there whole or not at all, and never without those before it. A file that is not an intact
//! database of the right format is refused with its name and is not touched. Assumed: redb 4.5 on
//! storage that keeps what it flushed; redb checks every page of the file when it is opened here.
//! Tested by killed processes and on a simulated disk (`tests/counter/{kill,disk,storage}.rs`).

mod deferred;
pub(crate) mod file;
pub(crate) mod runs;
pub(crate) mod schema;

use std::fmt;
use std::marker::PhantomData;
use std::path::Path;

use concord_systems::merkle::driver::Backend;
use redb::{Durability, ReadTransaction, StorageBackend, WriteTransaction};

use crate::error::Error;
use deferred::Failure;
use file::{Kind, begin};
use schema::{Flaw, Schema};

/// Pages that redb may keep in memory: those of a commit of some thousand keys.
const CACHE_BYTES: usize = 32 << 20;

/// An open database. One process, one handle: a second one is refused.
///
/// A write is a transaction of its own that redb keeps in memory; [`Backend::sync`] makes all of them
/// durable with one more. After a failed write or sync everything is refused: what redb holds and what
/// the file holds may differ until it is opened again.
#[derive(Debug)]
pub struct Database<S: Schema> {
    /// Name of the file, for errors.
    file: String,
    redb: redb::Database,
    /// The image as it was read while opening, until something is written or it is asked for.
    opened: Option<S::Disk>,
    image: Image<S>,
    unsynced: bool,
    stopped: bool,
    last: Option<Last>,
}

/// The last write before a sync, not committed.
struct Last(WriteTransaction);

impl fmt::Debug for Last {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Last")
    }
}

impl<S: Schema> Database<S> {
    /// Opens the database in this file, or makes one if there is no file. Reads all of it.
    ///
    /// The file appears whole: a crash while it is made leaves a temporary file `.concord-*` beside
    /// it at worst. So an empty file is not a new database, but one that lost its content.
    ///
    /// # Errors
    /// If the file is anything else than an intact database of this schema that nobody else uses; it
    /// is then as it was.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, Error> {
        Self::open_as(path.as_ref(), Image::whole())
    }

    /// The same for a replica that finds in the tables what its image leaves out: see [`Schema::load_working`].
    pub(crate) fn open_working(path: &Path) -> Result<Self, Error> {
        Self::open_as(path, Image::working())
    }

    fn open_as(path: &Path, image: Image<S>) -> Result<Self, Error> {
        let (redb, opened) = file::open(path, &image)?;
        Ok(Self::new(path.display().to_string(), redb, opened, image))
    }

    /// Opens the database in this storage, or makes one if nothing was ever stored there; `name` is
    /// for errors.
    ///
    /// # Errors
    /// As [`Database::open`].
    pub fn with_backend(name: &str, storage: impl StorageBackend) -> Result<Self, Error> {
        let image = Image::whole();
        let (redb, opened) = file::with_backend(name, storage, &image)?;
        Ok(Self::new(name.to_owned(), redb, opened, image))
    }

    fn new(file: String, redb: redb::Database, opened: S::Disk, image: Image<S>) -> Self {
        Self {
            file,
            redb,
            opened: Some(opened),
            image,
            unsynced: false,
            stopped: false,
            last: None,
        }
    }

    /// Closes the file in good order, so that opening it again need not repair it.
    ///
    /// # Errors
    /// If that fails; what was synced is safe all the same.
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

    /// Reads from the tables as they are now, also those that a failure kept from the file.
    pub(crate) fn read<T>(
        &self,
        read: impl FnOnce(&ReadTransaction) -> Result<T, Flaw>,
    ) -> Result<T, Error> {
        if self.image.failure.get().is_none() {
            self.refuse_if_stopped()?;
        }
        file::read_by(&self.file, &self.redb, &self.image, read)
    }

    /// Writes as a transaction of its own, as [`Backend::write`] does; also to tables beside those of the schema.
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

    /// Runs one transaction to its commit.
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
        transaction.commit()?;
        match self.image.failure.get() {
            Some(error) => Err(redb::Error::Io(error)),
            None => Ok(()),
        }
    }

    fn prune_and_compact(&mut self) -> Result<bool, redb::Error> {
        let transaction = begin(&self.redb, Durability::Immediate)?;
        let had_history = S::prune(&transaction)?;
        self.commit(transaction)?;
        if had_history == Some(true) {
            self.redb.compact()?;
        }
        match self.image.failure.get() {
            Some(error) => Err(redb::Error::Io(error)),
            None => Ok(had_history.is_some()),
        }
    }

    /// A commit that was to be durable failed, or one that could not.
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
        let written = begin(&self.redb, Durability::Immediate).and_then(|mut transaction| {
            // The frequent commits save a sync: see `file::mark_primary_valid`.
            transaction.set_two_phase_commit(false);
            S::apply(&transaction, write)?;
            Ok(transaction)
        });
        let written = written.map_err(|source| self.not_written(source))?;
        self.last = Some(Last(written));
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Error> {
        self.refuse_if_stopped()?;
        if self.unsynced {
            let synced = match self.last.take() {
                Some(Last(last)) => self.commit(last),
                None => self.transact(Durability::Immediate, |_| Ok(())),
            };
            synced.map_err(|error| self.stop(&error))?;
            self.unsynced = false;
        }
        Ok(())
    }

    fn prune(&mut self) -> Result<bool, Error> {
        self.sync()?;
        self.opened = None;
        self.prune_and_compact().map_err(|error| self.stop(&error))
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

/// The kind of file that holds such an image.
#[derive(Debug)]
struct Image<S> {
    schema: PhantomData<fn() -> S>,
    /// Whether only what a replica cannot do without is read.
    is_working: bool,
    failure: Failure,
}

impl<S> Image<S> {
    fn whole() -> Self {
        Self {
            schema: PhantomData,
            is_working: false,
            failure: Failure::default(),
        }
    }

    fn working() -> Self {
        Self {
            is_working: true,
            ..Self::whole()
        }
    }
}

impl<S: Schema> Kind for Image<S> {
    type Opened = S::Disk;

    fn format(&self) -> String {
        S::format()
    }

    fn cache(&self) -> usize {
        CACHE_BYTES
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
}
