//! Models of catalog nodes that share one store. Each atomic operation is an action: a step of a save, split,
//! bootstrap, sync or snapshot, a start, a crash, or a write from outside the catalog.
//!
//! These models are not presets of the walks' world, because a world ends a path at its first violation. Here the path
//! goes on, so that a variant shows both a commit at a wrong timestamp and the save that is lost because of it.

mod display;
mod driver_bug;
mod families;
mod history;
mod oracle;
mod properties;
mod state;
mod text;
mod variants;
mod view;
mod workload;

use std::sync::Arc;

use concord_catalog::durable::Snapshot;
use concord_catalog::machine::{Input, Node, Output, StateLayout as _, StoreCall};
use concord_catalog::task::Returned;
use concord_catalog::{Call, Error, RouteState, Settings, Store as _, Task};
use concord_checker::cluster::letter;
use concord_checker::processes::{Part, Parts, Processes};
use concord_model_harness::predicates::{possible_kinds, requested};
use concord_model_harness::rounds::Rounds;
use concord_model_harness::story;
use concord_search::model::{self, Bound, Bounds, Checkable, Claim, Lane, Mark, MarkKind, safety};
use driver_bug::{DriverBug, PendingWrite};
pub use families::{models, observed};
use history::{History, Intent, Met, wrong};
use oracle::{Op, Ret};
use serde::{Deserialize, Serialize};
use state::State;
use stateright::{Model, Property as Peer};
use workload::{Client, Edit, Write};

use crate::display::table as table_text;
use crate::steps::{STORE, tell_step};

/// A model of nodes on one store, with their clients and fault budgets.
#[derive(Clone, Debug)]
pub struct Nodes {
    settings: Settings,
    bug: Option<DriverBug>,
    /// Whether each node starts with the default route.
    defaults: Vec<bool>,
    /// Whether each node has a watcher.
    watchers: Vec<bool>,
    /// The maximum number of deltas that a watcher applies at once.
    batch: i64,
    clients: Vec<Client>,
    writes: Vec<Write>,
    crashes: u8,
    /// The maximum number of rollbacks to a checkpoint, which can be taken at any time.
    rollbacks: u8,
    /// The maximum number of route registrations on the first node.
    registrations: u8,
    /// Whether a node may bootstrap again at any time.
    rebootstraps: bool,
    /// Whether all nodes have bootstrapped in the initial state.
    seeded: bool,
    /// Whether calls and results are recorded for the linearizability check.
    linear: bool,
    fair: bool,
    /// The names of the witnesses for which the workload was chosen, and of the properties that do not follow from it.
    claimed: &'static [&'static str],
}

/// The model's state: the store, its nodes and their clients' progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Cluster {
    core: State,
    clients: Vec<Part<Progress>>,
    /// For each node: the durable version when its bootstrap began, or `None` once the bootstrap is done.
    booting: Part<Arc<Vec<Option<u64>>>>,
    /// One bit for each node whose last sync failed.
    failing: Part<u8>,
    written: Part<u8>,
    crashes: Part<u8>,
    rollbacks: Part<u8>,
    registrations: Part<u8>,
    history: History,
}

/// A client's position in its list of edits.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Progress {
    /// The index of the current edit.
    at: u8,
    /// The snapshot that the client read for the current edit.
    seen: Option<Arc<Snapshot>>,
    /// The commit that a [`DriverBug`] has left half done.
    pending: Option<PendingWrite>,
}

/// An action of the nodes model. Nodes, tasks and clients are given by index.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    /// A node starts.
    Start(u8),
    /// A node crashes.
    Crash(u8),
    /// A node begins to bootstrap.
    Bootstrap(u8),
    /// This node's watcher begins to sync its engine with the store.
    Tick(u8),
    /// A client begins to read the catalog.
    Read(u8),
    /// A client (first field) prepares the save or split for one of its edits (second field).
    Edit(u8, u8),
    /// A node (first field) runs the next step of a task (second field).
    Step(u8, u8, Stage),
    /// A writer outside the catalog performs the write with this index.
    Write(u8),
    /// A checkpoint of the store is taken.
    Checkpoint,
    /// The store is rolled back to the checkpoint.
    Rollback,
    /// A route is registered directly with the first node's engine.
    Register,
}

