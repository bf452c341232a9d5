//! Compares the contents of the store and the engines, and their answers to queries, with the reference.

use bytes::Bytes;
use concord_catalog::codec::encode_delta;
use concord_catalog::delta::{Change, ChangeKind, Delta};
use concord_catalog::durable::{self, Snapshot};
use concord_catalog::index::Index;
use concord_catalog::machine::StateLayout as _;
use concord_catalog::store::{KeyRange, Pair};
use concord_catalog::{Engine, Error, Level, Settings, Store as _};
use concord_checker::cluster::letter;
use concord_model_harness::world::require;

use super::cluster::Cluster;
use super::environment::USER_KEYS;
use super::generator::Generator;
use super::properties::{
    Checked, ENGINE_IS_DISJOINT, ENGINE_MATCHES, ENGINE_MIRRORS, HISTORY_MATCHES, STORE_MATCHES,
    VALID_COMMITS, compare,
};
use super::reference::Outcome;
use super::reference::catalog::{difference, find};
use super::reference::engine::{HISTORY, PlainEngine, STALE, validate_delta};
use super::reference::records::delta_record;
use crate::display;
use crate::oracle::{contains, is_disjoint, is_engine_disjoint, owner, owner_in};

pub(super) fn coded<T>(result: Result<T, Error>) -> Outcome<T> {
    result.map_err(|error| error.code())
}

impl Cluster {
    pub(super) fn check_records(&self, ts: u64) -> Checked {
        let actual = coded(self.core.store().scan_at(KeyRange::ALL, usize::MAX, ts));
        let expected = self.catalog.store.scan(b"", ts);
        compare!(
            STORE_MATCHES,
            actual.as_ref().err(),
            expected.as_ref().err(),
            "the error of a scan at {ts}"
        );
        let actual = actual.unwrap_or_default();
        let expected = expected.unwrap_or_default();
        for at in 0..actual.len().max(expected.len()) {
            let actual = actual.get(at).map(|pair| (&pair.key, &pair.value));
            let expected = expected.get(at).map(|record| (&record.key, &record.bytes));
            compare!(
                STORE_MATCHES,
                actual,
                expected,
                "record {at} at timestamp {ts}"
            );
        }
        Ok(())
    }

    /// Returns the timestamp of the core's last commit.
    pub(super) fn core_ts(&self) -> u64 {
        self.core.store().last_commit_ts().unwrap_or(0)
    }

    /// Checks the store after a change, reads the new table, and wakes the watchers.
    pub(super) fn check_store(&mut self) -> Checked {
        let store = self.core.store();
        let ts = self.catalog.store.last_ts;
        compare!(
            STORE_MATCHES,
            store.last_commit_ts(),
            Ok(ts),
            "the last commit timestamp"
        );
        compare!(
            STORE_MATCHES,
            store.min_retained_ts(),
            Ok(self.catalog.store.retained_ts),
            "the oldest readable timestamp"
        );
        self.highest_ts = self.highest_ts.max(self.core_ts());
        let table = durable::snapshot(store, &self.config.settings);
        let next_id = durable::next_route_id(store, &self.config.settings);
        let is_readable = table.is_ok();
        if let Ok(table) = table {
            self.table = table;
        }
        self.next_id = next_id.unwrap_or(self.next_id);
        for node in &mut self.nodes {
            node.is_synced = false;
        }
        if !self.defers_records {
            self.check_records(ts)?;
        }
        self.check_summary(is_readable)
    }

    /// Checks the store after a save or a split.
    pub(super) fn check_commit(&mut self) -> Checked {
        let first_unused = self.next_id;
        self.check_store()?;
        if !self.config.keeps_commits() {
            return Ok(());
        }
        let Snapshot {
            version, routes, ..
        } = &self.table;
        compare!(
            VALID_COMMITS,
            *version,
            self.committed.len() as u64,
            "the new version"
        );
        require!(
            VALID_COMMITS,
            is_disjoint(routes),
            "version {version} should be refused because its routes overlap, but the store commits {}",
            display::table(routes)
        );
        require!(
            VALID_COMMITS,
            first_unused <= self.next_id,
            "the next route id should be at least {first_unused}, but is {}",
            self.next_id
        );
        let previous = &self.committed[self.committed.len() - 1];
        for id in routes.iter().map(|route| route.id) {
            let is_allocated = (first_unused..self.next_id).contains(&id);
            require!(
                VALID_COMMITS,
                is_allocated || find(previous, id).is_some(),
                "the new route #{id} of version {version} should have an unused id, at least {first_unused} and below {}",
                self.next_id
            );
        }
        self.committed.push(routes.clone());
        Ok(())
    }

