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

use concord_catalog::durable::{self, Snapshot};
use concord_catalog::store::{CommitAt, Memory, Mutation};
use concord_catalog::{Error, RouteState, RouteTable, Store, TableError};
use concord_catalog::{Level, Route, SavePlan, Settings, SplitPlan};
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};

/// The numbers of clients that the model supports.
pub const SIZES: RangeInclusive<usize> = 1..=CHANGES.len();
/// The number of clients, unless another is chosen.
pub const DEFAULT_SIZE: usize = 3;
/// The base catalog. Level two would also write a log of deltas.
const SETTINGS: Settings = Settings::strict(Level::One);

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
    /// Saves a table in which the route that contains `key` migrates to `group`, and the last route has a new id.
    Move { key: &'static str, group: u64 },
}

/// The model.
#[derive(Clone)]
pub struct Catalog {
    clients: usize,
    has_bug: bool,
}

/// A state of the whole system.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct State {
    store: Memory,
    clients: Vec<Client>,
    /// A plain table that takes the acknowledged changes one after the other.
    table: RouteTable,
    expected: Expected,
    has_unrelated_write: bool,
}

/// The oracle: the result of the acknowledged changes, without any code of the catalog.
#[derive(Clone, Debug, PartialEq, Hash)]
struct Expected {
    /// The first key and the group of each route.
    owners: BTreeMap<&'static str, u64>,
    used_ids: u64,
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
    /// Upstream's bug: the client has chosen the timestamp of its batch, but has yet to write it.
    Timed {
        batch: Vec<Mutation>,
        read_ts: u64,
        commit_ts: u64,
    },
    Rejected,
    Done,
}

/// One atomic step.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// A client reads, plans or commits, whichever comes next.
    Advance {
        client: usize,
    },
    WriteUnrelatedKey,
}

