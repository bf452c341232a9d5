//! Tests the real command as a process: standard streams, traces and exit codes.

use std::fs;
use std::io::Write;
#[cfg(unix)]
use std::io::{BufRead, BufReader};
#[cfg(unix)]
use std::process::Command;
use std::process::Stdio;

use serde_json::{Value, json};
use tempfile::NamedTempFile;

#[cfg(unix)]
use crate::support::send_signal;
use crate::support::{command, concord};

const HEADER: &str = r#"{"trace":"concord/1","system":"counter","config":{"nodes":["a"]}}"#;
const CONFORMS: &str = r#"{"op":"heads","args":{"node":"a"},"fails":"not_running"}"#;
const DIVERGES: &str = r#"{"op":"start","args":{"generation":"000102030405060708090a0b0c0d0e0f","node":"a"},"returns":7}"#;
const UNUSABLE: &str = r#"{"op":"start","args":{"node":"a"},"returns":null}"#;

fn trace(steps: &[&str]) -> NamedTempFile {
    let mut file = NamedTempFile::new().unwrap();
    for line in [HEADER].iter().chain(steps) {
        writeln!(file, "{line}").unwrap();
    }
    file
}

fn path(file: &NamedTempFile) -> &str {
    file.path().to_str().unwrap()
}

#[test]
fn replay_verdict_determines_the_exit_code() {
    let traces = [trace(&[CONFORMS]), trace(&[DIVERGES]), trace(&[UNUSABLE])];
    let verdicts = [("conforms", 0), ("diverges", 1), ("unusable", 2)];
    for (trace, (verdict, code)) in traces.iter().zip(verdicts) {
        let ran = concord(&["replay", "counter", "--format", "json", path(trace)], b"");
        assert_eq!(ran.code, code, "{ran:?}");
        let document = ran.document();
        assert_eq!(document["schema"], "concord.replay/1");
        assert_eq!(document["verdict"], verdict);
        assert_eq!(document["file"], path(trace));
        let people = concord(&["replay", "counter", path(trace)], b"");
        assert_eq!(people.code, code);
        assert!(people.output.contains(verdict), "{people:?}");
    }
}

#[test]
fn divergence_shows_expected_and_actual_results() {
    let trace = trace(&[DIVERGES]);
    let ran = concord(
        &["replay", "counter", "--format", "json", path(&trace)],
        b"",
    );
    let divergence = json!({
        "line": 2, "op": "start", "expected": {"returns": 7}, "actual": {"returns": null},
        "trace": {"returns": 7}, "reference": {"returns": null}, "defects": [],
    });
    assert_eq!(ran.document()["divergence"], divergence);
}

#[test]
fn unusable_line_is_reported_with_its_field() {
    let trace = trace(&[CONFORMS, UNUSABLE]);
    let ran = concord(
        &["replay", "counter", "--format", "json", path(&trace)],
        b"",
    );
    let document = ran.document();
    assert_eq!(
        (&document["error"]["line"], &document["steps"]),
        (&json!(3), &json!(0))
    );
    assert_eq!(document["error"]["field"], "args.generation");
}

#[test]
fn worst_trace_determines_the_exit_code() {
    let traces = [trace(&[DIVERGES]), trace(&[CONFORMS])];
    let ran = concord(
        &["replay", "counter", path(&traces[0]), path(&traces[1])],
        b"",
    );
    assert_eq!(ran.code, 1);
    let files = [path(&traces[0]), "no such file.jsonl", path(&traces[1])];
    let mut arguments = vec!["replay", "counter", "--format", "json"];
    arguments.extend(files);
    let ran = concord(&arguments, b"");
    assert_eq!(ran.code, 2);
    let documents = ran.documents();
    let verdicts: Vec<_> = documents
        .iter()
        .map(|document| &document["verdict"])
        .collect();
    assert_eq!(verdicts, ["diverges", "unusable", "conforms"]);
    let error = &documents[1]["error"];
    assert_eq!((&error["line"], &error["field"]), (&json!(0), &Value::Null));
}

#[test]
fn replay_reads_standard_input() {
    let trace = fs::read(trace(&[CONFORMS, CONFORMS, DIVERGES]).path()).unwrap();
    let ran = concord(&["replay", "counter", "-", "--format", "json"], &trace);
    assert_eq!(ran.document()["file"], "-");
    assert_ne!(ran.code, 0);
    let ran = concord(&["replay", "counter", "-"], b"");
    assert_eq!(ran.code, 2, "an empty trace has no header: {ran:?}");
    let ran = concord(&["replay", "counter", "-", "-"], b"");
    assert_eq!((ran.code, ran.output.as_str()), (2, ""));
}

#[test]
fn help_and_version_exit_0_and_no_arguments_exit_2() {
    for arguments in [
        &["--help"][..],
        &["-h"],
        &["--version"],
        &["check", "--help"],
        &["help"],
    ] {
        let ran = concord(arguments, b"");
        assert_eq!((ran.code, ran.errors.as_str()), (0, ""), "{arguments:?}");
        assert!(!ran.output.is_empty(), "{arguments:?}");
    }
    let ran = concord(&[], b"");
    assert_eq!((ran.code, ran.output.as_str()), (2, ""));
    assert!(ran.errors.contains("Usage: concord"), "{ran:?}");
}

