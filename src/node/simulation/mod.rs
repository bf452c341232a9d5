//! Simulates a cluster of live nodes, for executions that are longer than a search can cover.

mod backup;
mod chatter;
mod checks;
mod clients;
mod clock;
mod connections;
mod execution;
mod fast_forward;
mod ids;
mod instance;
mod machine;
mod network;
mod pending;
mod polling;
mod report;
mod schedule;
mod transcript;

use std::sync::{Arc, Mutex, PoisonError};

use concord_checker::cluster::{ClientProgram, Faults};
use concord_logs::history::Model as DataType;
use concord_search::model::{Bounds, PREEMPTIONS};
use concord_search::omission::Omission;
use concord_search::restriction::Restriction;
use concord_search::simulator::{
    Activity, EventKind, Execution, Methods, Profile, Purpose, REVERSED_IDS, Scope, Setup,
    Simulator, Work,
};

pub(crate) use ids::IdOrder;
pub(crate) use instance::Local;
pub(crate) use instance::{Instance, LiveRuntime, Moment, Wanted};
pub(crate) use machine::Machine;

use self::execution::{Cluster, MAX_CALM_TIMEOUTS};
use crate::Scenario;
use crate::activity;
use crate::clocks::MILLION;
use crate::cluster::{Adapter, Call};
use crate::properties::table::{ASSERTIONS, NO_CALL, NO_EXCEPTION, Premise, Property};
use crate::properties::{CLOCK_DRIFT, Features, UNMERGED, bounded_model, model};
use crate::scenario::MAX_CALLS;
use crate::table::Table;

const CALLS: &str = "calls";
const BACKUPS: &str = "backups";
/// The maximum number of nodes in a walk, if the scenario does not set it.
const MAX_DRAWN_NODES: u8 = 5;
/// The default number of fair steps within which a walk must settle.
const SETTLE_STEPS: usize = 10_000;
/// That number for a node whose steps take quadratic time.
const REPLAYED_SETTLE_STEPS: usize = 1_000;

/// The source of the live executions of a scenario.
pub(crate) struct NodeSimulator {
    table: Arc<Table>,
    runtime: Arc<dyn LiveRuntime>,
    scenario: Scenario,
    features: Features,
    properties: Vec<Property>,
    premises: Vec<Required>,
    plan: Mutex<Option<CachedPlan>>,
}

/// The last plan, after the bounds and the fixed names that it is for.
type CachedPlan = (Bounds, Vec<String>, Arc<Plan>);

/// The parts of a walk that follow from the scenario and the bounds.
struct Plan {
    table: Arc<Table>,
    runtime: Arc<dyn LiveRuntime>,
    scenario: Scenario,
    has_view: bool,
    has_connections: bool,
    machine: Option<Machine>,
    properties: Vec<Property>,
    premises: Vec<Required>,
    workload: Workload,
    /// The maximum number of each fault. `None` is no maximum.
    faults: Budgets,
    drift_ppm: u64,
    /// Whether a property reads the calls and replies.
    records_operations: bool,
    records_sessions: bool,
    /// The data type of the views, if a property reads what they have shown.
    sighted_type: Option<DataType>,
    id_order: IdOrder,
}

impl Plan {
    fn settle_steps(&self) -> usize {
        let default = if self.runtime.replays() {
            REPLAYED_SETTLE_STEPS
        } else {
            SETTLE_STEPS
        };
        self.scenario.settle_steps.unwrap_or(default)
    }

    fn instance(&self, node: u8, nodes: u8, purpose: Purpose) -> Box<dyn Instance> {
        let runtime = Arc::clone(&self.runtime);
        match purpose {
            Purpose::Attempt => runtime.cached_instance(node, nodes),
            Purpose::Walk | Purpose::Recording => runtime.instance(node, nodes),
        }
    }
}

/// A premise that some walk must meet.
#[derive(Clone, Copy)]
struct Required {
    /// The property that needs the premise, or `None` if all do.
    property: Option<&'static str>,
    /// The omission that applies if no walk meets it.
    omission: &'static Omission,
    premise: Premise,
}

impl Required {
    fn applies(&self, properties: &[&str]) -> bool {
        self.property.is_none_or(|name| properties.contains(&name))
    }
}

enum Workload {
    /// The calls of each client.
    Listed(Vec<ClientProgram<Adapter>>),
    /// Any node takes this call, up to a maximum for all together.
    Free(Call, Option<usize>),
}

impl Workload {
    /// Returns whether a simulation without a call has an omission. Only `calls = 0` and empty lists ask for none.
    fn expects_calls(&self) -> bool {
        match self {
            Workload::Listed(clients) => clients.iter().any(|client| !client.calls.is_empty()),
            Workload::Free(_, max) => *max != Some(0),
        }
    }
}

