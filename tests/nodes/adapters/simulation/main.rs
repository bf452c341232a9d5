//! Simulates five replicas of each core that nodes run, in long random walks with faults. `proofs` proves small cases.

#![allow(clippy::unwrap_used, reason = "a test that panics says what is wrong")]

mod causal;
mod counter;
#[path = "../../../causal/node/fifo.rs"]
mod fifo;
mod proofs;

use common::{seed, sized};
use concord_checker::engine::Walks;
use concord_node::{Context, Node, Nodes, Scenario};
use concord_search::model::Verdict;

const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

/// Returns the scenario with every fault except data losses, and any number of calls.
fn scenario() -> Scenario {
    Scenario::without_faults()
        .nodes(NAMES.len())
        .crashes(20)
        .partitions(20)
        .losses(200)
        .duplicates(200)
}

/// Returns a nonzero number for a start. It is random, because a node that has lost its disk cannot count its starts.
fn incarnation<N: Node>(context: &mut Context<N>) -> u64 {
    (0..6).fold(1, |number, _| 100 * number + context.choose(100) as u64)
}

/// Takes two walks, or at full size more of mixed lengths, and asserts that each ends with a pass.
#[track_caller]
fn assert_passes<N: Node>(nodes: Nodes<N>) {
    let walks = sized(Walks::new(seed(), 2, 150), Walks::mixed(seed(), 8));
    let checked = nodes.simulate(walks);
    assert_eq!(checked.error(), None, "seed {}", seed());
    let sampled = checked.sampled().unwrap();
    println!("{sampled}: {} steps", sampled.steps);
    assert!(checked.findings().is_empty(), "{checked}");
    assert_eq!(sampled.undecided, 0, "{checked}");
    assert!(sampled.operations > 0, "{checked}");
}

/// Takes short walks until one has a violation, and asserts that its report has this text.
#[track_caller]
fn assert_violates<N: Node>(nodes: Nodes<N>, property: &str, text: &str) {
    let checked = nodes.simulate(Walks::new(seed(), 10_000, 60));
    println!("seed {}: {checked}", seed());
    assert_eq!(checked.verdict(property), Verdict::Violated);
    assert!(checked.to_string().contains(text));
}
