//! Tests on three gossiping counters.

use concord_checker::engine::Judgement;
use concord_search::model::baseline::peer;
use concord_search::model::{Fairness, Verdict};

use super::{
    assert_reproduces, assert_same_for_any_threads, counterexample, run, run_variant, threads,
    verdict,
};
use crate::fixtures::gossip::{FAIR, Gossip};

#[test]
fn counters_converge_under_fair_gossip() {
    let outcome = run(&FAIR, &threads(2));
    assert_eq!(outcome.states, 25_000);
    assert_eq!(verdict(&outcome, "synced"), Verdict::Holds);
    assert_eq!(outcome.judgement(), Judgement::Pass);
}

#[test]
fn gossip_state_space_matches_stateright() {
    let outcome = run(&FAIR, &threads(1));
    let peer = peer(FAIR);
    assert_eq!(outcome.states, peer.states);
    assert_eq!(outcome.transitions as usize + 1, peer.generated);
    assert_eq!(outcome.depth + 1, peer.depth);
    assert_eq!(peer.depth, 16);
    assert_eq!(peer.verdicts["own_is_largest"], Verdict::Holds);
    assert_eq!(peer.verdicts["apart"], Verdict::Reached);
    assert_eq!(peer.verdicts.len(), 2);
}

#[test]
fn counters_can_diverge_under_unfair_gossip() {
    let unfair = Gossip {
        fairness: Fairness::default(),
        ..FAIR
    };
    let outcome = run_variant(&unfair, &["synced"], &threads(2));
    assert_eq!(outcome.judgement(), Judgement::Pass);
    let found = counterexample(&outcome, "synced");
    // One increment, then gossip that changes nothing, forever.
    assert_eq!((found.steps.len(), found.cycle_start), (2, Some(1)));
    assert_reproduces(&unfair, &outcome);
}

#[test]
fn one_fairness_constraint_for_all_gossip_is_insufficient() {
    let one = Gossip {
        is_one_instance: true,
        ..FAIR
    };
    let outcome = run_variant(&one, &["synced"], &threads(1));
    assert_eq!(outcome.judgement(), Judgement::Pass);
    assert_reproduces(&one, &outcome);
}

#[test]
#[ignore = "long"]
fn result_is_independent_of_thread_count() {
    let limits = [None, Some(1), Some(777), Some(24_999), Some(25_000)];
    assert_same_for_any_threads(&FAIR, &limits);
}
