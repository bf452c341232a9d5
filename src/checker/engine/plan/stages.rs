//! The lists of stages that the entry points run. Each is a policy: what must finish for a pass, and how a timeout is shared.

use std::time::Duration;

use concord_search::model::Description;
use concord_search::time::share;

use super::Change;
use crate::engine::simulation::campaign::scope;

/// The share of the spare time that searches may take. Walks get the rest.
const SEARCH_SHARE: f64 = 0.5;
/// The share of the spare time after which a probe leaves the rest to the walks.
const PROBE_END: f64 = 0.65;
/// The share of the time that walks get even if a required search does not finish.
const MIN_WALK_SHARE: f64 = 0.1;

/// One step of a [`Plan`](super::Plan).
pub(crate) struct Stage {
    pub(super) task: Task,
    /// The time at which the stage ends. The user's timeout ends it in any case.
    pub(super) end: Option<Duration>,
    pub(super) pace: Pace,
}

/// The measure of how much a stage does.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    /// It runs until it has finished.
    Whole,
    /// It does its part of the default extent, which is the same on every machine.
    Work,
    /// It goes beyond the default extent if time is left, so its end cuts nothing that a pass needs.
    Spare,
}

#[derive(Clone, Copy)]
pub(super) enum Task {
    /// [Decides](super::decision) the properties, with one bound changed or with the model's own. A pass needs it to finish.
    Decide(Option<Change>),
    /// Decides the properties under the model's own bounds, if that fits the default extent.
    Attempt,
    /// Decides the properties with each larger value of the open bound that is expected to finish in time. Unless
    /// `is_thorough`, it ends at a value that adds no state.
    Enlarge { bound: OpenBound, is_thorough: bool },
    /// Decides the properties with ever more [preemptions](super::narrowing), if the full search has not fit.
    Narrow,
    /// Searches with the further steps of the model's [probe](super::probing).
    Probe,
    /// Takes random walks through the model's states.
    WalkStates,
    /// Takes random walks on live replicas, for at least this time.
    WalkLive { min_time: Duration },
    /// Takes walks in place of the searches that have [not finished](super::unfinished), unless other stages take them.
    SampleUnfinished,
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
    /// Returns the model's open bound, unless it is among the `fixed` ones.
    pub(crate) fn of(model: &Description<'_>, fixed: &[String]) -> Option<Self> {
        let simulator = model.schema().simulator.as_deref()?;
        let mut scope = scope(model, simulator);
        scope.fixed = fixed.to_vec();
        let (name, max) = simulator.open_bound(&scope)?;
        let required = scope.bound(name)?;
        Some(OpenBound {
            name,
            required,
            max,
        })
    }

    /// Returns the next value of the bound after that of an optional search, if it has one.
    pub(super) fn after(self, value: u64) -> Option<Change> {
        let next = self.required.max(value) + 1;
        (next <= self.max).then_some((self.name, next))
    }
}

impl Task {
    fn until(self, end: impl Into<Option<Duration>>) -> Stage {
        Stage {
            task: self,
            end: end.into(),
            pace: Pace::Whole,
        }
    }
}

impl Stage {
    fn at(self, pace: Pace) -> Self {
        Stage { pace, ..self }
    }
}

/// The times of a check whose workload the user has not bounded.
#[derive(Clone, Copy, Default)]
pub(crate) struct Budget {
    /// The time until which the check goes beyond its default extent.
    pub(crate) spare: Option<Duration>,
    pub(crate) timeout: Option<Duration>,
}

impl Budget {
    fn min_walk_time(self) -> Duration {
        let time = self.spare.into_iter().chain(self.timeout).min();
        share(time.unwrap_or_default(), MIN_WALK_SHARE)
    }

    /// Returns the time after which the searches must leave the rest of the timeout to the walks.
    fn last_search(self) -> Option<Duration> {
        Some(self.timeout?.saturating_sub(self.min_walk_time()))
    }
}

/// Returns the stage that decides the properties under the model's own bounds.
pub(crate) fn decision() -> Vec<Stage> {
    vec![Task::Decide(None).until(None)]
}

