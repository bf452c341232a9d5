//! Opens database files. A file is created atomically, and verified before it is modified.

use std::any::Any;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Read};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use concord_wal::Recovered;
use redb::backends::FileBackend;
use redb::{Durability, ReadTransaction, ReadableDatabase, StorageBackend, WriteTransaction};
use tempfile::{NamedTempFile, TempPath};

use super::deferred::{DeferredWrites, Failure};
use super::log;
use super::logged_file::LoggedFile;
use super::monitor::Monitor;
use super::pages::{Header, MAGIC, SLOTS, VERSION};
use super::rewrite::rewrite_unsynced;
use super::salvage::Salvage;
use super::schema::{Flaw, is_format, read_format, write_format};
use crate::error::Error;
use crate::integrity::{Damage, is_media_error};

/// An open, verified database.
pub(crate) struct Opened<T> {
    pub(crate) redb: redb::Database,
    /// The result of [`Kind::read`].
    pub(crate) data: T,
    pub(crate) monitor: Monitor,
    pub(crate) file: LoggedFile,
    /// Whether the torn tail, if any, is a commit of redb rather than a record of the log.
    pub(crate) has_torn_commit: bool,
}

/// A database's storage, and the file behind it if there is one.
type Storage = (Box<dyn StorageBackend>, Option<File>);

/// A verified database that has not yet written to its storage.
struct Checked<T> {
    opened: Opened<T>,
    held: DeferredWrites<LoggedFile>,
    /// The log that a crash left.
    recovered: Option<Recovered>,
}

/// The format and initial contents of a kind of database file.
pub(crate) trait Kind {
    /// The data that is loaded while the file is verified.
    type Opened;

    /// Returns the name and version of the file format. Files of other formats are rejected.
    fn format(&self) -> String;

    /// Returns the size of redb's page cache, in bytes.
    fn cache(&self) -> usize;

    /// Creates the empty tables of a new database.
    fn make(&self, to: &WriteTransaction) -> Result<(), redb::Error>;

    /// Returns a slot for storage failures, which the caller must check after each commit. With a slot, the database
    /// continues in memory after a failure; with `None`, it stops.
    fn failure(&self) -> Option<Failure> {
        None
    }

    /// Loads and validates the data that is needed on opening.
    fn read(&self, from: &ReadTransaction) -> Result<Self::Opened, Flaw>;

    /// Applies the log records that a crash left: see [`Schema::replay`](super::schema::Schema::replay).
    fn replay(&self, _: &WriteTransaction, _: &mut dyn Iterator<Item = &[u8]>) -> Result<(), Flaw> {
        Err(Flaw::unexpected_log())
    }
}

/// Opens or creates the database in this file. A rejected file is left unchanged.
///
/// Creation is atomic: at worst, a crash leaves a temporary file `.concord-*` in the same directory. An empty file is
/// therefore a database that lost its content, not a new one.
pub(crate) fn open<K: Kind>(path: &Path, kind: &K) -> Result<Opened<K::Opened>, Error> {
    let name = path.display().to_string();
    let opened = match fs::metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => create(path, name, kind),
        Err(source) => Err(io_error(name, "found", source)),
        Ok(metadata) if !metadata.is_file() => Err(not_a_database(name, "no file", kind)),
        Ok(_) => open_file(path, name, kind).map_err(|error| located(error, path)),
    }?;
    let set = opened.file.set_path(path);
    set.map_err(|source| io_error(path.display().to_string(), "found", source))?;
    Ok(opened)
}

/// Replaces redb's description of damage, which says neither where it is nor what it affects.
fn located(mut error: Error, path: &Path) -> Error {
    if let Error::Damaged { found, .. } = &mut error
        && let Ok(salvage) = Salvage::open_shared(path)
        && let [first, others @ ..] = &*salvage.survey().1
    {
        *found = first.detail();
        if !others.is_empty() {
            *found += &format!("; further damaged parts: {}", others.len());
        }
    }
    error
}

/// Opens the database in `storage`, or creates one if `storage` is empty. `name` appears in errors.
pub(crate) fn with_backend<K: Kind>(
    name: &str,
    storage: impl StorageBackend,
    kind: &K,
) -> Result<Opened<K::Opened>, Error> {
    let opened = unpanicked(|| start(name, (Box::new(storage), None), kind, true));
    opened.unwrap_or_else(|found| Err(damaged(name, found, kind)))
}

/// Opens the database in `storage` without ever writing to it. Writes stay in memory.
pub(crate) fn inspect<K: Kind>(
    name: &str,
    storage: impl StorageBackend,
    kind: &K,
) -> Result<Opened<K::Opened>, Error> {
    let storage: Storage = (Box::new(storage), None);
    let opened = unpanicked(|| Ok(check(name, storage, kind, false)?.opened));
    opened.unwrap_or_else(|found| Err(damaged(name, found, kind)))
}