impl Model for Catalog {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut store = Memory::default();
        // Route 1 assigns all keys to group 1.
        let routes = vec![Route::new(1, "".into(), None, 1)];
        let plan = SavePlan::prepare(&store, &SETTINGS, 0, routes.clone()).expect("a valid table");
        plan.apply(&mut store, &SETTINGS).expect("no conflict");
        vec![State {
            store,
            clients: vec![Client::Ready; self.clients],
            table: RouteTable::new(routes).expect("a valid table"),
            expected: Expected {
                owners: BTreeMap::from([("", 1)]),
                used_ids: 1,
            },
            has_unrelated_write: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend((0..self.clients).map(|client| Action::Advance { client }));
        if !state.has_unrelated_write {
            actions.push(Action::WriteUnrelatedKey);
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        match action {
            Action::Advance { client } => {
                let store = &mut state.store;
                state.clients[client] = match state.clients[client].clone() {
                    Client::Ready | Client::Stale | Client::Rejected => {
                        Client::HasRead(read(store))
                    }
                    Client::HasRead(seen) => Self::prepare(store, seen, CHANGES[client])?,
                    Client::Saving(plan) if self.has_bug => {
                        timed(store, plan.mutations(), plan.read_ts())
                    }
                    Client::Splitting(plan) if self.has_bug => {
                        timed(store, plan.mutations(), plan.read_ts())
                    }
                    Client::Saving(plan) => after(plan.apply(store, &SETTINGS)),
                    Client::Splitting(plan) => after(plan.commit(store, &SETTINGS)),
                    Client::Timed {
                        batch,
                        read_ts,
                        commit_ts,
                    } => after(store.apply(&batch, read_ts, CommitAt::Exactly(commit_ts))),
                    Client::Done => return None,
                };
                if state.clients[client] == Client::Done {
                    // A refused change violates `table_matches_store`.
                    _ = CHANGES[client].apply(&mut state.table);
                    CHANGES[client].record(&mut state.expected);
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
        let Action::Advance { client } = action else {
            return Some("store: writes an unrelated key".into());
        };
        let next = self.next_state(state, action)?;
        let event = match (&state.clients[client], &next.clients[client]) {
            (_, Client::HasRead(table)) => format!("reads version {}", table.version),
            (_, Client::Stale) => "finds that version outdated".into(),
            (Client::HasRead(_), _) => format!("plans to {}", CHANGES[client]),
            (_, Client::Done) => "commits".into(),
            (_, Client::Rejected) => "is rejected".into(),
            _ => "chooses its timestamp".into(),
        };
        Some(format!("client {client}: {event}"))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always("no_lost_change", |_, state| {
                owners(&read(&state.store).routes) == state.expected.owners
            }),
            Property::<Self>::always("one_version_per_change", |_, state| {
                let clients = state.clients.iter();
                let changes = clients.filter(|client| **client == Client::Done).count();
                read(&state.store).version == 1 + changes as u64
            }),
            // A table refuses overlaps. A gap would begin at the end of a route.
            Property::<Self>::always("no_gap_or_overlap", |_, state| {
                RouteTable::new(read(&state.store).routes).is_ok_and(|table| {
                    let mut ends = table.routes().flat_map(|route| route.end.as_deref());
                    ends.all(|key| {
                        table
                            .overlapping(key..=key)
                            .map(|next| &next.start[..])
                            .eq([key])
                    })
                })
            }),
            Property::<Self>::always("no_id_is_reused", |_, state| {
                let used = Some(state.expected.used_ids);
                // The store may skip ids.
                let stored = read(&state.store).routes;
                state.table.routes().map(|route| route.id).max() == used
                    && stored.iter().map(|route| route.id).max() >= used
            }),
            Property::<Self>::always("moved_routes_migrate", |_, state| {
                let mut routes = state.table.routes();
                routes.all(|it| (it.group != 1) == (it.state == RouteState::MigratingTarget))
            }),
            Property::<Self>::always("table_matches_store", |_, state| {
                let fields = |it: &Route| (it.start.clone(), it.end.clone(), it.group, it.state);
                let stored = read(&state.store).routes;
                state
                    .table
                    .routes()
                    .map(fields)
                    .eq(stored.iter().map(fields))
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
        Self { clients, has_bug }
    }

    /// Plans a change of the table that a client has read. Returns `None` if the table does not allow the change.
    fn prepare(store: &Memory, seen: Snapshot, change: Change) -> Option<Client> {
        let mut table = RouteTable::new(seen.routes).ok()?;
        let plan = match change {
            Change::Split { key } => {
                let id = table.lookup(key)?.id;
                SplitPlan::prepare(store, &SETTINGS, seen.version, id, key.as_bytes())
                    .map(Client::Splitting)
            }
            Change::Move { .. } => {
                change.apply(&mut table).ok()?;
                let routes = table.routes().cloned().collect();
                SavePlan::prepare(store, &SETTINGS, seen.version, routes).map(Client::Saving)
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

impl Change {
    fn apply(self, table: &mut RouteTable) -> Result<(), TableError> {
        match self {
            Self::Split { key } => _ = table.split(key)?,
            Self::Move { key, group } => {
                table.set_group(key, group)?;
                table.set_state(key, RouteState::MigratingTarget)?;

                // Drop the keys from "z" on, and take them back. The save must then delete the record of the last route.
                let last = table.split("z")?[1].clone();
                table.remove("z");
                table.insert("z".., last.group)?;
                table.set_state("z", last.state)?;
                table.merge("z")?;
            }
        }
        Ok(())
    }

    fn record(self, expected: &mut Expected) {
        let (Self::Split { key } | Self::Move { key, .. }) = self;
        let owner = expected.owners.range(..=key).next_back();
        let (&start, &old_group) = owner.expect("every key has a route");
        let (start, group, new_ids) = match self {
            Self::Split { .. } => (key, old_group, 2),
            Self::Move { group, .. } => (start, group, 4),
        };
        expected.owners.insert(start, group);
        expected.used_ids += new_ids;
    }
}

fn read(store: &Memory) -> Snapshot {
    durable::snapshot(store, &SETTINGS).expect("a readable table")
}

/// Returns the first key and the group of each route.
fn owners(routes: &[Route]) -> BTreeMap<&str, u64> {
    let starts = routes
        .iter()
        .map(|it| str::from_utf8(&it.start).expect("keys are text"));
    starts.zip(routes.iter().map(|it| it.group)).collect()
}

/// Returns a client's progress after its commit.
fn after<T>(commit: Result<T, Error>) -> Client {
    commit.map_or(Client::Rejected, |_| Client::Done)
}

/// Chooses the timestamp of a batch without writing it.
fn timed(store: &Memory, batch: &[Mutation], read_ts: u64) -> Client {
    Client::Timed {
        batch: batch.to_vec(),
        read_ts,
        commit_ts: store.last_commit_ts().expect("memory does not fail") + 1,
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
        let table = read(&self.store);
        let (stored, expected) = (owners(&table.routes), &self.expected.owners);
        writeln!(
            f,
            "the stored routes are {stored:?}, as first key and group"
        )?;
        writeln!(f, "the acknowledged changes give {expected:?}")
    }
}

/// The program, if this file is copied to `src/main.rs`.
pub fn main() {
    let states = check(Catalog::new(DEFAULT_SIZE, false));
    println!("All properties hold in {states} states.");
}

/// Returns the number of states, or panics if a property fails.
pub fn check(model: Catalog) -> usize {
    // A broken core can have infinitely many states, so the search must stop at a violation.
    let builder = model.checker().finish_when(HasDiscoveries::AnyFailures);
    let checker = builder.spawn_bfs().join();
    // Violations come first, because a search that has stopped can leave `sometimes` properties unreached.
    for property in checker.model().properties() {
        match property.expectation {
            Expectation::Always => checker.assert_no_discovery(property.name),
            Expectation::Eventually => panic!("stateright misses violations on cycles"),
            Expectation::Sometimes => {}
        }
    }
    checker.assert_properties();
    checker.unique_state_count()
}

#[test]
fn catalog_keeps_every_acknowledged_change() {
    assert_eq!(check(Catalog::new(DEFAULT_SIZE, false)), 1067);
}

#[test]
#[should_panic(expected = r#"Unexpected "no_lost_change" counterexample"#)]
fn upstream_loses_a_concurrent_change() {
    check(Catalog::new(DEFAULT_SIZE, true));
}