/// The kind of a task's next step.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// Reads the routes of a snapshot.
    Routes,
    /// Commits a save or split. In some variants, this takes several steps.
    Commit,
    /// Applies a committed split to the engine.
    Adopt,
    /// Runs the next step of a node's bootstrap.
    Bootstrap,
    /// Runs the next step of a watcher's sync.
    Sync,
}

/// The task id of a node's bootstrap. Its watcher has the id `SYNC`, and client `n` has `CLIENTS + n`.
const BOOTSTRAP: u8 = 0;
const SYNC: u8 = 1;
const CLIENTS: u8 = 2;

impl Nodes {
    fn has_booted(&self, state: &Cluster, node: u8) -> bool {
        let booting = state.booting.get(usize::from(node));
        state.core.node(node).is_some() && booting == Some(&None)
    }

    fn edit(&self, state: &Cluster, client: u8) -> Option<Edit> {
        let at = state.clients.get(usize::from(client))?.at;
        let edits = &self.clients.get(usize::from(client))?.edits;
        edits.get(usize::from(at)).copied()
    }

    /// Returns the call that applies a client's current edit to the snapshot that it read.
    fn edit_call(&self, state: &Cluster, client: u8) -> Option<Call> {
        let edit = self.edit(state, client)?;
        edit.call(state.clients[usize::from(client)].seen.as_ref()?)
    }

    fn step(&self, last: &Cluster, next: &mut Cluster, action: Action) -> Option<()> {
        match action {
            Action::Start(node) => self.start(next, node)?,
            Action::Crash(node) => self.crash(next, node)?,
            Action::Bootstrap(node) => {
                let is_due = next.booting.get(usize::from(node))?.is_some();
                (is_due || self.rebootstraps).then_some(())?;
                Arc::make_mut(&mut next.booting)[usize::from(node)] =
                    Some(next.history.last.version);
                self.begin(last, next, node, BOOTSTRAP, Call::Bootstrap)?;
            }
            Action::Tick(node) => {
                let has_watcher = *self.watchers.get(usize::from(node))?;
                (has_watcher && self.has_booted(last, node)).then_some(())?;
                let batch = self.batch;
                self.begin(last, next, node, SYNC, Call::Sync { batch })?;
            }
            Action::Read(client) => {
                self.edit(last, client)?;
                let has_read = last.clients[usize::from(client)].seen.is_some();
                (!has_read).then_some(())?;
                self.ask(last, next, client, Call::Snapshot)?;
            }
            Action::Edit(client, at) => {
                let call = self.edit_call(last, client)?;
                (at == last.clients[usize::from(client)].at).then_some(())?;
                self.ask(last, next, client, call)?;
            }
            Action::Step(node, task, stage) => {
                let is_at = stage_of(last.core.node(node)?.tasks.get(&task)?) == stage;
                is_at.then_some(())?;
                self.advance(last, next, node, task)?;
            }
            Action::Write(at) => {
                (at == *next.written).then_some(())?;
                let write = *self.writes.get(usize::from(at))?;
                *next.written += 1;
                let ts = next.core.store().last_commit_ts().ok()?;
                let call = write.call(ts, next.history.last.version);
                let within = |node: &Node| node.tasks.values().any(is_prepared);
                let mut nodes =
                    (0..self.defaults.len() as u8).filter_map(|node| next.core.node(node));
                let is_within = nodes.any(within);
                next.history.note_met(Met::WriteWithin, is_within);
                feed(next, Input::Store(call));
                next.history.foreign(&next.core);
                story::event(MarkKind::Write, &STORE);
            }
            Action::Checkpoint => {
                (self.rollbacks > 0 && next.core.checkpoint().is_none()).then_some(())?;
                feed(next, Input::Store(StoreCall::Checkpoint));
                story::event(MarkKind::Local, &STORE);
            }
            Action::Rollback => {
                next.core.checkpoint()?;
                *next.rollbacks = next.rollbacks.checked_sub(1)?;
                feed(next, Input::Store(StoreCall::Rollback));
                next.history.rolled_back(&next.core);
                story::event(MarkKind::Fault, &STORE);
            }
            Action::Register => {
                *next.registrations = next.registrations.checked_sub(1)?;
                self.has_booted(last, 0).then_some(())?;
                let (start, end) = ("a".into(), Some("z".into()));
                let group = 9;
                feed(
                    next,
                    Input::UpdateRoute {
                        node: 0,
                        start,
                        end,
                        group,
                    },
                );
                story::event(MarkKind::Local, &letter(0));
            }
        }
        Some(())
    }

