//! Hand-written traces that test the result of each operation (spec 12).
//!
//! `tests/common/notation.rs` explains the notation of steps. A verdict such as `unusable 2 op` gives the line, where the
//! header is line 1, and the field.

mod chunks;
mod nodes;
mod puller;
mod random;
mod serving;
mod turns;
mod values;

use std::io::Cursor;

use common::notation;
use concord_pullsync::replay::replay;
use concord_trace::Replayed;
use serde_json::{Value, json};

const SAMPLE: &str = include_str!("../../pullsync/traces/pullsync-sample.jsonl");

const MAX: u64 = u64::MAX;

fn run(trace: &str) -> Replayed {
    replay(Cursor::new(trace)).expect("reading from memory does not fail")
}

fn verdict(trace: &str) -> String {
    notation::verdict(run(trace))
}

fn config() -> Value {
    json!({"max_page": 2, "bins": 4, "pending_cancels": 2})
}

/// Payload and address of content-addressed chunks, all in bin 0 of a node whose overlay begins with a 0.
const CHUNKS: [(&str, &str); 6] = [
    (
        "00",
        "fe60ba40b87599ddfb9e8947c1c872a4a1a5b56f7d1b80f0a646005b38db52a5",
    ),
    (
        "01",
        "b53eefd07d02536e66551f7b3162e80fc41864bd989da51ac88e71807983fac2",
    ),
    (
        "02",
        "f3447f98e2c5676b763dde39c49ba6c4961fb77ca223e8f792d5f0b1ed8e2a93",
    ),
    (
        "03",
        "f6b7a81a0645eed6f6fd11deab9fca1384bab16a5e5130791c6118ce9aa0e6e0",
    ),
    (
        "05",
        "ecf390941d7a782f357a5e9f83fcd8b527cfaf7acc456730096527291cad91ca",
    ),
    (
        "06",
        "866cfd0c5f3d13eecda2cf640f1ef40aba58b979aaee31cd1c253d14b63ad65d",
    ),
];

fn trace(steps: &str) -> String {
    notation::trace("pullsync", &config(), &expanded(steps))
}

/// In steps, `$5a` stands for 32 bytes of which the first is 0x5a and the others are 0, `@0` for the
/// address of a chunk, `#0` for the chunk with a stamp of batch `$01`, `~0` for it with one of batch
/// `$02`, and `^0` and `&0` for the frames that deliver them.
fn expanded(steps: &str) -> String {
    let mut expanded = String::new();
    let mut rest = steps;
    while let Some(at) = rest.find(['$', '@', '#', '~', '^', '&']) {
        let (before, sign) = rest.split_at(at);
        expanded += before;
        let length = if sign.starts_with('$') { 3 } else { 2 };
        let (sign, after) = sign.split_at(length);
        expanded += &meaning(sign);
        rest = after;
    }
    expanded + rest
}

fn meaning(sign: &str) -> String {
    let (kind, which) = sign.split_at(1);
    if kind == "$" {
        return format!("{which}{}", "0".repeat(62));
    }
    let (payload, address) = CHUNKS[which.parse::<usize>().expect("the number of a chunk")];
    let data = format!("0100000000000000{payload}");
    let batch = if "#^".contains(kind) { "01" } else { "02" };
    let stamp = format!("{batch}{}", "0".repeat(192));
    match kind {
        "@" => address.into(),
        "#" | "~" => json!({"address": address, "data": data, "stamp": stamp}).to_string(),
        _ => format!("90010a20{address}1209{data}1a61{stamp}"),
    }
}

/// Asserts that all steps conform.
#[track_caller]
fn conforms(steps: &str) {
    conforms_to(&config(), steps);
}

#[track_caller]
fn conforms_to(config: &Value, steps: &str) {
    let trace = notation::trace("pullsync", config, &expanded(steps));
    let expected = format!("conforms {}", trace.lines().count() - 1);
    let replayed = run(&trace);
    let told = replayed.to_json("pullsync", "x").to_string();
    assert_eq!(notation::verdict(replayed), expected, "{told}");
}

/// Encodes bytes in hex, as traces do.
fn hex(bytes: impl AsRef<[u8]>) -> String {
    data_encoding::HEXLOWER.encode(bytes.as_ref())
}

