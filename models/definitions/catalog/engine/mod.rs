//! A model of one routing engine (level 1), on which threads count accesses and apply snapshots. Both operations have
//! two phases, and any step may run between them.

pub(super) mod oracle;
mod properties;

use std::num::NonZeroU64;

use bytes::Bytes;
use concord_systems::catalog::engine::{EngineRoute, Prepared};
use concord_systems::catalog::{Engine, EngineOptions, Error, Route, RouteState, Settings};
use serde::{Deserialize, Serialize};
use stateright::Model;

use crate::catalog::display;
use crate::checker::Checkable;
use crate::documented_model;
use crate::registry::Precompiled;
use crate::violation::violates;

use properties::{correct, properties, variants};

/// Returns the model `catalog/engine`.
pub fn model() -> Precompiled<impl Checkable> {
    documented_model("catalog/engine", correct, properties, variants())
}

/// The keys that threads access.
const KEYS: [&[u8]; 3] = [b"a", b"b", b"c"];

/// Keys at and next to every possible route boundary.
const PROBES: [&[u8]; 8] = [b"", b"a", b"a\0", b"b", b"b\0", b"c", b"c\0", b"z"];

/// The number of accesses at which a route becomes hot and is split.
const THRESHOLD: u64 = 2;

/// Returns a route without a parent.
fn route(id: u64, range: (&'static [u8], Option<&'static [u8]>), group: u64, state: u8) -> Route {
    let (start, end) = range;
    let (start, end) = (Bytes::from_static(start), end.map(Bytes::from_static));
    Route {
        state: state.into(),
        ..Route::new(id, start, end, group)
    }
}

/// Returns the tables of versions 1 to 4. Some routes are inactive, and the third table has an overlap.
fn tables() -> Vec<Vec<Route>> {
    vec![
        vec![
            route(1, (b"a", Some(b"c")), 1, 1),
            route(2, (b"c", None), 2, 0),
        ],
        vec![
            route(1, (b"a", Some(b"b")), 1, 2),
            route(3, (b"b", None), 2, 0),
        ],
        vec![
            route(1, (b"a", Some(b"c")), 1, 0),
            route(2, (b"b", Some(b"d")), 2, 0),
        ],
        vec![
            route(1, (b"a", Some(b"b")), 1, 2),
            route(4, (b"b", Some(b"d")), 2, 3),
        ],
    ]
}

/// The ranges that can be registered. The second lies within the first.
const RANGES: [(&[u8], &[u8]); 2] = [(b"a", b"z"), (b"b", b"c")];

/// The settings and bounds of the model `catalog/engine`.
#[derive(Debug)]
struct Engines {
    settings: Settings,
    accesses: u8,
    /// The maximum number of threads between the two phases of an access.
    accessors: usize,
    /// The maximum number of snapshots that are prepared but not installed.
    appliers: usize,
    registrations: u8,
    tables: Vec<Vec<Route>>,
    /// Whether the driver makes the halves of a hot route active, which is a seeded bug.
    activates_halves: bool,
}

/// The model's state: the engine, its unfinished operations and the history variables.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Process {
    engine: Engine,
    /// The accesses between their two phases, sorted because threads are interchangeable.
    waiting: Vec<Waiting>,
    /// The snapshots that are validated but not yet installed, in ascending order of version.
    prepared: Vec<Prepared>,
    accesses: u8,
    registrations: u8,
    /// The expected sum of all routes' loads.
    counted: u64,
    /// The number of routes that became hot and have not been split or reset since.
    hot: u8,
    /// The highest version that the engine has had.
    highest: u64,
    /// Whether a route was registered since the last snapshot.
    is_registered: bool,
    note: Note,
}

/// An access that found its route hot, and has yet to run its second phase, the split.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
struct Waiting {
    key: u8,
    /// The version of the table in which the access was counted.
    version: u64,
}

