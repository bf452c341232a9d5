//! The core beside its reference, with the actions that they take together.
//!
//! Only comparisons read the reference. Under `--no-comparisons` it can be out of step, so the enabled actions, their
//! arguments, the invariants and the witnesses all come from the core.

use bytes::Bytes;
use concord_base::machine::Machine as _;
use concord_catalog::durable::Snapshot;
use concord_catalog::engine::EngineRoute;
use concord_catalog::machine::{Input, Output, State};
use concord_catalog::{Admission, Call, Engine, Level, Route, Settings, Task};
use concord_checker::cluster::letter;
use concord_model_harness::story;
use concord_model_harness::view::Tally;
use concord_model_harness::world::{Audience, Witnessed, require};
use concord_search::model::MarkKind;
use concord_search::readable;
use serde_json::Value;

use super::action::{Action, Edit, Event, Fault};
use super::faulty_store::PendingFault;
use super::generator::Generator;
use super::properties::{CALLS_MATCH, Checked};
use super::queries::search_index;
use super::reference::catalog::PlainCatalog;
use super::reference::engine::PlainEngine;
use super::reference::store::{PlainStore, Record};
use super::reference::task::Stage;
use super::summary::KnownTable;
use crate::display;
use crate::steps::{STORE, call_text, next_step};

/// The lane of the client that drafts tables, and that uses the store directly.
pub(super) const CLIENT: &str = "client";

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Config {
    pub(super) settings: Settings,
    pub(super) nodes: u8,
    /// The maximum number of concurrent tasks of a node.
    pub(super) tasks: u8,
    pub(super) hazards: Hazards,
    /// The admission of the reference, which only a variant gives another one than the core.
    pub(super) admission: Admission,
    pub(super) audience: Audience,
}

/// The hazards of spec 14.2 that occur. They void most guarantees, but the reference still determines each result.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Hazards {
    None,
    /// Late registrations, which change only an engine.
    Registrations,
    Restores,
    /// Restores, foreign writes to reserved keys, and late registrations.
    All,
}

impl Config {
    pub(super) fn has_hazards(&self) -> bool {
        self.hazards != Hazards::None
    }

    /// Returns whether writes and compactions can stop the catalog. A user's view has no event for that.
    pub(super) fn has_hazardous_clients(&self) -> bool {
        self.has_hazards() && !self.audience.is_observed
    }

    /// Returns whether only saves and splits change the catalog, so that each version names one table.
    pub(super) fn keeps_commits(&self) -> bool {
        matches!(self.hazards, Hazards::None | Hazards::Registrations)
    }
}

/// The reference of a node.
#[derive(Clone, Default)]
pub(super) struct PlainNode {
    pub(super) engine: PlainEngine,
    pub(super) tasks: Vec<Option<Stage>>,
    /// Whether a sync has had no effect since the store or the table last changed. The watcher then rests, so
    /// that walks end.
    pub(super) is_synced: bool,
}

/// A clone's store issues new table ids, so its engines read all routes at their next split.
#[derive(Clone)]
pub(super) struct Cluster {
    pub(super) config: Config,
    pub(super) core: State,
    pub(super) catalog: PlainCatalog,
    pub(super) nodes: Vec<PlainNode>,
    pub(super) backup: Option<PlainStore>,
    /// The newest readable table, from which arguments are generated.
    pub(super) table: Snapshot,
    pub(super) next_id: u64,
    /// The table of each version. It is recorded only if [`Config::keeps_commits`].
    pub(super) committed: Vec<Vec<Route>>,
    /// The highest timestamp so far, including those that were rolled back.
    pub(super) highest_ts: u64,
    pub(super) fault: Option<PendingFault>,
    /// The record that a foreign writer has replaced.
    pub(super) original: Option<Record>,
    pub(super) known: Option<KnownTable>,
    pub(super) last_call: Option<Call>,
    pub(super) witnessed: Witnessed,
    /// Each node's answers to the saves and the splits that ran as tasks.
    pub(super) tallies: Vec<Tally>,
    /// Whether a step omits the comparison of all records, which a later step will make.
    pub(super) defers_records: bool,
    /// The edits of the next save, each with its seed.
    draft: Vec<(Edit, u16)>,
    pub(super) seed: u16,
}

impl Cluster {
    pub(super) fn new(config: Config) -> Self {
        Cluster {
            config,
            core: State::new(config.settings, config.nodes),
            catalog: PlainCatalog {
                store: PlainStore::default(),
                level: if config.settings.level == Level::One {
                    1
                } else {
                    2
                },
                is_strict: config.admission == Admission::Strict,
            },
            nodes: Vec::from_iter((0..config.nodes).map(|_| PlainNode::default())),
            backup: None,
            table: Snapshot {
                version: 0,
                routes: Vec::new(),
                read_ts: 0,
            },
            next_id: 1,
            committed: vec![Vec::new()],
            highest_ts: 0,
            fault: None,
            original: None,
            known: None,
            last_call: None,
            witnessed: Witnessed::default(),
            tallies: vec![Tally::default(); config.nodes.into()],
            defers_records: false,
            draft: Vec::new(),
            seed: 0,
        }
    }