    /// Takes an action, then runs all tasks to completion.
    fn settle(&self, state: &mut Cluster, action: Action) {
        let mut due = Some(action);
        let mut rounds = Rounds::of("a task of the set-up");
        while let Some(action) = due {
            rounds.count();
            if let Some(next) = self.next_state(state, action) {
                *state = next;
            }
            due = (0..self.defaults.len() as u8).find_map(|node| {
                let (task, at) = state.core.node(node)?.tasks.iter().next()?;
                Some(Action::Step(node, *task, stage_of(at)))
            });
        }
        state.history.begin_step();
    }

    fn ask(&self, last: &Cluster, next: &mut Cluster, client: u8, call: Call) -> Option<()> {
        let node = self.clients[usize::from(client)].node;
        self.has_booted(last, node).then_some(())?;
        next.history.invoked(client, operation(&call));
        self.begin(last, next, node, CLIENTS + client, call)
    }

    fn start(&self, next: &mut Cluster, node: u8) -> Option<()> {
        let default_route = *self.defaults.get(usize::from(node))?;
        next.core.node(node).is_none().then_some(())?;
        Arc::make_mut(&mut next.booting)[usize::from(node)] = Some(0);
        feed(
            next,
            Input::Start {
                node,
                default_route,
                threshold: 0,
            },
        );
        story::event(MarkKind::Start, &letter(node));
        Some(())
    }

    fn crash(&self, next: &mut Cluster, node: u8) -> Option<()> {
        let tasks = &next.core.node(node)?.tasks;
        let is_within = tasks.values().any(is_prepared);
        *next.crashes = next.crashes.checked_sub(1)?;
        next.history.note_met(Met::CrashWithin, is_within);
        feed(next, Input::Crash { node });
        story::event(MarkKind::Crash, &letter(node));
        next.history.engine(node, None);
        *next.failing &= !(1 << node);
        for (index, (spec, client)) in (0..).zip(self.clients.iter().zip(&mut next.clients)) {
            // The node's clients abandon their calls.
            if spec.node == node && usize::from(client.at) < spec.edits.len() {
                next.history.interrupted(index);
                client.pending = None;
                if client.seen.take().is_some() {
                    client.at += 1;
                }
            }
        }
        Some(())
    }

    /// Begins a task and takes its first step.
    fn begin(
        &self,
        last: &Cluster,
        next: &mut Cluster,
        node: u8,
        task: u8,
        call: Call,
    ) -> Option<()> {
        let is_free = !last.core.node(node)?.tasks.contains(&task);
        is_free.then_some(())?;
        feed(next, Input::Begin { node, task, call });
        self.advance(last, next, node, task)
    }

    fn advance(&self, last: &Cluster, next: &mut Cluster, node: u8, task: u8) -> Option<()> {
        let before = next.core.node(node)?.tasks.get(&task)?.clone();
        let engine = next.core.node(node)?.engine.version();
        let output = match self.bug {
            Some(bug) => bug.advance(next, node, task, &before),
            None => feed(next, Input::Advance { node, task }),
        };
        let version = next.core.node(node)?.engine.version();
        if version != engine {
            next.history.engine(node, Some(version));
            next.history.note_met(Met::WentBack, version < engine);
        }
        let client = task.checked_sub(CLIENTS);
        let seen = client.and_then(|client| last.clients[usize::from(client)].seen.clone());
        let intent = seen.as_ref().map(|seen| Intent {
            expected: seen.version,
            base: &seen.routes,
            splits: matches!(before, Task::Splitting(_)),
        });
        let mut history = std::mem::take(&mut next.history);
        history.wrote(&last.core, &next.core, intent.as_ref());
        let result = match output {
            Some(Output::Done { result, .. }) => Some(result),
            _ => None,
        };
        if story::is_told() {
            let after = next.core.node(node)?.tasks.get(&task);
            match client.and_then(|client| next.clients[usize::from(client)].pending) {
                Some(pending) => pending.tell(node),
                None => tell_step(node, &before, after, result.as_ref()),
            }
        }
        if let Some(result) = result {
            match client {
                Some(client) => self.called(next, &mut history, client, (&before, engine), result),
                None if task == BOOTSTRAP => booted(next, &mut history, node, result),
                None => synced(next, &mut history, node, (&before, engine), result),
            }
        }
        next.history = history;
        Some(())
    }

