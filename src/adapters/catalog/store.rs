//! The catalog's multi-version store (spec section 5), implemented on the embedded database redb.
//!
//! Each call is one transaction. A read sees the versions and global numbers of one commit. A write checks for
//! conflicts, chooses its timestamp and updates versions and numbers atomically, and is synced before the call returns.
//! The assumptions of [`crate::Database`] apply. Memory use is bounded by the cache and the requested data, however
//! much is stored. Tested with killed processes and on a simulated disk (`tests/catalog/node/{kill,disk}.rs`).

use std::fmt;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use bytes::Bytes;
use concord_catalog::store::rules::{self, Version};
use concord_catalog::store::summary::{Summary, TableId, TableInfo};
use concord_catalog::store::{CommitAt, KeyRange, Mutation, Pair};
use concord_catalog::{Error as StoreError, Level, Store, keys};
use data_encoding::HEXLOWER;
use redb::{
    AccessGuard, Durability, ReadOnlyTable, ReadTransaction, ReadableDatabase, ReadableTable,
    StorageBackend, StorageError, Table, TableDefinition, WriteTransaction,
};
use smol_str::format_smolstr;

use super::{guard, record};
use crate::database::file::{self, Kind, begin};
use crate::database::monitor::Monitor;
use crate::database::schema::Flaw;
use crate::error::Error;
use crate::integrity::Damage;

/// The format of a multi-version store.
pub(crate) const FORMAT: &str = "concord/1 versions";

