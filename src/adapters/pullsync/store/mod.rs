//! The `pullsync` storage on an embedded database.
//!
//! Guarantee: each call is one transaction. A put, a deletion or a removal of interval sets survives a crash once it
//! has returned, and a seal never survives without the puts before it. The assumptions are those of
//! [`crate::Database`]. Memory use is bounded by the cache size.

mod repair;
mod verify;

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::path::Path;
use std::sync::OnceLock;

use bytes::Bytes;
use concord_systems::pullsync::limits::{self, BINS, HASH_SIZE};
use concord_systems::pullsync::store::interval_key;
use concord_systems::pullsync::{
    Address, Batches, Chunk, Epoch, IntervalSet, Mode, Placed, Real, Scan, Space, Storage,
    StoreError,
};
use data_encoding::HEXLOWER;
use redb::{
    Durability, ReadTransaction, ReadableDatabase, ReadableTable, ReadableTableMetadata,
    StorageBackend, Table, TableDefinition, TableError, WriteTransaction,
};
use serde::Serialize;
use smol_str::format_smolstr;

use crate::cluster::ClusterName;
use crate::database::file::{self, Kind, begin};
use crate::database::monitor::Monitor;
use crate::database::schema::{Flaw, META, read_cluster, write_cluster};
use crate::error::Error;
use crate::integrity::Damage;

pub use repair::Unrestored;
pub(crate) use verify::invalid_records;

/// The format of a chunk store, without its overlay.
pub(crate) const FORMAT_PREFIX: &str = "concord/1 chunks of ";

type Hash = [u8; HASH_SIZE];

/// One number per bin.
type Bins = [u64; BINS as usize];

/// The data and stamp of all chunks, including cached ones.
const CHUNKS: TableDefinition<'_, &Hash, (&[u8], &[u8])> = TableDefinition::new("chunks");

/// The pull index, by bin and bin ID.
const INDEX: TableDefinition<'_, (u8, u64), &Hash> = TableDefinition::new("index");

/// The bin and bin ID of each indexed chunk.
const PLACES: TableDefinition<'_, &Hash, (u8, u64)> = TableDefinition::new("places");

/// The highest ID ever assigned in each used bin.
const COUNTERS: TableDefinition<'_, u8, u64> = TableDefinition::new("counters");

/// The encoded interval sets, by their keys (spec 4).
const INTERVALS: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("intervals");

/// The counters of synced chunks, by name.
const SYNCED: TableDefinition<'_, &str, u64> = TableDefinition::new("synced");

/// The counter in [`SYNCED`] for chunks that were new.
const NEW: &str = "new";

/// The counter in [`SYNCED`] for chunks that were already indexed.
const AGAIN: &str = "again";

/// The ID and initial cursors of the latest epochs, by an increasing sequence number.
const EPOCHS: TableDefinition<'_, u64, (u64, Bins)> = TableDefinition::new("epochs");

/// The key of the record in [`META`] that holds the ID of the last epoch that ended with a clean close. An earlier
/// release ignores the record, and outdates it by beginning an epoch.
const CLOSED_EPOCH: &str = "closed epoch";

/// The latest epoch of each peer that reported one.
const MET: TableDefinition<'_, &Hash, u64> = TableDefinition::new("epochs of peers");

/// The stamp batches that the node accepts. Stores of earlier releases lack this table.
const BATCHES: TableDefinition<'_, &Hash, ()> = TableDefinition::new("batches");

/// An open chunk store. The file is locked, so a second handle is refused.
///
/// Puts, deletions and removals of interval sets are durable when they return. A written interval set becomes durable
/// with the next of these, or when the store is closed. After a failed write or a damaged read, all operations fail
/// until the file is opened again.
pub struct ChunkStore {
    /// Name of the file, for errors.
    file: String,
    redb: redb::Database,
    monitor: Monitor,
    overlay: Address,
    cluster: Option<ClusterName>,
    /// The number of indexed chunks in each bin.
    entries: Bins,
    /// The write failure that stopped the store, if any.
    failure: Option<StoreError>,
    /// The failure of a commit through a shared reference, which stops the store too.
    failed_commit: OnceLock<StoreError>,
    /// Whether a repair was pending when the store was opened.
    was_repairing: bool,
    /// Set once that repair has ended.
    repaired: OnceLock<()>,
}

