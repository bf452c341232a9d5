//! A node's routing table as a list, with a full copy for each version of its history (spec 8, 13.5 to 13.7 and 14.4).

use std::collections::VecDeque;

use bytes::Bytes;
use concord_catalog::delta::{ChangeKind, Delta};
use concord_catalog::durable::Snapshot;
use concord_catalog::engine::EngineRoute;
use concord_catalog::{Route, RouteState};

use super::{Code, Outcome, ensure, validate};
use crate::oracle::{contains, owner, route_flaw};

pub(crate) const STALE: Code = "engine_snapshot_version_stale";
pub(crate) const HISTORY: usize = 32;

#[derive(Clone)]
pub(crate) struct PlainEngine {
    pub(crate) level: u8,
    pub(crate) threshold: u64,
    pub(crate) version: u64,
    pub(crate) routes: Vec<EngineRoute>,
    pub(crate) history: VecDeque<(u64, Vec<EngineRoute>)>,
}

impl Default for PlainEngine {
    fn default() -> Self {
        Self::new(1, false, 0)
    }
}

impl PlainEngine {
    pub(crate) fn new(level: u8, default_route: bool, threshold: u64) -> Self {
        let mut engine = PlainEngine {
            level,
            threshold,
            version: 0,
            routes: Vec::new(),
            history: VecDeque::new(),
        };
        if default_route {
            engine.register(Bytes::new(), None, 1);
            engine.remember();
        }
        engine
    }

    pub(crate) fn register(&mut self, start: Bytes, end: Option<Bytes>, group: u64) {
        if !contains(&start, end.as_deref(), &start) {
            return;
        }
        for key in end.iter().chain([&start]) {
            self.cut(key);
        }
        self.routes
            .retain(|route| !contains(&start, end.as_deref(), &route.start));
        self.routes.push(EngineRoute {
            id: 0,
            start,
            end,
            group,
            state: RouteState::Active,
            load: 0,
        });
        sort(&mut self.routes);
    }

    /// Divides the route that contains `key`, unless it starts there.
    fn cut(&mut self, key: &Bytes) {
        let Some(at) = self
            .position(key)
            .filter(|at| self.routes[*at].start != key)
        else {
            return;
        };
        let left = &mut self.routes[at];
        left.id = 0;
        left.load = 0;
        let right = EngineRoute {
            start: key.clone(),
            ..left.clone()
        };
        left.end = Some(key.clone());
        self.routes.insert(at + 1, right);
    }

    /// Returns whether hotspot splits of these routes can result in the engine's.
    pub(crate) fn mirrors(&self, routes: &[Route]) -> bool {
        let mut expected = PlainEngine {
            routes: routes.iter().map(|route| loaded(route, 0)).collect(),
            ..Self::default()
        };
        let may_split = self.level == 1 && self.threshold > 0;
        for part in self
            .routes
            .iter()
            .filter(|route| may_split && route.id == 0)
        {
            expected.cut(&part.start);
        }
        let is_equal = |(own, expected): (&EngineRoute, &EngineRoute)| {
            let id = if may_split && own.id == 0 {
                expected.id
            } else {
                own.id
            };
            EngineRoute {
                id,
                load: 0,
                ..own.clone()
            } == *expected
        };
        self.routes.len() == expected.routes.len()
            && self.routes.iter().zip(&expected.routes).all(is_equal)
    }

    pub(crate) fn reload(&mut self, seen: u64, table: &Snapshot) -> Outcome {
        if self.version != seen && table.version <= self.version {
            return Ok(());
        }
        let mut fresh = Self::new(self.level, false, self.threshold);
        fresh.apply_snapshot(table.version, &table.routes)?;
        *self = fresh;
        Ok(())
    }

    pub(crate) fn apply_snapshot(&mut self, version: u64, routes: &[Route]) -> Outcome {
        if version <= self.version {
            return ensure(version == self.version, STALE);
        }
        validate(routes, "engine_snapshot_duplicate_id")?;
        self.install(
            version,
            routes.iter().map(|route| loaded(route, 0)).collect(),
        )
    }