/// Returns the stages of a `Check`, which starts and passes at the default bound. A model with an `open` bound also gets
/// larger searches and walks, and any other gets walks if it `has_walks`. With `narrowing`, the first search is limited.
pub(crate) fn check(
    open: Option<(Budget, OpenBound)>,
    narrowing: Option<Budget>,
    has_walks: bool,
) -> Vec<Stage> {
    let mut stages = match open {
        Some((budget, bound)) => open_check(bound, budget),
        None => vec![Task::Decide(None).until(None), Task::Probe.until(None)],
    };
    if let Some(budget) = narrowing {
        stages[0].task = Task::Attempt;
        stages.insert(1, Task::Narrow.until(None));
        // If no bound fits either, walks precede the full search, which may never end.
        let last = stages.iter().position(|it| matches!(it.task, Task::Resume));
        stages.truncate(last.unwrap_or(stages.len()));
        stages.push(Task::SampleUnfinished.until(None));
        stages.extend(
            budget
                .spare
                .map(|time| Task::Narrow.until(time).at(Pace::Spare)),
        );
        stages.push(Task::Resume.until(None));
    }
    if has_walks {
        stages.extend(live_walks());
    }
    stages.push(Task::SampleUnfinished.until(None));
    stages.push(Task::Audit.until(None));
    stages
}

fn open_check(bound: OpenBound, budget: Budget) -> Vec<Stage> {
    // Without a timeout, the required search yields to the walks, and `Resume` repeats it afterwards. With one, there
    // is no time to repeat it, so it may take all but the minimum share of the walks.
    let required = Task::Decide(None);
    let mut stages = vec![match budget.last_search() {
        Some(end) => required.until(end),
        None => required.until(None).at(Pace::Work),
    }];
    stages.extend(beyond(bound, false, budget));
    stages.extend(budget.timeout.is_none().then(|| Task::Resume.until(None)));
    stages
}

/// Returns the stages of a `Convergence`, which starts at one operation so that a counterexample has as few as possible.
/// Without a `budget`, the required value of the bound is also the last.
pub(crate) fn convergence(bound: OpenBound, budget: Option<Budget>) -> Vec<Stage> {
    let decide = |value| Task::Decide(Some((bound.name, value))).until(None);
    let mut stages: Vec<_> = (bound.required.min(1)..=bound.required)
        .map(decide)
        .collect();
    match budget {
        Some(budget) => stages.extend(beyond(bound, true, budget)),
        None => {
            stages.push(Task::Probe.until(None));
            stages.extend(live_walks());
            stages.push(Task::SampleUnfinished.until(None));
        }
    }
    stages
}

/// Returns the stages of a simulation. Walks through the states check the properties that live replicas cannot.
pub(crate) fn simulation(model: &Description<'_>, timeout: Option<Duration>) -> Vec<Stage> {
    if model.schema().live_simulator().is_none() {
        return vec![Task::WalkStates.until(None)];
    }
    // The walks through the states come first, and must leave time for those on live replicas.
    let half = timeout.map(|timeout| timeout / 2);
    let [live] = live_walks();
    if needs_state_walks(model) {
        vec![Task::WalkStates.until(half), live]
    } else {
        // The live walks can show that a property reads more than they have.
        vec![live, Task::WalkStates.until(None)]
    }
}

/// Returns whether the model has no live replicas, or a property that they cannot evaluate.
pub(crate) fn needs_state_walks(model: &Description<'_>) -> bool {
    let Some(simulator) = model.schema().live_simulator() else {
        return true;
    };
    let mut properties = model.schema().properties.iter();
    properties.any(|it| !simulator.checks(it.doc.name))
}

/// Returns the stages that follow the required search: the default extent, and then more of the same in the spare time.
fn beyond(bound: OpenBound, is_thorough: bool, budget: Budget) -> Vec<Stage> {
    let enlarge = Task::Enlarge { bound, is_thorough };
    let walk = Task::WalkLive {
        min_time: budget.min_walk_time(),
    };
    let counted = [
        enlarge.until(budget.last_search()),
        Task::Probe.until(budget.last_search()),
        walk.until(None),
        Task::SampleUnfinished.until(None),
    ];
    let mut stages = Vec::from(counted.map(|stage| stage.at(Pace::Work)));
    if let Some(time) = budget.spare {
        let timed = [
            enlarge.until(share(time, SEARCH_SHARE)),
            Task::Probe.until(share(time, PROBE_END)),
            walk.until(time),
        ];
        stages.extend(timed.map(|stage| stage.at(Pace::Spare)));
    }
    stages
}

fn live_walks() -> [Stage; 1] {
    let min_time = Duration::ZERO;
    [Task::WalkLive { min_time }.until(None)]
}