/// Counters of all chunks ever synced. They are stored with the chunks, so they are exact even after a crash.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Synced {
    /// The number of pulled chunks that were new to the store.
    pub new: u64,
    /// The number of pulled chunks that were already indexed. Only concurrent exchanges fetch such chunks
    /// (`fetched_once` in spec 10).
    pub again: u64,
}

impl ChunkStore {
    /// Opens or creates the store of node `overlay`, with a page cache of about `cache` bytes. Checks the whole file,
    /// and begins an epoch.
    ///
    /// A new file is created atomically, as by [`crate::Database::open`].
    ///
    /// # Errors
    /// If the file is not an intact store of this node, is in use, or has no room for the epoch. Its contents are then
    /// unchanged.
    pub fn open(path: impl AsRef<Path>, overlay: Address, cache: usize) -> Result<Self, Error> {
        Self::open_file(path.as_ref(), &StoreFormat { overlay, cache })?.with_epoch(None)
    }

    /// Opens the store in a custom backend, or creates it if the backend is empty. `name` is used in error messages.
    ///
    /// # Errors
    /// As [`ChunkStore::open`].
    pub fn with_backend(
        name: &str,
        storage: impl StorageBackend,
        overlay: Address,
        cache: usize,
    ) -> Result<Self, Error> {
        let opened = file::with_backend(name, storage, &StoreFormat { overlay, cache })?;
        Self::new(name.to_owned(), opened, overlay).with_epoch(None)
    }

    fn open_file(path: &Path, format: &StoreFormat) -> Result<Self, Error> {
        let opened = file::open(path, format)?;
        Ok(Self::new(
            path.display().to_string(),
            opened,
            format.overlay,
        ))
    }

    fn new(file: String, opened: file::Opened<Metadata>, overlay: Address) -> Self {
        Self {
            file,
            redb: opened.redb,
            monitor: opened.monitor,
            overlay,
            cluster: opened.data.cluster,
            entries: Bins::default(),
            failure: None,
            failed_commit: OnceLock::new(),
            was_repairing: opened.data.is_repairing,
            repaired: OnceLock::new(),
        }
    }

    /// Begins an epoch, which completes the opening, and stores the cluster's name if there is one.
    pub(super) fn with_epoch(mut self, cluster: Option<&ClusterName>) -> Result<Self, Error> {
        let id = getrandom::u64().map_err(|error| Error::Io {
            file: self.file.clone(),
            task: "given an epoch",
            source: io::Error::other(error.to_string()),
        })?;
        let begun = begin_epoch(&self.redb, id.max(1), cluster);
        self.entries = begun.map_err(|source| Error::Write {
            file: self.file.clone(),
            source: Box::new(source),
        })?;
        Ok(self)
    }

    /// Returns the cluster name that the store had when it was opened.
    pub(super) fn stored_cluster(&self) -> Option<ClusterName> {
        self.cluster.clone()
    }

    /// Sets the function that is called at the first damaged read, before that read fails.
    pub(super) fn on_damage(&self, listener: impl Fn(&Damage) + Send + Sync + 'static) {
        self.monitor.on_damage(listener);
    }

    /// Returns the overlay of the node that owns the store.
    pub const fn overlay(&self) -> &Address {
        &self.overlay
    }

    /// Returns the write failure that stopped the store, if any.
    pub const fn failure(&self) -> Option<&StoreError> {
        self.failure.as_ref()
    }

    /// Returns the number of stored chunks, including cached ones.
    ///
    /// # Errors
    /// If the database fails.
    pub fn held(&self) -> Result<u64, StoreError> {
        self.read(|from| Ok(from.open_table(CHUNKS)?.len()?))
    }

    /// Returns the number of chunks in the pull index.
    ///
    /// # Errors
    /// If the database fails.
    pub fn indexed(&self) -> Result<u64, StoreError> {
        self.read(|from| Ok(from.open_table(PLACES)?.len()?))
    }

    /// Returns the number of indexed chunks in each bin. O(1).
    pub const fn entries(&self) -> &[u64; BINS as usize] {
        &self.entries
    }