    pub(super) fn check_engine(&self, node: u8) -> Checked {
        let (engine, plain) = self.engines(node);
        compare_engines(node, engine, plain)
    }

    /// Reads the catalog, the delta log and ranges of the store, at current and past timestamps.
    pub(super) fn read(&mut self, random: &mut Generator) -> Checked {
        let store = &*self.core.store_mut();
        let settings = &self.config.settings;
        let catalog = &self.catalog;
        let now = catalog.store.last_ts;
        let ts = random.near(&[now, now, now / 2, catalog.store.retained_ts, u64::MAX]);
        compare!(
            STORE_MATCHES,
            coded(durable::snapshot_at(store, ts, settings)),
            catalog.snapshot(ts),
            "the snapshot at {ts}"
        );
        compare!(
            STORE_MATCHES,
            coded(durable::next_route_id_at(store, ts, settings)),
            catalog.next_id(ts),
            "the next id at {ts}"
        );
        compare!(
            STORE_MATCHES,
            coded(durable::next_route_id(store, settings)),
            catalog.next_id(now),
            "the next id"
        );
        compare!(
            STORE_MATCHES,
            coded(durable::version(store)),
            catalog.version(now),
            "the version"
        );
        for _ in 0..3 {
            let cursor = random.near(&[self.table.version, catalog.floor(now).unwrap_or(0)]);
            let limit = random.pick(&[-1, 0, 1, 1, 2, 5]);
            let changes = coded(durable::changes_since(store, cursor, limit, settings));
            compare!(
                STORE_MATCHES,
                changes,
                catalog.changes_since(cursor, limit),
                "the log after version {cursor} with limit {limit}"
            );
        }

        let start = random.pick(USER_KEYS);
        let end = random.pick(USER_KEYS);
        let exists = catalog.store.get(start, ts).map(|record| record.is_some());
        compare!(
            STORE_MATCHES,
            coded(store.exists_at(start, ts)),
            exists,
            "the existence of {} at {ts}",
            display::key(start)
        );
        compare!(
            STORE_MATCHES,
            store.latest_commit_ts(start),
            Ok(catalog.store.latest_ts(start)),
            "the last write of {}",
            display::key(start)
        );
        let range = KeyRange::new(start, random.pick(&[Some(end), None]));
        let limit = random.below(5);
        let mut records = catalog.store.scan(b"", ts);
        for actual in [
            store.scan_at(range, limit, ts),
            store.reverse_scan_at(range, limit, ts),
        ] {
            let within = records
                .iter()
                .flatten()
                .filter(|record| contains(start, range.end, &record.key));
            let pairs = within.take(limit).map(|record| Pair {
                key: record.key.clone(),
                value: record.bytes.clone(),
            });
            let expected = exists.and(Ok(Vec::from_iter(pairs)));
            compare!(
                STORE_MATCHES,
                coded(actual),
                expected,
                "a scan of {} at {ts}",
                display::range(start, range.end)
            );
            if let Ok(records) = &mut records {
                records.reverse();
            }
        }
        self.check_records(ts)
    }

    pub(super) fn query(&mut self, node: u8, random: &mut Generator) -> Checked {
        let (engine, plain) = self.engines(node);
        let keys = Vec::from_iter((0..6).map(|_| random.key(&self.table.routes)));
        for key in &keys {
            let found = engine.lookup(key);
            compare!(
                ENGINE_MATCHES,
                found,
                owner(&plain.routes, key),
                "the route of {key:?}"
            );
            if !self.config.has_hazards() && engine.version() > 0 {
                let table = self.committed.get(engine.version() as usize);
                let durable = table.and_then(|table| owner_in(table, key));
                compare!(
                    ENGINE_MIRRORS,
                    found.map(|route| (route.group, route.state)),
                    durable,
                    "the owner of {key:?}"
                );
            }
            let end = keys.get(random.below(keys.len() + 1)).map(|end| &end[..]);
            let expected = plain.routes.iter().filter(|route| {
                contains(&[], route.end.as_deref(), key) && contains(&[], end, &route.start)
            });
            compare!(
                ENGINE_MATCHES,
                Vec::from_iter(engine.intersecting(key, end)),
                Vec::from_iter(expected),
                "the list of routes in {}",
                display::range(key, end)
            );
        }
        query_history(engine, plain, &keys, random)?;
        let oldest = engine.version().checked_sub(HISTORY as u64 - 1);
        let is_full = oldest.is_some_and(|oldest| engine.owner_at(oldest, b"").is_some());
        self.witnessed.record("history_full", is_full);
        Ok(())
    }

