//! Hand-written traces that test the result and the select choices of each operation (spec 7).
//!
//! `tests/common/notation.rs` explains the notation of steps. A verdict such as `unusable 2 op` gives the line, where the
//! header is line 1, and the field.

use std::io::Cursor;

use common::notation;
use concord_broadcast::replay::{replay, replay_against};
use concord_trace::{Reference, Replayed};
use serde_json::json;

const SAMPLE: &str = include_str!("../../broadcast/traces/broadcast-sample.jsonl");

fn run(trace: &str) -> Replayed {
    let replayed = replay_against(Cursor::new(trace), Reference::Upstream);
    replayed.expect("reading from memory does not fail")
}

fn verdict(trace: &str) -> String {
    notation::verdict(run(trace))
}

fn trace(capacity: u64, steps: &str) -> String {
    notation::trace("broadcast", &json!({"capacity": capacity}), steps)
}

/// Asserts that all steps conform.
#[track_caller]
fn conforms(capacity: u64, steps: &str) {
    let trace = trace(capacity, steps);
    let expected = format!("conforms {}", trace.lines().count() - 1);
    assert_eq!(verdict(&trace), expected, "{:?}", run(&trace));
}

/// Asserts that the step `last`, after the steps `before`, is reported as unusable because of `field`.
#[track_caller]
fn unusable(before: &str, last: &str, field: &str) {
    let trace = trace(1, &format!("{before}\n{last}"));
    let expected = format!("unusable {} {field}", trace.lines().count());
    assert_eq!(verdict(&trace), expected, "{last}");
}

