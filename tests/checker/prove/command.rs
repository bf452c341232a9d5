//! Tests of the command line for a program's own proofs.

use std::fs;
use std::process::Command;

use concord_cli::check::prove::command_with;
use concord_prove::Proof;
use serde_json::Value;

use crate::assert_contains;
use crate::console::run_with;
use crate::types::counter::{self, Counter};

/// Runs the command, asserts its exit code, and returns its output followed by its diagnostics.
#[track_caller]
pub(crate) fn command(proof: Proof, arguments: &str, code: u8) -> String {
    let text = run_with("counters", arguments, code, |words, console| {
        command_with([proof], words, console)
    });
    anstream::adapter::strip_str(&text).to_string()
}

fn correct() -> Proof {
    Proof::new::<Counter>("counter").restriction("a test")
}

#[test]
fn names_are_listed_and_checked_without_a_solver() {
    assert_contains(
        &command(correct(), "prove --list", 0),
        "counter\n  @overwrites: A merge takes the other count.",
    );
    let error = command(correct(), "prove countr", 2);
    assert_contains(&error, "did you mean `counter`");
    assert_contains(&error, "`counters prove --list` shows every name");
    assert_contains(
        &command(correct(), "prove --solver no-such-solver", 2),
        "apt install z3",
    );
}

#[test]
#[ignore = "needs z3"]
fn exit_codes_follow_the_verdicts() {
    let proved = command(correct(), "prove counter@correct counter@overwrites", 0);
    assert_contains(&proved, "counter:\n  proved for any number of replicas");
    assert_contains(&proved, "restrictions: a test");
    assert_contains(&proved, "PASS  2 runs, 1 proved, 1 caught");
    let violated = command(
        Proof::new::<counter::wraps::Counter>("counter"),
        "prove --seed 3",
        1,
    );
    assert_contains(&violated, "VIOLATED counter");
    assert_contains(&violated, "reproduce:  counters prove counter --seed 3");
    let open = command(
        Proof::new::<counter::missing_hint::Counter>("counter"),
        "prove --query-timeout 1",
        3,
    );
    assert_contains(&open, "not inductive: an update violates effect");
    assert_contains(&open, "state = Counter(");
    assert_contains(
        &command(
            correct(),
            "prove counter@missing_hint -q --query-timeout 1",
            3,
        ),
        "INCONCLUSIVE",
    );
    for flag in ["", "--strict"] {
        let arguments = format!("prove --no-faults --timeout 0.001 {flag}");
        assert_contains(
            &command(correct(), &arguments, 3),
            "a timeout or an interrupt",
        );
    }
}

#[test]
#[ignore = "needs z3"]
fn reports_have_the_formats_of_check() {
    let folder = tempfile::tempdir().unwrap();
    let junit = folder.path().join("prove.xml");
    let arguments = format!(
        "prove *@correct *@missing_hint --query-timeout 1 --format json --junit {}",
        junit.display()
    );
    let document: Value = serde_json::from_str(&command(correct(), &arguments, 3)).unwrap();
    assert_eq!(document["schema"], "concord.check/1");
    let runs = document["runs"].as_array().unwrap();
    assert!(
        runs.iter()
            .map(|run| &run["induction"]["verdict"])
            .eq(["proved", "not inductive"])
    );
    assert!(
        runs[0]["properties"]
            .as_array()
            .unwrap()
            .iter()
            .all(|property| property["verdict"] == "holds")
    );
    let junit = fs::read_to_string(junit).unwrap();
    assert_contains(&junit, r#"name="counters prove" tests="2""#);
    assert_contains(&junit, "restrictions: a test");
    assert_contains(&junit, r#"type="inconclusive""#);
}

#[test]
#[ignore = "needs z3"]
fn saved_counterexample_is_confirmed_until_the_bug_is_fixed() {
    let folder = tempfile::tempdir().unwrap();
    let found = folder.path().display();
    let broken = || Proof::new::<counter::one_bad_amount::Counter>("counter");
    command(broken(), &format!("prove --out {found}"), 1);
    let confirmed = command(broken(), &format!("rerun {found}"), 0);
    assert_contains(&confirmed, "confirmed");
    assert_contains(&confirmed, "applies 123456789");
    assert_contains(
        &command(correct(), &format!("rerun {found} --expect holds"), 0),
        "no longer violated",
    );
    let other = Proof::new::<counter::false_hint::Counter>("counter");
    assert_contains(
        &command(other, &format!("rerun {found} --expect holds"), 1),
        "failing differently",
    );

    let file = fs::read_dir(folder.path())
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let saved = fs::read_to_string(&file).unwrap();
    for (old, new) in [
        ("\"op\": 123456789", "\"op\": -1"),
        ("\"replica\": 0", "\"replica\": 99"),
        ("\"ids\"", "\"other\""),
    ] {
        assert_contains(&saved, old);
        fs::write(&file, saved.replace(old, new)).unwrap();
        assert_contains(
            &command(broken(), &format!("rerun {found}"), 2),
            "do not have the current types",
        );
    }
}

#[test]
#[ignore = "needs z3 and cvc5"]
fn second_solver_confirms_the_saved_queries() {
    let folder = tempfile::tempdir().unwrap();
    let arguments = format!(
        "prove *@correct *@one_bad_amount --solver z3 --save-queries {}",
        folder.path().display()
    );
    command(correct(), &arguments, 0);
    let answers = fs::read_dir(folder.path()).unwrap().map(|file| {
        let file = file.unwrap().path();
        let answer =
            String::from_utf8(Command::new("cvc5").arg(&file).output().unwrap().stdout).unwrap();
        assert_contains(
            &fs::read_to_string(&file).unwrap(),
            &format!("(set-info :status {})", answer.trim()),
        );
        answer
    });
    let answers = Vec::from_iter(answers);
    assert!(
        answers.contains(&"sat\n".to_owned()) && answers.contains(&"unsat\n".to_owned()),
        "{answers:?}"
    );
}

#[concord_prove::provable]
#[variant(shifted, "The saved value is ruled out, but another one fails.", { *value < 8 } => { *value > 7 })]
#[variant(guarded, "Every value that fails is ruled out.", { *value < 8 } => { *value < 7 })]
mod gauge {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Gauge(u64);

    impl StateMachine for Gauge {
        type Op = u64;

        fn update(&mut self, value: &u64) {
            assert!(*value != 7 && *value != 77_777, "unlucky");
            self.0 = *value;
        }

        fn precondition(&self, value: &u64) -> bool {
            *value < 8
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn counterexample_whose_operation_is_ruled_out_needs_a_new_proof() {
    let folder = tempfile::tempdir().unwrap();
    let found = folder.path().display();
    let broken = Proof::new::<gauge::Gauge>("gauge");
    command(broken, &format!("prove gauge@correct --out {found}"), 1);
    let rerun = format!("rerun {found} --expect holds");
    let shifted = Proof::new::<gauge::shifted::Gauge>("gauge");
    assert_contains(&command(shifted, &rerun, 1), "by other steps");
    command(Proof::new::<gauge::guarded::Gauge>("gauge"), &rerun, 0);
}