/// Begins a write transaction with two-phase commit and the given durability.
pub(crate) fn begin(
    redb: &redb::Database,
    durability: Durability,
) -> Result<WriteTransaction, redb::Error> {
    let mut transaction = redb.begin_write()?;
    transaction.set_durability(durability)?;
    // With a one-phase commit, redb treats a damaged page of the newest commit as a torn write, and silently falls back
    // to the previous commit. With two phases it reports the damage, at the cost of a second flush.
    transaction.set_two_phase_commit(true);
    Ok(transaction)
}

/// Commits a transaction, and fails if it reached only memory: see [`Kind::failure`].
pub(super) fn commit(transaction: WriteTransaction, failure: &Failure) -> Result<(), redb::Error> {
    transaction.commit()?;
    Ok(failure.check()?)
}

/// Runs [`Kind::read`] in a new read transaction.
pub(crate) fn read<K: Kind>(
    name: &str,
    redb: &redb::Database,
    kind: &K,
) -> Result<K::Opened, Error> {
    read_by(name, redb, kind, |from| kind.read(from))
}

/// Runs `read` in a new read transaction, and adds the file's name to errors.
fn read_by<K: Kind, T>(
    name: &str,
    redb: &redb::Database,
    kind: &K,
    read: impl FnOnce(&ReadTransaction) -> Result<T, Flaw>,
) -> Result<T, Error> {
    let transaction = redb.begin_read();
    let transaction = transaction.map_err(|error| refused(name, error.into(), kind))?;
    read(&transaction).map_err(|flaw| flawed(name, flaw, kind))
}

pub(super) fn flawed<K: Kind>(name: &str, flaw: Flaw, kind: &K) -> Error {
    match flaw {
        Flaw::Database(error) => refused(name, error, kind),
        Flaw::Record(found) => damaged(name, found, kind),
    }
}

/// Syncs a directory, so that the name of a new file in it is durable.
#[cfg(unix)]
pub(crate) fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

/// Does nothing: directories cannot be synced on this platform.
#[cfg(not(unix))]
pub(crate) fn sync_folder(_: &Path) -> io::Result<()> {
    Ok(())
}

fn open_file<K: Kind>(path: &Path, name: String, kind: &K) -> Result<Opened<K::Opened>, Error> {
    let opened = File::options().read(true).write(true).open(path);
    let mut file = opened.map_err(|source| io_error(name.clone(), "opened", source))?;
    let mut start_of_file = Vec::new();
    let read = (&mut file)
        .take(MAGIC.len() as u64)
        .read_to_end(&mut start_of_file);
    read.map_err(|source| refused(&name, source.into(), kind))?;
    if start_of_file != MAGIC {
        let found = match start_of_file.as_slice() {
            [] => "an empty file",
            _ => "another kind of file",
        };
        return Err(not_a_database(name, found, kind));
    }
    let storage = file_storage(file).map_err(|error| refused(&name, error, kind))?;
    let opened = unpanicked(|| start(&name, storage, kind, false));
    let opened = opened.unwrap_or_else(|found| Err(damaged(&name, found, kind)))?;
    sync_name_again(path).map_err(|source| io_error(name, "synced", source))?;
    Ok(opened)
}

/// Makes the name of an existing file durable, even if the process that created or rebuilt the file failed to.
fn sync_name_again(path: &Path) -> io::Result<()> {
    // After a failed sync, the system may count a directory as written until it changes again. A store must also open
    // in a directory that is full or not ours, so the change may fail.
    drop(fs::canonicalize(path).and_then(|path| temporary_file(folder_of(&path))));
    sync_name(path)
}

/// Makes the name of an existing file durable.
pub(crate) fn sync_name(path: &Path) -> io::Result<()> {
    use ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem, Unsupported};

    let synced = fs::canonicalize(path).and_then(|path| sync_folder(folder_of(&path)));
    match synced {
        // A store may have been copied to a directory that can never be synced.
        Err(error)
            if matches!(
                error.kind(),
                PermissionDenied | InvalidInput | Unsupported | ReadOnlyFilesystem
            ) =>
        {
            Ok(())
        }
        synced => synced,
    }
}

/// Creates a directory and its missing parents, and makes their names durable.
pub(crate) fn create_folder(path: &Path, builder: &mut DirBuilder) -> io::Result<()> {
    // The parent of a single name is empty, and stands for the current directory.
    let folder = Path::new(".").join(path);
    if !folder.is_dir() {
        if let Some(parent) = path.parent() {
            create_folder(parent, builder)?;
        }
        // A recursive builder accepts a directory that another process has just created.
        builder.recursive(true).create(&folder)?;
    } else if fs::read_dir(&folder).is_ok_and(|mut names| names.next().is_none()) {
        // An earlier process may have created the directory, and then failed to sync its name.
        return sync_name_again(&folder);
    }
    sync_name(&folder)
}

