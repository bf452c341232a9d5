//! Formats keys, routes, deltas and engines for counterexamples.

use concord_catalog::delta::{Change, Delta};
use concord_catalog::engine::EngineRoute;
use concord_catalog::{Engine, Route, RouteState};
use concord_model_harness::violation::braced;
use concord_search::readable::{self, counted};
use serde_json::Value;

pub(super) fn key(key: &[u8]) -> String {
    match key {
        [] => "\"\"".to_owned(),
        [byte] if !byte.is_ascii_graphic() => format!("{byte:#04x}"),
        _ => String::from_utf8_lossy(key).escape_debug().to_string(),
    }
}

pub(super) fn range(start: &[u8], end: Option<&[u8]>) -> String {
    format!("[{},{})", key(start), end.map_or("∞".to_owned(), key))
}

/// Formats the group and the state of a key's route. The state is omitted if it is active.
pub(super) fn owner(owner: Option<(u64, RouteState)>) -> String {
    match owner.map(|(group, state)| (group, u8::from(state))) {
        None => "no group".to_owned(),
        Some((group, 0)) => format!("group {group}"),
        Some((group, 1)) => format!("group {group} (write-fenced)"),
        Some((group, 2)) => format!("group {group} (migrating source)"),
        Some((group, 3)) => format!("group {group} (migrating target)"),
        Some((group, state)) => format!("group {group} (invalid state {state})"),
    }
}

/// Formats a route as `#2 [a,c) group 1`, followed by its optional fields.
pub(super) fn route(route: &Route) -> String {
    let range = range(&route.start, route.end.as_deref());
    let owner = owner(Some((route.group, route.state)));
    let parent = nonzero("parent #", route.parent.unwrap_or(0));
    let split_at = nonzero("split at timestamp ", route.split_at.unwrap_or(0));
    format!("#{} {range} {owner}{parent}{split_at}", route.id)
}

/// Formats an engine's route like [`route`], with its load. Routes that are not durable have no id.
pub(super) fn engine_route(route: &EngineRoute) -> String {
    let range = range(&route.start, route.end.as_deref());
    let owner = owner(Some((route.group, route.state)));
    let (id, load) = (nonzero("#", route.id), nonzero("load ", route.load));
    format!("{id} {range} {owner}{load}")
        .trim_start()
        .to_owned()
}

fn nonzero(label: &str, number: u64) -> String {
    match number {
        0 => String::new(),
        _ => format!(" {label}{number}"),
    }
}

pub(super) fn table(routes: &[Route]) -> String {
    braced(routes.iter().map(route))
}

/// Formats a table for a step or a label, which has room for only a few routes.
pub(super) fn short_table(routes: &[Route]) -> String {
    match routes.len() {
        ..=4 => table(routes),
        count => counted(count, "route"),
    }
}

pub(super) fn engine_table<'a>(routes: impl IntoIterator<Item = &'a EngineRoute>) -> String {
    braced(routes.into_iter().map(engine_route))
}

pub(super) fn change(change: &Change) -> String {
    match &change.route {
        Some(upserted) => format!("upsert {}", route(upserted)),
        None => format!("delete #{}", change.route_id),
    }
}

pub(super) fn delta(delta: &Delta) -> String {
    let changes = braced(delta.changes.iter().map(change));
    format!("delta {} to {} {changes}", delta.previous, delta.version)
}

/// Formats an engine's version and routing table.
pub(crate) fn view(engine: &Engine) -> String {
    format!(
        "version {} {}",
        engine.version(),
        engine_table(engine.routes())
    )
}

/// Returns an engine's version, its routes, and the versions in its history ring.
pub(super) fn engine(engine: &Engine) -> Value {
    let ring = (0..=engine.version()).filter(|version| engine.history_at(*version).is_some());
    readable::parts([
        ("version", engine.version().into()),
        ("routes", engine.routes().iter().map(engine_route).collect()),
        ("ring", ring.collect()),
    ])
}