/// A key and a timestamp. redb compares tuples element by element, so the versions of a key are adjacent. In one
/// concatenated byte string they would interleave with the versions of longer keys.
type VersionKey = (&'static [u8], u64);

/// The table of all versions of all keys, encoded by [`record`].
const VERSIONS: TableDefinition<'_, VersionKey, &[u8]> = TableDefinition::new("versions");

/// The table of the last commit timestamp and the oldest readable timestamp, by name. A missing entry is 0.
const NUMBERS: TableDefinition<'_, &str, u64> = TableDefinition::new("numbers");

const LAST_COMMIT_TS: &str = "last_commit_ts";
const MIN_RETAINED_TS: &str = "min_retained_ts";

/// An open multi-version store. Only one process can open it; clones share it across threads.
///
/// Every write is durable when it returns. After a failed write or a read of damaged data, all calls fail until the file is reopened. A read or
/// write of one key takes O(log n) in the total number of versions. A scan visits every version of the keys in its
/// range, so compaction keeps it fast.
///
/// The store protects its catalog. It refuses raw writes of the catalog's keys, and timestamps that leave too few for
/// later commits. A compaction ends at the last commit.
#[derive(Clone)]
pub struct MvccStore(Arc<Shared>);

struct Shared {
    /// Name of the file, for errors.
    file: String,
    redb: redb::Database,
    monitor: Monitor,
    /// A summary of the committed route records, built when a split first needs it. A writer holds this lock from
    /// before its commit until it has updated the summary.
    summary: Mutex<Option<Summary>>,
    /// The first write failure or damage, after which all calls fail.
    failure: OnceLock<StoreError>,
}

/// A snapshot of the store that can be restored later. Until it is dropped, it retains the space of overwritten data.
/// It does not outlive the process.
pub struct Checkpoint(ReadTransaction);

impl MvccStore {
    /// Opens or creates the store in this file, with a page cache of about `cache` bytes. Verifies the whole file.
    ///
    /// The file is created atomically, as by [`crate::Database::open`].
    ///
    /// # Errors
    /// If the file is not an intact store, or is in use. The file is then unchanged.
    pub fn open(path: impl AsRef<Path>, cache: usize) -> Result<Self, Error> {
        let path = path.as_ref();
        let opened = file::open(path, &MvccFile { cache })?;
        Ok(Self::new(path.display().to_string(), opened))
    }

    /// Opens the store in `storage`, or creates one if `storage` is empty. `name` appears in errors.
    ///
    /// # Errors
    /// As [`MvccStore::open`].
    pub fn with_backend(
        name: &str,
        storage: impl StorageBackend,
        cache: usize,
    ) -> Result<Self, Error> {
        let opened = file::with_backend(name, storage, &MvccFile { cache })?;
        Ok(Self::new(name.to_owned(), opened))
    }

    fn new(file: String, opened: file::Opened<()>) -> Self {
        Self(Arc::new(Shared {
            file,
            redb: opened.redb,
            monitor: opened.monitor,
            summary: Mutex::new(None),
            failure: OnceLock::new(),
        }))
    }

    /// Returns the failure that stopped the store, if any.
    pub fn failure(&self) -> Option<&StoreError> {
        let Some(damage) = self.0.monitor.damage() else {
            return self.0.failure.get();
        };
        Some(self.0.failure.get_or_init(|| StoreError::Backend {
            reason: format_smolstr!("{damage}"),
        }))
    }

    /// Returns the incomplete commit that opening discarded, if any. A crash leaves one only for a call that did not
    /// return.
    pub fn torn_tail(&self) -> Option<Damage> {
        self.0.monitor.torn_tail()
    }

    /// Closes the file cleanly, so that the next open needs no repair. If other handles exist, the file is closed when
    /// the last one is dropped.
    ///
    /// # Errors
    /// If closing fails. All writes are still durable.
    pub fn close(self) -> Result<(), Error> {
        let Some(Shared { file, redb, .. }) = Arc::into_inner(self.0) else {
            return Ok(());
        };
        redb.close().map_err(|error| Error::InDoubt {
            file,
            cause: error.to_string(),
        })
    }

    fn read<T>(
        &self,
        read: impl FnOnce(&ReadTables) -> Result<T, AbortReason>,
    ) -> Result<T, StoreError> {
        self.refuse_if_failed()?;
        let begun = self.0.redb.begin_read().map_err(Flaw::from);
        let read = begun
            .and_then(|from| ReadTables::new(&from))
            .map_err(AbortReason::from)
            .and_then(|from| read(&from));
        if self.0.monitor.damage().is_some() {
            self.refuse_if_failed()?;
        }
        read.map_err(|stop| self.told(stop))
    }

    /// Runs `write` in one transaction and commits it; if `write` fails, nothing changes. `note` updates the summary.
    fn write<T>(
        &self,
        write: impl FnOnce(&mut WriteTables<'_>) -> Result<T, AbortReason>,
        note: impl FnOnce(&mut Option<Summary>, &T),
    ) -> Result<T, StoreError> {
        let begun = begin(&self.0.redb, Durability::Immediate);
        // Checked here, where no other write is in progress.
        self.refuse_if_failed()?;
        let written = begun
            .map_err(Flaw::from)
            .map_err(AbortReason::from)
            .and_then(|to| {
                let told = write(&mut WriteTables::new(&to)?)?;
                let mut summary = self.summary();
                to.commit().map_err(Flaw::from)?;
                note(&mut summary, &told);
                Ok(told)
            });
        written.map_err(|stop| {
            let has_failed = matches!(stop, AbortReason::Failed(_));
            let error = self.told(stop);
            if has_failed {
                let failure = self.failure();
                failure
                    .unwrap_or_else(|| self.0.failure.get_or_init(|| error))
                    .clone()
            } else {
                error
            }
        })
    }

    fn write_alone(&self, key: &[u8], version: &Version) -> Result<(), StoreError> {
        self.write(
            |to| {
                guard::check_timestamp(version.ts, to.number(LAST_COMMIT_TS)?)?;
                guard::check_key(self, key, 0)?;
                to.commit_at(version.ts)?;
                Ok(to.insert(key, version)?)
            },
            |summary, ()| {
                if let Some(summary) = summary {
                    summary.wrote(key, version);
                }
            },
        )
    }

    fn summary(&self) -> MutexGuard<'_, Option<Summary>> {
        self.0.summary.lock().unwrap_or_else(|poisoned| {
            // A thread panicked between a commit and the update of the summary.
            let mut summary = poisoned.into_inner();
            *summary = None;
            summary
        })
    }

    fn refuse_if_failed(&self) -> Result<(), StoreError> {
        self.failure().cloned().map_or(Ok(()), Err)
    }

    fn told(&self, stop: AbortReason) -> StoreError {
        let file = &self.0.file;
        let reason = match stop {
            AbortReason::Refused(error) => return error,
            AbortReason::Failed(Flaw::Database(error)) => format_smolstr!("{file}: {error}"),
            AbortReason::Failed(Flaw::Record(record)) => format_smolstr!("{file}: {record}"),
        };
        StoreError::Backend { reason }
    }
}

impl Store for MvccStore {
    type Checkpoint = Checkpoint;

    fn get_at(&self, key: &[u8], ts: u64) -> Result<Bytes, StoreError> {
        self.read(|from| {
            from.visible(key, ts)?
                .ok_or(AbortReason::Refused(StoreError::KeyNotFound))
        })
    }

    fn exists_at(&self, key: &[u8], ts: u64) -> Result<bool, StoreError> {
        self.read(|from| Ok(from.visible(key, ts)?.is_some()))
    }

    fn scan_at(&self, range: KeyRange<'_>, limit: usize, ts: u64) -> Result<Vec<Pair>, StoreError> {
        self.read(|from| from.scan(Order::Ascending, range, limit, ts))
    }

    fn reverse_scan_at(
        &self,
        range: KeyRange<'_>,
        limit: usize,
        ts: u64,
    ) -> Result<Vec<Pair>, StoreError> {
        self.read(|from| from.scan(Order::Descending, range, limit, ts))
    }

    fn latest_commit_ts(&self, key: &[u8]) -> Result<Option<u64>, StoreError> {
        self.read(|from| Ok(from.latest(key)?))
    }

    fn last_commit_ts(&self) -> Result<u64, StoreError> {
        self.read(|from| Ok(from.number(LAST_COMMIT_TS)?))
    }

    fn min_retained_ts(&self) -> Result<u64, StoreError> {
        self.read(|from| Ok(from.min_retained_ts()?))
    }

    fn table_info(
        &self,
        level: Level,
        ts: u64,
        from: Option<&TableId>,
    ) -> Result<Option<TableInfo>, StoreError> {
        let mut summary = self.summary();
        self.read(|tables| {
            rules::check_read(ts, tables.min_retained_ts()?)?;
            if ts > tables.number(LAST_COMMIT_TS)? {
                return Ok(None);
            }
            let summary = summary.get_or_insert_with(|| tables.summary());
            Ok(summary.at(level, ts, from))
        })
    }

    fn put_at(
        &mut self,
        key: Bytes,
        value: Bytes,
        commit_ts: u64,
        expire_at: u64,
    ) -> Result<(), StoreError> {
        self.write_alone(&key, &Version::put(commit_ts, value, expire_at))
    }

    fn delete_at(&mut self, key: Bytes, commit_ts: u64) -> Result<(), StoreError> {
        self.write_alone(&key, &Version::tombstone(commit_ts))
    }

    fn apply(
        &mut self,
        mutations: &[Mutation],
        start_ts: u64,
        at: CommitAt,
    ) -> Result<u64, StoreError> {
        let written = self.write(
            |to| to.apply(self, start_ts, at, |_| Ok(mutations)),
            |summary, written| written.note(summary),
        )?;
        Ok(written.commit_ts)
    }

    fn apply_built(
        &mut self,
        start_ts: u64,
        at: CommitAt,
        build: impl FnOnce(&Self, u64) -> Result<Vec<Mutation>, StoreError>,
    ) -> Result<u64, StoreError> {
        let written = self.write(
            // There is no other writer, so `build` reads the state at the start of this transaction.
            |to| to.apply(self, start_ts, at, |commit_ts| build(self, commit_ts)),
            |summary, written| written.note(summary),
        )?;
        Ok(written.commit_ts)
    }

    fn compact(&mut self, min_ts: u64) -> Result<(), StoreError> {
        self.write(
            |to| {
                to.retain_from(min_ts)?;
                // There is no other writer, so this is the state at the start of the transaction.
                let before = self.0.redb.begin_read().map_err(Flaw::from)?;
                Ok(to.drop_shadowed(&ReadTables::new(&before)?, min_ts)?)
            },
            |summary, ()| {
                // Compaction may have removed the invalid records.
                summary.take_if(|summary| !summary.is_sound());
            },
        )
    }

    fn set_min_retained_ts(&mut self, ts: u64) -> Result<(), StoreError> {
        self.write(|to| Ok(to.retain_from(ts)?), |_, ()| {})
    }

    fn checkpoint(&mut self) -> Result<Checkpoint, StoreError> {
        self.refuse_if_failed()?;
        let begun = self.0.redb.begin_read().map(Checkpoint);
        begun.map_err(|error| self.told(AbortReason::Failed(error.into())))
    }

    fn rollback(&mut self, to: &Checkpoint) -> Result<(), StoreError> {
        self.write(
            |tables| {
                // There is no other writer, so this is the state at the start of the transaction.
                let before = self.0.redb.begin_read().map_err(Flaw::from)?;
                Ok(tables.become_as(&ReadTables::new(&before)?, &ReadTables::new(&to.0)?)?)
            },
            |summary, ()| *summary = None,
        )
    }
}

impl fmt::Debug for MvccStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MvccStore")
            .field("file", &self.0.file)
            .field("failure", &self.failure())
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Checkpoint").finish_non_exhaustive()
    }
}

