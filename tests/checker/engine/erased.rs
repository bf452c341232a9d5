//! Tests that the search on type-erased states agrees with the search on the model's own types.

use std::sync::atomic::{AtomicU32, Ordering};

use concord_checker::Check;
use concord_checker::engine::{Backend, Judgement, Run};
use concord_checker::registry::{Budget, Named, Precompiled, Subject as _, model_with};
use concord_search::disk::Disk;
use concord_search::model::{Bounds, Checkable, Claim};
use serde::{Deserialize, Serialize};
use stateright::Model;

use super::{stable, threads};
use crate::fixtures::{gossip, two_phase};

fn outcome(model: &Named) -> Run {
    model.check(None, Budget::Quick, &threads(2), &())
}

/// Asserts that both searches give equal results, in memory and on disk, and returns their judgement.
fn agreed<M: Checkable>(check: fn(Budget) -> Check<M>) -> Judgement {
    let expected = outcome(&model_with("fixture", check, Vec::new()));
    let erased = Named::from(Precompiled::new("fixture", check, Vec::new()));
    assert_eq!(stable(&outcome(&erased)), stable(&expected));
    let disk = Backend::Disk(Disk::temporary().spill_at(100));
    let on_disk = erased.search(None, Budget::Quick, &threads(1), &disk, &());
    assert_eq!(stable(&on_disk.unwrap()), stable(&expected));
    expected.judgement()
}

#[test]
fn erased_search_matches_typed_search() {
    let safety = |_| Check::declared(two_phase::of_managers(4));
    assert_eq!(agreed(safety), Judgement::Pass);
    let liveness = |_| Check::declared(gossip::fair());
    assert_eq!(agreed(liveness), Judgement::Pass);
}

#[test]
fn precompiled_model_matches_declared_model() {
    let declared = model_with("fixture", |_| Check::declared(gossip::fair()), Vec::new());
    let expected = outcome(&declared);
    assert_eq!(expected.judgement(), Judgement::Pass);
    let erased = || {
        Precompiled::new(
            "fixture",
            |_| Check::precompiled(gossip::fair()),
            Vec::new(),
        )
    };
    for model in [erased(), erased().with_typed_search()] {
        assert_eq!(stable(&outcome(&model.into())), stable(&expected));
    }
}

#[test]
fn unregistered_precompiled_check_is_an_error() {
    let checked = Check::precompiled(gossip::fair()).run();
    assert!(!checked.holds());
    let error = checked.error().unwrap().to_string();
    assert!(error.contains("use `Check::declared`"), "{error}");
}

/// Counts to 5 by a function. Its action `Never` is listed, but always disabled.
struct Counting(fn(u32) -> u32);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Action {
    Count,
    Never,
}

impl Model for Counting {
    type State = u32;
    type Action = Action;

    fn init_states(&self) -> Vec<u32> {
        vec![0]
    }

    fn actions(&self, _: &u32, actions: &mut Vec<Action>) {
        actions.extend([Action::Count, Action::Never]);
    }

    fn next_state(&self, state: &u32, action: Action) -> Option<u32> {
        (action == Action::Count && *state < 5).then(|| self.0(*state))
    }
}

// Only so that it can be precompiled. `Check::new` calls none of these methods.
impl Checkable for Counting {
    fn bounds(&self) -> Bounds {
        Bounds::new()
    }

    fn kinds(&self) -> Vec<&'static str> {
        Vec::new()
    }

    fn kind_of(&self, _: &Action) -> &'static str {
        "any"
    }

    fn describe(&self, _: &Action) -> String {
        String::new()
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        Vec::new()
    }
}

fn counting(next: fn(u32) -> u32) -> Check<Counting> {
    Check::new(Counting(next)).always("is_not_seven", |_, state| *state != 7)
}

#[test]
fn erased_search_reports_disabled_kinds_and_violations() {
    assert_eq!(agreed(|_| counting(|n| n + 1)), Judgement::Inconclusive);
    assert_eq!(
        agreed(|_| counting(|n| n + 1).allow("no_action:Never")),
        Judgement::Pass
    );
    assert_eq!(agreed(|_| counting(|n| 2 * n + 1)), Judgement::Fail);
}

#[test]
fn erased_search_reports_panics() {
    assert_eq!(agreed(|_| counting(|n| 1 / (1 - n))), Judgement::Fail);
}

#[test]
fn erased_search_detects_nondeterminism() {
    static CALLS: AtomicU32 = AtomicU32::new(10);
    let check = |_| counting(|_| CALLS.fetch_add(1, Ordering::Relaxed));
    let outcome = outcome(&Named::from(Precompiled::new("fixture", check, Vec::new())));
    assert_eq!(outcome.judgement(), Judgement::Fail);
    let property = &outcome.counterexamples[0].property;
    assert_eq!(property, "every step can be computed");
}
