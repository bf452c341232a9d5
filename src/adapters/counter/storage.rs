//! The store of a shared counter's process: its database, its network, and the threads that wait for it.

use std::cell::OnceCell;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, OnceLock};
use std::thread;

use concord_systems::counter::Generation;
use concord_systems::counter::process::{self, Action, Fold};
use concord_systems::counter::transfer::{
    BlockHash, Config, Record, Table, Ticket, Version, Visitor,
};
use concord_systems::counter::wal::Checkpoint;
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{Disk, SortedMap, Write};

use super::archive::{Archive, Store};
use super::commit::CommitError;
use super::failure::{Applied, CallError};
use super::memory::Memory;
use super::network::{Address, Ids, Network, Offline};
use super::signals::{SLICE_PAUSE, Signals};
use super::{fold, repair, ticket};
use crate::database::runs::Filters;
use crate::database::schema::Flaw;
use crate::error::Error;
use crate::merkle::codec::sha256;
use crate::merkle::{MerkleTables, Snapshot};

/// A storage backend and a network, as a process uses them.
pub(super) struct Storage<B: Backend<Disk<Ids>, Write<Ids>>, N> {
    /// The stored entries as of the last fold or write, if a scan has opened them. It must be dropped before `disk`.
    snapshot: OnceCell<Snapshot>,
    filters: Arc<Filters>,
    pub(super) disk: B,
    /// The functions that load records from the disk on demand. If `None`, all entries are kept in `entries`.
    pub(super) archive: Option<Archive<B, B::Error>>,
    entries: SortedMap<Arc<str>, Version>,
    pub(super) network: N,
    /// Tells `network` of a change. The public types do not require `N: Network` for a drop, which closes the process.
    announce: fn(&mut N, Option<Address>),
    pub(super) signals: Arc<Signals>,
    /// The first failed write, even if it was not part of a commit.
    pub(super) failed_write: Arc<OnceLock<CommitError<B::Error>>>,
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Storage<B, N> {
    /// Wraps `disk`, whose loaded contents are `image`.
    pub(super) fn new(
        disk: B,
        archive: Option<Archive<B, B::Error>>,
        image: &Disk<Ids>,
        config: &Config,
        memory: Memory,
        network: N,
    ) -> Self
    where
        N: Network,
    {
        let entries = image.entries.iter().filter(|_| archive.is_none());
        let entries = entries
            .map(|(key, entry)| (Arc::clone(key), Version::of(entry)))
            .collect();
        let filters = Filters::new(memory.filters(), counter_prefix, config.writer().as_bytes());
        Self {
            snapshot: OnceCell::new(),
            filters: Arc::new(filters),
            disk,
            archive,
            entries,
            network,
            announce: |network, head| match head {
                // A failed announcement is repeated by the timer.
                Some(head) => _ = network.announce(&[head]),
                None => network.note_change(),
            },
            signals: Arc::default(),
            failed_write: Arc::default(),
        }
    }

    /// Runs `operation` if the disk is a database file. Otherwise returns the default.
    pub(super) fn on_store<T: Default>(
        &mut self,
        operation: impl FnOnce(&mut Store) -> Result<T, Error>,
    ) -> Result<T, B::Error> {
        match &self.archive {
            Some(archive) => operation((archive.store)(&mut self.disk)).map_err(archive.error),
            None => Ok(T::default()),
        }
    }

    /// Returns the database, if the disk is one.
    pub(super) fn database(&self) -> Option<&Store> {
        Some((self.archive.as_ref()?.store_ref)(&self.disk))
    }

    /// Returns a copy of an error, if it is a failed write of the database.
    fn copy_of(&self, error: &B::Error) -> Option<B::Error> {
        let archive = self.archive.as_ref()?;
        let (file, cause) = match (archive.error_ref)(error) {
            Error::InDoubt { file, cause } => (file.clone(), cause.clone()),
            Error::Write { file, source } => (file.clone(), source.to_string()),
            _ => return None,
        };
        Some((archive.error)(Error::InDoubt { file, cause }))
    }

    /// Reads the stored entries, if the disk is a database file.
    fn read_snapshot(
        &self,
        read: &mut dyn FnMut(&Snapshot) -> Result<(), Flaw>,
    ) -> Result<(), B::Error> {
        let Some(archive) = &self.archive else {
            return Ok(());
        };
        let store = (archive.store_ref)(&self.disk);
        let read = match self.snapshot.get() {
            Some(snapshot) => store.read_opened(|| read(snapshot)),
            None => store.read(|from| {
                let opened = MerkleTables::<Ids>::snapshot(from)?;
                read(self.snapshot.get_or_init(|| opened))
            }),
        };
        read.map_err(archive.error)
    }

    fn scan_filtered(
        &self,
        first: &str,
        filters: Option<&Filters>,
        visit: &mut Visitor<'_>,
    ) -> Result<(), B::Error> {
        if self.archive.is_none() {
            let Ok(()) = self.entries.scan(first, visit);
            return Ok(());
        }
        self.read_snapshot(&mut |snapshot| snapshot.scan(first, filters, visit))
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> process::Store for Storage<B, N> {
    type Address = Address;

    const HASH: BlockHash<Address> = sha256;

    fn has_log(&self) -> bool {
        self.archive.is_some()
    }

    fn append(&mut self, record: Record, has_actions: bool, syncs: bool) -> Result<(), B::Error> {
        self.on_store(|store| {
            if syncs {
                store.append(record.bytes(), has_actions)
            } else {
                store.append_unsynced(record.bytes())
            }
        })
    }

    fn is_synced(&self) -> bool {
        self.database().and_then(Store::unsynced_log).is_none()
    }

    fn sync_log(&mut self) -> Result<(), B::Error> {
        self.on_store(|store| match store.unsynced_log() {
            Some(log) => log.sync_log().map_err(|error| store.fail_log(error)),
            None => Ok(()),
        })
    }

    fn unfolded_bytes(&self) -> u64 {
        self.database().map_or(0, Store::unfolded_bytes)
    }

    fn begin_checkpoint(&mut self) -> Result<Option<Checkpoint>, B::Error> {
        Ok(self.database().and_then(Store::begin_checkpoint))
    }

    fn begin_fold(&mut self, work: Fold) -> Result<(), B::Error> {
        // Opening a snapshot later would wait while the fold resizes the file.
        self.read_snapshot(&mut |_| Ok(()))?;
        let filters = Arc::clone(&self.filters);
        let Fold {
            entries,
            actions,
            checkpoint,
        } = work;
        let apply = move |to: &_| fold::apply(to, entries.iter_from(""), &actions, Some(&filters));
        self.on_store(|store| store.begin_fold(Box::new(apply), checkpoint))
    }

    fn end_fold(&mut self, waits: bool) -> Result<bool, B::Error> {
        let has_ended = self.on_store(|store| store.end_fold(waits))?;
        if has_ended {
            self.snapshot.take();
        }
        Ok(has_ended)
    }

    fn remove_log(&mut self) -> Result<(), B::Error> {
        self.snapshot.take();
        self.on_store(Store::remove_log)
    }

    /// Ignores `actions` unless the disk is a database file.
    fn write(
        &mut self,
        writes: Vec<Write<Ids>>,
        actions: Vec<Action>,
    ) -> Result<(), (Applied, B::Error)> {
        let not_applied = |source| (Applied::No, source);
        self.snapshot.take();
        // This write may continue a merge, whose filter would then lack keys.
        self.filters.clear();
        if !actions.is_empty() {
            let apply = |to: &_| fold::apply(to, std::iter::empty(), &actions, None);
            let written = self.on_store(|store| store.write_by(apply));
            written.map_err(not_applied)?;
        }
        for write in writes.iter().filter(|_| self.archive.is_none()) {
            if let Write::Entry(key, entry) = write {
                self.entries.insert(Arc::clone(key), Version::of(entry));
            }
        }
        self.disk
            .write_last(&Write::Batch(writes))
            .map_err(not_applied)?;
        self.disk
            .sync()
            .map_err(|source| (Applied::Unknown, source))
    }

    fn prune(&mut self) -> Result<bool, B::Error> {
        self.snapshot.take();
        self.disk.prune()
    }

    fn forget_lost(&mut self) -> Result<(), B::Error> {
        self.on_store(repair::forget_lost)
    }

    fn issue_ticket(&mut self, generation: Generation) -> Result<Option<Ticket>, B::Error> {
        self.on_store(|store| ticket::issue(store, generation))
    }

    fn revoke_ticket(&mut self, issued: Ticket) -> bool {
        ticket::revoke(issued)
    }

    fn nonce(&mut self) -> u64 {
        random()
    }

    fn loads_blocks(&self) -> bool {
        self.archive.is_some()
    }

    /// Reads every sorted run to create its filter.
    fn expect_lookups(&self) -> Result<(), B::Error> {
        self.read_snapshot(&mut |snapshot| snapshot.fill(&self.filters))
    }

    fn pause(&mut self) {
        thread::sleep(SLICE_PAUSE);
    }

    fn announce(&mut self, head: Option<Address>) {
        (self.announce)(&mut self.network, head);
    }

    fn wake(&self) {
        self.signals.changed.notify_all();
    }

    fn note_failure(&self, applied: Applied, error: &B::Error) {
        if let Some(source) = self.copy_of(error) {
            let cause = || CommitError::failed(CallError::Database { applied, source });
            self.failed_write.get_or_init(cause);
        }
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Table for Storage<B, N> {
    type Error = B::Error;

    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Result<(), B::Error> {
        self.scan_filtered(first, None, visit)
    }

    fn scan_counter(&self, prefix: &str, visit: &mut Visitor<'_>) -> Result<(), B::Error> {
        self.scan_filtered(prefix, Some(&self.filters), visit)
    }
}

/// Returns a store key without its node and generation. It must agree with the core's `prefix_of`, which takes text:
/// validating each key of a fold as UTF-8 would cost more than this search.
fn counter_prefix(key: &[u8]) -> &[u8] {
    let mut slashes = key
        .iter()
        .enumerate()
        .rev()
        .filter(|(_, byte)| **byte == b'/');
    slashes.nth(1).map_or(key, |(slash, _)| &key[..=slash])
}

/// Loads the contents of `disk`, and returns the disk with them. If its block log was pruned, first rebuilds the log
/// from the entries.
pub(super) fn load_with_blocks<B: Backend<Disk<Ids>, Write<Ids>>>(
    mut disk: B,
    archive: Option<Archive<B, B::Error>>,
    generation: Generation,
) -> Result<(B, Disk<Ids>), B::Error> {
    let image = disk.load()?;
    let is_settled = image
        .blocks
        .keys()
        .all(|block| image.processed.contains(block));
    if is_settled && !image.heads.is_empty() {
        return Ok((disk, image));
    }
    let config = Config::new("", generation);
    let store = Storage::new(disk, archive, &image, &config, Memory::DEFAULT, Offline);
    let (mut storage, mut replica) = process::Storage::open(store, image, config)?;
    if !replica.is_logging() {
        storage.export(&mut replica)?;
    }
    let image = storage.store.disk.load()?;
    Ok((storage.store.disk, image))
}

/// Returns a random number. Unlike `getrandom`, this cannot fail.
pub(super) fn random() -> u64 {
    RandomState::new().hash_one(())
}
