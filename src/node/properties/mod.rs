//! Builds the cluster check of a scenario: its bounds, properties and fairness.

use std::collections::BTreeSet;
use std::iter::repeat_n;
use std::sync::Arc;

use concord_checker::Check;
use concord_checker::checker::{Bounds, Checkable, Kind, set_bound};
use concord_checker::cluster::{
    self, ActionOf, ClientProgram, Cluster, ClusterBounds, Order, Protocol as _, Timers, letter,
};

use crate::clocks::MILLION;
use crate::cluster::{Adapter, Call, Phase, Tick};
use crate::consistency::{Consistency, Level, successful};
use crate::executor::Evaluation;
use crate::json::Json;
use crate::paths::ended_timers;
use crate::scenario::MAX_CALLS;
use crate::step::Failure;
use crate::table::{Step, Table};
use crate::{Error, Model, Scenario};

/// The name of the bound on clock drift, in parts per million.
pub(crate) const CLOCK_DRIFT: &str = "clock_drift_ppm";
/// The name of the bound that keeps retransmissions apart if it is 1.
pub(crate) const UNMERGED: &str = "unmerged";
pub(crate) const NO_EXCEPTION: &str = "no_exception";
pub(crate) const ASSERTIONS: &str = "assertions";
pub(crate) const CONVERGES: &str = "converges";
pub(crate) const EXPECTED_VALUE: &str = "expected_value";
pub(crate) const QUIESCES: &str = "quiesces";
pub(crate) const CALLS_RETURN: &str = "calls_return";

type State = cluster::State<Adapter>;

