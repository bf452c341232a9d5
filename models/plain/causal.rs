//! Causal delivery by vector clocks.
//!
//! A node's *vector clock* counts the messages that it has delivered from each member. Every message carries the clock
//! of its sender, and so names its *causes*: the messages that the sender had delivered before. A receiver holds a
//! message back until it has delivered all of these. So no node sees an answer before its question, although concurrent
//! messages may be delivered in different orders.
//!
//! The buffer also tags each entry of a clock with the *incarnation* (process run) that wrote it, so that a restored disk
//! cannot reuse a number. Here, the first node may restart once between its broadcasts, with or without its disk.
//!
//! The nodes share a network that reorders, duplicates and loses messages: a message can arrive at any time,
//! any number of times. Each travels alone, whereas real nodes also batch and relay messages. A node may discard a
//! message that waits.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::RangeInclusive;

use concord_causal::{BufferError, CausalBuffer, Stamped};
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};

/// The numbers of nodes that the model supports.
pub const SIZES: RangeInclusive<usize> = 2..=NAMES.len();
/// The number of nodes, unless another is chosen.
pub const DEFAULT_SIZE: usize = 3;
/// The maximum number of messages that the first two nodes broadcast. The others only listen.
const MAX_BROADCASTS: [u64; 2] = [2, 1];
/// One letter for each node.
const NAMES: &str = "abcdefghijklmnopqrstuvwxyz";

/// The model.
#[derive(Clone)]
pub struct Causal {
    nodes: usize,
    /// The seeded bug: the application takes a new message on arrival, without waiting for the buffer to deliver it.
    delivers_on_arrival: bool,
}

/// A state of the whole system.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct State {
    nodes: Vec<Node>,
    /// Every message that was ever broadcast.
    network: BTreeMap<Id, Message>,
    has_lost_disk: bool,
}

#[derive(Clone, Debug, PartialEq, Hash)]
struct Node {
    /// The code under check. The payload of each message is its id.
    buffer: CausalBuffer<Id>,
    broadcasts: u64,
    has_restarted: bool,
    /// The messages that have arrived and were not discarded, and the node's own.
    received: BTreeSet<Id>,
    /// The messages that the application has seen, in order.
    delivered: Vec<Id>,
}

/// The sender of a message, and its sequence number from 1.
type Id = (usize, u64);

#[derive(Clone, Debug, PartialEq, Hash)]
struct Message {
    stamped: Stamped<Id>,
    /// The oracle: the messages that the sender had delivered. The properties use this list, and no clock.
    causes: Vec<Id>,
}

/// One atomic step.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Broadcast { node: usize },
    Receive { node: usize, id: Id },
    Discard { node: usize, id: Id },
    Restart { node: usize },
    LoseDisk { node: usize },
}

impl Model for Causal {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            nodes: (0..self.nodes).map(|i| Node::new(i, self.nodes)).collect(),
            network: BTreeMap::new(),
            has_lost_disk: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for node in 0..self.nodes {
            let maximum = MAX_BROADCASTS.get(node).copied().unwrap_or(0);
            if state.nodes[node].broadcasts < maximum {
                actions.push(Action::Broadcast { node });
            }
            for &id in state.network.keys() {
                // A node gets its own message back only if it has lost it.
                if id.0 != node || !state.nodes[node].received.contains(&id) {
                    actions.push(Action::Receive { node, id });
                }
            }
            for &id in state.nodes[node].waiting() {
                actions.push(Action::Discard { node, id });
            }
        }
        if state.nodes[0].broadcasts == 1 && !state.nodes[0].has_restarted {
            actions.extend([Action::Restart { node: 0 }, Action::LoseDisk { node: 0 }]);
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        match action {
            Action::Broadcast { node } => {
                let sender = &mut state.nodes[node];
                sender.broadcasts += 1;
                let id = (node, sender.broadcasts);
                let causes = sender.delivered.clone();
                let stamped = sender.buffer.send(id);
                sender.received.insert(id);
                sender.delivered.push(id);
                state.network.insert(id, Message { stamped, causes });
            }
            Action::Receive { node, id } => {
                let receiver = &mut state.nodes[node];
                let is_new = receiver.received.insert(id);
                let result = receiver.buffer.receive(state.network[&id].stamped.clone());
                let delivered = result.expect("the buffer has no limit");
                if self.delivers_on_arrival {
                    receiver.delivered.extend(is_new.then_some(id));
                } else {
                    receiver.delivered.extend(delivered);
                }
            }
            Action::Discard { node, id } => {
                let node = &mut state.nodes[node];
                node.buffer.retain_waiting(|it| *it.payload() != id);
                node.received.remove(&id);
            }
            Action::Restart { node } => {
                state.nodes[node].buffer.restart(2);
                state.nodes[node].has_restarted = true;
            }
            Action::LoseDisk { node } => {
                let mut empty = Node::new(node, self.nodes);
                empty.buffer.restart(2);
                empty.broadcasts = state.nodes[node].broadcasts;
                empty.has_restarted = true;
                state.nodes[node] = empty;
                state.has_lost_disk = true;
            }
        }
        Some(state)
    }

