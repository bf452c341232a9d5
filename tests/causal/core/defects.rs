//! Tests upstream's open defects in the text profile, and the details that the variants of `causal/framed` do not show
//! (spec 9).

use bytes::Bytes;
use concord_causal::Clock;
use concord_causal::replay::strategy::{ClockSave, Malformed, Removal, TornTail};
use concord_causal::replay::{
    Applied, CrashPoint, Halt, Input, LogName, Output, Profile, Settings, Strategies, Write,
};

use crate::driver::{PROFILES, Replica, create, group, opaque, settings, transfer};

const CORRECT: Strategies = Strategies::CORRECT;

fn nodes(profile: Profile, strategies: Strategies) -> Vec<Replica> {
    group(profile, &["a", "b", "c"], strategies)
}

/// Returns nodes a and b, both starting with the clock `initial`.
fn started(profile: Profile, strategies: Strategies, initial: [u64; 2]) -> [Replica; 2] {
    [0, 1].map(|me| {
        Replica::new(Settings {
            initial: Clock::from_entries(initial),
            strategies,
            ..settings(profile, &["a", "b"], me)
        })
    })
}

fn submit(node: &mut Replica, mailbox: &str) -> u64 {
    let request = create(node.settings.profile, mailbox, "t");
    node.submit(request).expect("it is not visible yet").seq
}

fn numbers(run: &Applied) -> Vec<(u16, u64)> {
    let applied = run.applied.iter();
    applied.map(|one| (one.sender.0, one.seq)).collect()
}

fn wires(node: &mut Replica, peer: u16) -> Vec<Bytes> {
    node.flush(peer).expect("it is a peer").wire
}

const APPLY: Input = Input::Apply { limit: None };

/// Covers defect D6 of the specification.
#[test]
fn undecodable_record_halts_the_node_on_every_start() {
    let strategies = Strategies {
        malformed: Malformed::Fatal,
        ..CORRECT
    };
    let rows: [(Profile, &[u8]); 4] = [
        (Profile::Text, b"\r\n"),
        (Profile::Text, b"a|a:x|y\r\n"),
        (Profile::Framed, b"1;x"),
        (Profile::Framed, b"x;"),
    ];
    for (profile, wire) in rows {
        let mut nodes = nodes(profile, strategies);
        submit(&mut nodes[0], "M");
        transfer(&mut nodes, 0, 1);
        nodes[1].receive(wire).expect("anything is stored");
        let before = nodes[1].apply_up_to(1).expect("the scan stops in time");
        assert_eq!(numbers(&before), [(0, 1)], "what stands before it");
        if wire == b"x;" {
            continue;
        }
        for _ in 0..2 {
            assert_eq!(nodes[1].apply_up_to(0), None);
            assert_eq!(nodes[1].state.halted(), Some(Halt::Died));
            nodes[1].restart();
        }
    }
}

/// Covers defect D6 of the specification.
#[test]
fn invalid_frame_bytes_halt_the_node_until_truncated() {
    let strategies = Strategies {
        malformed: Malformed::Fatal,
        torn_tail: TornTail::Kept,
        ..CORRECT
    };
    let mut node = nodes(Profile::Framed, strategies).swap_remove(1);
    node.receive(b"x;").expect("anything is stored");
    for _ in 0..2 {
        assert_eq!(node.apply_up_to(0), None);
        node.restart();
    }
}

/// Covers defect D6 of the specification.
#[test]
fn opaque_payload_halts_its_receiver() {
    for profile in PROFILES {
        let strategies = Strategies {
            malformed: Malformed::Fatal,
            ..CORRECT
        };
        let mut nodes = nodes(profile, strategies);
        nodes[0]
            .submit(opaque(profile))
            .expect("anything may be sent");
        transfer(&mut nodes, 0, 1);
        assert_eq!(nodes[1].apply_up_to(0), None);
        assert_eq!(nodes[1].clock(), [0, 0, 0]);
    }
}

/// Covers defect D7 of the specification.
#[test]
fn next_line_is_concatenated_to_a_torn_line() {
    let strategies = Strategies {
        torn_tail: TornTail::Kept,
        ..CORRECT
    };
    let mut nodes = nodes(Profile::Text, strategies);
    submit(&mut nodes[0], "M");
    let wire = wires(&mut nodes[0], 1).swap_remove(0);
    let torn = CrashPoint::ReceiveTorn { bytes: 20 };
    let recovered = nodes[1].crash(torn, Input::Receive { wire: wire.clone() });
    assert_eq!((recovered.discarded, recovered.log), (0, 0));
    nodes[1].receive(&wire).expect("it is well formed");
    assert_eq!(
        nodes[1].disk.receive_log.bytes(),
        "a|a:1;b:0;c:0|createa|a:1;b:0;c:0|create|u|TQ==|TQ==;t\n"
    );
    let run = nodes[1].apply();
    assert!(run.applied[0].opaque);
    assert!(!nodes[1].has("M"), "the message itself is lost");
}

