//! Tests on two-phase commit, whose state counts are published.

use concord_checker::engine::Judgement;
use concord_search::model::baseline::peer;

use super::{assert_same_for_any_threads, run, stable, threads};
use crate::fixtures::two_phase::of_managers;

#[test]
fn three_managers_match_the_published_state_count() {
    let model = of_managers(3);
    let outcome = run(&model, &threads(1));
    let peer = peer(model);
    assert_eq!((peer.states, peer.generated, peer.depth), (288, 1146, 11));
    // Published numbers count the initial state.
    assert_eq!(outcome.states, 288);
    assert_eq!((outcome.transitions, outcome.depth), (1145, 10));
    assert_eq!(outcome.judgement(), Judgement::Pass);
}

#[test]
fn five_managers_match_the_published_count_on_any_thread_count() {
    let model = of_managers(5);
    let one = run(&model, &threads(1));
    assert_eq!((one.states, one.transitions), (8832, 58_145));
    assert_eq!(one.depth, 16);
    assert_eq!(stable(&one), stable(&run(&model, &threads(2))));
}

#[test]
fn wide_layers_are_independent_of_thread_count() {
    let model = of_managers(6);
    assert_same_for_any_threads(&model, &[None, Some(10_000), Some(20_001)]);
}