    /// Records the batches whose stamps the node accepts. If any is new, all interval sets are deleted, because they
    /// may cover chunks that were rejected for their stamps.
    ///
    /// # Errors
    /// If the database fails. The sets are then unchanged.
    pub fn accept(&mut self, batches: &Batches) -> Result<(), StoreError> {
        let known = self.read(|from| match from.open_table(BATCHES) {
            Err(TableError::TableDoesNotExist(_)) => Ok(None),
            table => {
                let mut known = BTreeSet::new();
                for entry in table?.iter()? {
                    known.insert(*entry?.0.value());
                }
                Ok(Some(known))
            }
        })?;
        if known.as_ref() == Some(&*batches.0) {
            return Ok(());
        }
        self.write(Durability::Immediate, |to, _| {
            to.delete_table(BATCHES)?;
            let mut table = to.open_table(BATCHES)?;
            for batch in batches.0.iter() {
                table.insert(batch, ())?;
            }
            if known.is_some_and(|known| !batches.0.is_subset(&known)) {
                to.delete_table(INTERVALS)?;
                to.open_table(INTERVALS)?;
            }
            Ok(Changed::Yes(()))
        })
    }

    /// Returns the counters of all chunks ever synced.
    ///
    /// # Errors
    /// If the database fails.
    pub fn synced(&self) -> Result<Synced, StoreError> {
        self.read(|from| {
            let table = from.open_table(SYNCED)?;
            let count = |name| Ok::<_, Flaw>(table.get(name)?.map_or(0, |count| count.value()));
            Ok(Synced {
                new: count(NEW)?,
                again: count(AGAIN)?,
            })
        })
    }

    /// Returns all interval sets, ordered by peer and then by the bin's decimal text.
    ///
    /// # Errors
    /// If the database fails, or a stored set is invalid.
    pub fn sets(&self) -> Result<Vec<(Address, u8, IntervalSet)>, StoreError> {
        self.read(|from| {
            let table = from.open_table(INTERVALS)?;
            let set =
                |entry: Result<(redb::AccessGuard<'_, &str>, redb::AccessGuard<'_, &[u8]>), _>| {
                    let (key, value) = entry?;
                    let (peer, bin) = owner(key.value()).ok_or_else(|| flaw(key.value()))?;
                    Ok((peer, bin, decode(key.value(), value.value())?))
                };
            table.iter()?.map(set).collect()
        })
    }

    /// Closes the file cleanly, so that reopening it needs no repair, and peers keep their interval sets.
    ///
    /// # Errors
    /// If syncing or closing fails. All puts are still durable.
    pub fn close(self) -> Result<(), Error> {
        let synced = match self.refuse_if_failed() {
            Err(_) => Ok(()),
            Ok(()) => self.end_epoch().map_err(|error| error.to_string()),
        };
        let closed = synced.and_then(|()| self.redb.close().map_err(|error| error.to_string()));
        closed.map_err(|cause| Error::InDoubt {
            file: self.file,
            cause,
        })
    }

    /// Makes the interval sets written since the last put durable.
    ///
    /// # Errors
    /// If the sync fails. All puts are still durable.
    pub fn sync(&self) -> Result<(), StoreError> {
        self.commit(|| Ok(begin(&self.redb, Durability::Immediate)?.commit()?))
    }

    /// Syncs, and records that the file holds its whole epoch (spec 3.2). No peer may be served afterwards.
    pub(super) fn end_epoch(&self) -> Result<(), StoreError> {
        self.commit(|| {
            let to = begin(&self.redb, Durability::Immediate)?;
            if let Some((_, epoch)) = to.open_table(EPOCHS)?.last()? {
                let (id, _) = epoch.value();
                to.open_table(META)?
                    .insert(CLOSED_EPOCH, &id.to_be_bytes()[..])?;
            }
            Ok(to.commit()?)
        })
    }

    /// Runs a transaction that changes no chunk, and stops the store if it fails.
    fn commit(&self, run: impl FnOnce() -> Result<(), Flaw>) -> Result<(), StoreError> {
        self.refuse_if_failed()?;
        run().map_err(|flaw| self.failed_commit.get_or_init(|| self.told(flaw)).clone())
    }

