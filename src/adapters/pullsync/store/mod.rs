//! The `pullsync` storage on an embedded database.
//!
//! Guarantee: each call is one transaction. A put, a deletion or a removal of interval sets survives a crash once it
//! has returned, and a seal never survives without the puts before it. The assumptions are those of
//! [`crate::Database`]. Memory use is bounded by the cache size.
//!
//! The core's [`store`] decides what each transaction writes, and whether it is synced.

mod migration;
mod repair;
mod tables;
mod verify;

use std::fmt;
use std::io;
use std::num::NonZeroU64;
use std::path::Path;

use bytes::Bytes;
use concord_pullsync::epoch::Epoch;
use concord_pullsync::limits::{BINS, HASH_SIZE};
use concord_pullsync::process::repair::{Candidate, LostChunks, Missing, end};
use concord_pullsync::process::{Commit, Done, LossRecord, Losses as _, Store, Tables as _, store};
use concord_pullsync::store::{Placed, Scan, Tombstone, interval_key};
use concord_pullsync::{
    Address, Batches, Chunk, IntervalSet, Mode, Real, Storage, StoreError, eviction,
};
use data_encoding::HEXLOWER;
use redb::{
    Durability, ReadTransaction, ReadableDatabase, ReadableTable, ReadableTableMetadata,
    StorageBackend, TableDefinition, TableHandle as _, Value, WriteTransaction,
};
use serde::Serialize;
use smol_str::format_smolstr;

use crate::cluster::ClusterName;
use crate::database::file::{self, Kind, begin};
use crate::database::monitor::Monitor;
use crate::database::schema::{Flaw, note_uploads, read_cluster, write_cluster};
use crate::database::uncached::Uncached;
use crate::error::Error;
use crate::integrity::Damage;
use tables::{Reading, Writing, read_epochs, read_stamps, split_stamps};

pub use repair::Unrestored;
pub(crate) use verify::invalid_records;

/// The format of a chunk store, without its overlay.
pub(crate) const FORMAT_PREFIX: &str = "concord/1 chunks of ";

type Hash = [u8; HASH_SIZE];

/// One number per bin.
type Bins = [u64; BINS as usize];

/// The data and stamp of all chunks, including cached ones.
const CHUNKS: TableDefinition<'_, &Hash, (&[u8], &[u8])> = TableDefinition::new("chunks");

/// For each chunk that several batches have paid for, the stamp of its record and its further stamps, concatenated.
const STAMPS: TableDefinition<'_, &Hash, (&[u8], &[u8])> = TableDefinition::new("stamps");

/// `true` for the chunks that were only pulled or cached. All others count as uploads.
const EVICTABLE: TableDefinition<'_, &Hash, bool> = TableDefinition::new("evictable");

/// The fingerprint and the concatenated stamps of each deleted version.
const TOMBSTONES: TableDefinition<'_, &Hash, (u64, &[u8])> = TableDefinition::new("tombstones");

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

/// The key of the record in the table `meta` that holds the ID of the last epoch that ended with a clean close.
const CLOSED_EPOCH: &str = "closed epoch";

/// The latest epoch of each peer that reported one.
const MET: TableDefinition<'_, &Hash, u64> = TableDefinition::new("epochs of peers");

/// The stamp batches that the node accepts. Exists once the node has recorded them.
const BATCHES: TableDefinition<'_, &Hash, ()> = TableDefinition::new("batches");

/// The addresses of the indexed chunks that are known to be lost. Exists only with a [`LossRecord`].
const LOST: TableDefinition<'_, &Hash, ()> = TableDefinition::new("lost");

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
    uncached: Uncached,
    overlay: Address,
    cluster: Option<ClusterName>,
    /// The number of indexed chunks in each bin.
    entries: Bins,
    /// Whether [`STAMPS`] may have a record. Most stores have none, and save a read for each served chunk.
    may_have_stamps: bool,
    /// The write failure that stopped the store, if any.
    failure: Option<StoreError>,
    is_repairing: bool,
}

