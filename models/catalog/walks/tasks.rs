//! Runs each step of a task in the core and in the reference, and compares its result and its effects.

use std::cmp::Ordering;
use std::sync::Arc;

use concord_catalog::durable::{self, Bootstrapping, Step, delta_floor};
use concord_catalog::machine::{Input, Node, Output, StateLayout as _};
use concord_catalog::store::{Memory, Mutation};
use concord_catalog::task::Returned;
use concord_catalog::{
    Call, Engine, Error, Route, SavePlan, Settings, SplitPlan, Store as _, Task,
};
use concord_checker::cluster::letter;
use concord_model_harness::story;
use concord_model_harness::world::{Violation, require};
use concord_search::model::MarkKind;

use super::action::{Edit, Fault};
use super::cluster::{Cluster, Hazards};
use super::faulty_store::{Effect, FaultyStore};
use super::generator::Generator;
use super::properties::{CALLS_MATCH, Checked, STORE_MATCHES, compare};
use super::reference::Outcome;
use super::reference::engine::HISTORY;
use super::reference::store::{Record, mutations};
use super::reference::task::Stage;
use crate::display;
use crate::steps::{STORE, tell_commit, tell_error, tell_read, tell_step, tell_submission};

/// The result of a task, if it has ended.
type Ending = Option<Result<Returned, Error>>;

/// The save of another writer, as the core and the reference have planned it.
#[derive(Default)]
struct Rival {
    mutations: Vec<Mutation>,
    records: Vec<Record>,
}

impl Cluster {
    /// Begins a task, and takes its first step.
    pub(super) fn begin(&mut self, node: u8, call: Call, random: &mut Generator) -> Checked {
        let task = self.free_tasks(node).next().expect("a task is free");
        self.nodes[usize::from(node)].tasks[usize::from(task)] = Some(Stage::Begin(call.clone()));
        self.last_call = Some(call.clone());
        self.feed(Input::Begin { node, task, call });
        // The core must ignore a step of no task, a task number that is in use, and the start of a running node.
        self.feed(Input::Advance {
            node,
            task: u8::MAX,
        });
        self.feed(Input::Begin {
            node,
            task,
            call: Call::Snapshot,
        });
        self.feed(Input::Start {
            node,
            default_route: false,
            threshold: 0,
        });
        self.advance(node, task, random)
    }

