//! A generic model of message-passing systems: nodes, a network, one disk per node, and fault budgets.
//!
//! The nodes run the system's real state machines through [`Protocol`]. This module depends on no specific system.
//!
//! - **Steps are atomic**, except that a crash may occur after each durable write of a step, and before each sync that
//!   follows a send.
//! - **Disk**: writes reach it in order. A crash keeps the synced writes and any prefix of the others;
//!   [`ActionOf::LoseData`] wipes it.
//! - **Network**: unordered, or FIFO per link or per stream ([`Order`]). Loss, damage, duplication and the isolation of
//!   a node are faults. A message to a node that is stopped, isolated or not ready stays in flight.
//! - **Queries** are answered immediately by the first reachable peer that has an answer. A query that no peer can
//!   answer may time out; any other failure is a fault.
//! - **Clients** make one call at a time, and abandon a call when its node stops.
//! - **Faults** have budgets, which are reported with the bounds. Starting a node and healing a partition need no
//!   budget.
//! - **Lasting faults** are enabled by [`Cluster::with_backups`], [`Cluster::with_deaths`],
//!   [`Cluster::with_one_way_links`] and [`Cluster::with_restarts`].
//!
//! That network is simplified, and a pass lists its restrictions. [`Cluster::with_real_network`] lifts them.
//!
//! # Which trait to implement
//!
//! Most nodes should implement `concord::node::Node`, which runs on this model with built-in properties. With the two
//! traits of this module, you state the properties and the fairness yourself:
//!
//! - [`Protocol`] supports a crash between the writes of one step, writes that are not synced, and history variables.
//!   With an [`Exchange`], it also has queries that any peer may answer. The built-in systems implement it.
//! - [`Replica`] supports symmetry reduction for a node that has one timer and whose whole state is durable.
//!
//! [`Check::cluster`](crate::Check::cluster) starts the check of a cluster. It checks the properties that
//! you gave to [`Cluster::new`], and memoizes each node's steps, so predicates and nodes must have no side effects.
//! `--bound` changes `replicas`, `calls` and the maximum number of each fault.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use concord_search::identifier::Identifier;
use concord_search::memo::Machine;
use concord_search::model::logged::{Candidates, Request};
use concord_search::model::{
    Bound, Bounds, Checkable, Claim, Deepening, Lane, Mark, ModelExtension, PREEMPTIONS, Predicate,
    Restore, SCRIPT, Tabling, UNBOUNDED, Wanted, withheld,
};
use concord_search::omission::Omission;
use concord_search::readable;
use concord_search::restriction::Restriction;
use serde_json::Value;
use stateright::{Model, Path, Property};

mod actions;
mod bounds;
mod change;
mod departures;
mod environment;
mod exchange;
pub(crate) mod extension;
mod interruption;
mod link_fault;
mod logged;
mod memo;
mod network;
mod outage;
mod predicates;
mod protocol;
mod replica;
pub(crate) mod saved_counterexamples;
mod schedule;
mod script;
mod shown;
mod state;
mod structural;
mod symmetry;
mod transition;
pub(crate) mod wording;

pub use actions::{Action, ActionOf, letter};
pub use bounds::{ClientProgram, ClusterBounds, Faults, Links, Order, Publications, Timers};
pub use exchange::Exchange;
pub use network::{Network, Packet};
pub use protocol::{Cause, Effect, Event, Protocol, Seen, call_of, changing, token};
pub use replica::{Outbox, Replica, Replicas, replicas};
pub use state::{Client, Counts, Host, Running, State};

use environment::{Environment, TIMER_MESSAGES};
use extension::ProtocolExtension as _;
use memo::Memoized;
use outage::Outages;
use saved_counterexamples::{IDENTICAL_CALLS, RESERVED_POINTS};
use script::Script;
use shown::Audience;

