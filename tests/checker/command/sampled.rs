//! Tests that a sampled model passes only if its walks have exercised it.

use concord_checker::engine::Walks;
use concord_checker::registry::model;
use serde_json::Value;

use super::*;

fn sampled(check: Check<Queue>) -> [Named; 1] {
    [model("q", check).sampled(Walks::new(0, 5, 10))]
}

/// Returns a queue that must eventually be offered `goal` items.
fn counting(items: u32, goal: u32) -> [Named; 1] {
    sampled(queue(items, 2).eventually("done", move |_, offered| *offered == goal))
}

#[test]
fn passing_sample_is_never_reported_as_holding() {
    let models = counting(50, 50);
    let text = command(&models, "check -v --seed 7", 0);
    assert_contains(&text, "1 run, 1 sampled");
    assert_contains(&text, "5 random walks with 250 steps in all, seed 7");
    assert!(
        !text.contains("hold") && !text.contains("searched"),
        "{text}"
    );

    let report: Value =
        serde_json::from_str(&command(&models, "check --budget full --format json", 0)).unwrap();
    let run = &report["runs"][0];
    assert_eq!(run["strategy"], "simulation");
    assert_eq!(run["comparison"], "none");
    assert_eq!(run["sampled"]["walks"], 100);
    assert_eq!(run["properties"][0]["verdict"], "unknown");
}

#[test]
fn undecided_walks_fail_a_sample_but_not_a_simulation() {
    let models = counting(9_000, 9_000);
    assert_contains(
        &command(&models, "check", 1),
        "5 of 5 walks have not settled",
    );
    assert_contains(&command(&models, "simulate q --walks 2", 3), "2 undecided");
}

#[test]
fn sample_fails_if_it_misses_a_witness_or_an_action() {
    let far = queue(50, 2).sometimes("far", |_, offered| *offered == 50);
    assert_contains(&command(&sampled(far), "check", 1), "far is never reached");
    let roomy = Check::declared(Queue {
        items: 50,
        capacity: 40,
    })
    .always("small", |_, offered| *offered < 99);
    assert_contains(&command(&sampled(roomy), "check", 1), "drop never fired");
}

#[test]
fn sample_of_a_vacuous_property_is_inconclusive() {
    let models = sampled(queue(5, 2).leads_to("answers", |_, offered| *offered > 9, |_, _| false));
    assert_contains(&command(&models, "check", 3), "`answers` is vacuous");
    command(&models, "check --allow vacuous:answers", 0);
    assert_contains(
        &command(&sampled(queue(5, 2)), "check", 3),
        "has no property",
    );
}

#[test]
fn sample_that_a_limit_ends_is_inconclusive() {
    command(&counting(50, 50), "check --max-states 5", 3);
    let stepless = model("q", queue(5, 2).always("small", |_, offered| *offered < 2));
    command(&[stepless.sampled(Walks::new(0, 5, 0))], "check", 3);
}

#[test]
fn saved_finding_of_a_sample_passes_only_once_it_is_fixed() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().display();
    let below =
        |limit: u32| sampled(queue(50, 2).always("small", move |_, offered| *offered < limit));
    command(&below(3), &format!("check --out {out}"), 1);
    command(&below(3), &format!("rerun {out}"), 0);
    command(&below(8), &format!("rerun {out} --expect holds"), 1);
    command(&below(99), &format!("rerun {out} --expect holds"), 0);
}

#[test]
fn sample_that_misses_a_witness_does_not_confirm_a_fix() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().display();
    let below = |limit: u32| queue(50, 2).always("small", move |_, offered| *offered < limit);
    command(&sampled(below(3)), &format!("check --out {out}"), 1);
    let unexercised = below(99).sometimes("far", |_, offered| *offered == 50);
    command(
        &sampled(unexercised),
        &format!("rerun {out} --expect holds"),
        3,
    );
}

#[test]
fn sample_keeps_the_fair_steps_of_a_skipped_goal() {
    let below = |limit: u32| {
        let check = queue(50, 2).always("small", move |_, offered| *offered < limit);
        sampled(check.eventually("done", |_, offered| *offered == 60))
    };
    for flags in ["--property small", "--safety-only"] {
        command(&below(40), &format!("check {flags}"), 1);
        command(&below(99), &format!("check {flags}"), 0);
    }
    command(&below(40), "simulate q --walks 1 --property small", 1);
}
