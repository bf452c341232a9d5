//! The atomic steps of each operation (spec 9 to 11 and 14.4).

use bytes::Bytes;
use concord_catalog::delta::Delta;
use concord_catalog::durable::{Changes, Saved, Snapshot, Split};
use concord_catalog::task::Returned;
use concord_catalog::{Call, Route};

use super::Outcome;
use super::catalog::{CONFLICT, MISMATCH, PlainCatalog, PlannedSave, PlannedSplit};
use super::engine::{PlainEngine, STALE};
use super::store::{DELTAS, numbered};

const DEFAULT_BATCH: i64 = 128;

/// The next step of an operation.
#[derive(Clone)]
pub(crate) enum Stage {
    Begin(Call),
    ReadVersion(Purpose),
    ReadRoutes {
        purpose: Purpose,
        version: u64,
        read_ts: u64,
    },
    PlanSeed(Snapshot),
    CommitSeed(PlannedSave),
    CommitSave(PlannedSave),
    CommitSplit(PlannedSplit),
    Install(Purpose, Snapshot),
    ApplyDeltas(Vec<Delta>),
    Reload {
        seen: u64,
        table: Snapshot,
    },
    SplitHotRoute(Bytes),
    Done(Returned),
}

/// The operation for which a snapshot is read.
#[derive(Clone)]
pub(crate) enum Purpose {
    Snapshot,
    Sync,
    Bootstrap,
    /// A bootstrap that has lost the race for the first table.
    LateBootstrap,
    Split(Box<Split>),
}

impl Stage {
    pub(crate) fn advance(
        self,
        catalog: &mut PlainCatalog,
        engine: &mut PlainEngine,
    ) -> Outcome<Stage> {
        Ok(match self {
            Stage::Begin(call) => begin(call, catalog, engine)?,
            Stage::ReadVersion(purpose) => read_version(purpose, catalog)?,
            Stage::ReadRoutes {
                purpose,
                version,
                read_ts,
            } => {
                let routes = catalog.routes(read_ts)?;
                let is_unseeded = version == 0 && routes.is_empty();
                let table = Snapshot {
                    version,
                    routes,
                    read_ts,
                };
                match purpose {
                    Purpose::Snapshot => Stage::Done(Returned::Snapshot(table)),
                    Purpose::Bootstrap if is_unseeded => Stage::PlanSeed(table),
                    Purpose::LateBootstrap if is_unseeded => return Err(MISMATCH),
                    _ => Stage::Install(purpose, table),
                }
            }
            Stage::PlanSeed(table) if engine.routes.is_empty() => {
                Stage::Done(Returned::Bootstrapped(table))
            }
            Stage::PlanSeed(_) => match catalog.plan_save(0, seed(engine)) {
                Err(MISMATCH) => Stage::ReadVersion(Purpose::LateBootstrap),
                plan => Stage::CommitSeed(plan?),
            },
            Stage::CommitSeed(PlannedSave { table, batch }) => {
                match catalog
                    .store
                    .commit(batch, table.read_ts, table.read_ts + 1, MISMATCH)
                {
                    Err(MISMATCH) => Stage::ReadVersion(Purpose::LateBootstrap),
                    ts => Stage::Install(
                        Purpose::Bootstrap,
                        Snapshot {
                            read_ts: ts?,
                            ..table
                        },
                    ),
                }
            }
            Stage::CommitSave(PlannedSave { table, batch }) => {
                Stage::Done(Returned::Saved(Saved {
                    commit_ts: catalog.store.commit(
                        batch,
                        table.read_ts,
                        table.read_ts + 1,
                        MISMATCH,
                    )?,
                    version: table.version,
                    routes: table.routes,
                }))
            }
            Stage::CommitSplit(plan) => {
                let (split, batch) = catalog.build_split(&plan)?;
                catalog
                    .store
                    .commit(batch, plan.read_ts, split.commit_ts, CONFLICT)?;
                Stage::ReadVersion(Purpose::Split(Box::new(split)))
            }
            Stage::Install(purpose, _)
                if !matches!(purpose, Purpose::Sync)
                    && engine.version > 0
                    && differs(catalog, engine)? =>
            {
                let table = catalog.snapshot(catalog.store.last_ts)?;
                engine.reload(engine.version, &table)?;
                Stage::Done(match purpose {
                    Purpose::Split(split) => Returned::Split(split),
                    _ => Returned::Bootstrapped(table),
                })
            }
            Stage::Reload { seen, table } => {
                engine.reload(seen, &table)?;
                Stage::Done(Returned::Synced)
            }
            Stage::Install(purpose, table) => Stage::Done(
                match (purpose, engine.apply_snapshot(table.version, &table.routes)) {
                    (Purpose::Sync, Ok(()) | Err(STALE)) => Returned::Synced,
                    (Purpose::Split(split), Ok(()) | Err(STALE)) => Returned::Split(split),
                    (_, Ok(())) => Returned::Bootstrapped(table),
                    (_, Err(code)) => return Err(code),
                },
            ),
            Stage::ApplyDeltas(mut deltas) => match engine.apply_delta(&deltas.remove(0)) {
                Ok(()) | Err(STALE) => remaining(deltas),
                Err(code) => return Err(code),
            },
            Stage::SplitHotRoute(key) => {
                engine.split_if_hot(&key);
                Stage::Done(Returned::Accessed)
            }
            Stage::Done(_) => self,
        })
    }

