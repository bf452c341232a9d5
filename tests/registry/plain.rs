//! Compares `concord::Check` with stateright's checker on the five plain models.

use std::fmt::Debug;
use std::hash::Hash;

use concord::{Check, Verdict};
use concord_plain_models::{broadcast, catalog, causal, counter, pullsync};
use stateright::{Checker, Model};

/// Asserts that both checkers pass the correct model with equal state counts, and that both catch the seeded bug.
fn assert_checkers_agree<M>(new: fn(usize, bool) -> M, size: usize, broken_property: &'static str)
where
    M: Model + Clone + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + PartialEq + Send + Sync,
    M::Action: Clone + Debug + PartialEq + Send + Sync,
{
    let correct = new(size, false);
    let concord = Check::new(correct.clone()).run();
    concord.assert_holds();
    let stateright = correct.checker().spawn_bfs().join();
    stateright.assert_properties();
    assert_eq!(stateright.unique_state_count(), concord.states());

    let variant = new(size, true);
    let concord = Check::new(variant.clone()).run();
    assert_eq!(concord.verdict(broken_property), Verdict::Violated);
    let stateright = variant.checker().spawn_bfs().join();
    stateright.assert_any_discovery(broken_property);
}

#[test]
fn checkers_agree_on_broadcast() {
    let property = "drops_only_when_full";
    assert_checkers_agree(broadcast::Broadcast::new, broadcast::DEFAULT_SIZE, property);
}

#[test]
fn checkers_agree_on_catalog() {
    let property = "no_lost_change";
    assert_checkers_agree(catalog::Catalog::new, catalog::DEFAULT_SIZE, property);
}

#[test]
fn checkers_agree_on_causal() {
    let property = "causal_order";
    assert_checkers_agree(causal::Causal::new, causal::DEFAULT_SIZE, property);
}

#[test]
fn checkers_agree_on_counter() {
    let property = "exact_value";
    assert_checkers_agree(counter::Counter::new, counter::DEFAULT_SIZE, property);
}

#[test]
fn checkers_agree_on_pullsync() {
    let property = "sealed_chunks_are_stored";
    assert_checkers_agree(pullsync::Pullsync::new, pullsync::DEFAULT_SIZE, property);
}
