//! A shared engine beside its reference, as one thread of a node uses it.

use std::num::NonZeroU64;

use bytes::Bytes;
use concord_catalog::durable::Syncing;
use concord_catalog::shell::{Accessor, SharedEngine};
use concord_catalog::{Call, EngineOptions};

use super::super::cluster::Cluster;
use super::super::generator::Generator;
use super::super::properties::{CALLS_MATCH, Checked, ENGINE_MATCHES, HISTORY_MATCHES, compare};
use super::super::queries::coded;
use super::super::reference::engine::PlainEngine;
use super::super::reference::task::Stage;
use crate::display;
use crate::oracle::{contains, owner};

pub(super) struct Watcher {
    /// The handle of the thread, which caches the table between calls.
    accessor: Accessor,
    plain: PlainEngine,
}

impl Watcher {
    pub(super) fn new(cluster: &Cluster, threshold: u8) -> Self {
        let options = EngineOptions {
            default_route: true,
            split_threshold: NonZeroU64::new(threshold.into()),
            ..EngineOptions::default()
        };
        Watcher {
            accessor: SharedEngine::new(cluster.config.settings, options).accessor(),
            plain: PlainEngine::new(cluster.catalog.level, true, threshold.into()),
        }
    }

    pub(super) fn sync(&mut self, cluster: &mut Cluster) -> Checked {
        let engine = &mut self.accessor.engine().clone();
        let actual =
            Syncing::begin(0).finish(cluster.core.store(), engine, &cluster.config.settings);
        let sync = Stage::Begin(Call::Sync { batch: 0 });
        let expected = sync.finish(&mut cluster.catalog, &mut self.plain);
        compare!(
            CALLS_MATCH,
            coded(actual),
            expected.map(drop),
            "the result of the shared engine's sync"
        );
        Ok(())
    }

    pub(super) fn access(&mut self, key: &[u8], times: u8) -> Checked {
        for _ in 0..times {
            compare!(
                ENGINE_MATCHES,
                self.accessor
                    .record(key)
                    .map(|found| (found.id(), found.group())),
                owner(&self.plain.routes, key).map(|route| (route.id, route.group)),
                "the id and the group of the accessed key {}",
                display::key(key)
            );
            if self.plain.count_access(key) {
                self.plain.split_if_hot(key);
            }
        }
        Ok(())
    }

    pub(super) fn register(&mut self, start: Bytes, end: Option<Bytes>, group: u64) {
        self.plain.register(start.clone(), end.clone(), group);
        self.accessor.engine().update_route(start, end, group);
    }

    /// Compares the table, and the answers for the keys at and near each boundary.
    pub(super) fn check(&self, random: &mut Generator) -> Checked {
        let engine = self.accessor.engine();
        let plain = &self.plain;
        compare!(
            ENGINE_MATCHES,
            (engine.version(), engine.stats()),
            (plain.version, plain.routes.clone()),
            "the table of the shared engine"
        );
        let mut keys = vec![Bytes::new()];
        for boundary in plain
            .routes
            .iter()
            .flat_map(|route| route.end.iter().chain([&route.start]))
        {
            keys.extend([boundary.clone(), random.key_near(boundary)]);
        }
        for key in &keys {
            compare!(
                ENGINE_MATCHES,
                engine.lookup(key).map(|found| found.to_route()).as_ref(),
                owner(&plain.routes, key),
                "the shared engine's route of {key:?}"
            );
        }

        let key = random.pick(&keys);
        let end = random.pick(&keys);
        let within = plain
            .routes
            .iter()
            .filter(|route| contains(&[], route.end.as_deref(), &key) && route.start < end);
        compare!(
            ENGINE_MATCHES,
            engine.intersecting(&key, Some(&end)),
            Vec::from_iter(within.cloned()),
            "the shared engine's list of routes from {key:?} to {end:?}"
        );
        let version = random.near(&[plain.version]);
        compare!(
            HISTORY_MATCHES,
            engine
                .history_at(version)
                .map(|table| table.routes.to_vec())
                .as_deref(),
            plain.history_at(version),
            "the shared engine's table of version {version}"
        );
        let group = random.pick(&[1, 2, 3]);
        let written = [key];
        compare!(
            HISTORY_MATCHES,
            coded(engine.verify_commit(group, Some(version), &written)),
            plain.verify_commit(group, Some(version), &written),
            "the result of committing {written:?} in group {group} at {version}"
        );
        Ok(())
    }
}
