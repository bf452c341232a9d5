//! The durable route table and its delta log (spec 6, 7, 13.3 and 13.4).

use std::collections::BTreeMap;

use bytes::Bytes;
use concord_catalog::Route;
use concord_catalog::delta::{Change, Delta};
use concord_catalog::durable::{Changes, Snapshot, Split};

use super::store::{
    Content, DELTAS, FLOOR, NEXT_ID, PlainStore, ROUTES, Record, VERSION, numbered,
};
use super::{Code, Outcome, ensure, validate};
use crate::oracle::{contains, is_disjoint, route_flaw, sort};

pub(crate) const MISMATCH: Code = "catalog_version_mismatch";
pub(crate) const CONFLICT: Code = "distribution_catalog_conflict";
const OVERFLOW: Code = "catalog_version_overflow";
const INVALID_DELTA: Code = "catalog_invalid_delta_record";

/// The number of deltas that the log retains, which is also the maximum that one commit deletes.
pub(crate) const WINDOW: u64 = 1024;

#[derive(Clone)]
pub(crate) struct PlainCatalog {
    pub(crate) store: PlainStore,
    pub(crate) level: u8,
    pub(crate) is_strict: bool,
}

#[derive(Clone)]
pub(crate) struct PlannedSave {
    /// The new version and table, with the timestamp of the save's reads.
    pub(crate) table: Snapshot,
    pub(crate) batch: Vec<Record>,
}

#[derive(Clone)]
pub(crate) struct PlannedSplit {
    pub(crate) read_ts: u64,
    version: u64,
    pub(crate) children: [Route; 2],
}

impl PlainCatalog {
    /// Returns the number under a key, or 0 if there is none.
    fn number(&self, key: &[u8], ts: u64, invalid: Code) -> Outcome<u64> {
        match self.store.get(key, ts)?.map(|record| &record.content) {
            None => Ok(0),
            Some(&Content::Number(number)) if number > 0 || key == VERSION => Ok(number),
            Some(_) => Err(invalid),
        }
    }

    pub(crate) fn version(&self, ts: u64) -> Outcome<u64> {
        self.number(VERSION, ts, "catalog_invalid_version_record")
    }

    pub(crate) fn floor(&self, ts: u64) -> Outcome<u64> {
        self.number(FLOOR, ts, INVALID_DELTA)
    }

    fn counter(&self, ts: u64) -> Outcome<u64> {
        self.number(NEXT_ID, ts, "catalog_invalid_next_route_id")
    }

    pub(crate) fn next_id(&self, ts: u64) -> Outcome<u64> {
        match self.counter(ts)? {
            0 => id_floor(&self.routes(ts)?),
            stored => Ok(stored),
        }
    }

    pub(crate) fn routes(&self, ts: u64) -> Outcome<Vec<Route>> {
        let mut routes = Vec::new();
        for record in self.store.scan(ROUTES, ts)? {
            ensure(
                record.key.len() == ROUTES.len() + 8,
                "catalog_invalid_route_key",
            )?;
            let route = match &record.content {
                Content::Route(route) if self.level == 2 || record.bytes[0] == 1 => route,
                _ => return Err("catalog_invalid_route_record"),
            };
            route_flaw(route).map_or(Ok(()), Err)?;
            ensure(
                record.key.ends_with(&route.id.to_be_bytes()),
                "catalog_route_key_id_mismatch",
            )?;
            routes.push(route.clone());
        }
        sort(&mut routes);
        Ok(routes)
    }

    pub(crate) fn snapshot(&self, read_ts: u64) -> Outcome<Snapshot> {
        Ok(Snapshot {
            version: self.version(read_ts)?,
            routes: self.routes(read_ts)?,
            read_ts,
        })
    }

    pub(crate) fn plan_save(&self, expected: u64, mut routes: Vec<Route>) -> Outcome<PlannedSave> {
        validate(&routes, "catalog_duplicate_route_id")?;
        sort(&mut routes);
        ensure(
            !self.is_strict || is_disjoint(&routes),
            "catalog_route_overlap",
        )?;
        let read_ts = self.store.last_ts;
        ensure(self.version(read_ts)? == expected, MISMATCH)?;
        ensure(expected < u64::MAX && read_ts < u64::MAX, OVERFLOW)?;
        let existing = self.routes(read_ts)?;
        let counter = self.counter(read_ts)?.max(id_floor(&existing)?);
        let is_retired = |route: &Route| route.id < counter && find(&existing, route.id).is_none();
        ensure(
            !self.is_strict || !routes.iter().any(is_retired),
            "catalog_route_id_retired",
        )?;
        let counter = counter.max(id_floor(&routes)?);

        let version = expected + 1;
        let mut batch = Vec::new();
        let mut by_id = BTreeMap::new();
        for change in difference(&existing, &routes) {
            batch.push(self.record(&change));
            by_id.insert(change.route_id, change);
        }
        self.append_delta(&mut batch, read_ts, version, by_id.into_values().collect())?;
        batch.extend(numbers(version, counter));
        Ok(PlannedSave {
            table: Snapshot {
                version,
                routes,
                read_ts,
            },
            batch,
        })
    }

