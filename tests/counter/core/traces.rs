//! Tests trace replay: the sample conforms, the references differ by upstream's known defects, and wrong
//! lines are reported exactly.

use std::io::Cursor;

use common::notation;
use concord_counter::replay::{replay, replay_against};
use concord_trace::{Missing, Outcome, Reference, Replayed};
use proptest::prelude::*;

// Shared with a bench, and included by path so that these tests do not build `concord-models`.
#[path = "../../../models/counter/workload.rs"]
#[allow(unreachable_pub, reason = "it is a module of a library")]
mod workload;

const SAMPLE: &str = include_str!("../../counter/traces/counter-sample.jsonl");

fn run(trace: &str) -> Replayed {
    let replayed = replay_against(Cursor::new(trace), Reference::Upstream);
    replayed.expect("reading from memory does not fail")
}

fn verdict(trace: &str) -> String {
    notation::verdict(run(trace))
}

const HEADER: &str = r#"{"trace":"concord/1","system":"counter","config":{"nodes":["a","b","c"]}}"#;

/// Expands `node op {args} result` lines; a result that begins with `!` is a failure.
fn trace(steps: &str) -> String {
    let mut lines = vec![HEADER.to_owned()];
    for step in steps.lines().map(str::trim).filter(|step| !step.is_empty()) {
        let (node, rest) = step.split_once(' ').expect("node");
        let (op, rest) = rest.split_once(' ').expect("op");
        let (args, result) = rest.rsplit_once("} ").expect("args");
        let args = args.trim_start_matches('{');
        let comma = if args.is_empty() { "" } else { "," };
        let result = match result.strip_prefix('!') {
            Some(code) => format!(r#""fails":"{code}""#),
            None => format!(r#""returns":{result}"#),
        };
        lines.push(format!(
            r#"{{"op":"{op}","args":{{"node":"{node}"{comma}{args}}},{result}}}"#
        ));
    }
    lines.join("\n")
}

#[track_caller]
fn conforms(steps: &str) {
    let trace = trace(steps);
    let replayed = run(&trace);
    assert_eq!(replayed.outcome, Outcome::Conforms, "{trace}");
}

const G1: &str = r#""generation":"00000000000000000000000000000001""#;
const G2: &str = r#""generation":"00000000000000000000000000000002""#;
const G3: &str = r#""generation":"00000000000000000000000000000003""#;

fn starts() -> String {
    format!("a start {{{G1}}} null\nb start {{{G2}}} null\nc start {{{G3}}} null\n")
}

/// Returns the steps after which `c` has merged B1, but neither B2 nor B3.
fn two_blocks_behind() -> String {
    format!(
        r#"{}
        a increment {{"key":"t","block":"B1"}} null
        c sync {{"source":"a"}} {{"dirty":false,"merged":["B1"],"missing":[]}}
        a increment {{"key":"u","block":"B2"}} null
        a increment {{"key":"t","block":"B3"}} null"#,
        starts()
    )
}

#[test]
fn the_sample_conforms() {
    let replayed = run(SAMPLE);
    assert_eq!(replayed.outcome, Outcome::Conforms);
    assert_eq!(replayed.steps, 23);
}

proptest! {
    #![proptest_config(common::cases(64))]

    #[test]
    fn generated_trace_conforms(seed: u64, steps in 1usize..200) {
        let trace = workload::trace(seed, 3, 4, steps);
        let replayed = replay(Cursor::new(&trace)).expect("memory can be read");
        prop_assert_eq!(replayed.outcome, Outcome::Conforms, "{}", trace);
    }
}

#[test]
fn a_crash_after_the_merge_leaves_an_orphan() {
    conforms(&format!(
        r#"{}
        a increment {{"key":"k","block":"B1"}} null
        a increment {{"key":"k","block":"B2","fault":"crash_merge"}} !crashed
        a read {{"key":"k"}} !not_running
        a start {{{G2}}} null
        a read {{"key":"k"}} 2
        a heads {{}} ["B1"]
        b sync {{"source":"a"}} {{"dirty":false,"merged":["B1"],"missing":[]}}
        b read {{"key":"k"}} 1"#,
        starts()
    ));
}

#[test]
fn each_crash_point_leaves_the_specified_state() {
    for (fault, read, heads) in [
        ("crash_block", 0, "[]"),
        ("crash_merge", 1, "[]"),
        ("crash_mark", 1, "[]"),
        ("crash_head", 1, r#"["B1"]"#),
    ] {
        conforms(&format!(
            r#"a start {{{G1}}} null
            a increment {{"key":"k","block":"B1","fault":"{fault}"}} !crashed
            a start {{{G2}}} null
            a read {{"key":"k"}} {read}
            a heads {{}} {heads}
            b start {{{G3}}} null
            b deliver {{"blocks":["B1"],"from":["a"]}} {{"dirty":false,"merged":["B1"],"missing":[]}}"#
        ));
    }
}

/// Reproduces defect C-4 with an intervening repair that clears the flag.
#[test]
fn a_missing_ancestor_becomes_a_permanent_hole() {
    conforms(&format!(
        r#"{}
        c deliver {{"blocks":["B3"],"from":["a"],"withhold":["B2"]}} {{"dirty":true,"merged":["B3"],"missing":["B2"]}}
        c heads {{}} ["B1"]
        c repair {{"from":["a"]}} {{"dirty":false,"merged":[],"missing":[]}}
        c deliver {{"blocks":["B3"],"from":["a"]}} {{"dirty":false,"merged":[],"missing":[]}}
        a increment {{"key":"t","block":"B4"}} null
        c sync {{"source":"a"}} {{"dirty":false,"merged":["B4"],"missing":[]}}
        c read {{"key":"t"}} 3
        c read {{"key":"u"}} 0"#,
        two_blocks_behind()
    ));
}

/// Runs the scenario of C-4 without the intervening repair: the flag stays set, and the repair after B4 fills the hole.
#[test]
fn repair_after_contact_fills_the_hole() {
    conforms(&format!(
        r#"{}
        c deliver {{"blocks":["B3"],"from":["a"],"withhold":["B2"]}} {{"dirty":true,"merged":["B3"],"missing":["B2"]}}
        a increment {{"key":"t","block":"B4"}} null
        c sync {{"source":"a"}} {{"dirty":true,"merged":["B4"],"missing":[]}}
        c repair {{"from":["a"]}} {{"dirty":false,"merged":["B2"],"missing":[]}}
        c read {{"key":"u"}} 1"#,
        two_blocks_behind()
    ));
}

#[test]
fn nested_keys_leak_into_parent_reads() {
    conforms(&format!(
        r#"{}
        a increment {{"key":"/LIKES/INCR/t1/x","block":"B1"}} null
        a read {{"key":"/LIKES/INCR/t1"}} 1
        a read {{"key":"/LIKES/INCR/t10"}} 0
        a read {{"key":"/LIKES/INCR/t1/x/a"}} 1
        a read {{"key":".."}} 1
        a decrement {{"key":"/","block":"B2"}} null
        a read {{"key":"/"}} 0
        a raw_put {{"key":"STATS/incr/x/a/g","value":"ff","block":"B3"}} null
        a read {{"key":"x"}} 0
        a raw_put {{"key":"STATS/incr/x/a/g","value":"000000000000000700","block":"B4"}} null
        a read {{"key":"x"}} 7"#,
        starts()
    ));
}

#[test]
fn foreign_values_wrap_the_sum_until_the_next_increment() {
    conforms(&format!(
        r#"{}
        a increment {{"key":"x","block":"B1"}} null
        b sync {{"source":"a"}} {{"dirty":false,"merged":["B1"],"missing":[]}}
        b raw_put {{"key":"STATS/incr/x/a/00000000000000000000000000000001","value":"ffffffffffffffff","block":"B2"}} null
        b increment {{"key":"x","block":"B3"}} null
        b read {{"key":"x"}} 0
        a sync {{"source":"b"}} {{"dirty":false,"merged":["B2","B3"],"missing":[]}}
        a increment {{"key":"x","block":"B4"}} null
        a read {{"key":"x"}} 3"#,
        starts()
    ));
}

#[test]
fn identical_block_keeps_its_first_name() {
    conforms(&format!(
        r#"a start {{{G1}}} null
        a increment {{"key":"x","block":"B1"}} null
        a crash {{}} null
        a lose_data {{}} null
        a start {{{G1}}} null
        a increment {{"key":"x","block":"again"}} null
        a heads {{}} ["B1"]
        b start {{{G2}}} null
        b deliver {{"blocks":["again"],"from":["a"]}} {{"dirty":false,"merged":["B1"],"missing":[]}}
        b deliver {{"blocks":[],"from":[]}} {{"dirty":false,"merged":[],"missing":[]}}
        c deliver {{"blocks":["B1"],"from":["a"]}} !not_running
        b sync {{"source":"c"}} !source_not_running
        a lose_data {{}} !running
        a start {{{G1}}} !already_running"#
    ));
}

#[test]
fn unavailable_announced_block_changes_nothing() {
    conforms(&format!(
        r#"{}
        a increment {{"key":"x","block":"B1"}} null
        b deliver {{"blocks":["B1"],"from":["c"]}} {{"dirty":false,"merged":[],"missing":["B1"]}}
        b deliver {{"blocks":["B1","B1"],"from":["a","b"]}} {{"dirty":false,"merged":["B1"],"missing":[]}}
        a increment {{"key":"x","block":"B2"}} null
        b deliver {{"blocks":["B2"],"from":["a"],"withhold":["B2"]}} {{"dirty":false,"merged":[],"missing":["B2"]}}
        b heads {{}} ["B1"]"#,
        starts()
    ));
}

#[test]
fn unknown_block_name_is_unusable_unless_a_divergence_precedes_it() {
    let steps = format!(
        r#"{}
        a increment {{"key":"x","block":"B1","fault":"write"}} !write_failed
        b deliver {{"blocks":["B1"],"from":["a"]}} null"#,
        starts()
    );
    assert_eq!(verdict(&trace(&steps)), "unusable 6 args.blocks");
    let earlier = steps.replace("!write_failed", "null");
    assert_eq!(verdict(&trace(&earlier)), "diverges 5 increment");
}

#[test]
fn unusable_lines_are_named_with_their_field() {
    let start = format!(r#"{{"op":"start","args":{{"node":"a",{G1}}},"returns":null}}"#);
    let increment =
        |args: &str| format!(r#"{{"op":"increment","args":{{"node":"a",{args}}},"returns":null}}"#);
    let b1 = increment(r#""key":"k","block":"B1""#);
    let cases: &[(&str, &str)] = &[
        ("[1]", "unusable 3 "),
        (
            r#"{"op":"heads","args":[],"returns":[]}"#,
            "unusable 3 args",
        ),
        (r#"{"op":7,"args":{},"returns":[]}"#, "unusable 3 op"),
        (
            r#"{"op":"dance","args":{"node":"a"},"returns":[]}"#,
            "unusable 3 op",
        ),
        (
            r#"{"op":"heads","args":{"node":"z"},"returns":[]}"#,
            "unusable 3 args.node",
        ),
        (
            r#"{"op":"heads","args":{"node":"a"},"returns":[],"fails":"x"}"#,
            "unusable 3 fails",
        ),
        (
            r#"{"op":"heads","args":{"node":"a"},"fails":null}"#,
            "unusable 3 fails",
        ),
        (
            r#"{"op":"sync","args":{"node":"a","source":"z"},"returns":0}"#,
            "unusable 3 args.source",
        ),
        (
            r#"{"op":"repair","args":{"node":"a","from":["z"]},"returns":0}"#,
            "unusable 3 args.from",
        ),
        (
            r#"{"op":"repair","args":{"node":"a","from":"b"},"returns":0}"#,
            "unusable 3 args.from",
        ),
        (
            r#"{"op":"start","args":{"node":"b","generation":"0000000000000000000000000000000A"},"returns":null}"#,
            "unusable 3 args.generation",
        ),
        (
            r#"{"op":"start","args":{"node":"b","generation":"00"},"returns":null}"#,
            "unusable 3 args.generation",
        ),
        (
            r#"{"op":"raw_put","args":{"node":"a","key":"k","value":"abc","block":"B1"},"returns":null}"#,
            "unusable 3 args.value",
        ),
        (
            r#"{"op":"deliver","args":{"node":"a","blocks":["B1"],"from":[]},"returns":0}"#,
            "unusable 3 args.blocks",
        ),
        (
            r#"{"op":"deliver","args":{"node":"a","blocks":[],"from":[],"fault":"crash_waiting"},"fails":"crashed"}"#,
            "unusable 3 args.fault",
        ),
    ];
    for (line, expected) in cases {
        // A malformed line takes precedence over an earlier divergence.
        let wrong = b1.replace("null}", "5}");
        let file = format!("{HEADER}\n{start}\n{line}\n{wrong}\n");
        assert_eq!(verdict(&file), *expected, "{line}");
    }
    let twice = format!("{HEADER}\n{start}\n{b1}\n{b1}");
    assert_eq!(verdict(&twice), "unusable 4 args.block");
    let fault = increment(r#""key":"k","block":"B1","fault":"read""#);
    assert_eq!(
        verdict(&format!("{HEADER}\n{fault}")),
        "unusable 2 args.fault"
    );
}

#[test]
fn blank_lines_count_in_line_numbers() {
    let read = r#"{"op":"read","args":{"node":"a","key":"k"},"returns":7}"#;
    let wrong_header = HEADER.replace("concord/1", "concord/2");
    for (file, expected) in [
        (format!("\t\n{HEADER}\n \r\n\n{read}\n"), "diverges 5 read"),
        (format!("{HEADER}\r\n \t\r\n[1]\r\n"), "unusable 3 "),
        (format!(" \n\n{wrong_header}\n"), "unusable 3 trace"),
    ] {
        assert_eq!(verdict(&file), expected, "{file}");
    }
}

#[test]
fn headers_are_checked() {
    let header = |from: &str, to: &str| verdict(&HEADER.replace(from, to));
    assert_eq!(verdict(""), "unusable 1 trace");
    assert_eq!(verdict("\n"), "unusable 1 trace");
    assert_eq!(header("concord/1", "concord/2"), "unusable 1 trace");
    assert_eq!(header("counter", "stats"), "unusable 1 system");
    assert_eq!(header("config", "conf"), "unusable 1 config");
    assert_eq!(header(r#""b","#, r#""a","#), "unusable 1 config.nodes");
    assert_eq!(header(r#""b""#, r#""""#), "unusable 1 config.nodes");
    assert_eq!(header(r#""b""#, r#""..""#), "unusable 1 config.nodes");
    assert_eq!(header(r#""b""#, r#""x/y""#), "unusable 1 config.nodes");
    assert_eq!(header(r#"["a","b","c"]"#, "3"), "unusable 1 config.nodes");
    assert_eq!(verdict(HEADER), "conforms 0");
}

#[test]
fn results_are_compared_as_json_values() {
    for (result, expected) in [
        ("0", "conforms 1"),
        ("0.0", "conforms 1"),
        ("0.5", "diverges 3 read"),
        ("\"0\"", "diverges 3 read"),
        ("18446744073709551616", "diverges 3 read"),
    ] {
        let start = format!("a start {{{G1}}} null\n");
        let steps = format!("{start}a read {{\"key\":\"x\"}} {result}");
        let expected = expected.replace("conforms 1", "conforms 2");
        assert_eq!(verdict(&trace(&steps)), expected);
    }
}

fn run_correct(steps: &str) -> Replayed {
    replay(Cursor::new(trace(steps))).expect("reading from memory does not fail")
}

/// Checks that `steps` conform if they end with the result `correct`, and show the defect `id` with `upstream`.
#[track_caller]
fn assert_defect(id: &str, steps: &str, correct: &str, upstream: &str) {
    let replayed = run_correct(&format!("{steps} {correct}"));
    assert!(replayed.conforms(), "{replayed:?}");
    let defective = format!("{steps} {upstream}");
    conforms(&defective);
    assert_eq!(notation::defects(&run_correct(&defective)), [id]);
    assert!(notation::defects(&run_correct(&format!("{steps} 77"))).is_empty());
}

#[test]
fn correct_reference_names_each_known_defect() {
    let one = format!(
        r#"{} a increment {{"key":"k","block":"B1"}} null"#,
        starts()
    );
    let steps = format!(
        r#"{one}
        a increment {{"key":"k","block":"B2","fault":"publish"}} !publish_failed
        a increment {{"key":"k","block":"B3"}} null
        a read {{"key":"k"}}"#
    );
    assert_defect("C-1", &steps, "3", "2");
    for fault in ["crash_merge", "crash_mark"] {
        let steps = format!(
            r#"{one}
            a increment {{"key":"k","block":"B2","fault":"{fault}"}} !crashed
            a start {{{G1}}} null
            a read {{"key":"k"}}"#
        );
        assert_defect("C-2", &steps, "1", "2");
    }
    let steps = format!(
        r#"{}
        c deliver {{"blocks":["B3"],"from":["a"],"withhold":["B2"]}} {{"dirty":true,"merged":["B3"],"missing":["B2"]}}
        c repair {{"from":["a"]}}"#,
        two_blocks_behind()
    );
    let exchanged =
        |dirty, merged| format!(r#"{{"dirty":{dirty},"merged":[{merged}],"missing":[]}}"#);
    assert_defect(
        "C-4",
        &steps,
        &exchanged(false, r#""B2""#),
        &exchanged(false, ""),
    );
    let steps = format!(
        r#"{}
        c deliver {{"blocks":["B3"],"from":["a"],"withhold":["B2"],"fault":"crash_waiting"}} !crashed
        c start {{{G3}}} null
        c sync {{"source":"a"}}"#,
        two_blocks_behind()
    );
    assert_defect("C-5", &steps, &exchanged(true, ""), &exchanged(false, ""));
    assert_defect("C-6", &format!("{one}\na read {{\"key\":\"/\"}}"), "0", "1");
    let steps = format!(
        r#"{one}
        a raw_put {{"key":"STATS/incr/k/b/g","value":"ffffffffffffffff","block":"B2"}} null
        a read {{"key":"k"}}"#
    );
    assert_defect("C-12", &steps, &u64::MAX.to_string(), "0");
}

#[test]
fn atomic_write_survives_a_crash_after_its_last_step() {
    let replayed = run_correct(&format!(
        r#"a start {{{G1}}} null
        a increment {{"key":"k","block":"B1","fault":"crash_head"}} !crashed
        a start {{{G2}}} null
        a read {{"key":"k"}} 1
        a heads {{}} ["B1"]"#
    ));
    assert!(replayed.conforms(), "{replayed:?}");
}

#[test]
fn divergence_that_needs_two_defects_names_both() {
    let replayed = run_correct(&format!(
        r#"a start {{{G1}}} null
        a increment {{"key":"k/x","block":"B1","fault":"publish"}} !publish_failed
        a increment {{"key":"k/x","block":"B2"}} null
        a read {{"key":"k"}} 1"#
    ));
    assert_eq!(notation::defects(&replayed), ["C-1", "C-6"]);
}

#[test]
fn trace_that_compares_nothing_is_inconclusive_unless_that_is_allowed() {
    for (steps, missing) in [(String::new(), Missing::Steps), (starts(), Missing::Read)] {
        let replayed = run_correct(&steps).allow("another");
        assert_eq!(replayed.missing, Some(missing));
        assert_eq!(replayed.verdict(), "inconclusive");
        assert!(!replayed.conforms());
        assert!(replayed.allow(missing.name()).conforms());
    }
}
