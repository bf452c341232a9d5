//! Proves both cores by the pair invariant, for any number of losses, duplicates and partitions.
//!
//! A core keeps state for each neighbor, so each further neighbor multiplies a node's local states. The full size therefore
//! trades links for writers. No proof covers data losses, after which a node needs a random incarnation.

mod causal;
mod counter;

use std::time::Duration;

use common::sized;
use concord_checker::{Check, Checked};
use concord_node::{Model, Node, Nodes, Scenario};
use concord_search::model::Verdict;
use concord_search::proof::Method;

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

fn run(check: Check<Model>, method: Method) -> Checked<Model> {
    let check = check.method(method).threads(1).fail_fast();
    let timeout = Duration::from_secs(sized(120, 480));
    check.memory(4 << 30).timeout(timeout).run()
}

/// Asserts that the nodes are proved, and prints the verdict with the topology and the restrictions of the glue.
#[track_caller]
fn assert_proved<N: Node>(case: Case, nodes: Nodes<N>, glue: &[&str]) {
    let topology = format!("topology: {:?}", case.topology).to_lowercase();
    let check = nodes.check().restriction(&topology);
    let check = glue.iter().copied().fold(check, Check::restriction);
    let checked = run(check, Method::Pairs);
    assert!(checked.holds(), "{case:?}: {checked}");
    assert!(checked.assurance().unwrap().proof.is_some(), "{checked}");
    assert!(checked.to_string().contains(&topology), "{checked}");
    println!("{case:?}: {checked}");
}

/// Asserts that the proof fails for a reason with this text, and that the search finds the property violated.
#[track_caller]
fn assert_refuted<N: Node>(nodes: impl Fn() -> Nodes<N>, reason: &str, property: &str) {
    let attempt = run(nodes().check(), Method::Pairs);
    let unproved = attempt.assurance().unwrap().unproved.as_ref();
    assert!(
        unproved.is_some_and(|why| why.contains(reason)),
        "{attempt}"
    );
    let searched = run(nodes().check(), Method::Search);
    assert_eq!(searched.verdict(property), Verdict::Violated, "{searched}");
}
