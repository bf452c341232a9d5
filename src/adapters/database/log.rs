//! The write-ahead log of a [`Database`]: appends, folds on a background thread, and recovery (CTR-34, CTR-35).
//!
//! A file has a log from the first append until a graceful close or the next open. Meanwhile its format name has a
//! suffix, so that earlier releases, which would overlook the records, refuse it.

use std::io;
use std::thread::JoinHandle;

use concord_wal::{Checkpoint, Host, Note, Recovered};
use redb::{Durability, ReadTransaction, WriteTransaction};

use super::file::{Kind, begin, commit};
use super::logged_file::LoggedFile;
use super::schema::{Flaw, META, Schema, note_log, note_no_log};
use super::{Database, deferred::Failure};
use crate::error::Error;
use crate::integrity::Damage;
use crate::threads::spawn;

/// The key of the record in [`META`] that holds the log's [`Checkpoint`], as two big-endian numbers.
pub(super) const CHECKPOINT: &str = "log";

/// The key of an empty record in [`META`], by which the storage formats up to 6 said that the log may have data that no
/// peer has.
pub(super) const HAS_LOCAL: &str = "log has local data";

/// Applies the records of a log to the tables.
pub(crate) type Apply = Box<dyn FnOnce(&WriteTransaction) -> Result<(), redb::Error> + Send>;

/// The log of an open database.
#[derive(Debug)]
pub(super) struct Log {
    file: LoggedFile,
    /// The thread of the fold in progress.
    fold: Option<JoinHandle<Result<(), redb::Error>>>,
}

impl Log {
    pub(super) fn new(file: LoggedFile) -> Self {
        Self { file, fold: None }
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        // The thread keeps the file open. If its fold fails, the next open repeats it.
        drop(self.fold.take().map(JoinHandle::join));
    }
}

/// The steps of a [`Host`] on a file.
struct Steps<'a, E> {
    file: &'a LoggedFile,
    failure: &'a Failure,
    /// Returns the transaction for a note. For a fold, it has the entries already.
    begin: &'a mut dyn FnMut(Note) -> Result<WriteTransaction, E>,
}

impl<E: From<redb::Error>> Host for Steps<'_, E> {
    type Error = E;

    fn has_log(&self) -> bool {
        self.file.has_log()
    }

    fn new_log_id(&mut self) -> Result<u64, E> {
        let failed = |error: getrandom::Error| io::Error::other(error.to_string());
        Ok(getrandom::u64().map_err(failed).map_err(redb::Error::Io)?)
    }

    fn commit(&mut self, note: Note) -> Result<(), E> {
        let transaction = (self.begin)(note)?;
        write_note(&transaction, note)?;
        Ok(commit(transaction, self.failure)?)
    }

    fn create_area(&mut self, id: u64) -> Result<(), E> {
        Ok(self.file.create_log(id).map_err(redb::Error::Io)?)
    }

    fn free_records(&mut self) {
        self.file.end_fold();
    }

    fn remove_area(&mut self) -> Result<(), E> {
        Ok(self.file.remove_log().map_err(redb::Error::Io)?)
    }
}

impl<S: Schema> Database<S> {
    /// Appends a record for [`Schema::replay`], and returns once it is durable.
    pub(crate) fn append(&mut self, payload: &[u8]) -> Result<(), Error> {
        self.change_log(&|file| file.append(payload))
    }

    /// Appends a record that a power failure can lose until the [log is synced](Self::unsynced_log).
    pub(crate) fn append_unsynced(&mut self, payload: &[u8]) -> Result<(), Error> {
        self.change_log(&|file| file.append_unsynced(payload))
    }

    fn change_log(&mut self, change: &dyn Fn(&LoggedFile) -> io::Result<()>) -> Result<(), Error> {
        self.refuse_if_stopped()?;
        self.opened = None;
        let prepared = self.on_host(&|host| host.prepare_append());
        let changed = prepared.and_then(|()| {
            let failure = &self.image.failure;
            failure.check()?;
            Ok(change(&self.log.file).inspect_err(|error| failure.set(error))?)
        });
        changed.map_err(|error| self.stop(&error))
    }

    /// Returns the file if its log has unsynced records. [Sync](LoggedFile::sync_log) it, which needs no access to the
    /// database, and pass a failure to [`Self::fail_log`].
    pub(crate) fn unsynced_log(&self) -> Option<LoggedFile> {
        self.log.file.unsynced().map(|_| self.log.file.clone())
    }

    /// Stops the database after a failed sync of its log.
    pub(crate) fn fail_log(&mut self, error: io::Error) -> Error {
        self.image.failure.set(&error);
        self.stop(&error.into())
    }

