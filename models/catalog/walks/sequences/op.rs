//! The steps of a sequence. They name a route by its position in the newest table.

use std::fmt::{self, Display};

use bytes::Bytes;
use concord_catalog::{Call, Route, RouteState};
use concord_checker::cluster::letter;
use serde::{Deserialize, Serialize};

use super::super::action::{Action, Edit, Fault};
use super::super::cluster::Cluster;
use super::super::generator::Generator;
use super::super::reference::catalog::children;
use super::scenes::SCENES;
use crate::oracle::contains;

/// The position of the last route of any table.
pub(super) const LAST: u8 = u8::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Op {
    SetUp {
        scene: u8,
        has_log: bool,
    },
    /// Starts or restarts a node with a new engine.
    Start {
        node: u8,
        default_route: bool,
        threshold: u8,
    },
    /// Runs all steps of a request on a node.
    Run(u8, Request),
    /// Runs a request this many times.
    Repeat(u8, Request, u16),
    /// Takes only this many steps of a request.
    Pause(u8, Request, u8),
    /// Ends the paused requests.
    Finish,
    /// Registers a range inside a route with a node.
    Register(u8, u8),
    /// Registers the range from one key up to another one, or without an end.
    RegisterRange(u8, Key, Option<Key>),
    /// Lets a fault happen after this many reads of the store.
    Fault(Fault, u8),
    /// Writes enough keys that the store keeps a summary of its routes.
    Fill,
    Backup,
    Restore,
    /// Compacts the store up to its last commit.
    Compact,
    /// Compacts the store beyond its last commit, after which it refuses reads (H12).
    CompactAhead,
    /// Raises the version by this much without a delta.
    Skip(u16),
    /// Writes the keys outside the catalog that this seed generates.
    Write(u8),
    /// Makes generated reads of the store.
    Read,
    /// Writes the record of the catalog that this seed generates.
    Damage(u8),
    Repair,
    /// Lets the record of a route expire with the next commit.
    Expire(u8),
    /// Starts a shared engine with this threshold.
    StartWatcher(u8),
    /// Syncs the shared engine.
    Watch,
    /// Accesses a key of the shared engine this many times.
    SharedAccess(Key, u8),
    SharedRegister(u8),
    SharedRegisterRange(Key, Option<Key>),
    /// Lets a further thread access a key of the shared engine this many times.
    ThreadAccess(u8, Key, u8),
    /// Lets the threads take turns to access two keys in each route of the shared engine.
    SharedRound,
    /// Lets a sync copy the shared engine, and take only this many steps.
    PauseWatch(u8),
    /// Syncs the shared engine without comparing its routes.
    WatchVersion,
    /// Takes a step of the walks with this seed.
    Walk(Action, u8),
    /// Gives the decoders damaged records of a route.
    Decode(u8),
    WriteUnknown,
    /// Writes the records of a split of the first route, with an old timestamp or else with an old id.
    ImitateSplit {
        is_backdated: bool,
    },
    /// Raises a number of the store so far that this many are left above it.
    Exhaust(Number, u8),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Number {
    Version,
    NextId,
    Floor,
    Timestamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Request {
    Split(u8),
    /// Splits a route at the key that this seed generates, which may lie outside it.
    AnySplit(u8),
    Move(u8),
    Fence(u8),
    Remove(u8),
    /// Merges a route with the next one.
    Merge(u8),
    /// Saves the halves of a route with different groups, which the store's summary takes for a split.
    Divide(u8),
    /// Saves the edit that this seed generates.
    Generated(Edit, u8),
    /// Saves this many routes with the similar keys that a seed generates.
    Table {
        routes: u16,
        seed: u8,
    },
    /// Syncs with this batch size.
    Sync(u8),
    Bootstrap,
    Snapshot,
    Access(Key),
    /// Saves the table with one field of a route changed, or with none.
    Alter(u8, Option<Field>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Field {
    Id,
    Start,
    End,
}

/// A key of the route at a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Key {
    Start(u8),
    Inside(u8),
    /// A key after [`Key::Inside`], at which the right half of a split can be split again.
    Later(u8),
}

impl Op {
    pub(super) const fn node(self) -> Option<u8> {
        match self {
            Op::Start { node, .. }
            | Op::Run(node, _)
            | Op::Repeat(node, ..)
            | Op::Pause(node, ..)
            | Op::Register(node, _)
            | Op::RegisterRange(node, ..) => Some(node),
            _ => None,
        }
    }
}

/// Returns the route at a position, or the last one. An empty table has the default route instead.
pub(super) fn route_at(routes: &[Route], at: u8) -> Route {
    let found = routes.get(usize::from(at)).filter(|_| at != LAST);
    let found = found.or(routes.last()).cloned();
    found.unwrap_or_else(|| Route::new(1, Bytes::new(), None, 1))
}

/// Returns a key at which a route can be split, or else its start.
fn inside(route: &Route) -> Bytes {
    let mut keys = b"mgca\0"
        .iter()
        .map(|byte| [&route.start[..], &[*byte]].concat());
    let key = keys.find(|key| contains(&route.start, route.end.as_deref(), key));
    key.map_or_else(|| route.start.clone(), Bytes::from)
}

/// Returns a range that leaves a part of the route at a position on each side.
pub(super) fn inner_range(routes: &[Route], at: u8) -> (Bytes, Bytes) {
    let start = inside(&route_at(routes, at));
    let end = [&start[..], b"m"].concat().into();
    (start, end)
}

impl Key {
    pub(super) fn of(self, routes: &[Route]) -> Bytes {
        match self {
            Key::Start(at) => route_at(routes, at).start,
            Key::Inside(at) => inside(&route_at(routes, at)),
            Key::Later(at) => [&Key::Inside(at).of(routes)[..], b"t"].concat().into(),
        }
    }
}

impl Request {
    pub(super) fn call(self, cluster: &Cluster) -> Call {
        let expected = cluster.table.version;
        let id = cluster.next_id;
        let table = &cluster.table.routes[..];
        let save = |routes| Call::Save { expected, routes };
        let split = |route_id, key| Call::Split {
            expected,
            route_id,
            key,
        };
        // Saves the table in which some routes stand for the one at a position.
        let replace = |at, by: &dyn Fn(Route) -> Vec<Route>| {
            let old = route_at(table, at);
            let new = by(old.clone());
            let is_kept = |route: &&Route| {
                let covers = |it: &Route| contains(&it.start, it.end.as_deref(), &route.start);
                route.id != old.id && !new.iter().any(covers)
            };
            save(table.iter().filter(is_kept).chain(&new).cloned().collect())
        };
        match self {
            Request::Split(at) => split(route_at(table, at).id, Key::Inside(at).of(table)),
            Request::AnySplit(seed) => {
                let random = &mut Generator::new(seed.into(), []);
                let route = random.route(table);
                split(route.id, random.key(&[route]))
            }
            Request::Move(at) => replace(at, &|route| {
                let group = route.group % 3 + 1;
                vec![Route { group, ..route }]
            }),
            Request::Fence(at) => replace(at, &|route| {
                let state = match route.state {
                    RouteState::Active => RouteState::WriteFenced,
                    _ => RouteState::Active,
                };
                vec![Route { state, ..route }]
            }),
            Request::Alter(at, field) => replace(at, &|mut route| {
                match field {
                    Some(Field::Id) => route.id = id,
                    Some(Field::Start) => route.start = inside(&route),
                    Some(Field::End) => route.end = Some(inside(&route)),
                    None => {}
                }
                vec![route]
            }),
            Request::Remove(at) => replace(at, &|_| Vec::new()),
            Request::Merge(at) => replace(at, &|route| {
                let end = route_at(table, at.saturating_add(1)).end;
                vec![Route { end, ..route }]
            }),
            Request::Divide(at) => replace(at, &|route| {
                let mut halves = children(&route, [id, id.saturating_add(1)], inside(&route));
                halves[1].group = route.group % 3 + 1;
                halves.into()
            }),
            Request::Generated(edit, seed) => {
                let mut routes = table.to_vec();
                Generator::new(seed.into(), []).edit(edit, &mut routes, id);
                save(routes)
            }
            Request::Table { routes, seed } => save(large_table(routes.into(), seed, id)),
            Request::Sync(batch) => Call::Sync {
                batch: batch.into(),
            },
            Request::Bootstrap => Call::Bootstrap,
            Request::Snapshot => Call::Snapshot,
            Request::Access(key) => Call::Access { key: key.of(table) },
        }
    }
}

/// Returns `count` routes with ids from `first_id`, of which some are followed by a gap.
fn large_table(count: usize, seed: u8, first_id: u64) -> Vec<Route> {
    let random = &mut Generator::new(seed.into(), []);
    let mut starts = Vec::new();
    while starts.len() < count {
        starts.extend(random.similar_keys());
        starts.sort_unstable();
        starts.dedup();
    }
    starts.truncate(count);
    let ends = starts.iter().skip(1).cloned().map(Some).chain([None]);
    let routes = (first_id..)
        .zip(&starts)
        .zip(ends)
        .map(|((id, start), end)| {
            let mut route = Route::new(id, start.clone(), end, id % 3 + 1);
            let middle = inside(&route);
            if id % 5 == 0 && middle != route.start && route.end.is_some() {
                route.end = Some(middle);
            }
            route
        });
    routes.collect()
}

fn position(at: u8) -> String {
    match at {
        LAST => "the last route".to_owned(),
        _ => format!("the route at position {at}"),
    }
}

fn keys(start: Key, end: Option<Key>) -> String {
    match end {
        Some(end) => format!("the keys from {start} to {end}"),
        None => format!("the keys from {start} on"),
    }
}

impl Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Key::Start(at) => write!(f, "the start of {}", position(at)),
            Key::Inside(at) => write!(f, "a key inside {}", position(at)),
            Key::Later(at) => write!(f, "a later key inside {}", position(at)),
        }
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Request::Split(at) => write!(f, "splits {}", position(at)),
            Request::AnySplit(seed) => write!(f, "tries a split (case {seed})"),
            Request::Move(at) => write!(f, "moves {} to another group", position(at)),
            Request::Fence(at) => write!(f, "changes the state of {}", position(at)),
            Request::Alter(_, None) => f.write_str("saves the table unchanged"),
            Request::Alter(at, Some(field)) => {
                write!(f, "changes the field `{field:?}` of {}", position(at))
            }
            Request::Remove(at) => write!(f, "removes {}", position(at)),
            Request::Merge(at) => write!(f, "merges {} with the next", position(at)),
            Request::Divide(at) => write!(f, "divides {} between two groups", position(at)),
            Request::Generated(edit, seed) => write!(
                f,
                "tries a save (case {seed}, in which the {})",
                Action::Edit(edit)
            ),
            Request::Table { routes, seed } => {
                write!(f, "saves a table of {routes} routes (case {seed})")
            }
            Request::Sync(0) => f.write_str("syncs"),
            Request::Sync(batch) => write!(f, "syncs with batch size {batch}"),
            Request::Bootstrap => f.write_str("bootstraps"),
            Request::Snapshot => f.write_str("reads a snapshot"),
            Request::Access(key) => write!(f, "accesses {key}"),
        }
    }
}