    /// Records the result of a client's call.
    fn called(
        &self,
        next: &mut Cluster,
        history: &mut History,
        client: u8,
        (before, engine): (&Task, u64),
        result: Result<Returned, Error>,
    ) {
        let edit = self.edit(next, client);
        let progress = &mut *next.clients[usize::from(client)];
        if let Ok(Returned::Snapshot(snapshot)) = result {
            history.read(snapshot.version, &snapshot.routes);
            history.returned(
                client,
                Ret::Snapshot(snapshot.version, snapshot.routes.clone()),
            );
            match edit {
                Some(Edit::Read) | None => progress.at += 1,
                Some(_) => progress.seen = Some(Arc::new(snapshot)),
            }
            return;
        }
        let seen = progress.seen.take();
        progress.at += 1;
        match &result {
            Ok(returned) => {
                if let Returned::Saved(saved) = returned {
                    history.returned(client, Ret::Saved(saved.version));
                }
                if let Returned::Split(split) = returned {
                    history.note_met(Met::NewerEngine, engine > split.version);
                    history.note_met(Met::FencedSplit, split.left.state != RouteState::Active);
                }
            }
            // A revived route can start at the split key.
            Err(Error::SplitKeyAtBoundary { .. }) if splits_at_boundary(edit, seen.as_deref()) => {
                history.returned(client, Ret::Refused);
            }
            Err(error) => {
                history.returned(client, Ret::Refused);
                self.failed(history, before, error, seen.as_deref());
            }
        }
    }

    fn failed(&self, history: &mut History, before: &Task, error: &Error, seen: Option<&Snapshot>) {
        match error {
            Error::SnapshotVersionStale { .. } => wrong!(
                history,
                DurableSplit,
                true,
                "the store has committed the split and is at version {}, so the call should succeed, but it fails: {error}",
                history.last.version
            ),
            _ if matches!(before, Task::Adopting(..)) => history.note_met(Met::SplitFailed, true),
            Error::VersionMismatch { .. } | Error::CatalogConflict { .. } => {
                let alone = seen.is_some_and(|seen| seen.version == history.last.version);
                wrong!(
                    history,
                    LostSave,
                    alone,
                    "the store is still at version {0}, so a change of version {0} should succeed, but it is refused: {error}",
                    history.last.version
                );
                history.note_met(Met::Refused, true);
            }
            Error::RouteOverlap { .. } => history.note_met(Met::OverlapRefused, true),
            Error::RouteIdRetired { .. } => history.note_met(Met::RetiredRefused, true),
            error => unreadable(history, error),
        }
    }
}

/// Returns whether the task is a save or split that is prepared but not applied.
fn is_prepared(task: &Task) -> bool {
    matches!(task, Task::Saving(_) | Task::Splitting(_))
}

fn stage_of(task: &Task) -> Stage {
    match task {
        Task::Saving(_) | Task::Splitting(_) => Stage::Commit,
        Task::Adopting(..) => Stage::Adopt,
        Task::Bootstrapping(_) => Stage::Bootstrap,
        Task::Syncing(_) => Stage::Sync,
        Task::Reading(_) | Task::Begun(_) | Task::Accessing { .. } => Stage::Routes,
    }
}

fn operation(call: &Call) -> Op {
    match call {
        Call::Save { expected, routes } => Op::Save {
            expected: *expected,
            routes: routes.clone(),
        },
        _ => Op::Snapshot,
    }
}

/// Returns whether an edit splits the table that its client has read at the start of a route.
fn splits_at_boundary(edit: Option<Edit>, seen: Option<&Snapshot>) -> bool {
    let (Some(Edit::Split(key)), Some(seen)) = (edit, seen) else {
        return false;
    };
    seen.routes
        .iter()
        .any(|route| *route.start == *key.as_bytes())
}

/// Applies an input to the core and returns its only output, if any.
fn feed(next: &mut Cluster, input: Input) -> Option<Output> {
    let mut outputs = Vec::new();
    next.core.apply(input, &mut outputs);
    outputs.pop()
}

