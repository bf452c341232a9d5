//! The JSON forms of byte strings, routes, tables, mutations and deltas (spec 15.1, 15.7).

use bytes::Bytes;
pub(super) use concord_base::hex::{bytes, hex};
use concord_trace::{Args, Flaw};
use serde_json::{Value, json};

use super::Fields;
use crate::delta::{Change, ChangeKind, Delta};
use crate::durable::Snapshot;
use crate::engine::{EngineRoute, Table};
use crate::route::{Route, unless_zero};
use crate::settings::Level;
use crate::store::{Mutation, Op};

/// Reads a required field that is a byte string or null.
pub(super) fn nullable_bytes(args: &Args<'_>, field: &str) -> Result<Option<Bytes>, Flaw> {
    args.nullable(field, bytes)
}

/// Reads a signed 64-bit integer.
pub(super) fn int(args: &Args<'_>, field: &str) -> Result<i64, Flaw> {
    args.integer(field, i64::MIN..=i64::MAX)
}

/// Reads a non-negative signed 64-bit integer.
pub(super) fn count(args: &Args<'_>, field: &str) -> Result<u64, Flaw> {
    args.integer(field, 0..=i64::MAX.unsigned_abs())
}

/// Reads a route descriptor (form R of the spec).
pub(super) fn read_route(args: &Args<'_>, field: &str, level: Level) -> Result<Route, Flaw> {
    args.object(field)?.exactly(|of| route_of(of, level))
}

/// Reads the field `routes`, a list of route descriptors.
pub(super) fn read_routes(of: &mut Fields<'_, '_>, level: Level) -> Result<Vec<Route>, Flaw> {
    let routes = of.read("routes", Args::objects)?.into_iter();
    routes
        .map(|route| route.exactly(|of| route_of(of, level)))
        .collect()
}

fn route_of(of: &mut Fields<'_, '_>, level: Level) -> Result<Route, Flaw> {
    Ok(Route {
        id: of.read("route_id", Args::u64)?,
        start: of.read("start", bytes)?,
        end: of.read("end", nullable_bytes)?,
        group: of.read("group_id", Args::u64)?,
        state: of
            .read("state", |args, field| args.integer(field, 0..=u8::MAX))?
            .into(),
        parent: unless_zero(of.read("parent_route_id", Args::u64)?),
        split_at: match level {
            Level::One => None,
            Level::Two => unless_zero(of.read("split_at_hlc", Args::u64)?),
        },
    })
}

/// Reads the field `delta` (form D of the spec, level 2).
pub(super) fn read_delta(of: &mut Fields<'_, '_>) -> Result<Delta, Flaw> {
    let delta = of.read("delta", Args::object)?;
    delta.exactly(|of| {
        let changes = of.read("mutations", Args::objects)?.into_iter();
        let changes = changes.map(|change| change.exactly(change_of));
        Ok(Delta {
            changes: changes.collect::<Result<_, Flaw>>()?,
            previous: of.read("previous_version", Args::u64)?,
            version: of.read("version", Args::u64)?,
        })
    })
}

fn change_of(of: &mut Fields<'_, '_>) -> Result<Change, Flaw> {
    let kind = match of.read("op", Args::string)? {
        "upsert" => ChangeKind::Upsert,
        "delete" => ChangeKind::Delete,
        _ => ChangeKind::Unknown,
    };
    let read = |args: &Args<'_>, field: &str| read_route(args, field, Level::Two);
    Ok(Change {
        kind,
        route: of.read("route", |args, field| args.nullable(field, read))?,
        route_id: of.read("route_id", Args::u64)?,
    })
}

fn end(end: Option<&Bytes>) -> Value {
    end.map_or(Value::Null, hex)
}

/// Converts a route descriptor to JSON (form R of the spec).
pub(super) fn route(route: &Route, level: Level) -> Value {
    let mut told = json!({
        "end": end(route.end.as_ref()),
        "group_id": route.group,
        "parent_route_id": route.parent.unwrap_or(0),
        "route_id": route.id,
        "start": hex(&route.start),
        "state": route.state,
    });
    if level == Level::Two {
        told["split_at_hlc"] = route.split_at.unwrap_or(0).into();
    }
    told
}

pub(super) fn routes(routes: &[Route], level: Level) -> Value {
    routes.iter().map(|one| route(one, level)).collect()
}

pub(super) fn snapshot(snapshot: &Snapshot, level: Level) -> Value {
    json!({
        "read_ts": snapshot.read_ts,
        "routes": routes(&snapshot.routes, level),
        "version": snapshot.version,
    })
}

/// Converts an engine's route to JSON (form E of the spec).
pub(super) fn engine_route(route: &EngineRoute) -> Value {
    json!({
        "end": end(route.end.as_ref()),
        "group_id": route.group,
        "load": route.load,
        "route_id": route.id,
        "start": hex(&route.start),
        "state": route.state,
    })
}

pub(super) fn engine_routes<'a>(routes: impl IntoIterator<Item = &'a EngineRoute>) -> Value {
    routes.into_iter().map(engine_route).collect()
}

/// Converts a route table from an engine's history to JSON, or `None` to null.
pub(super) fn table(table: Option<&Table>) -> Value {
    table.map_or(
        Value::Null,
        |table| json!({"routes": engine_routes(table.routes.iter()), "version": table.version}),
    )
}

/// Converts mutations to JSON (form M of the spec). Saves and splits produce only puts and deletes.
pub(super) fn mutations(mutations: &[Mutation]) -> Value {
    let told = |mutation: &Mutation| {
        let key = hex(&mutation.key);
        match &mutation.op {
            Op::Put { value, .. } => json!({"key": key, "op": "put", "value": hex(value)}),
            Op::Delete | Op::Unknown => json!({"key": key, "op": "delete"}),
        }
    };
    mutations.iter().map(told).collect()
}

/// Converts a delta to JSON (form D of the spec). Decoded deltas contain only upserts and deletes.
pub(super) fn delta(delta: &Delta) -> Value {
    let told = |change: &Change| {
        let op = match change.kind {
            ChangeKind::Upsert => "upsert",
            ChangeKind::Delete | ChangeKind::Unknown => "delete",
        };
        let route = change.route.as_ref().map(|one| route(one, Level::Two));
        json!({"op": op, "route": route, "route_id": change.route_id})
    };
    let changes: Value = delta.changes.iter().map(told).collect();
    json!({"mutations": changes, "previous_version": delta.previous, "version": delta.version})
}