/// Counters of all chunks ever synced. They are stored with the chunks, so they are exact even after a crash.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Synced {
    /// The number of pulled chunks that were new to the store.
    pub new: u64,
    /// The number of pulled chunks that were already indexed. These are other versions of an address, or
    /// were fetched from a second peer because the first one stalled (`fetched_once` in spec 10).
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
        Self::open_file(path.as_ref(), &StoreFormat { overlay, cache })?.with_epoch()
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
        Self::new(name.to_owned(), opened, overlay).with_epoch()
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
            uncached: Uncached::new(&opened),
            redb: opened.redb,
            monitor: opened.monitor,
            overlay,
            cluster: opened.data.cluster,
            entries: Bins::default(),
            may_have_stamps: true,
            failure: None,
            is_repairing: opened.data.is_repairing,
        }
    }

    /// Completes the opening of a store that no process runs on.
    fn with_epoch(mut self) -> Result<Self, Error> {
        self.prepare(None)?;
        let id = self.draw_epoch()?;
        let begun = self.transact(|tables| store::begin_epoch(tables, id));
        begun.map_err(|flaw| self.write_error(flaw))?;
        Ok(self)
    }

    /// Migrates the store, gives it the cluster's name if there is one, and counts its entries.
    pub(super) fn prepare(&mut self, cluster: Option<&ClusterName>) -> Result<(), Error> {
        let prepared = self.transact(|tables| {
            let mut has_changed = migration::migrate(tables.to)?;
            if let Some(cluster) = cluster.filter(|_| self.cluster.is_none()) {
                write_cluster(tables.to, cluster)?;
                has_changed = true;
            }
            let mut entries = Bins::default();
            for entry in tables.to.open_table(INDEX)?.iter()? {
                entries[usize::from(entry?.0.value().0)] += 1;
            }
            Ok(Commit::synced_if(has_changed).with((entries, tables.has_stamps()?)))
        });
        (self.entries, self.may_have_stamps) = prepared.map_err(|flaw| self.write_error(flaw))?;
        Ok(())
    }

    /// Returns a random ID for the store's next epoch.
    pub(super) fn draw_epoch(&self) -> Result<NonZeroU64, Error> {
        let id = getrandom::u64().map_err(|error| Error::Io {
            file: self.file.clone(),
            task: "given an epoch",
            source: io::Error::other(error.to_string()),
        })?;
        Ok(NonZeroU64::new(id).unwrap_or(NonZeroU64::MIN))
    }

    fn write_error(&self, flaw: Flaw) -> Error {
        Error::Write {
            file: self.file.clone(),
            source: Box::new(match flaw {
                Flaw::Database(error) => error,
                Flaw::Record(record) => redb::Error::Corrupted(record),
            }),
        }
    }

    /// Returns the cluster name that the store had when it was opened.
    pub(super) fn stored_cluster(&self) -> Option<ClusterName> {
        self.cluster.clone()
    }

    /// Sets the function that is called at the first damaged read, before that read fails.
    pub(super) fn on_damage(&self, listener: impl Fn(&Damage) + Send + Sync + 'static) {
        self.monitor.on_damage(listener);
    }

    /// Returns whether the file holds this version of a peer's chunk as an upload (spec 3.5).
    ///
    /// The peer will delete its copy, so the cache is no proof. Damage that this finds stops the store, like any other.
    pub(super) fn keeps(&self, candidate: &eviction::Candidate<Address>) -> bool {
        let address = &candidate.address;
        let is_intact = |from: &ReadTransaction| {
            Ok(self.is_in_file(from, CHUNKS, address)?
                && self.is_in_file(from, STAMPS, address)?
                && self.is_in_file(from, EVICTABLE, address)?)
        };
        eviction::keeps(self, candidate) && self.read(is_intact) == Ok(true)
    }

    /// Returns whether the file agrees with a transaction about a record, or about its absence.
    fn is_in_file<V: Value + 'static>(
        &self,
        from: &ReadTransaction,
        table: TableDefinition<'_, &'static Hash, V>,
        address: &Address,
    ) -> Result<bool, Flaw> {
        let cached = from.open_table(table)?.get_owned(&address.0)?;
        let cached = cached.map(|record| V::as_bytes(&record.value()).as_ref().to_vec());
        let stored = self.uncached.get(table.name(), &address.0);
        Ok(stored.is_ok_and(|stored| stored == cached))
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
    pub fn close(mut self) -> Result<(), Error> {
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
    pub fn sync(&mut self) -> Result<(), StoreError> {
        self.write(|_| Ok(Commit::Synced.with(())))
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

    /// Runs a transaction, and stops the store if it fails.
    fn write<T>(
        &mut self,
        apply: impl FnOnce(&mut Writing<'_>) -> Result<Done<T>, Flaw>,
    ) -> Result<T, StoreError> {
        self.refuse_if_failed()?;
        self.transact(apply).map_err(|flaw| {
            let error = self.told(flaw);
            self.failure = Some(error.clone());
            error
        })
    }

    /// Runs `apply` in a transaction, and ends that in the way that `apply` returns.
    fn transact<T>(
        &self,
        apply: impl FnOnce(&mut Writing<'_>) -> Result<Done<T>, Flaw>,
    ) -> Result<T, Flaw> {
        let mut to = begin(&self.redb, Durability::Immediate)?;
        let done = apply(&mut Writing::new(&to))?;
        match done.commit {
            Commit::Abort => {
                to.abort()?;
                // A repeated upload writes nothing, but is acknowledged as stored.
                self.uncached.check_path().map_err(redb::Error::Io)?;
            }
            Commit::Buffered => {
                to.set_durability(Durability::None)?;
                to.commit()?;
            }
            Commit::Synced => to.commit()?,
        }
        Ok(done.result)
    }

    fn count_entries(&mut self, placed: &[Placed]) {
        let entered = |placed: &&Placed| !placed.exists && placed.bin_id.is_some();
        for placed in placed.iter().filter(entered) {
            self.entries[usize::from(placed.bin)] += 1;
        }
    }

    /// Runs a transaction that removes a chunk, and returns whether the chunk existed.
    fn remove(
        &mut self,
        address: &Address,
        remove: fn(&mut Writing<'_>, &Address) -> Result<Done<bool>, Flaw>,
    ) -> Result<bool, StoreError> {
        let (existed, place) = self.write(|tables| {
            let place = tables.place(address)?;
            let done = remove(tables, address)?;
            Ok(done.commit.with((done.result, place)))
        })?;
        if let Some((bin, _)) = place {
            self.entries[usize::from(bin)] -= 1;
        }
        Ok(existed)
    }

    fn refuse_if_failed(&self) -> Result<(), StoreError> {
        self.damage().or(self.failure.clone()).map_or(Ok(()), Err)
    }

    /// Returns the error for the damage that a read has found, if any.
    fn damage(&self) -> Option<StoreError> {
        let damage = self.monitor.damage()?;
        Some(StoreError::Failed(format_smolstr!("{damage}")))
    }

    fn told(&self, flaw: Flaw) -> StoreError {
        if let Some(damage) = self.damage() {
            return damage;
        }
        let file = &self.file;
        StoreError::Failed(match flaw {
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
            let found = from.open_table(CHUNKS)?.get_owned(&address.0)?;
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

    fn is_upload(&self, address: &Address) -> Result<bool, StoreError> {
        self.read(|from| {
            let mark = from.open_table(EVICTABLE)?.get_owned(&address.0)?;
            let is_evictable = mark.is_some_and(|mark| mark.value());
            Ok(!is_evictable && from.open_table(CHUNKS)?.get(&address.0)?.is_some())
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

    fn other_stamps(&self, address: &Address) -> Result<Vec<Bytes>, StoreError> {
        if !self.may_have_stamps {
            return self.refuse_if_failed().map(|()| Vec::new());
        }
        self.read(|from| read_stamps(&from.open_table(STAMPS)?, address))
    }

    fn put(&mut self, mode: Mode, chunks: &[Chunk<Real>]) -> Result<Vec<Placed>, StoreError> {
        let overlay = self.overlay;
        let (placed, has_stamps) = self.write(|tables| {
            let done = store::put(tables, &overlay, mode, chunks)?;
            Ok(done.commit.with((done.result, tables.has_stamps()?)))
        })?;
        self.may_have_stamps = has_stamps;
        self.count_entries(&placed);
        Ok(placed)
    }

    fn evict(&mut self, address: &Address) -> Result<bool, StoreError> {
        self.remove(address, |tables, address| store::evict(tables, address))
    }

    fn delete(&mut self, address: &Address) -> Result<bool, StoreError> {
        self.remove(address, |tables, address| store::delete(tables, address))
    }

    fn tombstone(&self, address: &Address) -> Result<Option<Tombstone<Real>>, StoreError> {
        self.read(|from| {
            let found = from.open_table(TOMBSTONES)?.get_owned(&address.0)?;
            Ok(found.map(|found| {
                let (fingerprint, stamps) = found.value();
                Tombstone {
                    fingerprint,
                    stamps: split_stamps(stamps),
                }
            }))
        })
    }

    fn intervals(&self, peer: &Address, bin: u8) -> Result<Option<IntervalSet>, StoreError> {
        let key = interval_key(peer, bin.into());
        self.read(|from| {
            let found = from.open_table(INTERVALS)?.get_owned(key.as_str())?;
            found.map(|found| decode(&key, found.value())).transpose()
        })
    }

    fn set_intervals(
        &mut self,
        peer: &Address,
        bin: u8,
        set: &IntervalSet,
    ) -> Result<(), StoreError> {
        self.write(|tables| store::set_intervals(tables, peer, bin, set))
    }

    fn reset_intervals(
        &mut self,
        peer: Option<&Address>,
        below: Option<u8>,
    ) -> Result<u64, StoreError> {
        self.write(|tables| store::reset_intervals(tables, peer, below))
    }

    fn remove_intervals(&mut self, peer: &Address, bin: u8) -> Result<bool, StoreError> {
        self.write(|tables| store::remove_intervals(tables, peer, bin))
    }

    fn epochs(&self) -> Result<Vec<Epoch>, StoreError> {
        self.read(|from| read_epochs(&from.open_table(EPOCHS)?))
    }

    fn epoch_met(&self, peer: &Address) -> Result<Option<u64>, StoreError> {
        self.read(|from| {
            let met = from.open_table(MET)?.get_owned(&peer.0)?;
            Ok(met.map(|met| met.value()))
        })
    }

    fn meet_epoch(&mut self, peer: &Address, id: Option<u64>) -> Result<(), StoreError> {
        self.write(|tables| store::meet_epoch(tables, peer, id))
    }
}

impl Store<Real> for ChunkStore {
    fn begin_epoch(&mut self, id: NonZeroU64) -> Result<(), StoreError> {
        self.write(|tables| store::begin_epoch(tables, id))
    }

    fn end_epoch(&mut self) -> Result<(), StoreError> {
        self.write(|tables| store::end_epoch(tables))
    }

    fn accept(&mut self, batches: &Batches) -> Result<(), StoreError> {
        self.write(|tables| store::accept(tables, batches))
    }

    fn is_repairing(&self) -> bool {
        self.is_repairing
    }

    fn misses(&self, chunk: &Candidate<Real>) -> Result<bool, StoreError> {
        self.read(|from| chunk.is_missed(&Reading(from)))
    }

    fn end_repair(&mut self, lost: LostChunks) -> Result<Option<Missing>, StoreError> {
        let missing = self.write(|tables| end(tables, lost))?;
        self.is_repairing = false;
        Ok(missing)
    }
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
        to.open_table(STAMPS)?;
        to.open_table(EPOCHS)?;
        to.open_table(MET)?;
        to.open_table(EVICTABLE)?;
        to.open_table(TOMBSTONES)?;
        note_uploads(to)
    }

    /// Other records are decoded on demand, because they may not fit in memory, and redb has verified their checksums.
    fn read(&self, from: &ReadTransaction) -> Result<Metadata, Flaw> {
        Ok(Metadata {
            cluster: read_cluster(from)?,
            is_repairing: Reading(from).loss_record(LossRecord::Repairing)?.is_some(),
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