/// Records that the catalog could not be read.
fn unreadable(history: &mut History, error: &Error) {
    wrong!(
        history,
        Unreadable,
        true,
        "the store has version {}, but reading it fails: {error}",
        history.last.version
    );
}

fn booted(next: &mut Cluster, history: &mut History, node: u8, result: Result<Returned, Error>) {
    let began = next.booting[usize::from(node)];
    match result {
        Ok(Returned::Bootstrapped(Snapshot {
            version, routes, ..
        })) => {
            Arc::make_mut(&mut next.booting)[usize::from(node)] = None;
            history.note_met(Met::LeftUnwritten, version == 0 && routes.is_empty());
            let is_old = Some(version) < began;
            wrong!(
                history,
                Unreadable,
                is_old,
                "{} bootstraps to version {version}, but version {} was committed before it began",
                letter(node),
                began.unwrap_or(0)
            );
            let table = history.table(version).unwrap_or_default();
            wrong!(
                history,
                Unreadable,
                *table != routes,
                "{} bootstraps to version {version} with {}, but that version was committed with {}",
                letter(node),
                table_text(&routes),
                table_text(table)
            );
        }
        Ok(_) => {}
        Err(error @ Error::VersionMismatch { .. }) => wrong!(
            history,
            Bootstrap,
            true,
            "{}'s bootstrap should adopt version {}, but it fails: {error}",
            letter(node),
            history.last.version
        ),
        // A sync has overtaken a repeated bootstrap (spec 9, step 3).
        Err(Error::SnapshotVersionStale { .. }) => {}
        Err(error) => unreadable(history, &error),
    }
}

fn synced(
    next: &mut Cluster,
    history: &mut History,
    node: u8,
    (before, engine): (&Task, u64),
    result: Result<Returned, Error>,
) {
    let bit = 1 << node;
    if let Task::Syncing(syncing) = before {
        let is_stale = syncing
            .read()
            .is_some_and(|(version, newer)| newer && version < engine);
        history.note_met(Met::StaleSync, is_stale);
    }
    match result {
        Ok(_) => *next.failing &= !bit,
        Err(error) => {
            history.note_met(Met::SyncFails, *next.failing & bit != 0);
            *next.failing |= bit;
            unreadable(history, &error);
        }
    }
}

impl Model for Nodes {
    type State = Cluster;
    type Action = Action;

    fn init_states(&self) -> Vec<Cluster> {
        let nodes = self.defaults.len();
        let mut state = Cluster {
            core: State::new(self.settings, nodes),
            clients: vec![Part::default(); self.clients.len()],
            booting: Part::new(Arc::new(vec![Some(0); nodes])),
            failing: Part::new(0),
            written: Part::new(0),
            crashes: Part::new(self.crashes),
            rollbacks: Part::new(self.rollbacks),
            registrations: Part::new(self.registrations),
            history: History::new(nodes),
        };
        if self.seeded {
            for node in 0..nodes as u8 {
                self.settle(&mut state, Action::Start(node));
                self.settle(&mut state, Action::Bootstrap(node));
            }
        }
        if self.linear {
            state.history.record();
        }
        vec![state]
    }

    fn actions(&self, state: &Cluster, actions: &mut Vec<Action>) {
        self.all_actions(state, actions);
    }

    fn next_state(&self, last: &Cluster, action: Action) -> Option<Cluster> {
        let mut next = last.clone();
        next.history.begin_step();
        self.step(last, &mut next, action)?;
        Some(next)
    }

    fn properties(&self) -> Vec<Peer<Self>> {
        safety(&self.claims())
    }
}

/// Splits each node into three processes, which read different parts of the state: one begins tasks, one advances them,
/// and one crashes the node. The clients and the environment are the remaining processes.
impl Processes for Nodes {
    fn processes(&self) -> usize {
        3 * self.defaults.len() + self.clients.len() + 1
    }

