//! Offers an engine every commit, snapshot and delta near its version, without changing it.
//!
//! The invariants compare the engine with the durable table of each version, so each version must name one table.

use bytes::Bytes;
use concord_catalog::delta::Delta;
use concord_catalog::{Engine, EngineOptions, Level, Route};
use concord_checker::cluster::letter;
use concord_model_harness::violation::braced;
use concord_model_harness::world::require;

use super::cluster::Cluster;
use super::properties::{
    COMMITS_ARE_GUARDED, Checked, DELTAS_ACCEPTED, ENGINE_MATCHES, HISTORY_MATCHES,
    VERSION_MONOTONE, compare,
};
use super::queries::{coded, compare_engines};
use crate::display;
use crate::oracle::{owner, owner_in};

impl Cluster {
    /// Lets each group commit one key and two keys, after it has observed any recent version, the next one, or none.
    pub(super) fn probe_guard(&mut self, node: u8) -> Checked {
        if self.config.settings.level == Level::One || !self.config.keeps_commits() {
            return Ok(());
        }
        let engine = self.engines(node).0;
        let current = engine.version();
        let starts = engine.routes().iter().rev().map(|route| &route.start);
        let mut keys = Vec::from_iter(starts.filter(|key| !key.is_empty()).take(3).cloned());
        keys.push(Bytes::from_static(b"\0"));

        let versions = current.saturating_sub(3)..=current + 1;
        for observed in versions.map(Some).chain([None]) {
            for written in keys.windows(1).chain(keys.windows(2)) {
                for group in 0..=3 {
                    self.probe_commit(node, group, observed, written)?;
                }
            }
        }
        Ok(())
    }

    fn probe_commit(
        &mut self,
        node: u8,
        group: u64,
        observed: Option<u64>,
        keys: &[Bytes],
    ) -> Checked {
        let (engine, plain) = self.engines(node);
        let owns_at = |version: u64| {
            keys.iter()
                .all(|key| match self.committed.get(version as usize) {
                    // An engine's table of version 0 is its own.
                    _ if version == 0 => engine.owner_at(0, key) == Some(Some(group)),
                    Some(table) => owner_in(table, key).is_some_and(|(owner, _)| owner == group),
                    None => false,
                })
        };
        let is_routed =
            |key: &Bytes| owner(engine.routes(), key).is_some_and(|route| route.group == group);
        let is_checked = group != 0 && observed.is_some();
        let owned = observed
            .is_some_and(|version| engine.owner_at(version, b"").is_some() && owns_at(version));
        let has_moved = owned && !owns_at(engine.version());
        let may_commit = !is_checked || (owned && !has_moved && keys.iter().all(is_routed));

        let verdict = coded(engine.verify_commit(group, observed, keys));
        require!(
            COMMITS_ARE_GUARDED,
            verdict.is_ok() == may_commit,
            "{} has {}, and should {} a commit of the keys {} by group {group} that has seen {}, but {}",
            letter(node),
            display::view(engine),
            if may_commit { "accept" } else { "refuse" },
            braced(keys.iter().map(|key| display::key(key))),
            observed.map_or("no version".to_owned(), |it| format!("version {it}")),
            verdict.map_or_else(
                |code| format!("refuses it ({code})"),
                |()| "accepts it".to_owned()
            )
        );
        compare!(
            HISTORY_MATCHES,
            verdict,
            plain.verify_commit(group, observed, keys),
            "the result of committing {keys:?} in group {group} at {observed:?}"
        );
        self.witnessed.record("refused_after_move", has_moved);
        Ok(())
    }

    /// Gives copies of an engine the snapshots and deltas of nearby versions, and a snapshot with an overlap.
    pub(super) fn probe_deliveries(&mut self, node: u8) -> Checked {
        if !self.config.keeps_commits() {
            return Ok(());
        }
        let current = self.engines(node).0.version();
        for version in current.saturating_sub(1).max(1)..=self.table.version.min(current + 2) {
            self.probe_snapshot(node, version, &self.committed[version as usize])?;
            self.witnessed
                .record("late_install_refused", version < current);
            if self.config.settings.level == Level::Two {
                self.probe_delta(node, version)?;
            }
        }
        let mut overlapping = self.table.routes.clone();
        if let [first, second, ..] = &mut overlapping[..] {
            first.end.clone_from(&second.end);
            self.probe_snapshot(node, current + 1, &overlapping)?;
        }
        Ok(())
    }

    /// Installs a snapshot that a thread validated when the engine was new, as a shared engine may outside its lock.
    fn probe_snapshot(&self, node: u8, version: u64, routes: &[Route]) -> Checked {
        let (mut engine, mut plain) = self.copies(node);
        let before = engine.version();
        let new = Engine::new(self.config.settings, EngineOptions::default());
        let result = match new.prepare_snapshot(version, routes) {
            Ok(Some(prepared)) => engine.install(prepared),
            ended => ended.map(drop),
        };
        require!(
            VERSION_MONOTONE,
            engine.version() >= before,
            "{} should stay at version {before} or later, but a late snapshot takes it to version {}",
            letter(node),
            engine.version()
        );
        let expected = plain.apply_snapshot(version, routes);
        compare_engines(node, &engine, &plain)?;
        compare!(
            ENGINE_MATCHES,
            coded(result),
            expected,
            "the result of snapshot {version} {}",
            display::table(routes)
        );
        Ok(())
    }

    fn probe_delta(&mut self, node: u8, version: u64) -> Checked {
        let (mut engine, mut plain) = self.copies(node);
        let at = version as usize;
        let delta = Delta::between(version - 1, &self.committed[at - 1], &self.committed[at]);
        let follows = engine.version() == delta.previous;
        let has_local_routes = engine.routes().iter().any(|route| route.id == 0);
        let result = coded(engine.apply_delta(&delta));
        require!(
            DELTAS_ACCEPTED,
            result.is_ok() || !follows,
            "{} has {}, and should accept {}, but refuses it ({})",
            letter(node),
            display::view(&engine),
            display::delta(&delta),
            result.err().unwrap_or_default()
        );
        self.witnessed
            .record("delta_replaced_local_route", follows && has_local_routes);
        compare!(
            ENGINE_MATCHES,
            result,
            plain.apply_delta(&delta),
            "the result of {}",
            display::delta(&delta)
        );
        compare_engines(node, &engine, &plain)
    }
}
