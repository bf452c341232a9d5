//! A PN-counter that survives the loss of a disk.
//!
//! Each writer keeps two totals that only grow: its increments and its decrements. Nodes exchange these totals, keep
//! the newest version of each, and read the counter as all increments minus all decrements.
//!
//! A node that loses its disk forgets its totals, but its peers still have them. If it counted from zero under the same
//! key, a merge would keep either the old total or the new one, and lose the other. So the key includes a *generation*,
//! an id that the node draws anew. The old totals return from the peers, and are added to the new ones.
//!
//! Here, the nodes form a ring, and the first and the last one count. The first two *push* their changes, which include
//! those that they have merged, to the next one, and a filter can drop the first one's increments. Each node *pulls* what
//! it lacks from the previous one by sending a summary. Node 0 can lose its disk, or restart from the backup of its first
//! count. A push or a pull is one step.
//! `cargo concord check` compares real nodes, with their logs and connections, against the same `PnCounters`.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;

use concord_counter::{CounterDelta, Direction, Generation, PnCounters, SavedCounters};
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};

/// The numbers of nodes that the model supports.
pub const SIZES: RangeInclusive<usize> = 2..=NAMES.len();
/// The number of nodes, unless another is chosen.
pub const DEFAULT_SIZE: usize = 2;
/// One letter for each node.
const NAMES: &str = "abcdefghijklmnopqrstuvwxyz";
const KEYS: [&str; 2] = ["likes", "/likes"];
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
    operations: Vec<Operation>,
    /// Node 0 after its first count.
    backup: Option<Node>,
    has_lost_disk: bool,
}

#[derive(Clone, Debug, PartialEq, Hash)]
struct Node {
    /// The code under check.
    counters: PnCounters,
    /// The exact values that it last read. Replicas compare by their totals, which would hide a wrong sum from the search.
    values: [i128; 2],
    /// The oracle: the operations that have reached this node, as indices of `State::operations`.
    seen: BTreeSet<usize>,
    /// Those that have reached it since its last push.
    unsent: BTreeSet<usize>,
}

/// Equal operations add to the same total.
#[derive(Clone, Copy, Debug, PartialEq, Hash)]
struct Operation {
    node: usize,
    is_after_restart: bool,
    key: usize,
    amount: i64,
}

/// One atomic step.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Add {
        node: usize,
        key: usize,
        amount: i64,
    },
    Push {
        from: usize,
        to: usize,
        is_filtered: bool,
    },
    Pull {
        from: usize,
        to: usize,
    },
    LoseDisk {
        has_backup: bool,
    },
}

impl Model for Counter {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            nodes: (0..self.nodes).map(|i| Node::new(name(i), 1)).collect(),
            operations: Vec::new(),
            backup: None,
            has_lost_disk: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.operations.len() < MAX_OPERATIONS {
            let mut add = |node, key, amount| actions.push(Action::Add { node, key, amount });
            add(0, 0, 1);
            add(0, 1, -1);
            add(self.nodes - 1, 0, 2);
        }
        for from in (0..self.nodes).filter(|&from| !state.nodes[from].seen.is_empty()) {
            let to = (from + 1) % self.nodes;
            let push = |is_filtered| Action::Push {
                from,
                to,
                is_filtered,
            };
            // Two pushes suffice for a relay, and each further pusher would triple the states.
            match from {
                0 => actions.extend([push(false), push(true)]),
                1 => actions.push(push(false)),
                _ => {}
            }
            actions.push(Action::Pull { from, to });
        }
        if !state.has_lost_disk {
            actions.extend([false, true].map(|has_backup| Action::LoseDisk { has_backup }));
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        match action {
            Action::Add { node, key, amount } => {
                state.add(node, key, amount);
                if node == 0 && !state.has_lost_disk {
                    state.backup.get_or_insert_with(|| state.nodes[0].clone());
                }
            }
            Action::Push {
                from,
                to,
                is_filtered,
            } => {
                let (sender, operations) = (&mut state.nodes[from], &state.operations);
                let mut delta = sender.counters.take_changes();
                // A total stands for all the operations that have added to it.
                let mut sent = sender.seen.clone();
                sent.retain(|&i| {
                    sender
                        .unsent
                        .iter()
                        .any(|&j| operations[i] == operations[j])
                });
                sender.unsent.clear();
                if is_filtered {
                    delta.retain(|entry| entry.direction() == Direction::Decr);
                    sent.retain(|&i| operations[i].amount < 0);
                }
                state.nodes[to].receive(&delta.iter().collect(), &sent);
            }
            Action::Pull { from, to } => {
                let (delta, sent) = (state.reply(from, to), state.nodes[from].seen.clone());
                state.nodes[to].receive(&delta, &sent);
            }
            Action::LoseDisk { has_backup } => {
                let generation = if self.reuses_generation { 1 } else { 2 };
                let backup = state.backup.take();
                state.nodes[0] = match has_backup {
                    true => backup?.restart(generation)?,
                    false => Node::new(name(0), generation),
                };
                state.has_lost_disk = true;
            }
        }
        for node in &mut state.nodes {
            node.values = KEYS.map(|key| node.counters.difference(key));
        }
        Some(state)
    }