/// The reason why a transaction is aborted.
enum AbortReason {
    /// The store's rules reject the operation, for example with a write conflict.
    Refused(StoreError),
    /// The database failed or is corrupt.
    Failed(Flaw),
}

impl From<StoreError> for AbortReason {
    fn from(error: StoreError) -> Self {
        Self::Refused(error)
    }
}

impl From<Flaw> for AbortReason {
    fn from(flaw: Flaw) -> Self {
        Self::Failed(flaw)
    }
}

#[derive(Clone, Copy)]
enum Order {
    Ascending,
    Descending,
}

/// A batch of mutations that a transaction has written, kept to update the route summary.
struct Batch<B> {
    mutations: B,
    commit_ts: u64,
    /// The timestamp of the previous commit.
    last: u64,
}

impl<B: AsRef<[Mutation]>> Batch<B> {
    fn note(&self, summary: &mut Option<Summary>) {
        if let Some(summary) = summary {
            summary.committed(self.mutations.as_ref(), self.commit_ts, self.last);
        }
    }
}

/// The store's two redb tables, opened in one transaction.
struct Tables<V, N> {
    versions: V,
    numbers: N,
}

type ReadTables =
    Tables<ReadOnlyTable<VersionKey, &'static [u8]>, ReadOnlyTable<&'static str, u64>>;
