//! Tests of the solver's process, with scripts in its place. They need no solver.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::time::Duration;

use concord_prove::{Proof, Report, Verdict};

use crate::types::counter::Counter;
use crate::{assert_contains, assert_report, proof, variant};

/// Runs a proof with a solver that answers every query by running these shell commands.
fn run_with(proof: Proof, commands: &str) -> Report {
    let folder = tempfile::tempdir().unwrap();
    let [text, solver] = ["text", "a solver"].map(|name| folder.path().join(name));
    let script =
        format!("#!/bin/sh\n[ \"$1\" = --version ] && exec echo Z3 version 0.1\n{commands}\n");
    fs::write(&text, script).unwrap();
    // A file that this process has written may still be open in the fork of another test, and cannot be executed then.
    assert!(
        Command::new("cp")
            .args([&text, &solver])
            .status()
            .unwrap()
            .success()
    );
    fs::set_permissions(&solver, fs::Permissions::from_mode(0o755)).unwrap();
    proof.solver(solver).run()
}

#[test]
fn missing_solver_is_an_error_that_says_how_to_install_one() {
    for program in ["no-such-solver", "true"] {
        let report = proof::<Counter>().solver(program).run();
        assert_contains(report.error().unwrap(), "apt install z3");
        assert_eq!(report.verdict(), Verdict::Unknown);
    }
}

#[test]
fn answer_after_an_error_is_no_proof() {
    for commands in [
        "echo '(error \"line 1\")'; echo unsat",
        "exit 0",
        "echo unsatisfied",
    ] {
        let report = run_with(proof::<Counter>(), commands);
        assert_contains(report.error().unwrap(), "z3 0.1 has failed on a query");
    }
}

#[test]
fn solver_that_gives_up_or_exceeds_its_cpu_limit_leaves_the_verdict_unknown() {
    for commands in ["echo unknown", "kill -9 $$", "while :; do :; done"] {
        let report = run_with(
            proof::<Counter>().query_timeout(Duration::from_secs(1)),
            commands,
        );
        assert_report(
            &report,
            Verdict::Unknown,
            "given up or reached its CPU limit",
        );
        assert!(report.details().compared > 500, "{report}");
    }
}

#[test]
fn native_checks_overrule_a_solver_that_proves_everything() {
    let report = run_with(variant::<Counter>("overwrites"), "echo unsat");
    assert_report(&report, Verdict::Violated, "found by the bounded search");
    let report = run_with(variant::<Counter>("wraps").effort(5), "echo unsat");
    assert_report(&report, Verdict::Violated, "found by a random walk");
}

#[test]
fn model_that_does_not_replay_is_no_violation() {
    let zeros =
        r#"echo sat; sed -n 's/^(get-value (\(.*\)))$/\1/p' "$1" | sed 's/t[0-9]*/(& 0)/g'"#;
    let report = run_with(proof::<Counter>(), zeros);
    assert_report(&report, Verdict::Unknown, "does not replay natively");
}