    pub(super) fn advance(&mut self, node: u8, task: u8, random: &mut Generator) -> Checked {
        let mut rival = Rival::default();
        if self
            .fault
            .is_some_and(|pending| pending.fault == Fault::Race)
        {
            let planned = self.plan_rival(random);
            match planned.inspect_err(|_| story::event(MarkKind::Local, &letter(node)))? {
                Some(planned) => rival = planned,
                None => self.fault = None,
            }
        }
        let last_ts = self.core_ts();
        let engine = self.engines(node).0;
        let current = self.task(node, task).expect("the task runs");
        let before_sync = matches!(current, Task::Syncing(_)).then(|| engine.clone());
        let is_bootstrap = matches!(current, Task::Bootstrapping(_));
        let may_install = is_bootstrap || matches!(current, Task::Syncing(_) | Task::Adopting(..));
        let is_edit = matches!(
            current,
            Task::Begun(Call::Save { .. } | Call::Split { .. })
                | Task::Saving(_)
                | Task::Splitting(_)
                | Task::Adopting(..)
        );
        let is_first_step = matches!(current, Task::Begun(_));
        let access = match current {
            Task::Begun(Call::Access { key }) | Task::Accessing { key } => {
                Some((key.clone(), engine.clone()))
            }
            _ => None,
        };

        let told = story::is_told().then(|| current.clone());
        let (actual, effect) = self.advance_core(node, task, rival.mutations);
        if let Some(before) = told {
            let tell = || tell_step(node, &before, self.task(node, task), actual.as_ref());
            tell_with_effect(effect, &tell);
        }
        let expected = self.advance_reference(node, task, effect, &rival.records);
        // A step that read the store before a restore can install a lost table.
        self.nodes[usize::from(node)].is_synced &= !may_install;
        self.record_witnesses(node, task, &actual, effect);
        if let Some(before) = before_sync {
            self.record_sync(node, &before);
        }

        // These come before the comparison, so that a counterexample names the broken guarantee.
        match access {
            Some((key, before)) if is_first_step => self.check_count(node, &before, &key)?,
            Some((key, before)) => self.check_hot_split(node, &before, &key)?,
            None => {}
        }

        if let Some(result) = actual.as_ref().filter(|_| is_edit) {
            self.tallies[usize::from(node)].answer(result.is_ok());
        }
        let has_ended = actual.is_some();
        let has_split = matches!(actual, Some(Ok(Returned::Split(_))));
        self.check_step(node, actual, &expected, last_ts)?;
        if is_bootstrap && effect.is_none() && self.core_ts() != last_ts {
            self.check_seed(node)?;
        }
        if has_split && self.catalog.level == 2 {
            // A split rewrites earlier entries of the history.
            self.query(node, random)?;
        }
        if let Ok(Stage::CommitSave(plan)) = &expected
            && let Some(Task::Saving(actual)) = self.task(node, task)
        {
            compare!(
                STORE_MATCHES,
                (actual.mutations(), actual.routes()),
                (&mutations(&plan.batch)[..], &plan.table.routes[..]),
                "the batch and the table of the save"
            );
        }
        self.nodes[usize::from(node)].tasks[usize::from(task)] = expected
            .ok()
            .filter(|stage| !has_ended && !matches!(stage, Stage::Done(_)));
        Ok(())
    }

    fn advance_reference(
        &mut self,
        node: u8,
        task: u8,
        effect: Option<Effect>,
        rival: &[Record],
    ) -> Outcome<Stage> {
        if effect == Some(Effect::RivalFirst) {
            self.commit_rival(rival);
        }
        let plain = &mut self.nodes[usize::from(node)];
        let stage = plain.tasks[usize::from(task)].take();
        let advance = || {
            stage
                .ok_or("an earlier result")?
                .advance(&mut self.catalog, &mut plain.engine)
        };
        let next = match effect {
            Some(Effect::Failed) => Err("backend"),
            Some(Effect::FailedAfterCommit) => advance().and(Err("backend")),
            _ => advance(),
        };
        if effect == Some(Effect::RivalSecond) {
            self.commit_rival(rival);
        }
        next
    }

    fn advance_core(
        &mut self,
        node: u8,
        task: u8,
        rival: Vec<Mutation>,
    ) -> (Ending, Option<Effect>) {
        if self.fault.is_none() {
            return match self.feed(Input::Advance { node, task }) {
                Some(Output::Done {
                    result,
                    node: by,
                    task: of,
                }) if (by, of) == (node, task) => (Some(result), None),
                _ => (None, None),
            };
        }
        // The store of a `State` cannot fail, so the task runs directly, as it does on a database.
        let mut running = self.slot(node).take().expect("the node runs");
        let Node { engine, tasks } = Arc::make_mut(&mut running);
        let mut store = FaultyStore::new(Arc::make_mut(self.core.store_mut()), self.fault, rival);
        let current = tasks.remove(&task).expect("the task runs");
        let ending = match current.advance(&mut store, Arc::make_mut(engine), &self.config.settings)
        {
            Step::Next(next) => {
                tasks.insert(task, next);
                None
            }
            Step::Done(result) => Some(result),
        };
        let effect = store.effect.get();
        self.fault = store.pending.get();
        *self.slot(node) = Some(running);
        (ending, effect)
    }

    fn slot(&mut self, node: u8) -> &mut Option<Arc<Node>> {
        self.core.node_mut(node).expect("the node exists")
    }

