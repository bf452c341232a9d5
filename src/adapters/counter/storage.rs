//! The storage of a shared counter: it performs the replica's writes, and serves its scans of entries.
//!
//! A database file takes entries through its log, and keeps them in a memtable until they are folded. Blocks, and all
//! writes to other backends, go directly to the disk.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use concord_systems::counter::Generation;
use concord_systems::counter::transfer::{
    Config, Entries, Memtable, Record, Replica, Table, Version, Visitor,
};
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{Disk, SortedMap, Write};

use super::archive::{Archive, Store};
use super::failure::Applied;
use super::fold;
use super::network::{Address, Ids};
use crate::error::Error;
use crate::merkle::codec::sha256;

/// The minimum size of the log at which a fold begins, in bytes. A fold costs several syncs, however small it is.
const MIN_FOLDED_BYTES: u64 = 256 << 10;

/// The ratio of the log's size to that of its distinct entries at which a fold begins.
const LOG_AMPLIFICATION: u64 = 2;

/// A storage backend, wrapped so that a replica can scan its entries.
pub(super) struct Storage<B: Backend<Disk<Ids>, Write<Ids>>> {
    pub(super) disk: B,
    /// The functions that load records from the disk on demand. If `None`, all entries are kept in `entries`.
    pub(super) archive: Option<Archive<B, B::Error>>,
    entries: SortedMap<Arc<str>, Version>,
    /// The logged entries that the next fold writes.
    memtable: Memtable,
    /// The logged actions of users that the next fold writes.
    actions: Vec<Vec<u8>>,
    /// The entries of the fold in progress.
    folding: Option<Arc<Memtable>>,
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
    ) -> Result<(Self, Replica<Address>), B::Error> {
        let entries = image.entries.iter().filter(|_| archive.is_none());
        let entries = entries
            .map(|(key, entry)| (Arc::clone(key), Version::of(entry)))
            .collect();
        let mut storage = Self {
            disk,
            archive,
            entries,
            memtable: Memtable::default(),
            actions: Vec::new(),
            folding: None,
        };
        let mut replica = Replica::open(config, image, &storage)?;
        if replica.has_stale_log() && storage.disk.prune()? {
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

    /// Makes a record and the encoded `actions` durable with one append. Pass its entries to [`Storage::insert`] before
    /// the next fold.
    pub(super) fn append(
        &mut self,
        mut record: Record,
        actions: Vec<Vec<u8>>,
    ) -> Result<(), B::Error> {
        actions.iter().for_each(|action| record.push_local(action));
        self.on_store(|store| store.append(record.bytes(), !actions.is_empty()))?;
        self.actions.extend(actions);
        Ok(())
    }

    /// Makes entries that are in the log visible to scans.
    pub(super) fn insert(&mut self, entries: Entries) {
        self.memtable.insert(entries);
    }

    /// Returns whether a fold should begin now, given the size of the logged entries that were not yet inserted. If
    /// either they or the memtable have `max_bytes`, waits for the fold in progress.
    pub(super) fn is_fold_due(
        &mut self,
        uninserted: usize,
        max_bytes: usize,
    ) -> Result<bool, B::Error> {
        let bytes = uninserted.max(self.memtable.bytes());
        let is_full = bytes >= max_bytes;
        let logged = self.on_store(|store| Ok(store.unfolded_bytes()))?;
        let is_long = logged >= MIN_FOLDED_BYTES.max(LOG_AMPLIFICATION * bytes as u64);
        Ok(self.end_fold(is_full)? && (is_full || is_long))
    }

    /// Begins to fold the log in the background.
    pub(super) fn begin_fold(&mut self) -> Result<(), B::Error> {
        self.end_fold(true)?;
        let memtable = Arc::new(std::mem::take(&mut self.memtable));
        let actions = std::mem::take(&mut self.actions);
        self.folding = Some(Arc::clone(&memtable));
        self.on_store(|store| {
            store.begin_fold(Box::new(move |to| {
                fold::apply(to, memtable.iter_from(""), &actions)
            }))
        })
    }

    /// Returns whether no fold is in progress, after waiting for it if `waits` is set.
    fn end_fold(&mut self, waits: bool) -> Result<bool, B::Error> {
        if self.folding.is_some() && self.on_store(|store| store.end_fold(waits))? {
            self.folding = None;
        }
        Ok(self.folding.is_none())
    }

    /// Folds the whole log, and removes it from the file.
    pub(super) fn close_log(&mut self) -> Result<(), B::Error> {
        if self.on_store(|store| Ok(store.unfolded_bytes()))? > 0 {
            self.begin_fold()?;
        }
        self.end_fold(true)?;
        self.on_store(Store::remove_log)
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
        if !actions.is_empty() {
            let apply = |to: &_| fold::apply(to, std::iter::empty(), &actions);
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
        let Some(archive) = &self.archive else {
            let Ok(()) = self.entries.scan(first, visit);
            return Ok(());
        };
        let stored = |visit: &mut Visitor<'_>| (archive.scan)(&self.disk, first, visit);
        let older = |visit: &mut Visitor<'_>| match &self.folding {
            Some(folding) => folding.scan_over(stored, first, visit),
            None => stored(visit),
        };
        self.memtable.scan_over(older, first, visit)
    }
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
    let (mut storage, mut replica) =
        Storage::open(disk, archive, image, Config::new("", generation))?;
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
