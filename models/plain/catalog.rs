//! A route catalog that loses no concurrent change.
//!
//! A *route* assigns a range of keys to a replication group. The catalog keeps the table of routes, with a version
//! number, in a store that gives each write a timestamp. A *save* replaces the table, and a *split* cuts one route in
//! two. Neither takes a lock: each reads at one timestamp and prepares a batch, which the store rejects if one of its
//! keys was written after that timestamp. Every batch writes the version, so only one of two concurrent changes wins.
//!
//! A batch must get its timestamp in the same step that writes it. Upstream chooses the timestamp earlier. An unrelated
//! write can then advance the store's time, so that the batch lands in the past of a reader, who sees no conflict.
//!
//! Here, each client reads the table, makes one change, and starts again after a conflict.
//! One unrelated write can happen at any time.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;

use concord_catalog::durable::{self, Step};
use concord_catalog::{CommitAt, Error, Memory, Mutation, Store};
use concord_catalog::{Level, Route, SavePlan, Settings, Snapshot, SplitPlan, Strategies};
use stateright::{Checker, Expectation, Model, Property};

/// The numbers of clients that the model supports.
pub const SIZES: RangeInclusive<usize> = 1..=CHANGES.len();
/// The number of clients, unless another is chosen.
pub const DEFAULT_SIZE: usize = 3;
/// The change that each client makes.
const CHANGES: [Change; 8] = [
    Change::Split { key: "g" },
    Change::Split { key: "p" },
    Change::Move { key: "k", group: 2 },
    Change::Split { key: "t" },
    Change::Move { key: "r", group: 3 },
    Change::Split { key: "d" },
    Change::Move { key: "e", group: 4 },
    Change::Split { key: "w" },
];

#[derive(Clone, Copy)]
enum Change {
    /// Splits the route that contains `key` at that key.
    Split { key: &'static str },
    /// Saves a table in which the route that contains `key` belongs to `group`, and the last route has a new id.
    Move { key: &'static str, group: u64 },
}

/// The model.
#[derive(Clone)]
pub struct Catalog {
    clients: usize,
    strategies: Strategies,
}

/// A state of the whole system.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct State {
    store: Memory,
    clients: Vec<Client>,
    /// The oracle: the first key and the group of each route, after the acknowledged changes in their order.
    expected: BTreeMap<&'static str, u64>,
    has_unrelated_write: bool,
}

/// The progress of a client. The two plans are the code under check.
#[derive(Clone, Debug, PartialEq, Hash)]
enum Client {
    Ready,
    HasRead(Snapshot),
    /// The table changed between the client's read and its plan.
    Stale,
    Saving(SavePlan),
    Splitting(SplitPlan),
    Rejected,
    Done,
}

/// One atomic step.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Read { client: usize },
    Prepare { client: usize },
    Commit { client: usize },
    WriteUnrelatedKey,
}

impl Model for Catalog {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut store = Memory::default();
        let settings = self.settings();
        let id = 1;
        let group = 1;
        let routes = vec![Route::new(id, "".into(), None, group)];
        let plan = SavePlan::prepare(&store, &settings, 0, routes).expect("a valid table");
        plan.apply(&mut store, &settings).expect("no conflict");
        vec![State {
            store,
            clients: vec![Client::Ready; self.clients],
            expected: BTreeMap::from([("", group)]),
            has_unrelated_write: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (client, progress) in state.clients.iter().enumerate() {
            match progress {
                Client::Ready | Client::Stale | Client::Rejected => {
                    actions.push(Action::Read { client })
                }
                Client::HasRead(_) => actions.push(Action::Prepare { client }),
                Client::Saving(_) | Client::Splitting(_) => actions.push(Action::Commit { client }),
                Client::Done => {}
            }
        }
        if !state.has_unrelated_write {
            actions.push(Action::WriteUnrelatedKey);
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        match action {
            Action::Read { client } => {
                state.clients[client] = Client::HasRead(self.read(&state.store));
            }
            Action::Prepare { client } => {
                let Client::HasRead(table) = state.clients[client].clone() else {
                    return None;
                };
                state.clients[client] = self.prepare(&state.store, table, CHANGES[client])?;
            }
            Action::Commit { client } => {
                let store = &mut state.store;
                let settings = &self.settings();
                state.clients[client] = match state.clients[client].clone() {
                    Client::Saving(plan) => after(plan.advance(store, settings), Client::Saving),
                    Client::Splitting(plan) => {
                        after(plan.advance(store, settings), Client::Splitting)
                    }
                    _ => return None,
                };
                if state.clients[client] == Client::Done {
                    state.acknowledge(CHANGES[client]);
                }
            }
            Action::WriteUnrelatedKey => {
                let batch = [Mutation::put("unrelated".into(), "value".into())];
                let written = state.store.apply(&batch, 0, CommitAt::After(0));
                written.expect("no conflict");
                state.has_unrelated_write = true;
            }
        }
        Some(state)
    }

    fn format_step(&self, state: &State, action: Action) -> Option<String> {
        let (Action::Read { client } | Action::Prepare { client } | Action::Commit { client }) =
            action
        else {
            return Some("store: writes an unrelated key".into());
        };
        let next = self.next_state(state, action.clone())?;
        let event = match (action, &next.clients[client]) {
            (_, Client::HasRead(table)) => format!("reads version {}", table.version),
            (_, Client::Stale) => "finds that version outdated".into(),
            (Action::Prepare { .. }, _) => format!("plans to {}", CHANGES[client]),
            (_, Client::Done) => "commits".into(),
            (_, Client::Rejected) => "is rejected".into(),
            _ => "chooses its timestamp".into(),
        };
        Some(format!("client {client}: {event}"))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            // The stored table is the result of all acknowledged changes, one after the other.
            Property::<Self>::always("no_lost_change", |model, state| {
                let routes = model.read(&state.store).routes;
                let stored = routes.iter().map(|route| (&route.start[..], route.group));
                let expected = state.expected.iter();
                stored.eq(expected.map(|(start, group)| (start.as_bytes(), *group)))
            }),
            Property::<Self>::always("one_version_per_change", |model, state| {
                let clients = state.clients.iter();
                let changes = clients.filter(|client| **client == Client::Done).count();
                model.read(&state.store).version == 1 + changes as u64
            }),
            // Each route ends where the next one starts, and the last one has no end.
            Property::<Self>::always("no_gap_or_overlap", |model, state| {
                let routes = model.read(&state.store).routes;
                let ends = routes.iter().map(|route| route.end.as_ref());
                let starts = routes.iter().map(|route| Some(&route.start));
                ends.eq(starts.skip(1).chain([None]))
            }),
            Property::<Self>::sometimes("stale_version_is_refused", |_, state| {
                state.clients.contains(&Client::Stale)
            }),
            Property::<Self>::sometimes("changes_conflict", |_, state| {
                state.clients.contains(&Client::Rejected)
            }),
            Property::<Self>::sometimes("all_changes_commit", |_, state| {
                state.clients.iter().all(|client| *client == Client::Done)
            }),
        ]
    }
}

impl Catalog {
    /// Returns the model of a catalog with `clients`, with or without upstream's bug.
    pub fn new(clients: usize, has_bug: bool) -> Self {
        let strategies = if has_bug {
            Strategies::UPSTREAM
        } else {
            Strategies::CORRECT
        };
        Self {
            clients,
            strategies,
        }
    }