    pub(super) fn actions(&self, actions: &mut Vec<Action>) {
        use Edit::{Change, Divide, Invalidate, Merge, Overlap, Remove, Resize};
        use Event::{Access, Bootstrap, Burst, Crash, Offer, Query, Save, Snapshot, Split, Sync};
        let has_all_hazards = self.config.hazards == Hazards::All;
        for (at, node) in (0..).zip(&self.nodes) {
            let mut offer = |is_enabled: bool, events: &[Event]| {
                if is_enabled {
                    actions.extend(events.iter().map(|event| Action::Node(at, *event)));
                }
            };
            let Some(running) = self.core.node(at) else {
                offer(true, &[Event::Start]);
                continue;
            };
            for task in running.tasks.keys() {
                offer(true, &[Event::Step(*task)]);
            }
            offer(
                self.free_tasks(at).next().is_some(),
                &[Save, Split, Sync, Access, Bootstrap, Snapshot],
            );
            offer(true, &[Crash, Burst, Query, Offer]);
            offer(!node.is_synced, &[Event::Tick]);
            offer(
                has_all_hazards || running.engine.version() == 0,
                &[Event::Register],
            );
        }
        actions.extend((0..8).map(Action::Reseed));
        actions.extend([Action::Read, Action::Index, Action::Write, Action::Compact]);
        if self.draft.len() < 4 {
            actions.extend(
                [Change, Divide, Merge, Resize, Remove, Overlap, Invalidate].map(Action::Edit),
            );
        }
        if self.fault.is_none() {
            actions
                .extend([Fault::Failure, Fault::AmbiguousCommit, Fault::Race].map(Action::Fault));
        }
        if self.original.is_some() {
            actions.push(Action::Repair);
        } else if has_all_hazards {
            actions.extend([Action::Damage, Action::Checkpoint, Action::SkipVersions]);
        } else if self.config.has_hazards() {
            actions.push(Action::Checkpoint);
        }
        if self.backup.is_some() {
            actions.push(Action::RollBack);
        }
    }

    fn generator(&self, action: Action) -> Generator {
        let node = if let Action::Node(node, _) = action {
            node
        } else {
            0
        };
        Generator::new(self.seed, action.labels().0.bytes().chain([node]))
    }

    /// Describes the step of a task, with the arguments of its call.
    pub(super) fn describe(&self, action: Action) -> Option<String> {
        let Action::Node(node, event) = action else {
            return None;
        };
        let (task, does) = match event {
            Event::Step(task) => (task, next_step(self.task(node, task)?)),
            _ => {
                let call = self.call(event, &mut self.generator(action))?;
                (self.free_tasks(node).next()?, next_step(&Task::new(call)))
            }
        };
        Some(format!("{}'s task {task} {does}", letter(node)))
    }

    pub(super) fn step(&mut self, action: Action) -> Checked {
        self.witnessed = Witnessed::default();
        let random = &mut self.generator(action);
        match action {
            Action::Reseed(digit) => self.seed = (self.seed & 0o777) << 3 | u16::from(digit),
            Action::Edit(edit) => {
                story::event(MarkKind::Local, &CLIENT);
                self.draft.push((edit, self.seed));
            }
            Action::Node(node, event) => self.node_step(node, event, random)?,
            Action::Fault(fault) => self.arm(fault, random.below(8)),
            Action::Read => {
                story::at_once(MarkKind::Answer, &STORE, &CLIENT, &"records");
                self.read(random)?;
            }
            Action::Index => {
                story::event(MarkKind::Local, &CLIENT);
                search_index(&random.similar_keys(), random)?;
            }
            Action::Write => self.write_user_keys(random)?,
            Action::Compact => self.compact(random)?,
            Action::Checkpoint => self.checkpoint()?,
            Action::RollBack => self.roll_back()?,
            Action::SkipVersions => self.skip_versions(random)?,
            Action::Damage => self.damage(random)?,
            Action::Repair => self.repair()?,
        }
        if matches!(
            action,
            Action::Damage | Action::RollBack | Action::SkipVersions
        ) {
            self.check_plans(random)?;
        }
        Ok(())
    }

    /// Lets a fault happen after this many reads of the store.
    pub(super) fn arm(&mut self, fault: Fault, reads: usize) {
        story::event(MarkKind::Local, &STORE);
        self.fault = Some(PendingFault { fault, reads });
    }

