//! Tests of the solver's process, with scripts in its place. Most need no solver.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use concord_prove::{Proof, Report, Verdict, provable};
use tempfile::TempDir;

use self::maximum::Maximum;
use crate::command::command;
use crate::types::counter::Counter;
use crate::{assert_contains, assert_report, proof, variant};

/// Runs a proof with a solver that answers every query by running these shell commands.
fn run_with(proof: Proof, commands: &str) -> Report {
    let folder = tempfile::tempdir().unwrap();
    proof.solver(script(&folder, commands)).run()
}

/// Runs the parts of a proof that need no solver: the translation, the comparison of both forms and the native checks.
pub(crate) fn run_undecided(proof: Proof) -> Report {
    run_with(proof, "echo unknown")
}

/// Asserts that a proof finds no fault before it asks the solver.
#[track_caller]
pub(crate) fn assert_forms_agree(proof: Proof) {
    let report = run_undecided(proof);
    assert_eq!(report.error(), None);
    assert!(
        report.violation().is_none() && report.details().compared > 0,
        "{report}"
    );
}

fn script(folder: &TempDir, commands: &str) -> PathBuf {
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
    solver
}

/// A type that needs the solver, but has so few small states that its native checks take no time.
#[provable]
mod maximum {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Maximum(u64);

    impl StateMachine for Maximum {
        type Op = u64;

        fn update(&mut self, value: &u64) {
            self.0 = self.0.max(*value);
        }

        fn effect(&self, value: &u64, after: &Self) -> bool {
            after.0 >= self.0 && after.0 >= *value
        }
    }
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
#[ignore = "long"]
fn answer_after_an_error_is_no_proof() {
    for commands in [
        "echo '(error \"line 1\")'; echo unsat",
        "exit 0",
        "echo unsatisfied",
        "echo unsat >&2",
    ] {
        let report = run_with(proof::<Counter>(), commands);
        assert_contains(report.error().unwrap(), "z3 0.1 has failed on a query");
    }
}

#[test]
#[ignore = "long"]
fn solver_that_gives_up_or_exceeds_its_cpu_limit_leaves_the_verdict_unknown() {
    for commands in [
        "echo unknown",
        "kill -9 $$",
        "while :; do :; done",
        "sh -c 'while :; do :; done'; exit",
    ] {
        let report = run_with(
            proof::<Counter>().query_timeout(Duration::from_secs(1)),
            commands,
        );
        assert_report(
            &report,
            Verdict::Unknown,
            "given up or reached its CPU limit",
        );
        assert!(report.details().compared > 300, "{report}");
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
    let zeros = r#"echo sat
        while read -r command terms || [ -n "$command" ]; do
            [ "$command" = '(get-value' ] && printf '(%s 0) ' $(echo "$terms" | tr -d '()')
        done <"$1"; echo"#;
    let report = run_with(proof::<Maximum>(), zeros);
    assert_report(&report, Verdict::Unknown, "does not replay natively");
}

#[test]
fn standard_error_is_no_answer() {
    let report = run_with(proof::<Maximum>(), "echo sat >&2; echo unknown");
    assert_report(&report, Verdict::Unknown, "given up");
    let report = run_with(proof::<Maximum>(), "echo no licence >&2");
    assert_contains(report.error().unwrap(), "has failed on a query: no licence");
}

#[test]
#[ignore = "needs z3"]
fn proof_runs_under_limits_that_it_cannot_raise() {
    // Queries may take 10 seconds, and are longer than one block.
    let script = r#"ulimit -t 8 && ulimit -f 1 && ulimit -n 32 && exec "$0" --ignored --exact solvers::z3_proves_a_counter"#;
    let mut shell = Command::new("/bin/sh");
    let output = shell
        .args(["-c", script])
        .arg(std::env::current_exe().unwrap())
        .output()
        .unwrap();
    assert_contains(&String::from_utf8_lossy(&output.stdout), "ok. 1 passed");
}

#[test]
#[ignore = "needs z3"]
fn z3_proves_a_counter() {
    proof::<Counter>().solver("z3").run().assert_proved();
}

#[test]
fn children_of_a_launcher_end_with_the_proof() {
    let folder = tempfile::tempdir().unwrap();
    let pipe = folder.path().join("pipe");
    assert!(
        Command::new("mkfifo")
            .arg(&pipe)
            .status()
            .unwrap()
            .success()
    );
    // The child holds the pipe open, so this read ends only once the child is gone.
    let commands = format!("exec 3>{}; sleep 1000 >/dev/null 2>&1 &", pipe.display());
    let reader = std::thread::spawn(move || fs::read(pipe).unwrap());
    assert!(run_with(proof::<Maximum>(), &commands).error().is_some());
    assert!(reader.join().unwrap().is_empty());
}

#[provable]
mod slow {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Slow(u64);

    impl StateMachine for Slow {
        type Op = u64;

        fn update(&mut self, value: &u64) {
            (0..usize::MAX).for_each(|_| self.0 = self.0.wrapping_add(*value));
        }
    }
}

#[provable]
mod endless {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Endless;

    impl StateMachine for Endless {
        type Op = ();

        fn update(&mut self, (): &()) {
            let mut index: usize = 0;
            while index != 1 {
                index = (index + 2) % 4;
            }
        }
    }
}

#[test]
fn endless_loop_leaves_the_verdict_unknown() {
    let report = run_undecided(proof::<endless::Endless>());
    assert_report(&report, Verdict::Unknown, "never ends");
}

#[test]
fn timeout_ends_the_solver_and_the_symbolic_execution() {
    let folder = tempfile::tempdir().unwrap();
    let solver = script(&folder, "exec sleep 1000");
    for proof in [proof::<Maximum>(), proof::<slow::Slow>()] {
        let output = command(proof.solver(&solver), "prove --no-faults --timeout 1", 3);
        assert_contains(&output, "a timeout or an interrupt");
    }
}