/// A cluster of nodes that run the protocol `P`.
#[derive(Debug)]
pub struct Cluster<P: Protocol> {
    pub protocol: P,
    /// The cluster's size, workload and fault budgets.
    pub bounds: ClusterBounds<P>,
    /// The function that returns the cluster's properties. Predicates read their parameters from the cluster.
    pub claims: fn(&Self) -> Vec<Claim<Self>>,
    /// The names of the protocol's crash points; see [`Protocol::crash_points`].
    crash_points: Vec<&'static str>,
    /// The nodes that symmetry reduction treats as interchangeable.
    listeners: Vec<u8>,
    outages: Outages,
    environment: Environment,
    /// The maximum number of [preemptions](schedule), if there is one.
    preemptions: Option<u8>,
    script: Script<P>,
    /// Whether a message was ever merged with an equal one, which the restrictions report.
    has_merged: AtomicBool,
    /// The value of the bound [`IDENTICAL_CALLS`].
    identical_calls: u8,
    /// Whether a bound was set by name. The kinds in [`ClusterBounds::never`] may then occur, so they are optional.
    has_changed_bounds: bool,
}

impl<P: Protocol> Cluster<P> {
    /// Creates a cluster.
    ///
    /// # Panics
    ///
    /// If there are more than 8 replicas, 31 crash points, 255 clients or 255 calls of one client, if a client's
    /// node does not exist, or if a crash point is named `back_up` or `lose_data`.
    #[must_use]
    pub fn new(
        protocol: P,
        bounds: ClusterBounds<P>,
        claims: fn(&Self) -> Vec<Claim<Self>>,
    ) -> Self {
        let crash_points = protocol.crash_points();
        assert!(
            bounds.replicas <= 8,
            "at most 8 replicas are supported, got {}",
            bounds.replicas
        );
        assert!(
            crash_points.len() <= 31,
            "at most 31 crash points are supported"
        );
        for point in &crash_points {
            assert!(
                !RESERVED_POINTS.contains(point),
                "`{point}` is the name of a fault, and cannot name a crash point"
            );
        }
        assert!(
            bounds.clients.len() <= 255,
            "at most 255 clients are supported"
        );
        for client in &bounds.clients {
            assert!(
                client.node < bounds.replicas,
                "a client calls a node that does not exist"
            );
            assert!(
                client.calls.len() <= 255,
                "at most 255 calls per client are supported"
            );
        }
        Self {
            protocol,
            bounds,
            claims,
            crash_points,
            listeners: Vec::new(),
            outages: Outages::default(),
            environment: Environment::default(),
            preemptions: None,
            script: Script::new(Vec::new()),
            has_merged: AtomicBool::new(false),
            identical_calls: 0,
            has_changed_bounds: false,
        }
    }
}

/// Kinds of action that do not depend on the protocol.
const KINDS: &[&str] = &[
    "start",
    "deliver",
    "duplicate",
    "lose",
    "answer",
    "corrupt_answer",
    "give_up",
    "fail_query",
    "publish",
    "fail_publish",
    "crash",
    "lose_data",
    "close",
    "partition",
    "heal",
    outage::BACK_UP,
    outage::DIE,
    outage::CUT_LINK,
    link_fault::DROP,
];

impl<P: Protocol> Model for Cluster<P> {
    type State = State<P>;
    type Action = Action<P>;

    fn init_states(&self) -> Vec<State<P>> {
        self.initial_states()
    }

    fn actions(&self, state: &State<P>, actions: &mut Vec<Action<P>>) {
        self.enabled(state, actions);
    }

    fn next_state(&self, last: &State<P>, action: Action<P>) -> Option<State<P>> {
        self.execute(last, &action)
    }

    fn format_action(&self, action: &Action<P>) -> String {
        self.text(action)
    }

    fn format_step(&self, last: &State<P>, action: Action<P>) -> Option<String> {
        let next = self.execute(last, &action)?;
        let states = [last, &next].map(|state| self.shown(state, Audience::People));
        Some(readable::changes(&states[0], &states[1]).join("\n"))
    }

    fn as_svg(&self, path: Path<State<P>, Action<P>>) -> Option<String> {
        Some(self.sequence_diagram(&path.into_vec()))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        withheld(&(self.claims)(self))
    }
}