/// Covers defect D7 of the specification.
#[test]
fn torn_submit_is_sent_concatenated_with_the_next() {
    let strategies = Strategies {
        torn_tail: TornTail::Kept,
        ..CORRECT
    };
    let mut nodes = nodes(Profile::Text, strategies);
    let torn = CrashPoint::SendTorn { bytes: 3 };
    nodes[0].crash(torn, Input::Submit(create(Profile::Text, "M", "t")));
    submit(&mut nodes[0], "M");
    let wire = wires(&mut nodes[0], 1).swap_remove(0);
    let refused = nodes[1].receive(&wire).expect_err("it is glued");
    assert_eq!(refused.code(), "invalid_vclock_element");
    nodes[0].restart();
    assert_eq!(wires(&mut nodes[0], 1), [wire], "for ever");
}

/// Covers defect D9 of the specification.
#[test]
fn crash_before_truncation_duplicates_the_log_tail() {
    for profile in PROFILES {
        let strategies = Strategies {
            removal: Removal::InPlace,
            ..CORRECT
        };
        let mut nodes = nodes(profile, strategies);
        let request = create(
            profile,
            "a long name of a mailbox, longer than the next",
            "t",
        );
        nodes[0].submit(request).expect("it is not visible yet");
        submit(&mut nodes[0], "M");
        transfer(&mut nodes, 0, 1);
        let before = nodes[1].disk.receive_log.bytes();
        let rest = {
            let mut healthy = nodes[1].clone();
            healthy.apply_up_to(1).expect("it survives");
            assert_eq!(numbers(&healthy.clone().apply()), [(0, 2)]);
            healthy.disk.receive_log.bytes()
        };
        let mut outputs = nodes[1].clone().step(APPLY);
        outputs.retain(|output| matches!(output, Output::Write(Write::Overwrite { .. })));
        let twice = [&rest, &before[rest.len()..]].concat();
        let log = LogName::Receive;
        let bytes = twice.into();
        assert_eq!(outputs[0], Output::Write(Write::Overwrite { log, bytes }));
        if profile == Profile::Text {
            nodes[1].crash_after(2, APPLY);
            assert_eq!(nodes[1].disk.receive_log.len(), 3);
            assert_eq!(nodes[1].apply_up_to(0), None, "it begins in a record");
            assert_eq!(nodes[1].state.halted(), Some(Halt::Died));
        }
    }
}

/// Covers defect D9 of the specification.
#[test]
fn in_place_truncation_also_corrupts_the_send_log() {
    let strategies = Strategies {
        removal: Removal::InPlace,
        ..CORRECT
    };
    let mut node = nodes(Profile::Text, strategies).swap_remove(0);
    let request = create(Profile::Text, "a longer name", "t");
    node.submit(request).expect("it is not visible yet");
    submit(&mut node, "M");
    node.ack(1, 1).expect("it was sent");
    let seq = 1;
    let peer = concord_causal::Node(2);
    node.crash_after(2, Input::Ack { peer, seq });
    assert_eq!(node.state.unconfirmed().count(), 3);
    assert_eq!(wires(&mut node, 1).len(), 3, "garbage in the middle");
}

/// Covers defect D10 of the specification.
#[test]
fn truncated_clock_file_regresses_or_fails_to_parse() {
    for profile in PROFILES {
        let strategies = Strategies {
            clock_save: ClockSave::InPlace,
            ..CORRECT
        };
        let clocks_after = |theirs: u64, writes: usize| {
            let [mut a, _] = started(profile, strategies, [0, theirs]);
            // The writes are the log, the clock file without its last entry, and then without its last digit.
            a.crash_after(1 + writes, Input::Submit(create(profile, "M", "t")));
            (a.clock().to_vec(), a.state.halted())
        };
        assert_eq!(clocks_after(15, 0), (vec![1, 15], None));
        assert_eq!(clocks_after(15, 1), (vec![1, 0], None));
        assert_eq!(clocks_after(15, 2), (vec![1, 1], None));
        assert_eq!(clocks_after(15, 3), (vec![1, 15], None));
        assert_eq!(clocks_after(5, 2).1, Some(Halt::Died));
    }
}

#[test]
fn upstream_variant_works_without_faults() {
    for profile in PROFILES {
        let mut nodes = nodes(profile, Strategies::UPSTREAM);
        submit(&mut nodes[0], "M");
        for (from, to) in [(0, 1), (0, 2)] {
            let wires = wires(&mut nodes[from], to as u16);
            for wire in wires {
                nodes[to].receive(&wire).expect("it is well formed");
            }
            nodes[from].ack(to as u16, 1).expect("it was sent");
        }
        for node in &mut nodes[1..] {
            assert_eq!(numbers(&node.apply()), [(0, 1)]);
            node.restart();
            assert!(node.has("M"));
            assert_eq!(node.clock(), [1, 0, 0]);
        }
        assert!(nodes[0].disk.send_log.is_empty());
    }
}