    fn format_step(&self, state: &State, action: Action) -> Option<String> {
        let (Action::Broadcast { node }
        | Action::Receive { node, .. }
        | Action::Discard { node, .. }
        | Action::Restart { node }
        | Action::LoseDisk { node }) = action;
        let next = self.next_state(state, action.clone())?;
        let earlier = state.nodes[node].delivered.len();
        let delivered = next.nodes[node].delivered.get(earlier..).unwrap_or(&[]);
        let event = match action {
            Action::Broadcast { .. } => format!("broadcasts {}", labels(delivered)),
            Action::Receive { id, .. } => {
                format!("receives {} and delivers {}", label(&id), labels(delivered))
            }
            Action::Discard { id, .. } => format!("discards {}", label(&id)),
            Action::Restart { .. } => "restarts".into(),
            Action::LoseDisk { .. } => "loses its disk".into(),
        };
        Some(format!("{}: {event}", name(node)))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            // A message is delivered at most once, and after all of its causes.
            Property::<Self>::always("causal_order", |_, state| {
                state.nodes.iter().all(|node| {
                    node.delivered.iter().enumerate().all(|(index, id)| {
                        let earlier = &node.delivered[..index];
                        !earlier.contains(id) && state.has_causes(id, earlier)
                    })
                })
            }),
            // A buffer that delivered nothing would satisfy `causal_order`, but not this property.
            Property::<Self>::always("waits_only_for_causes", |_, state| {
                state.nodes.iter().all(|node| {
                    let mut waiting = node.waiting();
                    waiting.all(|id| !state.has_causes(id, &node.delivered))
                })
            }),
            Property::<Self>::always("knows_what_it_lacks", |_, state| {
                let mut nodes = state.nodes.iter();
                nodes.all(|node| {
                    state
                        .nodes
                        .iter()
                        .all(|peer| state.has_exact_gaps(node, peer))
                })
            }),
            Property::<Self>::always("has_room_for_the_oldest", |_, state| {
                let mut nodes = state.nodes.iter();
                nodes.all(|node| {
                    state
                        .network
                        .values()
                        .all(|it| state.keeps_oldest(node, it))
                })
            }),
            // The first message of node 1 can only be waiting for a message of another sender.
            Property::<Self>::sometimes("answer_overtakes_question", |model, state| {
                let listener = &state.nodes[model.nodes - 1];
                listener.waiting().any(|id| *id == (1, 1))
            }),
        ]
    }
}

impl Causal {
    /// Returns the model of a group of `nodes`, with or without the seeded bug.
    pub fn new(nodes: usize, has_bug: bool) -> Self {
        Self {
            nodes,
            delivers_on_arrival: has_bug,
        }
    }
}

impl State {
    /// Returns whether `delivered` has every cause of the message `id`.
    fn has_causes(&self, id: &Id, delivered: &[Id]) -> bool {
        let causes = &self.network[id].causes;
        causes.iter().all(|cause| delivered.contains(cause))
    }

    /// Returns whether `node` asks for exactly the lacking messages that `peer` has, or that a waiting one depends on.
    fn has_exact_gaps(&self, node: &Node, peer: &Node) -> bool {
        let gaps = node.buffer.gaps(peer.buffer.heads());
        self.network.iter().all(|(id, Message { stamped, .. })| {
            let is_cause = node
                .waiting()
                .any(|it| self.network[it].causes.contains(id));
            let is_wanted =
                !node.received.contains(id) && (is_cause || peer.delivered.contains(id));
            let is_asked = gaps.iter().any(|gap| gap.contains(stamped.id()));
            // After the loss, two messages share a number, and a node that has neither may ask for both.
            let may_ask = self.has_lost_disk && id.0 == 0 && !node.received.contains(id);
            (is_asked == is_wanted || is_asked && may_ask)
                && node.buffer.has_delivered(stamped.id()) == node.delivered.contains(id)
        })
    }