impl<P: Protocol> Checkable for Cluster<P> {
    fn bounds(&self) -> Bounds {
        self.printed_bounds()
    }

    fn kinds(&self) -> Vec<&'static str> {
        self.declared_kinds()
    }

    fn knows(&self, kind: &str) -> bool {
        self.kinds().contains(&kind)
            || KINDS.contains(&kind)
            || self.protocol.tick_names().contains(&kind)
            || self.protocol.damage_names().contains(&kind)
    }

    fn is_optional(&self, kind: &str) -> bool {
        // A single node can only send to itself.
        let is_idle = self.bounds.replicas == 1 && ["deliver", "duplicate", "lose"].contains(&kind);
        self.protocol.is_optional(kind)
            || self.bounds.never.contains(&kind)
            || self.is_real() && (is_idle || kind == link_fault::DROP)
    }

    fn kind_of(&self, action: &Action<P>) -> &'static str {
        self.kind(action)
    }

    fn instance_of(&self, action: &Action<P>) -> u64 {
        self.instance(action, &Identifier::default())
    }

    fn may_terminate(&self, state: &State<P>) -> bool {
        self.clients_done(state)
    }

    fn describe(&self, action: &Action<P>) -> String {
        self.text(action)
    }

    fn describe_step(&self, state: &State<P>, action: &Action<P>) -> Option<String> {
        self.step_text(state, action)
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        (self.claims)(self)
    }

    fn readable(&self, state: &State<P>) -> Value {
        self.shown(state, Audience::Logs)
    }

    fn displayed(&self, state: &State<P>) -> Value {
        self.shown(state, Audience::People)
    }

    fn views(&self, state: &State<P>) -> Vec<(String, String)> {
        let view = |(node, host): (u8, &std::sync::Arc<Host<P>>)| {
            let view = self
                .protocol
                .view(&host.written(&self.protocol), host.machine.as_ref());
            Some((letter(node).to_string(), view?))
        };
        (0..).zip(&state.hosts).filter_map(view).collect()
    }

    fn logged_state(&self, state: &State<P>) -> Value {
        let mut nodes = serde_json::Map::new();
        for (node, host) in (0..).zip(&state.hosts) {
            let Some(logged) = self.protocol.logged(&host.written(&self.protocol)) else {
                return self.readable(state);
            };
            nodes.insert(letter(node).into(), logged);
        }
        nodes.into()
    }

    fn unreduced_actions(&self, state: &State<P>, actions: &mut Vec<Action<P>>) {
        self.all_actions(state, actions);
    }

    fn logged_counters(&self) -> &'static [&'static str] {
        self.protocol.logged_counters()
    }

    fn lanes(&self, initial: &State<P>) -> Vec<Lane> {
        self.all_lanes(initial)
    }

    fn marks(&self, states: &[State<P>], actions: &[Action<P>]) -> Vec<Vec<Mark>> {
        self.all_marks(states, actions)
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        // Callers request the setters only to use one.
        self.has_changed_bounds = true;
        let mut changeable = self
            .bounds
            .changeable(&self.protocol, self.identical_calls > 0);
        changeable.push((IDENTICAL_CALLS, Bound::number(&mut self.identical_calls)));
        changeable
            .extend((self.outages.named()).map(|(name, budget)| (name, Bound::number(budget))));
        if self.environment.is_real {
            changeable.push((TIMER_MESSAGES, self.environment.timer_bound()));
        }
        if self.protocol.extension().has_default_order() {
            let preemptions = &mut self.preemptions;
            let set = |count: u64| {
                let count = (count != UNBOUNDED)
                    .then(|| u8::try_from(count))
                    .transpose();
                *preemptions = count.map_err(|error| error.to_string())?;
                Ok(())
            };
            changeable.push((PREEMPTIONS, Bound::by(set)));
            changeable.push((SCRIPT, self.script.bound()));
        }
        changeable
    }

    fn restrictions(&self, occurred: &dyn Fn(&str) -> bool) -> Vec<Restriction> {
        let mut restrictions = self.network_restrictions(occurred);
        restrictions.extend(self.protocol.restrictions());
        restrictions
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        let mut faults = self.fault_kinds();
        faults
            .retain(|(_, kinds)| kinds.is_empty() || !kinds.iter().all(|it| self.is_optional(it)));
        faults
    }

    fn omissions(&self) -> Vec<Omission> {
        self.protocol.omissions()
    }

    fn use_symmetry(&mut self) -> Result<(), String> {
        self.listeners = self.interchangeable()?;
        Ok(())
    }

    fn representative(&self, state: &State<P>) -> Option<State<P>> {
        (!self.listeners.is_empty()).then(|| self.sorted(state))
    }

    fn extension(&self) -> &impl ModelExtension<Self> {
        self
    }
}