/// Flags for the violations and witnesses that the last step produced.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Note {
    /// A route was split although none had become hot.
    split_twice: bool,
    /// A split changed the owner of a key.
    coverage_changed: bool,
    /// An inactive route was split.
    fenced_split: bool,
    /// The load of a hot route that could not be split was reset.
    split_refused: bool,
    /// A route was split at another key than the accessed one.
    split_elsewhere: bool,
    /// A registration gave a key the wrong owner.
    update_spread: bool,
    /// A registration left a part of a route outside its range.
    route_cut: bool,
    /// A split discarded accesses that were counted after the one that made the route hot.
    accesses_lost: bool,
    /// The second phase of an access found its route already split.
    found_split: bool,
    /// An access split a route of a later table than the one in which it was counted.
    split_later_table: bool,
    /// A snapshot was refused since a newer one was installed after it was prepared.
    late_install_refused: bool,
    /// A snapshot with overlapping routes was refused.
    overlap_refused: bool,
    /// A snapshot replaced the child routes of a hotspot split.
    halves_vanished: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    /// Runs the first phase of an access, which counts it, on the key with this index.
    Begin(u8),
    /// Runs the second phase of the waiting access with this index.
    Finish(u8),
    /// Validates the snapshot of this version, without installing it.
    Prepare(u8),
    /// Installs the prepared snapshot with this index.
    Install(u8),
    /// Registers the range with this index directly with the engine.
    Register(u8),
}

impl Engines {
    fn step(&self, process: &mut Process, action: Action) -> Option<()> {
        process.note = Note::default();
        match action {
            Action::Begin(key) => self.begin(process, key),
            Action::Finish(at) => self.finish(process, at.into()),
            Action::Prepare(version) => self.prepare(process, version.into()),
            Action::Install(at) => install(process, at.into()),
            Action::Register(range) => register(process, range.into()),
        }
    }

    fn begin(&self, process: &mut Process, key: u8) -> Option<()> {
        if process.waiting.len() == self.accessors {
            return None;
        }
        process.accesses = process.accesses.checked_sub(1)?;
        let name = KEYS.get(usize::from(key))?;
        let found = oracle::owner(process.engine.routes(), name).cloned();
        let access = process.engine.access_begin(name);
        if let Some(route) = found {
            process.counted += 1;
            process.hot += u8::from(route.load + 1 == THRESHOLD);
        }
        if access.is_some_and(|access| access.hot) {
            let version = process.engine.version();
            process.waiting.push(Waiting { key, version });
            process.waiting.sort_unstable();
        }
        Some(())
    }

    fn finish(&self, process: &mut Process, at: usize) -> Option<()> {
        let waiting = *process.waiting.get(at)?;
        process.waiting.remove(at);
        let key = KEYS.get(usize::from(waiting.key))?;
        let before = process.engine.clone();
        let has_split = process.engine.access_finish(key);
        if has_split && self.activates_halves {
            let EngineRoute {
                start, end, group, ..
            } = before.lookup(key)?.clone();
            let middle = Bytes::from_static(key);
            process
                .engine
                .update_route(start, Some(middle.clone()), group);
            process.engine.update_route(middle, end, group);
        }
        let was = before.routes();
        let is = process.engine.routes();
        let Some(found) = oracle::owner(was, key) else {
            return Some(());
        };
        let is_hot = found.load >= THRESHOLD;
        let is_same_table = waiting.version == before.version();
        process.note = Note {
            split_twice: violates!(
                "no_double_split",
                has_split && process.hot == 0,
                "an access splits {}, whose load {} is below the threshold {THRESHOLD}",
                display::range(&found.start, found.end.as_deref()),
                found.load
            ),
            coverage_changed: PROBES.iter().any(|probe| {
                violates!(
                    "split_preserves_coverage",
                    owned(was, probe) != owned(is, probe),
                    "a split moves key {} from {} to {}",
                    display::key(probe),
                    display::owner(owned(was, probe)),
                    display::owner(owned(is, probe))
                )
            }),
            fenced_split: has_split && found.state != RouteState::Active,
            split_refused: is_hot && !has_split,
            split_elsewhere: violates!(
                "split_divides_load",
                has_split && is.iter().all(|route| route.start != key),
                "an access to key {} splits its route elsewhere: {}",
                display::key(key),
                display::engine_table(is)
            ),
            accesses_lost: has_split && found.load > THRESHOLD,
            found_split: !is_hot && is_same_table,
            split_later_table: has_split && !is_same_table,
            ..Note::default()
        };
        if is_hot {
            process.counted = process.counted.saturating_sub(found.load);
        }
        if is_hot || has_split {
            process.hot = process.hot.saturating_sub(1);
        }
        Some(())
    }

