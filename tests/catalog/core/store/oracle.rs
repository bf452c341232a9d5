//! A reference store (spec 5) that answers each query by scanning a flat list of writes.

use bytes::Bytes;
use concord_catalog::store::{CommitAt, Mutation, Op, Pair};

/// A reference store: the writes that were not replaced or compacted, the last commit timestamp and the minimum
/// retained timestamp. Errors are the codes of spec 15.8.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct History {
    /// The writes, sorted so that equivalent histories are equal.
    writes: Vec<Write>,
    last_commit_ts: u64,
    min_retained_ts: u64,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
struct Write {
    key: Bytes,
    ts: u64,
    value: Option<Bytes>,
    expire_at: u64,
}

impl History {
    /// Writes a value. It never expires if `expire_at` is 0.
    pub(super) fn put(&mut self, key: &Bytes, value: &Bytes, ts: u64, expire_at: u64) {
        self.last_commit_ts = self.last_commit_ts.max(ts);
        self.write(key, Some(value.clone()), ts, expire_at);
    }

    /// Writes a tombstone.
    pub(super) fn delete(&mut self, key: &Bytes, ts: u64) {
        self.last_commit_ts = self.last_commit_ts.max(ts);
        self.write(key, None, ts, 0);
    }

    /// Commits a batch and returns its timestamp, or the error code.
    pub(super) fn commit(
        &mut self,
        batch: &[Mutation],
        start_ts: u64,
        at: CommitAt,
    ) -> Result<u64, &'static str> {
        let ts = match at {
            CommitAt::Exactly(ts) => ts,
            CommitAt::After(_) if self.last_commit_ts == u64::MAX => {
                return Err("catalog_version_overflow");
            }
            CommitAt::After(ts) => ts.max(self.last_commit_ts + 1),
        };
        let is_late = |write: &Write| {
            write.ts > start_ts && batch.iter().any(|mutation| mutation.key == write.key)
        };
        if self.writes.iter().any(is_late) {
            return Err("write_conflict");
        }
        if batch.iter().any(|mutation| mutation.op == Op::Unknown) {
            return Err("unknown_op");
        }
        self.last_commit_ts = self.last_commit_ts.max(ts);
        for mutation in batch {
            match &mutation.op {
                Op::Put { value, expire_at } => {
                    self.write(&mutation.key, Some(value.clone()), ts, *expire_at);
                }
                Op::Delete => self.write(&mutation.key, None, ts, 0),
                Op::Unknown => {}
            }
        }
        Ok(ts)
    }

    /// Drops the versions that are shadowed by a newer one at or below `min_ts`.
    pub(super) fn compact(&mut self, min_ts: u64) {
        let all = self.writes.clone();
        self.writes.retain(|write| {
            let mut others = all.iter();
            !others.any(|other| other.key == write.key && write.ts < other.ts && other.ts <= min_ts)
        });
        self.set_min_retained_ts(min_ts);
    }

    /// Refuses reads below `ts` from now on.
    pub(super) fn set_min_retained_ts(&mut self, ts: u64) {
        self.min_retained_ts = self.min_retained_ts.max(ts);
    }

    /// Returns the value of a key at a timestamp.
    pub(super) fn get(&self, key: &[u8], ts: u64) -> Result<Bytes, &'static str> {
        self.guard(ts)?;
        self.visible(key, ts).ok_or("key_not_found")
    }

    /// Returns whether a key has a value at a timestamp.
    pub(super) fn exists(&self, key: &[u8], ts: u64) -> Result<bool, &'static str> {
        self.guard(ts)?;
        Ok(self.visible(key, ts).is_some())
    }

    /// Returns the first `limit` pairs of a range, in ascending order.
    pub(super) fn scan(
        &self,
        start: &[u8],
        end: Option<&[u8]>,
        limit: usize,
        ts: u64,
    ) -> Result<Vec<Pair>, &'static str> {
        let mut pairs = self.pairs(start, end, ts)?;
        pairs.truncate(limit);
        Ok(pairs)
    }

    /// Returns the last `limit` pairs of a range, in descending order.
    pub(super) fn reverse_scan(
        &self,
        start: &[u8],
        end: Option<&[u8]>,
        limit: usize,
        ts: u64,
    ) -> Result<Vec<Pair>, &'static str> {
        let mut pairs = self.pairs(start, end, ts)?;
        pairs.reverse();
        pairs.truncate(limit);
        Ok(pairs)
    }

    /// Returns the timestamp of a key's newest write.
    pub(super) fn latest_commit_ts(&self, key: &[u8]) -> Option<u64> {
        let writes = self.writes.iter().filter(|write| write.key == key);
        writes.map(|write| write.ts).max()
    }

    /// Returns the highest timestamp of any write or batch.
    pub(super) fn last_commit_ts(&self) -> u64 {
        self.last_commit_ts
    }

    /// Returns the timestamp below which reads are refused.
    pub(super) fn min_retained_ts(&self) -> u64 {
        self.min_retained_ts
    }

    fn write(&mut self, key: &Bytes, value: Option<Bytes>, ts: u64, expire_at: u64) {
        let is_same = |write: &Write| write.key == key && write.ts == ts;
        self.writes.retain(|write| !is_same(write));
        self.writes.push(Write {
            key: key.clone(),
            ts,
            value,
            expire_at,
        });
        self.writes.sort();
    }

    fn guard(&self, ts: u64) -> Result<(), &'static str> {
        match ts {
            0 | u64::MAX => Ok(()),
            ts if ts < self.min_retained_ts => Err("read_ts_compacted"),
            _ => Ok(()),
        }
    }

    fn visible(&self, key: &[u8], ts: u64) -> Option<Bytes> {
        let writes = self.writes.iter();
        let writes = writes.filter(|write| write.key == key && write.ts <= ts);
        let newest = writes.max_by_key(|write| write.ts)?;
        let is_expired = newest.expire_at != 0 && newest.expire_at <= ts;
        newest.value.clone().filter(|_| !is_expired)
    }

    fn pairs(&self, start: &[u8], end: Option<&[u8]>, ts: u64) -> Result<Vec<Pair>, &'static str> {
        self.guard(ts)?;
        let mut keys: Vec<&Bytes> = self.writes.iter().map(|write| &write.key).collect();
        keys.dedup();
        keys.retain(|key| start <= key.as_ref() && end.is_none_or(|end| key.as_ref() < end));
        let pair = |key: &Bytes| {
            let value = self.visible(key, ts)?;
            let key = key.clone();
            Some(Pair { key, value })
        };
        Ok(keys.into_iter().filter_map(pair).collect())
    }
}
