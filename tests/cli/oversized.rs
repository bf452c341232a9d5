//! Tests that oversized input gets a quick and short answer.

use std::io::Write as _;
use std::process::Stdio;

use serde_json::json;

use crate::support::{Ran, command, concord};
use crate::validate::Folder;

#[test]
fn header_with_very_many_nodes_is_answered() {
    let nodes = Vec::from_iter((0..60_000).map(|node| format!("n{node}")));
    for (system, code) in [("counter", 3), ("causal", 2)] {
        let mut header =
            json!({"trace": "concord/1", "system": system, "config": {"nodes": nodes}});
        if system == "causal" {
            header["config"]["profile"] = "text".into();
        }
        let ran = concord(&["replay", system, "-"], format!("{header}\n").as_bytes());
        assert_eq!(ran.code, code, "{ran:?}");
    }
}

#[test]
fn endless_pipe_is_refused_at_its_first_invalid_line() {
    let mut replay = command(&["replay", "counter", "-"]);
    replay.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = replay.spawn().unwrap();
    let mut input = child.stdin.take().unwrap();
    let block = "no trace\n".repeat(10_000);
    assert!((0..100).any(|_| input.write_all(block.as_bytes()).is_err()));
    assert_eq!(Ran::from(child).code, 2);
}

#[test]
fn no_error_repeats_a_huge_token() {
    let trace = r#"{"trace":"concord/1","system":"counter","config":{"nodes":["@/"]}}"#;
    let counterexample =
        r#"{"schema":"concord.counterexample/1","system":"s","model":"m","steps":"@"}"#;
    for (arguments, text) in [
        ("replay counter ~/input", trace),
        (
            "history --model set ~/input",
            r#"{"process":0,"type":"@","f":"add"}"#,
        ),
        ("validate counter/replicated ~/input", r#"{"kind":"@"}"#),
        (
            "validate counter/replicated ~/log --mapping ~/input",
            "@ = 1",
        ),
        ("rerun ~/input", counterexample),
        ("graph ~/input", counterexample),
        ("check --node true --scenario ~/input", "nodes = \"@\""),
    ] {
        let text = text.replace('@', &"x".repeat(200_000)) + "\n";
        let folder = Folder::with(&[("input", text.as_bytes()), ("log", b"{}\n")]);
        let arguments = folder.expand(arguments);
        let ran = concord(&Vec::from_iter(arguments.split(' ')), b"");
        let length = ran.output.len() + ran.errors.len();
        assert!(length < 5_000, "{arguments}: {length} bytes");
        assert_eq!(ran.code, 2, "{arguments}: {ran:?}");
    }
}
