//! Adapts a node program, which runs as a child process, to the CRDT check.

use std::panic::resume_unwind;
use std::sync::{Arc, Once};

use concord_checker::Check;
use concord_checker::checker::{Checkable as _, abort_check};
use concord_checker::cluster::letter;
use concord_checker::crdt::{self, Convergence, ConvergenceModel, Replicated};
use concord_node::internal::{
    CrdtOptions, Delivery, Evaluation, Event, Failure, Features, Json, LiveRuntime as _, NodeState,
    Reaction, Step, Table, inputs, with_facts,
};

use crate::live_crdt::{self, Offer, Validated, View};
use crate::session::Sessions;
use crate::side_messages::{Point, SideMessages};
use crate::{Scenario, specifications};

/// The size of the search that precedes the walks.
const VALIDATED_OPERATIONS: usize = 2;
const VALIDATED_STATES: usize = 1_000;

pub(crate) fn check(
    table: &Arc<Table>,
    sessions: &Arc<Sessions>,
    scenario: &Scenario,
    options: &CrdtOptions,
    features: &Features,
) -> Check<ConvergenceModel> {
    let listed = scenario
        .listed_calls()
        .unwrap_or_else(|| vec![vec![Json::new(1)]]);
    let mut calls = listed.concat();
    calls.sort();
    calls.dedup();
    let fixed_ops: Option<Arc<[Json]>> = (!features.has_ops).then(|| calls.into());
    let mut searched = bounded(
        memoized(table, options, fixed_ops.clone()),
        scenario,
        options,
    );
    let live = live_crdt::convergence(sessions, options, fixed_ops);
    let mut live = bounded(live, scenario, options).audit(scenario.audit);
    for name in options.specifications() {
        let specification = specifications::named(table, name.as_str().unwrap_or_default());
        let body = |op: &Offer| Some(op.body());
        live = live.satisfies(
            specification
                .clone()
                .project(body, |view: &View| view.json().clone()),
        );
        searched = searched.satisfies(specification);
    }
    for name in invariants(features) {
        let sessions = Arc::clone(sessions);
        live = live.walk_invariant(name, move |views| {
            let views = views.iter().map(|view| view.json().clone());
            violation(name, views.collect(), |evaluation| {
                sessions.violation(&evaluation)
            })
        });
    }
    let timers = if options.merges.or(options.requests).is_some() {
        "timers fire only to sync, all at once"
    } else {
        "no timers"
    };
    let mut restrictions = vec![
        "atomic sends, which arrive together",
        "messages of starts and restarts are lost",
    ];
    restrictions.extend(
        options
            .merges
            .map(|_| "a merge leaves its sender unchanged"),
    );
    restrictions.push(timers);
    let mut check = with_invariants(searched.model(), table, features);
    for restriction in &restrictions {
        check = check.restriction(*restriction);
    }
    for steps in live.walk_only_steps() {
        check = check.restriction(steps);
    }
    let small = searched.operations(VALIDATED_OPERATIONS).model();
    let table = Arc::clone(table);
    let validate = move || {
        // A violation is left to the walks.
        let _ = small.clone().check().max_states(VALIDATED_STATES).run();
        if let Some(error) = table.error() {
            abort_check(error);
        }
    };
    check.simulator(Arc::new(Validated {
        simulator: live.simulator(),
        sessions: Arc::clone(sessions),
        validate: Box::new(validate),
        restrictions,
        once: Once::new(),
    }))
}

fn delivery(options: &CrdtOptions) -> crdt::Delivery {
    match options.delivery {
        None if options.merges.max(options.requests) > Some(0) => crdt::Delivery::Never,
        None | Some(Delivery::Causal) => crdt::Delivery::Causal,
        Some(Delivery::PerSender) => crdt::Delivery::PerSender,
        Some(Delivery::Any) => crdt::Delivery::Any,
        Some(Delivery::Never) => crdt::Delivery::Never,
    }
}

/// Sets the bounds that need no callback.
fn bounded<R: Replicated + 'static>(
    check: Convergence<R>,
    scenario: &Scenario,
    options: &CrdtOptions,
) -> Convergence<R> {
    let replicas = scenario.node_count().into();
    let mut check = check
        .default_replicas(replicas)
        .duplicates(options.duplicates);
    if !scenario.has_open_nodes() {
        check = check.replicas(replicas);
    }
    if let Some(operations) = options.operations {
        check = check.operations(operations);
    }
    check.delivery(delivery(options))
}

