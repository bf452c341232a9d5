//! `catalog/sequences` and `catalog/large_tables`: every sequence of calls from the menus of a scene, on the
//! cluster and the reference of the walks.
//!
//! A state is its path, because the caches of the store and the engines are part of what is checked, and equal values
//! can have different ones. Each step replays the path on a copy of the scene, and then audits that copy.

mod decoding;
mod op;
mod run;
mod scenes;
mod watcher;

use std::hash::{Hash, Hasher};
use std::sync::{Arc, Mutex, MutexGuard};

use concord_catalog::{Level, Settings};
use concord_checker::cluster::letter;
use concord_checker::registry::Precompiled;
use concord_model_harness::comparisons::Recorded;
use concord_model_harness::story;
use concord_model_harness::view::{Events, Reader};
use concord_model_harness::world::sequences::{self, Sequenced};
use concord_model_harness::world::{Audience, Condition, Requirement, Violation, Witnessed, World};
use concord_search::model::{Checkable, MarkKind};
use concord_search::readable;
use op::{Op, Request};
use run::Run;
use scenes::{Audit, SCENES, Scene};
use serde_json::Value;

use super::cluster::{Cluster, Config};
use super::generator::Generator;
use super::properties::{
    self, COMMITS_ARE_GUARDED, Checked, DELTAS_ACCEPTED, ENGINE_FOLLOWS, ENGINE_MIRRORS,
    HISTORY_MATCHES, LOAD_ACCOUNTING, NO_DOUBLE_SPLIT, SEED_HAS_ROUTES, SPLIT_DIVIDES_LOAD,
    SPLIT_PRESERVES_COVERAGE, UPDATE_IS_LOCAL, VERSION_MONOTONE,
};
use super::view;
use crate::reading::{Catalog, record};
use crate::steps::{STORE, call_text};

const NODES: u8 = 2;

/// Returns the model of small tables, and that of the code that only large tables or long histories reach.
pub fn models() -> [Precompiled<impl Checkable>; 2] {
    let model = |name, is_large| {
        let start = Sequence {
            is_large,
            path: Vec::new(),
            base: None,
            passed: Arc::default(),
        };
        sequences::model(name, start)
    };
    [
        model("catalog/sequences", false),
        model("catalog/large_tables", true),
    ]
}

#[derive(Clone)]
struct Sequence {
    /// Whether the first step sets up the large scenes, or the others.
    is_large: bool,
    path: Vec<Op>,
    /// The cluster after the first step.
    base: Option<Arc<Cluster>>,
    /// The steps from this state that have passed every check. The checker repeats its early steps many times, and
    /// those include the long set-ups.
    passed: Arc<Mutex<Vec<(Op, Outcome)>>>,
}

/// The result of a step without a violation.
#[derive(Clone)]
struct Outcome {
    base: Arc<Cluster>,
    witnessed: Witnessed,
}

impl PartialEq for Sequence {
    fn eq(&self, other: &Self) -> bool {
        self.path == other.path
    }
}

impl Eq for Sequence {}

impl Hash for Sequence {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.path.hash(hasher);
    }
}

impl Sequence {
    /// Returns the scene, and the calls since its set-up.
    fn scene(&self) -> Option<(&'static Scene, &[Op])> {
        match self.path.split_first()? {
            (Op::SetUp { scene, .. }, calls) => Some((SCENES.get(usize::from(*scene))?, calls)),
            _ => None,
        }
    }

    /// Returns the cluster of the scene, which only the first step has to set up.
    fn base(&self, scene: &Scene) -> Result<Arc<Cluster>, Violation> {
        match (&self.base, self.path[0]) {
            (Some(base), _) => Ok(Arc::clone(base)),
            (None, Op::SetUp { has_log: true, .. }) => set_up(scene, Level::Two).map(Arc::new),
            (None, _) => set_up(scene, Level::One).map(Arc::new),
        }
    }

