//! A PN-counter that survives the loss of a disk.
//!
//! Each writer keeps two totals that only grow: its increments and its decrements. Nodes exchange these totals, keep
//! the newest version of each, and read the counter as all increments minus all decrements.
//!
//! A node that loses its disk forgets its totals, but its peers still have them. If it counted from zero under the same
//! key, a merge would keep either the old total or the new one, and lose the other. So the key includes a *generation*,
//! an id that the node draws anew. The old totals return from the peers, and are added to the new ones.
//!
//! Here, two nodes count and transfer their totals in any order, and node 0 can lose its disk. A transfer is one step.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use concord::systems::counter::transfer::{Config, Replica, Update, Version};
use concord::systems::counter::{DataKey, Direction, Generation, Text};
use concord::systems::map::SortedMap;
use concord::systems::merkle::{Block, Disk, Write};
use concord::{Check, Verdict};
use stateright::{Checker, Model, Property};

const NAMES: [&str; 2] = ["a", "b"];
const KEY: &str = "likes";
const MAX_OPERATIONS: usize = 3;

#[derive(Clone)]
struct Counter {
    /// The seeded bug: a node keeps its generation after the loss of its disk.
    reuses_generation: bool,
}

#[derive(Clone, Debug, PartialEq, Hash)]
struct State {
    nodes: [Node; 2],
    /// The amount of each operation so far.
    operations: Vec<i64>,
    has_lost_disk: bool,
}

#[derive(Clone, PartialEq, Hash)]
struct Node {
    /// The code under check.
    replica: Replica<u64>,
    disk: SortedMap<Arc<str>, Version>,
    /// The oracle: the operations that have reached this disk, as indices of `State::operations`.
    seen: BTreeSet<usize>,
}

#[derive(Clone, Debug, PartialEq)]
enum Action {
    Add { node: usize, amount: i64 },
    Transfer { from: usize, to: usize },
    LoseDisk { node: usize },
}

impl Model for Counter {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            nodes: NAMES.map(|name| Node::new(name, 1)),
            operations: Vec::new(),
            has_lost_disk: false,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.operations.len() < MAX_OPERATIONS {
            for (node, amount) in [(0, 1), (0, -1), (1, 1)] {
                actions.push(Action::Add { node, amount });
            }
        }
        actions.push(Action::Transfer { from: 0, to: 1 });
        actions.push(Action::Transfer { from: 1, to: 0 });
        if !state.has_lost_disk {
            actions.push(Action::LoseDisk { node: 0 });
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        match action {
            Action::Add { node, amount } => {
                state.nodes[node].add(amount);
                state.nodes[node].seen.insert(state.operations.len());
                state.operations.push(amount);
            }
            Action::Transfer { from, to } => {
                let pair = state.nodes.get_disjoint_mut([from, to]);
                let [sender, receiver] = pair.expect("the nodes differ");
                sender.transfer_to(receiver);
                receiver.seen.extend(&sender.seen);
            }
            Action::LoseDisk { node } => {
                let generation = if self.reuses_generation { 1 } else { 2 };
                state.nodes[node] = Node::new(NAMES[node], generation);
                state.has_lost_disk = true;
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            // Every operation that has reached a node counts exactly once.
            Property::<Self>::always("exact_value", |_, state| {
                state.nodes.iter().all(|node| {
                    let amounts = node.seen.iter().map(|&index| state.operations[index]);
                    node.value() == amounts.sum::<i64>()
                })
            }),
            // Node 1 has only one total, so node 0 has increments of both its generations.
            Property::<Self>::sometimes("adds_old_and_new_generation", |_, state| {
                state.nodes[0].disk.len() == 3 && state.operations == [1, 1, 1]
            }),
        ]
    }
}

impl Node {
    /// Starts a node on an empty disk. A real node draws its generation at random.
    fn new(name: &str, generation: u8) -> Self {
        let config = Config::new(name, Generation([generation; 16]));
        let disk = SortedMap::new();
        let Ok(mut replica) = Replica::open(config, Disk::default(), &disk);
        // A real node also turns its log of blocks off, unless a peer replicates by blocks.
        replica.pruned();
        Self {
            replica,
            disk,
            seen: BTreeSet::new(),
        }
    }

    /// Returns the exact difference, which a real node would clamp at 0.
    fn value(&self) -> i64 {
        let key = DataKey::new(KEY);
        let Ok(increments) = Replica::<u64>::sum(&self.disk, Direction::Incr, &key);
        let Ok(decrements) = Replica::<u64>::sum(&self.disk, Direction::Decr, &key);
        increments.cast_signed() - decrements.cast_signed()
    }

    fn add(&mut self, amount: i64) {
        let direction = if amount < 0 {
            Direction::Decr
        } else {
            Direction::Incr
        };
        let increase = ((direction, DataKey::new(KEY)), amount.unsigned_abs());
        let Ok(update) = self.replica.commit(vec![increase], &self.disk, no_blocks);
        self.persist(update);
    }

    /// Connects to `peer`, compares digests, sends the totals that differ, and disconnects.
    fn transfer_to(&mut self, peer: &mut Node) {
        // Only one connection exists at a time, so any numbers can identify it and its two ends.
        let connection = 0;
        let sender = 1;
        let receiver = 2;
        let name = Arc::clone(&self.replica.config().node);
        self.replica.start_sending(receiver);
        while let Ok(Some(message)) = self.replica.next_message(receiver, &self.disk) {
            let origin = (&*name, connection, sender);
            let Ok((update, reply)) = peer.replica.receive(origin, message, &peer.disk, no_blocks);
            peer.persist(update);
            self.replica.replied(receiver, &reply);
        }
        self.replica.stop_sending(receiver);
        peer.replica.stop_receiving(&name, connection);
    }

    fn persist(&mut self, update: Update<u64>) {
        for write in update.writes {
            if let Write::Entry(key, entry) = write {
                self.disk.insert(key, Version::of(&entry));
            }
        }
    }
}

/// Counterexamples show the value instead of the whole replica.
impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node")
            .field("value", &self.value())
            .field("disk", &self.disk)
            .field("seen", &self.seen)
            .finish()
    }
}

/// Stands in for the hash function of blocks, which a replica calls only while its log of blocks is on.
fn no_blocks(_: &Block<Text<u64>>) -> u64 {
    unreachable!("the log of blocks is off")
}

#[test]
fn counter_survives_the_loss_of_a_disk() {
    let model = Counter {
        reuses_generation: false,
    };
    let concord = Check::new(model.clone()).run();
    concord.assert_holds();
    println!("{concord}");

    let stateright = model.checker().spawn_bfs().join();
    stateright.assert_properties();
    assert_eq!(stateright.unique_state_count(), concord.states());
}

#[test]
fn reused_generation_loses_a_count() {
    let model = Counter {
        reuses_generation: true,
    };
    let concord = Check::new(model.clone()).run();
    println!("{concord}");
    let property = "exact_value";
    assert_eq!(concord.verdict(property), Verdict::Violated);

    let stateright = model.checker().spawn_bfs().join();
    stateright.assert_any_discovery(property);
}