    /// Selects the base catalog. Level two would also write a log of deltas.
    fn settings(&self) -> Settings {
        Settings {
            strategies: self.strategies,
            ..Settings::strict(Level::One)
        }
    }

    fn read(&self, store: &Memory) -> Snapshot {
        durable::snapshot(store, &self.settings()).expect("a readable table")
    }

    /// Plans a change of the `table` that a client has read. Returns `None` if the table does not allow the change.
    fn prepare(&self, store: &Memory, mut table: Snapshot, change: Change) -> Option<Client> {
        let settings = &self.settings();
        let (Change::Split { key } | Change::Move { key, .. }) = change;
        let key = key.as_bytes();
        let route = table.routes.iter_mut().rfind(|route| route.start <= key)?;
        let plan = match change {
            Change::Split { .. } => {
                let plan = SplitPlan::prepare(store, settings, table.version, route.id, key);
                plan.map(Client::Splitting)
            }
            Change::Move { group, .. } => {
                route.group = group;
                // The save must then delete the record of the old id. No split reaches an id this high.
                table.routes.last_mut()?.id = 100 * table.version;
                let plan = SavePlan::prepare(store, settings, table.version, table.routes);
                plan.map(Client::Saving)
            }
        };
        match plan {
            Err(Error::VersionMismatch { .. } | Error::CatalogConflict { .. }) => {
                Some(Client::Stale)
            }
            plan => plan.ok(),
        }
    }
}

impl State {
    /// Applies a change to the oracle.
    fn acknowledge(&mut self, change: Change) {
        let (Change::Split { key } | Change::Move { key, .. }) = change;
        let route = self.expected.range(..=key).next_back();
        let (&start, &owner) = route.expect("every key has a route");
        match change {
            Change::Split { .. } => self.expected.insert(key, owner),
            Change::Move { group, .. } => self.expected.insert(start, group),
        };
    }
}

/// Returns a client's progress after a step of its commit. Only a defective commit needs a second step.
fn after<Plan, T>(step: Step<Plan, T>, unfinished: fn(Plan) -> Client) -> Client {
    match step {
        Step::Next(plan) => unfinished(plan),
        Step::Done(Ok(_)) => Client::Done,
        Step::Done(Err(_)) => Client::Rejected,
    }
}

impl fmt::Display for Catalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.clients == 1 { "" } else { "s" };
        write!(f, "{} client{plural}, 1 change each, ", self.clients)?;
        write!(f, "any number of retries, 1 unrelated write")
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Split { key } => write!(f, "split at {key:?}"),
            Self::Move { key, group } => write!(f, "move {key:?} to group {group}"),
        }
    }
}

/// The end of a counterexample.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let table = Catalog::new(self.clients.len(), false).read(&self.store);
        let routes = table.routes.iter();
        let stored = routes.map(|route| (String::from_utf8_lossy(&route.start), route.group));
        write!(f, "the stored routes are ")?;
        f.debug_map().entries(stored).finish()?;
        writeln!(f, ", as first key and group")?;
        writeln!(f, "the acknowledged changes give {:?}", self.expected)
    }
}

/// The program, if this file is copied to `src/main.rs`.
pub fn main() {
    println!("All properties hold in {} states.", check());
}

/// Returns the number of states, or panics if a property fails.
fn check() -> usize {
    let model = Catalog::new(DEFAULT_SIZE, false);
    for property in model.properties() {
        let is_liveness = property.expectation == Expectation::Eventually;
        assert!(!is_liveness, "stateright misses violations on cycles");
    }
    let checker = model.checker().spawn_bfs().join();
    checker.assert_properties();
    checker.unique_state_count()
}

#[test]
fn catalog_keeps_every_acknowledged_change() {
    assert_eq!(check(), 1067);
}

#[test]
fn upstream_loses_a_concurrent_change() {
    let model = Catalog::new(DEFAULT_SIZE, true);
    let checker = model.checker().spawn_bfs().join();
    checker.assert_any_discovery("no_lost_change");
}
