//! The errors for a beginner's mistakes, which must name the mistake in the user's terms.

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
fn unanswered_call_is_reported_before_its_consequences() {
    let script = r#"while read -r line; do echo '{"state":{},"view":0,"replies":[]}'; done"#;
    let ran = check_script("calls = [[1, 1]]\nexpect = 2", script, &[]);
    assert_ran(&ran, 1, &["expected_value is violated"]);
    let first = ran.output.lines().find(|it| it.contains("is violated"));
    assert!(
        first.is_some_and(|it| it.contains("calls_return")),
        "{ran:?}"
    );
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
#[rustfmt::skip]
fn command_that_cannot_start_is_explained() {
    let project = Project::new("");
    fs::write(project.0.path().join("node.py"), "").unwrap();
    for (command, why) in [
        ("node.py", "--node \"python3 node.py\""),
        ("./node.py", "--node \"python3 ./node.py\""),
        ("scenario", "write ./scenario"),
        ("./scenario", "make it executable"),
        (".", "it is a folder"),
        ("DEBUG=1", "no shell runs the command"),
        ("true", "call the node's `run` last"),
    ] {
        assert_ran(&project.run(&format!("check --node {command}"), None), 2, &[why]);
    }
}

#[test]
#[rustfmt::skip]
fn scenario_errors_name_the_key_and_no_rust_type() {
    for (scenario, why) in [
        ("crashes = '1'", "`crashes` must be a whole number from 0 to 255, not \"1\""),
        ("{\"crashes\": 256}", "`crashes` must be a whole number from 0 to 255, not 256"),
        ("nodes = -1", "`nodes` must be a whole number that is not negative, not -1"),
        ("clock_drift = '1%'", "`clock_drift` must be a number, not \"1%\""),
        ("converges = 1", "`converges` must be true or false, not 1"),
        ("crdt = true", "`crdt` must be a table"),
        ("order = true", "`order` must be \"any\" or \"fifo\""),
        ("crdt.delivery = 'fifo'", "`delivery` must be \"causal\""),
        ("faulty_nodes = ['n0']", "a list of indices of nodes"),
        ("[crdt]\nmerge = 1", "unknown key `merge` in the table `crdt`; did you mean `merges`?"),
        ("[crdt]\ncrashes = 1", "move it above the line `[crdt]`"),
        ("merges = 1", "`merges` belongs in the table `crdt`"),
        ("replicas = 3", "unknown key `replicas`; the keys are nodes, calls, "),
        ("backups = 1", "so it needs `data_losses`"),
        ("nodes: 3", "YAML is not supported"),
        ("calls = [[{\"type\": \"add\"}]]", "also between braces"),
        ("order = fifo", "text needs quotes"),
        ("[{\"type\": \"add\"}]", "must be an object"),
        ("{\"nodes\": 3,}", "it is not valid JSON: trailing comma"),
    ] {
        assert_ran(&Project::new(scenario).check("snapshot", ""), 2, &[why]);
    }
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

#[test]
#[rustfmt::skip]
fn file_of_the_wrong_kind_is_named() {
    let project = Project::new(SMALL);
    assert_ran(&project.check("by_value", "--out found"), 1, &[]);
    for file in ["node.py", "faults.toml", "list.json"] {
        fs::write(project.0.path().join(file), "[1]").unwrap();
    }
    for (arguments, why) in [
        ("check node.py", "--node \"python3 node.py\""),
        ("simulate faults.toml", "--node COMMAND --scenario faults.toml"),
        ("check .", "`.` is a folder, not a "),
        ("graph found", "`found` is a folder"),
        ("graph found/lost.json", "there is no file found/lost.json"),
        ("graph list.json", "expected a file that `check --out` wrote"),
        ("rerun node.py", "expected a file that `check --out` wrote"),
        ("history --model register found", "is a counterexample, not a log"),
        ("resume faults.toml", "expected a directory of `check --checkpoint`"),
        ("init --language go node.py", "node.py is a file"),
    ] {
        assert_ran(&project.run(arguments, None), 2, &[why]);
    }
    assert_ran(&project.check("snapshot", "faults.toml"), 2, &["write --scenario faults.toml"]);
}

#[test]
#[rustfmt::skip]
fn invalid_numbers_and_bounds_are_explained_without_rust_terms() {
    let project = Project::new(SMALL);
    for (flags, why) in [
        ("--max-states 1e6", "expected a whole number"),
        ("--threads 0", "0 is not in the range 1 to 1024"),
        ("--threads 99999999999999999999", "the number is too large"),
        ("--bound crashes=1000", "crashes=1000: it is too large"),
        ("--bound nodes=3", "the number of nodes is the bound `replicas`"),
    ] {
        assert_ran(&project.check("snapshot", flags), 2, &[why]);
    }
}