    /// Returns whether `node`, if it were full, would lose no message to `message`, and hand back no cause of another.
    fn keeps_oldest(&self, node: &Node, message: &Message) -> bool {
        let limit = node.buffer.waiting().count();
        let mut full = node.buffer.clone().with_limit(limit);
        let Err(BufferError::Full(back)) = full.receive(message.stamped.clone()) else {
            let id = message.stamped.payload();
            return node.received.contains(id) || full.has_delivered(message.stamped.id());
        };
        let kept = Vec::from_iter(full.waiting().map(Stamped::payload));
        let mut offered = node.waiting().chain([message.stamped.payload()]);
        kept.len() == limit
            && offered.all(|id| kept.contains(&id) != (id == back.payload()))
            && kept
                .iter()
                .all(|id| !self.network[id].causes.contains(back.payload()))
    }
}

impl Node {
    fn new(index: usize, nodes: usize) -> Self {
        let me = concord_causal::Node(u16::try_from(index).expect("few nodes"));
        let incarnation = 1;
        Self {
            buffer: CausalBuffer::new(me, nodes, incarnation),
            broadcasts: 0,
            has_restarted: false,
            received: BTreeSet::new(),
            delivered: Vec::new(),
        }
    }

    /// Returns the messages that have arrived, but are not yet delivered.
    fn waiting(&self) -> impl Iterator<Item = &Id> {
        self.received
            .iter()
            .filter(|id| !self.delivered.contains(id))
    }
}

impl fmt::Display for Causal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = self.nodes;
        let messages: u64 = MAX_BROADCASTS.iter().sum();
        write!(f, "{nodes} nodes, {messages} broadcasts, ")?;
        write!(f, "a network that reorders, duplicates and loses")
    }
}

/// The end of a counterexample.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, node) in self.nodes.iter().enumerate() {
            let delivered = labels(&node.delivered);
            write!(f, "{} has delivered {delivered}", name(index))?;
            for (position, id) in node.delivered.iter().enumerate() {
                let mut causes = self.network[id].causes.iter();
                if let Some(cause) = causes.find(|id| !node.delivered[..position].contains(id)) {
                    write!(f, ", although {} must come first", label(cause))?;
                }
            }
            for id in node.waiting() {
                write!(f, ", and holds back {}", label(id))?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

fn name(node: usize) -> &'static str {
    &NAMES[node..=node]
}

/// Returns `a2` for the second message of node `a`.
fn label(&(sender, number): &Id) -> String {
    format!("{}{number}", name(sender))
}

fn labels(ids: &[Id]) -> String {
    if ids.is_empty() {
        return "nothing".into();
    }
    Vec::from_iter(ids.iter().map(label)).join(" ")
}

/// The program, if this file is copied to `src/main.rs`.
pub fn main() {
    let states = check(Causal::new(DEFAULT_SIZE, false));
    println!("All properties hold in {states} states.");
}

/// Returns the number of states, or panics if a property fails.
pub fn check(model: Causal) -> usize {
    // A broken core can have infinitely many states, so the search must stop at a violation.
    let builder = model.checker().finish_when(HasDiscoveries::AnyFailures);
    let checker = builder.spawn_bfs().join();
    // Violations come first, because a search that has stopped can leave `sometimes` properties unreached.
    for property in checker.model().properties() {
        match property.expectation {
            Expectation::Always => checker.assert_no_discovery(property.name),
            Expectation::Eventually => panic!("stateright misses violations on cycles"),
            Expectation::Sometimes => {}
        }
    }
    checker.assert_properties();
    checker.unique_state_count()
}

#[test]
fn buffers_deliver_in_causal_order() {
    assert_eq!(check(Causal::new(DEFAULT_SIZE, false)), 2_111);
}

#[test]
#[should_panic(expected = r#"Unexpected "causal_order" counterexample"#)]
fn delivery_on_arrival_breaks_causal_order() {
    check(Causal::new(DEFAULT_SIZE, true));
}
