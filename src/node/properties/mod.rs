//! Builds the cluster check of a scenario: its bounds, properties and fairness.

mod searched;
pub(crate) mod table;

use std::collections::BTreeSet;
use std::iter::repeat_n;
use std::sync::Arc;

use concord_checker::Check;
use concord_checker::cluster::{ActionOf, ClientProgram, Cluster, ClusterBounds, Order, Timers};
use concord_checker::extension::CheckExtension as _;
use concord_checker::questions::Operator;
use concord_search::model::{Bounds, Checkable, Kind, set_bound};
use concord_search::restriction::Restriction;
use concord_search::simulator::REVERSED_IDS;

use crate::clocks::MILLION;
use crate::cluster::{Adapter, Call};
use crate::consistency::Level;
use crate::json::{Json, excerpt};
use crate::paths::ended_timers;
use crate::questions::{Asked, Reach};
use crate::scenario::MAX_CALLS;
use crate::table::{Step, Table};
use crate::{Error, Model, Scenario};

/// The name of the bound on clock drift, in parts per million.
pub(crate) const CLOCK_DRIFT: &str = "clock_drift_ppm";
/// The name of the bound that keeps retransmissions apart if it is 1.
pub(crate) const UNMERGED: &str = "unmerged";

/// A property whose predicate the node's runtime evaluates.
#[derive(Clone, Copy)]
pub(crate) struct Predicate {
    pub name: &'static str,
    pub(crate) kind: Kind,
    pub reads_calls: bool,
}

impl Predicate {
    pub(crate) fn invariant(name: &'static str, reads_calls: bool) -> Self {
        let kind = Kind::Always;
        Predicate {
            name,
            kind,
            reads_calls,
        }
    }
}

/// The features that the nodes use at their start.
#[derive(Clone, Default)]
pub(crate) struct Features {
    pub has_ops: bool,
    /// Whether some node's `ops` are not empty.
    pub(crate) has_offers: bool,
    pub has_view: bool,
    /// Whether a start has failed, so that the nodes may have further features.
    pub has_failed: bool,
    pub(crate) has_connections: bool,
    pub has_machine: bool,
    /// The ways in which the nodes' own environment is gentler than reality.
    pub(crate) restrictions: Vec<Restriction>,
    pub predicates: Vec<Predicate>,
    /// The names of the predicates that can be evaluated on one view at a time.
    pub local_invariants: BTreeSet<String>,
    /// The questions about nodes in Rust. The invariants, `sometimes` and `eventually_always` are also `predicates`.
    pub(crate) questions: Option<Arc<dyn Asked>>,
}

impl Features {
    /// Returns whether a property has so far read no more of the nodes than their views.
    pub(crate) fn reads_only_views(&self, name: &str) -> bool {
        self.questions
            .as_ref()
            .is_none_or(|it| it.reach(name) == Reach::Views)
    }

    fn question_list(&self) -> Vec<(&'static str, Operator)> {
        self.questions
            .as_ref()
            .map_or_else(Vec::new, |it| it.list())
    }

    /// Starts each node of a scenario.
    ///
    /// # Errors
    ///
    /// If a node does not answer its start.
    pub(crate) fn of(table: &Table, scenario: &Scenario) -> Result<Self, Error> {
        let mut features = Features::default();
        let mut invariants = BTreeSet::new();
        let mut restrictions = BTreeSet::<Restriction>::new();
        for node in 0..scenario.node_count() {
            let mut step = Step::start(node, scenario.node_count());
            while table.try_react(&step)?.answer.choose.is_some() {
                step.input.choices.push(0);
            }
            let start = &table.try_react(&step)?.answer;
            features.has_failed |= start.failure.is_some();
            features.has_ops |= start.has_ops;
            features.has_offers |= !start.status.ops.is_empty();
            features.has_view |= start.status.view.is_some();
            features.has_connections |= start.has_connections;
            features.has_machine |= start.has_machine;
            restrictions.extend(start.restrictions.iter().map(|text| excerpt(text).into()));
            invariants.extend(start.invariants.iter().cloned());
            let local = start.local_invariants.iter().cloned();
            features.local_invariants.extend(local);
        }
        restrictions.extend(
            features
                .has_connections
                .then_some(Restriction::IdealConnections),
        );
        features.restrictions = restrictions.into_iter().collect();
        features.restrictions.sort_by_key(Restriction::to_string);
        for (name, reads_calls) in invariants {
            features
                .predicates
                .push(Predicate::invariant(name.leak(), reads_calls));
        }
        Ok(features)
    }
}

