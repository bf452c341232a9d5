//! The storage of a shared counter: it performs the replica's writes, and serves its scans of entries.
//!
//! A database file takes entries through its log, and keeps them in a memtable until they are folded. Blocks, and all
//! writes to other backends, go directly to the disk.

use std::cell::OnceCell;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use concord_systems::counter::Generation;
use concord_systems::counter::transfer::{
    Config, Entries, Memtable, Record, Replica, Sweep, Table, Version, Visitor,
};
use concord_systems::counter::wal::Checkpoint;
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{Disk, SortedMap, Write};

use super::archive::{Archive, Store};
use super::budget::Budget;
use super::failure::Applied;
use super::fold;
use super::network::{Address, Ids};
use crate::database::runs::Filters;
use crate::database::schema::Flaw;
use crate::error::Error;
use crate::merkle::codec::sha256;
use crate::merkle::{MerkleTables, Snapshot};

/// A storage backend, wrapped so that a replica can scan its entries.
pub(super) struct Storage<B: Backend<Disk<Ids>, Write<Ids>>> {
    /// The stored entries as of the last fold or write, if a scan has opened them. It must be dropped before `disk`.
    snapshot: OnceCell<Snapshot>,
    filters: Arc<Filters>,
    pub(super) disk: B,
    /// The functions that load records from the disk on demand. If `None`, all entries are kept in `entries`.
    pub(super) archive: Option<Archive<B, B::Error>>,
    entries: SortedMap<Arc<str>, Version>,
    /// The logged entries that the next fold writes.
    memtable: Memtable,
    /// The actions of users that were logged since the last checkpoint began.
    actions: Vec<Vec<u8>>,
    checkpoint: Option<PendingCheckpoint>,
    /// The entries of the fold in progress.
    folding: Option<Arc<Memtable>>,
}

/// A checkpoint that has begun, and that no fold has taken yet.
struct PendingCheckpoint {
    /// The last record that the checkpoint covers.
    log_end: Checkpoint,
    /// The progress at which the cache has published the counts of all these records.
    sweep_end: Sweep,
    /// The actions in these records. Unlike entries, they must be written exactly once.
    actions: Vec<Vec<u8>>,
}

/// A disk error, and whether the write was applied.
pub(super) type WriteError<E> = (Applied, E);

