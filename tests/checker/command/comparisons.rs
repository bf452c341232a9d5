//! Tests that `--no-comparisons` skips the comparisons, says so, and hides no violated invariant.

use concord_checker::registry::model;
use serde_json::Value;

use super::*;

/// Returns a queue with a comparison that fails at its third item.
fn compared(items: u32) -> Check<Queue> {
    queue(items, 2)
        .always("matches", |_, offered| *offered < 3)
        .stated("Comparison with a reference: The reference takes two items.")
}

/// Adds an invariant that fails at the fifth item.
fn guarded(items: u32) -> Check<Queue> {
    compared(items).always("small", |_, offered| *offered < 5)
}

#[test]
fn violated_comparison_hints_at_the_flag() {
    let models = [model("q", guarded(4))];
    for subcommand in ["check", "simulate q --walks 1"] {
        let text = command(&models, subcommand, 1);
        assert_contains(&text, "Comparison with a reference");
        assert_contains(&text, "hint: this is a difference");
    }
    let text = command(&models, "check --no-comparisons -q", 0);
    assert_contains(&text, "--no-comparisons: only invariants");
    let text = command(&models, "simulate q --walks 1 --no-comparisons", 3);
    assert_contains(&text, "--no-comparisons: only invariants");
}

#[test]
fn invariant_is_violated_after_a_skipped_comparison() {
    let text = command(&[model("q", guarded(5))], "check --no-comparisons", 1);
    assert_contains(&text, "small is violated in 5 steps");
    assert_contains(&text, "--threads 1 --no-comparisons");
    assert!(
        !text.contains("hint:") && !text.contains("matches"),
        "{text}"
    );
}

#[test]
fn runs_that_only_comparisons_decide_are_skipped() {
    let models = [
        model(
            "only",
            compared(2).sometimes("full", |_, offered| *offered == 2),
        ),
        model("both", guarded(2))
            .variant("differs", &["matches"], guarded(3))
            .variant("overflows", &["matches", "small"], guarded(5)),
    ];
    assert_contains(&command(&models, "check", 0), "4 runs");
    let text = command(&models, "check *@* --no-comparisons", 0);
    assert_contains(
        &text,
        "skipped 2 runs that only comparisons decide: only, both@differs",
    );
    assert_contains(&text, "2 runs, 1 holds, 1 caught");

    let json = command(&models, "check *@* --no-comparisons --format json", 0);
    let report: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(report["skipped_comparisons"][1], "both@differs");
    assert_contains(
        &command(&models, "check only --no-comparisons", 2),
        "nothing is selected",
    );
}

#[test]
fn escaped_variant_and_unreached_witness_are_no_failure() {
    let changed = guarded(2).sometimes("long", |_, offered| *offered == 4);
    let models = [model("q", changed).variant("harmless", &["small"], guarded(2))];
    command(&models, "check q@correct", 1);
    command(&models, "check --no-comparisons", 3);
    let text = command(&models, "check --no-comparisons --allow unreached:long", 0);
    assert_contains(&text, "1 run, 1 holds");
    command(&models, "check --no-comparisons --strict", 1);
    command(&models, "check --no-comparisons --faults", 1);
}

#[test]
fn checkpoint_remembers_the_flag() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path().display();
    let models = [model("q", guarded(4))];
    command(
        &models,
        &format!("check --no-comparisons --checkpoint {folder}"),
        0,
    );
    assert_contains(
        &command(&models, &format!("resume {folder}"), 0),
        "--no-comparisons",
    );
    command(&models, &format!("check --checkpoint {folder}"), 2);
}
