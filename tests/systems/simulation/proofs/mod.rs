//! Proves both cores by the pair invariant, for any number of losses, duplicates and partitions.
//!
//! A core keeps state for each neighbor, so each further neighbor multiplies a node's local states. The soak therefore
//! trades links for writers. No proof covers data losses, after which a node needs a random incarnation.

mod causal;
mod counter;

use std::time::Duration;

use common::soak;
use concord_checker::{Checked, Verdict};
use concord_node::{Method, Model, Node, Nodes, Scenario};

/// The pairs of nodes that exchange messages.
#[derive(Clone, Copy, Debug)]
enum Topology {
    Line,
    Ring,
    Mesh,
}

impl Topology {
    fn neighbors(self, node: usize, nodes: usize) -> impl Iterator<Item = usize> {
        (0..nodes).filter(move |peer| match (self, peer.abs_diff(node)) {
            (_, 0) => false,
            (Topology::Line, distance) => distance == 1,
            (Topology::Ring, distance) => distance == 1 || distance == nodes - 1,
            (Topology::Mesh, _) => true,
        })
    }
}

#[derive(Clone, Copy, Debug)]
struct Case {
    topology: Topology,
    /// The number of writes at each node.
    writes: &'static [u8],
    crashes: u8,
}

impl Case {
    fn new(topology: Topology, writes: &'static [u8], crashes: u8) -> Self {
        Case {
            topology,
            writes,
            crashes,
        }
    }

    fn write_count(self) -> u8 {
        self.writes.iter().sum()
    }

    /// Returns the scenario, in which each call is the number of its write, from 0.
    fn scenario(self) -> Scenario {
        let mut numbers = 0_u8..;
        let calls = |count: &u8| Vec::from_iter(numbers.by_ref().take(usize::from(*count)));
        Scenario::without_faults()
            .nodes(self.writes.len())
            .clients(self.writes.iter().map(calls))
            .crashes(self.crashes)
    }
}

fn run<N: Node>(nodes: Nodes<N>, method: Method) -> Checked<Model> {
    let check = nodes.check().method(method).threads(1).fail_fast();
    let timeout = Duration::from_secs(soak(120, 3_600));
    check.memory(4 << 30).timeout(timeout).run()
}

#[track_caller]
fn assert_proved<N: Node>(case: Case, nodes: Nodes<N>) {
    let checked = run(nodes, Method::Pairs);
    assert!(checked.holds(), "{case:?}: {checked}");
    let proof = checked.assurance().unwrap().proof.as_ref().unwrap();
    println!("{case:?}: {} local states", proof.local_states);
}

/// Asserts that the proof fails for a reason with this text, and that the search finds the property violated.
#[track_caller]
fn assert_refuted<N: Node>(nodes: impl Fn() -> Nodes<N>, reason: &str, property: &str) {
    let attempt = run(nodes(), Method::Pairs);
    let unproved = attempt.assurance().unwrap().unproved.as_ref();
    assert!(
        unproved.is_some_and(|why| why.contains(reason)),
        "{attempt}"
    );
    let searched = run(nodes(), Method::Search);
    assert_eq!(searched.verdict(property), Verdict::Violated, "{searched}");
}
