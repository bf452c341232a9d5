//! `catalog/walks`: nodes make generated calls on one store, and a sequential reference checks each step.

mod action;
mod cluster;
mod environment;
mod faulty_store;
mod generator;
mod guarantees;
mod plans;
mod probes;
mod properties;
mod queries;
mod reference;
#[cfg(feature = "all")]
pub mod sequences;
mod summary;
mod tasks;
mod view;

use std::hash::{Hash, Hasher};
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use action::{Action, Event};
use cluster::{Cluster, Config, Hazards};
use concord_catalog::{Admission, Level, Settings};
use concord_checker::registry::Variant;
use concord_model_harness::comparisons::Recorded;
use concord_model_harness::story;
use concord_model_harness::view::{Events, Observable, Reader};
use concord_model_harness::world::walks::{self, PathHash, Sample, Walked};
use concord_model_harness::world::{Condition, Requirement, Setup, Size, Witnessed, World};
use properties::{CALLS_MATCH, Checked, WATCHER_CONVERGES};
use serde_json::Value;

use crate::reading::Catalog;

/// Returns the sampled model of the catalog.
pub fn model() -> Sample<impl Observable<Reading = Catalog>> {
    walks::model::<Execution>()
}

/// Returns the sampled model to which users add properties.
#[inline]
pub fn observed_walks() -> Sample<impl Observable<Reading = Catalog>> {
    walks::observed::<Execution>()
}

/// A state, given by the actions that lead to it.
///
/// A cloned store forgets which engines follow it, so splits would never use its summary. The cluster is therefore not
/// cloned: it moves on with each step, and an earlier state rebuilds it from its actions.
#[derive(Clone)]
struct Execution {
    config: Config,
    ignores_comparisons: bool,
    actions: Vec<Action>,
    path: PathHash,
    cached: Arc<Mutex<Cache>>,
}

#[derive(Default)]
struct Cache {
    cluster: Option<Box<Cluster>>,
    /// The latest step from this state. The checker repeats some steps, and each would rebuild the cluster.
    taken: Option<Transition>,
}

struct Transition {
    action: Action,
    checked: Recorded<Checked>,
    witnessed: Witnessed,
    target: Weak<Mutex<Cache>>,
}

impl Execution {
    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cached
            .lock()
            .expect("the core never runs under the lock")
    }

    fn take_cluster(&self) -> Box<Cluster> {
        if let Some(cluster) = self.cache().cluster.take() {
            return cluster;
        }
        let mut cluster = Box::new(Cluster::new(self.config));
        for action in &self.actions {
            // Only the last action can be a violation, which its first run has reported.
            let step = || story::untold(|| cluster.step(*action));
            Recorded::run(self.ignores_comparisons, step);
        }
        cluster
    }

    fn inspect<T>(&self, read: impl FnOnce(&Cluster) -> T) -> T {
        let cluster = self.take_cluster();
        let result = read(&cluster);
        self.cache().cluster = Some(cluster);
        result
    }

    /// Returns the result of an action, and the cache of the next state.
    fn successor(&self, action: Action, witnessed: &mut Witnessed) -> (Checked, Arc<Mutex<Cache>>) {
        // A cached step would report no events.
        if !story::is_told()
            && let Some(taken) = &self.cache().taken
            && taken.action == action
            && let Some(target) = taken.target.upgrade()
        {
            witnessed.clone_from(&taken.witnessed);
            return (taken.checked.clone().repeat(), target);
        }
        let mut cluster = self.take_cluster();
        let checked = Recorded::run(self.ignores_comparisons, || cluster.step(action));
        witnessed.clone_from(&cluster.witnessed);
        let target = Arc::new(Mutex::new(Cache {
            cluster: Some(cluster),
            taken: None,
        }));
        self.cache().taken = Some(Transition {
            action,
            checked: checked.clone(),
            witnessed: witnessed.clone(),
            target: Arc::downgrade(&target),
        });
        (checked.repeat(), target)
    }
}

impl PartialEq for Execution {
    fn eq(&self, other: &Self) -> bool {
        self.path == other.path
    }
}

impl Eq for Execution {}

impl Hash for Execution {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.path.hash(hasher);
    }
}

impl World for Execution {
    type Action = Action;
    type Reading = Catalog;