    fn read<T>(
        &self,
        read: impl FnOnce(&ReadTransaction) -> Result<T, Flaw>,
    ) -> Result<T, StoreError> {
        self.refuse_if_failed()?;
        let begun = self.redb.begin_read().map_err(Flaw::from);
        let read = begun.and_then(|from| read(&from));
        read.map_err(|flaw| self.told(flaw))
    }

    /// Runs `apply` in a transaction, and commits it unless `apply` reports no change.
    fn write<T>(
        &mut self,
        durability: Durability,
        apply: impl FnOnce(&WriteTransaction, &Address) -> Result<Changed<T>, Flaw>,
    ) -> Result<T, StoreError> {
        self.refuse_if_failed()?;
        let written = begin(&self.redb, durability)
            .map_err(Flaw::from)
            .and_then(|to| match apply(&to, &self.overlay)? {
                Changed::Yes(told) => {
                    to.commit()?;
                    Ok(told)
                }
                Changed::No(told) => {
                    to.abort()?;
                    Ok(told)
                }
            });
        written.map_err(|flaw| {
            let error = self.told(flaw);
            self.failure = Some(error.clone());
            error
        })
    }

    fn refuse_if_failed(&self) -> Result<(), StoreError> {
        let failure = self.failure.as_ref().or(self.failed_commit.get());
        self.damage().or(failure.cloned()).map_or(Ok(()), Err)
    }

    /// Returns the error for the damage that a read has found, if any.
    fn damage(&self) -> Option<StoreError> {
        let damage = self.monitor.damage()?;
        Some(StoreError(format_smolstr!("{damage}")))
    }

    fn told(&self, flaw: Flaw) -> StoreError {
        if let Some(damage) = self.damage() {
            return damage;
        }
        let file = &self.file;
        StoreError(match flaw {
            Flaw::Database(error) => format_smolstr!("{file}: {error}"),
            Flaw::Record(record) => format_smolstr!("{file}: {record}"),
        })
    }
}

impl Storage<Real> for ChunkStore {
    fn has(&self, address: &Address) -> Result<bool, StoreError> {
        self.read(|from| Ok(from.open_table(PLACES)?.get(&address.0)?.is_some()))
    }

    fn chunk(&self, address: &Address) -> Result<Option<Chunk<Real>>, StoreError> {
        self.read(|from| {
            let found = from.open_table(CHUNKS)?.get(&address.0)?;
            Ok(found.map(|found| {
                let (data, stamp) = found.value();
                Chunk {
                    address: *address,
                    data: Bytes::copy_from_slice(data),
                    stamp: Bytes::copy_from_slice(stamp),
                }
            }))
        })
    }

    fn scan(&self, bin: u8, from: u64, to: u64, limit: usize) -> Result<Scan<Real>, StoreError> {
        self.read(|tables| {
            let counters = tables.open_table(COUNTERS)?;
            let counter = counters.get(bin)?.map_or(0, |counter| counter.value());
            let mut entries = Vec::new();
            if from <= to {
                let index = tables.open_table(INDEX)?;
                for entry in index.range((bin, from)..=(bin, to))?.take(limit) {
                    let (place, address) = entry?;
                    entries.push((place.value().1, Address(*address.value())));
                }
            }
            Ok(Scan { entries, counter })
        })
    }

    fn cursors(&self) -> Result<Vec<u64>, StoreError> {
        self.read(|from| {
            let counters = from.open_table(COUNTERS)?;
            let cursor = |bin| Ok(counters.get(bin)?.map_or(0, |counter| counter.value()));
            (0..BINS).map(cursor).collect()
        })
    }

    fn put(&mut self, mode: Mode, chunks: &[Chunk<Real>]) -> Result<Vec<Placed>, StoreError> {
        let placed = self.write(Durability::Immediate, |to, overlay| {
            let mut putting = PutTransaction::new(to, overlay, mode)?;
            let placed = chunks.iter().map(|chunk| putting.put(chunk));
            let placed = placed.collect::<Result<Vec<Placed>, Flaw>>()?;
            Ok(Changed::if_so(putting.tally()?, placed))
        })?;
        let entered = |placed: &&Placed| !placed.exists && placed.bin_id.is_some();
        for placed in placed.iter().filter(entered) {
            self.entries[usize::from(placed.bin)] += 1;
        }
        Ok(placed)
    }

