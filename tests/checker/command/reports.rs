//! Tests that every report of a pass says what was left unchecked.

use std::fs;

use concord_checker::engine::Walks;
use concord_checker::registry::model;
use concord_search::omission::Omission;

use super::*;

#[test]
fn restrictions_and_allowed_omissions_appear_in_every_report() {
    let check = queue(2, 2).always("true", |_, _| true);
    let check = check
        .restriction("one producer")
        .requires(Omission::new("no_overflow", "none occurs"), |_, _| false)
        .allow("no_overflow");
    let models = [model("q", check)];
    let text = command(&models, "check -q", 0);
    assert_contains(&text, "restrictions: one producer");
    assert_contains(&text, "allowed no_overflow: none occurs");
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("report");
    for arguments in ["check --junit", "report --html"] {
        command(&models, &format!("{arguments} {}", file.display()), 0);
        let report = fs::read_to_string(&file).unwrap();
        assert_contains(&report, "bounds: capacity=2 items=2");
        assert_contains(&report, "restrictions: one producer");
        assert_contains(&report, "allowed no_overflow: none occurs");
    }
}

#[test]
fn search_and_simulation_name_their_bounds() {
    let check = || queue(2, 3).always("true", |_, _| true);
    let walks = Walks::new(1, 5, 5);
    for report in [
        check().run().to_string(),
        check().simulate(walks).to_string(),
        command(&[model("q", check())], "simulate q --walks 5", 3),
    ] {
        assert_contains(&report, "bounds: capacity=3 items=2");
    }
}

#[test]
fn property_selection_keeps_the_deadlock_flag() {
    let check = || queue(2, 2).always("true", |_, _| true);
    for (check, flags) in [(check(), "--property true"), (check().only("true"), "")] {
        let text = command(
            &[model("q", check)],
            &format!("check --deadlock {flags}"),
            1,
        );
        assert_contains(&text, "no_deadlock is violated");
    }
}

#[test]
fn history_whose_reads_cannot_see_an_update_is_inconclusive() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("history.jsonl");
    let arguments = format!("history --model kv {}", file.display());
    let write = r#"{"process":0,"f":"write","key":"x","input":1,"call":2,"return":3}"#;
    for (key, [call, end], code) in [("x", [0, 1], 3), ("y", [4, 5], 3), ("x", [1, 4], 0)] {
        let times = format!(r#""call":{call},"return":{end}"#);
        let read = format!(r#"{{"process":1,"f":"read","key":"{key}","output":null,{times}}}"#);
        fs::write(&file, format!("{write}\n{read}\n")).unwrap();
        command(&[], &arguments, code);
        command(&[], &format!("{arguments} --allow no_read"), 0);
    }
}

#[test]
fn history_without_a_successful_read_is_inconclusive() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("history.jsonl");
    let arguments = format!("history --model register {}", file.display());
    for (outcome, is_vacuous) in [("ok", false), ("info", true)] {
        let write = r#"{"process":0,"f":"write","input":1,"call":0,"return":1}"#;
        let read = r#"{"process":0,"f":"read","output":1,"call":2,"return":3,"type":"OUTCOME"}"#;
        fs::write(
            &file,
            format!("{write}\n{}\n", read.replace("OUTCOME", outcome)),
        )
        .unwrap();
        let text = command(&[], &arguments, if is_vacuous { 3 } else { 0 });
        assert_eq!(text.contains("no read succeeded"), is_vacuous, "{text}");
    }
}