type WriteTables<'t> = Tables<Table<'t, VersionKey, &'static [u8]>, Table<'t, &'static str, u64>>;

/// A row of the versions table.
type Entry<'a> = (AccessGuard<'a, VersionKey>, AccessGuard<'a, &'static [u8]>);

impl<V, N> Tables<V, N>
where
    V: ReadableTable<VersionKey, &'static [u8]>,
    N: ReadableTable<&'static str, u64>,
{
    fn number(&self, name: &str) -> Result<u64, Flaw> {
        Ok(self.numbers.get(name)?.map_or(0, |number| number.value()))
    }

    /// Returns the oldest readable timestamp. Releases up to 0.2.0 may have stored one beyond the last commit, but have
    /// kept the versions that are visible at that commit.
    fn min_retained_ts(&self) -> Result<u64, Flaw> {
        let stored = self.number(MIN_RETAINED_TS)?;
        Ok(stored.min(self.number(LAST_COMMIT_TS)?))
    }

    /// Returns the newest version of `key` at or below `ts`.
    fn newest(&self, key: &[u8], ts: u64) -> Result<Option<Entry<'_>>, Flaw> {
        Ok(self
            .versions
            .range((key, 0)..=(key, ts))?
            .next_back()
            .transpose()?)
    }

    fn latest(&self, key: &[u8]) -> Result<Option<u64>, Flaw> {
        let newest = self.newest(key, u64::MAX)?;
        Ok(newest.map(|(place, _)| place.value().1))
    }

    fn visible(&self, key: &[u8], ts: u64) -> Result<Option<Bytes>, AbortReason> {
        rules::check_read(ts, self.min_retained_ts()?)?;
        match self.newest(key, ts)? {
            Some(entry) => Ok(value_at(&entry, ts)?),
            None => Ok(None),
        }
    }

    /// Summarizes all versions of route records. An unreadable record is reported only when it is requested.
    fn summary(&self) -> Summary {
        let mut summary = Summary::default();
        let (from, to) = (keys::ROUTE_PREFIX, keys::ROUTE_END);
        let read = self.versions.range((from, 0)..(to, 0)).and_then(|routes| {
            routes.into_iter().try_for_each(|entry| {
                let (place, record) = entry?;
                let (key, ts) = place.value();
                match record::decode(ts, record.value()) {
                    Ok(version) => summary.wrote(key, &version),
                    Err(_) => summary.spoil(),
                }
                Ok(())
            })
        });
        if read.is_err() {
            summary.spoil();
        }
        summary
    }

    fn scan(
        &self,
        order: Order,
        range: KeyRange<'_>,
        limit: usize,
        ts: u64,
    ) -> Result<Vec<Pair>, AbortReason> {
        rules::check_read(ts, self.min_retained_ts()?)?;
        if range.is_empty() {
            return Ok(Vec::new());
        }
        let versions = match range.end {
            Some(end) => self.versions.range((range.start, 0)..(end, 0)),
            None => self.versions.range((range.start, 0)..),
        };
        let versions = versions.map_err(Flaw::from)?;
        Ok(match order {
            Order::Ascending => pairs(versions, order, limit, ts)?,
            Order::Descending => pairs(versions.rev(), order, limit, ts)?,
        })
    }
}

