//! Adapts a node program, which runs as a child process, to the CRDT check.

use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use concord_checker::Check;
use concord_checker::checker::set_bound;
use concord_checker::crdt::{self, Convergence, ConvergenceModel, Replicated};

use crate::json::Json;
use crate::protocol::{Event, Failure};
use crate::scenario::{CrdtOptions, Delivery};
use crate::table::{NodeState, Reaction, Step, Table, inputs};
use crate::{Scenario, specifications};

pub(crate) fn check(
    table: &'static Table,
    scenario: &Scenario,
    options: &CrdtOptions,
    has_ops: bool,
) -> Check<ConvergenceModel> {
    let listed = scenario
        .listed_calls()
        .unwrap_or_else(|| vec![vec![Json::new(1)]]);
    let mut calls = listed.concat();
    calls.sort();
    calls.dedup();
    let fixed_ops: Option<Arc<[Json]>> = (!has_ops).then(|| calls.into());
    // The constructor gets only an index, but requests carry the number of nodes, which `--bound` can change.
    let nodes = Arc::new(AtomicU8::new(scenario.nodes()));
    let (for_new, for_get) = (Arc::clone(&nodes), Arc::clone(&nodes));
    let syncs = options.merges.or(options.requests).is_some();
    let new = move |node: usize| {
        let start = Step::start(node as u8, for_new.load(Ordering::Relaxed));
        let (state, fixed_ops) = (react(table, &start).0, fixed_ops.clone());
        Replica {
            table,
            state,
            fixed_ops,
            syncs,
        }
    };
    let mut check = Convergence::new(new)
        .replicas(scenario.nodes().into())
        .operations(options.operations.unwrap_or(3))
        .duplicates(options.duplicates)
        .delivery(match options.delivery {
            None if syncs => crdt::Delivery::Never,
            None | Some(Delivery::Causal) => crdt::Delivery::Causal,
            Some(Delivery::PerSender) => crdt::Delivery::PerSender,
            Some(Delivery::Any) => crdt::Delivery::Any,
            Some(Delivery::Never) => crdt::Delivery::Never,
        })
        .reloads(options.reloads, |mut replica: Replica| {
            replica.state = react(replica.table, &replica.state.restart()).0;
            replica
        });
    if let Some(count) = options.merges {
        check = check.merges(count, |replica| replica.clone().fire_timers());
    }
    if let Some(count) = options.requests {
        check = check.requests(count, Replica::fire_timers, Replica::deliver);
    }
    for name in options.specifications() {
        check = check.satisfies(specifications::named(
            table,
            name.as_str().unwrap_or_default(),
        ));
    }
    let set = move |model: &mut ConvergenceModel, count| {
        set_bound(model, "replicas", count)?;
        nodes.store(count as u8, Ordering::Relaxed);
        Ok(())
    };
    let get = move |_: &ConvergenceModel| for_get.load(Ordering::Relaxed).into();
    Check::from(check).parameter_fn("replicas", get, set)
}

#[derive(Clone)]
struct Replica {
    table: &'static Table,
    state: NodeState,
    /// The operations to use if the node offers no `ops` itself.
    fixed_ops: Option<Arc<[Json]>>,
    /// Whether the check fires timers.
    syncs: bool,
}

/// The messages of one call, of one round of timers, or of one reply.
struct Batch {
    from: u8,
    sends: Vec<(u8, Json)>,
}

/// Returns the result of a step. An exception of the node becomes a panic, which the check reports with its steps.
fn react(table: &Table, step: &Step) -> (NodeState, &'static [(u8, Json)]) {
    let Reaction { answer, after } = table.react(step);
    match (after, &answer.failure) {
        (Some(after), _) => (*after, &answer.sends),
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

    fn handle(&mut self, events: impl IntoIterator<Item = Event>) -> Batch {
        let mut sends = Vec::new();
        for event in events {
            let (after, sent) = react(self.table, &self.state.step(event));
            self.state = after;
            sends.extend_from_slice(sent);
        }
        Batch {
            from: self.node(),
            sends,
        }
    }

    fn fire_timers(&mut self) -> Batch {
        let is_new = self.state.origin().input.event == Event::Start;
        let timers = self.state.timers.clone().into_iter();
        let batch = self.handle(timers.map(|name| Event::Timer { name }));
        if !is_new {
            self.check_broadcast(&batch, "its timers");
        }
        batch
    }

    /// Delivers the messages for this node, and returns those that it sends in response.
    fn deliver(&mut self, batch: &Batch) -> Batch {
        let (node, from) = (self.node(), batch.from);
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
        let before = self.state;
        let batch = self.handle([Event::Call {
            id: 0,
            body: op.clone(),
        }]);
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
        self.deliver(batch);
    }

    fn value(&self) -> Json {
        let view = self.state.view.clone();
        view.unwrap_or_else(|| {
            self.table
                .abort("the CRDT check needs a `view` in every answer")
        })
    }
}
