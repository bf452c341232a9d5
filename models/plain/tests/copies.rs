//! Tests the check that a copy of a model's file runs.

use std::panic::{self, UnwindSafe};

use crate::{broadcast, catalog, causal, counter, pullsync};

#[track_caller]
fn assert_violates(property: &str, check: impl FnOnce() -> usize + UnwindSafe) {
    let panic = panic::catch_unwind(check).expect_err("the check fails");
    let message = panic.downcast::<String>().expect("a formatted message");
    let expected = format!("Unexpected {property:?} counterexample");
    assert!(message.starts_with(&expected), "{message}");
}

/// A search that went on after the violation would visit millions of states of the causal model.
#[test]
#[ignore = "long"]
fn check_stops_at_the_first_violation() {
    assert_violates("causal_order", || {
        causal::check(causal::Causal::new(12, true))
    });
    assert_violates("exact_value", || {
        counter::check(counter::Counter::new(5, true))
    });
    assert_violates("drops_only_when_full", || {
        broadcast::check(broadcast::Broadcast::new(6, true))
    });
    assert_violates("no_lost_change", || {
        catalog::check(catalog::Catalog::new(5, true))
    });
    assert_violates("sealed_chunks_are_stored", || {
        pullsync::check(pullsync::Pullsync::new(15, true))
    });
}
