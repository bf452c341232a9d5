//! A PN-counter that survives the loss of a disk.
//!
//! Each writer keeps two totals that only grow: its increments and its decrements. Nodes exchange these totals, keep
//! the newest version of each, and read the counter as all increments minus all decrements.
//!
//! A node that loses its disk forgets its totals, but its peers still have them. If it counted from zero under the same
//! key, a merge would keep either the old total or the new one, and lose the other. So the key includes a *generation*,
//! an id that the node draws anew. The old totals return from the peers, and are added to the new ones.
//!
//! Here, the nodes count and exchange their totals in any order, and node 0 can lose its disk. A merge is one step.
//! `cargo concord check` compares real nodes, with their logs and connections, against the same `PnCounters`.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;

use concord_counter::{Generation, PnCounters};
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};

/// The numbers of nodes that the model supports.
pub const SIZES: RangeInclusive<usize> = 2..=NAMES.len();
/// The number of nodes, unless another is chosen.
pub const DEFAULT_SIZE: usize = 2;
/// One letter for each node.
const NAMES: &str = "abcdefghijklmnopqrstuvwxyz";
const KEY: &str = "likes";
const MAX_OPERATIONS: usize = 3;

/// The model.
#[derive(Clone)]
pub struct Counter {
    nodes: usize,
    /// The seeded bug: a node keeps its generation after the loss of its disk.
    reuses_generation: bool,
}

/// A state of the whole system.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct State {
    nodes: Vec<Node>,
    /// The amount of each operation so far.
    operations: Vec<i64>,
    has_lost_disk: bool,
}

#[derive(Clone, Debug, PartialEq, Hash)]
struct Node {
    /// The code under check.
    counters: PnCounters,
    /// The exact value that it last read. Replicas compare by their totals, which would hide a wrong sum from the search.
    value: i128,
    /// The oracle: the operations that have reached this node, as indices of `State::operations`.
    seen: BTreeSet<usize>,
}

/// One atomic step.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Add { node: usize, amount: i64 },
    Transfer { from: usize, to: usize },
    LoseDisk { node: usize },
}

impl Model for Counter {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            nodes: (0..self.nodes).map(|i| Node::new(name(i), 1)).collect(),
            operations: Vec::new(),
            has_lost_disk: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.operations.len() < MAX_OPERATIONS {
            // Only node 0 decrements, which keeps the search small.
            actions.extend([1, -1].map(|amount| Action::Add { node: 0, amount }));
            actions.extend((1..self.nodes).map(|node| Action::Add { node, amount: 2 }));
        }
        for from in 0..self.nodes {
            let peers = (0..self.nodes).filter(|&to| to != from);
            actions.extend(peers.map(|to| Action::Transfer { from, to }));
        }
        if !state.has_lost_disk {
            actions.push(Action::LoseDisk { node: 0 });
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        match action {
            Action::Add { node, amount } => {
                let Node { counters, seen, .. } = &mut state.nodes[node];
                let result = if amount < 0 {
                    counters.decrement(KEY, amount.unsigned_abs())
                } else {
                    counters.increment(KEY, amount.unsigned_abs())
                };
                result.expect("small amounts do not overflow");
                seen.insert(state.operations.len());
                state.operations.push(amount);
            }
            Action::Transfer { from, to } => {
                let pair = state.nodes.get_disjoint_mut([from, to]);
                let [sender, receiver] = pair.expect("the nodes differ");
                receiver.counters.merge(&sender.counters.snapshot());
                receiver.seen.extend(&sender.seen);
            }
            Action::LoseDisk { node } => {
                let generation = if self.reuses_generation { 1 } else { 2 };
                state.nodes[node] = Node::new(name(node), generation);
                state.has_lost_disk = true;
            }
        }
        for node in &mut state.nodes {
            node.value = node.counters.difference(KEY);
        }
        Some(state)
    }

    fn format_step(&self, _: &State, action: Action) -> Option<String> {
        let (node, event) = match action {
            Action::Add { node, amount } => (node, format!("adds {amount}")),
            Action::Transfer { from, to } => (from, format!("sends totals to {}", name(to))),
            Action::LoseDisk { node } => (node, "loses its disk".into()),
        };
        Some(format!("{}: {event}", name(node)))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            // Every operation that has reached a node counts exactly once.
            Property::<Self>::always("exact_value", |_, state| {
                let mut nodes = state.nodes.iter();
                nodes.all(|node| node.value == state.expected(node))
            }),
            // Node 1 has only one total and later nodes have none, so node 0 has increments of both its generations.
            Property::<Self>::sometimes("adds_old_and_new_generation", |_, state| {
                let has_two_writers = state.nodes[2..].iter().all(|node| node.seen.is_empty());
                let totals = state.nodes[0].counters.snapshot().len();
                has_two_writers && totals == 3 && state.operations == [1, 2, 1]
            }),
        ]
    }
}

impl Counter {
    /// Returns the model of a cluster of `nodes`, with or without the seeded bug.
    pub fn new(nodes: usize, has_bug: bool) -> Self {
        Self {
            nodes,
            reuses_generation: has_bug,
        }
    }
}

impl State {
    /// Returns the sum of the operations that have reached `node`.
    fn expected(&self, node: &Node) -> i128 {
        let amounts = node.seen.iter().map(|&index| self.operations[index]);
        amounts.map(i128::from).sum()
    }
}

impl Node {
    /// Starts a node on an empty disk. A real node draws its generation at random.
    fn new(name: &str, generation: u8) -> Self {
        Self {
            counters: PnCounters::new(name, Generation([generation; 16])),
            value: 0,
            seen: BTreeSet::new(),
        }
    }
}

impl fmt::Display for Counter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} nodes, {MAX_OPERATIONS} operations, ", self.nodes)?;
        write!(f, "1 lost disk, any number of transfers")
    }
}

/// The end of a counterexample.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, node) in self.nodes.iter().enumerate() {
            write!(f, "{} reads {}", name(index), node.value)?;
            let expected = self.expected(node);
            if node.value != expected {
                write!(
                    f,
                    ", although the operations that reached it add up to {expected}"
                )?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

fn name(node: usize) -> &'static str {
    &NAMES[node..=node]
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
    assert_eq!(check(Counter::new(DEFAULT_SIZE, false)), 866);
}

#[test]
#[should_panic(expected = r#"Unexpected "exact_value" counterexample"#)]
fn reused_generation_loses_a_count() {
    check(Counter::new(DEFAULT_SIZE, true));
}