    /// Compares the group of every route of an engine's last few versions, which splits may have made share a table.
    pub(super) fn check_recent_owners(&self, node: u8) -> Checked {
        let (engine, plain) = self.engines(node);
        for (version, routes) in plain.history.iter().rev().take(4) {
            for route in routes {
                compare!(
                    HISTORY_MATCHES,
                    engine.owner_at(*version, &route.start),
                    Some(Some(route.group)),
                    "the group of {:?} at version {version}",
                    route.start
                );
            }
        }
        Ok(())
    }

    /// Returns copies of an engine and of its reference. The latter remembers only its current table.
    pub(super) fn copies(&self, node: u8) -> (Engine, PlainEngine) {
        let (engine, plain) = self.engines(node);
        let plain = PlainEngine {
            routes: plain.routes.clone(),
            history: plain.history.back().into_iter().cloned().collect(),
            ..*plain
        };
        (engine.clone(), plain)
    }

    /// Gives a copy of an engine the draft, which no save has validated, in each way. Then counts an access.
    pub(super) fn offer(&self, node: u8, random: &mut Generator) -> Checked {
        let (mut engine, mut plain) = self.copies(node);
        let issued = engine.next_timestamp();
        let routes = self.drafted(random);
        let version = random.near(&[plain.version.saturating_add(2)]);
        let compare_snapshots = |result, plain: &mut PlainEngine| -> Checked {
            compare!(
                ENGINE_MATCHES,
                coded(result),
                plain.apply_snapshot(version, &routes),
                "the result of snapshot {version} {}",
                display::table(&routes)
            );
            Ok(())
        };
        // A shared engine validates a snapshot outside its lock, so a delta can come before the installation.
        let prepared = match engine.prepare_snapshot(version, &routes) {
            Ok(Some(prepared)) => Some(prepared),
            ended => {
                compare_snapshots(ended.map(drop), &mut plain)?;
                None
            }
        };
        for _ in 0..2 {
            let mut delta = Delta::new(
                plain.version,
                difference(&self.table.routes, &self.drafted(random)),
            );
            let route = random.route(&routes);
            match random.below(6) {
                0 => delta.previous = random.near(&[plain.version]),
                1 => delta = Delta::new(random.near(&[plain.version]), delta.changes),
                2 | 3 => delta.changes.push(Change {
                    kind: random.pick(&[
                        ChangeKind::Upsert,
                        ChangeKind::Delete,
                        ChangeKind::Unknown,
                    ]),
                    route_id: random.pick(&[route.id, route.id, route.parent.unwrap_or(0)]),
                    route: random.pick(&[Some(route), None]),
                }),
                _ => {}
            }
            compare!(
                STORE_MATCHES,
                coded(encode_delta(&delta, &Settings::strict(Level::Two))).map(Vec::from),
                validate_delta(&delta).map(|()| delta_record(&delta)),
                "the record of {}",
                display::delta(&delta)
            );
            compare!(
                ENGINE_MATCHES,
                coded(engine.apply_delta(&delta)),
                plain.apply_delta(&delta),
                "the result of {}",
                display::delta(&delta)
            );
            compare_engines(node, &engine, &plain)?;
        }
        if let Some(prepared) = prepared {
            compare_snapshots(engine.install(prepared), &mut plain)?;
        }
        compare_engines(node, &engine, &plain)?;

        let seen = random.near(&[plain.version]);
        let table = Snapshot {
            version: version.max(1),
            routes,
            read_ts: 0,
        };
        let reloaded = coded(engine.reload(seen, &table));
        let current = engine.history_current().map(|table| table.routes.to_vec());
        compare!(
            ENGINE_MATCHES,
            (reloaded.err().filter(|code| *code != STALE), current),
            (
                plain.reload(seen, &table).err(),
                plain.history_at(plain.version).map(<[_]>::to_vec)
            ),
            "the error of a reload that has seen version {seen}, with the history's table after it,"
        );
        compare!(
            ENGINE_MATCHES,
            engine.next_timestamp(),
            issued + 1,
            "the next timestamp"
        );
        if plain.level == 1 {
            let loads = [plain.threshold.saturating_sub(1), 0];
            engine.set_loads(loads);
            (plain.routes.iter_mut().zip(loads)).for_each(|(route, load)| route.load = load);
        }
        let key = random.key(&table.routes);
        let mut copy = engine.clone();
        let has_split = copy.access_begin(&key).is_some() && copy.access_finish(&key);
        let count = plain.routes.len();
        engine.record_access(&key);
        if plain.count_access(&key) {
            plain.split_if_hot(&key);
        }
        let has_grown = plain.routes.len() > count;
        compare!(
            ENGINE_MATCHES,
            has_split,
            has_grown,
            "the report of a split"
        );
        compare_engines(node, &engine, &plain)
    }
}

