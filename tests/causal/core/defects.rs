//! Shows the symptoms of upstream's defects in the text profile (spec 9).
//!
//! The model `causal/framed` has only the framed profile, and a replay only the correct strategies. So each test runs
//! node a of the reference core directly, both with the defect and without it.
//!
//! A line is `sender|clock|payload` (spec 3.1), as in `b|b:1|x`. An asserted clock has the entries of a and b.

use std::sync::Arc;

use bytes::Bytes;
use concord_base::machine::Machine as _;
use concord_causal::Node;
use concord_causal::replay::strategy::{Absent, ClockSave, Malformed, Removal, TornTail};
use concord_causal::replay::{
    Disk, Halt, Input, LogName, Output, Request, State, Strategies, TextRequest, Write,
};

use crate::writes::node;

const CORRECT: Strategies = Strategies::CORRECT;
const PEER: Node = Node(1);
const APPLY: Input = Input::Apply { limit: None };

/// The payload that creates mailbox M of user u, with tag t.
const CREATE: &str = "create|u|TQ==|TQ==;t";

fn submit(payload: &'static str) -> Input {
    let payload = payload.into();
    Input::Submit(Request::Text(TextRequest::Send { payload }))
}

fn receive(line: &str) -> Input {
    let wire = format!("{line}\r\n").into();
    Input::Receive { wire }
}

fn step(node: &mut State, input: Input) -> Vec<Output> {
    let mut outputs = Vec::new();
    node.step(input, &mut outputs);
    outputs
}

fn restart_from(node: &mut State, disk: Disk) {
    let settings = Arc::new(node.settings().clone());
    let recovered = State::recover(settings, disk, &mut Vec::new());
    *node = recovered.expect("the node wrote this disk").0;
}

/// Crashes the node after the first `count` writes that `input` causes, and restarts it.
fn crash_after_writes(node: &mut State, count: usize, input: Input) {
    let mut disk = node.disk().clone();
    let outputs = step(node, input);
    for write in outputs.iter().filter_map(Output::as_write).take(count) {
        disk.apply(write, node.settings());
    }
    restart_from(node, disk);
}

/// Crashes the node when it has appended only `prefix` of a line to `log`, and restarts it.
fn crash_within_line(node: &mut State, log: LogName, prefix: &'static str) {
    let mut disk = node.disk().clone();
    let bytes = prefix.into();
    disk.apply(&Write::Append { log, bytes }, node.settings());
    restart_from(node, disk);
}

/// Asserts that the node dies when it scans its receive log, and again after a restart.
#[track_caller]
fn assert_dies_on_every_start(mut node: State) {
    for _ in 0..2 {
        step(&mut node, APPLY);
        assert_eq!(node.halted(), Some(Halt::Died));
        let disk = node.disk().clone();
        restart_from(&mut node, disk);
    }
}

/// Asserts that the node survives the scan of its receive log, and then has this clock.
#[track_caller]
fn assert_delivers_up_to(mut node: State, clock: [u64; 2]) {
    step(&mut node, APPLY);
    assert_eq!(node.halted(), None);
    assert_eq!(node.record().clock.entries(), clock);
}

/// Returns the lines that the node would send to its peer.
fn unconfirmed(node: &State) -> Vec<Bytes> {
    let entries = node.unconfirmed();
    entries.map(|entry| entry.record.clone()).collect()
}

/// Upstream stores any line, and parses it only at delivery (D6).
#[test]
fn malformed_line_or_payload_halts_the_node_on_every_start() {
    // A correct node refuses a malformed line, and delivers a malformed payload without an effect.
    for (line, delivered) in [("", 0), ("b|b:x|y", 0), ("b|b:1|nonsense", 1)] {
        let received = |malformed| {
            let mut node = node(Strategies {
                malformed,
                ..CORRECT
            });
            step(&mut node, receive(line));
            node
        };
        assert_dies_on_every_start(received(Malformed::Fatal));
        assert_delivers_up_to(received(Malformed::Refused), [0, delivered]);
    }
}