impl<B: Backend<Disk<Ids>, Write<Ids>>> Storage<B> {
    /// Opens a replica and its storage on `disk`, whose loaded contents are `image`. Prunes an incomplete block log.
    pub(super) fn open(
        disk: B,
        archive: Option<Archive<B, B::Error>>,
        image: Disk<Ids>,
        config: Config,
        budget: Budget,
    ) -> Result<(Self, Replica<Address>), B::Error> {
        let entries = image.entries.iter().filter(|_| archive.is_none());
        let entries = entries
            .map(|(key, entry)| (Arc::clone(key), Version::of(entry)))
            .collect();
        let mut storage = Self {
            snapshot: OnceCell::new(),
            filters: Arc::new(Filters::new(
                budget.filters(),
                counter_prefix,
                config.writer().as_bytes(),
            )),
            disk,
            archive,
            entries,
            memtable: Memtable::default(),
            actions: Vec::new(),
            checkpoint: None,
            folding: None,
        };
        let mut replica = Replica::open(config, image, &storage)?;
        if replica.has_stale_log() && storage.prune()? {
            replica.pruned();
        }
        Ok((storage, replica))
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

    pub(super) fn has_log(&self) -> bool {
        self.archive.is_some()
    }

    /// Appends a record with the encoded `actions`. It is durable on return if `syncs` is set, or if it has actions,
    /// which no peer could restore. Pass its entries to [`Storage::insert`] before the next checkpoint ends.
    pub(super) fn append(
        &mut self,
        mut record: Record,
        actions: Vec<Vec<u8>>,
        syncs: bool,
    ) -> Result<(), B::Error> {
        actions.iter().for_each(|action| record.push_local(action));
        self.on_store(|store| {
            if syncs || !actions.is_empty() {
                store.append(record.bytes(), !actions.is_empty())
            } else {
                store.append_unsynced(record.bytes())
            }
        })?;
        self.actions.extend(actions);
        Ok(())
    }

    /// Returns the database, if the disk is one.
    pub(super) fn store(&self) -> Option<&Store> {
        Some((self.archive.as_ref()?.store_ref)(&self.disk))
    }

    /// Returns a copy of an error, if it is a failed write of the database.
    pub(super) fn copy_of(&self, error: &B::Error) -> Option<B::Error> {
        let archive = self.archive.as_ref()?;
        let (file, cause) = match (archive.error_ref)(error) {
            Error::InDoubt { file, cause } => (file.clone(), cause.clone()),
            Error::Write { file, source } => (file.clone(), source.to_string()),
            _ => return None,
        };
        Some((archive.error)(Error::InDoubt { file, cause }))
    }

    /// Makes entries that are in the log visible to scans.
    pub(super) fn insert(&mut self, entries: Entries) {
        self.memtable.insert(entries);
    }

    /// Returns the size of the entries that the next fold writes.
    pub(super) fn memtable_bytes(&self) -> usize {
        self.memtable.bytes()
    }

    /// Returns the size of the records that were logged since the last checkpoint began.
    pub(super) fn unfolded_bytes(&self) -> u64 {
        self.store().map_or(0, Store::unfolded_bytes)
    }

    /// Returns the end of the sweep that the pending checkpoint awaits, or `None` if no checkpoint is pending.
    pub(super) fn awaited_sweep(&self) -> Option<Sweep> {
        Some(self.checkpoint.as_ref()?.sweep_end)
    }

    /// Begins or extends a checkpoint of all records, whose counts are published by `sweep_end`. No fold may be in
    /// progress.
    pub(super) fn begin_checkpoint(&mut self, sweep_end: Sweep) {
        let Some(log_end) = self.store().and_then(Store::begin_checkpoint) else {
            return;
        };
        let extended = self.checkpoint.take();
        let mut actions = extended.map_or_else(Vec::new, |extended| extended.actions);
        actions.append(&mut self.actions);
        self.checkpoint = Some(PendingCheckpoint {
            log_end,
            sweep_end,
            actions,
        });
    }

    /// Begins to write the memtable in the background, and to end the pending checkpoint, all of whose entries must have
    /// been inserted. Does nothing if no checkpoint is pending.
    pub(super) fn begin_fold(&mut self) -> Result<(), B::Error> {
        match self.checkpoint.take() {
            Some(pending) => self.fold_memtable(pending.actions, Some(pending.log_end)),
            None => Ok(()),
        }
    }

    /// Begins to write the memtable in the background. The log keeps its records.
    pub(super) fn begin_partial_fold(&mut self) -> Result<(), B::Error> {
        self.fold_memtable(Vec::new(), None)
    }

    /// Waits for the fold in progress, and begins the next.
    fn fold_memtable(
        &mut self,
        actions: Vec<Vec<u8>>,
        checkpoint: Option<Checkpoint>,
    ) -> Result<(), B::Error> {
        self.end_fold(true)?;
        // Opening a snapshot later would wait while the fold resizes the file.
        self.read_snapshot(&mut |_| Ok(()))?;
        let memtable = Arc::new(std::mem::take(&mut self.memtable));
        self.folding = Some(Arc::clone(&memtable));
        let filters = Arc::clone(&self.filters);
        let apply = move |to: &_| fold::apply(to, memtable.iter_from(""), &actions, Some(&filters));
        self.on_store(|store| store.begin_fold(Box::new(apply), checkpoint))
    }

    /// Returns whether a fold has begun that [`Storage::end_fold`] has not ended.
    pub(super) fn is_folding(&self) -> bool {
        self.folding.is_some()
    }

    /// Returns whether no fold is in progress, after waiting for it if `waits` is set.
    pub(super) fn end_fold(&mut self, waits: bool) -> Result<bool, B::Error> {
        if self.folding.is_some() && self.on_store(|store| store.end_fold(waits))? {
            self.folding = None;
            self.snapshot.take();
        }
        Ok(self.folding.is_none())
    }

    /// Folds the whole log, all of whose entries must have been inserted, and removes it from the file.
    pub(super) fn close_log(&mut self) -> Result<(), B::Error> {
        self.end_fold(true)?;
        if self.unfolded_bytes() > 0 {
            // All counts are published, so there is no sweep to await.
            self.begin_checkpoint(Sweep::default());
        }
        self.begin_fold()?;
        self.end_fold(true)?;
        self.snapshot.take();
        self.on_store(Store::remove_log)
    }

    /// Reads every sorted run to create its filter, which makes the lookup of a counter cheaper.
    pub(super) fn fill_filters(&self) -> Result<(), B::Error> {
        self.read_snapshot(&mut |snapshot| snapshot.fill(&self.filters))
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
        let stored = |visit: &mut Visitor<'_>| {
            self.read_snapshot(&mut |snapshot| snapshot.scan(first, filters, visit))
        };
        let older = |visit: &mut Visitor<'_>| match &self.folding {
            Some(folding) => folding.scan_over(stored, first, visit),
            None => stored(visit),
        };
        self.memtable.scan_over(older, first, visit)
    }

    /// Makes `writes` and the encoded `actions` durable in one transaction, after all logged entries, which must have
    /// been inserted. `actions` is ignored unless `archive` is set.
    pub(super) fn write(
        &mut self,
        writes: Vec<Write<Ids>>,
        actions: Vec<Vec<u8>>,
    ) -> Result<(), WriteError<B::Error>> {
        let not_applied = |source| (Applied::No, source);
        self.close_log().map_err(not_applied)?;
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

    /// Removes the block log, and returns whether the backend supports that.
    pub(super) fn prune(&mut self) -> Result<bool, B::Error> {
        self.end_fold(true)?;
        self.snapshot.take();
        self.disk.prune()
    }

    /// Drops the replica's in-memory blocks and processed marks, if they can be reloaded from the disk.
    pub(super) fn release(&self, replica: &mut Replica<Address>) {
        if self.archive.is_some() {
            replica.blocks_mut().release_records();
        }
    }

    /// Writes all entries as blocks (CTR-27), and returns the new head.
    pub(super) fn export(&mut self, replica: &mut Replica<Address>) -> Result<Address, B::Error> {
        let nonce = random().to_be_bytes();
        loop {
            let update = replica.export(&nonce, self, sha256)?;
            self.write(update.writes, Vec::new())
                .map_err(|(_, source)| source)?;
            self.release(replica);
            if let Some(head) = update.head {
                return Ok(head);
            }
        }
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>> Table for Storage<B> {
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
    let (mut storage, mut replica) = Storage::open(
        disk,
        archive,
        image,
        Config::new("", generation),
        Budget::DEFAULT,
    )?;
    if !replica.is_logging() {
        storage.export(&mut replica)?;
    }
    let image = storage.disk.load()?;
    Ok((storage.disk, image))
}

/// Returns a random number. Unlike `getrandom`, this cannot fail.
pub(super) fn random() -> u64 {
    RandomState::new().hash_one(())
}
