//! Parses and replays the trace operations on the durable catalog: reads, saves, splits and bootstraps (spec 15.5).

use bytes::Bytes;
use concord_trace::{Args, Flaw};
use serde_json::json;

use super::json::{self, bytes, read_routes};
use super::node::{Node, Plan, Read, call, plan};
use super::store::Shared;
use super::{Fields, StepResult};
use crate::durable::Snapshot;
use crate::settings::{Level, Settings};
use crate::{Error, Route, SavePlan, SplitPlan, durable};

/// The arguments of a save.
struct Save {
    expected: u64,
    routes: Vec<Route>,
}

/// The arguments of a split.
struct SplitArgs {
    expected: u64,
    route_id: u64,
    key: Bytes,
}

/// Returns the argument parser for `op`, if it is an operation on the durable catalog at this feature level.
pub(super) fn reader(op: &str, level: Level) -> Option<Read> {
    Some(match (op, level) {
        ("version", _) => |_, _| {
            call(|_, shared, _| {
                shared.version_read()?;
                Ok(durable::version(&shared.store)?.into())
            })
        },
        ("next_route_id", _) => |_, _| {
            call(|_, shared, settings| Ok(durable::next_route_id(&shared.store, settings)?.into()))
        },
        ("next_route_id_at", _) => |of, _| {
            let ts = of.read("ts", Args::u64)?;
            call(move |_, shared, settings| {
                Ok(durable::next_route_id_at(&shared.store, ts, settings)?.into())
            })
        },
        ("snapshot", _) => |_, level| {
            call(move |_, shared, settings| {
                shared.version_read()?;
                let snapshot = durable::snapshot(&shared.store, settings)?;
                Ok(json::snapshot(&snapshot, level))
            })
        },
        ("snapshot_at", _) => |of, level| {
            let ts = of.read("ts", Args::u64)?;
            call(move |_, shared, settings| {
                let snapshot = durable::snapshot_at(&shared.store, ts, settings)?;
                Ok(json::snapshot(&snapshot, level))
            })
        },
        ("save", _) => |of, level| {
            let save = Save::read(of, level)?;
            call(move |_, shared, settings| {
                apply_save(save.prepare(shared, settings)?, shared, settings)
            })
        },
        ("save_prepare", _) => |of, level| {
            let name = plan(of)?;
            let save = Save::read(of, level)?;
            call(move |node, shared, settings| {
                let plan = save.prepare(shared, settings)?;
                let result = json!({
                    "min_commit_ts": plan.min_commit_ts(),
                    "mutations": json::mutations(plan.mutations()),
                    "next_version": plan.next_version(),
                    "read_ts": plan.read_ts(),
                });
                node.keep(name, Plan::Save(plan));
                Ok(result)
            })
        },
        ("save_pick_ts", _) => |of, _| {
            let name = plan(of)?;
            call(move |node, shared, _| {
                let commit_ts = node.save_plan(&name)?.pick_ts(&shared.store)?;
                Ok(json!({ "commit_ts": commit_ts }))
            })
        },
        ("save_apply", _) => |of, _| {
            let name = plan(of)?;
            call(move |node, shared, settings| {
                apply_save(node.take(name, Plan::save)?, shared, settings)
            })
        },
        ("split_range", _) => |of, _| {
            let split = SplitArgs::read(of)?;
            call(move |node, shared, settings| {
                apply_split(split.prepare(shared, settings)?, node, shared, settings)
            })
        },
        ("split_prepare", Level::One) => |of, level| {
            let name = plan(of)?;
            let split = SplitArgs::read(of)?;
            call(move |node, shared, settings| {
                let plan = split.prepare(shared, settings)?;
                let (left, right) = plan.children();
                let result = json!({
                    "left": json::route(left, level),
                    "mutations": json::mutations(plan.mutations()),
                    "next_version": plan.next_version(),
                    "read_ts": plan.read_ts(),
                    "right": json::route(right, level),
                });
                node.keep(name, Plan::Split(Box::new(plan)));
                Ok(result)
            })
        },
        ("split_apply", Level::One) => |of, _| {
            let name = plan(of)?;
            call(move |node, shared, settings| {
                apply_split(node.take(name, Plan::split)?, node, shared, settings)
            })
        },
        ("bootstrap", _) => |_, _| {
            call(|node, shared, settings| {
                let found = durable::snapshot(&shared.store, settings)?;
                bootstrap(found, node, shared, settings)
            })
        },
        ("bootstrap_read", _) => |of, level| {
            let name = plan(of)?;
            call(move |node, shared, settings| {
                let found = durable::snapshot(&shared.store, settings)?;
                let mut result = json::snapshot(&found, level);
                result["will_seed"] = found.is_unseeded().into();
                node.keep(name, Plan::Bootstrap(found));
                Ok(result)
            })
        },
        ("bootstrap_apply", _) => |of, _| {
            let name = plan(of)?;
            call(move |node, shared, settings| {
                bootstrap(node.take(name, Plan::bootstrap)?, node, shared, settings)
            })
        },
        _ => return None,
    })
}

impl Save {
    fn read(of: &mut Fields<'_, '_>, level: Level) -> Result<Self, Flaw> {
        let expected = of.read("expected_version", Args::u64)?;
        let routes = read_routes(of, level)?;
        Ok(Self { expected, routes })
    }

    fn prepare(self, shared: &Shared, settings: &Settings) -> Result<SavePlan, Error> {
        SavePlan::prepare(&shared.store, settings, self.expected, self.routes)
    }
}

impl SplitArgs {
    fn read(of: &mut Fields<'_, '_>) -> Result<Self, Flaw> {
        Ok(Self {
            expected: of.read("expected_version", Args::u64)?,
            route_id: of.read("route_id", Args::u64)?,
            key: of.read("split_key", bytes)?,
        })
    }

    fn prepare(&self, shared: &Shared, settings: &Settings) -> Result<SplitPlan, Error> {
        let store = &shared.store;
        SplitPlan::prepare(store, settings, self.expected, self.route_id, &self.key)
    }
}

impl Plan {
    fn save(self) -> Result<SavePlan, Self> {
        match self {
            Self::Save(plan) => Ok(plan),
            other => Err(other),
        }
    }

    fn split(self) -> Result<SplitPlan, Self> {
        match self {
            Self::Split(plan) => Ok(*plan),
            other => Err(other),
        }
    }

    fn bootstrap(self) -> Result<Snapshot, Self> {
        match self {
            Self::Bootstrap(found) => Ok(found),
            other => Err(other),
        }
    }
}

fn apply_save(plan: SavePlan, shared: &mut Shared, settings: &Settings) -> StepResult {
    let saved = plan.apply(&mut shared.store, settings)?;
    Ok(json!({
        "commit_ts": saved.commit_ts,
        "routes": json::routes(&saved.routes, settings.level),
        "version": saved.version,
    }))
}

fn apply_split(
    plan: SplitPlan,
    node: &mut Node,
    shared: &mut Shared,
    settings: &Settings,
) -> StepResult {
    let split = plan.commit(&mut shared.store, settings)?;
    node.adopt(&split, &shared.store, settings)?;
    Ok(json!({
        "commit_ts": split.commit_ts,
        "left": json::route(&split.left, settings.level),
        "right": json::route(&split.right, settings.level),
        "version": split.version,
    }))
}

fn bootstrap(
    found: Snapshot,
    node: &mut Node,
    shared: &mut Shared,
    settings: &Settings,
) -> StepResult {
    let found = node.bootstrap(found, &mut shared.store, settings)?;
    Ok(json!({"routes": json::routes(&found.routes, settings.level), "version": found.version}))
}
