//! The interface of a multi-version key-value store (spec 5), and an in-memory implementation.

mod memory;
pub mod rules;
mod shared;
pub mod summary;

use bytes::Bytes;
pub use memory::Memory;
use serde::{Deserialize, Serialize};
use summary::{TableId, TableInfo};

use super::error::Error;
use super::settings::Level;

/// A half-open range of keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeyRange<'a> {
    /// The inclusive start; empty to start at the first key.
    pub start: &'a [u8],
    /// The exclusive end; `None` if unbounded.
    pub end: Option<&'a [u8]>,
}

impl<'a> KeyRange<'a> {
    /// The range of all keys.
    pub const ALL: Self = Self::new(b"", None);

    /// Creates the range from `start` up to, but excluding, `end`.
    pub const fn new(start: &'a [u8], end: Option<&'a [u8]>) -> Self {
        Self { start, end }
    }

    /// Returns whether the range is empty, that is, its end is not above its start.
    pub fn is_empty(&self) -> bool {
        self.end.is_some_and(|end| end <= self.start)
    }
}

/// A key with its visible value.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Pair {
    pub key: Bytes,
    /// The key's value at the read timestamp.
    pub value: Bytes,
}

/// One write of a batch.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Mutation {
    pub key: Bytes,
    pub op: Op,
}

/// The operation that a mutation performs on its key.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Op {
    /// Writes a value.
    Put {
        /// The value, which may be empty.
        value: Bytes,
        /// The timestamp at which the value expires; 0 means never.
        expire_at: u64,
    },
    /// Deletes the key.
    Delete,
    /// An unrecognized operation. A batch that contains one is rejected.
    Unknown,
}

impl Mutation {
    /// Creates a mutation without validating it.
    pub const fn new(key: Bytes, op: Op) -> Self {
        Self { key, op }
    }

    /// Creates a put that never expires.
    pub const fn put(key: Bytes, value: Bytes) -> Self {
        let expire_at = 0;
        Self::new(key, Op::Put { value, expire_at })
    }

    /// Creates a deletion.
    pub const fn delete(key: Bytes) -> Self {
        Self::new(key, Op::Delete)
    }
}

/// The choice of a batch's commit timestamp.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CommitAt {
    /// Commits at exactly this timestamp, regardless of the store's last commit timestamp.
    Exactly(u64),
    /// Commits at the larger of this timestamp and the last commit timestamp plus one, chosen atomically with the write
    /// (spec 6.2 step 13). An overflow fails with `VersionOverflow`, before conflicts are checked.
    After(u64),
}

impl CommitAt {
    /// Returns the commit timestamp, given the store's last commit timestamp.
    ///
    /// # Errors
    /// `VersionOverflow` of [`CommitAt::After`].
    pub fn choose(self, last_commit_ts: u64) -> Result<u64, Error> {
        match self {
            Self::Exactly(ts) => Ok(ts),
            Self::After(at_least) => match last_commit_ts.checked_add(1) {
                Some(next) => Ok(next.max(at_least)),
                None => Err(Error::VersionOverflow),
            },
        }
    }
}

/// The contract of a multi-version store (spec 5). Every call is one atomic step. A failed call changed nothing, unless
/// it fails with [`Error::Backend`], which any call on a persistent store may.
///
/// A store may protect its catalog, as the database does (spec 5.4). A write can then also fail with `ReservedKey` or
/// `TimestampTooLarge`, and the oldest readable timestamp never exceeds the last commit timestamp.
pub trait Store {
    /// A saved state that [`Store::rollback`] restores.
    type Checkpoint;

    /// Returns the value visible at `ts` (spec 5.2).
    ///
    /// # Errors
    /// `ReadTsCompacted`; `KeyNotFound` if nothing is visible.
    fn get_at(&self, key: &[u8], ts: u64) -> Result<Bytes, Error>;

    /// Returns whether a value is visible at `ts` (spec 5.2).
    ///
    /// # Errors
    /// `ReadTsCompacted`.
    fn exists_at(&self, key: &[u8], ts: u64) -> Result<bool, Error>;

