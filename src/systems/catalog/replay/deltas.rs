//! Parses and replays the trace operations of feature level 2: on deltas, the table history and commit checks (spec
//! 15.7).

use concord_trace::Args;
use serde_json::{Value, json};

use super::json::{self, bytes, int, read_delta};
use super::node::{Read, call};
use crate::Store;
use crate::durable::{self, Changes, Follower as _};
use crate::settings::Level;

/// Returns the argument parser for `op`, if it is an operation of level 2 and `level` is 2.
pub(super) fn reader(op: &str, level: Level) -> Option<Read> {
    if level == Level::One {
        return None;
    }
    Some(match op {
        "delta_floor" => |_, _| {
            call(|_, shared, _| {
                let now = shared.store.last_commit_ts()?;
                Ok(durable::delta_floor(&shared.store, now)?.into())
            })
        },
        "changes_since" => |of, level| {
            let after = of.read("after_version", Args::u64)?;
            let limit = of.read("limit", int)?;
            call(move |_, shared, settings| {
                let changes = durable::changes_since(&shared.store, after, limit, settings)?;
                Ok(match changes {
                    Changes::Deltas(deltas) => {
                        let deltas: Value = deltas.iter().map(json::delta).collect();
                        json!({"deltas": deltas, "reset": null})
                    }
                    Changes::Reset(snapshot) => {
                        json!({"deltas": [], "reset": json::snapshot(&snapshot, level)})
                    }
                })
            })
        },
        "build_delta_mutations" => |of, _| {
            let read_ts = of.read("read_ts", Args::u64)?;
            let delta = read_delta(of)?;
            call(move |_, shared, settings| {
                let mutations = durable::delta_mutations(&shared.store, read_ts, &delta, settings)?;
                Ok(json::mutations(&mutations))
            })
        },
        "apply_delta" => |of, _| {
            let delta = read_delta(of)?;
            call(move |node, _, _| {
                node.apply_delta(&delta)?;
                Ok(Value::Null)
            })
        },
        "history_at" => |of, _| {
            let version = of.read("version", Args::u64)?;
            call(move |node, _, _| Ok(json::table(node.engine.history_at(version))))
        },
        "history_current" => {
            |_, _| call(|node, _, _| Ok(json::table(node.engine.history_current())))
        }
        "owner_at" => |of, _| {
            let version = of.read("version", Args::u64)?;
            let key = of.read("key", bytes)?;
            call(move |node, _, _| {
                let owner = node.engine.owner_at(version, &key);
                Ok(json!({"group_id": owner.flatten(), "known": owner.is_some()}))
            })
        },
        "verify_commit" => |of, _| {
            let nullable_u64 = |args: &Args<'_>, field: &str| args.nullable(field, Args::u64);
            let group = of.read("group_id", Args::u64)?;
            let observed = of.read("observed_version", nullable_u64)?;
            let keys = of.read("keys", Args::hexes)?;
            call(move |node, _, _| {
                node.verify_commit(group, observed, &keys)?;
                Ok(Value::Null)
            })
        },
        _ => return None,
    })
}