    /// Takes all remaining steps, and returns the stage `Done`.
    pub(crate) fn finish(
        mut self,
        catalog: &mut PlainCatalog,
        engine: &mut PlainEngine,
    ) -> Outcome<Stage> {
        while !matches!(self, Stage::Done(_)) {
            self = self.advance(catalog, engine)?;
        }
        Ok(self)
    }

    pub(crate) fn text(&self) -> String {
        match self {
            Stage::Begin(_) | Stage::Done(_) => "idle".to_owned(),
            Stage::ReadVersion(_) => "read the version".to_owned(),
            Stage::ReadRoutes { version, .. } => format!("read the routes of version {version}"),
            Stage::PlanSeed(_) => "prepare the first table".to_owned(),
            Stage::CommitSeed(plan) | Stage::CommitSave(plan) => {
                format!("commit version {}", plan.table.version)
            }
            Stage::CommitSplit(_) => "commit a split".to_owned(),
            Stage::Install(_, table) => format!("install version {}", table.version),
            Stage::Reload { table, .. } => format!("reload version {}", table.version),
            Stage::ApplyDeltas(deltas) => format!("apply delta {}", deltas[0].version),
            Stage::SplitHotRoute(_) => "split a hot route".to_owned(),
        }
    }
}

fn begin(call: Call, catalog: &PlainCatalog, engine: &mut PlainEngine) -> Outcome<Stage> {
    Ok(match call {
        Call::Snapshot => read_version(Purpose::Snapshot, catalog)?,
        Call::Bootstrap => read_version(Purpose::Bootstrap, catalog)?,
        Call::Save { expected, routes } => Stage::CommitSave(catalog.plan_save(expected, routes)?),
        Call::Split {
            expected,
            route_id,
            key,
        } => Stage::CommitSplit(catalog.plan_split(expected, route_id, key)?),
        Call::Sync { .. } if differs(catalog, engine)? => Stage::Reload {
            seen: engine.version,
            table: catalog.snapshot(catalog.store.last_ts)?,
        },
        Call::Sync { batch } => follow(batch, catalog, engine)?,
        Call::Access { key } => {
            if engine.count_access(&key) {
                Stage::SplitHotRoute(key)
            } else {
                Stage::Done(Returned::Accessed)
            }
        }
    })
}

/// Returns the stage that brings an engine to the catalog's version, unless it must reload the catalog.
pub(crate) fn follow(batch: i64, catalog: &PlainCatalog, engine: &PlainEngine) -> Outcome<Stage> {
    if catalog.level == 1 {
        return Ok(match read_version(Purpose::Sync, catalog)? {
            Stage::ReadRoutes { version, .. } if version <= engine.version => {
                Stage::Done(Returned::Synced)
            }
            newer => newer,
        });
    }
    let limit = if batch > 0 { batch } else { DEFAULT_BATCH };
    Ok(match catalog.changes_since(engine.version, limit)? {
        Changes::Reset(table) => Stage::Install(Purpose::Sync, table),
        Changes::Deltas(deltas) => remaining(deltas),
    })
}

/// Returns whether an engine must reload the catalog.
fn differs(catalog: &PlainCatalog, engine: &PlainEngine) -> Outcome<bool> {
    let now = catalog.store.last_ts;
    Ok(match (engine.version, catalog.version(now)?) {
        (0, 0) => false,
        (_, 0) => return Err("catalog_delta_version_future"),
        (own, stored) if own > stored => true,
        (own, stored) if own == stored => !engine.mirrors(&catalog.routes(now)?),
        _ => catalog.level == 2 && fits_log(catalog, engine) != Ok(true),
    })
}

fn fits_log(catalog: &PlainCatalog, engine: &PlainEngine) -> Outcome<bool> {
    let Changes::Deltas(deltas) = catalog.changes_since(engine.version, i64::MAX)? else {
        return Ok(false);
    };
    if engine.version == 0 {
        return Ok(true);
    }
    let committed = catalog
        .store
        .latest_ts(&numbered(DELTAS, engine.version + 1));
    match catalog.routes(committed.expect("the log has the delta") - 1) {
        Err("read_ts_compacted") => {
            let mut trial = engine.clone();
            deltas
                .iter()
                .try_for_each(|delta| trial.apply_delta(delta))?;
            Ok(trial.mirrors(&catalog.routes(catalog.store.last_ts)?))
        }
        routes => Ok(engine.mirrors(&routes?)),
    }
}

fn read_version(purpose: Purpose, catalog: &PlainCatalog) -> Outcome<Stage> {
    let read_ts = match &purpose {
        Purpose::Split(split) => split.commit_ts,
        _ => catalog.store.last_ts,
    };
    Ok(Stage::ReadRoutes {
        purpose,
        version: catalog.version(read_ts)?,
        read_ts,
    })
}

fn remaining(deltas: Vec<Delta>) -> Stage {
    if deltas.is_empty() {
        Stage::Done(Returned::Synced)
    } else {
        Stage::ApplyDeltas(deltas)
    }
}

fn seed(engine: &PlainEngine) -> Vec<Route> {
    let routes = (1..).zip(engine.routes.clone());
    Vec::from_iter(routes.map(|(id, route)| Route {
        id,
        start: route.start,
        end: route.end,
        group: route.group,
        state: route.state,
        parent: None,
        split_at: None,
    }))
}
