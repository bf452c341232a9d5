//! The store of a shared counter's process: its database, and the threads that wait for it.

use std::cell::OnceCell;
use std::sync::{Arc, OnceLock};
use std::thread;

use concord_counter::Generation;
use concord_counter::process::{self, Append, Fold};
use concord_counter::transfer::{Action, Config, Record, Table, Ticket, Visitor};
use concord_counter::wal::Checkpoint;

use super::commit::CommitError;
use super::failure::{Applied, CallError};
use super::memory::Memory;
use super::signals::{SLICE_PAUSE, Signals};
use super::tables::{CounterDatabase, Snapshot, write_versions};
use super::{repair, ticket};
use crate::database::runs::Filters;
use crate::database::schema::Flaw;
use crate::error::Error;

/// A database as a process uses it.
pub(super) struct FileStore {
    /// The stored entries as of the last fold, if a scan has opened them. It must be dropped before `disk`.
    snapshot: OnceCell<Snapshot>,
    filters: Arc<Filters>,
    pub(super) disk: CounterDatabase,
    pub(super) signals: Arc<Signals>,
    /// The first failed write, even if it was not part of a commit.
    pub(super) failed_write: Arc<OnceLock<CommitError>>,
}

impl FileStore {
    pub(super) fn new(disk: CounterDatabase, config: &Config, memory: Memory) -> Self {
        let (writer, seed) = (config.writer(), config.hash_seed as u64);
        let filters = Filters::new(memory.filters(), counter_prefix, writer.as_bytes(), seed)
            .with_subgroups(Action::lookup_prefix);
        Self {
            snapshot: OnceCell::new(),
            filters: Arc::new(filters),
            disk,
            signals: Arc::default(),
            failed_write: Arc::default(),
        }
    }

    fn read_snapshot(
        &self,
        read: &mut dyn FnMut(&Snapshot) -> Result<(), Flaw>,
    ) -> Result<(), Error> {
        match self.snapshot.get() {
            Some(snapshot) => self.disk.read_opened(|| read(snapshot)),
            None => self.disk.read(|from| {
                let opened = Snapshot::open(from)?;
                read(self.snapshot.get_or_init(|| opened))
            }),
        }
    }

    fn end_fold(&mut self, waits: bool) -> Result<bool, Error> {
        let has_ended = self.disk.end_fold(waits)?;
        if has_ended {
            self.snapshot.take();
        }
        Ok(has_ended)
    }
}

impl process::Store for FileStore {
    fn append(&mut self, record: Record, mode: Append) -> Result<(), Error> {
        match mode {
            Append::Unsynced => self.disk.append_unsynced(record.bytes()),
            Append::Synced => self.disk.append(record.bytes()),
        }
    }

    fn is_synced(&self) -> bool {
        self.disk.unsynced_log().is_none()
    }

    fn sync_log(&mut self) -> Result<(), Error> {
        match self.disk.unsynced_log() {
            Some(log) => log.sync_log().map_err(|error| self.disk.fail_log(error)),
            None => Ok(()),
        }
    }

    fn unfolded_bytes(&self) -> u64 {
        self.disk.unfolded_bytes()
    }

    fn begin_checkpoint(&mut self) -> Result<Option<Checkpoint>, Error> {
        Ok(self.disk.begin_checkpoint())
    }

    fn begin_fold(&mut self, work: Fold) -> Result<(), Error> {
        // Opening a snapshot later would wait while the fold resizes the file.
        self.read_snapshot(&mut |_| Ok(()))?;
        let filters = Arc::clone(&self.filters);
        let Fold {
            entries,
            checkpoint,
        } = work;
        let apply = move |to: &_| write_versions(to, entries.iter_from(""), Some(&filters));
        self.disk.begin_fold(Box::new(apply), checkpoint)
    }

    fn poll_fold(&mut self) -> Result<bool, Error> {
        self.end_fold(false)
    }

    fn await_fold(&mut self) -> Result<(), Error> {
        self.end_fold(true).map(drop)
    }

    fn remove_log(&mut self) -> Result<(), Error> {
        self.snapshot.take();
        self.disk.remove_log()
    }

    fn forget_lost(&mut self) -> Result<(), Error> {
        repair::forget_lost(&mut self.disk)
    }

    fn issue_ticket(&mut self, generation: Generation) -> Result<Option<Ticket>, Error> {
        ticket::issue(&mut self.disk, generation)
    }

    fn revoke_ticket(&mut self, issued: Ticket) -> bool {
        ticket::revoke(issued)
    }

    /// Reads every sorted run to create its filter.
    fn expect_lookups(&self) -> Result<(), Error> {
        self.read_snapshot(&mut |snapshot| snapshot.fill(&self.filters))
    }

    fn pause(&mut self) {
        thread::sleep(SLICE_PAUSE);
    }

    fn note_change(&self) {
        self.signals.traffic.note_change();
    }

    fn wake(&self) {
        self.signals.changed.notify_all();
    }

    fn note_failure(&self, applied: Applied, error: &Error) {
        let (file, cause) = match error {
            Error::InDoubt { file, cause } => (file.clone(), cause.clone()),
            Error::Write { file, source } => (file.clone(), source.to_string()),
            _ => return,
        };
        let source = Error::InDoubt { file, cause };
        self.failed_write
            .get_or_init(|| CommitError::failed(CallError::Database { applied, source }));
    }
}

impl Table for FileStore {
    type Error = Error;

    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Result<(), Error> {
        self.read_snapshot(&mut |snapshot| snapshot.scan(first, None, visit))
    }

    fn scan_counter(&self, prefix: &str, visit: &mut Visitor<'_>) -> Result<(), Error> {
        self.read_snapshot(&mut |snapshot| snapshot.scan(prefix, Some(&self.filters), visit))
    }
}

/// Returns a store key without its node and generation. It must agree with the core's `prefix_of`, which takes text:
/// validating each key of a fold as UTF-8 would cost more than this search.
fn counter_prefix(key: &[u8]) -> &[u8] {
    let mut slashes = memchr::memrchr_iter(b'/', key);
    slashes.nth(1).map_or(key, |slash| &key[..=slash])
}
