//! Builds the cluster check of a scenario: its bounds, properties and fairness.

use std::collections::BTreeSet;

use concord_checker::Check;
use concord_checker::cluster::{
    self, ActionOf, ClientProgram, Cluster, ClusterBounds, Order, Timers, letter,
};

use crate::Scenario;
use crate::cluster::{Call, Nodes, Phase};
use crate::json::Json;
use crate::protocol::{Answer, Failure};
use crate::table::Table;

type Model = Cluster<Nodes>;
type State = cluster::State<Nodes>;

/// The protocol features that the nodes use at their start.
#[derive(Default)]
pub(crate) struct Features {
    pub(crate) has_ops: bool,
    pub(crate) has_view: bool,
    invariants: BTreeSet<String>,
}

impl Features {
    pub(crate) fn add(&mut self, start: &Answer) {
        self.has_ops |= start.has_ops;
        self.has_view |= start.status.view.is_some();
        self.invariants.extend(start.invariants.iter().cloned());
    }
}

pub(crate) fn check(
    table: &'static Table,
    scenario: &Scenario,
    features: &Features,
) -> Check<Model> {
    let mut check = Check::new(model(table, scenario, features))
        .parameter_fn("replicas", |model| model.protocol.count.into(), resize)
        // Otherwise a remaining fault would have to strike, and a restart could hide a divergence.
        .may_stop()
        .weakly_fair(|action| matches!(action, ActionOf::Start { .. } | ActionOf::Heal { .. }))
        .strongly_fair(|action| {
            matches!(
                action,
                ActionOf::Call { .. } | ActionOf::Deliver { .. } | ActionOf::Tick { .. }
            )
        })
        .always("no_exception", |_, state| exception(state).is_none())
        .stated("No handler raises an exception.")
        .explains(|_, state| exception(state).unwrap_or_default())
        .always("assertions", |_, state| assertion(state).is_none())
        .stated("No assertion of a node fails.")
        .explains(|_, state| assertion(state).unwrap_or_default());
    for name in &features.invariants {
        let name: &'static str = name.clone().leak();
        let violation = move |state: &State| table.violation((name, views(state)));
        check = check
            .always(name, move |_, state| violation(state).is_none())
            .stated("This invariant of the node holds for the views of all nodes.")
            .explains(move |_, state| match violation(state).unwrap_or_default() {
                why if why.is_empty() => readings(state),
                why => format!("{why} ({})", readings(state)),
            });
    }
    if let Some(model) = scenario.linearizable() {
        let violation = move |state: &State| {
            let violation = state.ghost().operations.violation(model);
            violation.unwrap_or_else(|why| table.abort(why))
        };
        check = check
            .always("linearizable", move |_, state| violation(state).is_none())
            .stated("The calls and their replies are linearizable.")
            .explains(move |_, state| violation(state).unwrap_or_default());
    }
    // A node that has failed takes no more steps. That is reported once, not as a failure of liveness too.
    if scenario.converges && features.has_view {
        check = check
            .eventually_always("converges", |_, state| {
                has_failed(state) || agreed_view(state).is_some()
            })
            .stated("Eventually all nodes run and have equal views forever.")
            .explains(|_, state| readings(state));
    }
    if let Some(expected) = scenario.expect.as_deref().map(Json::view) {
        let text = expected.to_string();
        check = check
            .eventually_always("expected_value", move |_, state| {
                state.ghost().has_unknown_outcome
                    || has_failed(state)
                    || agreed_view(state) == Some(&expected)
            })
            .stated("Eventually all nodes have the expected view forever.")
            .explains(move |_, state| format!("expected {text}, but {}", readings(state)));
    }
    check
        .eventually("calls_return", |model, state| {
            model.clients_done(state) || has_failed(state)
        })
        .stated("Every call eventually returns, unless its node crashes.")
        .explains(unanswered)
}