#[test]
fn closed_stdout_is_not_an_error() {
    let (good, bad) = (trace(&[CONFORMS]), trace(&[DIVERGES]));
    for (arguments, code) in [
        (&["--help"][..], 0),
        (&["replay", "counter", path(&good), path(&good)], 0),
        // Standard output is closed, but the exit code still reports the verdict.
        (&["replay", "counter", path(&good), path(&bad)], 1),
    ] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = command(arguments)
            .stdout(writer)
            .stderr(Stdio::piped())
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments:?}");
        assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    }
}

#[test]
fn colour_follows_the_environment_variables() {
    let trace = trace(&[CONFORMS]);
    let coloured = |variable: &str| {
        let mut command = command(&["replay", "counter", path(&trace)]);
        command
            .env_remove("NO_COLOR")
            .env_remove("CLICOLOR_FORCE")
            .env(variable, "1");
        command.output().unwrap().stdout.contains(&0x1b)
    };
    assert!(coloured("CLICOLOR_FORCE"));
    assert!(!coloured("NO_COLOR"));
    assert!(!coloured("NOTHING_IN_PARTICULAR"));
}

#[test]
#[cfg(unix)]
#[ignore = "long"]
fn sigint_exits_130_with_partial_results() {
    let mut command = command(&["check", "counter", "-v"]);
    let mut child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut output = BufReader::new(child.stdout.take().unwrap());
    // Signals are caught before the first line is printed.
    output.read_line(&mut String::new()).unwrap();
    send_signal("INT", &child.id().to_string());
    let rest: Vec<_> = output.lines().map(Result::unwrap).collect();
    assert_eq!(child.wait().unwrap().code(), Some(130));
    let has_verdict = rest.iter().any(|line| line.starts_with("INCONCLUSIVE"));
    assert!(has_verdict, "{rest:?}");
}

/// Starts the command with SIGHUP ignored, as `nohup` does.
#[test]
#[cfg(unix)]
#[ignore = "long"]
fn ignored_sighup_does_not_stop_the_run() {
    let mut child = Command::new("sh")
        .args(["-c", "trap '' HUP; exec \"$0\" \"$@\""])
        .arg(env!("CARGO_BIN_EXE_concord"))
        .args(["check", "counter/network", "-v"])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut output = BufReader::new(child.stdout.take().unwrap());
    output.read_line(&mut String::new()).unwrap();
    send_signal("HUP", &child.id().to_string());
    let rest: Vec<_> = output.lines().map(Result::unwrap).collect();
    assert!(rest.iter().any(|line| line.starts_with("PASS")), "{rest:?}");
    assert_eq!(child.wait().unwrap().code(), Some(0));
}

#[test]
fn completions_and_man_page_list_every_subcommand() {
    for arguments in [&["completions", "bash"][..], &["man"]] {
        let ran = concord(arguments, b"");
        assert_eq!((ran.code, ran.errors.as_str()), (0, ""));
        for subcommand in ["check", "rerun", "explore", "replay", "counter"] {
            assert!(
                ran.output.contains(subcommand),
                "{subcommand}: {arguments:?}"
            );
        }
    }
    assert!(
        concord(&["man", "check"], b"")
            .output
            .contains("fail\\-fast")
    );
    assert_eq!(concord(&["man", "nothing"], b"").code, 2);
}

#[test]
#[ignore = "long"]
fn failures_are_reported_to_github_actions() {
    let directory = tempfile::tempdir().unwrap();
    let summary = directory.path().join("summary.md");
    let check = |arguments: &[&str]| {
        let mut command = command(arguments);
        command
            .env("GITHUB_ACTIONS", "true")
            .env("GITHUB_STEP_SUMMARY", &summary);
        let output = command.output().unwrap();
        (
            output.status.code(),
            String::from_utf8(output.stderr).unwrap(),
        )
    };
    assert_eq!(
        check(&["check", "pullsync/intervals"]),
        (Some(0), String::new())
    );
    // A limit makes the result inconclusive.
    let (code, errors) = check(&["check", "counter/reads@correct", "--max-states", "9"]);
    assert_eq!(code, Some(3));
    let annotation =
        "::warning title=inconclusive counter/reads::ended by --max-states after 9 states";
    assert!(errors.starts_with(annotation), "{errors}");
    let text = fs::read_to_string(&summary).unwrap();
    assert!(text.starts_with("## concord: PASS\n"), "{text}");
    assert!(text.contains("\n## concord: INCONCLUSIVE\n"), "{text}");

    // GitHub shows at most ten annotations per level, and at most 1 MiB of summary.
    for (free, is_written) in [(300, true), (10, false)] {
        let earlier = "x".repeat((1 << 20) - free);
        fs::write(&summary, &earlier).unwrap();
        let (code, errors) = check(&["check", "stats/documented", "--max-states", "1"]);
        assert_eq!(code, Some(3));
        let warnings = errors.lines().filter(|it| it.starts_with("::warning "));
        let warnings: Vec<_> = warnings.collect();
        assert_eq!(warnings.len(), 10, "{errors}");
        let more = warnings[9].matches("inconclusive stats/").count();
        assert!(
            warnings[9].contains(&format!("={more} more runs::")),
            "{errors}"
        );
        assert_eq!(errors.contains("no summary was written"), !is_written);
        let text = fs::read_to_string(&summary).unwrap();
        let added = text.strip_prefix(&earlier).unwrap();
        assert!(added.len() <= free, "{added}");
        assert_eq!(added.contains("INCONCLUSIVE"), is_written, "{added}");
    }
}
