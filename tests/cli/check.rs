//! Tests `concord check`: exit codes, limits, and results that are independent of the number of threads.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use serde_json::Value;

use crate::support::{run, toys};
use crate::toy;

#[test]
fn passing_system_exits_0() {
    let ran = toys("check tank --format json");
    assert_eq!(ran.code, 0, "{ran:?}");
    let document = ran.document();
    assert_eq!(document["schema"], "concord.check/1");
    assert_eq!(document["verdict"], "pass");
    let variants: Vec<_> = document["runs"]
        .as_array()
        .unwrap()
        .iter()
        .map(|run| &run["variant"])
        .collect();
    assert_eq!(variants, ["correct", "no_guard", "unfair"]);
}

#[test]
fn violated_correct_model_exits_1() {
    let ran = toys("check broken --format json");
    assert_eq!((ran.code, &ran.document()["verdict"]), (1, &"fail".into()));
}

#[test]
fn uncaught_variant_exits_1() {
    // The variant `harmless` of the model `leaky/tank` (see `toy.rs`) violates no property, so it is not caught.
    assert_eq!(toys("check leaky").code, 1);
    assert_eq!(toys("check leaky --no-faults").code, 0);
    assert_eq!(toys("check leaky@harmless leaky/tank@harmless").code, 2);
    assert_eq!(toys("check leaky/tank@harmless").code, 1);
}

#[test]
fn timeout_is_shared_by_all_runs() {
    let ran = toys("check big tank --timeout 0.3 --format json");
    assert_eq!(ran.code, 3, "{ran:?}");
    let document = ran.document();
    assert_eq!(document["verdict"], "inconclusive");
    assert!(document["seconds"].as_f64().unwrap() < 30.0);
    // The toys that precede `big` in the registry have had their share of the time.
    let runs = document["runs"].as_array().unwrap();
    let big = runs.iter().find(|run| run["system"] == "big").unwrap();
    assert_eq!(big["complete"], false);
}

#[test]
fn small_models_are_finished_before_large_ones() {
    let ran = toys("check big pair --timeout 2 --threads 1 --format json");
    assert_eq!(ran.code, 3);
    let document = ran.document();
    let runs = document["runs"].as_array().unwrap();
    let complete: Vec<_> = runs.iter().map(|run| &run["complete"]).collect();
    assert_eq!(complete, [false, true, true]);
}

#[test]
fn fail_fast_stops_at_the_first_failure() {
    let ran = toys("check leaky pair --fail-fast --threads 1 --format json");
    assert_eq!((ran.code, &ran.document()["verdict"]), (1, &"fail".into()));
    // Only the two runs of `leaky` have started.
    assert_eq!(ran.runs().as_array().unwrap().len(), 2, "{ran:?}");
}

#[test]
fn partitions_cover_every_run_once() {
    let of = |part: &str| {
        let ran = toys(&format!(
            "check tank pair leaky --format json --partition {part}"
        ));
        let runs = ran.document()["runs"].as_array().unwrap().clone();
        runs.iter()
            .map(|run| format!("{}@{}", run["model"], run["variant"]))
            .collect::<Vec<_>>()
    };
    let mut parts: Vec<_> = ["1/3", "2/3", "3/3"].into_iter().flat_map(of).collect();
    let mut all = of("1/1");
    parts.sort();
    all.sort();
    assert_eq!((parts, all.len()), (all.clone(), 7));
    // A job that checks nothing must not pass.
    assert_eq!(toys("check pair --partition 3/3").code, 2);
}

#[test]
fn glob_pattern_selects_matching_runs() {
    let names = |arguments: &str| {
        let document = toys(&format!("check {arguments} --format json")).document();
        let runs = document["runs"].as_array().unwrap().clone();
        runs.iter()
            .map(|run| format!("{}@{}", run["model"], run["variant"]).replace('"', ""))
            .collect::<Vec<_>>()
    };
    assert_eq!(names("pair/*"), ["pair/a@correct", "pair/b@correct"]);
    assert_eq!(
        names("*@no_guard"),
        ["tank/guarded@no_guard", "odd/tank@no_guard"]
    );
    assert_eq!(toys("check none/*").code, 2);
}

