//! Parses and replays the trace operations on a node's in-memory route table, its engine (spec 15.6).

use bytes::Bytes;
use concord_trace::Args;
use serde_json::{Value, json};

use super::json::{self, bytes, nullable_bytes, read_routes};
use super::node::{Plan, Read, call, plan};
use crate::settings::Level;

/// Returns the argument parser for `op`, if it is an engine operation at this feature level.
pub(super) fn reader(op: &str, level: Level) -> Option<Read> {
    Some(match (op, level) {
        ("update_route", _) => |of, _| {
            let start = of.read("start", bytes)?;
            let end = of.read("end", nullable_bytes)?;
            let group = of.read("group_id", Args::u64)?;
            call(move |node, _, _| {
                node.update_route(start, end, group);
                Ok(Value::Null)
            })
        },
        ("get_route", _) => |of, _| {
            let key = of.read("key", bytes)?;
            call(move |node, _, _| {
                let route = node.engine.lookup(&key);
                Ok(route.map_or(Value::Null, json::engine_route))
            })
        },
        ("intersecting_routes", _) => |of, _| {
            let start = of.read("start", bytes)?;
            let end = of.read("end", nullable_bytes)?;
            call(move |node, _, _| {
                let routes = node.engine.intersecting(&start, end.as_deref());
                Ok(json::engine_routes(routes))
            })
        },
        ("stats", _) => |_, _| call(|node, _, _| Ok(json::engine_routes(node.engine.routes()))),
        ("next_timestamp", _) => |_, _| call(|node, _, _| Ok(node.engine.next_timestamp().into())),
        ("engine_version", _) => |_, _| call(|node, _, _| Ok(node.engine.version().into())),
        ("apply_snapshot", _) => |of, level| {
            let version = of.read("version", Args::u64)?;
            let routes = read_routes(of, level)?;
            call(move |node, _, _| {
                node.engine.apply_snapshot(version, &routes)?;
                Ok(Value::Null)
            })
        },
        ("record_access", Level::One) => |of, _| {
            let key = of.read("key", bytes)?;
            call(move |node, _, _| {
                if node
                    .engine
                    .access_begin(&key)
                    .is_some_and(|access| access.hot)
                {
                    node.access_finish(&key);
                }
                Ok(Value::Null)
            })
        },
        ("access_begin", Level::One) => |of, _| {
            let name = plan(of)?;
            let key = of.read("key", bytes)?;
            call(move |node, _, _| {
                let Some(access) = node.engine.access_begin(&key) else {
                    return Ok(Value::Null);
                };
                if access.hot {
                    node.keep(name, Plan::Access(key));
                }
                Ok(json!({"hot": access.hot, "load": access.load}))
            })
        },
        ("access_finish", Level::One) => |of, _| {
            let name = plan(of)?;
            call(move |node, _, _| {
                let key = node.take(name, Plan::access)?;
                node.access_finish(&key);
                Ok(Value::Null)
            })
        },
        _ => return None,
    })
}

impl Plan {
    fn access(self) -> Result<Bytes, Self> {
        match self {
            Self::Access(key) => Ok(key),
            other => Err(other),
        }
    }
}