    /// Replays the path, and audits the result.
    fn check(&self) -> Result<Outcome, Violation> {
        let (scene, calls) = self.scene().expect("a path begins with its set-up");
        let base = self.base(scene)?;
        let mut run = Run::new(Cluster::clone(&base));
        run.take_all(scene.warm_up.iter().chain(calls))?;
        // Unlike its `Hash`, the JSON of the path is equal on all platforms and in all releases, so a saved path replays.
        let seed = serde_json::to_vec(&self.path).expect("a call has no map");
        let random = &mut Generator::new(0, seed);
        match scene.audit {
            Audit::Cluster => run.audit(random)?,
            Audit::Engine => run.audit_engine(random)?,
        }
        let witnessed = run.cluster.witnessed;
        Ok(Outcome { base, witnessed })
    }

    fn passed(&self) -> MutexGuard<'_, Vec<(Op, Outcome)>> {
        self.passed
            .lock()
            .expect("the core never runs under the lock")
    }

    /// Returns the run at the end of the path, even if it differs from its reference.
    fn run(&self) -> Option<Run> {
        let (scene, calls) = self.scene()?;
        let replay = || {
            let base = self.base(scene).ok()?;
            let mut run = Run::new(Cluster::clone(&base));
            // A violation leaves the cluster that a counterexample should show.
            _ = run.take_all(scene.warm_up.iter().chain(calls));
            Some(run)
        };
        Recorded::run(true, replay).result
    }

    fn cluster(&self) -> Option<Cluster> {
        Some(self.run()?.cluster)
    }

    /// Reports the events of a step alone, because its check also replays the path and audits the result.
    fn tell(&self, op: Op) {
        if let Some(mut run) = story::untold(|| self.run()) {
            Recorded::run(true, || run.take(op));
            return;
        }
        for node in 0..NODES {
            story::event(MarkKind::Start, &letter(node));
        }
        let set_up = Sequence {
            path: vec![op],
            ..self.clone()
        };
        if story::untold(|| set_up.cluster()).is_some_and(|cluster| cluster.core_ts() > 0) {
            story::event(MarkKind::Write, &STORE);
        }
    }
}

fn set_up(scene: &Scene, level: Level) -> Result<Cluster, Violation> {
    let mut run = Run::new(Cluster::new(Config {
        audience: Audience::default(),
        settings: Settings::correct(level, scene.admission),
        admission: scene.admission,
        nodes: NODES,
        tasks: 8,
        hazards: scene.hazards,
    }));
    run.take_all(scene.set_up.iter().copied().flatten())?;
    Ok(run.cluster)
}

impl World for Sequence {
    type Action = Op;
    type Reading = Catalog;

