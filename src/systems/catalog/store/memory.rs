//! An in-memory multi-version store that can be cloned, compared and hashed.

use std::fmt;
use std::ops::Bound;

use bytes::Bytes;
use concord_base::map::SortedMap;
use serde::Serialize;

use super::rules::{self, Version};
use super::summary::{Summary, TableId, TableInfo};
use super::{CommitAt, KeyRange, Mutation, Op, Pair, Store};
use crate::derived::Derived;
use crate::error::Error;
use crate::keys;
use crate::settings::Level;

/// The minimum number of keys for which a store keeps a summary of its routes. Fewer are faster to read directly.
const MANY: usize = 33;

/// An in-memory store. With n keys and v versions of a key, a read or write takes O(log n + log v), and a write below
/// existing versions O(v). A scan takes O(log n) plus the entries that it visits. A checkpoint is a copy that shares
/// keys and values.
#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
pub struct Memory {
    /// The versions of each key: a non-empty list in strictly ascending timestamp order.
    keys: SortedMap<Bytes, Vec<Version>>,
    last_commit_ts: u64,
    min_retained_ts: u64,
    /// A summary of the route records; absent while there are few keys.
    #[serde(skip)]
    summary: Derived<Summary>,
}

impl fmt::Debug for Memory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Memory")
            .field("keys", &self.keys)
            .field("last_commit_ts", &self.last_commit_ts)
            .field("min_retained_ts", &self.min_retained_ts)
            .finish()
    }
}

impl Default for Memory {
    /// Creates an empty store with both global timestamps at 0 (spec 5.1).
    fn default() -> Self {
        Self {
            keys: SortedMap::new(),
            last_commit_ts: 0,
            min_retained_ts: 0,
            summary: Derived::NONE,
        }
    }
}

impl Memory {
    fn refuse_if_compacted(&self, ts: u64) -> Result<(), Error> {
        rules::check_read(ts, self.min_retained_ts)
    }

    fn visible(&self, key: &[u8], ts: u64) -> Option<&Bytes> {
        value_at(self.keys.get(key)?, ts)
    }

    /// Returns the key-value pairs of `range` that are visible at `ts`.
    fn pairs<'a>(
        &'a self,
        range: KeyRange<'a>,
        ts: u64,
    ) -> impl DoubleEndedIterator<Item = Pair> + 'a {
        let to = range.end.map_or(Bound::Unbounded, Bound::Excluded);
        let keys = self.keys.iter_within(Bound::Included(range.start), to);
        keys.filter_map(move |(key, versions)| {
            let value = value_at(versions, ts)?;
            Some(Pair {
                key: key.clone(),
                value: value.clone(),
            })
        })
    }

    fn write(&mut self, key: Bytes, version: Version) {
        let versions = self.keys.or_default(key);
        match versions.binary_search_by_key(&version.ts, |version| version.ts) {
            Ok(at) => versions[at] = version,
            Err(at) => versions.insert(at, version),
        }
    }

    fn write_alone(&mut self, key: Bytes, version: Version) {
        self.last_commit_ts = self.last_commit_ts.max(version.ts);
        if let Some(summary) = &mut self.summary.0 {
            summary.wrote(&key, &version);
        }
        self.write(key, version);
        self.summarise();
    }

    /// Builds the summary of route records, if it is missing and the store has enough keys.
    fn summarise(&mut self) {
        if self.summary.0.is_some() || self.keys.len() < MANY {
            return;
        }
        let mut summary = Summary::default();
        let (from, to) = (keys::ROUTE_PREFIX, keys::ROUTE_END);
        let routes = self
            .keys
            .iter_within(Bound::Included(from), Bound::Excluded(to));
        for (key, versions) in routes {
            versions
                .iter()
                .for_each(|version| summary.wrote(key, version));
        }
        self.summary = Derived::of(summary);
    }
}

impl Store for Memory {
    type Checkpoint = Self;

    fn get_at(&self, key: &[u8], ts: u64) -> Result<Bytes, Error> {
        self.refuse_if_compacted(ts)?;
        self.visible(key, ts).cloned().ok_or(Error::KeyNotFound)
    }

    fn exists_at(&self, key: &[u8], ts: u64) -> Result<bool, Error> {
        self.refuse_if_compacted(ts)?;
        Ok(self.visible(key, ts).is_some())
    }

