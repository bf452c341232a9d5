//! The parts of the node protocol for connections, descriptions of messages, and refusals.

use std::fs;

use serde_json::Value;

use super::mistakes::run_script;
use super::{Project, assert_ran};
use crate::schemas::schema;

const SCENARIO: &str = "calls = [[1], []]\nconverges = false";

/// Node 0 writes a byte to node 1, which fails on it. `DESCRIPTION` answers each request for a text.
const WRITER: &str = r#"
while read -r line; do
    case $line in
        *'"describe":"AA=="'*) DESCRIPTION ;;
        *'"type":"data"'*) answer='{"error":"unexpected byte"}' ;;
        *'"type":"call"}]'*) answer='{"state":1,"connections":[
            {"type":"connect","connection":0,"to":1,"port":80},{"type":"write","connection":0,"body":"AA=="}]}' ;;
        *) answer='{"state":0,"connections":[],"describes":true,"restrictions":["one thread"]}' ;;
    esac
    printf '%s\n' "$line" >>lines
    echo $answer >>lines
    echo $answer
done"#;

#[test]
fn report_shows_described_segments_and_the_restrictions_of_the_node() {
    let script = WRITER.replace("DESCRIPTION", r#"answer='{"text":"byte 0"}'"#);
    for subcommand in ["check", "simulate"] {
        let project = Project::new(format!("{SCENARIO}\naudit = false"));
        let ran = run_script(&project, &format!("{subcommand} --threads 1"), &script);
        let steps = [
            "deliver <connect to port 80> a -> b on a0",
            "deliver byte 0 a -> b on a0",
            "one thread",
        ];
        assert_ran(&ran, 1, &steps);
        let schema = schema("concord.node/1");
        let lines = fs::read_to_string(project.0.path().join("lines")).unwrap();
        for line in lines.lines() {
            let value: Value = serde_json::from_str(line).unwrap();
            assert!(schema.is_valid(&value), "{line}");
        }
    }
}

#[test]
fn finding_survives_a_description_that_fails() {
    for description in ["answer={}", "answer=text", "exit 1"] {
        let script = WRITER.replace("DESCRIPTION", description);
        for subcommand in ["check", "simulate"] {
            let ran = run_script(&Project::new(SCENARIO), subcommand, &script);
            assert_ran(&ran, 1, &[r#"deliver "AA==" a -> b on a0"#]);
        }
    }
}

#[test]
#[rustfmt::skip]
fn refusal_and_invalid_commands_are_errors_and_no_violations() {
    let connect = |fields| format!(r#"{{"connections":[{{"type":"connect",{fields}}}]}}"#);
    for (answer, why) in [
        (r#"{"unsupported":"it starts a thread"}"#.to_owned(), "it starts a thread"),
        (connect(r#""connection":1,"to":0"#), "odd numbers are for accepted connections"),
        (connect(r#""connection":0,"to":2"#), "unknown recipient 2"),
        (connect(r#""connection":0,"to":1,"prot":80"#), "unknown field `prot`"),
        (connect(r#""connection":0,"to":1"#), "that end is in use"),
        (r#"{"connections":[{"type":"close","connection":0}]}"#.to_owned(), "it has no such end"),
    ] {
        let script = format!("while read -r line; do echo '{answer}'; done");
        for subcommand in ["check", "simulate"] {
            assert_ran(&run_script(&Project::new(SCENARIO), subcommand, &script), 2, &[why]);
        }
    }
}
