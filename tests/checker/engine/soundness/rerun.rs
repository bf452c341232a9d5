//! Tests that replay reports a counterexample as fixed only if the bug is gone.

use concord_checker::registry::Subject as _;
use concord_search::counterexample::rerun::{Rerun, RerunKind, RerunVerdict};
use concord_search::counterexample::text::{States, tell};

use super::*;

/// Returns a model whose actions add to a balance. `version` is part of every state, and so of its digest.
fn account(version: i64, actions: &'static [(&str, i64)]) -> Check<Plane> {
    let mut model = plane(move |point| {
        let target = |change: i64| Point((point.0 + change).clamp(-2, 2), version, 0);
        (0..)
            .zip(actions)
            .map(|(id, (text, change))| go(id, text, target(*change)))
            .collect()
    });
    model.initial = vec![Point(0, version, 0)];
    Check::new(model).always("covered", |_, point| point.0 > -2)
}

const TAKE: &str = "take {a, b}";

fn rerun(changed: Check<Plane>) -> (Rerun, String) {
    let checked = account(0, &[(TAKE, -1)]).run();
    let (found, named) = (
        checked.counterexample("covered").unwrap(),
        concord_checker::registry::model("m", changed),
    );
    let lines = tell(found, named.explain(found).as_ref(), States::None);
    (crate::engine::replay(&named, found), lines[0].to_string())
}

#[test]
fn rerun_confirms_a_violation_after_unrelated_changes() {
    let changes: [&[(&str, i64)]; 4] = [
        &[("give", 1), (TAKE, -1)],
        &[(TAKE, 0), (TAKE, -1)],
        &[("give", 1), ("take {b, a}", -1)],
        &[("give", 1), ("renamed", -1)],
    ];
    for (version, actions) in [0, 1].into_iter().flat_map(|v| changes.map(|it| (v, it))) {
        let verdict = rerun(account(version, actions)).0.verdict;
        assert_eq!(verdict, RerunVerdict::Confirmed, "{version}: {actions:?}");
    }
}

#[test]
fn rerun_finds_a_bug_that_now_needs_more_steps() {
    let checked = account(0, &[(TAKE, -2)]).run();
    let found = checked.counterexample("covered").unwrap();
    assert_eq!(
        account(0, &[(TAKE, -1)]).rerun(found).kind,
        RerunKind::OtherPath
    );
    assert_eq!(
        account(0, &[(TAKE, 0)]).rerun(found).kind,
        RerunKind::NotViolated
    );
}

#[test]
fn rerun_shows_the_action_that_it_executed() {
    assert_says(rerun(account(0, &[("renamed", -1)])).1, "renamed");
}

#[test]
fn rerun_confirms_a_violation_before_a_disabled_step() {
    let once = plane(|point| Vec::from_iter((point.0 == 0).then(|| go(0, TAKE, at(-2)))));
    let check = Check::new(once).always("covered", |_, point| point.0 > -2);
    assert_eq!(rerun(check).0.verdict, RerunVerdict::Confirmed);
}

#[test]
fn rerun_does_not_execute_another_action_at_the_saved_index() {
    let removed = rerun(account(0, &[("rob", -2)])).0;
    assert!(
        matches!(
            (&removed.kind, removed.step),
            (RerunKind::NotPossible { .. }, Some(0))
        ),
        "{removed:?}"
    );
    let repaired = rerun(account(1, &[("rob", -2), (TAKE, 0)])).0;
    assert_eq!(repaired.kind, RerunKind::NotViolated, "{repaired:?}");
}