    /// Returns up to `limit` pairs visible at `ts`, in ascending key order (spec 5.2). A range whose end is not above
    /// its start is empty.
    ///
    /// # Errors
    /// `ReadTsCompacted`.
    fn scan_at(&self, range: KeyRange<'_>, limit: usize, ts: u64) -> Result<Vec<Pair>, Error>;

    /// Like [`Store::scan_at`], but in descending key order, starting from the end of the range.
    ///
    /// # Errors
    /// `ReadTsCompacted`.
    fn reverse_scan_at(
        &self,
        range: KeyRange<'_>,
        limit: usize,
        ts: u64,
    ) -> Result<Vec<Pair>, Error>;

    /// Returns the timestamp of a key's newest version, including tombstones and expired versions, or `None` if it
    /// never had one. It never fails with `ReadTsCompacted`.
    ///
    /// # Errors
    /// If the backend fails.
    fn latest_commit_ts(&self, key: &[u8]) -> Result<Option<u64>, Error>;

    /// Returns the largest commit timestamp so far, including those of empty batches (spec 5.3); initially 0.
    ///
    /// # Errors
    /// If the backend fails.
    fn last_commit_ts(&self) -> Result<u64, Error>;

    /// Returns the oldest readable timestamp (spec 5.2); 0 if all are readable.
    ///
    /// # Errors
    /// If the backend fails.
    fn min_retained_ts(&self) -> Result<u64, Error>;

    /// Returns the id of the route table at `ts` and the splits that lead to it from the table `from`, if all route
    /// records are known to be valid at `level`. Returning `None` is always correct, and makes a split read all routes.
    /// A store that supports this keeps a [`summary::Summary`].
    ///
    /// # Errors
    /// `ReadTsCompacted`.
    fn table_info(
        &self,
        level: Level,
        ts: u64,
        from: Option<&TableId>,
    ) -> Result<Option<TableInfo>, Error> {
        let _ = (level, ts, from);
        Ok(None)
    }

    /// Writes a version, replacing any version with the same timestamp, without a conflict check (spec 5.3). An
    /// `expire_at` of 0 means never.
    ///
    /// # Errors
    /// If the backend fails.
    fn put_at(
        &mut self,
        key: Bytes,
        value: Bytes,
        commit_ts: u64,
        expire_at: u64,
    ) -> Result<(), Error>;

    /// Like [`Store::put_at`], but writes a tombstone.
    ///
    /// # Errors
    /// If the backend fails.
    fn delete_at(&mut self, key: Bytes, commit_ts: u64) -> Result<(), Error>;

    /// Applies a batch of mutations atomically (spec 5.3), and returns the commit timestamp.
    ///
    /// # Errors
    /// In this order: `VersionOverflow` of [`CommitAt::After`], `WriteConflict`, `UnknownOp`.
    fn apply(&mut self, mutations: &[Mutation], start_ts: u64, at: CommitAt) -> Result<u64, Error>;

    /// Chooses the commit timestamp, calls `build` with it, and applies the resulting batch, in one atomic step (spec
    /// 13.8). `build` may read the store, and sees it before the batch.
    ///
    /// # Errors
    /// In this order: `VersionOverflow` of [`CommitAt::After`], an error of `build`, an error of [`Store::apply`].
    fn apply_built(
        &mut self,
        start_ts: u64,
        at: CommitAt,
        build: impl FnOnce(&Self, u64) -> Result<Vec<Mutation>, Error>,
    ) -> Result<u64, Error>
    where
        Self: Sized;

    /// Drops, for every key, the versions older than the newest one at or below `min_ts`, and raises the
    /// oldest readable timestamp to `min_ts` (spec 5.3).
    ///
    /// # Errors
    /// If the backend fails.
    fn compact(&mut self, min_ts: u64) -> Result<(), Error>;

    /// Raises the oldest readable timestamp (spec 5.3); a smaller one changes nothing.
    ///
    /// # Errors
    /// If the backend fails.
    fn set_min_retained_ts(&mut self, ts: u64) -> Result<(), Error>;

    /// Returns a checkpoint of the complete state, including the last commit and oldest readable timestamps (spec 5.3).
    ///
    /// # Errors
    /// If the backend fails.
    fn checkpoint(&mut self) -> Result<Self::Checkpoint, Error>;

    /// Restores a checkpoint of this store. A checkpoint can be restored repeatedly.
    ///
    /// # Errors
    /// If the backend fails.
    fn rollback(&mut self, to: &Self::Checkpoint) -> Result<(), Error>;
}
