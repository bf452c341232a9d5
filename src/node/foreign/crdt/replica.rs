//! A node as a replica of the CRDT check.

use std::fmt::{self, Debug};
use std::hash::Hash;
use std::panic::resume_unwind;
use std::sync::Arc;

use concord_checker::cluster::letter;
use concord_checker::crdt::Replicated;
use concord_search::invalid::abort_check;
use concord_trace::abridged;

use crate::json::Json;
use crate::step::{Answer, Event, Failure};

/// The source of one node's steps.
pub(super) trait Source: 'static {
    /// The messages of one call, of one round of timers, or of one reply.
    type Batch;
    type View: Clone + Eq + Hash + Debug;

    /// Passes the node's `ops` to `read`.
    fn ops<T>(&self, read: impl FnOnce(&[Json]) -> T) -> T;

    /// Handles a call. `syncs` tells whether the check fires timers, by which a call without messages can travel.
    fn call(&mut self, call: Event, syncs: bool) -> Option<Self::Batch>;

    fn receive(&mut self, batch: &Self::Batch);

    fn restart(&mut self);

    /// Fires every timer once.
    fn fire_timers(&mut self) -> Self::Batch;

    /// Returns the messages of the timers, without the timers' effect on the node.
    fn send_state(&self) -> Self::Batch;

    /// Delivers a request, and returns the messages in response.
    fn reply(&mut self, request: &Self::Batch) -> Self::Batch;

    fn view(&self) -> Self::View;

    fn json(view: &Self::View) -> &Json;
}

pub(super) struct Replica<S> {
    pub(super) source: S,
    /// The id of the next call. The ids of a node are `nodes` apart, also across restarts.
    next_id: u32,
    nodes: u32,
    /// The operations to use if the node offers no `ops` itself.
    fixed_ops: Option<Arc<[Json]>>,
    /// Whether the check fires timers.
    syncs: bool,
}

/// A call whose `"$fresh"` is not yet replaced.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Offer(Json, Option<char>);

impl<S: Source> Replica<S> {
    pub(super) fn new(
        source: S,
        node: u32,
        nodes: u32,
        fixed_ops: Option<Arc<[Json]>>,
        syncs: bool,
    ) -> Self {
        Replica {
            source,
            next_id: node,
            nodes,
            fixed_ops,
            syncs,
        }
    }

    pub(super) fn call(&mut self, body: Json) -> Option<S::Batch> {
        let id = self.next_id;
        self.next_id += self.nodes;
        self.source.call(Event::Call { id, body }, self.syncs)
    }
}

impl<S: Source> Replicated for Replica<S> {
    type Op = Offer;
    type Message = S::Batch;
    type Value = S::View;

    fn ops(&self, fresh: char) -> Vec<Offer> {
        let offers = |ops: &[Json]| {
            let updates = ops.iter().filter(|op| op["type"] != "read");
            updates
                .map(|op| Offer(op.clone(), op.has_fresh().then_some(fresh)))
                .collect()
        };
        match &self.fixed_ops {
            Some(ops) => offers(ops),
            None => self.source.ops(offers),
        }
    }

    fn apply(&mut self, op: &Offer) -> Option<S::Batch> {
        self.call(op.body())
    }

    fn receive(&mut self, batch: &S::Batch) {
        self.source.receive(batch);
    }

    fn value(&self) -> S::View {
        self.source.view()
    }
}

impl Offer {
    pub(super) fn body(&self) -> Json {
        self.1
            .map_or_else(|| self.0.clone(), |fresh| self.0.with_fresh(fresh))
    }
}

/// Writes the text of the [body](Offer::body), without building it.
impl Debug for Offer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(fresh) = self.1 else {
            return f.write_str(self.0.text());
        };
        let mut parts = self.0.text().split("\"$fresh\"");
        f.write_str(parts.next().unwrap_or_default())?;
        parts.try_for_each(|part| write!(f, "\"{fresh}\"{part}"))
    }
}

/// Returns an answer. An exception of the node becomes a panic, which the check reports with its steps.
pub(super) fn succeeded(answer: &Answer) -> &Answer {
    match &answer.failure {
        Some(Failure::Error(text) | Failure::Assertion(text)) => {
            resume_unwind(Box::new(abridged(text.trim_end())))
        }
        None if !answer.commands.is_empty() => abort_check(
            "the CRDT check supports no connections; remove the scenario's table `crdt`",
        ),
        None => answer,
    }
}

/// Returns a view that the node must have reported.
pub(super) fn required(view: Option<&Json>) -> &Json {
    view.unwrap_or_else(|| abort_check("the CRDT check needs a `view` in every answer"))
}

/// Returns the error for a batch without a message for a peer, which would wrongly count as up to date.
pub(super) fn left_out(sender: u8, peer: u8, source: &str) -> String {
    let [sender, peer] = [sender, peer].map(letter);
    format!(
        "the CRDT check needs a message to every other node, but node {sender} sends none to node {peer} from {source}"
    )
}
