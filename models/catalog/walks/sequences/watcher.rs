//! A shared engine beside its reference. Each call of its threads is one step, but a sync can pause between its calls.

use std::cell::Cell;
use std::num::NonZeroU64;

use bytes::Bytes;
use concord_catalog::delta::Delta;
use concord_catalog::durable::{Follower, Snapshot, Step, SyncStep, Syncing};
use concord_catalog::engine::{EngineRoute, Table};
use concord_catalog::shell::{Accessor, Reader, Seen, SharedEngine};
use concord_catalog::store::summary::TableId;
use concord_catalog::{Call, Engine, EngineOptions, Error, Route};
use concord_model_harness::world::Violation;

use super::super::cluster::Cluster;
use super::super::generator::Generator;
use super::super::properties::{CALLS_MATCH, Checked, ENGINE_MATCHES, HISTORY_MATCHES, compare};
use super::super::queries::coded;
use super::super::reference::Outcome;
use super::super::reference::engine::PlainEngine;
use super::super::reference::task::{Stage, follow};
use crate::display;
use crate::oracle::{contains, owner};

/// The number of threads that count in a stripe of their own. Any further thread uses the shared stripe.
pub(super) const STRIPES: u8 = 2;

pub(super) struct Watcher {
    engine: SharedEngine,
    /// The handles of the first thread, which cache the table between calls.
    accessor: Accessor,
    reader: Reader,
    plain: PlainEngine,
    has_several_threads: bool,
    paused: Vec<RunningSync>,
}

/// The engine as one sync sees it.
struct SyncView {
    engine: SharedEngine,
    /// The copy with which the sync has begun. Other threads can change the engine before the sync acts on it.
    copy: Cell<Option<Engine>>,
    /// Whether the sync gets no copy, and sees only the engine's version.
    is_blind: bool,
}

impl Follower for SyncView {
    fn version(&self) -> u64 {
        Follower::version(&self.engine)
    }

    fn apply_snapshot(&mut self, version: u64, routes: &[Route]) -> Result<(), Error> {
        Follower::apply_snapshot(&mut self.engine, version, routes)
    }

    fn apply_delta(&mut self, delta: &Delta) -> Result<(), Error> {
        Follower::apply_delta(&mut self.engine, delta)
    }

    fn to_engine(&self) -> Option<Engine> {
        let copy = self.copy.take().or_else(|| self.engine.to_engine());
        copy.filter(|_| !self.is_blind)
    }

    fn confirm_table(&mut self, seen: &Engine, table: TableId) {
        self.engine.confirm_table(seen, table);
    }

    fn reload_table(&mut self, seen: u64, snapshot: &Snapshot) -> Result<(), Error> {
        self.engine.reload_table(seen, snapshot)
    }
}

struct RunningSync {
    view: SyncView,
    actual: SyncStep,
    /// The reference's copy of the engine, until the first step has used it.
    plain_copy: Option<PlainEngine>,
    expected: Outcome<Stage>,
}

impl Watcher {
    pub(super) fn new(cluster: &Cluster, threshold: u8) -> Self {
        let options = EngineOptions {
            default_route: true,
            split_threshold: NonZeroU64::new(threshold.into()),
            stripes: STRIPES.into(),
        };
        let engine = SharedEngine::new(cluster.config.settings, options);
        Watcher {
            accessor: engine.accessor(),
            reader: engine.reader(),
            engine,
            plain: PlainEngine::new(cluster.catalog.level, true, threshold.into()),
            has_several_threads: false,
            paused: Vec::new(),
        }
    }

    /// Lets a sync copy the engine, and take this many steps.
    pub(super) fn pause_sync(&mut self, cluster: &mut Cluster, steps: u8) {
        let mut sync = self.begin_sync(false);
        (0..steps).for_each(|_| self.advance(&mut sync, cluster));
        self.paused.push(sync);
    }

    pub(super) fn finish_syncs(&mut self, cluster: &mut Cluster) -> Checked {
        let mut paused = std::mem::take(&mut self.paused).into_iter();
        paused.try_for_each(|sync| self.finish(sync, cluster).map(drop))
    }

    /// Runs a whole sync, and returns its error, if any.
    pub(super) fn sync(
        &mut self,
        cluster: &mut Cluster,
        is_blind: bool,
    ) -> Result<Option<Error>, Violation> {
        let sync = self.begin_sync(is_blind);
        self.finish(sync, cluster)
    }

    /// Syncs twice, and checks the table if the second sync has no effect.
    pub(super) fn settle(&mut self, cluster: &mut Cluster) -> Checked {
        self.sync(cluster, false)?;
        let before = self.engine.to_engine();
        let error = self.sync(cluster, false)?;
        match &before {
            Some(engine) if before == self.engine.to_engine() => {
                cluster.check_follows(&"the shared engine", engine, error)
            }
            _ => Ok(()),
        }
    }

    fn begin_sync(&self, is_blind: bool) -> RunningSync {
        RunningSync {
            view: SyncView {
                engine: self.engine.clone(),
                copy: self.engine.to_engine().into(),
                is_blind,
            },
            actual: Step::Next(Syncing::begin(0)),
            plain_copy: Some(self.plain.clone()),
            expected: Ok(Stage::Begin(Call::Sync { batch: 0 })),
        }
    }

    fn advance(&mut self, sync: &mut RunningSync, cluster: &mut Cluster) {
        let store = cluster.core.store();
        let settings = &cluster.config.settings;
        if let Step::Next(next) = sync.actual.clone() {
            sync.actual = next.advance(store, &mut sync.view, settings);
        }
        let catalog = &mut cluster.catalog;
        sync.expected = match (sync.expected.clone(), sync.plain_copy.take()) {
            (Ok(_), Some(copy)) if sync.view.is_blind => follow(0, catalog, &copy),
            (Ok(stage), Some(mut copy)) => stage.advance(catalog, &mut copy),
            (stage, _) => stage.and_then(|stage| stage.advance(catalog, &mut self.plain)),
        };
    }

