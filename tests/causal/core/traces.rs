//! Hand-written and random traces that test the result of each operation (spec 11).

mod codecs;
mod forms;
mod nodes;
mod random;
mod requests;
mod scan;

use std::io::Cursor;

use common::notation;
use concord_causal::replay::replay;
use concord_trace::Replayed;
use serde_json::{Value, json};

const SAMPLE: &str = include_str!("../../causal/traces/causal-sample.jsonl");

fn run(trace: &str) -> Replayed {
    replay(Cursor::new(trace)).expect("reading from memory does not fail")
}

fn verdict(trace: &str) -> String {
    notation::verdict(run(trace))
}

/// Builds a trace of nodes a, b and c.
fn trace(profile: &str, steps: &str) -> String {
    let config = json!({"profile": profile, "nodes": ["a", "b", "c"]});
    notation::trace("causal", &config, steps)
}

/// Asserts that all steps conform.
#[track_caller]
fn conforms(profile: &str, steps: &str) {
    conforms_to(
        &json!({"profile": profile, "nodes": ["a", "b", "c"]}),
        steps,
    );
}

#[track_caller]
fn conforms_to(config: &Value, steps: &str) {
    let trace = notation::trace("causal", config, steps);
    let expected = format!("conforms {}", trace.lines().count() - 1);
    let replayed = run(&trace);
    let told = replayed.to_json("causal", "x").to_string();
    assert_eq!(notation::verdict(replayed), expected, "{told}");
}

/// Encodes bytes in hex, as traces do.
fn hex(bytes: impl AsRef<[u8]>) -> String {
    let bytes = bytes.as_ref().iter();
    bytes.map(|byte| format!("{byte:02x}")).collect()
}

/// Returns, in hex, the bytes that a connection carries for this line.
fn connection(line: &str) -> String {
    hex(format!("> ping <\r\n{line}\r\n"))
}

common::sample_tests! {
    sample: SAMPLE,
    verdict: verdict,
    steps: 29,
    alterations: 300,
    wrong: true,
    optional: ["create", "delete", "append", "expunge", "store"],
    equivalents: equivalent_samples(),
}

/// Returns copies of the sample with members that replay must ignore.
fn equivalent_samples() -> [String; 3] {
    let surplus = SAMPLE
        .replace(r#""op":"#, r#""at":[1.5],"op":"#)
        .replace(r#""args":{""#, r#""args":{"surplus":-1.5,""#);
    let last_counts = SAMPLE
        .replace(r#""node":"#, r#""node":7,"node":"#)
        .replace(r#""raw":"#, r#""raw":[],"raw":"#)
        .replace(
            r#""profile":"text""#,
            r#""profile":"framed","profile":"text""#,
        );
    let nulls = SAMPLE
        .replace(r#""profile":"#, r#""clocks":null,"profile":"#)
        .replace(
            r#""args":{"node":"c"},"returns":{"applied""#,
            r#""args":{"limit":null,"node":"c"},"returns":{"applied""#,
        );
    [surplus, last_counts, nulls]
}
