//! The lists of stages that the entry points run. Each is a policy: what must finish for a pass, and how the time is shared.

use std::time::Duration;

use concord_search::model::Description;
use concord_search::proof::Method;
use concord_search::time::share;

use super::Change;
use crate::engine::simulation::campaign::scope;

/// The time of a check whose workload the user has not bounded.
pub(crate) const DEFAULT_TIME: Duration = Duration::from_secs(10);
/// The share of the time that searches may take. Walks get the rest.
const SEARCH_SHARE: f64 = 0.5;
/// The share of the time after which a probe leaves the rest to the walks.
const PROBE_END: f64 = 0.65;
/// The share of the time that walks get even if a required search does not finish.
const MIN_WALK_SHARE: f64 = 0.1;

/// One step of a [`Plan`](super::Plan).
pub(crate) struct Stage {
    pub(super) task: Task,
    /// The time at which the stage ends. The user's timeout ends it in any case. A plan that counts work ends the
    /// stage by that instead.
    pub(super) end: Option<Duration>,
}

#[derive(Clone, Copy)]
pub(super) enum Task {
    /// [Decides](super::decision) the properties, with one bound changed or with the model's own. A pass needs it to finish.
    Decide(Option<Change>),
    /// Decides the properties with each larger value of the open bound that is expected to finish in time. Unless
    /// `is_thorough`, it ends at a value that adds no state.
    Enlarge { bound: OpenBound, is_thorough: bool },
    /// Searches with the further steps of the model's [probe](super::probing).
    Probe,
    /// Takes random walks through the model's states.
    WalkStates,
    /// Takes random walks on live replicas, for at least this time.
    WalkLive { min_time: Duration },
    /// Repeats a required search that the end of its stage has cut off.
    Resume,
    /// Tests that the code behind the searched models is deterministic.
    Audit,
}

/// The bound on the workload of a CRDT or of nodes, if the user has not set it.
#[derive(Clone, Copy)]
pub(crate) struct OpenBound {
    pub(crate) name: &'static str,
    /// The value with which a search must finish for a pass.
    pub(crate) required: u64,
    pub(crate) max: u64,
}

impl OpenBound {
    pub(crate) fn of(model: &Description<'_>) -> Option<Self> {
        let simulator = model.schema().simulator.as_deref()?;
        let scope = scope(model, simulator);
        let (name, max) = simulator.open_bound(&scope)?;
        let required = scope.bound(name)?;
        Some(OpenBound {
            name,
            required,
            max,
        })
    }
}

impl Task {
    fn until(self, end: impl Into<Option<Duration>>) -> Stage {
        let end = end.into();
        Stage { task: self, end }
    }
}

/// Returns the stage that decides the properties under the model's own bounds.
pub(crate) fn decision() -> Vec<Stage> {
    vec![Task::Decide(None).until(None)]
}

/// Returns the stages of a `Check`, which starts and passes at the default bound. With a `budget`, a model with an open bound
/// also gets larger searches and walks.
pub(crate) fn check(
    model: &Description<'_>,
    budget: Option<Duration>,
    timeout: Option<Duration>,
) -> Vec<Stage> {
    let only_proves = model.options.method == Method::Pairs && model.schema().prover.is_some();
    // The method `pairs` gives the prover all the time, so there is no budget to share.
    let open = budget.filter(|_| !only_proves);
    let Some((budget, bound)) = open.and_then(|budget| Some((budget, OpenBound::of(model)?)))
    else {
        return vec![
            Task::Decide(None).until(None),
            Task::Probe.until(None),
            Task::Audit.until(None),
        ];
    };
    // Without a timeout, the required search yields to the walks, and `Resume` repeats it afterwards. With one, there
    // is no time to repeat it, so it may take all but the minimum share of the walks.
    let required_end = timeout.map_or(share(budget, SEARCH_SHARE), |timeout| {
        timeout.saturating_sub(share(budget.min(timeout), MIN_WALK_SHARE))
    });
    let mut stages = vec![Task::Decide(None).until(required_end)];
    stages.extend(beyond(bound, false, budget));
    stages.extend(timeout.is_none().then(|| Task::Resume.until(None)));
    stages.push(Task::Audit.until(None));
    stages
}

/// Returns the stages of a `Convergence`, which starts at one operation so that a counterexample has as few as possible.
/// Without a `budget`, the required value of the bound is also the last.
pub(crate) fn convergence(bound: OpenBound, budget: Option<Duration>) -> Vec<Stage> {
    let decide = |value| Task::Decide(Some((bound.name, value))).until(budget);
    let mut stages: Vec<_> = (bound.required.min(1)..=bound.required)
        .map(decide)
        .collect();
    match budget {
        Some(budget) => stages.extend(beyond(bound, true, budget)),
        None => {
            stages.push(Task::Probe.until(None));
            stages.extend(live_walks());
        }
    }
    stages
}

/// Returns the stages of a simulation. Walks through the states check the safety properties that live replicas cannot.
pub(crate) fn simulation(model: &Description<'_>, timeout: Option<Duration>) -> Vec<Stage> {
    if model.schema().simulator.is_none() {
        return vec![Task::WalkStates.until(None)];
    }
    // The walks through the states come first, and must leave time for those on live replicas.
    let half = timeout.map(|timeout| timeout / 2);
    let states = needs_state_walks(model).then(|| Task::WalkStates.until(half));
    states.into_iter().chain(live_walks()).collect()
}

/// Returns whether the model has no live replicas, or a safety property that they cannot evaluate.
pub(crate) fn needs_state_walks(model: &Description<'_>) -> bool {
    let Some(simulator) = &model.schema().simulator else {
        return true;
    };
    let mut properties = model.schema().properties.iter();
    properties.any(|it| !it.kind.is_liveness() && !simulator.checks(it.doc.name))
}

/// Returns the stages that follow the required search. They can find a violation or extend a pass to a larger bound,
/// but a pass does not need them to finish.
fn beyond(bound: OpenBound, is_thorough: bool, budget: Duration) -> [Stage; 3] {
    let min_time = share(budget, MIN_WALK_SHARE);
    [
        Task::Enlarge { bound, is_thorough }.until(share(budget, SEARCH_SHARE)),
        Task::Probe.until(share(budget, PROBE_END)),
        Task::WalkLive { min_time }.until(budget),
    ]
}

fn live_walks() -> [Stage; 1] {
    let min_time = Duration::ZERO;
    [Task::WalkLive { min_time }.until(None)]
}
