//! Causal delivery by vector clocks.
//!
//! A node's *vector clock* counts the messages that it has delivered from each member. Every message carries the clock
//! of its sender, and so names its *causes*: the messages that the sender had delivered before. A receiver holds a
//! message back until it has delivered all of these, so no node sees an answer before its question.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::RangeInclusive;

use concord_causal::{CausalBuffer, Stamped};
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};

/// The numbers of nodes that the model supports.
pub const SIZES: RangeInclusive<usize> = 2..=26;
/// The size of a check that names none.
pub const DEFAULT_SIZE: usize = 3;
/// The messages that the first two nodes can broadcast, in order. The other nodes only listen.
const BROADCASTS: [&[Id]; 2] = [&["a1", "a2"], &["b1"]];

/// The name of a message, which is also its payload.
type Id = &'static str;

/// The model, with its size and its seeded bug, if any.
#[derive(Clone)]
pub struct Causal {
    nodes: usize,
    /// The seeded bug: the application takes a new message on arrival, without waiting for the buffer to deliver it.
    has_bug: bool,
}

/// The state of the whole system.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct State {
    nodes: Vec<Node>,
    /// Every message that was broadcast. None ever leaves, so each can arrive late, repeatedly or never.
    network: BTreeMap<Id, Stamped<Id>>,
    /// The oracle: for each message, those that its sender had delivered. The properties trust no clock.
    causes: BTreeMap<Id, Vec<Id>>,
}

#[derive(Clone, Debug, PartialEq, Hash)]
struct Node {
    /// The code under check.
    buffer: CausalBuffer<Id>,
    /// The messages that have arrived, but are not yet delivered.
    waiting: BTreeSet<Id>,
    /// The messages that the application has seen, in order.
    delivered: Vec<Id>,
}

/// One step of the model.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Broadcast { node: usize, id: Id },
    Receive { node: usize, id: Id },
}

impl Model for Causal {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let incarnation = 1; // Only a restart needs another one.
        let start = |node| Node {
            buffer: CausalBuffer::new(concord_causal::Node(node as u16), self.nodes, incarnation),
            waiting: BTreeSet::new(),
            delivered: Vec::new(),
        };
        vec![State {
            nodes: (0..self.nodes).map(start).collect(),
            network: BTreeMap::new(),
            causes: BTreeMap::new(),
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (node, ids) in BROADCASTS.into_iter().enumerate() {
            let unsent = ids.iter().find(|&id| !state.network.contains_key(id));
            actions.extend(unsent.map(|id| Action::Broadcast { node, id }));
        }
        for node in 0..self.nodes {
            actions.extend(state.network.keys().map(|&id| Action::Receive { node, id }));
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::Broadcast { node, id } => {
                let sender = &mut next.nodes[node];
                next.network.insert(id, sender.buffer.send(id));
                next.causes.insert(id, sender.delivered.clone());
                sender.delivered.push(id);
            }
            Action::Receive { node, id } => {
                let receiver = &mut next.nodes[node];
                let ready = receiver.buffer.receive(state.network[id].clone());
                let delivered = &mut receiver.delivered;
                if !self.has_bug {
                    delivered.extend(ready.expect("a valid message"));
                } else if !delivered.contains(&id) {
                    delivered.push(id);
                }
                receiver.waiting.insert(id);
                receiver.waiting.retain(|id| !delivered.contains(id));
            }
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            // A message is delivered at most once, and after all of its causes.
            Property::<Self>::always("causal_order", |_, state| {
                state.nodes.iter().all(|node| {
                    let distinct = BTreeSet::from_iter(&node.delivered);
                    distinct.len() == node.delivered.len() && state.skipped_cause(node).is_none()
                })
            }),
            // A buffer that never delivered would keep that order too. The next three properties rule out such a stall.
            Property::<Self>::always("waits_only_for_causes", |_, state| {
                state.nodes.iter().all(|node| {
                    let is_delivered = |cause| node.delivered.contains(cause);
                    let is_ready = |id| state.causes[id].iter().all(is_delivered);
                    !node.waiting.iter().any(is_ready)
                })
            }),
            // A buffer names exactly the lacking causes, so that the node can ask for them again.
            Property::<Self>::always("knows_what_it_lacks", |_, state| {
                state.nodes.iter().all(|node| {
                    let gaps = node.buffer.gaps(&[]);
                    let lacking = state.lacking_causes(node);
                    state.network.iter().all(|(id, message)| {
                        gaps.iter().any(|gap| gap.contains(message.id())) == lacking.contains(id)
                    })
                })
            }),
            // Even a full buffer takes a lacking cause. It hands a newer message back instead.
            Property::<Self>::always("has_room_for_the_oldest", |_, state| {
                state.nodes.iter().all(|node| {
                    state.lacking_causes(node).into_iter().all(|cause| {
                        let mut full = node.buffer.clone().with_limit(node.waiting.len());
                        let refusal = full.receive(state.network[cause].clone()).err();
                        refusal.is_none_or(|error| *error.into_message().payload() != cause)
                    })
                })
            }),
            // `b1` is the first message of its sender, so it can only wait for a message of another node.
            Property::<Self>::sometimes("answer_overtakes_question", |_, state| {
                state.nodes.iter().any(|node| node.waiting.contains("b1"))
            }),
        ]
    }

    fn format_step(&self, _: &State, action: Action) -> Option<String> {
        Some(match action {
            Action::Broadcast { node, id } => format!("{}: broadcasts {id}", name(node)),
            Action::Receive { node, id } => format!("{}: receives {id}", name(node)),
        })
    }
}

impl Causal {
    pub fn new(nodes: usize, has_bug: bool) -> Self {
        Self { nodes, has_bug }
    }
}

impl State {
    /// Returns a cause that `node` had not yet delivered when it delivered the effect.
    fn skipped_cause(&self, node: &Node) -> Option<Id> {
        node.delivered.iter().enumerate().find_map(|(index, id)| {
            let mut causes = self.causes[id].iter().copied();
            causes.find(|cause| !node.delivered[..index].contains(cause))
        })
    }

    /// Returns the causes of the waiting messages of `node` that have not arrived there.
    fn lacking_causes(&self, node: &Node) -> BTreeSet<Id> {
        let causes = node.waiting.iter().flat_map(|id| self.causes[id].clone());
        let has_arrived = |id: &Id| node.waiting.contains(id) || node.delivered.contains(id);
        causes.filter(|id| !has_arrived(id)).collect()
    }
}

/// Returns `a` for node 0, `b` for node 1, and so on.
fn name(node: usize) -> char {
    char::from(b'a' + node as u8)
}

fn list(ids: &[Id]) -> String {
    match ids {
        [] => "nothing".into(),
        _ => ids.join(" "),
    }
}

impl fmt::Display for Causal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let broadcasts = BROADCASTS.concat().len();
        write!(f, "{} nodes, {broadcasts} broadcasts, ", self.nodes)?;
        write!(f, "a network that reorders, duplicates and loses")
    }
}

/// The end of a counterexample.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, node) in self.nodes.iter().enumerate() {
            write!(f, "{} has delivered {}", name(index), list(&node.delivered))?;
            if let Some(cause) = self.skipped_cause(node) {
                write!(f, ", although {cause} must come first")?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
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
    assert_eq!(check(Causal::new(DEFAULT_SIZE, false)), 289);
}

#[test]
#[should_panic(expected = r#"Unexpected "causal_order" counterexample"#)]
fn delivery_on_arrival_breaks_causal_order() {
    check(Causal::new(DEFAULT_SIZE, true));
}
