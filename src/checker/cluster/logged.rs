//! Cluster actions for log validation. A log may record more than the bounds allow: calls outside the clients'
//! programs, timeouts and deliveries at any time, and faults beyond their budgets.

use concord_search::model::logged::{ANY_KIND, Candidates, Request};
use serde::Deserialize as _;
use serde_json::Value;

use super::Cluster;
use super::actions::{Action, ActionOf, cost};
use super::bounds::{Faults, Links, Timers, node_of};
use super::protocol::Protocol;
use super::state::{Client, State};
use super::transition::{Workload, pair};

/// The kinds of action that no bound restricts.
const FREE: &[&str] = &["start", "answer", "give_up", "publish", "heal"];

impl<P: Protocol> Cluster<P> {
    /// Returns the candidate actions for a log line, or `None` if the ordinarily enabled actions suffice.
    pub(super) fn line_actions(
        &self,
        state: &State<P>,
        request: &Request<'_>,
    ) -> Option<Candidates<Action<P>>> {
        let kinds = || request.line.kinds.iter().map(String::as_str);
        let is_call = |kind| {
            self.program_calls()
                .any(|it| self.protocol.call_name(it) == kind)
        };
        let ticks = self.protocol.tick_names();
        let is_free = |kind| {
            FREE.contains(&kind)
                || kind == "deliver" && self.bounds.links == Links::Concurrent
                || ticks.contains(&kind)
                    && self.bounds.timers == Timers::Anytime
                    && self.environment.timer_messages == 0
        };
        // Hidden steps stay within the workload, or they could explain almost any state.
        if kinds().all(is_free) || request.is_hidden && !request.lifts_bounds {
            return None;
        }
        let mut open = self.with_idle_clients(state);
        let mut actions = self.any_calls(&open, request.line.args);
        if !kinds().all(is_call) {
            if request.lifts_bounds {
                open.left = state.left.at_least_one();
            }
            let calls = std::mem::take(&mut actions);
            self.atomic_actions(&open, &mut actions);
            actions.retain(|action| !matches!(action, ActionOf::Call { .. }));
            actions.extend(calls);
            self.untimely_actions(&open, &mut actions);
            if self.may_interrupt(&open) {
                self.crashes_during(&open, 0, &mut actions, Workload::Any);
            }
        }
        actions.retain(|it| kinds().any(|kind| kind == ANY_KIND || kind == self.kind(it)));
        let with_bound = |action| {
            let bound = self.exceeded(state, &action, request.is_hidden);
            (action, bound)
        };
        Some(actions.into_iter().map(with_bound).collect())
    }

    /// Returns the state after an action, ignoring the clients' programs and the fault budgets.
    pub(super) fn line_step(&self, state: &State<P>, action: &Action<P>) -> Option<State<P>> {
        if matches!(action, ActionOf::Start { node } if state.hosts[usize::from(*node)].lives == u8::MAX)
        {
            return None;
        }
        let mut open = match action.step() {
            ActionOf::Call { .. } => self.with_idle_clients(state),
            _ => state.clone(),
        };
        open.left = state.left.at_least_one();
        let mut next = self.execute_in(&open, action, Workload::Any)?;
        next.left = next.left.at_most(&state.left);
        Some(next)
    }

    pub(super) fn node_of(&self, client: u8) -> usize {
        node_of(&self.bounds.clients, usize::from(client))
    }

    /// Appends the timeouts and deliveries that [`Timers`] and [`Links`] postpone.
    fn untimely_actions(&self, state: &State<P>, actions: &mut Vec<Action<P>>) {
        let turn = self.next_pair(state);
        for (node, machine) in state.machines() {
            let node = node as u8;
            let ticks = self.protocol.ticks(machine).into_iter();
            let ticks = ticks.filter(|tick| !self.fires(state, node, tick));
            actions.extend(ticks.map(|tick| ActionOf::Tick { node, tick }));
            if self.bounds.links == Links::InTurn {
                let pairs = (0..state.hosts.len() as u8).map(|from| Some(pair(node, from)));
                let mut arrivals = Vec::new();
                for pair in pairs.filter(|pair| *pair != turn) {
                    self.arrivals(state, pair, node, &mut arrivals);
                }
                actions.extend(arrivals.into_iter().filter(|it| self.actor(it).is_some()));
            }
        }
    }