    fn delete(&mut self, address: &Address) -> Result<bool, StoreError> {
        let (existed, place) = self.write(Durability::Immediate, |to, _| {
            let existed = to.open_table(CHUNKS)?.remove(&address.0)?.is_some();
            let mut places = to.open_table(PLACES)?;
            let place = places.remove(&address.0)?.map(|place| place.value());
            if let Some(place) = place {
                to.open_table(INDEX)?.remove(place)?;
            }
            let was_lost = repair::forget(to, address)?;
            Ok(Changed::if_so(existed || was_lost, (existed, place)))
        })?;
        if let Some((bin, _)) = place {
            self.entries[usize::from(bin)] -= 1;
        }
        Ok(existed)
    }

    fn intervals(&self, peer: &Address, bin: u8) -> Result<Option<IntervalSet>, StoreError> {
        let key = interval_key(peer, bin.into());
        self.read(|from| {
            let found = from.open_table(INTERVALS)?.get(key.as_str())?;
            found.map(|found| decode(&key, found.value())).transpose()
        })
    }

    fn set_intervals(
        &mut self,
        peer: &Address,
        bin: u8,
        set: &IntervalSet,
    ) -> Result<(), StoreError> {
        let key = interval_key(peer, bin.into());
        let value = set.encode();
        // If a crash loses the seal, the range is requested again and its chunks are found to be present.
        self.write(Durability::None, |to, _| {
            let mut table = to.open_table(INTERVALS)?;
            table.insert(key.as_str(), value.as_bytes())?;
            Ok(Changed::Yes(()))
        })
    }

    fn reset_intervals(
        &mut self,
        peer: Option<&Address>,
        below: Option<u8>,
    ) -> Result<u64, StoreError> {
        self.write(Durability::Immediate, |to, _| {
            let mut table = to.open_table(INTERVALS)?;
            let mut deleted = Vec::new();
            for entry in table.iter()? {
                let (key, _) = entry?;
                let (of, bin) = owner(key.value()).ok_or_else(|| flaw(key.value()))?;
                if peer.is_none_or(|peer| *peer == of) && below.is_none_or(|below| bin < below) {
                    deleted.push(key.value().to_owned());
                }
            }
            for key in &deleted {
                table.remove(key.as_str())?;
            }
            Ok(Changed::if_so(!deleted.is_empty(), deleted.len() as u64))
        })
    }

    fn remove_intervals(&mut self, peer: &Address, bin: u8) -> Result<bool, StoreError> {
        let key = interval_key(peer, bin.into());
        self.write(Durability::Immediate, |to, _| {
            let existed = to.open_table(INTERVALS)?.remove(key.as_str())?.is_some();
            Ok(Changed::if_so(existed, existed))
        })
    }

    fn keeps_epochs(&self) -> bool {
        true
    }

    fn epochs(&self) -> Result<Vec<Epoch>, StoreError> {
        self.read(|from| {
            let epoch = |entry: Result<(_, redb::AccessGuard<'_, (u64, Bins)>), _>| {
                let (id, cursors) = entry?.1.value();
                let cursors = cursors.to_vec();
                Ok(Epoch { id, cursors })
            };
            from.open_table(EPOCHS)?.iter()?.map(epoch).collect()
        })
    }

    fn epoch_met(&self, peer: &Address) -> Result<Option<u64>, StoreError> {
        self.read(|from| {
            let met = from.open_table(MET)?.get(&peer.0)?;
            Ok(met.map(|met| met.value()))
        })
    }

    fn meet_epoch(&mut self, peer: &Address, id: Option<u64>) -> Result<(), StoreError> {
        // Later seals cannot become durable without this write.
        self.write(Durability::None, |to, _| {
            let mut table = to.open_table(MET)?;
            match id {
                Some(id) => table.insert(&peer.0, id)?,
                None => table.remove(&peer.0)?,
            };
            Ok(Changed::Yes(()))
        })
    }
}

