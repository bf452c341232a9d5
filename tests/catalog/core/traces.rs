//! Hand-written and recorded traces that test the result of each operation (spec 15).
//!
//! `tests/common/notation.rs` explains the notation of steps. A verdict such as `unusable 2 op` gives the line, where the
//! header is line 1, and the field. `traces/scenario.rs` adds a shorthand for keys and routes.

mod codes;
mod defects;
mod recorded;
mod scenario;

use std::io::Cursor;

use common::alterations::{steps, with};
use common::notation;
use concord_catalog::replay::replay;
use concord_trace::Replayed;
use serde_json::Value;

use scenario::{ONE, TWO};

const SAMPLE: &str = include_str!("../../catalog/traces/catalog-sample.jsonl");

fn run(trace: &str) -> Replayed {
    replay(Cursor::new(trace)).expect("reading from memory does not fail")
}

fn verdict(trace: &str) -> String {
    notation::verdict(run(trace))
}

/// Encodes bytes in hex, as traces do.
fn hex(bytes: impl AsRef<[u8]>) -> String {
    data_encoding::HEXLOWER.encode(bytes.as_ref())
}

common::sample_tests! {
    sample: SAMPLE,
    verdict: verdict,
    steps: 29,
    alterations: 500,
    wrong: 1.5,
    optional: [],
    equivalents: equivalent_samples(),
}

/// Returns copies of the sample with members that replay must ignore.
fn equivalent_samples() -> [String; 2] {
    let surplus = SAMPLE
        .replace(r#""op":"start""#, r#""at":[1.5],"op":"start""#)
        .replace(r#""config":{"#, r#""more":1,"config":{"more":[],"#);
    let last_counts = SAMPLE
        .replace(r#""node":"#, r#""node":7,"node":"#)
        .replace(r#""group_id":"#, r#""group_id":null,"group_id":"#)
        .replace(r#""level":1"#, r#""level":3,"level":1"#);
    [surplus, last_counts]
}

#[test]
fn header_only_trace_conforms() {
    let header = SAMPLE.lines().next().expect("a header");
    assert_eq!(verdict(header), "conforms 0");
}

#[test]
fn an_unknown_argument_makes_each_line_unusable() {
    for (line, mut step) in steps(SAMPLE) {
        step["args"]["surplus"] = Value::Null;
        let surplus = with(SAMPLE, line, &step.to_string());
        assert_eq!(verdict(&surplus), format!("unusable {line} args.surplus"));
    }
}

#[test]
fn header_selects_the_revision_of_the_engines() {
    let trace = |revision: &str| {
        format!(
            r#"{{"trace":"concord/1","system":"catalog","config":{{"admission":"strict","level":1,"nodes":["a"]{revision}}}}}
{{"op":"start","args":{{"node":"a","default_route":true,"threshold":0}},"returns":null}}
{{"op":"update_route","args":{{"node":"a","start":"6d","end":"6e","group_id":2}},"returns":null}}
{{"op":"get_route","args":{{"node":"a","key":"70"}},"returns":{{"end":null,"group_id":1,"load":0,"route_id":0,"start":"6e","state":0}}}}
"#
        )
    };
    assert_eq!(verdict(&trace(r#","revision":2"#)), "conforms 3");
    for earlier in ["", r#","revision":1"#] {
        assert!(verdict(&trace(earlier)).starts_with("diverges"));
    }
    assert!(verdict(&trace(r#","revision":3"#)).starts_with("unusable 1"));
}

#[test]
fn step_outside_the_format_of_its_level_is_unusable() {
    for (config, step, field) in [
        (ONE, "a delta_floor", "op"),
        (ONE, "delta_key version=1", "op"),
        (TWO, "a record_access key='k'", "op"),
        (TWO, "a split_apply plan=p", "op"),
        (TWO, "a watch_read plan=p", "op"),
        (ONE, "a sync_once batch=1", "args.batch"),
        (TWO, "a sync_once batch=9223372036854775808", "args.batch"),
        (
            TWO,
            "a start default_route=true threshold=0",
            "args.threshold",
        ),
        (ONE, "fail_version_reads count=-1", "args.count"),
    ] {
        let trace = config.trace(&format!("{step} -> null"));
        assert_eq!(verdict(&trace), format!("unusable 2 {field}"), "{step}");
    }
}

#[test]
fn numbers_are_compared_exactly() {
    let stored = "set_min_retained_ts ts=18446744073709551615 -> null";
    // As floating-point numbers, both are equal to the stored one.
    for recorded in ["18446744073709551614", "18446744073709551615.0"] {
        let trace = ONE.trace(&format!("{stored}\nmin_retained_ts -> {recorded}"));
        assert_eq!(verdict(&trace), "diverges 3 min_retained_ts", "{recorded}");
    }
}
