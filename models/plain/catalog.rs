//! A route catalog that loses no concurrent change.
//!
//! A *route* assigns a range of keys to a replication group, and a *split* cuts a route in two. The table of routes is
//! in a store that gives each write a timestamp. A client takes no lock: it reads at one timestamp and plans a batch,
//! which the store rejects if one of its keys was written after that timestamp. Every batch writes the table's version,
//! so only one of two concurrent splits wins, and the other starts again.
//!
//! A batch must get its timestamp in the same step that writes it. Otherwise an unrelated write can advance the store's
//! time meanwhile, so that the batch lands in the past of a reader, who then sees no conflict.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;

use concord_catalog::store::{CommitAt, Memory, Mutation};
use concord_catalog::{Level, Route, RouteTable, SavePlan, Settings, SplitPlan, Store, durable};
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};

/// The numbers of clients that the model supports.
pub const SIZES: RangeInclusive<usize> = 1..=SPLIT_KEYS.len();
/// The size of a check that names none.
pub const DEFAULT_SIZE: usize = 3;
/// The key at which each client splits a route.
const SPLIT_KEYS: [&str; 8] = ["g", "p", "k", "t", "r", "d", "e", "w"];
/// The base catalog. Level two would also write a log of changes.
const SETTINGS: Settings = Settings::strict(Level::One);

/// The model, with its size and its seeded bug, if any.
#[derive(Clone)]
pub struct Catalog {
    clients: usize,
    /// The seeded bug, which upstream has: a client chooses its timestamp in one step, and writes in a later one.
    has_bug: bool,
}

/// The state of the whole system.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct State {
    store: Memory,
    clients: Vec<Client>,
    has_unrelated_write: bool,
}

#[derive(Clone, Debug, PartialEq, Hash)]
enum Client {
    /// The client has no plan yet, or the store has rejected its plan.
    Ready,
    /// The plan is the code under check.
    Planned(SplitPlan),
    /// Only with the seeded bug: the client has also chosen the timestamp of its batch.
    Timed(SplitPlan, u64),
    Acknowledged,
}

/// One step of the model.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Plan { client: usize },
    ChooseTimestamp { client: usize },
    Commit { client: usize },
    WriteUnrelatedKey,
}

impl Model for Catalog {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut store = Memory::default();
        // Route 1 assigns all keys to group 1.
        let routes = vec![Route::new(1, "".into(), None, 1)];
        // The save expects version 0, which is that of an empty catalog.
        let plan = SavePlan::prepare(&store, &SETTINGS, 0, routes).expect("a valid table");
        plan.apply(&mut store, &SETTINGS).expect("no conflict");
        vec![State {
            store,
            clients: vec![Client::Ready; self.clients],
            has_unrelated_write: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (client, progress) in state.clients.iter().enumerate() {
            actions.push(match progress {
                Client::Ready => Action::Plan { client },
                Client::Planned(_) if self.has_bug => Action::ChooseTimestamp { client },
                Client::Planned(_) | Client::Timed(..) => Action::Commit { client },
                Client::Acknowledged => continue,
            });
        }
        if !state.has_unrelated_write {
            actions.push(Action::WriteUnrelatedKey);
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        let store = &mut next.store;
        match action {
            Action::Plan { client } => {
                next.clients[client] = Client::Planned(plan_split(store, SPLIT_KEYS[client])?);
            }
            Action::ChooseTimestamp { client } => {
                let Client::Planned(plan) = state.clients[client].clone() else {
                    return None;
                };
                let latest = store.last_commit_ts().expect("memory does not fail");
                next.clients[client] = Client::Timed(plan, latest + 1);
            }
            Action::Commit { client } => {
                let is_accepted = match state.clients[client].clone() {
                    Client::Planned(plan) => plan.commit(store, &SETTINGS).is_ok(),
                    Client::Timed(plan, timestamp) => {
                        let at = CommitAt::Exactly(timestamp);
                        store.apply(plan.mutations(), plan.read_ts(), at).is_ok()
                    }
                    Client::Ready | Client::Acknowledged => return None,
                };
                next.clients[client] = if is_accepted {
                    Client::Acknowledged
                } else {
                    Client::Ready
                };
            }
            Action::WriteUnrelatedKey => {
                let batch = [Mutation::put("unrelated".into(), "value".into())];
                // Nothing else writes this key, so a read at timestamp 0 cannot conflict. The store picks its next timestamp.
                let written = store.apply(&batch, 0, CommitAt::After(0));
                written.expect("no conflict");
                next.has_unrelated_write = true;
            }
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always("no_lost_change", |_, state| {
                state.stored_splits() == state.acknowledged_splits()
            }),
            // A store that rejected every later batch would lose no change either.
            Property::<Self>::sometimes("all_changes_commit", |model, state| {
                state.acknowledged_splits().len() == model.clients
            }),
        ]
    }

    fn format_step(&self, state: &State, action: Action) -> Option<String> {
        let next = self.next_state(state, action.clone())?;
        Some(match action {
            Action::Plan { client } => {
                format!("client {client}: plans a split at {:?}", SPLIT_KEYS[client])
            }
            Action::ChooseTimestamp { client } => format!("client {client}: chooses its timestamp"),
            Action::Commit { client } if next.clients[client] == Client::Acknowledged => {
                format!("client {client}: commits")
            }
            Action::Commit { client } => format!("client {client}: is rejected"),
            Action::WriteUnrelatedKey => "store: writes an unrelated key".into(),
        })
    }
}

impl Catalog {
    pub fn new(clients: usize, has_bug: bool) -> Self {
        Self { clients, has_bug }
    }
}

impl State {
    /// Returns the keys at which a stored route ends.
    fn stored_splits(&self) -> BTreeSet<String> {
        let stored = durable::snapshot(&self.store, &SETTINGS).expect("a readable table");
        let ends = stored.routes.iter().filter_map(|route| route.end.as_ref());
        ends.map(|key| key.escape_ascii().to_string()).collect()
    }

    /// The oracle: returns the keys of the clients whose commits have succeeded.
    fn acknowledged_splits(&self) -> BTreeSet<String> {
        let clients = self.clients.iter().zip(SPLIT_KEYS);
        let acknowledged = clients.filter(|(client, _)| **client == Client::Acknowledged);
        acknowledged.map(|(_, key)| key.to_owned()).collect()
    }
}

/// Reads the table, and plans to split the route of `key`. Returns `None` if the seeded bug has ruined the table.
fn plan_split(store: &Memory, key: &str) -> Option<SplitPlan> {
    let stored = durable::snapshot(store, &SETTINGS).ok()?;
    let route = RouteTable::new(stored.routes).ok()?.lookup(key)?.id;
    SplitPlan::prepare(store, &SETTINGS, stored.version, route, key.as_bytes()).ok()
}

impl fmt::Display for Catalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.clients == 1 { "" } else { "s" };
        write!(f, "{} client{plural}, 1 split each, ", self.clients)?;
        write!(f, "any number of retries, 1 unrelated write")
    }
}

/// The end of a counterexample.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stored = self.stored_splits();
        let acknowledged = self.acknowledged_splits();
        writeln!(f, "the splits at {acknowledged:?} were acknowledged")?;
        writeln!(f, "the stored table is split at {stored:?}")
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
    assert_eq!(check(Catalog::new(DEFAULT_SIZE, false)), 302);
}

#[test]
#[should_panic(expected = r#"Unexpected "no_lost_change" counterexample"#)]
fn upstream_loses_a_concurrent_change() {
    check(Catalog::new(DEFAULT_SIZE, true));
}