#[test]
fn violation_takes_precedence_over_a_limit() {
    assert_eq!(toys("check broken big --max-states 100").code, 1);
}

#[test]
fn interrupt_exits_130_with_partial_results() {
    let interrupt = Arc::new(AtomicBool::new(true));
    let ran = run(toy::SYSTEMS, "check big tank --format json", &interrupt);
    assert_eq!(ran.code, 130);
    let document = ran.document();
    assert_eq!(document["verdict"], "inconclusive");
    assert_eq!(document["runs"].as_array().unwrap().len(), 1);
}

#[test]
fn model_panic_is_a_violation_and_other_runs_are_reported() {
    let ran = toys("check panicking tank --format json");
    assert_eq!(ran.code, 1);
    let document = ran.document();
    let runs = document["runs"].as_array().unwrap();
    assert!(runs.len() > 1, "{ran:?}");
    let ran = toys("check panicking");
    assert!(
        ran.output.contains("this model panics on purpose"),
        "{ran:?}"
    );
}

#[test]
fn internal_panic_exits_70() {
    let ran = run(toy::IMPOSSIBLE, "check", &Arc::default());
    assert_eq!(ran.code, 70);
    assert!(ran.errors.contains("please report"), "{ran:?}");
}

#[test]
fn empty_selection_exits_2() {
    assert_eq!(toys("check bare").code, 2);
    assert_eq!(toys("check broken --faults").code, 2);
    assert_eq!(toys("check tank/guarded@no_guard --no-faults").code, 2);
}

#[test]
fn overlapping_names_run_once_in_registry_order() {
    let ran = toys("check pair tank/guarded@no_guard tank/guarded@no_guard --format json");
    let document = ran.document();
    let names: Vec<_> = document["runs"]
        .as_array()
        .unwrap()
        .iter()
        .map(|run| format!("{}@{}", run["model"], run["variant"]).replace('"', ""))
        .collect();
    assert_eq!(
        names,
        ["tank/guarded@no_guard", "pair/a@correct", "pair/b@correct"]
    );
}

#[test]
fn the_report_does_not_depend_on_threads() {
    let names = "check tank leaky broken silent pair --format json";
    let of = |threads| {
        let mut document = toys(&format!("{names} --threads {threads}")).document();
        remove_what_varies(&mut document);
        document
    };
    assert_eq!(of(1), of(2));
    let limited = |threads| {
        let arguments = format!("check big --max-states 3000 --threads {threads} --format json");
        let mut document = toys(&arguments).document();
        remove_what_varies(&mut document);
        document
    };
    assert_eq!(limited(1), limited(2));
}

fn remove_what_varies(document: &mut Value) {
    document.as_object_mut().unwrap().remove("seconds");
    for run in document["runs"].as_array_mut().unwrap() {
        for field in ["seconds", "states_per_second", "threads", "peak_bytes"] {
            assert!(
                run.as_object_mut().unwrap().remove(field).is_some(),
                "{field}"
            );
        }
    }
}

#[test]
fn usage_errors_exit_2() {
    for arguments in [
        "check tank --faults --no-faults",
        "check tank --threads 0",
        "check tank --max-states 0",
        "check tank --timeout 0",
        "check tank --bound tanks",
        "check tank --partition 5/4",
        "check tank -v -q",
        "report odd",
        "check tank --memory 5apples",
        "check tank --budget huge",
        "check tank --format xml",
        "replay tank",
        "rerun",
        "explore",
        "graph tank --format png",
        "nothing",
        "",
    ] {
        let ran = toys(arguments);
        assert_eq!(ran.code, 2, "{arguments}: {ran:?}");
        assert!(ran.output.is_empty(), "{ran:?}");
        assert!(
            ran.errors.contains("--help") || ran.errors.contains("Usage"),
            "{arguments}: {ran:?}"
        );
    }
}