common::sample_tests! {
    sample: SAMPLE,
    verdict: verdict,
    steps: 26,
    alterations: 250,
    wrong: 1.5,
    optional: [],
    equivalents: equivalent_samples(),
}

/// Returns copies of the sample with members that replay must ignore.
fn equivalent_samples() -> [String; 2] {
    let surplus = SAMPLE
        .replace(r#""op":"#, r#""at":[1.5],"op":"#)
        .replace(r#""args":{""#, r#""args":{"surplus":-1.5,""#)
        .replace(r#""fields":{""#, r#""fields":{"surplus":null,""#)
        .replace(r#"[{"address":"#, r#"[{"bin":7,"address":"#)
        .replace(r#""config":{"#, r#""config":{"more":[],"#);
    let last_counts = SAMPLE
        .replace(r#""node":"#, r#""node":7,"node":"#)
        .replace(r#""idle":"#, r#""idle":null,"idle":"#)
        .replace(r#""bins":32"#, r#""bins":33,"bins":32"#);
    [surplus, last_counts]
}

#[test]
fn setting_outside_its_range_makes_the_header_unusable() {
    for (name, value) in [
        ("max_page", 0),
        ("bins", 0),
        ("bins", 33),
        ("pending_cancels", -1),
    ] {
        let mut config = config();
        config[name] = value.into();
        let trace = notation::trace("pullsync", &config, "");
        assert_eq!(verdict(&trace), format!("unusable 1 config.{name}"));
    }
}

#[test]
fn argument_outside_its_range_makes_the_step_unusable() {
    let before = r#"
        node_new node=a overlay="$00" batches=[] -> null
        node_new node=b overlay="$80" batches=[] -> null
        a serve_open peer="$80" ruid=1 handler=h -> {"canceled":false,"replaced":null}
        a client_open session=e peer="$80" bin=0 from=1 to=1 ruid=1 -> {"frames":"0208010410011801"}
    "#;
    // Each line names an argument, and gives a step in which it exceeds its limit, or is a taken or undefined name.
    let cases = r#"
        len: bitvector_new vec=v len=1048577
        bin: interval_key peer="$80" bin=2147483648
        peer: interval_key peer="$8000" bin=0
        bin: a bin_index bin=32
        epoch: a epoch_begin epoch=0
        limit: a interval_chunks bin=0 from=1 to=1 limit=0 idle=true
        ruid: a cancel peer="$80" ruid=4294967296
        peers: a puller_change depth=0 peers=[{"peer":"$80","po":0},{"peer":"$80","po":1}]
        node: node_new node=a overlay="$00" batches=[]
        node: c cursors
        set: interval_last set=a
        copy: a store_replace copy=p
        handler: a serve_open peer="$80" ruid=2 handler=h
        handler: a serve_open peer="$80" ruid=2 handler=auto-2
        handler: b serve_poll handler=h idle=true
        session: a client_open session=e peer="$80" bin=0 from=1 to=1 ruid=2
        session: b client_broken session=e reason=eof
    "#;
    for case in cases.trim().lines() {
        let (argument, step) = case.trim().split_once(": ").unwrap();
        let trace = trace(&format!("{before}{step} -> null"));
        assert_eq!(
            verdict(&trace),
            format!("unusable 6 args.{argument}"),
            "{step}"
        );
    }
}

#[test]
fn unknown_word_makes_the_step_unusable() {
    let before = r#"
        node_new node=a overlay="$00" batches=[] -> null
        a client_open session=e peer="$80" bin=0 from=1 to=1 ruid=1 -> {"frames":"0208010410011801"}
    "#;
    // Each line names an argument that takes one of a few words, and gives a step with another word.
    let cases = r#"
        message: decode message=other data=""
        message: encode message=other fields={}
        stream: protocol_id stream=other
        mode: a chunk_put mode=other chunks=[]
        reason: a client_broken session=e reason=other
        worker: a worker_done peer="$80" bin=0 worker=other outcome=failed
        outcome: a worker_done peer="$80" bin=0 worker=live outcome=other
    "#;
    for case in cases.trim().lines() {
        let (argument, step) = case.trim().split_once(": ").unwrap();
        let trace = trace(&format!("{before}{step} -> null"));
        let expected = format!("unusable 4 args.{argument}");
        assert_eq!(verdict(&trace), expected, "{step}");
    }
}
