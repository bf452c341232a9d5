//! Tests the broadcaster's scenarios (spec 5): the outcomes that each must reach.

use std::collections::BTreeSet;

use concord_broadcast_models::cases::{
    ALL, Case, Choice, Outcomes, Returned, TWO_WAIT, W1, W2, W3, W4, W5, W6, W7, W8A, W8B, W8C,
    W8D, W9, outcomes,
};

/// The select cases in the shell's order of preference.
const SHELL: [Choice; 5] = [
    Choice::Reject,
    Choice::Queue,
    Choice::Data,
    Choice::Caller,
    Choice::Parent,
];

fn texts(outcomes: &Outcomes) -> BTreeSet<String> {
    assert_eq!(outcomes.stuck, BTreeSet::new());
    outcomes.ended.iter().map(ToString::to_string).collect()
}

#[track_caller]
fn assert_ends_in(case: Case, expected: &[&str]) {
    let found = texts(&outcomes(&case, &[]));
    let expected: BTreeSet<_> = expected.iter().map(|text| (*text).to_owned()).collect();
    assert_eq!(found, expected, "{}", case.name);
}

/// The loom tests compare the outcomes of the thread-safe broadcaster with this snapshot.
#[test]
fn outcomes_match_the_snapshot_that_loom_reads() {
    // A task polls the select cases in a fixed order, whereas a thread may take any.
    let task = [Choice::Data, Choice::Caller, Choice::Parent];
    let mut lines = Vec::new();
    for case in ALL.iter().chain([&TWO_WAIT]) {
        for (drive, order) in [("Thread", &[][..]), ("Task", &task)] {
            let outcomes = outcomes(case, order);
            let texts = texts(&outcomes);
            assert_eq!(texts.len(), outcomes.ended.len(), "two outcomes read alike");
            lines.push(format!("{} {drive}", case.name));
            lines.extend(texts.iter().map(|text| format!("  {text}")));
        }
    }
    insta::with_settings!({ snapshot_path => "snapshots", prepend_module_to_snapshot => false, omit_expression => true }, {
        insta::assert_snapshot!("broadcast_outcomes", lines.join("\n"));
    });
}

#[test]
fn full_queue_delivers_or_drops_the_old_message() {
    let expected = [
        "a: queued | b: 1 | dropped 0, rejected 0, pending [2]",
        "a: queued, oldest dropped | b: 2 (1 missed) | dropped 1, rejected 0, pending []",
    ];
    assert_ends_in(W1, &expected);
}

#[test]
fn message_of_the_later_receive_is_never_lost() {
    for outcome in outcomes(&W2, &[]).ended {
        let calls = outcome.calls.iter().flatten();
        let taken = calls.filter_map(|returned| match returned {
            Returned::Taken(Ok(taken)) => Some(taken.message),
            _ => None,
        });
        let kept: BTreeSet<u8> = taken.chain(outcome.pending.iter().copied()).collect();
        // Of three messages, only the first is dropped, or the first two in either order.
        assert!(kept.contains(&2) || kept.contains(&3), "{outcome}");
        assert_eq!(outcome.dropped as usize + kept.len(), 3, "{outcome}");
    }
}

#[test]
fn queue_drained_under_the_lock_takes_the_new_message() {
    let drained = "a: queued | b: 1, 2 | dropped 0, rejected 0, pending [3]";
    let dropped =
        "a: queued, oldest dropped | b: 2 (1 missed), 3 | dropped 1, rejected 0, pending []";
    assert_ends_in(W3, &[drained, dropped]);
}

#[test]
fn message_is_dropped_only_from_a_full_queue() {
    let kept = "a: queued | b: 1 | dropped 0, rejected 0, pending [2, 3]";
    let needed = "a: queued, oldest dropped | b: 2 (1 missed) | dropped 1, rejected 0, pending [3]";
    assert_ends_in(W4, &[kept, needed]);
}

#[test]
fn cancelled_receive_is_queued_or_rejected() {
    let full = [
        "a: queued | b: done | c: 1 | dropped 0, rejected 0, pending [2]",
        "a: queued, oldest dropped | b: done | c: 2 (1 missed) | dropped 1, rejected 0, pending []",
        "a: queued, oldest dropped | b: done | c: 2 (1 missed) | closed, dropped 1, rejected 0, pending []",
        "a: rejected | b: done | c: 1 | dropped 0, rejected 1, pending []",
        "a: rejected | b: done | c: 1 | closed, dropped 0, rejected 1, pending []",
    ];
    assert_ends_in(W5, &full);
    let empty = [
        "a: queued | b: done | c: 1 | dropped 0, rejected 0, pending []",
        "a: queued | b: done | c: 1 | closed, dropped 0, rejected 0, pending []",
        "a: rejected | b: done | c: ended | closed, dropped 0, rejected 1, pending []",
    ];
    assert_ends_in(W6, &empty);
}

#[test]
fn both_concurrent_next_calls_see_the_close() {
    let closed = "a: ended | b: ended | closed, dropped 0, rejected 0, pending []";
    assert_ends_in(W7, &[closed]);
}

#[test]
fn no_wake_up_is_lost() {
    let nothing = "dropped 0, rejected 0, pending []";
    for (case, expected) in [
        (W8A, format!("a: 1 | b: queued | {nothing}")),
        (W8B, format!("a: ended | b: done | closed, {nothing}")),
        (W8C, format!("a: caller cancelled | b: done | {nothing}")),
        (
            W8D,
            format!("a: ended | b: done, ended | closed, {nothing}"),
        ),
    ] {
        assert_ends_in(case, &[&expected]);
    }
}

#[test]
fn blocked_publication_blocks_no_other_call() {
    let found = texts(&outcomes(&W9, &[]));
    let rejected = "a: done | b: rejected | c: done, 1 | closed, dropped 0, rejected 1, pending []";
    assert!(found.contains(rejected), "{found:?}");
}

#[test]
fn fixed_choice_order_yields_a_subset_of_outcomes() {
    for case in ALL {
        let any = outcomes(&case, &[]);
        let one = outcomes(&case, &SHELL);
        assert!(one.ended.is_subset(&any.ended), "{}", case.name);
        assert!(!one.ended.is_empty(), "{}", case.name);
    }
    // Cancelled with a message pending, the shell delivers it before it closes the queue.
    let ended = |order| outcomes(&W6, order).ended.len();
    assert_eq!((ended(&[]), ended(&SHELL)), (3, 2));
}