    /// Runs steps that fold nothing.
    fn on_host(
        &mut self,
        run: &dyn Fn(&mut Steps<'_, redb::Error>) -> Result<(), redb::Error>,
    ) -> Result<(), redb::Error> {
        let mut steps = Steps {
            file: &self.log.file,
            failure: &self.image.failure,
            begin: &mut |_| begin(&self.redb, Durability::Immediate),
        };
        run(&mut steps)
    }

    /// Returns the size of the records that were appended since the last checkpoint began.
    pub(crate) fn unfolded_bytes(&self) -> u64 {
        self.log.file.unfolded_bytes()
    }

    /// Begins a checkpoint of all records so far, or extends the one that has begun. Returns it for
    /// [`Self::begin_fold`], or `None` if the file has no log. No fold may be in progress.
    pub(crate) fn begin_checkpoint(&self) -> Option<Checkpoint> {
        self.log.file.begin_fold()
    }

    /// Runs `apply` in the background, and ends `checkpoint` in the same transaction. Together with earlier folds, `apply`
    /// must write all its records. Without a checkpoint, the log keeps its records, so a recovery must be able to apply
    /// them again.
    ///
    /// The previous fold must have [ended](Self::end_fold). Until this one has, reads may lack its writes, and other
    /// transactions wait.
    pub(crate) fn begin_fold(
        &mut self,
        apply: Apply,
        checkpoint: Option<Checkpoint>,
    ) -> Result<(), Error> {
        self.refuse_if_stopped()?;
        let file = self.log.file.clone();
        let failure = self.image.failure.clone();
        // The transaction begins on this thread, so that every later one is ordered after the fold.
        let spawned = begin(&self.redb, Durability::Immediate).and_then(|transaction| {
            Ok(spawn("fold", move || {
                apply(&transaction)?;
                let mut transaction = Some(transaction);
                let mut steps = Steps {
                    file: &file,
                    failure: &failure,
                    begin: &mut |_| Ok(transaction.take().expect("a fold commits once")),
                };
                steps.fold(checkpoint)
            })?)
        });
        self.log.fold = Some(spawned.map_err(|error| self.stop(&error))?);
        Ok(())
    }

    /// Returns whether no fold is in progress, after waiting for it if `waits` is set.
    pub(crate) fn end_fold(&mut self, waits: bool) -> Result<bool, Error> {
        if let Some(thread) = self.log.fold.take_if(|fold| waits || fold.is_finished()) {
            let panicked = |_| Err(io::Error::other("the fold of the log panicked").into());
            let folded = thread.join().unwrap_or_else(panicked);
            folded.map_err(|error| self.stop(&error))?;
        }
        Ok(self.log.fold.is_none())
    }

    /// Removes the log from the file. All its records must be folded.
    pub(crate) fn remove_log(&mut self) -> Result<(), Error> {
        self.refuse_if_stopped()?;
        if self.log.file.has_log() {
            let removed = self.on_host(&|host| host.remove_folded_log());
            removed.map_err(|error| self.stop(&error))?;
        }
        Ok(())
    }
}

/// Folds the records that a crash left, and removes the log.
pub(super) fn fold_recovered<K: Kind>(
    redb: &redb::Database,
    file: &LoggedFile,
    recovered: &Recovered,
    kind: &K,
) -> Result<(), Flaw> {
    let mut steps = Steps {
        file,
        failure: &kind.failure().unwrap_or_default(),
        begin: &mut |note| {
            let transaction = begin(redb, Durability::Immediate)?;
            if let Note::Folded(_) = note {
                kind.replay(&transaction, &mut recovered.unfolded())?;
            }
            Ok(transaction)
        },
    };
    steps.fold_recovered(recovered)
}

fn write_note(to: &WriteTransaction, note: Note) -> Result<(), redb::Error> {
    match note {
        Note::Created(checkpoint) => {
            note_log(to)?;
            write_checkpoint(to, checkpoint)
        }
        Note::Folded(Some(checkpoint)) => write_checkpoint(to, checkpoint),
        Note::Folded(None) => Ok(()),
        Note::Removed => {
            let mut meta = to.open_table(META)?;
            meta.remove(CHECKPOINT)?;
            meta.remove(HAS_LOCAL)?;
            drop(meta);
            note_no_log(to)
        }
    }
}

fn write_checkpoint(to: &WriteTransaction, checkpoint: Checkpoint) -> Result<(), redb::Error> {
    let numbers = [checkpoint.id, checkpoint.folded].map(u64::to_be_bytes);
    to.open_table(META)?
        .insert(CHECKPOINT, numbers.as_flattened())?;
    Ok(())
}

pub(super) fn read_checkpoint(from: &ReadTransaction) -> Result<Option<Checkpoint>, Flaw> {
    let record = from.open_table(META)?.get_owned(CHECKPOINT)?;
    let invalid = || Flaw::Record(format!("record {CHECKPOINT} of table meta is invalid"));
    record
        .map(|record| decode_checkpoint(record.value()).ok_or_else(invalid))
        .transpose()
}

pub(super) fn decode_checkpoint(bytes: &[u8]) -> Option<Checkpoint> {
    let (&[id, folded], []) = bytes.as_chunks() else {
        return None;
    };
    Some(Checkpoint {
        id: u64::from_be_bytes(id),
        folded: u64::from_be_bytes(folded),
    })
}

/// Describes the damage to a log, if any.
pub(super) fn damage(name: &str, recovered: &Recovered) -> Option<Damage> {
    let (cause, records) = match recovered.lost() {
        0 => ("the position of the log is lost", "no records".to_owned()),
        lost => (
            "missing records or checksum mismatch in the log",
            format!("{lost} of the latest commits"),
        ),
    };
    recovered.damage().map(|bytes| Damage {
        file: name.to_owned(),
        bytes,
        cause: cause.to_owned(),
        records,
    })
}

/// Describes the incomplete last record or the lost unsynced records, if any.
pub(super) fn torn_record(name: &str, recovered: &Recovered) -> Option<Damage> {
    let (cause, records) = match recovered.discarded() {
        0 => (
            "checksum mismatch in the last record of the log",
            "the records of that commit".to_owned(),
        ),
        lost => (
            "missing or damaged unsynced records at the end of the log, as after a power failure",
            format!("{lost} or more of the latest commits"),
        ),
    };
    recovered.torn().map(|bytes| Damage {
        file: name.to_owned(),
        bytes,
        cause: cause.to_owned(),
        records,
    })
}