/// Creates a private file `.concord-*`, which is removed when it is dropped.
fn temporary_file(folder: &Path) -> io::Result<NamedTempFile> {
    tempfile::Builder::new()
        .prefix(".concord-")
        .tempfile_in(folder)
}

/// Creates the database under a temporary name and renames it, unless another process created the file first.
fn create<K: Kind>(path: &Path, name: String, kind: &K) -> Result<Opened<K::Opened>, Error> {
    let failed = |source| io_error(name.clone(), "made", source);
    let temporary = temporary_file(folder_of(path)).map_err(failed)?;
    let (made, temporary) = create_in(temporary, &name, kind)?;
    match TempPath::persist_noclobber(temporary, path) {
        Ok(()) => {
            sync_folder(folder_of(path)).map_err(failed)?;
            Ok(made)
        }
        Err(error) if error.error.kind() == ErrorKind::AlreadyExists => {
            drop(made);
            open_file(path, name, kind)
        }
        Err(error) => Err(failed(error.error)),
    }
}

/// Creates an empty database in a temporary file.
pub(super) fn create_in<K: Kind>(
    temporary: NamedTempFile,
    name: &str,
    kind: &K,
) -> Result<(Opened<K::Opened>, TempPath), Error> {
    let (file, temporary) = temporary.into_parts();
    let storage = file_storage(file).map_err(|error| refused(name, error, kind))?;
    Ok((start(name, storage, kind, true)?, temporary))
}

fn file_storage(file: File) -> Result<Storage, redb::Error> {
    let handle = file.try_clone()?;
    Ok((Box::new(FileBackend::new(file)), Some(handle)))
}

pub(super) fn folder_of(path: &Path) -> &Path {
    match path.parent() {
        Some(folder) if folder != Path::new("") => folder,
        _ => Path::new("."),
    }
}

/// Opens the database in `storage`, deferring all writes until its content has been verified. Then folds its log.
fn start<K: Kind>(
    name: &str,
    storage: Storage,
    kind: &K,
    create: bool,
) -> Result<Opened<K::Opened>, Error> {
    let Checked {
        mut opened,
        held,
        recovered,
    } = check(name, storage, kind, create)?;
    // These writes repeat stored bytes, or are those that redb makes on every open, so they can safely be interrupted.
    let adopted = opened.file.adopt_log();
    let rewritten = adopted.and_then(|()| rewrite_unsynced(&opened.file, &held));
    let released = rewritten.and_then(|()| held.release());
    released.map_err(|source| io_error(name.to_owned(), "marked as open", source))?;
    if let Some(recovered) = recovered {
        let folded = log::fold_recovered(&opened.redb, &opened.file, &recovered, kind);
        folded.map_err(|flaw| match flaw {
            Flaw::Database(redb::Error::Io(source)) => {
                io_error(name.to_owned(), "recovered from its log", source)
            }
            flaw => flawed(name, flaw, kind),
        })?;
        opened.data = read(name, &opened.redb, kind)?;
    }
    Ok(opened)
}

/// Opens and verifies the database in `storage`, which then still defers all writes.
fn check<K: Kind>(
    name: &str,
    (storage, handle): Storage,
    kind: &K,
    create: bool,
) -> Result<Checked<K::Opened>, Error> {
    let lift = |error: redb::Error| refused(name, error, kind);
    let monitor = Monitor::new(name);
    let file = LoggedFile::open(storage, handle).map_err(|error| lift(error.into()))?;
    let held = DeferredWrites::new(file.clone(), kind.failure(), monitor.clone());
    let held = held.map_err(|error| lift(error.into()))?;
    let mut builder = redb::Builder::new();
    builder.set_cache_size(kind.cache());
    builder.set_check_integrity_on_open(true);
    let opened = builder.create_with_backend(held.clone());
    // Another process may have closed the file just before redb locked it.
    if file.is_outdated().map_err(|error| lift(error.into()))? {
        return Err(lift(redb::Error::DatabaseAlreadyOpen));
    }
    // redb reports a later format as damage, which a repair would then destroy.
    if let Some(version) = held.stored_header().and_then(Header::unknown_version) {
        return Err(unknown_version(name, version));
    }
    let redb = opened.map_err(|error| lift(error.into()))?;
    let torn_commit = torn_tail(name, &held).map_err(|error| lift(error.into()))?;
    let has_torn_commit = torn_commit.is_some();
    monitor.mark_open();
    monitor.note_torn_tail(torn_commit);
    let expected = kind.format();
    match format_of(&redb).map_err(lift)? {
        Some(found) if is_format(&found, &expected) => {}
        None if create => make(&redb, kind).map_err(lift)?,
        other => {
            let found = match other {
                Some(found) => format!("\"{}\"", found.escape_debug()),
                None => String::from("no format"),
            };
            let file = name.to_owned();
            return Err(Error::OtherFormat {
                file,
                found,
                expected,
            });
        }
    }
    let checkpoint = read_by(name, &redb, kind, log::read_checkpoint)?;
    let recovered = file.recover(checkpoint);
    let recovered = recovered.map_err(|error| lift(error.into()))?;
    if let Some(recovered) = &recovered {
        if let Some(damage) = log::damage(name, recovered) {
            return Err(damaged(name, damage.detail(), kind));
        }
        monitor.note_torn_tail(log::torn_record(name, recovered));
    }
    let opened = Opened {
        data: read(name, &redb, kind)?,
        redb,
        monitor,
        file,
        has_torn_commit,
    };
    Ok(Checked {
        opened,
        held,
        recovered,
    })
}