    /// Plans a save that another writer could commit now.
    fn plan_rival(&self, random: &mut Generator) -> Result<Option<Rival>, Violation> {
        // After a rollback, a task may read at a future timestamp, and the order of the two steps would be undefined.
        if self.core_ts() < self.highest_ts {
            return Ok(None);
        }
        let version = self.table.version;
        let routes = self.drafted(random);
        let expected = self.catalog.plan_save(version, routes.clone());
        let records = expected.ok().map(|plan| plan.batch);
        let plan = SavePlan::prepare(self.core.store(), &self.config.settings, version, routes);
        let actual = plan.ok().map(|plan| plan.mutations().to_vec());
        compare!(
            CALLS_MATCH,
            actual,
            records.as_deref().map(mutations),
            "the batch of another writer's save"
        );
        Ok(actual.map(|mutations| Rival {
            mutations,
            records: records.unwrap_or_default(),
        }))
    }

    fn commit_rival(&mut self, batch: &[Record]) {
        let ts = self.catalog.store.last_ts + 1;
        for record in batch {
            self.catalog.store.write(record.clone(), ts);
        }
    }

    /// Runs all steps of a call without interleaving.
    pub(super) fn run(&mut self, node: u8, call: Call) -> Checked {
        self.run_for_error(node, call).map(drop)
    }

    /// Like [`Self::run`], and returns the call's error, if any.
    fn run_for_error(&mut self, node: u8, call: Call) -> Result<Option<Error>, Violation> {
        let last_ts = self.core_ts();
        let mut running = self.slot(node).take().expect("the node runs");
        let engine = Arc::make_mut(&mut Arc::make_mut(&mut running).engine);
        let store = self.core.store_mut();
        let settings = &self.config.settings;
        let actual = if node.is_multiple_of(2) {
            Task::run(call.clone(), store, engine, settings)
        } else {
            run_without_task(call.clone(), store, engine, settings)
        };
        *self.slot(node) = Some(running);
        if story::is_told() {
            self.tell_call(node, &call, &actual, last_ts);
        }

        let plain = &mut self.nodes[usize::from(node)].engine;
        let expected = Stage::Begin(call.clone()).finish(&mut self.catalog, plain);
        self.last_call = Some(call);
        let error = actual.as_ref().err().cloned();
        self.check_step(node, Some(actual), &expected, last_ts)?;
        Ok(error)
    }

    /// Reports a call that has run as a whole. `last_ts` is the timestamp before it.
    fn tell_call(&self, node: u8, call: &Call, result: &Result<Returned, Error>, last_ts: u64) {
        let has_committed = self.core_ts() != last_ts;
        let version = durable::version(self.core.store()).unwrap_or(0);
        match (call, result) {
            (Call::Save { .. }, _) => tell_submission(node, &"save"),
            (Call::Split { .. }, _) => tell_submission(node, &"split"),
            (_, Ok(_)) => tell_read(node, &format_args!("version {version}")),
            (_, Err(_)) => story::event(MarkKind::Local, &letter(node)),
        }
        if has_committed {
            tell_commit(version, self.core_ts());
        }
        if let Err(error) = result {
            tell_error(error, !has_committed);
        }
    }

    pub(super) fn tick(&mut self, node: u8) -> Checked {
        let before = self.engines(node).0.clone();
        let error = self.run_for_error(node, Call::Sync { batch: 0 })?;
        self.record_sync(node, &before);
        let is_synced = *self.engines(node).0 == before;
        self.nodes[usize::from(node)].is_synced = is_synced;
        if is_synced {
            self.check_follows(&letter(node), &before, error)?;
        }
        Ok(())
    }