/// Begins an epoch, and returns the number of indexed chunks in each bin.
fn begin_epoch(
    redb: &redb::Database,
    id: u64,
    cluster: Option<&ClusterName>,
) -> Result<Bins, redb::Error> {
    let to = begin(redb, Durability::Immediate)?;
    if let Some(cluster) = cluster {
        write_cluster(&to, cluster)?;
    }
    let mut entries = Bins::default();
    {
        let mut cursors = Bins::default();
        let counters = to.open_table(COUNTERS)?;
        for (bin, cursor) in (0..BINS).zip(&mut cursors) {
            *cursor = counters.get(bin)?.map_or(0, |counter| counter.value());
        }
        for entry in to.open_table(INDEX)?.iter()? {
            entries[usize::from(entry?.0.value().0)] += 1;
        }
        let mut epochs = Vec::new();
        for entry in to.open_table(EPOCHS)?.iter()? {
            let (number, epoch) = entry?;
            epochs.push((number.value(), epoch.value()));
        }
        if let Some((_, (previous, _))) = epochs.last()
            && !was_closed(&to, *previous)?
        {
            // The file may be a copy of a running store, which went on to remove chunks. Peers may have sealed their
            // IDs as holes, so the epoch vouches for no ID.
            cursors = Bins::default();
        }
        let last = epochs.last().map_or(0, |(number, _)| *number);
        epochs.push((last + 1, (id, cursors)));
        // The table is small, and redb would compile its code for removals only for this place.
        to.delete_table(EPOCHS)?;
        let mut table = to.open_table(EPOCHS)?;
        for (number, epoch) in &epochs[epochs.len().saturating_sub(limits::EPOCHS)..] {
            table.insert(number, epoch)?;
        }
        to.open_table(MET)?;
    }
    to.commit()?;
    Ok(entries)
}

/// Returns whether the epoch with this ID ended with a clean close.
fn was_closed(to: &WriteTransaction, epoch: u64) -> Result<bool, redb::Error> {
    let meta = to.open_table(META)?;
    let closed = meta.get(CLOSED_EPOCH)?;
    Ok(closed.is_some_and(|id| id.value() == epoch.to_be_bytes()))
}

impl fmt::Debug for ChunkStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChunkStore")
            .field("file", &self.file)
            .field("overlay", &self.overlay)
            .field("failure", &self.failure)
            .finish_non_exhaustive()
    }
}

/// A transaction's result, tagged with whether there is anything to commit.
enum Changed<T> {
    Yes(T),
    No(T),
}

impl<T> Changed<T> {
    fn if_so(changed: bool, told: T) -> Self {
        match changed {
            true => Self::Yes(told),
            false => Self::No(told),
        }
    }
}

/// The open tables and counters of a put in progress.
struct PutTransaction<'t> {
    overlay: Address,
    mode: Mode,
    chunks: Table<'t, &'static Hash, (&'static [u8], &'static [u8])>,
    index: Table<'t, (u8, u64), &'static Hash>,
    places: Table<'t, &'static Hash, (u8, u64)>,
    counters: Table<'t, u8, u64>,
    synced: Table<'t, &'static str, u64>,
    changed: bool,
    tally: Synced,
}

impl<'t> PutTransaction<'t> {
    fn new(to: &'t WriteTransaction, overlay: &Address, mode: Mode) -> Result<Self, Flaw> {
        Ok(Self {
            overlay: *overlay,
            mode,
            chunks: to.open_table(CHUNKS)?,
            index: to.open_table(INDEX)?,
            places: to.open_table(PLACES)?,
            counters: to.open_table(COUNTERS)?,
            synced: to.open_table(SYNCED)?,
            changed: false,
            tally: Synced::default(),
        })
    }