    pub(super) fn program_calls(&self) -> impl Iterator<Item = &P::Call> {
        self.bounds.clients.iter().flat_map(|client| &client.calls)
    }

    /// Returns a copy of the state in which every node has a client, and whose call counters wrap around.
    fn with_idle_clients(&self, state: &State<P>) -> State<P> {
        let mut state = state.clone();
        if !(0..self.bounds.replicas).all(|node| self.has_program(node)) {
            let clients = self.bounds.clients.len() + self.bounds.replicas;
            state.clients.resize(clients.min(256), Client::default());
        }
        for client in state.clients.iter_mut().filter(|client| !client.waiting) {
            client.made %= u8::MAX;
        }
        state
    }

    fn has_program(&self, node: usize) -> bool {
        self.bounds.clients.iter().any(|client| client.node == node)
    }

    /// Returns the candidate calls for a log line: for each client, every call of any program, with the logged
    /// arguments substituted.
    fn any_calls(&self, state: &State<P>, args: &Value) -> Vec<Action<P>> {
        let logged = &args["call"];
        let mut calls = Vec::from_iter(
            P::Call::deserialize(logged)
                .ok()
                .filter(|_| !logged.is_null()),
        );
        for call in self.program_calls() {
            let changed = serde_json::to_value(call)
                .ok()
                .filter(|_| !logged.is_null());
            let changed =
                changed.and_then(|json| P::Call::deserialize(&overlay(json, logged)).ok());
            let call = changed.unwrap_or_else(|| call.clone());
            if !calls.contains(&call) {
                calls.push(call);
            }
        }
        let programs = self.bounds.clients.len();
        let clients = (0..state.clients.len())
            .filter(|client| *client < programs || !self.has_program(client - programs));
        let actions = clients.flat_map(|client| {
            calls.iter().map(move |call| ActionOf::Call {
                client: client as u8,
                call: call.clone(),
            })
        });
        actions
            .filter(|action| self.is_possible(state, action, Workload::Any))
            .collect()
    }

    /// Returns the name of the bound that an action exceeds, if any.
    fn exceeded(
        &self,
        state: &State<P>,
        action: &Action<P>,
        is_hidden: bool,
    ) -> Option<&'static str> {
        let step = action.step();
        let restriction = match step {
            ActionOf::Call { .. } => Some("calls"),
            ActionOf::Tick { .. } => Some("timers"),
            ActionOf::Deliver { .. } | ActionOf::Duplicate { .. } | ActionOf::Damage { .. } => {
                Some("links")
            }
            _ => None,
        };
        if is_hidden && restriction.is_some() && !self.is_possible(state, step, Workload::Programs)
        {
            return restriction;
        }
        let exhausted = |cost: Faults| {
            let mut budgets = cost.named().into_iter().zip(state.left.named());
            budgets.find_map(|((name, cost), (_, left))| (cost > left).then_some(name))
        };
        exhausted(cost(action)).or_else(|| exhausted(cost(step)))
    }
}

/// Overwrites the fields of a call's JSON form with their logged values. Converts between numbers and strings, because
/// logs often have one for the other.
fn overlay(mut call: Value, logged: &Value) -> Value {
    match (&mut call, logged) {
        (Value::Object(fields), Value::Object(logged)) => {
            for (name, field) in fields {
                if let Some(logged) = logged.get(name) {
                    *field = overlay(field.take(), logged);
                }
            }
            call
        }
        (Value::Array(elements), Value::Object(logged)) => {
            for (index, element) in elements.iter_mut().enumerate() {
                if let Some(logged) = logged.get(&index.to_string()) {
                    *element = overlay(element.take(), logged);
                }
            }
            call
        }
        (Value::Number(_), Value::String(text)) => text.parse().unwrap_or(call),
        (Value::String(_), Value::Number(number)) => number.to_string().into(),
        _ => logged.clone(),
    }
}
