//! A beginner's mistakes that must end a check with an error, instead of a hang or a verdict.

use std::fs;
use std::os::unix::fs::symlink;

use super::{Project, SMALL, assert_ran, ran};
use crate::support::Ran;

/// Runs a subcommand on a node that is this shell script.
pub(super) fn run_script(project: &Project, arguments: &str, script: &str) -> Ran {
    fs::write(project.0.path().join("node"), script).unwrap();
    let mut command = project.command(&format!("{arguments} --scenario scenario"), None);
    ran(command.args(["--node", "sh node"]))
}

fn check_script(scenario: &str, script: &str, flags: &[&str]) -> Ran {
    let arguments = [&["check"], flags].concat().join(" ");
    run_script(&Project::new(scenario), &arguments, script)
}

#[test]
fn interpreter_without_a_script_is_refused_before_the_timeout() {
    let project = Project::new(format!("{SMALL}timeout = 600"));
    for arguments in ["check --node sh node.sh", "simulate --node /bin/sh"] {
        let ran = project.run(&format!("{arguments} --scenario scenario"), None);
        assert_ran(&ran, 2, &["sh` has no program to run", "in quotes"]);
    }
}

#[test]
fn script_outside_the_quotes_is_refused_whatever_its_interpreter() {
    let project = Project::new(format!("{SMALL}timeout = 600"));
    fs::write(project.0.path().join("node.ts"), "").unwrap();
    for subcommand in ["check", "simulate", "explore"] {
        let ran = project.run(
            &format!("{subcommand} --node sort node.ts --scenario scenario"),
            None,
        );
        assert_ran(&ran, 2, &["--node \"sort node.ts\""]);
    }
}

#[test]
fn falling_count_of_fresh_ids_is_refused() {
    let script = r#"while read -r line; do case $line in
        *'"call"'*) echo '{"state":1}' ;;
        *) echo '{"state":0,"fresh_ids":1}' ;;
    esac; done"#;
    for subcommand in ["check", "simulate"] {
        let ran = run_script(&Project::new("calls = [[1]]"), subcommand, script);
        assert_ran(&ran, 2, &["`fresh_ids` must count all ids"]);
    }
}

#[test]
fn node_with_the_name_of_an_interpreter_is_accepted() {
    let project = Project::new("calls = 0");
    let node = project.0.path().join("ruby");
    // `cat` repeats the request, which is an invalid answer, but shows that the program was not refused for its name.
    symlink("/bin/cat", &node).unwrap();
    let mut command = project.command("check --scenario scenario --node", None);
    let ran = ran(command.arg(&node));
    assert_ran(&ran, 2, &["the node's answer is invalid"]);
}

#[test]
fn valid_json_that_cannot_be_read_is_not_called_invalid() {
    let deep = "[".repeat(127) + &"]".repeat(127);
    for (state, why) in [
        (&*deep, "nested more than 127 levels"),
        ("1e999", "does not fit into a 64-bit float"),
        (r#""\ud800""#, "lone surrogate"),
    ] {
        let script = format!(r#"read -r line; printf '%s\n' '{{"state":{state}}}'"#);
        let ran = check_script(SMALL, &script, &[]);
        assert_ran(&ran, 2, &[why]);
        assert!(!ran.errors.contains("not JSON"), "{ran:?}");
    }
}

#[test]
fn audit_shows_the_exception_of_a_restored_node() {
    let script = r#"while read -r line; do
        case $line in
            *'"state":null'*) echo '{"state":{},"view":0}' ;;
            *) echo '{"error":"KeyError: 7"}' ;;
        esac
    done"#;
    let parts = ["the search got: KeyError: 7", "a type that JSON lacks"];
    assert_ran(&check_script("calls = [[1]]", script, &[]), 2, &parts);
}

#[test]
fn clock_in_a_periodic_timer_ends_a_search_without_limits() {
    // The start is slower than the time limit of the audit during a search.
    let script = r#"sleep 0.5; clock=$$
    while read -r line; do
        case $line in *'"timer"'*) clock=$((clock + 1)); at=$clock ;; *) at=0 ;; esac
        echo '{"state":{"at":'$at'},"view":0,"timers":["tick"]}'
    done"#;
    for threads in ["--threads=1", "--threads=2"] {
        let ran = check_script("calls = 0", script, &[threads, "--method=search"]);
        assert_ran(&ran, 2, &["not deterministic", "they differ in at: "]);
    }
}