fn model(table: &'static Table, scenario: &Scenario, features: &Features) -> Model {
    let count = scenario.nodes();
    let calls = match scenario.listed_calls() {
        Some(lists) => Vec::from_iter(
            lists
                .into_iter()
                .map(|it| it.into_iter().map(Call::Body).collect()),
        ),
        None => {
            let call = if features.has_ops {
                Call::Offered
            } else {
                Call::Body(Json::new(1))
            };
            let (total, nodes) = (scenario.call_count(), usize::from(count));
            let share = |node| vec![call.clone(); (total + nodes - 1 - node) / nodes];
            (0..nodes).map(share).collect()
        }
    };
    let clients = calls.into_iter().enumerate();
    let clients = clients.map(|(node, calls)| ClientProgram { node, calls });
    let bounds = ClusterBounds {
        replicas: count.into(),
        started: true,
        order: Order::Fifo,
        timers: match (scenario.slow_timers, scenario.fast_timers) {
            (true, _) => Timers::AfterDelivery,
            (_, true) => Timers::Anytime,
            _ => Timers::AfterOwnDelivery,
        },
        clients: clients.filter(|client| !client.calls.is_empty()).collect(),
        faults: scenario.faults(),
        ..ClusterBounds::default()
    };
    let nodes = Nodes {
        table,
        count,
        is_fifo: scenario.is_fifo(),
        records_operations: scenario.linearizable().is_some(),
        records_unknown_outcomes: scenario.expect.is_some(),
    };
    Cluster::new(nodes, bounds, |_| Vec::new())
}

/// Changes the number of nodes, which the requests carry too.
fn resize(model: &mut Model, count: u64) -> Result<(), String> {
    let clients = model.bounds.clients.iter();
    let least = clients.fold(1, |least, client| least.max(client.node as u64 + 1));
    if !(least..=8).contains(&count) {
        return Err(format!("the scenario's calls allow {least} to 8"));
    }
    (model.protocol.count, model.bounds.replicas) = (count as u8, count as usize);
    Ok(())
}

fn failures(state: &State) -> impl Iterator<Item = (char, &Failure)> {
    state
        .machines()
        .filter_map(|(node, machine)| match &machine.phase {
            Phase::Failed(failure) => Some((letter(node as u8), failure)),
            _ => None,
        })
}

fn has_failed(state: &State) -> bool {
    failures(state).next().is_some()
}

fn exception(state: &State) -> Option<String> {
    failures(state).find_map(|(node, failure)| match failure {
        Failure::Error(text) => Some(format!("{node} raises an exception: {}", text.trim_end())),
        Failure::Assertion(_) => None,
    })
}

fn assertion(state: &State) -> Option<String> {
    failures(state).find_map(|(node, failure)| match failure {
        Failure::Assertion(text) => {
            Some(format!("an assertion fails at {node}: {}", text.trim_end()))
        }
        Failure::Error(_) => None,
    })
}

/// Returns the view of a node, unless it is down or still starting.
fn view(state: &State, node: usize) -> Option<&Json> {
    state.machine(node)?.state.as_ref()?.view.as_ref()
}

fn views(state: &State) -> Vec<Option<Json>> {
    (0..state.hosts.len())
        .map(|node| view(state, node).cloned())
        .collect()
}

fn agreed_view(state: &State) -> Option<&Json> {
    let first = view(state, 0)?;
    (1..state.hosts.len())
        .all(|node| view(state, node) == Some(first))
        .then_some(first)
}

/// Returns a text such as `a reads 2, b reads 1`.
fn readings(state: &State) -> String {
    let reading = |node: usize| match (letter(node as u8), view(state, node)) {
        (name, Some(view)) => format!("{name} reads {view}"),
        (name, None) if state.machine(node).is_some() => format!("{name} has no view"),
        (name, None) => format!("{name} is down"),
    };
    Vec::from_iter((0..state.hosts.len()).map(reading)).join(", ")
}

fn unanswered(model: &Model, state: &State) -> String {
    let clients = model.bounds.clients.iter().zip(state.clients());
    let waiting = clients
        .filter(|(_, client)| client.waiting)
        .map(|(program, client)| {
            let node = letter(program.node as u8);
            match &program.calls[usize::from(client.made) - 1] {
                Call::Body(body) => format!("the call {body} at {node} never gets a reply"),
                Call::Offered => format!("call {} at {node} never gets a reply", client.made),
            }
        });
    Vec::from_iter(waiting).join(", ")
}