/// A property whose predicate the node's runtime evaluates.
#[derive(Clone, Copy)]
pub struct Predicate {
    pub name: &'static str,
    /// The kind of the property. [`Kind::Eventually`] stands for "eventually forever".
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
pub struct Features {
    pub has_ops: bool,
    /// Whether some node's `ops` are not empty.
    has_offers: bool,
    pub has_view: bool,
    pub predicates: Vec<Predicate>,
}

impl Features {
    /// Starts each node of a scenario.
    ///
    /// # Errors
    ///
    /// If a node does not answer its start.
    pub fn of(table: &Table, scenario: &Scenario) -> Result<Self, Error> {
        let mut features = Features::default();
        let mut invariants = BTreeSet::new();
        for node in 0..scenario.node_count() {
            let mut step = Step::start(node, scenario.node_count());
            while table.try_react(&step)?.answer.choose.is_some() {
                step.input.choices.push(0);
            }
            let start = &table.try_react(&step)?.answer;
            features.has_ops |= start.has_ops;
            features.has_offers |= !start.status.ops.is_empty();
            features.has_view |= start.status.view.is_some();
            invariants.extend(start.invariants.iter().cloned());
        }
        for (name, reads_calls) in invariants {
            features
                .predicates
                .push(Predicate::invariant(name.leak(), reads_calls));
        }
        Ok(features)
    }
}

/// Returns the check on the real network or, to replay earlier releases' counterexamples, on the simplified one.
#[must_use]
pub fn check(
    table: &Arc<Table>,
    scenario: &Scenario,
    features: &Features,
    is_simplified: bool,
) -> Check<Model> {
    let model = model(table, scenario, features, is_simplified);
    let has_free_calls = model.protocol.max_calls.is_some();
    let mut check = Check::new(model)
        .parameter_fn("replicas", |model| model.protocol.count.into(), resize)
        // Otherwise a remaining fault would have to strike, and a restart could hide a divergence.
        .may_stop()
        .weakly_fair(|action| matches!(action, ActionOf::Start { .. } | ActionOf::Heal { .. }))
        .strongly_fair(move |action| match action {
            // A timer with a duration need not fire if it is restarted or cancelled instead.
            ActionOf::Tick { tick, .. } => !matches!(tick, Tick::Timeout(_)),
            ActionOf::Call { .. } | ActionOf::Deliver { .. } => true,
            // Another node's random choice disables these for a moment.
            ActionOf::Start { .. } | ActionOf::Heal { .. } => !is_simplified,
            _ => false,
        })
        .strongly_fair_transitions(|model, state, action| match action {
            // No fault has to occur, not even to end a timer.
            ActionOf::Duplicate { .. } => Vec::new(),
            _ => ended_timers(model, state, action),
        })
        .always(NO_EXCEPTION, |_, state| exception(state).is_none())
        .stated("No handler raises an exception.")
        // A node that has failed takes no more steps, which could hide any other violation.
        .required()
        .explains(|_, state| exception(state).unwrap_or_default())
        .always(ASSERTIONS, |_, state| assertion(state).is_none())
        .stated("No assertion of a node fails.")
        .required()
        .explains(|_, state| assertion(state).unwrap_or_default());
    if has_free_calls {
        let calls = |model: &Model| model.protocol.max_calls.unwrap_or_default() as u64;
        check = check.parameter_fn("calls", calls, set_calls);
    }
    if !is_simplified {
        let get = |model: &Model| model.protocol.scenario.timing().drift_ppm;
        let is_explicit = scenario.clock_drift.is_some();
        check = check.parameter_fn(CLOCK_DRIFT, get, move |model, ppm| {
            if ppm > MILLION {
                return Err(format!("at most {MILLION}"));
            }
            let drift = (is_explicit || ppm > 0).then_some(ppm as f64 / MILLION as f64);
            model.protocol.scenario.clock_drift = drift;
            Ok(())
        });
        let get = |model: &Model| u64::from(!model.protocol.merges);
        check = check.parameter_fn(UNMERGED, get, |model, value| {
            if value > 1 {
                return Err("at most 1".to_owned());
            }
            model.protocol.merges = value == 0;
            Ok(())
        });
    }
    for predicate in &features.predicates {
        check = with_predicate(check, *predicate);
    }
    for consistency in scenario.consistencies() {
        let has_final_view = scenario.converges && features.has_view;
        check = with_consistency(check, consistency, has_final_view);
    }
    // A node that has failed takes no more steps. That is reported once, not as a failure of liveness too.
    if scenario.converges && features.has_view {
        check = check
            .eventually_always(CONVERGES, |_, state| {
                has_failed(state) || agreed_view(state).is_some()
            })
            .stated("Eventually all nodes run and have equal views forever.")
            .explains(|_, state| readings(state));
    } else if scenario.converges {
        let warning = "`converges` is not checked: the node has no `view` at its start; set `converges = false`";
        check = check.warn_unless(warning, |_, _| false);
    }
    if let Some(expected) = scenario.expect.as_deref().map(Json::view) {
        let text = expected.to_string();
        check = check
            .eventually_always(EXPECTED_VALUE, move |_, state| {
                state.ghost().has_unknown_outcome
                    || has_failed(state)
                    || agreed_view(state) == Some(&expected)
            })
            .stated("Eventually all nodes have the expected view forever.")
            .explains(move |_, state| format!("expected {text}, but {}", readings(state)));
    }
    if scenario.quiesces {
        check = check
            .eventually_always(QUIESCES, |model, state| {
                model.nothing_in_flight(state) || state.ghost().has_failed
            })
            .stated("Eventually no message is in flight any more.")
            .explains(|model, state| {
                let mut machines = state.machines();
                if machines.any(|(_, machine)| !model.protocol.ticks(machine).is_empty()) {
                    "the messages never end; if timers send them, bound those with `timer_firings`"
                } else {
                    "the messages never end, although no timer fires"
                }
                .to_owned()
            })
            .premise(
                "`quiesces` is vacuous: no message is sent",
                |model, state| !model.nothing_in_flight(state),
            );
    }
    check = if has_free_calls {
        // A node need not offer as many calls as the scenario allows.
        check.eventually_always(CALLS_RETURN, |model, state| {
            !model.some_client_waits(state) || has_failed(state)
        })
    } else {
        check.eventually(CALLS_RETURN, |model, state| {
            model.clients_done(state) || has_failed(state)
        })
    };
    check = check
        .stated("Every call eventually returns, unless its node crashes.")
        .explains(unanswered);
    if has_free_calls && features.has_ops && !features.has_offers {
        let warning = "no call is made, because the node offers no `ops`; list the calls, or set `calls` to 0";
        check = check.warn_unless(warning, |model, state| {
            model.protocol.max_calls == Some(0)
                || state.clients().iter().any(|client| client.made > 0)
        });
    }
    // The simplified network reads a node's incarnation in more steps than its start.
    if is_simplified {
        check
    } else {
        check.reducible()
    }
}

/// Adds a property of the user.
fn with_predicate(check: Check<Model>, predicate: Predicate) -> Check<Model> {
    let Predicate {
        name,
        kind,
        reads_calls,
    } = predicate;
    let violation = move |model: &Model, state: &State| {
        model.protocol.table.violation(Evaluation {
            name,
            views: views(state),
            operations: reads_calls.then(|| state.ghost().operations.clone()),
        })
    };
    let holds = move |model: &Model, state: &State| {
        // A node that is in the middle of its start has no view yet, but is not down.
        let is_starting = state.machines().any(|(_, node)| node.state.is_none());
        if is_starting && !model.protocol.is_simplified {
            return kind != Kind::Sometimes;
        }
        violation(model, state).is_none()
    };
    let check = match kind {
        Kind::Sometimes => return check.sometimes(name, holds),
        Kind::Always if reads_calls => check
            .always(name, holds)
            .stated(
                "This invariant of the node holds for the calls so far and the views of all nodes.",
            )
            .premise(
                format!("`{name}` is vacuous: no call returns"),
                |_, state| state.ghost().operations.replies().next().is_some(),
            ),
        Kind::Always => check
            .always(name, holds)
            .stated("This invariant of the node holds for the views of all nodes."),
        Kind::Eventually | Kind::LeadsTo => check
            .eventually_always(name, move |model, state| {
                has_failed(state) || holds(model, state)
            })
            .stated("Eventually this predicate holds for the views of all nodes forever."),
    };
    check.explains(move |model, state| {
        let facts = if reads_calls {
            Vec::from_iter(state.ghost().operations.replies()).join(", ")
        } else {
            readings(state)
        };
        with_facts(&violation(model, state).unwrap_or_default(), facts)
    })
}

/// Returns the explanation of a predicate, which may be empty, with the values that it has read.
pub fn with_facts(why: &str, facts: String) -> String {
    if why.is_empty() {
        facts
    } else {
        format!("{why} ({facts})")
    }
}

/// Adds the properties of a consistency level. No read of a client is known to be final, so the view on which the nodes
/// settle takes the place of the final reads.
fn with_consistency(
    mut check: Check<Model>,
    consistency: Consistency,
    has_final_view: bool,
) -> Check<Model> {
    let level = consistency.level;
    let violation = move |model: &Model, state: &State| {
        let violation = consistency.violation(&state.ghost().operations);
        violation.unwrap_or_else(|why| model.protocol.table.abort(why))
    };
    check = check
        .always(level.name(), move |model, state| {
            violation(model, state).is_none()
        })
        .stated(level.statement())
        .explains(move |model, state| violation(model, state).unwrap_or_default());
    for (warning, premise) in level.premises() {
        check = check.premise(warning, move |_, state| {
            premise(&successful(&state.ghost().operations))
        });
    }
    let Some(name) = level.final_property() else {
        return check;
    };
    if !has_final_view {
        let warning = format!("`{name}` is not checked: it needs a `view`, and `converges = true`");
        return check.premise(warning, |_, _| false);
    }
    let violation = move |model: &Model, state: &State, view: &Json| {
        let violation = consistency.final_violation(&state.ghost().operations, view);
        violation.unwrap_or_else(|why| model.protocol.table.abort(why))
    };
    check
        .eventually_always(name, move |model, state| {
            has_failed(state)
                || agreed_view(state).is_some_and(|view| violation(model, state, view).is_none())
        })
        .stated("Eventually all nodes have one view forever, which is a valid final read.")
        .explains(move |model, state| {
            match agreed_view(state).and_then(|view| violation(model, state, view)) {
                Some(why) => format!("{why} ({})", readings(state)),
                None => readings(state),
            }
        })
}

fn model(
    table: &Arc<Table>,
    scenario: &Scenario,
    features: &Features,
    is_simplified: bool,
) -> Model {
    let count = scenario.node_count();
    let listed = scenario.listed_calls();
    let total = scenario.call_count();
    let any_call = if features.has_offers || features.has_ops && !is_simplified {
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
        is_simplified,
        max_calls: (listed.is_none() && !is_simplified).then_some(total),
        any_call: any_call.clone(),
        records_operations: has_history_invariant || scenario.consistencies().next().is_some(),
        records_sessions: has_history_invariant
            || (scenario.consistencies())
                .any(|consistency| consistency.level != Level::Linearizable),
        records_unknown_outcomes: scenario.expect.is_some(),
        merges: true,
        timer_coverage: Arc::default(),
    };
    let clients = match listed {
        Some(lists) => clients(
            lists
                .into_iter()
                .map(|it| it.into_iter().map(Call::Body).collect()),
        ),
        None if is_simplified => {
            let count = usize::from(count);
            let share = |node| vec![any_call.clone(); (total + count - 1 - node) / count];
            clients((0..count).map(share))
        }
        None => free_clients(&nodes),
    };
    let bounds = ClusterBounds {
        replicas: count.into(),
        started: true,
        order: if is_simplified || scenario.is_fifo() {
            Order::Fifo
        } else {
            Order::Unordered
        },
        timers: if scenario.slow_timers {
            Timers::AfterDelivery
        } else if is_simplified && !scenario.fast_timers {
            Timers::AfterOwnDelivery
        } else {
            Timers::Anytime
        },
        clients,
        faults: scenario.faults(),
        ..ClusterBounds::default()
    };
    let cluster = Cluster::new(nodes, bounds, |_| Vec::new());
    match scenario.timer_messages {
        _ if is_simplified => cluster,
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
    let mut model = model(table, scenario, features, false);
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

/// Returns a client for each node that has calls.
fn clients(calls: impl Iterator<Item = Vec<Call>>) -> Vec<ClientProgram<Adapter>> {
    let clients = calls
        .enumerate()
        .map(|(node, calls)| ClientProgram { node, calls });
    clients.filter(|client| !client.calls.is_empty()).collect()
}

/// Returns the clients with which any node can take all of [`Adapter::max_calls`].
fn free_clients(nodes: &Adapter) -> Vec<ClientProgram<Adapter>> {
    let calls = vec![nodes.any_call.clone(); nodes.max_calls.unwrap_or_default().min(MAX_CALLS)];
    clients(repeat_n(calls, nodes.count.into()))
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
    let (node, failure) = failures(state).find(|(_, it)| matches!(it, Failure::Error(_)))?;
    Some(failure_text(node, failure))
}

fn assertion(state: &State) -> Option<String> {
    let (node, failure) = failures(state).find(|(_, it)| matches!(it, Failure::Assertion(_)))?;
    Some(failure_text(node, failure))
}

pub(crate) fn failure_text(node: char, failure: &Failure) -> String {
    match failure {
        Failure::Error(text) => format!("{node} raises an exception: {}", text.trim_end()),
        Failure::Assertion(text) => format!("an assertion fails at {node}: {}", text.trim_end()),
    }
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
    let reading = |node| reading(node as u8, view(state, node), state.machine(node).is_some());
    Vec::from_iter((0..state.hosts.len()).map(reading)).join(", ")
}

pub(crate) fn reading(node: u8, view: Option<&Json>, is_running: bool) -> String {
    let name = letter(node);
    match view {
        Some(view) => format!("{name} reads {view}"),
        None if is_running => format!("{name} has no view"),
        None => format!("{name} is down"),
    }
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