impl ReadTables {
    fn new(from: &ReadTransaction) -> Result<Self, Flaw> {
        Ok(Self {
            versions: from.open_table(VERSIONS)?,
            numbers: from.open_table(NUMBERS)?,
        })
    }
}

impl<'t> WriteTables<'t> {
    fn new(to: &'t WriteTransaction) -> Result<Self, Flaw> {
        Ok(Self {
            versions: to.open_table(VERSIONS)?,
            numbers: to.open_table(NUMBERS)?,
        })
    }

    /// Raises the last commit timestamp to `ts`.
    fn commit_at(&mut self, ts: u64) -> Result<(), Flaw> {
        let last = self.number(LAST_COMMIT_TS)?;
        if self.number(MIN_RETAINED_TS)? > last {
            // Otherwise the oldest readable timestamp would rise with each commit.
            self.numbers.insert(MIN_RETAINED_TS, last)?;
        }
        self.numbers.insert(LAST_COMMIT_TS, last.max(ts))?;
        Ok(())
    }

    /// Raises the oldest readable timestamp to `ts`, but not beyond the last commit, at which the catalog is read.
    fn retain_from(&mut self, ts: u64) -> Result<(), Flaw> {
        let ts = ts.clamp(self.min_retained_ts()?, self.number(LAST_COMMIT_TS)?);
        self.numbers.insert(MIN_RETAINED_TS, ts)?;
        Ok(())
    }

    fn insert(&mut self, key: &[u8], version: &Version) -> Result<(), Flaw> {
        let record = record::encode(version);
        self.versions.insert((key, version.ts), record.as_slice())?;
        Ok(())
    }

    /// Writes the batch that `build` returns for the commit timestamp. `before` reads the store without this transaction.
    fn apply<B: AsRef<[Mutation]>>(
        &mut self,
        before: &MvccStore,
        start_ts: u64,
        at: CommitAt,
        build: impl FnOnce(u64) -> Result<B, StoreError>,
    ) -> Result<Batch<B>, AbortReason> {
        let last = self.number(LAST_COMMIT_TS)?;
        let commit_ts = at.choose(last)?;
        guard::check_timestamp(commit_ts, last)?;
        let batch = build(commit_ts)?;
        let mutations = batch.as_ref();
        rules::check_conflicts::<AbortReason>(mutations, start_ts, |key| Ok(self.latest(key)?))?;
        guard::check_batch(before, mutations, commit_ts)?;
        self.commit_at(commit_ts)?;
        for (index, mutation) in mutations.iter().enumerate() {
            let version = rules::version(index, mutation, commit_ts)?;
            self.insert(&mutation.key, &version)?;
        }
        Ok(Batch {
            mutations: batch,
            commit_ts,
            last,
        })
    }

