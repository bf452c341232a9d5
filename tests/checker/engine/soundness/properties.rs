//! Tests of deadlocks, action properties, refinement, and stopping at the first violation.

use concord_checker::engine::Walks;
use concord_checker::registry::{Budget, Subject as _};
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::limits::Limits;
use concord_search::model::Verdict;

use super::*;

/// Asserts that every backend and the random walks find a replayable counterexample of `steps` steps.
#[track_caller]
fn assert_violated(check: &(dyn Fn() -> Check<Plane> + Sync), name: &str, steps: usize) {
    let walks = Walks::new(1, 50, 20);
    let walked = concord_checker::registry::model("m", check()).simulate(
        None,
        Budget::Quick,
        walks,
        &Limits::default(),
        &(),
    );
    let mut all = vec![walked.unwrap().counterexamples.remove(0)];
    all.extend(
        everywhere(check)
            .iter()
            .map(|checked| checked.counterexample(name).unwrap().clone()),
    );
    for mut found in all {
        assert_eq!(found.steps.len(), steps);
        assert_eq!(check().rerun(&found).verdict, RerunVerdict::Confirmed);
        if found.steps.pop().is_some() {
            // `rerun` would go on to seek a deadlock by other steps.
            let replay =
                crate::engine::replay(&concord_checker::registry::model("m", check()), &found);
            assert_eq!(replay.verdict, RerunVerdict::NotReproduced);
        }
    }
}

#[test]
fn deadlock_differs_from_termination() {
    let model = arrows(&[(0, 0, 1), (0, 1, 2), (2, 0, 3), (0, 2, 4), (4, 0, 4)]);
    let check = || {
        Check::new(model.clone())
            .no_deadlock()
            .terminates_when(|_, point| point.0 == 1)
    };
    assert_violated(&check, "no_deadlock", 2);
    assert_violated(&|| check().may_stop(), "no_deadlock", 2);
    check()
        .terminates_when(|_, point| point.0 == 3)
        .run()
        .assert_holds();
}

#[test]
fn action_property_sees_transitions_into_known_states() {
    let model = arrows(&[(0, 0, 1), (1, 0, 2), (2, 0, 2), (2, 1, 0)]);
    let check = || Check::new(model.clone());
    assert_violated(
        &|| check().always_step("p", |_, from, _, to| from.0 <= to.0),
        "p",
        3,
    );
    let unless_reset = check().always_step("p", |_, from, it, to| it.id == 1 || from.0 <= to.0);
    unless_reset.run().assert_holds();
}

#[test]
fn refinement_allows_stuttering_but_no_other_start_or_step() {
    let check = |mapping: fn(i64) -> i64| {
        let count = arrows(&[(0, 0, 1), (1, 0, 2)]);
        Check::new(grid(2)).refines("p", count, move |_, point| at(mapping(point.0)))
    };
    everywhere(&|| check(|x| x))
        .iter()
        .for_each(Checked::assert_holds);
    assert_violated(&|| check(|x| x.max(1)), "p", 0);
    assert_violated(&|| check(|x| x / 2 * 2), "p", 2);
}

#[test]
fn first_violation_ends_an_endless_search() {
    let check = || {
        let check = Check::new(grid(OUTSIDE)).always("far", |_, point| point.1 < 5);
        check
            .always("near", |_, point| point.0 < 2)
            .sometimes("start", |_, _| true)
            .fail_fast()
    };
    for checked in everywhere(&check) {
        assert_eq!(
            (checked.states(), checked.verdict("far")),
            (6, Verdict::Unknown)
        );
        assert_says(checked, "ended at the first violation");
    }
    assert_eq!(check().only("far").run().steps("far"), Some(5));
}
