//! A model of the commit guard (level 2), which checks transactions while keys move between two groups. Each node
//! applies the deltas of the moves at its own pace.

mod oracle;
mod properties;

use bytes::Bytes;
use concord_systems::catalog::delta::Delta;
use concord_systems::catalog::{Engine, EngineOptions, Error, Route, Settings};
use serde::{Deserialize, Serialize};
use stateright::Model;

use crate::catalog::display;
use crate::checker::Checkable;
use crate::documented_model;
use crate::registry::Precompiled;
use crate::violation::{braced, violates};

use oracle::{KEYS, Moves, group_in};
use properties::{correct, properties};

/// Returns the model `catalog/commits`.
pub fn model() -> Precompiled<impl Checkable> {
    documented_model("catalog/commits", correct, properties, Vec::new())
}

/// The names of the nodes. Each checks commits against its own engine.
const NODES: [&str; 2] = ["n", "m"];

/// The kinds of transaction: the group that it runs on, and whether it pins the catalog version that it observes.
const KINDS: [(u64, bool); 4] = [(1, true), (2, true), (1, false), (0, true)];

/// The settings and bounds of the model `catalog/commits`.
#[derive(Debug)]
struct Commits {
    settings: Settings,
    moves: usize,
    transactions: usize,
    restarts: u8,
    registrations: u8,
}

/// The model's state: the durable moves, the nodes and the open transactions.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Process {
    moves: Moves,
    nodes: [Node; NODES.len()],
    /// The open transactions, sorted because clients are interchangeable.
    transactions: Vec<Transaction>,
    restarts: u8,
    registrations: u8,
    note: Note,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Node {
    engine: Engine,
    /// One bit for each catalog version that the node has had since it started, except for a table without routes.
    had: u8,
}

/// An open transaction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
struct Transaction {
    group: u64,
    observed: Option<u64>,
    /// A bit for each key that the transaction writes.
    keys: u8,
}

/// Flags for the violations and witnesses that the last step produced.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Note {
    /// A committed key belonged to another group at the observed version.
    foreign_at_observed: bool,
    /// A committed key belongs to another group at the node's version.
    foreign_at_current: bool,
    /// A transaction committed at a later version than it observed.
    committed_later: bool,
    /// A transaction without a pinned version committed, which the guard does not check.
    unpinned_committed: bool,
    ungrouped_committed: bool,
    /// The guard refused a key that belonged to another group at the observed version.
    refused_at_observed: bool,
    /// The guard refused a key that left the group after the observed version.
    refused_at_current: bool,
    /// The guard refused a transaction whose observed version is not in the node's history ring.
    refused_forgotten: bool,
    /// The guard refused a commit without a valid reason.
    refused_wrongly: bool,
    /// A node refused the delta that directly follows its version.
    delta_refused: bool,
    /// A node applied a delta and is still behind the catalog.
    caught_up: bool,
    /// A node's history ring has a wrong or missing table.
    history_wrong: bool,
    /// A node's history ring shows that a key used to belong to another group.
    recalled: bool,
    /// A node committed a key that it routes to another group.
    routed_elsewhere: bool,
    /// The guard refused a key only because a registration has given it to another group.
    refused_as_registered: bool,
}

/// An action of the commit guard model. Nodes, transactions and keys are given by index.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    /// Begins a transaction at a node (first field), of a kind in [`KINDS`] (second field).
    Begin(u8, u8),
    /// Adds a key (second field) to the writes of a transaction (first field).
    Write(u8, u8),
    /// Commits a transaction (first field) at a node (second field).
    Commit(u8, u8),
    /// A node moves a key to the other group, and immediately applies the resulting delta.
    Move(u8, u8),
    /// Delivers the delta of a version (second field) to a node (first field).
    Deliver(u8, u8),
    /// A node restarts from a snapshot.
    Restart(u8),
    /// Registers a route directly with a node's engine, bypassing the catalog.
    Register(u8),
    /// Queries a node's history ring.
    Ask(u8),
}

impl Commits {
    fn step(&self, process: &mut Process, action: Action) -> Option<()> {
        process.note = Note::default();
        match action {
            Action::Begin(node, kind) => self.begin(process, node, kind),
            Action::Write(transaction, key) => write(process, transaction, key),
            Action::Commit(transaction, node) => commit(process, transaction, node),
            Action::Move(node, key) => self.move_key(process, node, key),
            Action::Deliver(node, version) => deliver(process, node, version.into()),
            Action::Restart(node) => self.restart(process, node),
            Action::Register(node) => {
                process.registrations = process.registrations.checked_sub(1)?;
                let engine = &mut process.nodes[usize::from(node)].engine;
                engine.update_route(Bytes::from_static(KEYS[1]), None, 2);
                Some(())
            }
            Action::Ask(node) => {
                self.ask(process, node);
                Some(())
            }
        }
    }

