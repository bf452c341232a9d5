//! Tests that `rerun` counts a bug as fixed only if its steps fail in no other way.

use concord_checker::registry::model;
use concord_search::counterexample::rerun::RerunVerdict;
use tempfile::TempDir;

use super::*;

fn limited(items: u32, limit: u32) -> Check<Queue> {
    queue(items, 9).always("limited", move |_, offered| *offered < limit)
}

/// Returns a directory with the counterexamples of a model, and the command that expects them to be fixed.
fn saved(check: Check<Queue>) -> (TempDir, String) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().display().to_string();
    command(&[model("q", check)], &format!("check --out {path}"), 1);
    (directory, format!("rerun {path} --expect holds"))
}

#[test]
fn violation_of_another_invariant_is_no_fix() {
    let (_directory, rerun) = saved(limited(3, 3));
    let changed = || {
        let check = limited(3, 9).always("not_two", |_, offered| *offered != 2);
        check.explains(|_, offered| format!("{offered} were offered"))
    };
    let models = [model("q", changed())];
    let text = command(&models, &rerun, 1);
    assert_contains(&text, "step 2 violates `not_two`: 2 were offered");
    command(&models, &rerun.replace("holds", "violated"), 1);
    let json = command(&models, &format!("{rerun} --format json"), 1);
    assert_contains(&json, r#""violates":"not_two""#);

    let checked = limited(3, 3).run();
    let found = checked.counterexample("limited").unwrap();
    assert_eq!(changed().rerun(found).verdict, RerunVerdict::Unusable);
}

/// Counts to 6. Models with different strides share no action and no first step.
struct Stride(u32);

impl Model for Stride {
    type State = u32;
    type Action = u32;

    fn init_states(&self) -> Vec<u32> {
        vec![0]
    }

    fn actions(&self, count: &u32, actions: &mut Vec<u32>) {
        actions.extend((*count < 6).then_some(self.0));
    }

    fn next_state(&self, count: &u32, stride: u32) -> Option<u32> {
        Some(count + stride)
    }
}

#[test]
fn deadlock_whose_steps_are_ruled_out_is_searched_for() {
    let models = |stride, goal| {
        let check = Check::new(Stride(stride)).no_deadlock();
        [model(
            "stride",
            check.terminates_when(move |_, count| *count == goal),
        )]
    };
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().display();
    command(&models(2, 9), &format!("check --out {path}"), 1);
    let rerun = format!("rerun {path} --expect holds");
    assert_contains(&command(&models(3, 9), &rerun, 1), "by other steps");
    assert_contains(&command(&models(3, 6), &rerun, 0), "no longer occurs");
}

#[test]
fn invariant_whose_steps_are_ruled_out_is_checked_again() {
    let check =
        |stride, bad| Check::new(Stride(stride)).always("good", move |_, count| *count != bad);
    for subcommand in ["check", "simulate"] {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().display();
        command(
            &[model("s", check(3, 6))],
            &format!("{subcommand} s --out {path}"),
            1,
        );
        let rerun = format!("rerun {path} --expect holds");
        assert_contains(
            &command(&[model("s", check(1, 6))], &rerun, 1),
            "by other steps",
        );
        let fixed = [model("s", check(1, 7))];
        command(&fixed, &rerun, 0);
        command(&fixed, &format!("{rerun} --timeout 1e-9"), 3);
    }
}

#[test]
fn fix_of_a_large_model_needs_a_search_only_to_the_saved_depth() {
    let checked = limited(9, 5).run();
    let found = checked.counterexample("limited").unwrap();
    let rerun = |max_states| {
        let endless = Check::new(Queue {
            items: u32::MAX,
            capacity: 0,
        });
        let mut found = found.clone();
        // No state and no action is the saved one.
        found.steps.iter_mut().for_each(|step| step.state.clear());
        endless
            .always("limited", |_, _| true)
            .max_states(max_states)
            .rerun(&found)
            .verdict
    };
    assert_eq!(rerun(100), RerunVerdict::NotReproduced);
    assert_eq!(rerun(2), RerunVerdict::Unusable);
}

#[test]
fn violation_of_an_action_property_before_a_disabled_step_is_no_fix() {
    let (_directory, rerun) = saved(limited(3, 3));
    let short = || {
        Check::new(Queue {
            items: 1,
            capacity: 9,
        })
        .always("limited", |_, _| true)
    };
    assert_contains(
        &command(&[model("q", short())], &rerun, 0),
        "no longer occurs",
    );
    let frozen = short().always_step("frozen", |_, from, _, to| from == to);
    assert_contains(
        &command(&[model("q", frozen)], &rerun, 1),
        "step 1 violates `frozen`",
    );
}

#[test]
fn failure_under_the_full_budget_is_no_fix() {
    let (_directory, rerun) = saved(limited(3, 3));
    let violated = limited(3, 9).always("positive", |_, offered| *offered > 0);
    let panicking = limited(3, 9).always("divides", |_, offered| 6 / (2 - offered) > 0);
    for (full, code, text) in [
        (violated, 1, "the initial state violates `positive`"),
        (panicking, 2, "the model fails"),
    ] {
        let models = [model("q", limited(3, 9)).full(full)];
        assert_contains(&command(&models, &rerun, code), text);
    }
}

#[test]
fn liveness_that_holds_only_through_a_later_failure_is_inconclusive() {
    let ends = |items| Check::new(Queue { items, capacity: 9 }).eventually("ends", |_, n| *n == 3);
    let (_directory, rerun) = saved(ends(1));
    command(&[model("q", ends(3))], &rerun, 0);
    let failing = ends(3)
        .always("alive", |_, offered| *offered < 3)
        .required();
    command(&[model("q", failing)], &rerun, 3);
}

#[test]
fn fixed_bug_is_reported_without_its_old_steps() {
    let (_directory, rerun) = saved(limited(3, 3));
    let fixed = [model("q", limited(3, 9))];
    let text = command(&fixed, &rerun, 0);
    assert_eq!(text.lines().count(), 1, "{text}");
    assert_contains(
        &command(&fixed, &format!("{rerun} --states none"), 0),
        "Push",
    );
    let text = command(&fixed, &rerun.replace("holds", "violated"), 1);
    assert_contains(&text, "pass `--expect holds`");
}