    pub(crate) fn plan_split(
        &self,
        expected: u64,
        route_id: u64,
        key: Bytes,
    ) -> Outcome<PlannedSplit> {
        const NO_ID: Code = "distribution_route_id_overflow";
        let Snapshot {
            version,
            routes,
            read_ts,
        } = self.snapshot(self.store.last_ts)?;
        ensure(version == expected, CONFLICT)?;
        let parent = find(&routes, route_id).ok_or("distribution_unknown_route")?;
        ensure(
            key != parent.start && Some(&key) != parent.end.as_ref(),
            "distribution_split_key_at_boundary",
        )?;
        ensure(
            contains(&parent.start, parent.end.as_deref(), &key),
            "distribution_invalid_split_key",
        )?;
        let id = self
            .counter(read_ts)?
            .max(id_floor(&routes).or(Err(NO_ID))?);
        ensure(id < u64::MAX, NO_ID)?;
        ensure(version < u64::MAX, OVERFLOW)?;
        ensure(id + 1 < u64::MAX, NO_ID)?;
        Ok(PlannedSplit {
            read_ts,
            version: version + 1,
            children: children(parent, [id, id + 1], key),
        })
    }

    /// Returns the result and the batch of a split that commits next.
    pub(crate) fn build_split(&self, plan: &PlannedSplit) -> Outcome<(Split, Vec<Record>)> {
        let commit_ts = self.store.next_ts()?;
        let version = plan.version;
        let split_at = (self.level == 2).then_some(commit_ts);
        let [left, right] = plan
            .children
            .clone()
            .map(|child| Route { split_at, ..child });
        let changes = vec![
            Change::delete(left.parent.expect("a child has a parent")),
            Change::upsert(left.clone()),
            Change::upsert(right.clone()),
        ];
        let mut batch = Vec::from_iter(changes.iter().map(|change| self.record(change)));
        batch.extend(numbers(version, right.id + 1));
        self.append_delta(&mut batch, plan.read_ts, version, changes)?;
        Ok((
            Split {
                commit_ts,
                left,
                right,
                version,
            },
            batch,
        ))
    }

    fn record(&self, change: &Change) -> Record {
        match &change.route {
            Some(route) => Record::route(route, self.level),
            None => Record::tombstone(numbered(ROUTES, change.route_id)),
        }
    }

    pub(crate) fn append_delta(
        &self,
        batch: &mut Vec<Record>,
        ts: u64,
        version: u64,
        changes: Vec<Change>,
    ) -> Outcome {
        if self.level == 1 {
            return Ok(());
        }
        let previous = version - 1;
        ensure(self.version(ts)? == previous, "catalog_delta_base_mismatch")?;
        let old = match self.floor(ts)? {
            0 => version,
            floor => floor,
        };
        let new = old.max(version.saturating_sub(WINDOW) + 1);
        batch.push(Record::delta(Delta {
            previous,
            version,
            changes,
        }));
        batch.push(Record::number(FLOOR.into(), new));
        for expired in (old..new).take(WINDOW as usize) {
            batch.push(Record::tombstone(numbered(DELTAS, expired)));
        }
        Ok(())
    }

    pub(crate) fn changes_since(&self, cursor: u64, limit: i64) -> Outcome<Changes> {
        ensure(limit > 0, "catalog_delta_limit_invalid")?;
        let ts = self.store.last_ts;
        let current = self.version(ts)?;
        ensure(cursor <= current, "catalog_delta_version_future")?;
        if cursor < current {
            let floor = self.floor(ts)?;
            ensure(floor <= current, INVALID_DELTA)?;
            if !(1..=cursor + 1).contains(&floor) {
                return self.snapshot(ts).map(Changes::Reset);
            }
        }
        let mut deltas = Vec::new();
        for previous in (cursor..current).take(limit as usize) {
            let record = self.store.get(&numbered(DELTAS, previous + 1), ts)?;
            match record.map(|record| &record.content) {
                Some(Content::Delta(delta)) if delta.previous == previous => {
                    deltas.push(delta.clone())
                }
                Some(Content::Delta(_)) | None => return Err("catalog_delta_version_gap"),
                Some(_) => return Err(INVALID_DELTA),
            }
        }
        Ok(Changes::Deltas(deltas))
    }
}

pub(crate) fn find(routes: &[Route], id: u64) -> Option<&Route> {
    routes.iter().find(|route| route.id == id)
}

/// Returns the deletions and then the upserts that turn one table into another.
pub(crate) fn difference(old: &[Route], new: &[Route]) -> Vec<Change> {
    let gone = old.iter().filter(|route| find(new, route.id).is_none());
    let changed = new
        .iter()
        .filter(|route| find(old, route.id) != Some(route));
    gone.map(|route| Change::delete(route.id))
        .chain(changed.cloned().map(Change::upsert))
        .collect()
}

pub(crate) fn children(parent: &Route, ids: [u64; 2], key: Bytes) -> [Route; 2] {
    let [mut left, mut right] = ids.map(|id| Route {
        id,
        // A draft can have a route with the invalid id 0.
        parent: (parent.id != 0).then_some(parent.id),
        ..parent.clone()
    });
    left.end = Some(key.clone());
    right.start = key;
    [left, right]
}

fn numbers(version: u64, next_id: u64) -> [Record; 2] {
    [
        Record::number(VERSION.into(), version),
        Record::number(NEXT_ID.into(), next_id),
    ]
}

fn id_floor(routes: &[Route]) -> Outcome<u64> {
    let largest = routes.iter().map(|route| route.id).fold(0, u64::max);
    largest.checked_add(1).ok_or("catalog_route_id_overflow")
}