    fn begin(&self, process: &mut Process, node: u8, kind: u8) -> Option<()> {
        if process.transactions.len() == self.transactions {
            return None;
        }
        let (group, is_pinned) = KINDS[usize::from(kind)];
        let version = process.nodes[usize::from(node)].engine.version();
        process.transactions.push(Transaction {
            group,
            observed: is_pinned.then_some(version),
            keys: 0,
        });
        process.transactions.sort_unstable();
        Some(())
    }

    fn move_key(&self, process: &mut Process, node: u8, key: u8) -> Option<()> {
        let durable = process.moves.version();
        let version = process.nodes[usize::from(node)].engine.version();
        if version != durable || durable == self.moves as u64 {
            return None;
        }
        process.moves.push(key);
        deliver(process, node, durable + 1)
    }

    fn restart(&self, process: &mut Process, node: u8) -> Option<()> {
        process.restarts = process.restarts.checked_sub(1)?;
        let version = process.moves.version();
        let mut engine = Engine::new(self.settings, EngineOptions::default());
        engine
            .apply_snapshot(version, &table(&process.moves, version))
            .ok()?;
        let had = if version == 0 { 0 } else { 1 << version };
        process.nodes[usize::from(node)] = Node { engine, had };
        Some(())
    }

    fn ask(&self, process: &mut Process, node: u8) {
        let Node { engine, had } = &process.nodes[usize::from(node)];
        let name = NODES[usize::from(node)];
        for version in 0..=self.moves as u64 {
            let entry = engine.history_at(version);
            process.note.history_wrong |= violates!(
                "history_matches",
                entry.is_some() != (had & 1 << version != 0),
                "{name} had the versions {}, but {} version {version}",
                braced((0..8).filter(|it| had >> it & 1 == 1)),
                if entry.is_some() {
                    "remembers"
                } else {
                    "has forgotten"
                }
            );
            let Some(entry) = entry else { continue };
            for (place, key) in KEYS.iter().enumerate() {
                let group = process.moves.group(version, place);
                let remembered = group_in(&entry.routes, key);
                let answer = engine.owner_at(version, key);
                process.note.history_wrong |= violates!(
                    "history_matches",
                    remembered != Some(group) || answer != Some(remembered),
                    "key {} belonged to group {group} at version {version}, but {name} \
                     remembers that version as {} and answers {}",
                    display::key(key),
                    display::engine_table(entry.routes.iter()),
                    display::group(answer.flatten())
                );
                process.note.recalled |= group != process.moves.group(engine.version(), place);
            }
        }
    }
}

fn write(process: &mut Process, transaction: u8, key: u8) -> Option<()> {
    let transaction = process.transactions.get_mut(usize::from(transaction))?;
    let bit = 1 << key;
    if transaction.keys & bit != 0 {
        return None;
    }
    transaction.keys |= bit;
    process.transactions.sort_unstable();
    Some(())
}