/// Returns the check of a scenario on the real network.
#[must_use]
pub(crate) fn check(table: &Arc<Table>, scenario: &Scenario, features: &Features) -> Check<Model> {
    let is_explicit = scenario.clock_drift.is_some();
    let drift = |model: &Model| model.protocol.scenario.timing().drift_ppm;
    let unmerged = |model: &Model| u64::from(!model.protocol.merges);
    let reversed = |model: &Model| u64::from(model.protocol.reverses_ids);
    let mut model = model(table, scenario, features);
    model.protocol.timer_coverage = Arc::clone(&table.memo().timer_coverage);
    let check = check_of(model, features)
        // Another node's random choice disables these for a moment.
        .strongly_fair(|action| matches!(action, ActionOf::Start { .. } | ActionOf::Heal { .. }))
        .parameter_fn(CLOCK_DRIFT, drift, move |model, ppm| {
            if ppm > MILLION {
                return Err(format!("at most {MILLION}"));
            }
            let drift = (is_explicit || ppm > 0).then_some(ppm as f64 / MILLION as f64);
            model.protocol.scenario.clock_drift = drift;
            Ok(())
        })
        .parameter_fn(UNMERGED, unmerged, |model, value| {
            model.protocol.merges = !switch(value)?;
            Ok(())
        })
        .parameter_fn(REVERSED_IDS, reversed, |model, value| {
            model.protocol.reverses_ids = switch(value)?;
            Ok(())
        });
    // A state with more budget may lie only behind the goal of a `leads_to`, and would then cover one before it.
    if features
        .question_list()
        .iter()
        .any(|(_, operator)| *operator == Operator::LeadsTo)
    {
        return check;
    }
    check.reducible()
}

/// Reads the value of a bound that is either off or on.
pub(crate) fn switch(value: u64) -> Result<bool, String> {
    bool::try_from(value).map_err(|_| "at most 1".to_owned())
}

/// Returns the part of the check that does not depend on the network.
pub(crate) fn check_of(model: Model, features: &Features) -> Check<Model> {
    let scenario = model.protocol.scenario.clone();
    let has_free_calls = model.protocol.max_calls.is_some();
    let mut check = Check::cluster(model)
        .parameter_fn("replicas", |model| model.protocol.count.into(), resize)
        // Otherwise a remaining fault would have to strike, and a restart could hide a divergence.
        .may_stop()
        .weakly_fair(|action| matches!(action, ActionOf::Start { .. } | ActionOf::Heal { .. }))
        .strongly_fair(|action| match action {
            ActionOf::Tick { tick, .. } => tick.is_fair(),
            ActionOf::Call { .. } | ActionOf::Deliver { .. } => true,
            _ => false,
        })
        .strongly_fair_transitions(|model, state, action| match action {
            // No fault has to occur, not even to end a timer.
            ActionOf::Duplicate { .. } => Vec::new(),
            _ => ended_timers(model, state, action),
        });
    if !scenario.script.is_empty() {
        // No execution may stop within the script, not even before a fault.
        check = check.strongly_fair_transitions(|_, state, _| {
            Vec::from_iter(state.is_scripted().then_some(()))
        });
    }
    if has_free_calls {
        let calls = |model: &Model| model.protocol.max_calls.unwrap_or_default() as u64;
        check = check.parameter_fn("calls", calls, set_calls);
    }
    for restriction in &features.restrictions {
        check = check.restriction(restriction.clone());
    }
    searched::with_properties(check, &scenario, features, has_free_calls)
}