    fn node_step(&mut self, node: u8, event: Event, random: &mut Generator) -> Checked {
        if let Some(call) = self.call(event, random) {
            if event == Event::Save {
                self.draft.clear();
            }
            return self.begin(node, call, random);
        }
        match event {
            Event::Start => self.start(node, random),
            Event::Crash => self.crash(node),
            Event::Step(task) => self.advance(node, task, random),
            Event::Tick => self.tick(node),
            Event::Burst => self.tell_as_one(node, |cluster| cluster.burst(node, random)),
            Event::Query => {
                story::event(MarkKind::Local, &letter(node));
                self.probe_guard(node)?;
                self.query(node, random)
            }
            Event::Offer => {
                story::event(MarkKind::Local, &letter(node));
                self.probe_deliveries(node)?;
                self.offer(node, random)
            }
            Event::Register => self.register(node, random),
            _ => unreachable!("the other events are calls"),
        }
    }

    /// Runs a series of calls, and reports only their joint effect, which keeps the drawing small.
    pub(super) fn tell_as_one(
        &mut self,
        node: u8,
        run: impl FnOnce(&mut Self) -> Checked,
    ) -> Checked {
        if !story::is_told() {
            return run(self);
        }
        let last_ts = self.core_ts();
        let view = |cluster: &Self, at| cluster.core.node(at).map(|it| display::view(&it.engine));
        let before = Vec::from_iter((0..self.config.nodes).map(|at| view(self, at)));
        let checked = story::untold(|| run(self));
        for (at, before) in (0..).zip(before) {
            if at == node || view(self, at) != before {
                story::event(MarkKind::Local, &letter(at));
            }
        }
        if self.core_ts() != last_ts {
            story::event(MarkKind::Write, &STORE);
            let version = self.table.version;
            story::outcome(&format_args!("and the store ends at version {version}"));
        }
        checked
    }

    /// Returns the call that an event begins as a task, if any.
    pub(super) fn call(&self, event: Event, random: &mut Generator) -> Option<Call> {
        let Snapshot {
            version, routes, ..
        } = &self.table;
        let expected = if random.one_in(10) {
            random.near(&[*version])
        } else {
            *version
        };
        Some(match event {
            Event::Save => {
                let routes = self.drafted(random);
                Call::Save { expected, routes }
            }
            Event::Split if random.one_in(4) => {
                let route = random.route(routes);
                let route_id = random.pick(&[route.id, route.id, route.parent.unwrap_or(0)]);
                Call::Split {
                    expected,
                    route_id,
                    key: random.key(&[route]),
                }
            }
            Event::Split => random.split(&self.table),
            Event::Sync => Call::Sync {
                batch: random.pick(&[-1, 0, 1, 2, 3, i64::MAX]),
            },
            Event::Access => Call::Access {
                key: random.key(routes),
            },
            Event::Bootstrap => Call::Bootstrap,
            Event::Snapshot => Call::Snapshot,
            _ => return None,
        })
    }

    /// Returns the newest table with the edits of the draft, out of order.
    pub(super) fn drafted(&self, random: &mut Generator) -> Vec<Route> {
        let mut routes = self.table.routes.clone();
        for &(edit, seed) in &self.draft {
            Generator::new(seed, [edit as u8]).edit(edit, &mut routes, self.next_id);
        }
        if self.draft.is_empty() && !random.one_in(5) {
            let edit = random.pick(&[Edit::Change, Edit::Divide]);
            random.edit(edit, &mut routes, self.next_id);
        }
        let first = random.below(routes.len() + 1);
        routes[first..].reverse();
        routes
    }

    fn start(&mut self, node: u8, random: &mut Generator) -> Checked {
        let default_route = !random.one_in(3);
        // In a user's model, only a step with the event `Split` or `Register` gives an engine a route of its own.
        let has_own_routes = !self.config.audience.is_observed;
        let threshold = random.pick(&[0, 1, 2, 2, 3]);
        self.start_engine(
            node,
            default_route,
            if has_own_routes { threshold } else { 0 },
        );
        if !default_route && has_own_routes {
            for _ in 0..random.below(4) {
                // The node's view shows these routes.
                story::untold(|| self.register(node, random))?;
            }
        }
        // The manual's example starts a watcher without a bootstrap.
        if random.one_in(4) {
            return self.check_engine(node);
        }
        story::outcome(&"and its task 0 begins to bootstrap");
        self.begin(node, Call::Bootstrap, random)
    }

    pub(super) fn start_engine(&mut self, node: u8, default_route: bool, threshold: u64) {
        story::event(MarkKind::Start, &letter(node));
        self.feed(Input::Start {
            node,
            default_route,
            threshold,
        });
        self.nodes[usize::from(node)] = PlainNode {
            engine: PlainEngine::new(self.catalog.level, default_route, threshold),
            tasks: vec![None; self.config.tasks.into()],
            is_synced: false,
        };
    }