#[derive(Clone, Copy)]
struct Budgets([(EventKind, &'static str, Option<usize>); 6]);

impl Budgets {
    /// Returns the budgets of these faults, or no maximum for those that `lifts` accepts and that can occur at all.
    fn new(faults: Faults, backups: u8, lifts: impl Fn(&str) -> bool) -> Self {
        let budgets = [
            (EventKind::Crash, "crashes", faults.crashes),
            (EventKind::Lose, "losses", faults.losses),
            (EventKind::Duplicate, "duplicates", faults.duplicates),
            (EventKind::Partition, "partitions", faults.partitions),
            (EventKind::LoseData, "data_losses", faults.data_losses),
            (EventKind::BackUp, BACKUPS, backups),
        ];
        Budgets(budgets.map(|(kind, name, count)| {
            (
                kind,
                name,
                (count == 0 || !lifts(name)).then_some(count.into()),
            )
        }))
    }

    /// Returns the kind whose budget an event spends.
    fn charged(kind: EventKind) -> EventKind {
        match kind {
            EventKind::Break => EventKind::Lose,
            _ => kind,
        }
    }

    /// Returns the remaining number of events of a kind, or `None` if it has no maximum.
    fn left(&self, kind: EventKind) -> Option<usize> {
        self.0
            .iter()
            .find(|budget| budget.0 == Self::charged(kind))?
            .2
    }

    fn spend(&mut self, kind: EventKind) {
        for (_, _, left) in self
            .0
            .iter_mut()
            .filter(|budget| budget.0 == Self::charged(kind))
        {
            *left = left.map(|left| left.saturating_sub(1));
        }
    }
}

impl NodeSimulator {
    /// Creates the simulator of the nodes that a table memoizes for the search.
    pub(crate) fn new(
        table: &Arc<Table>,
        runtime: Arc<dyn LiveRuntime>,
        scenario: &Scenario,
        features: &Features,
    ) -> Arc<Self> {
        let properties = Property::all(scenario, features);
        let mut premises = Vec::new();
        for property in &properties {
            for (omission, premise) in property.premises() {
                premises.push(Required {
                    property: Some(property.name()),
                    omission: Box::leak(Box::new(omission)),
                    premise,
                });
            }
        }
        Arc::new(NodeSimulator {
            table: Arc::clone(table),
            runtime,
            scenario: scenario.clone(),
            features: features.clone(),
            properties,
            premises,
            plan: Mutex::default(),
        })
    }

    fn is_open(&self, scope: &Scope) -> bool {
        self.scenario.has_open_calls() && !scope.is_fixed(CALLS)
    }

    fn plan(&self, scope: &Scope) -> Arc<Plan> {
        let mut last = self.plan.lock().unwrap_or_else(PoisonError::into_inner);
        last.take_if(|(bounds, fixed, _)| (&*bounds, &*fixed) != (&scope.bounds, &scope.fixed));
        let new = || {
            (
                scope.bounds.clone(),
                scope.fixed.clone(),
                Arc::new(self.new_plan(scope)),
            )
        };
        Arc::clone(&last.get_or_insert_with(new).2)
    }

    fn new_plan(&self, scope: &Scope) -> Plan {
        let scenario = &self.scenario;
        let model = bounded_model(&self.table, scenario, &self.features, &scope.bounds);
        let adapter = &model.protocol;
        let is_open = self.is_open(scope);
        let workload = match adapter.max_calls {
            Some(count) => Workload::Free(adapter.any_call.clone(), (!is_open).then_some(count)),
            None => Workload::Listed(model.bounds.clients.clone()),
        };
        let is_default_drift = scenario.clock_drift.is_none() && !scope.is_fixed(CLOCK_DRIFT);
        let drift_ppm = scope.bound(CLOCK_DRIFT).filter(|_| !is_default_drift);
        let lifts = |name: &str| is_open && scenario.has_default_faults && !scope.is_fixed(name);
        let backups = scope.bound(BACKUPS).map_or(scenario.backups, |it| it as u8);
        let mut premises = self.premises.clone();
        if workload.expects_calls() {
            premises.insert(
                0,
                Required {
                    property: None,
                    omission: &NO_CALL,
                    premise: Premise::Call,
                },
            );
        }
        let has_crashes = model.bounds.faults.crashes > 0;
        let machine = Machine::of(scenario, scope, is_default_drift, has_crashes)
            .filter(|_| self.features.has_machine);
        // A machine's programs draw real UUIDs, from the seeds of their steps.
        let id_order = match machine {
            Some(_) => IdOrder::Fixed,
            None => IdOrder::of(scope, &*self.runtime),
        };
        Plan {
            premises,
            table: Arc::clone(&self.table),
            runtime: Arc::clone(&self.runtime),
            scenario: scenario.clone(),
            has_view: self.features.has_view,
            has_connections: self.features.has_connections,
            machine,
            properties: self.properties.clone(),
            workload,
            faults: Budgets::new(model.bounds.faults, backups, lifts),
            drift_ppm: drift_ppm.unwrap_or(MILLION / 100),
            records_operations: adapter.records_operations,
            records_sessions: adapter.records_sessions,
            sighted_type: adapter.sighted_type,
            id_order,
        }
    }
}

impl Simulator for NodeSimulator {
    fn checks(&self, property: &str) -> bool {
        [NO_EXCEPTION, ASSERTIONS].contains(&property)
            || self.properties.iter().any(|it| it.name() == property)
                && self.features.reads_only_views(property)
    }

    fn open_bound(&self, scope: &Scope) -> Option<(&'static str, u64)> {
        self.is_open(scope).then_some((CALLS, MAX_CALLS as u64))
    }

    fn work(&self) -> Work {
        self.runtime.work()
    }

    fn has_default_order(&self) -> bool {
        true
    }

    fn can_reverse_ids(&self) -> bool {
        // A script may name a message by an id in it, or follow a branch that only one order takes.
        let can_follow_script = || {
            let mut reversed = model(&self.table, &self.scenario, &self.features);
            reversed.protocol.reverses_ids = true;
            reversed.can_follow_script()
        };
        self.runtime.takes_id_seed() && (self.scenario.script.is_empty() || can_follow_script())
    }

    fn profile(&self, scope: &Scope) -> Profile {
        let plan = self.plan(scope);
        let scenario = &self.scenario;
        let nodes = scope.bound("replicas").unwrap_or(1) as u8;
        let has_open_nodes =
            self.is_open(scope) && scenario.has_open_nodes() && !scope.is_fixed("replicas");
        let faults = plan
            .faults
            .0
            .into_iter()
            .filter(|budget| budget.2 != Some(0));
        let mut kinds = Vec::from_iter(faults.clone().map(|(kind, ..)| kind));
        kinds.extend((nodes > 1).then_some(EventKind::Deliver));
        let unlimited = faults.clone().filter(|budget| budget.2.is_none());
        let mut lifted = Vec::from_iter(unlimited.map(|(_, name, _)| name));
        lifted.extend([
            CLOCK_DRIFT,
            UNMERGED,
            REVERSED_IDS,
            PREEMPTIONS,
            "timer_messages",
        ]);
        let mut limits =
            Vec::from_iter(faults.filter_map(|(_, name, max)| Some(format!("{name}={}", max?))));
        match plan.workload {
            Workload::Free(_, None) => lifted.push(CALLS),
            Workload::Free(_, Some(count)) => limits.insert(0, format!("{CALLS}={count}")),
            Workload::Listed(_) => limits.insert(0, "the listed calls".to_owned()),
        }
        if plan.workload.expects_calls() {
            kinds.push(EventKind::Call);
        }
        let settle_steps = plan.settle_steps();
        let mut restrictions = Vec::from_iter(
            (!limits.is_empty()).then(|| format!("at most {}", limits.join(", ")).into()),
        );
        restrictions.push(match scenario.clients_per_node {
            1 => Restriction::OneOpenCall,
            count => format!("{count} open calls per node").into(),
        });
        restrictions.extend_from_slice(&self.features.restrictions);
        let has_crashes = kinds.contains(&EventKind::Crash);
        if let Some(machine) = plan.machine {
            restrictions.extend(machine.restrictions(scenario, has_crashes));
        } else if has_crashes {
            restrictions.push(Restriction::AtomicWrites);
        }
        restrictions.extend(scenario.walk_restrictions(plan.drift_ppm, self.table.has_durations()));
        restrictions.extend(plan.id_order.restriction(&self.table));
        restrictions.push(Restriction::SettledWalk {
            timeouts: MAX_CALM_TIMEOUTS,
        });
        restrictions.push(Restriction::SuspectedLivelock {
            steps: settle_steps,
        });
        let premises = plan.premises.iter();
        let premises = premises.filter(|it| it.applies(&scope.properties));
        Profile {
            nodes: nodes..=if has_open_nodes {
                nodes.max(MAX_DRAWN_NODES)
            } else {
                nodes
            },
            min_nodes: nodes,
            kinds,
            settle_steps,
            lifted,
            recorded_bounds: match plan.machine {
                Some(machine) => machine.recorded_bounds(),
                None => Vec::from_iter(plan.id_order.recorded_bound()),
            },
            has_crash_points: plan.machine.is_some(),
            premises: premises.map(|it| it.omission).collect(),
            is_audited: scenario.audit,
            restrictions,
        }
    }

    fn omissions(&self, activity: &Activity, methods: Methods) -> Vec<Omission> {
        let mut all = self.table.activity();
        all.merge(activity);
        activity::omissions(&all, &self.scenario, methods.is_exhaustive)
    }

    fn start(&self, setup: Setup<'_>) -> Box<dyn Execution> {
        Box::new(Cluster::start(self.plan(setup.scope), setup))
    }
}
