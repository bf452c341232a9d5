//! Checks that two `PnCounters` refine a textbook PN-counter, under restarts and the loss, duplication and reordering
//! of messages.
//!
//! `cargo run --release -p concord-examples --example refinement -- check`

use std::process::ExitCode;

use concord::Check;
use concord::advanced::Named;
use concord::stateright::Model;
use concord::systems::counter::{CounterDelta, Direction, Generation, PnCounters};

const KEY: &str = "likes";
const NAMES: [&str; 2] = ["a", "b"];
const MAX_COUNTS: usize = 3;

/// A replica of the textbook counter: the increments of node a, and the decrements of node b.
type Vector = [u128; 2];

/// A state-based PN-counter on two nodes. It has no generations, messages, disks or restarts.
struct Textbook;

enum Step {
    /// A node adds one to its own total.
    Count { node: usize },
    /// A node merges a total of its peer, which may be out of date.
    Merge { node: usize, total: u128 },
}

impl Model for Textbook {
    type State = [Vector; 2];
    type Action = Step;

    fn init_states(&self) -> Vec<Self::State> {
        vec![Default::default()]
    }

    fn actions(&self, replicas: &Self::State, steps: &mut Vec<Step>) {
        for (node, peer) in [(0, 1), (1, 0)] {
            steps.push(Step::Count { node });
            steps.extend((0..=replicas[peer][peer]).map(|total| Step::Merge { node, total }));
        }
    }

    fn next_state(&self, replicas: &Self::State, step: Step) -> Option<Self::State> {
        let mut next = *replicas;
        match step {
            Step::Count { node } => next[node][node] += 1,
            Step::Merge { node, total } => next[node][1 - node] = total.max(next[node][1 - node]),
        }
        Some(next)
    }
}

/// Two nodes that keep their counters on a disk, and send them after each count.
struct Pair {
    /// The seeded bug: a node does not save what it has merged.
    forgets_merges: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Node {
    counters: PnCounters,
    has_restarted: bool,
    disk: CounterDelta,
    /// Every message that the node has sent. Each can arrive at any time, and any number of times.
    sent: Vec<CounterDelta>,
}

#[derive(Clone, Debug, PartialEq)]
enum Action {
    Count { node: usize },
    Receive { node: usize, message: usize },
    Restart { node: usize },
}

impl Model for Pair {
    type State = [Node; 2];
    type Action = Action;

    fn init_states(&self) -> Vec<Self::State> {
        vec![NAMES.map(|name| {
            let counters = PnCounters::new(name, Generation([1; 16]));
            Node {
                disk: counters.snapshot(),
                counters,
                has_restarted: false,
                sent: Vec::new(),
            }
        })]
    }

    fn actions(&self, nodes: &Self::State, actions: &mut Vec<Action>) {
        for (node, peer) in [(0, 1), (1, 0)] {
            if nodes[node].sent.len() + nodes[peer].sent.len() < MAX_COUNTS {
                actions.push(Action::Count { node });
            }
            let messages = 0..nodes[peer].sent.len();
            actions.extend(messages.map(|message| Action::Receive { node, message }));
            if !nodes[node].has_restarted {
                actions.push(Action::Restart { node });
            }
        }
    }

    fn next_state(&self, nodes: &Self::State, action: Action) -> Option<Self::State> {
        let mut next = nodes.clone();
        match action {
            Action::Count { node } => {
                let own = &mut next[node];
                let counted = match node {
                    0 => own.counters.increment(KEY, 1),
                    _ => own.counters.decrement(KEY, 1),
                };
                counted.expect("small amounts do not overflow");
                own.disk = own.counters.snapshot();
                own.sent.push(own.counters.snapshot());
            }
            Action::Receive { node, message } => {
                let own = &mut next[node];
                own.counters.merge(&nodes[1 - node].sent[message]);
                if !self.forgets_merges {
                    own.disk = own.counters.snapshot();
                }
            }
            Action::Restart { node } => {
                let own = &mut next[node];
                own.counters = PnCounters::new(NAMES[node], Generation([2; 16]));
                own.counters.merge(&own.disk);
                own.has_restarted = true;
            }
        }
        Some(next)
    }
}

/// The refinement mapping: returns the textbook replicas, in which the generations of each node are summed.
fn replicas(_: &Pair, nodes: &[Node; 2]) -> [Vector; 2] {
    let vector =
        |node: &Node| [Direction::Incr, Direction::Decr].map(|it| node.counters.sum(KEY, it));
    nodes.each_ref().map(vector)
}

/// Returns whether every node reads the textbook value. The counter does not go below zero.
fn reads_agree(pair: &Pair, nodes: &[Node; 2]) -> bool {
    let mut both = nodes.iter().zip(replicas(pair, nodes));
    both.all(|(node, [up, down])| u128::from(node.counters.value(KEY)) == up.saturating_sub(down))
}

fn check(pair: Pair) -> Check<Pair> {
    Check::new(pair)
        .refines("pn_counter", Textbook, replicas)
        .always("reads", reads_agree)
        .fail_fast()
}

fn model() -> Named {
    let [correct, buggy] = [false, true].map(|forgets_merges| check(Pair { forgets_merges }));
    concord::model("counter", correct).variant("merges_forgotten", &["pn_counter"], buggy)
}

fn main() -> ExitCode {
    concord::command([model()])
}

#[test]
fn counter_refines_the_textbook_unless_merges_are_forgotten() {
    use concord::advanced::{Budget, Judgement, Limits};

    for variant in [None, Some("merges_forgotten")] {
        let outcome = model().check(variant, Budget::Quick, &Limits::default(), &());
        assert_eq!(outcome.judgement(), Judgement::Pass, "{outcome:?}");
    }
}