/// Returns the check of replicas whose steps the table memoizes, with the callbacks that the options need.
fn memoized(
    table: &Arc<Table>,
    options: &CrdtOptions,
    fixed_ops: Option<Arc<[Json]>>,
) -> Convergence<Replica> {
    let syncs = options.merges.or(options.requests).is_some();
    let is_causal = delivery(options) == crdt::Delivery::Causal;
    let side_messages = Arc::new(SideMessages::new(Arc::clone(table)));
    let table = Arc::clone(table);
    let new = move |node: usize, nodes: usize| Replica {
        table: Arc::clone(&table),
        state: react(&table, &Step::start(node as u8, nodes as u8)).0,
        side_messages: Arc::clone(&side_messages),
        calls: 0,
        fixed_ops: fixed_ops.clone(),
        syncs,
        is_causal,
    };
    let mut check = Convergence::sized(new).reloads(options.reloads, |mut replica: Replica| {
        replica.take(&replica.state.restart());
        replica
    });
    if let Some(count) = options.merges {
        check = check.merges(count, Replica::send_state);
    }
    if let Some(count) = options.requests {
        check = check.requests(count, Replica::fire_timers, Replica::reply);
    }
    check
}

/// Returns the names of the node's invariants that read only the views.
fn invariants(features: &Features) -> Vec<&'static str> {
    let predicates = features.predicates.iter();
    let invariants = predicates.filter(|predicate| !predicate.reads_calls);
    invariants.map(|predicate| predicate.name).collect()
}

/// Returns why the views violate an invariant, if `evaluate` says that they do.
fn violation(
    name: &'static str,
    views: Vec<Json>,
    evaluate: impl FnOnce(Evaluation) -> Option<String>,
) -> Option<String> {
    let why = evaluate(Evaluation {
        name,
        views: views.iter().cloned().map(Some).collect(),
        operations: None,
    })?;
    let readings = (0..).zip(views);
    let readings = readings.map(|(node, view)| format!("{} reads {view}", letter(node)));
    Some(with_facts(&why, Vec::from_iter(readings).join(", ")))
}

/// Returns the check of the model and of the node's invariants.
fn with_invariants(
    mut model: ConvergenceModel,
    table: &Arc<Table>,
    features: &Features,
) -> Check<ConvergenceModel> {
    let names = invariants(features);
    if !names.is_empty() {
        // An invariant reads all nodes at once, so it needs every interleaving.
        model = model.unreduced();
    }
    let mut check = model.check();
    for name in names {
        let table = Arc::clone(table);
        let violation = move |model: &ConvergenceModel, state: &_| {
            // A node that has failed has no view, and violates `no_panic` instead.
            let views = model.views(state).into_iter();
            let views = views.map(|(_, text)| serde_json::from_str(&text).ok());
            violation(name, views.collect::<Option<_>>()?, |evaluation| {
                table.violation(evaluation)
            })
        };
        let explanation = violation.clone();
        check = check
            .always(name, move |model, state| violation(model, state).is_none())
            .stated("This invariant of the node holds for the views of all nodes.")
            .explains(move |model, state| explanation(model, state).unwrap_or_default());
    }
    check
}

#[derive(Clone)]
struct Replica {
    table: Arc<Table>,
    state: NodeState,
    side_messages: Arc<SideMessages>,
    /// The number of calls so far, also across restarts.
    calls: u32,
    /// The operations to use if the node offers no `ops` itself.
    fixed_ops: Option<Arc<[Json]>>,
    /// Whether the check fires timers.
    syncs: bool,
    /// Whether the messages of a call arrive before any message that they cause.
    is_causal: bool,
}

/// The messages of one call, of one round of timers, or of one reply.
struct Batch {
    /// The state in which the sender continues.
    sender: NodeState,
    sends: Vec<(u8, Json)>,
    is_call: bool,
}

/// Returns the result of a step. An exception of the node becomes a panic, which the check reports with its steps.
fn react(table: &Table, step: &Step) -> (NodeState, Vec<(u8, Json)>) {
    let Reaction { answer, after } = &*table.react(step);
    match (after, &answer.failure) {
        (Some(after), _) => (after.clone(), answer.sends.clone()),
        (_, Some(Failure::Error(text) | Failure::Assertion(text))) => {
            resume_unwind(Box::new(text.trim_end().to_owned()))
        }
        (None, None) => table.abort(format_args!(
            "the CRDT check supports no random choices; remove the scenario's table `crdt`\n{}",
            inputs(&step.history())
        )),
    }
}

impl Replica {
    fn node(&self) -> u8 {
        self.state.origin().node
    }

    /// Takes a step, and returns the messages that it sends.
    fn take(&mut self, step: &Step) -> Vec<(u8, Json)> {
        let (after, sends) = react(&self.table, step);
        self.side_messages
            .connect(Point::State(self.state.clone()), &after);
        self.state = after;
        sends
    }

