//! Causal delivery by vector clocks.
//!
//! A node's *vector clock* counts the messages that it has delivered from each member. Every message carries the clock
//! of its sender, and so names its *causes*: the messages that the sender had delivered before. A receiver holds a
//! message back until it has delivered all of these. So no node sees an answer before its question, although concurrent
//! messages may be delivered in different orders.
//!
//! The core also tags each entry of a clock with the *incarnation* (process run) that wrote it, so that a restored disk
//! cannot reuse a number. No node restarts here, so the clocks are ordinary ones.
//!
//! Here, three nodes share a network that reorders, duplicates and loses messages: a message can arrive at any time,
//! any number of times. Each travels alone, whereas real nodes also batch and relay messages.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use concord::systems::causal::replica::{Commit, Replica, Store, Update};
use concord::systems::causal::{self, Clock, FramedRequest, Group, Profile, Settings, Strategies};
use concord::{Check, Verdict};
use stateright::{Checker, Model, Property};

const NAMES: [&str; 3] = ["a", "b", "c"];
/// The maximum number of messages that each node broadcasts.
const MAX_BROADCASTS: [u64; 3] = [2, 1, 0];

#[derive(Clone)]
struct Causal {
    /// The seeded bug: the application takes a new message on arrival, without waiting for the replica to deliver it.
    delivers_on_arrival: bool,
}

#[derive(Clone, Debug, PartialEq, Hash)]
struct State {
    nodes: [Node; 3],
    /// Every message that was ever broadcast.
    network: BTreeMap<Id, Message>,
}

#[derive(Clone, PartialEq, Hash)]
struct Node {
    /// The code under check.
    replica: Replica,
    broadcasts: u64,
    /// The messages that have arrived, and the node's own.
    received: BTreeSet<Id>,
    /// The messages that the application has seen, in order.
    delivered: Vec<Id>,
}

/// The sender of a message, and its sequence number from 1.
type Id = (usize, u64);

#[derive(Clone, PartialEq, Hash)]
struct Message {
    bytes: Vec<u8>,
    /// The oracle: the messages that the sender had delivered. The properties use this list, and no clock.
    causes: Vec<Id>,
}

#[derive(Clone, Debug, PartialEq)]
enum Action {
    Broadcast { node: usize },
    Receive { node: usize, id: Id },
}

impl Model for Causal {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            nodes: [0, 1, 2].map(Node::new),
            network: BTreeMap::new(),
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (node, maximum) in MAX_BROADCASTS.into_iter().enumerate() {
            if state.nodes[node].broadcasts < maximum {
                actions.push(Action::Broadcast { node });
            }
            for &id in state.network.keys().filter(|(sender, _)| *sender != node) {
                actions.push(Action::Receive { node, id });
            }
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

                let request = FramedRequest::Send(Box::default());
                let (_, commit) = sender.replica.submit(&request).expect("a valid request");
                sender.received.insert(id);
                sender.deliver(&commit);

                let bytes = commit.update.to_bytes().to_vec();
                state.network.insert(id, Message { bytes, causes });
            }
            Action::Receive { node, id } => {
                let receiver = &mut state.nodes[node];
                receiver.received.insert(id);

                let bytes = state.network[&id].bytes.clone().into();
                let update = Update::from_bytes(&bytes).expect("a valid encoding");
                match receiver.replica.apply(update).expect("a valid update") {
                    Some(_) if self.delivers_on_arrival => receiver.delivered.push(id),
                    Some(commit) => receiver.deliver(&commit),
                    // The message is a duplicate.
                    None => {}
                }
            }
        }
        Some(state)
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
            // A replica that delivered nothing would satisfy `causal_order`, but not this property.
            Property::<Self>::always("waits_only_for_causes", |_, state| {
                state.nodes.iter().all(|node| {
                    let mut waiting = node.waiting();
                    waiting.all(|id| !state.has_causes(id, &node.delivered))
                })
            }),
            // The first message of node 1 can only be waiting for a message of another sender.
            Property::<Self>::sometimes("answer_overtakes_question", |_, state| {
                state.nodes[2].waiting().any(|id| *id == (1, 1))
            }),
        ]
    }
}

impl State {
    /// Returns whether `delivered` has every cause of the message `id`.
    fn has_causes(&self, id: &Id, delivered: &[Id]) -> bool {
        let causes = &self.network[id].causes;
        causes.iter().all(|cause| delivered.contains(cause))
    }
}

impl Node {
    fn new(index: u16) -> Self {
        let settings = Settings {
            profile: Profile::Framed,
            group: Group::new(NAMES.map(Into::into)).expect("distinct names"),
            me: causal::Node(index),
            initial: Clock::zero(NAMES.len()),
            strategies: Strategies::CORRECT,
        };
        let store = Store::new(&settings);
        let incarnation = 1;
        Self {
            replica: Replica::new(Arc::new(settings), store, incarnation),
            broadcasts: 0,
            received: BTreeSet::new(),
            delivered: Vec::new(),
        }
    }

    /// Hands the messages that a step of the replica has delivered to the application.
    fn deliver(&mut self, commit: &Commit) {
        for delivery in &commit.delivered {
            self.delivered.push((delivery.sender.index(), delivery.seq));
        }
    }

    /// Returns the messages that have arrived, but are not yet delivered.
    fn waiting(&self) -> impl Iterator<Item = &Id> {
        self.received
            .iter()
            .filter(|id| !self.delivered.contains(id))
    }
}

/// Counterexamples show the clock instead of the whole replica.
impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node")
            .field("clock", self.replica.store().clock())
            .field("received", &self.received)
            .field("delivered", &self.delivered)
            .finish()
    }
}

/// Counterexamples leave out the encoded bytes.
impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Message")
            .field("causes", &self.causes)
            .finish()
    }
}

#[test]
fn replicas_deliver_in_causal_order() {
    let model = Causal {
        delivers_on_arrival: false,
    };
    let concord = Check::new(model.clone()).run();
    concord.assert_holds();
    println!("{concord}");

    let stateright = model.checker().spawn_bfs().join();
    stateright.assert_properties();
    assert_eq!(stateright.unique_state_count(), concord.states());
}

#[test]
fn delivery_on_arrival_breaks_causal_order() {
    let model = Causal {
        delivers_on_arrival: true,
    };
    let concord = Check::new(model.clone()).run();
    println!("{concord}");
    let property = "causal_order";
    assert_eq!(concord.verdict(property), Verdict::Violated);

    let stateright = model.checker().spawn_bfs().join();
    stateright.assert_any_discovery(property);
}