pub(crate) fn model(table: &Arc<Table>, scenario: &Scenario, features: &Features) -> Model {
    let count = scenario.node_count();
    let listed = scenario.listed_calls();
    let any_call = if features.has_ops || features.has_offers {
        Call::Offered
    } else {
        Call::Body(Json::new(1))
    };
    let has_history_invariant = features
        .predicates
        .iter()
        .any(|predicate| predicate.reads_calls);
    let nodes = Adapter {
        table: Arc::clone(table),
        scenario: scenario.clone(),
        count,
        is_simplified: false,
        max_calls: listed.is_none().then(|| scenario.call_count()),
        any_call,
        records_operations: has_history_invariant || scenario.consistencies().next().is_some(),
        records_sessions: has_history_invariant
            || (scenario.consistencies())
                .any(|consistency| consistency.level != Level::Linearizable),
        sighted_type: (scenario.consistencies())
            .find(|it| scenario.converges && it.level.final_property().is_some())
            .map(|it| it.model),
        records_unknown_outcomes: scenario.expect.is_some(),
        merges: true,
        reverses_ids: false,
        has_connections: features.has_connections,
        timer_coverage: Arc::default(),
        questions: features.questions.clone(),
        records_steps: (features.questions.iter()).any(|all| {
            all.list()
                .iter()
                .any(|(name, _)| all.reach(name) == Reach::LastStep)
        }),
    };
    let clients = match listed {
        Some(lists) => clients(
            lists
                .into_iter()
                .map(|it| it.into_iter().map(Call::Body).collect()),
            scenario.clients_per_node,
        ),
        None => free_clients(&nodes),
    };
    let bounds = ClusterBounds {
        replicas: count.into(),
        started: true,
        order: if scenario.is_fifo() {
            Order::Fifo
        } else {
            Order::Unordered
        },
        timers: if scenario.slow_timers {
            Timers::AfterDelivery
        } else {
            Timers::Anytime
        },
        clients,
        faults: scenario.faults(),
        ..ClusterBounds::default()
    };
    let cluster = Cluster::new(nodes, bounds, |_| Vec::new())
        .with_backups(scenario.backups)
        .with_preemptions(scenario.preemptions)
        .with_script(scenario.script.clone());
    match scenario.timer_messages {
        Some(count) => cluster.with_timer_messages(count),
        None if scenario.slow_timers || scenario.fast_timers || scenario.bounds_all_timers() => {
            cluster.with_timer_messages(0)
        }
        None => cluster.with_real_network(),
    }
}

/// Returns the model on the real network, with the bounds of a run, which `--bound` may have changed.
pub(crate) fn bounded_model(
    table: &Arc<Table>,
    scenario: &Scenario,
    features: &Features,
    bounds: &Bounds,
) -> Model {
    let mut model = model(table, scenario, features);
    let original = Checkable::bounds(&model);
    for (name, value) in bounds {
        // A bound that cannot be set follows from the others.
        let _ = match (name.as_str(), value.as_u64()) {
            ("calls", Some(count)) if model.protocol.max_calls.is_some() => {
                set_calls(&mut model, count)
            }
            _ if original.get(name) == Some(value) => continue,
            ("replicas", Some(count)) => resize(&mut model, count),
            (_, Some(count)) => set_bound(&mut model, name, count),
            (_, None) => continue,
        };
    }
    model
}

/// Deals the calls of each node to `per_node` clients in turn, and returns the clients that have calls.
pub(crate) fn clients(
    lists: impl Iterator<Item = Vec<Call>>,
    per_node: usize,
) -> Vec<ClientProgram<Adapter>> {
    let mut clients = Vec::new();
    for (node, list) in lists.enumerate() {
        for first in 0..per_node.min(list.len()) {
            let calls = list[first..].iter().step_by(per_node).cloned().collect();
            clients.push(ClientProgram { node, calls });
        }
    }
    clients
}

/// Returns clients of which any one can make all of [`Adapter::max_calls`].
fn free_clients(nodes: &Adapter) -> Vec<ClientProgram<Adapter>> {
    let per_node = nodes.scenario.clients_per_node;
    let per_client = nodes.max_calls.unwrap_or_default().min(MAX_CALLS);
    let calls = vec![nodes.any_call.clone(); per_client * per_node];
    clients(repeat_n(calls, nodes.count.into()), per_node)
}

fn set_calls(model: &mut Model, count: u64) -> Result<(), String> {
    let max = MAX_CALLS * model.bounds.replicas;
    let count = usize::try_from(count).ok().filter(|it| *it <= max);
    model.protocol.max_calls = Some(count.ok_or(format!("at most {max}"))?);
    model.bounds.clients = free_clients(&model.protocol);
    Ok(())
}

/// Changes the number of nodes, which the requests carry too.
fn resize(model: &mut Model, count: u64) -> Result<(), String> {
    let has_free_calls = model.protocol.max_calls.is_some();
    let listed = model.bounds.clients.iter().filter(|_| !has_free_calls);
    let least = listed.fold(1, |least, client| least.max(client.node as u64 + 1));
    if !(least..=8).contains(&count) {
        return Err(format!("the scenario's calls allow {least} to 8"));
    }
    model.protocol.count = count as u8;
    model.bounds.replicas = count as usize;
    if has_free_calls {
        model.bounds.clients = free_clients(&model.protocol);
    }
    Ok(())
}
