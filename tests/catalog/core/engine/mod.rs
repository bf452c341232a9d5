//! Tests the engine (spec 8, 13.5 to 13.7).
//!
//! Tables are written as in the spec: `1:[a,c)→2/3*4` is a route with its group, its state unless active and its
//! load unless none. A zero byte of a key is written as `0`.

mod deltas;
mod guard;
mod history;
mod hotspots;
mod lookup;
mod random;
mod snapshots;
mod updates;

use bytes::Bytes;
use concord_catalog::delta::{Change, Delta};
use concord_catalog::engine::EngineRoute;
use concord_catalog::{Engine, EngineOptions, Error, Level, Route, Settings};

use crate::splitting_at;

/// Returns an engine without routes and with hotspot splits disabled.
fn empty(level: Level) -> Engine {
    Engine::new(Settings::strict(level), EngineOptions::default())
}

/// Returns an empty level 1 engine  with this hotspot threshold.
fn counting(threshold: u64) -> Engine {
    Engine::new(Settings::strict(Level::One), splitting_at(threshold))
}

/// Parses routes, keeping their order.
fn table(text: &str) -> Vec<Route> {
    text.split_whitespace().map(route).collect()
}

fn route(text: &str) -> Route {
    let (id, rest) = text.split_once(":[").expect("an id and a range");
    let (range, owner) = rest.split_once(")→").expect("a range and a group");
    let (start, end) = range.split_once(',').expect("two bounds");
    let (group, state) = owner.split_once('/').unwrap_or((owner, "0"));
    let (id, group) = (id.parse().expect("an id"), group.parse().expect("a group"));
    let end = (end != "∞").then(|| key(end));
    Route {
        state: state.parse::<u8>().expect("a state").into(),
        ..Route::new(id, key(start), end, group)
    }
}

fn key(text: &str) -> Bytes {
    let bytes = text.bytes();
    bytes
        .map(|byte| if byte == b'0' { 0 } else { byte })
        .collect()
}

/// Formats an engine's routes in list order.
fn stats(engine: &Engine) -> String {
    listed(engine.routes())
}

fn listed<'a>(routes: impl IntoIterator<Item = &'a EngineRoute>) -> String {
    let routes: Vec<String> = routes.into_iter().map(text).collect();
    routes.join(" ")
}

fn text(route: &EngineRoute) -> String {
    let name = |key: &Bytes| String::from_utf8_lossy(key).replace('\0', "0");
    let end = route.end.as_ref().map_or("∞".to_owned(), name);
    let state = match u8::from(route.state) {
        0 => String::new(),
        state => format!("/{state}"),
    };
    let load = match route.load {
        0 => String::new(),
        load => format!("*{load}"),
    };
    let EngineRoute { id, group, .. } = route;
    format!("{id}:[{},{end})→{group}{state}{load}", name(&route.start))
}

/// Registers the routes in `text`, ignoring their ids and states.
fn register(engine: &mut Engine, text: &str) {
    for Route {
        start, end, group, ..
    } in table(text)
    {
        engine.update_route(start, end, group);
    }
}

fn owner(engine: &Engine, of: &str) -> Option<String> {
    engine.lookup(&key(of)).map(text)
}

fn code<T>(result: Result<T, Error>) -> Result<T, &'static str> {
    result.map_err(|error| error.code())
}

/// Returns a delta that upserts the routes in `puts` and deletes the ids in `deletes`.
fn delta(previous: u64, puts: &str, deletes: &[u64]) -> Delta {
    let puts = table(puts).into_iter().map(Change::upsert);
    let deletes = deletes.iter().copied().map(Change::delete);
    Delta::new(previous, puts.chain(deletes).collect())
}
