//! Tests what `concord replay` compares a trace with, and that it passes no trace that compares nothing.

use common::notation::trace;
use serde_json::{Value, json};

use crate::schemas::assert_valid;
use crate::support::{Ran, concord};

const START: &str = "a start generation=000102030405060708090a0b0c0d0e0f";

fn counter(steps: &str) -> String {
    trace("counter", &json!({"nodes": ["a"]}), steps) + "\n"
}

/// Returns a trace that reads `count` after two increments, of which the first is not published.
fn unpublished(count: u64) -> String {
    counter(&format!(
        "{START} -> null
        a increment key=k block=B1 fault=publish ! publish_failed
        a increment key=k block=B2 -> null
        a read key=k -> {count}"
    ))
}

#[track_caller]
fn replay(arguments: &str, trace: &str, code: i32) -> Ran {
    let words = ["replay"].into_iter().chain(arguments.split(' '));
    let ran = concord(&Vec::from_iter(words.chain(["-"])), trace.as_bytes());
    assert_eq!(ran.code, code, "{arguments}: {ran:?}");
    ran
}

#[track_caller]
fn document(arguments: &str, trace: &str, code: i32) -> Value {
    let document = replay(&format!("{arguments} --format json"), trace, code).document();
    assert_valid(&document);
    document
}

#[test]
fn lost_count_diverges_and_names_the_defect_and_the_flag() {
    for arguments in ["counter", "counter --follow"] {
        let output = replay(arguments, &unpublished(1), 1).output;
        assert!(output.contains("known defect C-1"), "{output}");
        assert!(output.contains("`--upstream`"), "{output}");
    }
    let lost = document("counter", &unpublished(1), 1);
    assert_eq!(lost["divergence"]["defects"][0]["id"], "C-1");
    let counted = document("counter", &unpublished(2), 0);
    assert_eq!(counted["judged_by"], "correct");
}

#[test]
fn upstream_flag_expects_the_known_defects() {
    let lost = document("counter --upstream", &unpublished(1), 0);
    assert_eq!(lost["judged_by"], "upstream");
    let output = replay("counter --upstream", &unpublished(2), 1).output;
    assert!(output.ends_with("known defects included\n"), "{output}");
}

#[test]
fn trace_that_compares_nothing_is_inconclusive_unless_that_is_allowed() {
    let unread = format!("{START} -> null\na increment key=k block=B1 -> null");
    for (steps, name) in [("", "no_steps"), (unread.as_str(), "no_read")] {
        let trace = counter(steps);
        for arguments in ["counter", "counter --upstream --allow another"] {
            let found = document(arguments, &trace, 3);
            assert_eq!(found["verdict"], "inconclusive");
            assert_eq!(found["omissions"][0]["name"], name);
        }
        let output = replay(&format!("counter --allow {name}"), &trace, 0).output;
        assert!(output.contains(&format!("allowed {name}: ")), "{output}");
    }
}

#[test]
fn trace_of_a_node_that_got_no_request_conforms() {
    let steps = format!("{START} durable=true entries=[] -> null\na close -> null");
    let config = json!({"nodes": ["a"], "profile": "node"});
    let idle = trace("counter", &config, &steps);
    for arguments in ["counter", "counter --upstream"] {
        assert_eq!(document(arguments, &idle, 0)["judged_by"], "correct");
    }
}

#[test]
fn trace_with_a_single_read_conforms_to_both_references() {
    let trace = counter(&format!("{START} -> null\na read key=k -> 0"));
    for arguments in ["counter", "counter --upstream"] {
        assert_eq!(document(arguments, &trace, 0)["omissions"], json!([]));
    }
}
