//! `catalog/sequences` and `catalog/large_tables`: every sequence of calls from the menus of a scene, on the
//! cluster and the reference of the walks.
//!
//! A state is its path, because the caches of the store and the engines are part of what is checked, and equal values
//! can have different ones. Each step replays the path on a copy of the scene, and then audits that copy.

mod op;
mod run;
mod scenes;
mod watcher;

use std::hash::{BuildHasher as _, Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;

use concord_systems::catalog::{Admission, Level, Settings};
use foldhash::quality::FixedState;
use serde_json::Value;

use super::cluster::{Cluster, Config};
use super::generator::Generator;
use super::properties::{
    self, Checked, ENGINE_FOLLOWS, ENGINE_MIRRORS, HISTORY_MATCHES, SEED_HAS_ROUTES,
    SPLIT_DIVIDES_LOAD, UPDATE_IS_LOCAL,
};
use super::view;
use crate::checker::{Checkable, Mark, MarkKind};
use crate::cluster::letter;
use crate::comparisons::Recorded;
use crate::readable;
use crate::registry::Precompiled;
use crate::view::{Catalog, Events, Reader};
use crate::world::sequences::{self, Sequenced};
use crate::world::{Condition, Requirement, Violation, Witnessed, World};
use op::Op;
use run::Run;
use scenes::{FIRST_LARGE, SCENES, Scene};

/// Returns the model of small tables, and that of the code that only large tables or long histories reach.
pub fn models() -> [Precompiled<impl Checkable>; 2] {
    let model = |name, scenes| {
        let start = Sequence {
            scenes,
            path: Vec::new(),
            base: None,
        };
        sequences::model(name, start)
    };
    [
        model("catalog/sequences", 0..FIRST_LARGE),
        model("catalog/large_tables", FIRST_LARGE..SCENES.len() as u8),
    ]
}

#[derive(Clone)]
struct Sequence {
    /// The indices of the scenes that the first step can set up.
    scenes: Range<u8>,
    path: Vec<Op>,
    /// The cluster after the first step.
    base: Option<Arc<Cluster>>,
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
            (Op::SetUp { scene, .. }, calls) => Some((*SCENES.get(usize::from(*scene))?, calls)),
            _ => None,
        }
    }

    /// Replays the path up to its first violation.
    fn replay(&self) -> Option<(Run, Checked)> {
        let (scene, calls) = self.scene()?;
        let mut run = Run::new(Cluster::clone(self.base.as_ref()?));
        let checked = run.take_all(scene.warm_up.iter().chain(calls));
        Some((run, checked))
    }

    /// Returns the cluster at the end of the path, even if it differs from its reference.
    fn cluster(&self) -> Option<Cluster> {
        let (run, _) = Recorded::run(true, || self.replay()).result?;
        Some(run.cluster)
    }
}

fn set_up(scene: &Scene, level: Level) -> Result<Cluster, Violation> {
    let mut run = Run::new(Cluster::new(Config {
        settings: Settings::strict(level),
        admission: Admission::Strict,
        nodes: 2,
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
            "empty_node_waits",
            "A node without routes bootstrapped first, and left the catalog unwritten.",
        ),
    ];
    const RESTRICTIONS: &'static [&'static str] = &[
        "the store is in memory, and each of its calls is atomic",
        "two nodes start in one of several scripted scenes, each with its own menus of up to four calls",
        "the queries after each call use generated keys and timestamps",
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
        self.path.push(op);
        if let (Op::SetUp { has_log, .. }, Some((scene, _))) = (op, self.scene()) {
            let level = if has_log { Level::Two } else { Level::One };
            self.base = Some(Arc::new(set_up(scene, level)?));
        }
        let (mut run, checked) = self.replay().expect("a path begins with its set-up");
        checked?;
        let seed = FixedState::default().hash_one(&self.path);
        run.audit(&mut Generator::new(0, seed.to_le_bytes()))?;
        *witnessed = run.cluster.witnessed;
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

    fn mark(op: &Op) -> Option<Mark> {
        Some(match op.node() {
            Some(node) => Mark::new(MarkKind::Local, letter(node).to_string()),
            None => Mark::new(MarkKind::Write, "store".to_owned()),
        })
    }

    fn read(&self, nodes: &mut Reader<'_, Catalog>) {
        if let Some(cluster) = self.cluster() {
            view::read(&cluster, nodes);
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
            (SEED_HAS_ROUTES, "empty_node_waits"),
        ];
        let own = witnesses.iter().find(|(it, _)| it.name == invariant.name);
        own.map_or("edit_committed", |(_, witness)| witness)
    }

    fn calls(&self, extra_calls: usize, actions: &mut Vec<Op>) {
        let Some((Scene { menus, .. }, calls)) = self.scene() else {
            for scene in self.scenes.clone() {
                for level in SCENES[usize::from(scene)].levels {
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