/// Upstream keeps a torn line at the end of a log, and appends the next line to it (D7).
#[test]
fn torn_line_corrupts_the_next_message_in_either_log() {
    let recovered = |torn_tail, log, prefix| {
        let mut node = node(Strategies {
            torn_tail,
            ..CORRECT
        });
        crash_within_line(&mut node, log, prefix);
        node
    };

    // The joined line still parses, so the message counts as delivered, but its operation is lost.
    for (torn_tail, has_mailbox) in [(TornTail::Kept, false), (TornTail::Cut, true)] {
        let mut node = recovered(torn_tail, LogName::Receive, "b|b:1|create");
        step(&mut node, receive(&format!("b|b:1|{CREATE}")));
        step(&mut node, APPLY);
        assert_eq!(node.record().clock.entries(), [0, 1]);
        let user = node.record().payload.user(&"u".into());
        assert_eq!(user.is_some_and(|user| user.is_visible("M")), has_mailbox);
    }

    for (torn_tail, line) in [
        (TornTail::Kept, "a|aa|a:1;b:0|x"),
        (TornTail::Cut, "a|a:1;b:0|x"),
    ] {
        let mut node = recovered(torn_tail, LogName::Send, "a|a");
        step(&mut node, submit("x"));
        assert_eq!(unconfirmed(&node), [line]);
    }
}

/// Upstream removes a line by copying the rest of the log to its front, and then truncating the file (D9).
#[test]
fn crash_before_truncation_leaves_a_fragment_and_a_duplicate_in_either_log() {
    // The first write is that of the state record. The second is the copy, or else the atomic removal.
    let writes = 2;

    let crashed_in_delivery = |removal| {
        let mut node = node(Strategies { removal, ..CORRECT });
        step(&mut node, receive(&format!("b|b:1|{CREATE}")));
        step(&mut node, receive("b|b:2|x"));
        crash_after_writes(&mut node, writes, APPLY);
        node
    };
    assert_dies_on_every_start(crashed_in_delivery(Removal::InPlace));
    assert_delivers_up_to(crashed_in_delivery(Removal::Atomic), [0, 2]);

    let unconfirmed_after_crash_in_ack = |removal| {
        let mut node = node(Strategies { removal, ..CORRECT });
        step(&mut node, submit("a longer payload"));
        step(&mut node, submit("x"));
        crash_after_writes(&mut node, writes, Input::Ack { peer: PEER, seq: 1 });
        unconfirmed(&node)
    };
    let second = "a|a:2;b:0|x";
    assert_eq!(
        unconfirmed_after_crash_in_ack(Removal::InPlace),
        [second, "longer payload", second]
    );
    assert_eq!(unconfirmed_after_crash_in_ack(Removal::Atomic), [second]);
}

/// Upstream overwrites its clock file in place, so a crash can leave a prefix of the file (D10).
#[test]
fn torn_clock_file_sets_the_clock_back_or_halts_the_node() {
    let crashed_in_submit = |clock_save, delivered: u64, writes| {
        let mut node = node(Strategies {
            clock_save,
            ..CORRECT
        });
        for seq in 1..=delivered {
            step(&mut node, receive(&format!("b|b:{seq}|x")));
        }
        step(&mut node, APPLY);
        crash_after_writes(&mut node, writes, submit("x"));
        node
    };
    // After the write to the send log, the file `a:1;b:15` is first `a:1`, and then `a:1;b:1`.
    let without_last_entry = 2;
    let without_last_digit = 3;
    for (writes, entry) in [(without_last_entry, 0), (without_last_digit, 1)] {
        assert_delivers_up_to(
            crashed_in_submit(ClockSave::InPlace, 15, writes),
            [1, entry],
        );
        assert_delivers_up_to(crashed_in_submit(ClockSave::Atomic, 15, writes), [1, 15]);
    }
    // An entry of one digit leaves `a:1;b:`, which does not parse.
    let halt = |clock_save| crashed_in_submit(clock_save, 5, without_last_digit).halted();
    assert_eq!(halt(ClockSave::InPlace), Some(Halt::Died));
    assert_eq!(halt(ClockSave::Atomic), None);
}

/// Upstream treats the removal of a mailbox or mail that is already gone as a fatal error (D29).
#[test]
fn removing_an_absent_element_halts_the_node_on_every_start() {
    for payload in ["delete|u|TQ==|TQ==;t", "expunge|u|TQ==|eA==;t"] {
        let received = |absent| {
            let mut node = node(Strategies { absent, ..CORRECT });
            step(&mut node, receive(&format!("b|b:1|{payload}")));
            node
        };
        assert_dies_on_every_start(received(Absent::Fatal));
        assert_delivers_up_to(received(Absent::Ignored), [0, 1]);
    }
}
