//! Tests of the command behind `cargo concord`. Its subcommands are those of `concord`, which `tests/cli` covers.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::io;
use std::path::Path;
use std::process::{Command, Output};

use concord::cli::Console;
use concord::models::SYSTEMS;
use serde_json::Value;

const VARIANT: &str = "counter/crdt@state_overwrites";

fn run(folder: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_concord-models-command"));
    // The seeded violations must not annotate a CI run.
    command
        .env_remove("GITHUB_ACTIONS")
        .env_remove("GITHUB_STEP_SUMMARY");
    command
        .current_dir(folder)
        .args(arguments)
        .output()
        .unwrap()
}

/// Asserts the exit code, and returns both output streams.
#[track_caller]
fn expect(folder: &Path, code: i32, arguments: &[&str]) -> String {
    let output = run(folder, arguments);
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{text}");
    text
}

#[test]
fn list_has_all_built_in_systems() {
    let output = run(Path::new("."), &["list", "--format", "json"]);
    let listing: Value = serde_json::from_slice(&output.stdout).unwrap();
    let systems = listing["systems"].as_array().unwrap();
    let names: Vec<_> = systems.iter().map(|system| &system["name"]).collect();
    assert_eq!(
        names,
        [
            "counter",
            "stats",
            "broadcast",
            "causal",
            "pullsync",
            "catalog"
        ]
    );
}

#[test]
fn saved_counterexample_is_replayed_and_drawn() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let checked = expect(folder, 0, &["check", VARIANT, "--out", "found"]);
    assert!(checked.contains("converges is violated"), "{checked}");
    assert!(expect(folder, 0, &["rerun", "found"]).contains("confirmed"));
    let file = "found/counter-crdt-state_overwrites-converges.json";
    assert!(expect(folder, 0, &["graph", file]).contains("<svg"));
}

#[test]
#[ignore = "long"]
fn hints_quote_paths() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let checked = expect(folder, 0, &["check", VARIANT, "--out", "my files"]);
    assert!(checked.contains(" rerun 'my files/counter-"), "{checked}");

    expect(folder, 0, &["check", VARIANT, "--checkpoint", "my search"]);
    let refused = expect(folder, 2, &["check", "stats", "--checkpoint", "my search"]);
    assert!(refused.contains("`resume 'my search'`"), "{refused}");
}

#[test]
fn limited_search_is_inconclusive() {
    let arguments = ["check", "counter/replicated@correct", "--max-states", "10"];
    assert!(expect(Path::new("."), 3, &arguments).contains("inconclusive"));
}

#[test]
fn hints_name_the_alias() {
    let text = expect(Path::new("."), 2, &["check", "zzzzzz"]);
    assert!(text.contains("`cargo concord list`"), "{text}");
}

#[test]
fn parts_of_the_full_command_say_how_to_get_it() {
    for line in [
        "counter node",
        "prove",
        "simulate counter --replicas 10",
        "check --workers=2",
        "explore --node ./node",
    ] {
        let arguments: Vec<_> = line.split(' ').collect();
        let text = expect(Path::new("."), 2, &arguments);
        assert!(text.contains("cargo install"), "{text}");
    }
}

#[test]
fn every_subcommand_of_the_full_command_runs_or_says_how_to_get_it() {
    let mut help = Vec::new();
    let mut console = Console {
        input: &mut io::empty(),
        output: &mut help,
        errors: &mut io::sink(),
        width: None,
        interrupt: Default::default(),
        owns_process: false,
    };
    concord::cli::run(SYSTEMS, ["concord".into(), "-h".into()], &mut console);
    let help = anstream::adapter::strip_str(str::from_utf8(&help).unwrap()).to_string();
    let (_, rest) = help.split_once("Commands:\n").unwrap();
    let (commands, _) = rest.split_once("\n\n").unwrap();
    // The continuation lines of a description are indented further.
    let names: Vec<_> = commands
        .lines()
        .filter_map(|line| line.strip_prefix("  ")?.split(' ').next())
        .filter(|name| !["", "help"].contains(name))
        .collect();
    assert!(names.contains(&"check") && names.contains(&"prove"));
    for name in names {
        let output = run(Path::new("."), &[name, "-h"]);
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(
            output.status.success() || error.contains("cargo install"),
            "{name}: {error}"
        );
    }
}

#[test]
fn misspelled_subcommand_gets_a_suggestion() {
    assert!(expect(Path::new("."), 2, &["chek"]).contains("'check'"));
}

#[test]
fn violated_comparison_names_the_flag_that_skips_it() {
    let folder = Path::new(".");
    let variant = "catalog/walks@overlap_saved";
    let text = expect(folder, 0, &["check", variant]);
    assert!(text.contains("Comparison with a reference"), "{text}");
    assert!(text.contains("--no-comparisons"), "{text}");

    let text = expect(
        folder,
        2,
        &["check", variant, "broadcast/steps", "--no-comparisons"],
    );
    assert!(text.contains("nothing is selected"), "{text}");
}

#[test]
fn walk_goes_on_past_a_comparison_and_its_replay_does_too() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    // The flag would skip this variant, so the test sets the flag's bound.
    let line =
        "simulate catalog/walks@overlap_saved --bound no_comparisons=1 --walks 30 --out found";
    let text = expect(folder, 3, &Vec::from_iter(line.split(' ')));
    assert!(text.contains("commits_are_valid is violated"), "{text}");
    assert!(
        !text.contains("calls_match_reference is violated"),
        "{text}"
    );
    assert!(expect(folder, 0, &["rerun", "found"]).contains("confirmed"));
}

#[test]
fn invariant_is_still_checked_without_comparisons() {
    let arguments = [
        "check",
        "counter/walks@evicted_total_forgotten",
        "--no-comparisons",
    ];
    let text = expect(Path::new("."), 0, &arguments);
    assert!(text.contains("counted_exactly_once is violated"), "{text}");
    assert!(text.contains("only invariants and convergence"), "{text}");
}
