//! Tests that fairness identifies actions by `==` and not by text, applies to groups, and respects the boundary.

use std::time::Duration;

use concord_search::model::Verdict;

use super::*;

const GOAL: i64 = -1;

fn ends(model: Plane) -> Check<Plane> {
    Check::new(model).eventually("ends", |_, point| point.0 == GOAL)
}

#[track_caller]
fn assert_verdicts(all: Vec<Checked<Plane>>, verdict: Verdict) {
    for checked in all {
        assert_eq!(checked.verdict("ends"), verdict, "{checked}");
    }
}

/// Returns a ring of 300 initial states, each with an exit to the goal. They form one layer, which two threads share.
fn ring(exit: fn(i64) -> Move) -> Plane {
    let mut ring = plane(move |point| match point.0 {
        GOAL => Vec::new(),
        x => vec![go(-1, "turn", at((x + 1) % 300)), exit(x)],
    });
    ring.initial = (0..300).map(at).collect();
    ring
}

#[test]
fn unequal_actions_with_equal_debug_text_are_separate_constraints() {
    let check = || ends(ring(|x| go(x / 192, "exit", at(GOAL)))).weakly_fair(|_| true);
    assert_verdicts(locally(&check), Verdict::Violated);
    for result in shared(&check) {
        assert_says(
            result.unwrap_err(),
            "unequal fair actions have the `Debug` text exit",
        );
    }
}

#[test]
fn equal_actions_with_different_debug_text_are_one_constraint() {
    let exit = |x| go(0, x / 192, at(if x < 192 { GOAL } else { x }));
    let check = || ends(ring(exit)).strongly_fair(|_| true);
    assert_verdicts(locally(&check), Verdict::Violated);
    for result in shared(&check) {
        assert_says(result.unwrap_err(), "different `Debug` texts");
    }
    let weak = || ends(ring(|x| go(0, x, at(GOAL)))).weakly_fair(|_| true);
    assert_verdicts(locally(&weak), Verdict::Holds);
}

#[test]
#[ignore = "long"]
fn fairness_group_is_enabled_and_taken_if_any_member_is() {
    let exits = || ends(ring(|x| go(x, x, at(GOAL))));
    assert_verdicts(
        everywhere(&|| exits().weakly_fair(|_| true)),
        Verdict::Violated,
    );
    assert_verdicts(
        everywhere(&|| exits().weakly_fair_by(|it| Some(it.id < 0))),
        Verdict::Holds,
    );
    let as_one = || exits().strongly_fair_by(|_| Some(()));
    assert_verdicts(everywhere(&as_one), Verdict::Violated);
    let overlapping = || as_one().strongly_fair_by(|it| (it.id == 7).then_some(()));
    assert_verdicts(everywhere(&overlapping), Verdict::Holds);
    let colliding = || exits().weakly_fair_by(|it| (it.id >= 0).then_some(Point(0, 0, it.id)));
    assert_verdicts(locally(&colliding), Verdict::Violated);
}

#[test]
fn cycle_that_starves_a_cut_action_is_inconclusive() {
    let weak = || ends(arrows(&[(0, 0, 0), (0, 1, OUTSIDE)])).weakly_fair(|it| it.id == 1);
    assert_verdicts(everywhere(&weak), Verdict::Unknown);
    let flickers = || ends(arrows(&[(0, 0, 1), (1, 0, 0), (1, 1, OUTSIDE)]));
    assert_verdicts(
        everywhere(&|| flickers().strongly_fair(|_| true)),
        Verdict::Unknown,
    );
    assert_verdicts(
        everywhere(&|| flickers().weakly_fair(|_| true)),
        Verdict::Violated,
    );
    let stutters = || {
        ends(arrows(&[(0, 1, OUTSIDE)]))
            .may_stop()
            .weakly_fair(|_| true)
    };
    assert_verdicts(everywhere(&stutters), Verdict::Unknown);
}

#[test]
fn real_violation_behind_a_spurious_one_is_found() {
    let model = arrows(&[(0, 0, 0), (0, 1, OUTSIDE), (0, 2, 1), (1, 2, 2), (2, 0, 2)]);
    for checked in everywhere(&|| ends(model.clone()).weakly_fair(|it| it.id == 1)) {
        assert_eq!(
            (checked.verdict("ends"), checked.steps("ends")),
            (Verdict::Violated, Some(3))
        );
    }
}

#[test]
fn pass_reports_the_cut_transitions() {
    let model = arrows(&[(0, 0, OUTSIDE), (0, 1, 1), (1, 0, OUTSIDE), (1, 1, OUTSIDE)]);
    for checked in everywhere(&|| Check::new(model.clone()).no_deadlock()) {
        checked.assert_holds();
        assert_says(checked, "3 transitions cut by the boundary");
    }
}

#[test]
fn long_strongly_fair_cycle_is_built() {
    let length = fuzzer::sized(1_000, 20_000);
    let ring = plane(move |point| vec![go(point.0, point.0, at((point.0 + 1) % length))]);
    assert_eq!(
        ends(ring).strongly_fair(|_| true).run().steps("ends"),
        Some(length as usize)
    );
}

#[test]
fn timeout_interrupts_cycle_construction() {
    let star = plane(|_| (0..30_000).map(|id| go(id, "", at(0))).collect());
    let check = ends(star).strongly_fair_by(|it| Some(it.id));
    let checked = check.timeout(Duration::from_millis(500)).run();
    assert_eq!(checked.verdict("ends"), Verdict::Unknown);
    assert_says(checked, "the time limit");
}