    fn put(&mut self, chunk: &Chunk<Real>) -> Result<Placed, Flaw> {
        let address = &chunk.address.0;
        let place = self.places.get(address)?.map(|place| place.value());
        if let (Mode::Upload | Mode::Sync, Some((bin, number))) = (self.mode, place) {
            self.tally.again += u64::from(self.mode == Mode::Sync);
            if self.mode == Mode::Upload && self.is_restamped(chunk)? {
                // Peers may have rejected the old stamp and sealed the old ID.
                self.index.remove((bin, number))?;
                self.store(chunk)?;
                self.enter(bin, address)?;
            }
            return Ok(Placed {
                bin,
                bin_id: Some(number),
                exists: true,
            });
        }
        let bin = Real::bin(&self.overlay, &chunk.address);
        if self.mode == Mode::Cache {
            let exists = self.chunks.get(address)?.is_some();
            if !exists {
                self.store(chunk)?;
            }
            let bin_id = place.map(|(_, number)| number);
            return Ok(Placed {
                bin,
                bin_id,
                exists,
            });
        }
        self.store(chunk)?;
        let number = self.enter(bin, address)?;
        self.tally.new += u64::from(self.mode == Mode::Sync);
        Ok(Placed {
            bin,
            bin_id: Some(number),
            exists: false,
        })
    }

    /// Returns whether the chunk is stored with a different stamp.
    fn is_restamped(&self, chunk: &Chunk<Real>) -> Result<bool, Flaw> {
        let held = self.chunks.get(&chunk.address.0)?;
        Ok(held.is_some_and(|held| held.value().1 != chunk.stamp))
    }

    /// Adds a chunk to the pull index, and returns its bin ID.
    fn enter(&mut self, bin: u8, address: &Hash) -> Result<u64, Flaw> {
        let number = 1 + self.counters.get(bin)?.map_or(0, |counter| counter.value());
        self.counters.insert(bin, number)?;
        self.index.insert((bin, number), address)?;
        self.places.insert(address, (bin, number))?;
        Ok(number)
    }

    fn store(&mut self, chunk: &Chunk<Real>) -> Result<(), Flaw> {
        let value = (chunk.data.as_ref(), chunk.stamp.as_ref());
        self.chunks.insert(&chunk.address.0, value)?;
        self.changed = true;
        Ok(())
    }

    /// Updates the counters of synced chunks, and returns whether there is anything to commit.
    fn tally(mut self) -> Result<bool, Flaw> {
        for (name, more) in [(NEW, self.tally.new), (AGAIN, self.tally.again)] {
            if more > 0 {
                let before = self.synced.get(name)?.map_or(0, |count| count.value());
                self.synced.insert(name, before + more)?;
                self.changed = true;
            }
        }
        Ok(self.changed)
    }
}

/// The file format of a node's chunk store. It includes the overlay, because bins depend on it.
struct StoreFormat {
    overlay: Address,
    cache: usize,
}

/// The records that are read when a store is opened.
struct Metadata {
    cluster: Option<ClusterName>,
    is_repairing: bool,
}

impl Kind for StoreFormat {
    type Opened = Metadata;

    fn format(&self) -> String {
        format!("{FORMAT_PREFIX}{:?}", self.overlay)
    }

    fn cache(&self) -> usize {
        self.cache
    }

    fn make(&self, to: &WriteTransaction) -> Result<(), redb::Error> {
        to.open_table(CHUNKS)?;
        to.open_table(INDEX)?;
        to.open_table(PLACES)?;
        to.open_table(COUNTERS)?;
        to.open_table(INTERVALS)?;
        to.open_table(SYNCED)?;
        Ok(())
    }

    /// Other records are decoded on demand, because they may not fit in memory, and redb has verified their checksums.
    fn read(&self, from: &ReadTransaction) -> Result<Metadata, Flaw> {
        Ok(Metadata {
            cluster: read_cluster(from)?,
            is_repairing: repair::pending(from)?.is_some(),
        })
    }
}

/// Parses a key of [`INTERVALS`] into its peer and bin.
fn owner(key: &str) -> Option<(Address, u8)> {
    let (peer, bin) = key.split_once('|')?;
    let peer = HEXLOWER.decode(peer.as_bytes()).ok()?.try_into().ok()?;
    Some((Address(peer), bin.parse().ok()?))
}

fn decode(key: &str, value: &[u8]) -> Result<IntervalSet, Flaw> {
    IntervalSet::decode(value).map_err(|error| Flaw::Record(format!("interval set {key}: {error}")))
}

/// Returns the error for an invalid key of [`INTERVALS`].
fn flaw(key: &str) -> Flaw {
    Flaw::Record(format!(
        "invalid interval set key {key:?}, expected a peer and a bin"
    ))
}
