//! A multi-version store (spec 5) that keeps the meaning of each record beside its bytes.

use std::collections::BTreeMap;

use bytes::Bytes;
use concord_catalog::Route;
use concord_catalog::delta::Delta;
use concord_catalog::store::{Mutation, Op};

use super::records::{delta_record, number_record, route_record};
use super::{Code, Outcome, ensure};

pub(crate) const VERSION: &[u8] = b"!dist|meta|version";
pub(crate) const NEXT_ID: &[u8] = b"!dist|meta|next_route_id";
pub(crate) const FLOOR: &[u8] = b"!dist|meta|delta_floor";
pub(crate) const ROUTES: &[u8] = b"!dist|route|";
pub(crate) const DELTAS: &[u8] = b"!dist|delta|";

pub(crate) fn numbered(prefix: &[u8], number: u64) -> Bytes {
    [prefix, &number.to_be_bytes()].concat().into()
}

#[derive(Clone)]
pub(crate) enum Content {
    Tombstone,
    Number(u64),
    Route(Route),
    Delta(Delta),
    Malformed,
}

#[derive(Clone)]
pub(crate) struct Record {
    pub(crate) key: Bytes,
    pub(crate) content: Content,
    pub(crate) bytes: Bytes,
    pub(crate) expire_at: u64,
}

impl Record {
    pub(crate) fn new(key: Bytes, bytes: Vec<u8>, content: Content) -> Self {
        Record {
            key,
            content,
            bytes: bytes.into(),
            expire_at: 0,
        }
    }

    pub(crate) fn tombstone(key: Bytes) -> Self {
        Self::new(key, Vec::new(), Content::Tombstone)
    }

    pub(crate) fn number(key: Bytes, number: u64) -> Self {
        Self::new(key, number_record(number), Content::Number(number))
    }

    pub(crate) fn route(route: &Route, codec: u8) -> Self {
        let split_at = route.split_at.filter(|_| codec != 1);
        let stored = Route {
            split_at,
            ..route.clone()
        };
        Self::new(
            numbered(ROUTES, route.id),
            route_record(route, codec),
            Content::Route(stored),
        )
    }

    pub(crate) fn delta(delta: Delta) -> Self {
        Self::new(
            numbered(DELTAS, delta.version),
            delta_record(&delta),
            Content::Delta(delta),
        )
    }

    pub(crate) fn mutation(&self) -> Mutation {
        let op = match self.content {
            Content::Tombstone => Op::Delete,
            _ => Op::Put {
                value: self.bytes.clone(),
                expire_at: self.expire_at,
            },
        };
        Mutation {
            key: self.key.clone(),
            op,
        }
    }
}

#[derive(Clone, Default)]
pub(crate) struct PlainStore {
    /// The records of each key with their timestamps, in ascending order.
    versions: BTreeMap<Bytes, Vec<(u64, Record)>>,
    pub(crate) last_ts: u64,
    pub(crate) retained_ts: u64,
}

impl PlainStore {
    fn check_retained(&self, ts: u64) -> Outcome {
        ensure(ts == 0 || ts >= self.retained_ts, "read_ts_compacted")
    }

    pub(crate) fn get(&self, key: &[u8], ts: u64) -> Outcome<Option<&Record>> {
        self.check_retained(ts)?;
        Ok(self
            .versions
            .get(key)
            .and_then(|versions| visible(versions, ts)))
    }

    pub(crate) fn scan(&self, prefix: &'static [u8], ts: u64) -> Outcome<Vec<&Record>> {
        self.check_retained(ts)?;
        let later = self.versions.range(Bytes::from_static(prefix)..);
        let within = later.take_while(|(key, _)| prefix.is_empty() || key.starts_with(prefix));
        Ok(within
            .filter_map(|(_, versions)| visible(versions, ts))
            .collect())
    }

    pub(crate) fn latest_ts(&self, key: &[u8]) -> Option<u64> {
        Some(self.versions.get(key)?.last()?.0)
    }

    pub(crate) fn next_ts(&self) -> Outcome<u64> {
        self.last_ts
            .checked_add(1)
            .ok_or("catalog_version_overflow")
    }

    pub(crate) fn write(&mut self, record: Record, ts: u64) {
        self.last_ts = self.last_ts.max(ts);
        let versions = self.versions.entry(record.key.clone()).or_default();
        let at = versions.partition_point(|(written, _)| *written <= ts);
        versions.insert(at, (ts, record));
    }

    pub(crate) fn compact(&mut self, min_ts: u64) {
        self.retained_ts = self.retained_ts.max(min_ts);
        for versions in self.versions.values_mut() {
            let oldest = versions.iter().rposition(|(ts, _)| *ts <= min_ts);
            versions.drain(..oldest.unwrap_or(0));
        }
    }

    pub(crate) fn commit(
        &mut self,
        batch: Vec<Record>,
        read_ts: u64,
        min_ts: u64,
        conflict: Code,
    ) -> Outcome<u64> {
        let ts = self.next_ts()?.max(min_ts);
        ensure(
            batch
                .iter()
                .all(|record| self.latest_ts(&record.key) <= Some(read_ts)),
            conflict,
        )?;
        for record in batch {
            self.write(record, ts);
        }
        Ok(ts)
    }
}

fn visible(versions: &[(u64, Record)], ts: u64) -> Option<&Record> {
    let (_, record) = versions.iter().rfind(|(written, _)| *written <= ts)?;
    let is_absent =
        matches!(record.content, Content::Tombstone) || (1..=ts).contains(&record.expire_at);
    (!is_absent).then_some(record)
}

pub(crate) fn mutations(batch: &[Record]) -> Vec<Mutation> {
    batch.iter().map(Record::mutation).collect()
}