fn commit(process: &mut Process, transaction: u8, node: u8) -> Option<()> {
    let Transaction {
        group,
        observed,
        keys: written,
    } = *process.transactions.get(usize::from(transaction))?;
    if written == 0 {
        return None;
    }
    process.transactions.remove(transaction.into());
    let Node { engine, had } = &process.nodes[usize::from(node)];
    let places = (0..KEYS.len()).filter(|place| written & 1 << place != 0);
    let keys: Vec<&[u8]> = places.clone().map(|place| KEYS[place]).collect();
    let verdict = engine.verify_commit(group, observed, &keys);

    let moves = &process.moves;
    let is_foreign = |version| {
        places
            .clone()
            .any(|place| moves.group(version, place) != group)
    };
    let judged = observed.filter(|_| group != 0);
    let at_observed = judged.is_some_and(is_foreign);
    let at_current = judged.is_some() && is_foreign(engine.version());
    let is_routed_away = |key: &&[u8]| group_in(engine.routes(), key) != Some(group);
    let at_live = judged.is_some() && keys.iter().any(is_routed_away);
    let is_known = judged.is_some_and(|version| had & 1 << version != 0);
    let outcome = || {
        let owners = |version| {
            braced(places.clone().map(|place| {
                format!(
                    "{}: group {}",
                    display::key(KEYS[place]),
                    moves.group(version, place)
                )
            }))
        };
        let (seen, current) = (observed.unwrap_or(0), engine.version());
        let (verb, reason) = match &verdict {
            Ok(()) => ("commits", String::new()),
            Err(error) => ("refuses", format!(" ({})", error.code())),
        };
        format!(
            "{} {verb} a transaction of group {group}{reason}; the owners are {} at the \
             observed version {seen} and {} at its own version {current}",
            NODES[usize::from(node)],
            owners(seen),
            owners(current)
        )
    };
    let refused_wrongly = |is_wrong| violates!("refusals_justified", is_wrong, "{}", outcome());
    let note = &mut process.note;
    match verdict {
        Ok(()) => {
            note.foreign_at_observed = violates!("composed_1", at_observed, "{}", outcome());
            note.foreign_at_current = violates!("composed_1a", at_current, "{}", outcome());
            note.routed_elsewhere = violates!(
                "judged_as_routed",
                at_live,
                "{}, but it routes by {}",
                outcome(),
                display::engine_table(engine.routes())
            );
            note.committed_later = judged.is_some_and(|observed| observed < engine.version());
            note.unpinned_committed = observed.is_none();
            note.ungrouped_committed = group == 0;
        }
        Err(Error::Composed1Violation { .. }) => {
            note.refused_at_observed = at_observed;
            note.refused_at_current = at_current && !at_observed;
            note.refused_as_registered = at_live && !at_observed && !at_current;
            note.refused_wrongly = refused_wrongly(!at_observed && !at_current && !at_live);
        }
        Err(Error::Composed1VersionGcd { .. }) => {
            note.refused_forgotten = true;
            note.refused_wrongly = refused_wrongly(is_known);
        }
        Err(_) => note.refused_wrongly = refused_wrongly(true),
    }
    Some(())
}

fn deliver(process: &mut Process, node: u8, version: u64) -> Option<()> {
    if version > process.moves.version() {
        return None;
    }
    let previous = version.checked_sub(1)?;
    let [before, after] = [previous, version].map(|version| table(&process.moves, version));
    let delta = Delta::between(previous, &before, &after);
    let Node { engine, had } = &mut process.nodes[usize::from(node)];
    let follows = engine.version() == previous;
    let applied = engine.apply_delta(&delta);
    if let Err(error) = &applied {
        process.note.delta_refused = violates!(
            "deltas_accepted",
            follows,
            "{} at {} refuses {}: {error}",
            NODES[usize::from(node)],
            display::view(engine),
            display::delta(&delta)
        );
    }
    process.note.caught_up = follows && applied.is_ok() && version < process.moves.version();
    *had |= if applied.is_ok() { 1 << version } else { 0 };
    Some(())
}

/// Returns the durable table of a version, with one route per key.
fn table(moves: &Moves, version: u64) -> Vec<Route> {
    if version == 0 {
        return Vec::new();
    }
    let bounds = [(&b""[..], Some(KEYS[1])), (KEYS[1], None)];
    let routes = bounds.into_iter().enumerate();
    routes
        .map(|(place, (start, end))| {
            let (id, group) = (place as u64 + 1, moves.group(version, place));
            Route::new(id, start.into(), end.map(Into::into), group)
        })
        .collect()
}

impl Model for Commits {
    type State = Process;
    type Action = Action;

    fn init_states(&self) -> Vec<Process> {
        let node = Node {
            engine: Engine::new(
                self.settings,
                EngineOptions {
                    default_route: true,
                    ..EngineOptions::default()
                },
            ),
            had: 1,
        };
        vec![Process {
            moves: Moves::default(),
            nodes: [node.clone(), node],
            transactions: Vec::new(),
            restarts: self.restarts,
            registrations: self.registrations,
            note: Note::default(),
        }]
    }

    /// Lists the candidate actions. `next_state` rejects those that are not enabled.
    fn actions(&self, process: &Process, actions: &mut Vec<Action>) {
        let nodes = 0..NODES.len() as u8;
        let keys = 0..KEYS.len() as u8;
        for transaction in 0..process.transactions.len() as u8 {
            actions.extend(keys.clone().map(|key| Action::Write(transaction, key)));
            actions.extend(nodes.clone().map(|node| Action::Commit(transaction, node)));
        }
        for node in nodes {
            actions.extend((0..KINDS.len() as u8).map(|kind| Action::Begin(node, kind)));
            actions.extend(keys.clone().map(|key| Action::Move(node, key)));
            let versions = 1..=process.moves.version() as u8;
            actions.extend(versions.map(|version| Action::Deliver(node, version)));
            actions.extend([Action::Restart, Action::Register, Action::Ask].map(|of| of(node)));
        }
    }

    fn next_state(&self, last: &Process, action: Action) -> Option<Process> {
        let mut process = last.clone();
        self.step(&mut process, action)?;
        Some(process)
    }
}
