//! `concord replay causal --together`.

use std::fs;

use serde_json::{Value, json};

use crate::schemas::assert_valid;
use crate::support::concord;

const A: &str = "tests/causal/traces/causal-apart-a.jsonl";
const B: &str = "tests/causal/traces/causal-apart-b.jsonl";

/// Replays the log of `a` together with `other`, and returns the exit code and the final report.
fn with_a(other: &str) -> (i32, Value) {
    let [apart, together] = [&[][..], &["--together"]].map(|flag| {
        let arguments = [&["replay", "causal", "--format", "json", A, "-"], flag];
        concord(&arguments.concat(), other.as_bytes())
    });
    let mut documents = together.documents();
    documents.iter().for_each(assert_valid);
    let whole = documents.pop().unwrap();
    assert_eq!(documents, apart.documents());
    (together.code, whole)
}

#[test]
fn together_reports_the_combined_verdict_and_exit_code() {
    let sample = "tests/causal/traces/causal-sample.jsonl";
    let [a, b, of_all] = [A, B, sample].map(|file| fs::read_to_string(file).unwrap());
    let header = b.lines().next().unwrap();
    let torn = b[..b.find("receive").unwrap()].to_owned();
    for (other, code, verdict, rule) in [
        (header.to_owned(), 3, "inconclusive", None),
        (b.clone(), 1, "diverges", Some("equal_sets")),
        (b.replace("M1", "M0"), 1, "diverges", None),
        (a, 2, "unusable", Some("one_log_each")),
        (of_all, 2, "unusable", Some("one_log_each")),
        (
            torn.replace("\"b\"", "\"c\""),
            2,
            "unusable",
            Some("one_group"),
        ),
        (
            torn.replace("framed", "text"),
            2,
            "unusable",
            Some("one_group"),
        ),
        (String::new(), 2, "unusable", None),
        (torn, 3, "incomplete", Some("complete")),
    ] {
        let (exit, whole) = with_a(&other);
        let found = json!([exit, whole["verdict"], whole["finding"]["rule"]]);
        assert_eq!(found, json!([code, verdict, rule]), "{whole}");
    }
}

#[test]
fn together_is_inconclusive_with_one_log_unless_that_is_allowed() {
    let ran = concord(&["replay", "causal", "--together", A], b"");
    assert_eq!(ran.code, 3);
    assert!(ran.output.contains("--allow \"one_log\""), "{ran:?}");
    let arguments = ["replay", "causal", "--together", A, "--allow", "one_log"];
    assert_eq!(concord(&arguments, b"").code, 0);
}

#[test]
fn together_rejects_other_systems_and_follow() {
    for (arguments, reason) in [
        (["replay", "counter", "--together", A, B], "causal only"),
        (
            ["replay", "causal", "--together", "--follow", A],
            "--follow",
        ),
    ] {
        let ran = concord(&arguments, b"");
        assert_eq!((ran.code, ran.output.as_str()), (2, ""));
        assert!(ran.errors.contains(reason), "{ran:?}");
    }
}