    fn process_actions(&self, state: &Cluster, process: usize, actions: &mut Vec<Action>) {
        let node = (process / 3) as u8;
        match (process.checked_sub(3 * self.defaults.len()), process % 3) {
            (None, 0) => actions.extend([
                Action::Start(node),
                Action::Bootstrap(node),
                Action::Tick(node),
            ]),
            (None, 1) => {
                if let Some(running) = state.core.node(node) {
                    let tasks = running.tasks.iter();
                    actions.extend(tasks.map(|(task, at)| Action::Step(node, *task, stage_of(at))));
                }
            }
            (None, _) => actions.extend(state.core.node(node).map(|_| Action::Crash(node))),
            (Some(client), _) if client < self.clients.len() => {
                let (at, client) = (state.clients[client].at, client as u8);
                actions.extend([Action::Read(client), Action::Edit(client, at)]);
            }
            (Some(_), _) => {
                actions.push(Action::Write(*state.written));
                actions.extend([Action::Checkpoint, Action::Rollback, Action::Register]);
            }
        }
    }

    fn parts(state: &mut Cluster, parts: &mut Parts<'_>) {
        state.core.parts(parts);
        state.history.parts(parts);
        parts.add_all(&mut state.clients).add(&mut state.booting);
        parts.add(&mut state.failing).add(&mut state.written);
        parts.add(&mut state.crashes).add(&mut state.rollbacks);
        parts.add(&mut state.registrations);
    }
}

impl Checkable for Nodes {
    fn bounds(&self) -> Bounds {
        self.printed_bounds()
    }

    fn may_terminate(&self, state: &Cluster) -> bool {
        (0..self.clients.len() as u8).all(|client| self.edit(state, client).is_none())
    }

    fn kinds(&self) -> Vec<&'static str> {
        let starts = !self.seeded || self.crashes > 0;
        possible_kinds(&[
            ("start", starts),
            ("crash", self.crashes > 0),
            ("bootstrap", starts),
            ("tick", self.watchers.contains(&true)),
            ("read", !self.clients.is_empty()),
            ("edit", !self.clients.is_empty()),
            ("step", true),
            ("write", !self.writes.is_empty()),
            ("checkpoint", self.rollbacks > 0),
            ("roll_back", self.rollbacks > 0),
            ("register", self.registrations > 0),
        ])
    }

    fn knows(&self, kind: &str) -> bool {
        ["start", "crash", "bootstrap", "tick", "step"].contains(&kind)
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        requested(&[
            ("crashes", self.crashes, &["crash"]),
            ("rollbacks", self.rollbacks, &["roll_back"]),
            ("registrations", self.registrations, &["register"]),
        ])
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Start(_) => "start",
            Action::Crash(_) => "crash",
            Action::Bootstrap(_) => "bootstrap",
            Action::Tick(_) => "tick",
            Action::Read(_) => "read",
            Action::Edit(..) => "edit",
            Action::Step(..) => "step",
            Action::Write(_) => "write",
            Action::Checkpoint => "checkpoint",
            Action::Rollback => "roll_back",
            Action::Register => "register",
        }
    }

    fn instance_of(&self, action: &Action) -> u64 {
        match *action {
            Action::Step(node, task, _) => u64::from(node) << 8 | u64::from(task),
            Action::Start(at) | Action::Bootstrap(at) | Action::Tick(at) => at.into(),
            _ => 0,
        }
    }

    fn describe(&self, action: &Action) -> String {
        self.text(action)
    }

    fn describe_step(&self, state: &Cluster, action: &Action) -> Option<String> {
        let text = self.text_in(state, *action);
        Some(story::step_text(self, state, action, text))
    }

    fn displayed(&self, state: &Cluster) -> serde_json::Value {
        display::cluster(self, state)
    }

    fn views(&self, state: &Cluster) -> Vec<(String, String)> {
        display::views(self, state)
    }

    fn lanes(&self, initial: &Cluster) -> Vec<Lane> {
        let nodes = (0..self.defaults.len() as u8).map(|node| Lane {
            name: letter(node).to_string(),
            runs: initial.core.node(node).is_some(),
        });
        let mut lanes = Vec::from_iter(nodes);
        // Every arrow ends at the store, so the fewest cross a lane if it comes second.
        let name = STORE.to_owned();
        lanes.insert(1, Lane { name, runs: true });
        lanes
    }

    fn marks(&self, states: &[Cluster], actions: &[Action]) -> Vec<Vec<Mark>> {
        story::marks(self, states, actions)
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        vec![
            ("crashes", Bound::number(&mut self.crashes)),
            ("rollbacks", Bound::number(&mut self.rollbacks)),
            ("registrations", Bound::number(&mut self.registrations)),
        ]
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        model::claims(properties::properties(self))
    }
}