    pub(crate) fn apply_delta(&mut self, delta: &Delta) -> Outcome {
        validate_delta(delta)?;
        if delta.version <= self.version {
            return ensure(delta.version == self.version, STALE);
        }
        ensure(delta.previous == self.version, "engine_delta_version_gap")?;
        let recorded = self.history_at(self.version);
        let base = recorded.unwrap_or(&self.routes);
        let mut routes = base.to_vec();
        routes.retain(|route| route.id != 0);
        if self.version > 0 {
            routes.extend(base.iter().rfind(|route| route.id == 0).cloned());
        }
        for change in &delta.changes {
            let load = match routes.iter().position(|route| route.id == change.route_id) {
                Some(at) => routes.remove(at).load,
                None => 0,
            };
            routes.extend(change.route.as_ref().map(|route| loaded(route, load)));
        }
        self.install(delta.version, routes)
    }

    fn install(&mut self, version: u64, mut routes: Vec<EngineRoute>) -> Outcome {
        sort(&mut routes);
        for (left, right) in routes.iter().zip(routes.iter().skip(1)) {
            ensure(
                left.start < right.start && left.end.is_some(),
                "engine_snapshot_route_order",
            )?;
            ensure(
                left.end.as_ref() <= Some(&right.start),
                "engine_snapshot_route_overlap",
            )?;
        }
        (self.version, self.routes) = (version, routes);
        self.remember();
        Ok(())
    }

    fn remember(&mut self) {
        if self.level == 2 {
            self.history.push_back((self.version, self.routes.clone()));
        }
        if self.history.len() > HISTORY {
            self.history.pop_front();
        }
    }

    pub(crate) fn history_at(&self, version: u64) -> Option<&[EngineRoute]> {
        Some(&self.history.iter().find(|entry| entry.0 == version)?.1)
    }

    pub(crate) fn verify_commit(
        &self,
        group: u64,
        observed: Option<u64>,
        keys: &[Bytes],
    ) -> Outcome {
        let Some(observed) = observed.filter(|_| group != 0) else {
            return Ok(());
        };
        let recorded = [observed, self.version].map(|version| self.history_at(version));
        let live = [Some(&self.routes[..])];
        for table in recorded.into_iter().chain(live) {
            let table = table.ok_or("composed1_version_gcd")?;
            for key in keys.iter().filter(|key| !key.is_empty()) {
                ensure(
                    owner(table, key).is_some_and(|route| route.group == group),
                    "composed1_violation",
                )?;
            }
        }
        Ok(())
    }

    fn position(&self, key: &[u8]) -> Option<usize> {
        let at = self.routes.iter().rposition(|route| route.start <= key)?;
        contains(&[], self.routes[at].end.as_deref(), key).then_some(at)
    }

    fn is_hot(&self, at: usize) -> bool {
        (1..=self.routes[at].load).contains(&self.threshold)
    }

    /// Counts an access, and returns whether its route has reached the threshold.
    pub(crate) fn count_access(&mut self, key: &[u8]) -> bool {
        let Some(at) = self.position(key).filter(|_| self.level == 1) else {
            return false;
        };
        self.routes[at].load += 1;
        self.is_hot(at)
    }

    pub(crate) fn split_if_hot(&mut self, key: &[u8]) {
        let Some(at) = self.position(key).filter(|at| self.is_hot(*at)) else {
            return;
        };
        let route = &mut self.routes[at];
        if route.start != key || route.load >= self.threshold + self.threshold / 16 {
            route.load = 0;
            self.cut(&Bytes::copy_from_slice(key));
        }
    }
}

pub(crate) fn validate_delta(delta: &Delta) -> Outcome {
    ensure(
        delta.previous.checked_add(1) == Some(delta.version),
        "catalog_delta_version_gap",
    )?;
    let mut refused_ids = vec![0];
    for change in &delta.changes {
        let is_consistent = match &change.route {
            Some(route) => change.kind == ChangeKind::Upsert && route.id == change.route_id,
            None => change.kind == ChangeKind::Delete,
        };
        ensure(
            is_consistent && !refused_ids.contains(&change.route_id),
            "catalog_invalid_delta_mutation",
        )?;
        change
            .route
            .as_ref()
            .and_then(route_flaw)
            .map_or(Ok(()), Err)?;
        refused_ids.push(change.route_id);
    }
    Ok(())
}

fn loaded(route: &Route, load: u64) -> EngineRoute {
    let Route {
        id,
        start,
        end,
        group,
        state,
        ..
    } = route.clone();
    EngineRoute {
        id,
        start,
        end,
        group,
        state,
        load,
    }
}

fn sort(routes: &mut [EngineRoute]) {
    routes.sort_by(|a, b| a.start.cmp(&b.start));
}