    const INVARIANTS: &'static [Requirement] = properties::INVARIANTS;
    const GOALS: &'static [(Requirement, Condition<Self>)] = &[];
    const WITNESSES: &'static [(&'static str, &'static str)] = &[
        ("edit_committed", "A save or split has replaced a table."),
        ("engine_caught_up", "A sync gave an engine a newer table."),
        (
            "older_version_remembered",
            "An engine's history holds the table of an earlier version.",
        ),
        (
            "restored_behind_engine",
            "An engine followed a restored store to a lower version.",
        ),
        (
            "route_registered",
            "A route was registered with one engine.",
        ),
        ("hot_route_split", "An access split a route."),
        (
            "access_overtaken",
            "The second phase of an access found its route no longer hot.",
        ),
        (
            "late_install_refused",
            "An engine got a snapshot that it had passed since the validation.",
        ),
        (
            "delta_replaced_local_route",
            "An engine with a route of its own got the next delta.",
        ),
        (
            "refused_after_move",
            "A key of a commit moved to another group after the observed version.",
        ),
        (
            "empty_node_waits",
            "A node without routes bootstrapped first, and left the catalog unwritten.",
        ),
    ];
    const RESTRICTIONS: &'static [&'static str] = &[
        "the store is in memory, and each of its calls is atomic",
        "two nodes start in one of several prepared situations, and then make up to seven calls from lists chosen for it",
        "the queries that check the result of each call use only a sample of the keys and timestamps",
        "the decoders get only a fixed sample of damaged records",
    ];

    fn kind(op: &Op) -> &'static str {
        match op {
            Op::SetUp { .. } => "set_up",
            _ => "call",
        }
    }

    fn fair_group(_: &Op) -> Option<u32> {
        None
    }

    fn step(&mut self, op: Op, witnessed: &mut Witnessed) -> Checked {
        if story::is_told() {
            self.tell(op);
            return story::untold(|| self.step(op, witnessed));
        }
        self.path.push(op);
        let known = self
            .passed()
            .iter()
            .find(|(taken, _)| *taken == op)
            .cloned();
        let outcome = match known {
            Some((_, outcome)) => outcome,
            // A step that passes with its comparisons also passes without them, so all checks can share it.
            None => match Recorded::run(false, || self.check()).result {
                Ok(outcome) => {
                    self.passed().push((op, outcome.clone()));
                    outcome
                }
                Err(_) => self.check()?,
            },
        };
        self.base = Some(outcome.base);
        self.passed = Arc::default();
        *witnessed = outcome.witnessed;
        Ok(())
    }

    fn displayed(&self) -> Value {
        let empty = || readable::parts([("version", 0.into())]);
        let mut state = self
            .cluster()
            .map_or_else(empty, |cluster| cluster.displayed());
        state["steps"] = self.path.iter().map(Op::to_string).collect();
        state
    }

    fn describe(&self, op: &Op) -> Option<String> {
        let Op::Run(node, request @ (Request::AnySplit(_) | Request::Generated(..))) = *op else {
            return None;
        };
        let call = call_text(&request.call(&self.cluster()?));
        Some(format!("{} tries to {call}", letter(node)))
    }

    fn read(&self, nodes: &mut Reader<'_, Catalog>) {
        match self.cluster() {
            Some(cluster) => view::read(&cluster, nodes),
            None => (0..NODES).for_each(|node| record(nodes, node, None)),
        }
    }

    /// Users' invariants do not run on these models.
    fn events(&self, _: &Op, _: &mut Events) {}
}

impl Sequenced for Sequence {
    const KINDS: &'static [&'static str] = &["set_up", "call"];

    fn witness(invariant: &Requirement) -> &'static str {
        let witnesses = [
            (HISTORY_MATCHES, "older_version_remembered"),
            (ENGINE_MIRRORS, "engine_caught_up"),
            (ENGINE_FOLLOWS, "restored_behind_engine"),
            (UPDATE_IS_LOCAL, "route_registered"),
            (SPLIT_DIVIDES_LOAD, "hot_route_split"),
            (LOAD_ACCOUNTING, "hot_route_split"),
            (SPLIT_PRESERVES_COVERAGE, "hot_route_split"),
            (NO_DOUBLE_SPLIT, "access_overtaken"),
            (VERSION_MONOTONE, "late_install_refused"),
            (DELTAS_ACCEPTED, "delta_replaced_local_route"),
            (COMMITS_ARE_GUARDED, "refused_after_move"),
            (SEED_HAS_ROUTES, "empty_node_waits"),
        ];
        let own = witnesses.iter().find(|(it, _)| it.name == invariant.name);
        own.map_or("edit_committed", |(_, witness)| witness)
    }

    fn calls(&self, extra_calls: usize, actions: &mut Vec<Op>) {
        let Some((Scene { menus, .. }, calls)) = self.scene() else {
            for (scene, it) in (0..).zip(SCENES) {
                for level in it.levels.iter().filter(|_| it.is_large == self.is_large) {
                    let has_log = *level == Level::Two;
                    actions.push(Op::SetUp { scene, has_log });
                }
            }
            return;
        };
        // Extra calls come from the last menu.
        if calls.len() < menus.len() + extra_calls {
            actions.extend(menus[calls.len().min(menus.len() - 1)]());
        }
    }
}