    pub(super) fn crash(&mut self, node: u8) -> Checked {
        story::event(MarkKind::Crash, &letter(node));
        self.feed(Input::Crash { node });
        // The core must ignore the inputs of a node that is down or does not exist.
        self.feed(Input::Advance { node, task: 0 });
        self.feed(Input::Crash { node: u8::MAX });
        self.feed(Input::UpdateRoute {
            node,
            start: Bytes::new(),
            end: None,
            group: 1,
        });
        self.nodes[usize::from(node)] = PlainNode::default();
        require!(
            CALLS_MATCH,
            self.core.node(node).is_none(),
            "{} survives its crash",
            letter(node)
        );
        Ok(())
    }

    pub(super) fn register(&mut self, node: u8, random: &mut Generator) -> Checked {
        let start = random.key(&self.table.routes);
        let end = if random.one_in(8) {
            random.route(&self.table.routes).end
        } else {
            Some([&start[..], b"m"].concat().into())
        };
        let group = random.below(9) as u64;
        self.update_route(node, start, end, group)
    }

    pub(super) fn update_route(
        &mut self,
        node: u8,
        start: Bytes,
        end: Option<Bytes>,
        group: u64,
    ) -> Checked {
        if story::is_told() {
            story::event(MarkKind::Local, &letter(node));
            let range = display::range(&start, end.as_deref());
            story::outcome(&format_args!("which gives {range} to group {group}"));
        }
        let before = self.engines(node).0.clone();
        let plain = &mut self.nodes[usize::from(node)];
        plain.engine.register(start.clone(), end.clone(), group);
        plain.is_synced = false;
        self.feed(Input::UpdateRoute {
            node,
            start: start.clone(),
            end: end.clone(),
            group,
        });
        self.check_update(node, &before, &EngineRoute::registered(start, end, group))?;
        self.check_engine(node)
    }

    pub(super) fn feed(&mut self, input: Input) -> Option<Output> {
        let mut outputs = Vec::new();
        self.core.step(input, &mut outputs);
        outputs.pop()
    }

    /// Returns the engine of a running node, and its reference.
    pub(super) fn engines(&self, node: u8) -> (&Engine, &PlainEngine) {
        (
            &self.core.node(node).expect("the node runs").engine,
            &self.nodes[usize::from(node)].engine,
        )
    }

    pub(super) fn task(&self, node: u8, task: u8) -> Option<&Task> {
        self.core.node(node)?.tasks.get(&task)
    }

    pub(super) fn free_tasks(&self, node: u8) -> impl Iterator<Item = u8> {
        (0..self.config.tasks).filter(move |task| self.task(node, *task).is_none())
    }

    pub(super) fn has_converged(&self) -> Result<(), String> {
        let durable = self.table.version;
        let lags = |node: &u8| {
            self.core
                .node(*node)
                .is_none_or(|node| node.engine.version() != durable)
        };
        match (0..self.config.nodes).find(lags) {
            Some(node) if !self.config.has_hazards() => {
                let found = match self.core.node(node) {
                    Some(running) => format!("stays at version {}", running.engine.version()),
                    None => "stays down".to_owned(),
                };
                Err(format!(
                    "{} should reach the store's version {durable}, but {found}",
                    letter(node)
                ))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn displayed(&self) -> Value {
        let PlainCatalog {
            store,
            level,
            is_strict,
        } = &self.catalog;
        let hazards = match self.config.hazards {
            Hazards::Restores => "restores".into(),
            _ => self.config.has_hazards().into(),
        };
        let mut state = readable::parts([
            ("level", (*level).into()),
            ("strict", (*is_strict).into()),
            ("hazards", hazards),
            ("drafted edits", self.draft.len().into()),
            ("last call", self.last_call.as_ref().map(call_text).into()),
            ("timestamp", store.last_ts.into()),
            (
                "backup at",
                self.backup.as_ref().map(|backup| backup.last_ts).into(),
            ),
            ("fault pending", self.fault.is_some().into()),
            ("retained from", store.retained_ts.into()),
            (
                "changed record",
                self.original
                    .as_ref()
                    .map(|record| display::key(&record.key))
                    .into(),
            ),
            ("version", self.table.version.into()),
            (
                "routes",
                self.table.routes.iter().map(display::route).collect(),
            ),
        ]);
        for (at, node) in (0..).zip(&self.nodes) {
            let view = self
                .core
                .node(at)
                .map_or("stopped".to_owned(), |node| display::view(&node.engine));
            state[letter(at).to_string()] = view.into();
            for (task, stage) in node.tasks.iter().enumerate() {
                if let Some(stage) = stage {
                    state[format!("{}'s task {task}", letter(at))] = stage.text().into();
                }
            }
        }
        state
    }
}