impl<P: Protocol> ModelExtension<Self> for Cluster<P> {
    fn exact_instance_of(&self, _: &Self, action: &Action<P>, keys: &Identifier) -> u64 {
        self.instance(action, keys)
    }

    fn logged_actions(
        &self,
        state: &State<P>,
        request: &Request<'_>,
    ) -> Option<Candidates<Action<P>>> {
        self.line_actions(state, request)
    }

    fn logged_step(&self, _: &Self, state: &State<P>, action: Action<P>) -> Option<State<P>> {
        self.line_step(state, &action)
    }

    fn lifts(&self, bound: &str) -> bool {
        let mut faults = self.bounds.faults.named().into_iter();
        bound == "calls" || faults.any(|(name, _)| name == bound)
    }

    fn snapshot_bounds(&self) -> Option<Restore<Self>> {
        let saved = (
            self.bounds.clone(),
            self.listeners.clone(),
            self.outages,
            self.environment,
            self.preemptions,
            self.identical_calls,
            self.has_changed_bounds,
        );
        Some(Box::new(move |cluster| {
            (
                cluster.bounds,
                cluster.listeners,
                cluster.outages,
                cluster.environment,
                cluster.preemptions,
                cluster.identical_calls,
                cluster.has_changed_bounds,
            ) = saved.clone();
            cluster.script.reset();
            // The next search may merge nothing.
            *cluster.has_merged.get_mut() = false;
        }))
    }

    fn premises(&self) -> Vec<(Omission, Predicate<Self>)> {
        // A restart has no action kind of its own.
        let restarts = self.outages.restarts;
        let has_restarted: Predicate<Self> =
            |_, state| state.hosts.iter().any(|host| host.outages().restarts > 0);
        let omission = Omission::of_fault("restarts", restarts);
        Vec::from_iter((restarts > 0).then_some((omission, has_restarted)))
    }

    fn deepening(&self) -> Vec<Deepening> {
        self.deepenings()
    }

    fn times(&self, states: &[State<P>], actions: &[Action<P>]) -> Vec<Duration> {
        self.protocol.extension().times(self, states, actions)
    }

    fn spurious(
        &self,
        property: &str,
        states: &[State<P>],
        actions: &[Action<P>],
        cycle_start: Option<usize>,
    ) -> Option<String> {
        cycle_start
            .and_then(|start| self.starved_timer(&states[start..], &actions[start..]))
            .or_else(|| self.starved_step(&states[cycle_start?..]))
            .or_else(|| {
                self.protocol
                    .extension()
                    .spurious(self, property, states, actions, cycle_start)
            })
    }

    fn hash_doubt(&self) -> Option<&'static str> {
        Some("concord cannot test it inside the state of a cluster")
    }

    fn tabling<'a>(&'a self, wanted: Wanted<'a, Self>) -> Option<Tabling<'a>> {
        // The observer may read all of both states, so no two transitions could share its result.
        if self.protocol.extension().observes_transitions() {
            return None;
        }
        let mut machine = Machine::default();
        let learner = Memoized::new(self, wanted, &mut machine);
        Some(Tabling(Box::new(learner), machine))
    }
}