    fn format_step(&self, _: &State, action: Action) -> Option<String> {
        let (node, event) = match action {
            Action::Add { node, key, amount } => (node, format!("adds {amount} to {}", KEYS[key])),
            Action::Push {
                from,
                to,
                is_filtered,
            } => {
                let changes = if is_filtered { "decrements" } else { "changes" };
                (from, format!("pushes {changes} to {}", name(to)))
            }
            Action::Pull { from, to } => (to, format!("pulls from {}", name(from))),
            Action::LoseDisk { has_backup: true } => (0, "restarts from its backup".into()),
            Action::LoseDisk { has_backup: false } => (0, "loses its disk".into()),
        };
        Some(format!("{}: {event}", name(node)))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            // Every operation that has reached a node counts exactly once, there and in its snapshot.
            Property::<Self>::always("exact_value", |_, state| {
                let mut nodes = state.nodes.iter();
                nodes.all(|node| {
                    node.values == state.expected(node) && node.values == node.snapshot_values()
                })
            }),
            // Once two nodes agree, their pulls transfer nothing.
            Property::<Self>::always("quiet_once_converged", |model, state| {
                let has_converged = state.nodes[0].seen == state.nodes[1].seen;
                model.reuses_generation || !has_converged || state.reply(0, 1).is_empty()
            }),
            Property::<Self>::sometimes("adds_old_and_new_generation", |_, state| {
                let totals = state.nodes[0].counters.snapshot();
                let own = totals.iter().filter(|total| total.node() == name(0));
                BTreeSet::from_iter(own.map(|total| total.generation())).len() == 2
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
    fn add(&mut self, node: usize, key: usize, amount: i64) {
        // Every other operation uses a handle of another node, which may keep the key in another place.
        let index = self.operations.len();
        let mut handle = self.nodes[usize::from(node == 0)]
            .counters
            .handle(KEYS[key]);
        let Node {
            counters,
            seen,
            unsent,
            ..
        } = &mut self.nodes[node];
        let result = match (index % 2, amount < 0) {
            (0, false) => counters.increment(KEYS[key], amount.unsigned_abs()),
            (0, true) => counters.decrement(KEYS[key], amount.unsigned_abs()),
            (_, false) => handle.increment(counters, amount.unsigned_abs()),
            (_, true) => handle.decrement(counters, amount.unsigned_abs()),
        };
        result.expect("small amounts do not overflow");
        seen.insert(index);
        unsent.insert(index);
        let is_after_restart = node == 0 && self.has_lost_disk;
        self.operations.push(Operation {
            node,
            is_after_restart,
            key,
            amount,
        });
    }

    /// Returns the reply of `from` to the summary of `to`.
    fn reply(&self, from: usize, to: usize) -> CounterDelta {
        let summary = self.nodes[to].counters.summary();
        self.nodes[from].counters.changes_since(&summary)
    }

    /// Returns the sums of the operations that have reached `node`, for each key.
    fn expected(&self, node: &Node) -> [i128; 2] {
        let mut sums = [0; 2];
        for operation in node.seen.iter().map(|&index| self.operations[index]) {
            sums[operation.key] += i128::from(operation.amount);
        }
        sums
    }
}

impl Node {
    /// Starts a node on an empty disk. A real node draws its generation at random.
    fn new(name: &str, generation: u8) -> Self {
        Self {
            counters: PnCounters::new(name, Generation([generation; 16])),
            values: [0; 2],
            seen: BTreeSet::new(),
            unsent: BTreeSet::new(),
        }
    }

    /// Starts a node from its backup, unless that refuses the generation.
    fn restart(self, generation: u8) -> Option<Self> {
        let saved = SavedCounters::from(&self.counters);
        let counters = saved.restart(Generation([generation; 16])).ok()?;
        Some(Self { counters, ..self })
    }

    /// Returns the values that a new node reads after it has merged this node's snapshot.
    fn snapshot_values(&self) -> [i128; 2] {
        let mut reader = PnCounters::new("reader", Generation([1; 16]));
        reader.merge(&self.counters.snapshot());
        KEYS.map(|key| reader.difference(key))
    }

    fn receive(&mut self, delta: &CounterDelta, operations: &BTreeSet<usize>) {
        self.counters.merge(delta);
        self.unsent.extend(operations.difference(&self.seen));
        self.seen.extend(operations);
    }
}

impl fmt::Display for Counter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a ring of {} nodes, ", self.nodes)?;
        write!(f, "{MAX_OPERATIONS} operations by the first and the last, ")?;
        write!(f, "1 lost disk, pulls by all and pushes by the first two")
    }
}

/// The end of a counterexample.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, node) in self.nodes.iter().enumerate() {
            write!(f, "{} reads {:?}", name(index), node.values)?;
            let expected = self.expected(node);
            if node.values != expected {
                write!(
                    f,
                    ", although the operations that reached it add up to {expected:?}"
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
    assert_eq!(check(Counter::new(DEFAULT_SIZE, false)), 9_672);
}

#[test]
#[should_panic(expected = r#"Unexpected "exact_value" counterexample"#)]
fn reused_generation_loses_a_count() {
    check(Counter::new(DEFAULT_SIZE, true));
}