pub(super) fn compare_engines(node: u8, engine: &Engine, plain: &PlainEngine) -> Checked {
    require!(
        ENGINE_IS_DISJOINT,
        is_engine_disjoint(engine.routes()),
        "the routes of {} should be sorted and disjoint, but it has {}",
        letter(node),
        display::view(engine)
    );
    require!(
        ENGINE_MATCHES,
        engine.version() == plain.version && engine.routes() == plain.routes,
        "{} should have version {} {}, but has {}",
        letter(node),
        plain.version,
        display::engine_table(&plain.routes),
        display::view(engine)
    );
    Ok(())
}

fn query_history(
    engine: &Engine,
    plain: &PlainEngine,
    keys: &[Bytes],
    random: &mut Generator,
) -> Checked {
    let current = engine.history_current().map(|table| &table.routes[..]);
    compare!(
        HISTORY_MATCHES,
        current,
        plain.history_at(plain.version),
        "the current table of the history"
    );
    let oldest = plain.history.front().map_or(0, |(version, _)| *version);
    // An engine caches the tables that it rebuilds, so reading all of them would hide longer chains of splits.
    for _ in 0..6 {
        let version = random.near(&[
            oldest,
            oldest.midpoint(plain.version),
            plain.version,
            plain.version,
        ]);
        let table = plain.history_at(version);
        let actual = engine
            .history_at(version)
            .map(|table| (table.version, &table.routes[..]));
        compare!(
            HISTORY_MATCHES,
            actual,
            table.map(|routes| (version, routes)),
            "the table of version {version}"
        );
        let group_of = |key: &[u8]| table.map(|routes| owner(routes, key).map(|route| route.group));
        let starts = table.into_iter().flatten().map(|route| &route.start);
        for key in keys.iter().chain(starts) {
            compare!(
                HISTORY_MATCHES,
                engine.owner_at(version, key),
                group_of(key),
                "the group of {key:?} at version {version}"
            );
        }
        let written = &keys[random.below(3)..][..random.below(4)];
        let likely = written.first().and_then(|key| group_of(key)?).unwrap_or(1);
        let group = random.pick(&[likely, likely, likely, 0, 1, 2]);
        let observed = if random.one_in(10) {
            None
        } else {
            Some(version)
        };
        compare!(
            HISTORY_MATCHES,
            coded(engine.verify_commit(group, observed, written)),
            plain.verify_commit(group, observed, written),
            "the result of committing {written:?} in group {group} at {observed:?}"
        );
    }
    Ok(())
}

/// Searches an index of sorted keys for each of them, and for keys close to them.
pub(super) fn search_index(keys: &[Bytes], random: &mut Generator) -> Checked {
    let index = Index::new(keys.iter().map(|key| &key[..]));
    let size = (index.len(), index.is_empty());
    compare!(
        ENGINE_MATCHES,
        size,
        (keys.len(), keys.is_empty()),
        "the size of an index"
    );
    for member in keys {
        let near = random.key_near(member);
        for key in [member, &near, &random.key_near(&near)] {
            let expected = keys.partition_point(|start| start <= key).checked_sub(1);
            compare!(
                ENGINE_MATCHES,
                index.predecessor(key),
                expected,
                "the position of {key:?} in {keys:?}"
            );
        }
    }
    Ok(())
}