    fn handle(&mut self, events: impl IntoIterator<Item = Event>) -> Batch {
        let mut sends = Vec::new();
        for event in events {
            sends.extend(self.take(&self.state.step(event)));
        }
        for (_, body) in sends.extract_if(.., |(to, _)| *to == self.node()) {
            self.side_messages
                .send(self.node(), &body, Point::State(self.state.clone()));
        }
        Batch {
            sender: self.state.clone(),
            sends,
            is_call: false,
        }
    }

    fn fire_timers(&mut self) -> Batch {
        let is_new = self.state.origin().input.event == Event::Start;
        let timers = self.state.timers.clone().into_iter();
        let batch = self.handle(timers.map(|timer| Event::Timer { name: timer.name }));
        if !is_new {
            self.check_broadcast(&batch, "its timers");
        }
        batch
    }

    /// Returns the messages of the timers, without the timers' effect on the node.
    fn send_state(&self) -> Batch {
        let batch = self.clone().fire_timers();
        if batch.sender.view != self.state.view {
            self.table.abort(format_args!(
                "`merges` needs timers that only send the state, but these change the view\n{}",
                inputs(&batch.sender.origin().history())
            ));
        }
        Batch {
            sender: self.state.clone(),
            ..batch
        }
    }

    /// Delivers a request, and returns the messages for its sender.
    fn reply(&mut self, request: &Batch) -> Batch {
        let mut reply = self.deliver(request);
        let requester = request.sender.origin().node;
        let others = Vec::from_iter(reply.sends.extract_if(.., |(to, _)| *to != requester));
        self.send_aside(&others, request);
        reply
    }

    /// Sends messages that the model has no steps for, in response to `cause`.
    fn send_aside(&self, sends: &[(u8, Json)], cause: &Batch) {
        for (to, body) in sends {
            let earliest = if *to == cause.sender.origin().node {
                Point::State(cause.sender.clone())
            } else if cause.is_call && self.is_causal {
                Point::Receipt(cause.sender.clone(), *to)
            } else {
                self.side_messages.start(&self.state, *to)
            };
            self.side_messages.send(self.node(), body, earliest);
        }
    }

    /// Delivers the messages for this node, and returns those that it sends in response.
    fn deliver(&mut self, batch: &Batch) -> Batch {
        let (node, from) = (self.node(), batch.sender.origin().node);
        let own = batch.sends.iter().filter(|(to, _)| *to == node);
        self.handle(own.map(|(_, body)| Event::Receive {
            from,
            body: body.clone(),
        }))
    }

    /// Aborts the check unless the batch has a message for every peer. A peer without one would wrongly count as up to
    /// date.
    fn check_broadcast(&self, batch: &Batch, source: &str) {
        let origin = self.state.origin();
        let is_left_out =
            |peer: &u8| *peer != origin.node && batch.sends.iter().all(|(to, _)| to != peer);
        if let Some(peer) = (0..origin.nodes).find(is_left_out) {
            self.table.abort(format_args!(
                "the CRDT check needs a message to every other node, but node {} sends none to node {peer} from {source}\n{}",
                origin.node,
                inputs(&origin.history())
            ));
        }
    }
}

impl Replicated for Replica {
    type Op = Json;
    type Message = Batch;
    type Value = Json;

    fn ops(&self, fresh: char) -> Vec<Json> {
        let ops = self.fixed_ops.as_deref().unwrap_or(&self.state.ops).iter();
        let updates = ops.filter(|op| op["type"] != "read");
        updates.map(|op| op.with_fresh(fresh)).collect()
    }

    fn apply(&mut self, op: &Json) -> Option<Batch> {
        let before = self.state.clone();
        let id = self.calls * u32::from(before.origin().nodes) + u32::from(self.node());
        self.calls += 1;
        let mut batch = self.handle([Event::Call {
            id,
            body: op.clone(),
        }]);
        batch.is_call = true;
        if batch.sends.is_empty() {
            if !self.syncs && !self.state.timers.is_empty() && self.state.view != before.view {
                self.table.abort("a call sends nothing and a timer is set, so the scenario's table `crdt` needs `merges` or `requests`");
            }
            return None;
        }
        self.check_broadcast(&batch, "a call");
        Some(batch)
    }

    fn receive(&mut self, batch: &Batch) {
        let responses = self.deliver(batch);
        if batch.is_call {
            self.side_messages.connect(
                Point::Receipt(batch.sender.clone(), self.node()),
                &self.state,
            );
        }
        self.send_aside(&responses.sends, batch);
    }

    fn value(&self) -> Json {
        let view = self.state.view.clone();
        view.unwrap_or_else(|| {
            self.table
                .abort("the CRDT check needs a `view` in every answer")
        })
    }
}