impl Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(node) = self.node() {
            write!(f, "{} ", letter(node))?;
        }
        match *self {
            Op::SetUp { scene, has_log } => {
                let text = SCENES
                    .get(usize::from(scene))
                    .map_or("", |scene| scene.text);
                let log = if has_log { "with" } else { "without" };
                write!(f, "the nodes start {log} a delta log, and are given {text}")
            }
            Op::Start {
                default_route: true,
                ..
            } => f.write_str("crashes and restarts with the default route"),
            Op::Start { .. } => f.write_str("crashes and restarts without routes"),
            Op::Run(_, request) => write!(f, "{request}"),
            Op::Repeat(_, request, times) => write!(f, "{request}, {times} times"),
            Op::Pause(_, request, steps) => write!(f, "{request}, but pauses after step {steps}"),
            Op::Finish => f.write_str("the paused calls end"),
            Op::Register(_, at) => write!(f, "registers a part of {}", position(at)),
            Op::RegisterRange(_, start, end) => write!(f, "registers {}", keys(start, end)),
            Op::Fault(Fault::AmbiguousCommit, _) => Action::Fault(Fault::AmbiguousCommit).fmt(f),
            Op::Fault(fault, reads) => write!(f, "{} (after {reads} reads)", Action::Fault(fault)),
            Op::Fill => f.write_str("client writes many keys outside the catalog"),
            Op::Backup => Action::Checkpoint.fmt(f),
            Op::Restore => Action::RollBack.fmt(f),
            Op::Compact => Action::Compact.fmt(f),
            Op::CompactAhead => write!(f, "{} beyond its last commit", Action::Compact),
            Op::Skip(by) => write!(f, "{} (by {by})", Action::SkipVersions),
            Op::Write(seed) => write!(f, "{} (case {seed})", Action::Write),
            Op::Damage(seed) => write!(f, "{} (case {seed})", Action::Damage),
            Op::Repair => Action::Repair.fmt(f),
            Op::Expire(at) => write!(
                f,
                "store gets a foreign write that lets {} expire",
                position(at)
            ),
            Op::Read => Action::Read.fmt(f),
            Op::StartWatcher(_) => f.write_str("shared engine starts"),
            Op::Watch => f.write_str("shared engine syncs"),
            Op::SharedAccess(key, times) => {
                write!(f, "shared engine accesses {key}, {times} times")
            }
            Op::SharedRegisterRange(start, end) => {
                write!(f, "shared engine registers {}", keys(start, end))
            }
            Op::ThreadAccess(thread, key, times) => {
                write!(
                    f,
                    "shared engine's thread {thread} accesses {key}, {times} times"
                )
            }
            Op::SharedRound => f.write_str("shared engine's threads access each route"),
            Op::PauseWatch(0) => {
                f.write_str("shared engine is copied for a sync, which ends after all later calls")
            }
            Op::PauseWatch(steps) => {
                write!(f, "shared engine syncs, but pauses after step {steps}")
            }
            Op::WatchVersion => f.write_str("shared engine syncs by its version alone"),
            Op::Walk(action, seed) => write!(f, "{action} (case {seed})"),
            Op::Decode(at) => write!(f, "client decodes damaged records of {}", position(at)),
            Op::ImitateSplit { is_backdated } => {
                let old = if is_backdated { "timestamp" } else { "id" };
                write!(f, "store gets a foreign split with an old {old}")
            }
            Op::WriteUnknown => f.write_str("client writes a batch with an unknown mutation"),
            Op::Exhaust(number, left) => write!(
                f,
                "store gets a foreign write that raises its `{number:?}` to {left} below the maximum"
            ),
            Op::SharedRegister(at) => {
                write!(f, "shared engine registers a part of {}", position(at))
            }
        }
    }
}
