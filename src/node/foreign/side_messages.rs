//! Delivers the *side messages* of a CRDT check: those that its model has no steps for, such as acknowledgements and
//! relays.
//!
//! A side message can arrive at any time after some point in its recipient's history. So it is delivered in every state
//! that follows that point, in the graph of all steps that the check takes. If it never changes a state, it cannot change
//! a verdict. Otherwise the node is refused.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::json::Json;
use crate::step::Event;
use crate::table::{NodeState, Step, Table, inputs};

use foldhash::HashMap;
use foldhash::fast::RandomState;
use indexmap::{IndexMap, IndexSet};

/// The maximum length of a chain of side messages in which each causes the next. A longer one may never end.
const MAX_HOPS: usize = 8;

/// A point in the history of one node.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) enum Point {
    State(NodeState),
    /// The node with this index has just received the messages of the call that left their sender in this state.
    Receipt(NodeState, u8),
}

/// A sender and a body.
type Message = (u8, Json);

/// Invariant: each message of a vertex is also a message of its successors.
#[derive(Default)]
struct Vertex {
    successors: IndexSet<NodeState, RandomState>,
    /// The messages that can arrive here, each with its position in its chain.
    messages: IndexMap<Message, usize, RandomState>,
}

pub(crate) struct SideMessages {
    table: Arc<Table>,
    graph: Mutex<HashMap<Point, Vertex>>,
}

impl SideMessages {
    pub(crate) fn new(table: Arc<Table>) -> Self {
        let graph = Mutex::default();
        SideMessages { table, graph }
    }

    fn graph(&self) -> MutexGuard<'_, HashMap<Point, Vertex>> {
        self.graph.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the start of a node, in the cluster of `peer`.
    pub(crate) fn start(&self, peer: &NodeState, node: u8) -> Point {
        let start = self.table.react(&Step {
            reverses_ids: peer.origin().reverses_ids,
            ..Step::start(node, peer.origin().nodes)
        });
        Point::State(
            start
                .after
                .clone()
                .expect("a failed start ends the check before any message"),
        )
    }

    /// Records that a state follows a point, and delivers the point's messages in it.
    pub(crate) fn connect(&self, point: Point, next: &NodeState) {
        let mut graph = self.graph();
        let vertex = graph.entry(point).or_default();
        if vertex.successors.insert(next.clone()) {
            let messages = vertex.messages.clone().into_iter();
            let pending =
                messages.map(|(message, hops)| (Point::State(next.clone()), message, hops));
            self.deliver(&mut graph, pending.collect());
        }
    }

    /// Delivers a message in every state from `earliest` on, including those that the check finds later.
    pub(crate) fn send(&self, from: u8, body: &Json, earliest: Point) {
        self.deliver(&mut self.graph(), vec![(earliest, (from, body.clone()), 1)]);
    }

    fn deliver(
        &self,
        graph: &mut HashMap<Point, Vertex>,
        mut pending: Vec<(Point, Message, usize)>,
    ) {
        while let Some((point, message, hops)) = pending.pop() {
            let vertex = graph.entry(point.clone()).or_default();
            if vertex.messages.contains_key(&message) {
                continue;
            }
            if let Point::State(state) = &point {
                let node = state.origin().node;
                for (to, body) in self.responses(state, &message, hops) {
                    let earliest = if to == node {
                        point.clone()
                    } else {
                        self.start(state, to)
                    };
                    pending.push((earliest, (node, body), hops + 1));
                }
            }
            let successors = vertex.successors.iter();
            pending
                .extend(successors.map(|next| (Point::State(next.clone()), message.clone(), hops)));
            vertex.messages.insert(message, hops);
        }
    }

    /// Returns the messages that a node sends on receipt of a side message. Aborts the check if the node changes.
    fn responses(&self, state: &NodeState, (from, body): &Message, hops: usize) -> Vec<(u8, Json)> {
        let step = state.step(Event::Receive {
            from: *from,
            body: body.clone(),
        });
        let reaction = self.table.react(&step);
        let effect = match &reaction.after {
            None => "fails or makes a random choice",
            Some(_) if !state.is_identified() => {
                "may change the node, which has no `state` or `key`"
            }
            Some(after) if after != state => "changes the node",
            Some(_) if hops > MAX_HOPS => "continues an exchange that does not end",
            Some(_) => return reaction.answer.sends.clone(),
        };
        self.table.abort(format_args!(
            "the CRDT check supports a message that a node sends on receipt, or to itself, only if it changes nothing, \
             but the last input below {effect}; remove the scenario's table `crdt`\n{}",
            inputs(&step.history())
        ))
    }
}
