//! A store wrapper that observes the requests made to it.

use bytes::Bytes;
use concord_catalog::store::summary::{TableId, TableInfo};
use concord_catalog::store::{CommitAt, KeyRange, Mutation, Pair};
use concord_catalog::{Error, Level, Store};

/// An observer that is notified before each store call.
pub(super) trait Watch {
    /// Called before each store call. An error makes the call fail without effect.
    fn called(&self) -> Result<(), Error> {
        Ok(())
    }

    /// Called with the number of pairs that a call reads.
    fn reads(&self, _pairs: usize) {}
}

pub(super) struct Watched<S, W> {
    pub(super) store: S,
    pub(super) watch: W,
}

impl<S: Store, W: Watch> Store for Watched<S, W> {
    type Checkpoint = S::Checkpoint;

    fn get_at(&self, key: &[u8], ts: u64) -> Result<Bytes, Error> {
        self.watch.called()?;
        self.watch.reads(1);
        self.store.get_at(key, ts)
    }

    fn exists_at(&self, key: &[u8], ts: u64) -> Result<bool, Error> {
        self.watch.called()?;
        self.watch.reads(1);
        self.store.exists_at(key, ts)
    }

    fn scan_at(&self, range: KeyRange<'_>, limit: usize, ts: u64) -> Result<Vec<Pair>, Error> {
        self.watch.called()?;
        let pairs = self.store.scan_at(range, limit, ts)?;
        self.watch.reads(pairs.len());
        Ok(pairs)
    }

    fn reverse_scan_at(
        &self,
        range: KeyRange<'_>,
        limit: usize,
        ts: u64,
    ) -> Result<Vec<Pair>, Error> {
        self.watch.called()?;
        let pairs = self.store.reverse_scan_at(range, limit, ts)?;
        self.watch.reads(pairs.len());
        Ok(pairs)
    }

    fn latest_commit_ts(&self, key: &[u8]) -> Result<Option<u64>, Error> {
        self.watch.called()?;
        self.store.latest_commit_ts(key)
    }

    fn last_commit_ts(&self) -> Result<u64, Error> {
        self.watch.called()?;
        self.store.last_commit_ts()
    }

    fn min_retained_ts(&self) -> Result<u64, Error> {
        self.watch.called()?;
        self.store.min_retained_ts()
    }

    fn table_info(
        &self,
        level: Level,
        ts: u64,
        from: Option<&TableId>,
    ) -> Result<Option<TableInfo>, Error> {
        self.watch.called()?;
        self.store.table_info(level, ts, from)
    }

    fn put_at(
        &mut self,
        key: Bytes,
        value: Bytes,
        commit_ts: u64,
        expire_at: u64,
    ) -> Result<(), Error> {
        self.watch.called()?;
        self.store.put_at(key, value, commit_ts, expire_at)
    }

    fn delete_at(&mut self, key: Bytes, commit_ts: u64) -> Result<(), Error> {
        self.watch.called()?;
        self.store.delete_at(key, commit_ts)
    }

    fn apply(&mut self, mutations: &[Mutation], start_ts: u64, at: CommitAt) -> Result<u64, Error> {
        self.watch.called()?;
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
        self.watch.called()?;
        self.store.compact(min_ts)
    }

    fn set_min_retained_ts(&mut self, ts: u64) -> Result<(), Error> {
        self.watch.called()?;
        self.store.set_min_retained_ts(ts)
    }

    fn checkpoint(&mut self) -> Result<S::Checkpoint, Error> {
        self.watch.called()?;
        self.store.checkpoint()
    }

    fn rollback(&mut self, to: &S::Checkpoint) -> Result<(), Error> {
        self.watch.called()?;
        self.store.rollback(to)
    }
}