    const INVARIANTS: &'static [Requirement] = properties::INVARIANTS;
    const GOALS: &'static [(Requirement, Condition<Self>)] = &[(WATCHER_CONVERGES, |execution| {
        execution.inspect(Cluster::has_converged)
    })];
    const WITNESSES: &'static [(&'static str, &'static str)] = properties::WITNESSES;
    const RESTRICTIONS: &'static [&'static str] = &[
        "the store is in memory, and each of its calls is atomic",
        "the log of changes gets long enough to drop old entries only if a foreign writer skips versions",
    ];

    fn kind(action: &Action) -> &'static str {
        action.labels().0
    }

    fn is_choice(action: &Action) -> bool {
        matches!(action, Action::Reseed(_))
    }

    fn fair_group(action: &Action) -> Option<u32> {
        match *action {
            Action::Node(node, Event::Step(task)) => Some(u32::from(node) << 8 | u32::from(task)),
            Action::Node(node, Event::Start | Event::Tick) => Some(node.into()),
            _ => None,
        }
    }

    fn step(&mut self, action: Action, witnessed: &mut Witnessed) -> Checked {
        let (checked, cached) = self.successor(action, witnessed);
        self.actions.push(action);
        self.path.push(action);
        self.cached = cached;
        checked
    }

    fn displayed(&self) -> Value {
        self.inspect(Cluster::displayed)
    }

    fn describe(&self, action: &Action) -> Option<String> {
        self.inspect(|cluster| cluster.describe(*action))
    }

    fn read(&self, nodes: &mut Reader<'_, Catalog>) {
        self.inspect(|cluster| view::read(cluster, nodes));
    }

    fn events(&self, action: &Action, events: &mut Events) {
        view::events(*action, events);
    }
}

impl Walked for Execution {
    const NAME: &'static str = "catalog/walks";
    const WALKS: u64 = 160;
    const OBSERVED_WALKS: u64 = 500;
    const DEPTH: usize = 400;
    const SIZES: &'static [Size] = &[
        Size {
            name: "nodes",
            default: 5,
            range: 2..=8,
        },
        Size {
            name: "tasks",
            default: 3,
            range: 1..=8,
        },
    ];
    const KINDS: &'static [(&'static str, u32)] = action::KINDS;
    const VARIANTS: &'static [Variant] = &[Variant::mutant(
        "overlap_saved",
        &[CALLS_MATCH.name],
        "A save accepts overlapping routes and retired ids.",
    )];
    const ORDINARY: Option<&'static str> =
        Some("a foreign writer changes a version or an id by at most a few");

    fn initial(setup: &Setup) -> Vec<Self> {
        let environments = [
            (Admission::Strict, Hazards::None),
            (Admission::Strict, Hazards::All),
            (Admission::Permissive, Hazards::All),
            (Admission::Strict, Hazards::Restores),
        ];
        let audience = setup.audience();
        let mut all = Vec::new();
        for nodes in 2..=setup.size("nodes") {
            for (admission, hazards) in environments {
                if audience.is_observed && admission == Admission::Permissive {
                    continue;
                }
                for level in [Level::One, Level::Two] {
                    let settings = match setup.variant {
                        None => Settings::correct(level, admission),
                        Some("overlap_saved") => Settings::correct(level, Admission::Permissive),
                        Some(other) => unreachable!("`{other}` is not declared"),
                    };
                    let config = Config {
                        settings,
                        nodes,
                        tasks: setup.size("tasks"),
                        hazards,
                        admission,
                        audience,
                    };
                    all.push(Execution {
                        config,
                        ignores_comparisons: setup.comparisons.are_ignored,
                        actions: Vec::new(),
                        path: PathHash::new(config),
                        cached: Arc::default(),
                    });
                }
            }
        }
        all
    }

    fn actions(&self, actions: &mut Vec<Action>) {
        self.inspect(|cluster| cluster.actions(actions));
        if self.config.audience.is_observed {
            // A burst has calls of several nodes, and the others only probe the core for the built-in invariants.
            actions.retain(|action| {
                !matches!(
                    action,
                    Action::Node(_, Event::Burst | Event::Query | Event::Offer)
                        | Action::Read
                        | Action::Index
                )
            });
        }
    }
}