    fn scan_at(&self, range: KeyRange<'_>, limit: usize, ts: u64) -> Result<Vec<Pair>, Error> {
        self.refuse_if_compacted(ts)?;
        Ok(self.pairs(range, ts).take(limit).collect())
    }

    fn reverse_scan_at(
        &self,
        range: KeyRange<'_>,
        limit: usize,
        ts: u64,
    ) -> Result<Vec<Pair>, Error> {
        self.refuse_if_compacted(ts)?;
        Ok(self.pairs(range, ts).rev().take(limit).collect())
    }

    fn latest_commit_ts(&self, key: &[u8]) -> Result<Option<u64>, Error> {
        let newest = self.keys.get(key).and_then(|versions| versions.last());
        Ok(newest.map(|version| version.ts))
    }

    fn last_commit_ts(&self) -> Result<u64, Error> {
        Ok(self.last_commit_ts)
    }

    fn min_retained_ts(&self) -> Result<u64, Error> {
        Ok(self.min_retained_ts)
    }

    fn table_info(
        &self,
        level: Level,
        ts: u64,
        from: Option<&TableId>,
    ) -> Result<Option<TableInfo>, Error> {
        self.refuse_if_compacted(ts)?;
        let summary = self.summary.0.as_ref();
        let summary = summary.filter(|_| ts <= self.last_commit_ts);
        Ok(summary.and_then(|summary| summary.at(level, ts, from)))
    }

    fn put_at(
        &mut self,
        key: Bytes,
        value: Bytes,
        commit_ts: u64,
        expire_at: u64,
    ) -> Result<(), Error> {
        self.write_alone(key, Version::put(commit_ts, value, expire_at));
        Ok(())
    }

    fn delete_at(&mut self, key: Bytes, commit_ts: u64) -> Result<(), Error> {
        self.write_alone(key, Version::tombstone(commit_ts));
        Ok(())
    }

    fn apply(&mut self, mutations: &[Mutation], start_ts: u64, at: CommitAt) -> Result<u64, Error> {
        let commit_ts = at.choose(self.last_commit_ts)?;
        rules::check_conflicts(mutations, start_ts, |key| self.latest_commit_ts(key))?;
        let is_unknown = |mutation: &Mutation| mutation.op == Op::Unknown;
        if let Some(index) = mutations.iter().position(is_unknown) {
            return Err(Error::UnknownOp { index });
        }
        let last = self.last_commit_ts;
        self.last_commit_ts = last.max(commit_ts);
        for (index, mutation) in mutations.iter().enumerate() {
            let version = rules::version(index, mutation, commit_ts)?;
            self.write(mutation.key.clone(), version);
        }
        match &mut self.summary.0 {
            Some(summary) => summary.committed(mutations, commit_ts, last),
            None => self.summarise(),
        }
        Ok(commit_ts)
    }

    fn apply_built(
        &mut self,
        start_ts: u64,
        at: CommitAt,
        build: impl FnOnce(&Self, u64) -> Result<Vec<Mutation>, Error>,
    ) -> Result<u64, Error> {
        let commit_ts = at.choose(self.last_commit_ts)?;
        let mutations = build(self, commit_ts)?;
        self.apply(&mutations, start_ts, CommitAt::Exactly(commit_ts))
    }

    fn compact(&mut self, min_ts: u64) -> Result<(), Error> {
        self.keys.change_each(|versions| {
            let old = versions.partition_point(|version| version.ts <= min_ts);
            versions.drain(..old.saturating_sub(1));
        });
        // Compaction may have removed the invalid records.
        self.summary.0.take_if(|summary| !summary.is_sound());
        self.set_min_retained_ts(min_ts)
    }

    fn set_min_retained_ts(&mut self, ts: u64) -> Result<(), Error> {
        self.min_retained_ts = self.min_retained_ts.max(ts);
        Ok(())
    }

    fn checkpoint(&mut self) -> Result<Self, Error> {
        Ok(self.clone())
    }

    fn rollback(&mut self, to: &Self) -> Result<(), Error> {
        self.clone_from(to);
        Ok(())
    }
}

/// Returns the value visible at `ts` among the versions of one key (spec 5.2).
fn value_at(versions: &[Version], ts: u64) -> Option<&Bytes> {
    let old = versions.partition_point(|version| version.ts <= ts);
    versions[..old].last()?.value_at(ts)
}