    fn finish(
        &mut self,
        mut sync: RunningSync,
        cluster: &mut Cluster,
    ) -> Result<Option<Error>, Violation> {
        self.advance(&mut sync, cluster);
        let store = cluster.core.store();
        let settings = &cluster.config.settings;
        let actual = match sync.actual {
            Step::Next(next) => next.finish(store, &mut sync.view, settings),
            Step::Done(result) => result,
        };
        let finish = |stage: Stage| stage.finish(&mut cluster.catalog, &mut self.plain);
        compare!(
            CALLS_MATCH,
            coded(actual.clone()),
            sync.expected.and_then(finish).map(drop),
            "the result of the shared engine's sync"
        );
        Ok(actual.err())
    }

    /// Lets a thread access a key. All threads but the first make a new accessor, and look the route up themselves.
    pub(super) fn access(&mut self, thread: u8, key: &[u8], times: u8) -> Checked {
        self.has_several_threads |= thread > 0;
        let mut others = Vec::from_iter((0..thread).map(|_| self.accessor.clone()));
        for _ in 0..times {
            let found = match others.last_mut() {
                None => self.accessor.record(key).map(|it| (it.id(), it.group())),
                Some(other) => other.engine().lookup(key).map(|found| {
                    other.record_found(&found, key);
                    (found.id(), found.group())
                }),
            };
            compare!(
                ENGINE_MATCHES,
                found,
                owner(&self.plain.routes, key).map(|route| (route.id, route.group)),
                "the id and the group of the accessed key {}",
                display::key(key)
            );
            if self.plain.count_access(key) && !self.is_late(key) {
                self.plain.split_if_hot(key);
            }
        }
        Ok(())
    }

    /// Returns whether the engine has left a hot route alone, and spec 14.4 allows that.
    fn is_late(&self, key: &[u8]) -> bool {
        let threshold = self.plain.threshold;
        let load = self.engine.lookup(key).map(|found| found.load());
        self.has_several_threads
            && threshold >= 16 * u64::from(STRIPES + 1)
            && load == owner(&self.plain.routes, key).map(|route| route.load)
            && load < Some(threshold + threshold / 8)
    }

    pub(super) fn register(&mut self, start: Bytes, end: Option<Bytes>, group: u64) {
        self.plain.register(start.clone(), end.clone(), group);
        self.engine.update_route(start, end, group);
    }

    /// Compares the table, and the answers for the keys at and near each boundary.
    pub(super) fn check(&mut self, random: &mut Generator) -> Checked {
        let engine = &self.engine;
        let plain = &self.plain;
        let threshold = NonZeroU64::new(plain.threshold).filter(|_| plain.level == 1);
        compare!(
            ENGINE_MATCHES,
            (engine.version(), engine.split_threshold(), &engine.stats()),
            (plain.version, threshold, &plain.routes),
            "the table of the shared engine"
        );
        let mut keys = vec![Bytes::new()];
        for route in &plain.routes {
            for boundary in route.end.iter().chain([&route.start]) {
                keys.extend([boundary.clone(), random.key_near(boundary)]);
            }
        }
        for key in &keys {
            let direct = engine.lookup(key).map(|it| (it.version(), it.to_route()));
            let cached = self
                .reader
                .lookup(key)
                .map(|it| (it.version(), fields(&it)));
            let expected = owner(&plain.routes, key).map(|it| (plain.version, it.clone()));
            for found in [direct, cached] {
                compare!(
                    ENGINE_MATCHES,
                    found,
                    expected,
                    "the shared engine's route of {key:?}"
                );
            }
        }
        let key = random.pick(&keys);
        let end = keys.get(random.below(keys.len() + 2)).map(|end| &end[..]);
        let within = plain.routes.iter().filter(|route| {
            contains(&[], route.end.as_deref(), &key) && contains(&[], end, &route.start)
        });
        compare!(
            ENGINE_MATCHES,
            engine.intersecting(&key, end),
            Vec::from_iter(within.cloned()),
            "the shared engine's list of routes from {key:?} to {end:?}"
        );
        let version = random.near(&[plain.version]);
        let routes = |table: Option<Table>| table.map(|table| table.routes.to_vec());
        let table = plain.history_at(version);
        compare!(
            HISTORY_MATCHES,
            [engine.history_at(version), engine.history_current()].map(routes),
            [table, plain.history_at(plain.version)].map(|it| it.map(<[_]>::to_vec)),
            "the shared engine's tables of version {version} and of its own"
        );
        let group = random.pick(&[1, 2, 3]);
        let written = [key];
        let verdict = coded(engine.verify_commit(group, Some(version), &written));
        compare!(
            HISTORY_MATCHES,
            (engine.owner_at(version, &written[0]), verdict),
            (
                table.map(|routes| owner(routes, &written[0]).map(|route| route.group)),
                plain.verify_commit(group, Some(version), &written)
            ),
            "the owner of {written:?} at {version}, and the result of committing it in group {group},"
        );
        Ok(())
    }
}

/// Returns the route that the getters of a lookup's result describe.
fn fields(found: &Seen<'_>) -> EngineRoute {
    EngineRoute {
        id: found.id(),
        start: Bytes::copy_from_slice(found.start()),
        end: found.end().map(Bytes::copy_from_slice),
        group: found.group(),
        state: found.state(),
        load: found.load(),
    }
}