/// Returns the newest commit of the stored file if redb has discarded it as incomplete.
fn torn_tail(name: &str, held: &DeferredWrites<impl StorageBackend>) -> io::Result<Option<Damage>> {
    let Some(stored) = held.stored_header() else {
        return Ok(None);
    };
    let current = held.current_header()?;
    let primary = stored.primary_slot();
    let slot = match (
        stored.commit(primary).and(stored.newest()),
        current.newest(),
    ) {
        (Some(newest), Some(kept)) if newest.tables == kept.tables => return Ok(None),
        (Some(newest), _) => newest.slot,
        (None, _) => primary,
    };
    Ok(Some(Damage {
        file: name.to_owned(),
        bytes: SLOTS[slot].start as u64..SLOTS[slot].end as u64,
        cause: "checksum mismatch in a commit that was not marked as complete".to_owned(),
        records: "the records of that commit".to_owned(),
    }))
}

/// Creates the tables of a new database.
fn make<K: Kind>(redb: &redb::Database, kind: &K) -> Result<(), redb::Error> {
    let transaction = begin(redb, Durability::Immediate)?;
    write_format(&transaction, &kind.format())?;
    kind.make(&transaction)?;
    Ok(transaction.commit()?)
}

/// Returns the format of the database, or `None` if it has no tables.
fn format_of(redb: &redb::Database) -> Result<Option<String>, redb::Error> {
    let transaction = redb.begin_read()?;
    match read_format(&transaction)? {
        Some(format) => Ok(Some(format)),
        None if transaction.list_tables()?.next().is_none() => Ok(None),
        None => Ok(Some(String::from("tables of another program"))),
    }
}

/// Runs `open`, and returns the message if it panics. In debug builds, redb panics on some damaged files instead of
/// returning an error.
fn unpanicked<T>(open: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(open)).map_err(|panic: Box<dyn Any + Send>| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
        text.unwrap_or("redb panicked").to_owned()
    })
}

fn refused<K: Kind>(name: &str, error: redb::Error, kind: &K) -> Error {
    let file = name.to_owned();
    match error {
        redb::Error::DatabaseAlreadyOpen | redb::Error::LockProtocolMismatch => {
            Error::InUse { file }
        }
        // The first reads precede our own lock, and on Windows another process's lock makes them fail.
        redb::Error::Io(source) if is_lock_violation(&source) => Error::InUse { file },
        redb::Error::UpgradeRequired(version) => unknown_version(name, version),
        redb::Error::Io(source)
            if source.kind() == ErrorKind::InvalidData || is_media_error(&source) =>
        {
            damaged(name, source.to_string(), kind)
        }
        redb::Error::Io(source) => io_error(file, "read", source),
        other => damaged(name, other.to_string(), kind),
    }
}

fn is_lock_violation(error: &io::Error) -> bool {
    const ERROR_LOCK_VIOLATION: i32 = 33;
    cfg!(windows) && error.raw_os_error() == Some(ERROR_LOCK_VIOLATION)
}

/// Returns the error that refuses a file with another version of redb's format.
pub(super) fn unknown_version(name: &str, version: u8) -> Error {
    Error::OtherFormat {
        file: name.to_owned(),
        found: format!("redb file format {version}"),
        expected: format!("redb file format {VERSION}"),
    }
}

pub(super) fn damaged<K: Kind>(name: &str, found: String, kind: &K) -> Error {
    Error::Damaged {
        file: name.to_owned(),
        found,
        expected: kind.format(),
    }
}

fn not_a_database<K: Kind>(file: String, found: &str, kind: &K) -> Error {
    Error::NotADatabase {
        file,
        found: found.to_owned(),
        expected: kind.format(),
    }
}

fn io_error(file: String, task: &'static str, source: io::Error) -> Error {
    Error::Io { file, task, source }
}