    /// Drops, for each key, the versions older than the newest one at or below `min_ts`. `before` is a snapshot of the
    /// table.
    fn drop_shadowed(&mut self, before: &ReadTables, min_ts: u64) -> Result<(), Flaw> {
        let mut older: Option<AccessGuard<'_, VersionKey>> = None;
        for entry in before.versions.iter()? {
            let (place, _) = entry?;
            let (key, ts) = place.value();
            if ts > min_ts {
                continue;
            }
            let shadowed = older.filter(|older| older.value().0 == key);
            if let Some(shadowed) = shadowed {
                self.versions.remove(shadowed.value())?;
            }
            older = Some(place);
        }
        Ok(())
    }

    /// Replaces the contents of the tables, which `before` shows, with those of `other`.
    fn become_as(&mut self, before: &ReadTables, other: &ReadTables) -> Result<(), Flaw> {
        for entry in before.versions.iter()? {
            let (place, _) = entry?;
            if other.versions.get(place.value())?.is_none() {
                self.versions.remove(place.value())?;
            }
        }
        for entry in other.versions.iter()? {
            let (place, record) = entry?;
            self.versions.insert(place.value(), record.value())?;
        }
        for name in [LAST_COMMIT_TS, MIN_RETAINED_TS] {
            self.numbers.insert(name, other.number(name)?)?;
        }
        Ok(())
    }
}

/// Returns up to `limit` key-value pairs that are visible at `ts`. `order` is the order of `versions`.
fn pairs<'a>(
    versions: impl Iterator<Item = Result<Entry<'a>, StorageError>>,
    order: Order,
    limit: usize,
    ts: u64,
) -> Result<Vec<Pair>, Flaw> {
    let mut pairs = Vec::new();
    // The newest version so far, at or below `ts`, of the current key.
    let mut newest: Option<Entry<'a>> = None;
    for entry in versions {
        let entry = entry?;
        let (key, version_ts) = entry.0.value();
        if version_ts > ts {
            continue;
        }
        match (&newest, order) {
            (Some((place, _)), Order::Descending) if place.value().0 == key => continue,
            (Some((place, _)), Order::Ascending) if place.value().0 == key => {}
            (Some(passed), _) => pairs.extend(pair(passed, ts)?),
            (None, _) => {}
        }
        if pairs.len() >= limit {
            return Ok(pairs);
        }
        newest = Some(entry);
    }
    if let Some(last) = &newest {
        pairs.extend(pair(last, ts)?);
    }
    Ok(pairs)
}

fn pair(newest: &Entry<'_>, ts: u64) -> Result<Option<Pair>, Flaw> {
    let value = value_at(newest, ts)?;
    Ok(value.map(|value| Pair {
        key: Bytes::copy_from_slice(newest.0.value().0),
        value,
    }))
}

/// Returns the value visible at `ts`, given the newest version at or below `ts`.
fn value_at((place, record): &Entry<'_>, ts: u64) -> Result<Option<Bytes>, Flaw> {
    let (key, version_ts) = place.value();
    let version = record::decode(version_ts, record.value());
    let version = version.map_err(|found| {
        let key = HEXLOWER.encode(key);
        Flaw::Record(format!("version {version_ts} of key {key}: {found}"))
    })?;
    Ok(version.value_at(ts).cloned())
}

/// The database file format ([`Kind`]) of a multi-version store.
struct MvccFile {
    cache: usize,
}

impl Kind for MvccFile {
    type Opened = ();

    fn format(&self) -> String {
        FORMAT.to_owned()
    }

    fn cache(&self) -> usize {
        self.cache
    }

    fn make(&self, to: &WriteTransaction) -> Result<(), redb::Error> {
        to.open_table(VERSIONS)?;
        to.open_table(NUMBERS)?;
        Ok(())
    }

    /// Loads nothing on opening: the records may not fit in memory, and redb has verified their checksums. They are
    /// validated on access.
    fn read(&self, _: &ReadTransaction) -> Result<(), Flaw> {
        Ok(())
    }
}