    fn prepare(&self, process: &mut Process, version: u64) -> Option<()> {
        let is_prepared = process.prepared.iter().any(|one| one.version() == version);
        if is_prepared || process.prepared.len() == self.appliers {
            return None;
        }
        let table = self.table(version)?;
        match process.engine.prepare_snapshot(version, table) {
            Ok(Some(prepared)) => {
                process.prepared.push(prepared);
                process.prepared.sort_unstable_by_key(Prepared::version);
            }
            Ok(None) => {}
            Err(error) => {
                process.note.overlap_refused = matches!(error, Error::SnapshotRouteOverlap { .. });
            }
        }
        Some(())
    }

    /// Returns the table of a version.
    fn table(&self, version: u64) -> Option<&[Route]> {
        let at = usize::try_from(version).ok()?.checked_sub(1)?;
        self.tables.get(at).map(Vec::as_slice)
    }
}

fn register(process: &mut Process, range: usize) -> Option<()> {
    const GROUP: u64 = 3;
    process.registrations = process.registrations.checked_sub(1)?;
    process.is_registered = true;
    let &(start, end) = RANGES.get(range)?;
    let was = process.engine.routes().to_vec();
    process
        .engine
        .update_route(start.into(), Some(end.into()), GROUP);

    // The routes that the range overlaps lose their loads.
    for route in &was {
        if route.start < end && oracle::contains(b"", route.end.as_deref(), start) {
            process.counted = process.counted.saturating_sub(route.load);
            process.hot = process.hot.saturating_sub((route.load >= THRESHOLD).into());
            process.note.route_cut |= route.start < start;
        }
    }
    process.note.update_spread = PROBES.iter().any(|key| {
        let actual = owned(process.engine.routes(), key);
        let expected = if oracle::contains(start, Some(end), key) {
            Some((GROUP, RouteState::Active))
        } else {
            owned(&was, key)
        };
        violates!(
            "update_is_local",
            actual != expected,
            "after the registration of {}, key {} belongs to {} instead of {}",
            display::range(start, Some(end)),
            display::key(key),
            display::owner(actual),
            display::owner(expected)
        )
    });
    Some(())
}

/// Returns the group and state of the route that owns a key.
fn owned(routes: &[EngineRoute], key: &[u8]) -> Option<(u64, RouteState)> {
    oracle::owner(routes, key).map(|route| (route.group, route.state))
}

fn install(process: &mut Process, at: usize) -> Option<()> {
    let prepared = process.prepared.get(at)?.clone();
    process.prepared.remove(at);
    let before = process.engine.clone();
    let installed = process.engine.install(prepared);
    process.note.late_install_refused = installed.is_err();
    if process.engine.version() != before.version() {
        let mut routes = before.routes().iter();
        process.note.halves_vanished = !process.is_registered && routes.any(|route| route.id == 0);
        process.is_registered = false;
        process.counted = 0;
        process.hot = 0;
    }
    process.highest = process.highest.max(process.engine.version());
    Some(())
}

impl Model for Engines {
    type State = Process;
    type Action = Action;

    fn init_states(&self) -> Vec<Process> {
        vec![Process {
            engine: Engine::new(
                self.settings,
                EngineOptions {
                    split_threshold: NonZeroU64::new(THRESHOLD),
                    ..EngineOptions::default()
                },
            ),
            waiting: Vec::new(),
            prepared: Vec::new(),
            accesses: self.accesses,
            registrations: self.registrations,
            counted: 0,
            hot: 0,
            highest: 0,
            is_registered: false,
            note: Note::default(),
        }]
    }

    /// Lists the candidate actions. `next_state` rejects those that are not enabled.
    fn actions(&self, process: &Process, actions: &mut Vec<Action>) {
        actions.extend((0..KEYS.len() as u8).map(Action::Begin));
        actions.extend((0..process.waiting.len() as u8).map(Action::Finish));
        actions.extend((1..=self.tables.len() as u8).map(Action::Prepare));
        actions.extend((0..process.prepared.len() as u8).map(Action::Install));
        actions.extend((0..RANGES.len() as u8).map(Action::Register));
    }

    fn next_state(&self, last: &Process, action: Action) -> Option<Process> {
        let mut process = last.clone();
        self.step(&mut process, action)?;
        Some(process)
    }
}