    /// Runs a series of commits between two splits of `node`, whose engine then catches up by the store's summary.
    pub(super) fn burst(&mut self, node: u8, random: &mut Generator) -> Checked {
        let running =
            Vec::from_iter((0..self.config.nodes).filter(|node| self.core.node(*node).is_some()));
        let writer = random.pick(&running);
        // The long series overflow the history, the summary and the default batch. They are slow on large tables.
        let is_small = self.table.routes.len() < 8;
        let (length, edits): (_, &[_]) = match random.below(100) {
            6..=12 if is_small && self.catalog.level == 2 => {
                (HISTORY + 4, &[None, None, Some(Edit::Merge)])
            }
            4 if is_small => (80, &[None]),
            5 if is_small && self.catalog.level == 2 => (130, &[Some(Edit::Change)]),
            _ => (random.below(4), &[None, Some(Edit::Divide)]),
        };
        self.fill()?;
        self.run(node, random.split(&self.table))?;
        for _ in 0..length {
            let call = match random.pick(edits) {
                None => random.split(&self.table),
                Some(edit) => {
                    let mut routes = self.table.routes.clone();
                    random.edit(edit, &mut routes, self.next_id);
                    Call::Save {
                        expected: self.table.version,
                        routes,
                    }
                }
            };
            self.run(writer, call)?;
            // Without a sync, the writer's history would skip the versions of its saves.
            if length == HISTORY + 4 {
                self.tick(writer)?;
            }
        }
        // A split must discard the engine's local changes.
        for _ in 0..random.below(3) {
            self.run(
                node,
                Call::Access {
                    key: random.key(&self.table.routes),
                },
            )?;
        }
        if self.config.hazards == Hazards::All && random.one_in(5) {
            self.register(node, random)?;
        }
        let second_free = self.free_tasks(node).nth(1);
        if let Some(task) = second_free
            && random.one_in(2)
        {
            // The walk decides which of the two reaches the engine first.
            self.begin(node, Call::Sync { batch: 0 }, random)?;
            self.begin(node, random.split(&self.table), random)?;
            // The split commits and reads its table, so that only the installation remains.
            for _ in 0..3 {
                if self.task(node, task).is_some() {
                    self.advance(node, task, random)?;
                }
            }
        } else {
            for _ in 0..2 {
                self.run(node, random.split(&self.table))?;
            }
            self.query(node, random)?;
        }
        self.query(writer, random)
    }

    /// Checks the result of a step, the store and the node's engine. `last_ts` is the timestamp before the step.
    fn check_step(
        &mut self,
        node: u8,
        actual: Ending,
        expected: &Outcome<Stage>,
        last_ts: u64,
    ) -> Checked {
        let actual = actual
            .as_ref()
            .map(|result| result.as_ref().map_err(Error::code));
        let expected = match expected {
            Ok(Stage::Done(returned)) => Some(Ok(returned)),
            Ok(_) => None,
            Err(code) => Some(Err(*code)),
        };
        require!(
            CALLS_MATCH,
            actual == expected,
            "{}'s call should be {}, but is {}",
            letter(node),
            ending_text(expected),
            ending_text(actual)
        );
        compare!(
            STORE_MATCHES,
            self.core.store().last_commit_ts(),
            Ok(self.catalog.store.last_ts),
            "the last commit timestamp"
        );
        if self.core_ts() != last_ts {
            self.check_commit()?;
        }
        self.check_engine(node)
    }

    /// Records the witnesses of a sync that has just changed the engine `before`, or has left it alone.
    fn record_sync(&mut self, node: u8, before: &Engine) {
        let engine = self.engines(node).0;
        let seen = before.version();
        if seen == 0 || engine == before {
            return;
        }
        // Only a restore makes an engine without local routes differ.
        let is_restored = self.config.hazards == Hazards::Restores
            && before.routes().iter().all(|route| route.id != 0);
        let has_forgotten = self.catalog.level == 2
            && engine.owner_at(seen, b"").is_none()
            && engine
                .owner_at(engine.version().saturating_sub(1), b"")
                .is_none();
        let floor = delta_floor(self.core.store(), self.core_ts());
        let witness = match engine.version().cmp(&seen) {
            Ordering::Greater if floor.is_ok_and(|floor| floor > seen + 1) => "reset_to_a_snapshot",
            Ordering::Greater if is_restored && has_forgotten => "restored_past_engine",
            Ordering::Equal if is_restored => "restored_to_equal_version",
            Ordering::Less if is_restored => "restored_behind_engine",
            _ => return,
        };
        self.witnessed.record(witness, true);
    }

