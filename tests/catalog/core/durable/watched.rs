//! A store wrapper that counts the pairs that are read from it.

use std::cell::Cell;

use bytes::Bytes;
use concord_catalog::store::summary::{TableId, TableInfo};
use concord_catalog::store::{CommitAt, KeyRange, Mutation, Pair};
use concord_catalog::{Error, Level, Store};

pub(super) struct Watched<S> {
    pub(super) store: S,
    /// The number of pairs that were read.
    pub(super) reads: Cell<usize>,
}

impl<S: Store> Store for Watched<S> {
    type Checkpoint = S::Checkpoint;

    fn get_at(&self, key: &[u8], ts: u64) -> Result<Bytes, Error> {
        self.reads.update(|reads| reads + 1);
        self.store.get_at(key, ts)
    }

    fn exists_at(&self, key: &[u8], ts: u64) -> Result<bool, Error> {
        self.reads.update(|reads| reads + 1);
        self.store.exists_at(key, ts)
    }

    fn scan_at(&self, range: KeyRange<'_>, limit: usize, ts: u64) -> Result<Vec<Pair>, Error> {
        let pairs = self.store.scan_at(range, limit, ts)?;
        self.reads.update(|reads| reads + pairs.len());
        Ok(pairs)
    }

    fn reverse_scan_at(
        &self,
        range: KeyRange<'_>,
        limit: usize,
        ts: u64,
    ) -> Result<Vec<Pair>, Error> {
        let pairs = self.store.reverse_scan_at(range, limit, ts)?;
        self.reads.update(|reads| reads + pairs.len());
        Ok(pairs)
    }

    fn latest_commit_ts(&self, key: &[u8]) -> Result<Option<u64>, Error> {
        self.store.latest_commit_ts(key)
    }

    fn last_commit_ts(&self) -> Result<u64, Error> {
        self.store.last_commit_ts()
    }

    fn min_retained_ts(&self) -> Result<u64, Error> {
        self.store.min_retained_ts()
    }

    fn table_info(
        &self,
        level: Level,
        ts: u64,
        from: Option<&TableId>,
    ) -> Result<Option<TableInfo>, Error> {
        self.store.table_info(level, ts, from)
    }

    fn put_at(
        &mut self,
        key: Bytes,
        value: Bytes,
        commit_ts: u64,
        expire_at: u64,
    ) -> Result<(), Error> {
        self.store.put_at(key, value, commit_ts, expire_at)
    }

    fn delete_at(&mut self, key: Bytes, commit_ts: u64) -> Result<(), Error> {
        self.store.delete_at(key, commit_ts)
    }

    fn apply(&mut self, mutations: &[Mutation], start_ts: u64, at: CommitAt) -> Result<u64, Error> {
        self.store.apply(mutations, start_ts, at)
    }

    fn apply_built(
        &mut self,
        start_ts: u64,
        at: CommitAt,
        build: impl FnOnce(&Self, u64) -> Result<Vec<Mutation>, Error>,
    ) -> Result<u64, Error> {
        let commit_ts = at.choose(self.last_commit_ts()?)?;
        let mutations = build(self, commit_ts)?;
        self.apply(&mutations, start_ts, CommitAt::Exactly(commit_ts))
    }

    fn compact(&mut self, min_ts: u64) -> Result<(), Error> {
        self.store.compact(min_ts)
    }

    fn set_min_retained_ts(&mut self, ts: u64) -> Result<(), Error> {
        self.store.set_min_retained_ts(ts)
    }

    fn checkpoint(&mut self) -> Result<S::Checkpoint, Error> {
        self.store.checkpoint()
    }

    fn rollback(&mut self, to: &S::Checkpoint) -> Result<(), Error> {
        self.store.rollback(to)
    }
}
