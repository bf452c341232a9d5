//! A counter that survives the loss of a disk.
//!
//! Each node keeps the total of its own increments. A merge keeps the greater copy of each node's total, and the value
//! is their sum. A node that loses its disk counts from zero again, so its old total, which its peers still have, would
//! hide its new increments. The node therefore draws a new *generation*, and each generation has a total of its own.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;

use concord_counter::{Generation, PnCounters};
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};

/// The numbers of nodes that the model supports.
pub const SIZES: RangeInclusive<usize> = 2..=26;
/// The size of a check that names none.
pub const DEFAULT_SIZE: usize = 2;
/// The number of nodes that count, and that can lose a disk. The others only merge.
const WRITERS: usize = 2;
const MAX_INCREMENTS: usize = 3;
const KEY: &str = "likes";
/// The generations of a node. A real node draws them at random.
const FIRST: Generation = Generation([1; 16]);
const SECOND: Generation = Generation([2; 16]);

/// The model, with its size and its seeded bug, if any.
#[derive(Clone)]
pub struct Counter {
    nodes: usize,
    generation_after_loss: Generation,
}

/// The state of the whole system.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct State {
    nodes: Vec<Node>,
    increments: usize,
    has_lost_disk: bool,
}

#[derive(Clone, Debug, PartialEq, Hash)]
struct Node {
    /// The code under check.
    counters: PnCounters,
    /// The oracle: the serial numbers of the increments that have reached this node.
    seen: BTreeSet<usize>,
}

/// One step of the model.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Add { node: usize },
    Merge { from: usize, to: usize },
    LoseDisk { node: usize },
}

impl Model for Counter {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let nodes = (0..self.nodes).map(|node| Node::new(node, FIRST));
        vec![State {
            nodes: nodes.collect(),
            increments: 0,
            has_lost_disk: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.increments < MAX_INCREMENTS {
            actions.extend((0..WRITERS).map(|node| Action::Add { node }));
        }
        for from in 0..self.nodes {
            let peers = (0..self.nodes).filter(|&to| to != from);
            actions.extend(peers.map(|to| Action::Merge { from, to }));
        }
        if !state.has_lost_disk {
            actions.extend((0..WRITERS).map(|node| Action::LoseDisk { node }));
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::Add { node } => {
                let writer = &mut next.nodes[node];
                writer.counters.increment(KEY, 1).expect("no overflow");
                writer.seen.insert(state.increments);
                next.increments += 1;
            }
            Action::Merge { from, to } => {
                let sender = &state.nodes[from];
                let receiver = &mut next.nodes[to];
                receiver.counters.merge(&sender.counters.snapshot());
                receiver.seen.extend(&sender.seen);
            }
            Action::LoseDisk { node } => {
                next.nodes[node] = Node::new(node, self.generation_after_loss);
                next.has_lost_disk = true;
            }
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        // Every increment that has reached a node counts exactly once.
        vec![Property::<Self>::always("exact_value", |_, state| {
            let is_exact = |node: &Node| node.counters.value(KEY) == node.seen.len() as u64;
            state.nodes.iter().all(is_exact)
        })]
    }

    fn format_step(&self, _: &State, action: Action) -> Option<String> {
        Some(match action {
            Action::Add { node } => format!("node {node}: adds 1"),
            Action::Merge { from, to } => format!("node {to}: merges from node {from}"),
            Action::LoseDisk { node } => format!("node {node}: loses its disk"),
        })
    }
}

impl Counter {
    pub fn new(nodes: usize, has_bug: bool) -> Self {
        // The seeded bug: a node keeps its generation after the loss of its disk.
        let generation_after_loss = if has_bug { FIRST } else { SECOND };
        Self {
            nodes,
            generation_after_loss,
        }
    }
}

impl Node {
    /// Starts a node on an empty disk.
    fn new(node: usize, generation: Generation) -> Self {
        Self {
            counters: PnCounters::new(&node.to_string(), generation),
            seen: BTreeSet::new(),
        }
    }
}

impl fmt::Display for Counter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = self.nodes;
        write!(f, "{nodes} nodes, {MAX_INCREMENTS} increments, 1 lost disk")
    }
}

/// The end of a counterexample.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, node) in self.nodes.iter().enumerate() {
            let value = node.counters.value(KEY);
            let expected = node.seen.len();
            writeln!(f, "node {index} reads {value}, and should read {expected}")?;
        }
        Ok(())
    }
}

/// The program, if this file is copied to `src/main.rs`.
pub fn main() {
    let states = check(Counter::new(DEFAULT_SIZE, false));
    println!("All properties hold in {states} states.");
}

/// Returns the number of states, or panics if a property fails.
pub fn check(model: Counter) -> usize {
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
fn counter_survives_the_loss_of_a_disk() {
    assert_eq!(check(Counter::new(DEFAULT_SIZE, false)), 358);
}

#[test]
#[should_panic(expected = r#"Unexpected "exact_value" counterexample"#)]
fn reused_generation_loses_a_count() {
    check(Counter::new(DEFAULT_SIZE, true));
}
