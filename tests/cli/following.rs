//! Tests validating the logs of killed and of running programs with the real command.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Stdio};

use serde_json::json;

use crate::support::{command, concord};

const HEADER: &str = r#"{"trace":"concord/1","system":"counter","config":{"nodes":["a"]}}"#;
const START: &str = r#"{"op":"start","args":{"generation":"000102030405060708090a0b0c0d0e0f","node":"a"},"returns":null}"#;
const READ: &str = r#"{"op":"read","args":{"key":"k","node":"a"},"returns":"#;

#[test]
fn incomplete_log_exits_3_unless_another_log_fails() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, text: String| {
        let path = folder.path().join(name);
        fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let right = file("right", format!("{HEADER}\n{START}\n{READ}0}}\n"));
    let torn = file("torn", format!("{HEADER}\n{START}\n{READ}"));
    let wrong = file("wrong", format!("{HEADER}\n{START}\n{READ}7}}\n{READ}"));
    let foreign = file("foreign", "op,args\n".into());

    let ran = concord(&["replay", "counter", "--format", "json", &torn], b"");
    assert_eq!(ran.code, 3);
    let document = ran.document();
    let told = (
        &document["verdict"],
        &document["steps"],
        &document["error"]["line"],
    );
    assert_eq!(told, (&json!("incomplete"), &json!(1), &json!(3)));

    for (files, code) in [
        (&[&right, &torn][..], 3),
        (&[&wrong], 1),
        (&[&torn, &wrong, &right], 1),
        (&[&torn, &foreign, &wrong], 2),
    ] {
        let mut arguments = vec!["replay", "counter"];
        arguments.extend(files.iter().map(|file| file.as_str()));
        assert_eq!(concord(&arguments, b"").code, code, "{files:?}");
    }
}

/// Starts to follow a log, and waits until signals are caught.
fn follow(file: &str) -> (Child, BufReader<impl Read>) {
    let mut command = command(&["replay", "counter", "--follow", file]);
    let streams = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = streams.stderr(Stdio::piped()).spawn().unwrap();
    let mut errors = BufReader::new(child.stderr.take().unwrap());
    let mut note = String::new();
    errors.read_line(&mut note).unwrap();
    assert!(note.contains("press Ctrl-C to stop"), "{note}");
    (child, errors)
}

fn ended(child: Child) -> (i32, String) {
    let output = child.wait_with_output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    (output.status.code().unwrap(), text)
}

#[test]
fn follow_stops_at_a_divergence() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("log");
    let mut log = File::create(&path).unwrap();
    let (child, _errors) = follow(path.to_str().unwrap());
    for text in [HEADER, "\n", START, "\n", READ, "0}\n", READ, "7}\n"] {
        log.write_all(text.as_bytes()).unwrap();
    }
    let (code, output) = ended(child);
    assert_eq!(code, 1);
    assert!(output.contains("diverges at line 4: read"), "{output}");
}

#[test]
fn follow_stops_at_end_of_standard_input() {
    let (mut child, _errors) = follow("-");
    let mut input = child.stdin.take().unwrap();
    write!(input, "{HEADER}\n{START}\n{READ}").unwrap();
    drop(input);
    let (code, output) = ended(child);
    assert_eq!(code, 3);
    assert!(output.contains("incomplete, 1 step conforms"), "{output}");
}

#[test]
#[cfg(unix)]
fn follow_checks_all_complete_lines_before_it_stops_on_interrupt() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("log");
    let read = format!("{READ}0}}\n");
    let backlog = read.repeat(5_000);
    for (lines, expected, text) in [
        (String::new(), 3, "inconclusive, 0 steps"),
        (format!("{HEADER}\n"), 3, "inconclusive, 0 steps"),
        (format!("{HEADER}\n{START}\n"), 3, "inconclusive, 1 step"),
        (format!("{HEADER}\n{START}\n{read}"), 0, "conforms, 2 steps"),
        (
            format!("{HEADER}\n{START}\n{backlog}{READ}7}}\n"),
            1,
            "line 5003",
        ),
    ] {
        // The writer is in the middle of a line.
        fs::write(&path, format!("{lines}{READ}")).unwrap();
        let (child, _errors) = follow(path.to_str().unwrap());
        crate::support::send_signal("INT", &child.id().to_string());
        let (code, output) = ended(child);
        assert_eq!(code, expected, "{output}");
        assert!(output.contains(text), "{output}");
    }
}

#[test]
fn follow_rejects_multiple_logs() {
    let ran = concord(&["replay", "counter", "--follow", "a", "b"], b"");
    assert_eq!((ran.code, ran.output.as_str()), (2, ""));
}

#[test]
#[cfg(unix)]
fn unusable_temporary_directory_exits_70() {
    let mut command = command(&["replay", "counter", "-"]);
    let command = command
        .env("TMPDIR", "/no/such/folder")
        .stdin(Stdio::null());
    let output = command.output().unwrap();
    let errors = String::from_utf8(output.stderr).unwrap();
    assert_eq!(
        (output.status.code(), output.stdout.as_slice()),
        (Some(70), &b""[..])
    );
    assert!(
        errors.contains("temporary folder /no/such/folder"),
        "{errors}"
    );
}
