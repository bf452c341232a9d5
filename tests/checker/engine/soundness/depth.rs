//! Tests the bound `depth`.

use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::model::Verdict;

use super::*;

/// Returns a check of an endless grid, in which a point is as many steps away as the sum of its numbers.
fn within(steps: usize) -> Check<Plane> {
    let check = Check::new(grid(i64::MAX - 1)).depth(steps);
    check.always("near", |_, point| *point != Point(4, 3, 0))
}

#[test]
fn invariant_holds_within_the_depth_on_every_backend() {
    for checked in everywhere(&|| within(6)) {
        checked.assert_holds();
        assert_eq!((checked.states(), checked.is_complete()), (28, false));
        assert_says(&checked, "near: holds within 6 steps");
        assert_says(&checked, "bounds: depth=6");
    }
    for checked in everywhere(&|| within(7)) {
        assert_eq!(checked.steps("near"), Some(7));
    }
}

#[test]
fn state_with_a_long_and_a_short_path_is_expanded() {
    // Depth first, state 3 is found at the bound, where a search would not expand it.
    let model = arrows(&[
        (0, 0, 1),
        (1, 0, 2),
        (2, 0, 3),
        (0, 1, 3),
        (3, 0, 4),
        (4, 0, 5),
    ]);
    let check = Check::new(model).always("not 5", |_, point| point.0 != 5);
    assert_eq!(check.depth(3).run().steps("not 5"), Some(3));
}

#[test]
fn smaller_model_holds_without_a_qualification() {
    let checked = Check::new(grid(2))
        .always("all", |_, _| true)
        .depth(5)
        .run();
    assert!(checked.holds() && checked.is_complete());
    assert_says(checked, "all: holds\n");
}

#[test]
fn example_must_lie_within_the_depth() {
    let check = |steps| {
        within(steps)
            .sometimes("far", |_, point| point.0 == 6)
            .run()
    };
    check(6).assert_holds();
    assert!(!check(5).holds());
    assert_says(check(5), "far: never reached within 5 steps");
}

#[test]
fn liveness_can_be_violated_but_not_hold_within_a_depth() {
    for checked in everywhere(&|| within(6).eventually("moves", |_, point| *point != at(0))) {
        assert_eq!(checked.verdict("near"), Verdict::Holds);
        assert_eq!(checked.verdict("moves"), Verdict::Unknown);
        assert!(!checked.holds());
    }
    let cycle = arrows(&[(0, 0, 1), (1, 0, 0), (1, 1, 2), (2, 0, 3), (3, 0, 4)]);
    let check = Check::new(cycle).eventually("ends", |_, point| point.0 == 4);
    assert_eq!(check.depth(3).run().verdict("ends"), Verdict::Violated);
}

#[test]
fn peers_whose_models_differ_within_the_depth_are_refused() {
    let results = together(&Process::workers(2), |index, process| {
        let check = within(6).always("own", move |_, it| index == 0 || *it != Point(2, 2, 0));
        check.run_distributed(process)
    });
    assert!(results.iter().all(Result::is_err));
}

#[test]
fn limit_before_the_depth_is_inconclusive() {
    for checked in [within(6).max_depth(5).run(), within(6).max_states(27).run()] {
        assert_eq!(checked.verdict("near"), Verdict::Unknown);
    }
}

#[test]
fn audit_of_a_symmetry_ends_at_the_depth() {
    let sorted = |point: &Point| Point(point.0.max(point.1), point.0.min(point.1), 0);
    let check = Check::new(grid(99)).always("near", |_, point| point.0 + point.1 < 7);
    check.symmetry_fn(sorted).depth(6).run().assert_holds();
}

#[test]
fn rerun_seeks_no_violation_beyond_the_saved_depth() {
    let below = |max| Check::new(grid(i64::MAX - 1)).always("below", move |_, it| it.0 < max);
    let found = below(5).depth(5).run();
    let found = found.counterexample("below").unwrap();
    for fixed in [below(6), below(6).depth(5)] {
        assert_ne!(fixed.rerun(found).verdict, RerunVerdict::Confirmed);
    }
}

#[test]
fn counterexample_beyond_the_depth_is_still_confirmed() {
    let found = within(7).run().counterexample("near").unwrap().clone();
    assert_eq!(within(3).rerun(&found).verdict, RerunVerdict::Confirmed);
}
