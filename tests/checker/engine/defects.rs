//! Tests that every bug injected into the search is detected, by comparison with stateright or by the sample of
//! transitions that each run recomputes.

use std::panic::{AssertUnwindSafe, catch_unwind};

use concord_search::defects::{Defect, start_lookahead_early, with};

use crate::fixtures::cluster::{bounds, claims};
use crate::fixtures::register::Register;
use crate::fixtures::{gossip, two_phase};
use concord_checker::cluster::{Cluster, Faults};
use concord_checker::engine::Job;
use concord_search::limits::Limits;
use concord_search::model::baseline::peer;
use concord_search::model::{Checkable, Claim, Fairness, Verdict};

use super::check;

/// Returns a correct cluster whose liveness property holds only under fairness.
fn cluster() -> impl Checkable {
    let faults = Faults {
        crashes: 1,
        ..Faults::default()
    };
    Cluster::new(Register::CORRECT, bounds(&[1], faults), |model| {
        let fairness = Fairness {
            weak: &["start"],
            strong: &[],
        };
        let mut claims = claims(model);
        claims.push(Claim::leads_to(
            "restarts",
            |_, _| true,
            Cluster::all_running,
            fairness,
        ));
        claims
    })
}

/// Returns a model that is searched without memoization.
fn values() -> impl Checkable {
    two_phase::of_managers(4)
}

/// Describes how the search of a correct model differs from stateright's or from the expected verdicts, if it does.
fn difference<M: Checkable>(model: fn() -> M) -> Option<String> {
    let job = Job {
        model: "fixture/model",
        variant: None,
    };
    let limits = Limits {
        threads: 1,
        ..Limits::default()
    };
    let run = match catch_unwind(AssertUnwindSafe(|| check(&model(), job, &limits, &()))) {
        Ok(run) => run,
        Err(panic) => {
            let text = panic.downcast_ref::<String>().cloned();
            return Some(text.unwrap_or_else(|| "a panic".to_owned()));
        }
    };
    let peer = peer(model());
    let counts = (run.states, run.transitions, run.depth);
    let theirs = (peer.states, peer.generated as u64 - 1, peer.depth - 1);
    if counts != theirs {
        return Some(format!("{counts:?}, but stateright {theirs:?}"));
    }
    let wrong = run.properties.iter().find(|property| {
        let theirs = peer.verdicts.get(&*property.name);
        property.verdict != *theirs.unwrap_or(&Verdict::Holds)
    });
    wrong.map(|property| format!("{} is {:?}", property.name, property.verdict))
}

fn assert_noticed<M: Checkable>(defect: Defect, model: fn() -> M) {
    start_lookahead_early();
    assert_eq!(difference(model), None);
    let difference = with(defect, || difference(model));
    let difference = difference.unwrap_or_else(|| panic!("{defect:?} escaped"));
    println!("{defect:?}: {difference}");
}

#[test]
fn differential_test_detects_a_skipped_successor() {
    assert_noticed(Defect::SkippedSuccessor, cluster);
    assert_noticed(Defect::SkippedSuccessor, values);
}

#[test]
fn differential_test_detects_a_dropped_layer() {
    assert_noticed(Defect::DroppedLayer, cluster);
    assert_noticed(Defect::DroppedLayer, values);
}

#[test]
fn differential_test_detects_a_stale_memoized_answer() {
    assert_noticed(Defect::StaleAnswer, cluster);
}

#[test]
fn differential_test_detects_an_untracked_read() {
    assert_noticed(Defect::ForgottenRead, cluster);
}

#[test]
fn differential_test_detects_merged_states() {
    assert_noticed(Defect::MergedStates, cluster);
    assert_noticed(Defect::MergedStates, values);
}

#[test]
fn differential_test_detects_ignored_fairness() {
    assert_noticed(Defect::IgnoredFairness, cluster);
    assert_noticed(Defect::IgnoredFairness, gossip::fair);
}