    fn record_witnesses(&mut self, node: u8, task: u8, ending: &Ending, effect: Option<Effect>) {
        let is_late =
            matches!(self.task(node, task), Some(Task::Bootstrapping(it)) if it.is_late());
        let witness = match (ending, effect) {
            (Some(Err(Error::RouteOverlap { .. })), _) => "overlap_refused",
            (Some(Err(Error::RouteIdRetired { .. })), _) => "retired_id_refused",
            _ if is_late => "slower_bootstrap_adopts",
            (_, Some(Effect::FailedAfterCommit)) => "ambiguous_commit",
            (_, Some(Effect::RivalSecond)) => "commit_between_reads",
            _ => return,
        };
        self.witnessed.record(witness, true);
    }
}

/// Runs a call as a program does that uses the plans and the store directly.
fn run_without_task(
    call: Call,
    store: &mut Arc<Memory>,
    engine: &mut Engine,
    settings: &Settings,
) -> Result<Returned, Error> {
    match call {
        Call::Save { expected, routes } => {
            let mut plan = SavePlan::prepare(store, settings, expected, routes)?;
            plan.pick_ts(store)?;
            plan.apply(store, settings).map(Returned::Saved)
        }
        Call::Split {
            expected,
            route_id,
            key,
        } => {
            let plan = SplitPlan::prepare(store, settings, expected, route_id, &key)?;
            let split = plan.apply(Arc::make_mut(store), engine, settings)?;
            Ok(Returned::Split(Box::new(split)))
        }
        Call::Bootstrap => {
            let table = Bootstrapping::begin().finish(store, engine, settings);
            table.map(Returned::Bootstrapped)
        }
        call => Task::run(call, store, engine, settings),
    }
}

/// Reports a fault of the store, in its order with the step that it has struck.
fn tell_with_effect(effect: Option<Effect>, tell_step: &dyn Fn()) {
    if effect == Some(Effect::RivalFirst) {
        story::event(MarkKind::Write, &STORE);
        story::outcome(&"after a commit of another writer");
    }
    tell_step();
    match effect {
        None | Some(Effect::RivalFirst) => {}
        Some(Effect::Failed) => story::event(MarkKind::Fault, &STORE),
        Some(Effect::FailedAfterCommit) => {
            story::event(MarkKind::Write, &STORE);
            story::event(MarkKind::Fault, &STORE);
            story::outcome(&"although the store commits it");
        }
        Some(Effect::RivalSecond) => {
            story::event(MarkKind::Write, &STORE);
            story::outcome(&"while another writer commits between two reads");
        }
    }
}

fn ending_text(ending: Option<Outcome<&Returned>>) -> String {
    let returns = |version, routes: &[Route], ts| {
        let table = display::table(routes);
        format!("answered with version {version} {table} at timestamp {ts}")
    };
    match ending {
        None => "allowed to go on".to_owned(),
        Some(Err(code)) => format!("refused with the error {code}"),
        Some(Ok(Returned::Synced | Returned::Accessed)) => "finished".to_owned(),
        Some(Ok(Returned::Snapshot(read) | Returned::Bootstrapped(read))) => {
            returns(read.version, &read.routes, read.read_ts)
        }
        Some(Ok(Returned::Saved(saved))) => returns(saved.version, &saved.routes, saved.commit_ts),
        Some(Ok(Returned::Split(split))) => {
            let halves = [split.left.clone(), split.right.clone()];
            returns(split.version, &halves, split.commit_ts)
        }
    }
}