common::sample_tests! {
    sample: SAMPLE,
    verdict: verdict,
    steps: 24,
    alterations: 80,
    wrong: true,
    optional: [],
    equivalents: [SAMPLE.replace(r#""args":{"ctx":"#, r#""args":{"choice":null,"ctx":"#)],
}

#[test]
fn value_that_an_operation_does_not_allow_is_reported() {
    assert_eq!(verdict(&trace(0, "")), "unusable 1 config.capacity");
    for (step, field) in [
        ("next ctx=dead -> null", "args.ctx"),
        ("next ctx=live choice=queue -> null", "args.choice"),
        ("receive data=01 choice=data -> queued", "args.choice"),
        ("broadcast data=01 publish=fail -> null", "args.publish"),
    ] {
        // The first step diverges, but a malformed line takes precedence.
        unusable("cancel ! x", step, field);
    }
}

#[test]
fn earlier_of_divergence_and_invalid_choice_is_reported() {
    let choice = "receive data=01 choice=reject -> rejected";
    let divergence = "cancel -> 1";
    let before = trace(1, &format!("{divergence}\n{choice}"));
    assert_eq!(verdict(&before), "diverges 2 cancel");
    let after = trace(1, &format!("{choice}\n{divergence}"));
    assert_eq!(verdict(&after), "unusable 2 args.choice");
}

/// A test case: the preceding steps, whether a cancellation follows them, a call, its result for each enabled choice,
/// and its result if no choice is enabled.
type Situation = (
    &'static str,
    bool,
    &'static str,
    Vec<(&'static str, &'static str)>,
    &'static str,
);

#[test]
fn choice_is_required_only_if_several_cases_are_enabled() {
    const FULL: &str = "receive data=aa -> queued";
    const OPEN: &str = "receive data=aa -> queued
        receive_begin id=p data=bb -> full";
    const OPEN_DRAINED: &str = "receive data=aa -> queued
        receive_begin id=p data=bb -> full
        receive_pop id=p -> aa";
    const CLOSED: &str = "receive data=aa -> queued
        cancel -> null
        next ctx=live choice=parent ! context_canceled";
    const DRAINED: &str = "cancel -> null
        next ctx=live ! context_canceled";
    let queue = ("queue", "-> queued");
    let reject = ("reject", "-> rejected");
    let caller = ("caller", "! context_canceled");
    let late = ("caller", "! deadline_exceeded");
    let parent = ("parent", "! context_canceled");
    let blocked = ("parent", "! would_block");
    let data = ("data", "-> aa");
    let nothing = ("data", "-> null");
    let waits = "! would_block";

    // Covers both kinds of calls: those that run step R3, and Next with each signal.
    let receives = ["receive data=cc", "receive_begin id=q data=cc"];
    let table: Vec<Situation> = [
        ("", false, vec![queue], ""),
        ("", true, vec![queue, reject], ""),
        (FULL, true, vec![reject], ""),
        (OPEN, false, vec![], waits),
        (OPEN, true, vec![], waits),
        (OPEN_DRAINED, false, vec![], waits),
        (OPEN_DRAINED, true, vec![], waits),
        (CLOSED, false, vec![], "-> rejected"),
        (CLOSED, true, vec![], "-> rejected"),
        (DRAINED, false, vec![], "-> rejected"),
    ]
    .into_iter()
    .flat_map(|(before, cancel, cases, none)| {
        receives.map(|call| (before, cancel, call, cases.clone(), none))
    })
    .chain([
        (FULL, false, receives[0], vec![], "-> dropped_oldest"),
        (FULL, false, receives[1], vec![], "-> full"),
        ("", false, "next ctx=live", vec![], waits),
        ("", false, "next ctx=cancelled", vec![caller], ""),
        ("", false, "next ctx=expired", vec![late], ""),
        ("", true, "next ctx=live", vec![parent], ""),
        ("", true, "next ctx=expired", vec![late, parent], ""),
        (FULL, false, "next ctx=live", vec![data], ""),
        (FULL, false, "next ctx=cancelled", vec![data, caller], ""),
        (FULL, true, "next ctx=live", vec![data, parent], ""),
        (FULL, true, "next ctx=expired", vec![data, late, parent], ""),
        (OPEN, false, "next ctx=live", vec![data], ""),
        (OPEN, true, "next ctx=live", vec![data, blocked], ""),
        (
            OPEN,
            true,
            "next ctx=expired",
            vec![data, late, blocked],
            "",
        ),
        (OPEN_DRAINED, false, "next ctx=live", vec![], waits),
        (OPEN_DRAINED, true, "next ctx=live", vec![blocked], ""),
        (
            OPEN_DRAINED,
            true,
            "next ctx=cancelled",
            vec![caller, blocked],
            "",
        ),
        (CLOSED, false, "next ctx=live", vec![data, parent], ""),
        (DRAINED, false, "next ctx=live", vec![nothing, parent], ""),
        (
            DRAINED,
            true,
            "next ctx=expired",
            vec![nothing, late, parent],
            "",
        ),
    ])
    .collect();

    for (before, cancel, call, cases, none) in table {
        let cancel = if cancel { "cancel -> null" } else { "" };
        let before = format!("{before}\n{cancel}");
        for (choice, answer) in &cases {
            conforms(1, &format!("{before}\n{call} choice={choice} {answer}"));
        }
        match cases.as_slice() {
            [] => conforms(1, &format!("{before}\n{call} {none}")),
            [(_, answer)] => conforms(1, &format!("{before}\n{call} {answer}")),
            [(_, answer), ..] => unusable(&before, &format!("{call} {answer}"), "args.choice"),
        }
        let all: &[&str] = match call.starts_with("next") {
            true => &["data", "caller", "parent"],
            false => &["queue", "reject"],
        };
        for choice in all {
            if !cases.iter().any(|(possible, _)| possible == choice) {
                // The choice is rejected regardless of the recorded result.
                for result in ["! would_block", "-> rejected", "-> full"] {
                    let step = format!("{call} choice={choice} {result}");
                    unusable(&before, &step, "args.choice");
                }
            }
        }
    }
}

#[test]
fn invalid_choice_error_lists_the_enabled_cases() {
    let explained = |steps: &str| {
        let document = run(&trace(1, steps)).to_json("broadcast", "x");
        assert_eq!(document["steps"], 0);
        document["error"]["message"].as_str().map(str::to_owned)
    };
    assert_eq!(
        explained("cancel -> null\nreceive data= -> queued").as_deref(),
        Some("missing, expected a case possible here: queue, reject")
    );
    assert_eq!(
        explained("receive data= -> queued\nnext ctx=live choice=parent -> null").as_deref(),
        Some("\"parent\", expected a case possible here: data")
    );
    assert_eq!(
        explained("next ctx=live choice=data -> null").as_deref(),
        Some("\"data\", expected none, as no case is possible here")
    );
}

#[test]
fn split_receive_runs_each_step_once_and_in_order() {
    conforms(
        1,
        r#"
        receive_pop id=p ! no_such_receive
        receive_begin id=p data=01 -> queued
        receive_pop id=p ! no_such_receive
        receive_push id=p ! no_such_receive
        receive_begin id=p data=02 -> full
        receive_push id=p ! no_such_receive
        receive_pop id=q ! no_such_receive
        receive_begin id=p data=03 ! would_block
        receive_begin id=q data=03 ! would_block
        receive data=03 ! would_block
        receive_pop id=q ! no_such_receive
        state -> {"cancelled":false,"closed":false,"dropped":0,"pending":1,"rejected":0}
        receive_pop id=p -> 01
        receive_pop id=p ! no_such_receive
        receive_push id=q ! no_such_receive
        state -> {"cancelled":false,"closed":false,"dropped":1,"pending":0,"rejected":0}
        receive data=03 ! would_block
        receive_push id=p -> queued
        receive_push id=p ! no_such_receive
        receive_begin id=p data=04 -> full
        receive_pop id=p -> 02
        receive_push id=p -> queued
        next ctx=live -> 04
        next ctx=live ! would_block
        state -> {"cancelled":false,"closed":false,"dropped":2,"pending":0,"rejected":0}
        "#,
    );
}

#[test]
fn draining_during_a_split_receive_drops_no_message() {
    conforms(
        2,
        r#"
        receive data=01 -> queued
        receive data=02 -> queued
        receive_begin id= data=03 -> full
        next ctx=live -> 01
        next ctx=live -> 02
        receive_pop id= -> null
        receive_push id= -> queued
        next ctx=live -> 03
        state -> {"cancelled":false,"closed":false,"dropped":0,"pending":0,"rejected":0}
        "#,
    );
}

/// A Receive that was decided before the cancellation still appends.
#[test]
fn cancellation_waits_for_a_split_receive_to_finish() {
    conforms(
        1,
        r#"
        receive data=01 -> queued
        receive_begin id=p data=02 -> full
        cancel -> null
        cancel -> null
        next ctx=live choice=parent ! would_block
        next ctx=expired choice=parent ! would_block
        next ctx=expired choice=caller ! deadline_exceeded
        state -> {"cancelled":true,"closed":false,"dropped":0,"pending":1,"rejected":0}
        receive_pop id=p -> 01
        next ctx=live ! would_block
        broadcast data=aa publish=error ! publish_failed
        receive_push id=p -> queued
        next ctx=live choice=parent ! context_canceled
        receive_begin id=p data=03 -> rejected
        receive_pop id=p ! no_such_receive
        next ctx=live choice=data -> 02
        next ctx=live choice=data -> null
        next ctx=live choice=parent ! context_canceled
        broadcast data= publish=ok -> /warpnet/stats/1.0.0
        state -> {"cancelled":true,"closed":true,"dropped":1,"pending":0,"rejected":1}
        "#,
    );
}

#[test]
fn empty_message_differs_from_null() {
    conforms(
        1,
        r#"
        receive data= -> queued
        next ctx=live -> ""
        receive data= -> queued
        receive data= -> dropped_oldest
        receive_begin id=p data=00 -> full
        receive_pop id=p -> ""
        receive_push id=p -> queued
        next ctx=live -> "00"
        "#,
    );
    let trace = trace(1, "receive data= -> queued\nnext ctx=live -> null");
    assert_eq!(verdict(&trace), "diverges 3 next");
}

#[test]
fn maximum_capacity_does_not_preallocate() {
    let receives: Vec<String> = (0..1000)
        .map(|n| format!("receive data={n:04} -> queued"))
        .collect();
    let nexts: Vec<String> = (0..1000)
        .map(|n| format!("next ctx=live -> \"{n:04}\""))
        .collect();
    conforms(u64::MAX, &[receives, nexts].concat().join("\n"));
}

#[test]
fn correct_reference_names_each_known_defect() {
    let run = |steps: &str| replay(Cursor::new(trace(2, steps))).expect("memory can be read");
    let closed = "cancel -> null
        next ctx=live ! context_canceled
        next ctx=live choice=data";
    let has_room = "receive data=aa -> queued
        receive data=bb -> queued
        receive_begin id=p data=cc -> full
        next ctx=live -> aa
        receive_pop id=p";
    let keeps_both = "-> null
        receive_push id=p -> queued
        next ctx=live -> bb
        next ctx=live -> cc";
    for (id, steps, correct, upstream) in [
        ("B-1", closed, "! context_canceled", "-> null"),
        ("B-3", has_room, keeps_both, "-> bb"),
    ] {
        let replayed = run(&format!("{steps} {correct}"));
        assert!(replayed.conforms(), "{id}: {replayed:?}");
        let defective = format!("{steps} {upstream}");
        conforms(2, &defective);
        assert_eq!(notation::defects(&run(&defective)), [id]);
    }
}
