//! Tests the trace operations on nodes (spec 11.3).
//!
//! `tests/common/notation.rs` explains the notation of steps. A line of the text profile is `sender|clock|payload` (spec
//! 3.1).

use concord_causal::framed::{Append, Create, Msg, frame};
use concord_causal::replay::Holdings;
use serde_json::{Value, json};

use super::{conforms, conforms_to, connection, hex, run, trace, verdict};

#[test]
fn unknown_node_and_node_down_errors_take_precedence() {
    for call in [
        "delete user=u mailbox=M",
        "flush peer=z",
        "ack peer=b seq=9",
        "receive wire=0a",
        "apply_ready",
        "clock",
        "holdings",
        "join holdings=0a",
    ] {
        let steps = format!(
            "z {call} ! unknown_node
             a crash point=idle -> null
             a {call} ! node_down"
        );
        conforms("text", &steps);
    }
}

#[test]
fn node_stops_and_recovers() {
    let nothing = r#"{"clock":{"a":0,"b":0,"c":0},"discarded":0,"log":0,"send_log":0}"#;
    let equal = r#"{"clocks":true,"orset":true,"receive_logs_empty":true,"send_logs_empty":true}"#;
    for profile in ["text", "framed"] {
        conforms(
            profile,
            &format!(
                r#"
                a recover ! node_up
                converged -> {equal}
                b shutdown -> {{"log":0,"send_log":0}}
                b shutdown ! node_down
                b flush peer=z ! node_down
                b crash point=idle ! node_down
                converged ! node_down
                b recover -> {nothing}
                b recover ! node_up
                b crash point=idle during=7 bytes=-1 nth=0 -> null
                b recover -> {nothing}
                converged -> {equal}
                "#
            ),
        );
    }
}

#[test]
fn lost_directory_is_restored_from_its_backup() {
    let create = hex(CREATE);
    conforms(
        "text",
        &format!(
            r#"
            a lose_data ! node_up
            a create user=u mailbox=M tag=t -> {{"seq":1,"clock":{{"a":1,"b":0,"c":0}},"wire":"{create}"}}
            a backup -> null
            a ack peer=b seq=1 -> {{"send_log":1}}
            a ack peer=c seq=1 -> {{"send_log":0}}
            a crash point=idle -> null
            a backup ! node_down
            a lose_data -> null
            a recover -> {{"clock":{{"a":1,"b":0,"c":0}},"discarded":0,"log":0,"send_log":1}}
            a join holdings=0a ! unreadable_holdings
            a take_over common=0 peers={{"b":"0a"}} ! unreadable_holdings
            a take_over common=1 peers={{"b":""}} -> {{"clock":{{"a":1,"b":0,"c":0}},"log":0,"send_log":1}}
            a values user=u -> ["M"]
            a join holdings="" -> {{"clock":{{"a":1,"b":0,"c":0}},"log":0,"send_log":1}}
            b shutdown -> {{"log":0,"send_log":0}}
            b lose_data -> null
            b recover -> {{"clock":{{"a":0,"b":0,"c":0}},"discarded":0,"log":0,"send_log":0}}
            "#
        ),
    );
}

#[test]
fn take_over_delivers_the_waiting_messages_of_peers_and_join_keeps_them() {
    /// Returns the snapshot of a peer that has received these lines and delivered nothing.
    fn holding(lines: &[&'static str]) -> String {
        let holdings = Holdings {
            log: lines.iter().map(|line| (*line).into()).collect(),
            ..Holdings::default()
        };
        hex(holdings.to_bytes())
    }

    // The second message of c waits for the first one, which nobody has.
    let waits = "c|c:2|x";
    let of_b = holding(&[APPEND, waits]);
    let of_c = holding(&[waits, CREATE]);
    let ahead = Holdings {
        clock: [("a".to_owned(), 1)].into(),
        ..Holdings::default()
    };
    let ahead = hex(ahead.to_bytes());
    conforms(
        "text",
        &format!(
            r#"
            a join holdings="{ahead}" ! missing_message
            a take_over common=0 peers={{"b":"{of_b}"}} ! missing_message
            a join holdings="{of_c}" -> {{"clock":{{"a":0,"b":0,"c":0}},"log":1,"send_log":0}}
            a log -> {{"count":1,"entries":[["c",2]]}}
            a take_over common=0 peers={{"b":"{of_b}","c":"{of_c}"}} -> {{"clock":{{"a":2,"b":0,"c":0}},"log":1,"send_log":0}}
            a log -> {{"count":1,"entries":[["c",2]]}}
            a join holdings="" -> {{"clock":{{"a":2,"b":0,"c":0}},"log":1,"send_log":0}}
            a values user=u mailbox=M -> ["m"]
            "#
        ),
    );
}

#[test]
fn invalid_transfer_reports_its_first_error_and_stores_nothing() {
    let nothing = r#"b log -> {"count":0,"entries":[]}"#;
    for (line, code) in [
        ("x|x:y|y", "invalid_vclock_number"),
        ("x|x:-1;y:1|y", "unknown_sender"),
        ("b|b:-1;y:1|y", "from_self"),
        ("a|a:0;c:-1;y:0|y", "negative_clock_value"),
        ("a|c:1;y:0|y", "unknown_clock_node"),
        ("a|c:1|y", "missing_own_entry"),
        ("a|a:0;c:1|y", "missing_own_entry"),
    ] {
        let wire = connection(line);
        conforms(
            "text",
            &format!("b receive wire=\"{wire}\" ! {code}\n{nothing}"),
        );
    }
    let valid = frame(&create(&[("a", 1)], "t").encode());
    let no_own_entry = frame(&create(&[], "t").encode());
    let stranger = frame(&create(&[("y", 1)], "t").encode());
    let cases: [(&[&[u8]], &str); 4] = [
        // The whole bulk is decoded before its messages are checked, one after the other.
        (&[&stranger, b"1;\x08", b"x"], "invalid_frame_length"),
        (&[&stranger, b"1;\x08"], "invalid_protobuf"),
        (&[&valid, &stranger], "unknown_clock_node"),
        (&[&valid, &no_own_entry, &stranger], "missing_own_entry"),
    ];
    for (frames, code) in cases {
        let wire = hex(frames.concat());
        conforms(
            "framed",
            &format!("b receive wire=\"{wire}\" ! {code}\n{nothing}"),
        );
    }
}

#[test]
fn flush_and_ack_require_another_member_as_peer() {
    for profile in ["text", "framed"] {
        conforms(
            profile,
            r#"
            a flush peer=b -> {"upto":0,"wire":[]}
            a flush peer=a ! unknown_peer
            a flush peer=z ! unknown_peer
            a ack peer=a seq=0 ! unknown_peer
            a ack peer=z seq=9 ! unknown_peer
            a ack peer=b seq=0 -> {"send_log":0}
            a ack peer=b seq=1 ! ack_beyond_log
            a send_log -> {"count":0,"entries":[],"acked":{"b":0,"c":0}}
            b send_log -> {"count":0,"entries":[],"acked":{"a":0,"c":0}}
            "#,
        );
    }
}

#[test]
fn initial_clocks_set_cursors_and_the_overflow_point() {
    for (profile, largest) in [("text", i64::MAX as u64), ("framed", u64::from(u32::MAX))] {
        let before = largest - 1;
        let config = json!({
            "profile": profile,
            "nodes": ["b", "a"],
            "clocks": {"a": {"a": before, "b": 3}, "b": {"a": largest}},
        });
        let first = match profile {
            "text" => hex(format!("a|a:{largest};b:3|create|u|TQ==|TQ==;t")),
            _ => hex(frame(&create(&[("a", u32::MAX), ("b", 3)], "t").encode())),
        };
        conforms_to(
            &config,
            &format!(
                r#"
                a clock -> {{"a":{before},"b":3}}
                b clock -> {{"a":{largest},"b":0}}
                a send_log -> {{"count":0,"entries":[],"acked":{{"b":{before}}}}}
                b send_log -> {{"count":0,"entries":[],"acked":{{"a":0}}}}
                a flush peer=b -> {{"upto":{before},"wire":[]}}
                a ack peer=b seq=0 -> {{"send_log":0}}
                a create user=u mailbox=M tag=t -> {{"seq":{largest},"clock":{{"a":{largest},"b":3}},"wire":"{first}"}}
                a create user=u mailbox=M tag=t ! mailbox_exists
                a create user=u mailbox=N tag=t ! clock_overflow
                a send_log -> {{"count":1,"entries":[{largest}],"acked":{{"b":{before}}}}}
                a ack peer=b seq={largest} -> {{"send_log":0}}
                "#
            ),
        );
    }
}

const CREATE: &str = "a|a:1;b:0;c:0|create|u|TQ==|TQ==;t";
const APPEND: &str = "a|a:2;b:0;c:0|append|u|TQ==|bQ==;s;aGk=";

/// Returns the steps that submit a's first two messages in the text profile.
fn text_messages() -> String {
    let (create, append) = (hex(CREATE), hex(APPEND));
    format!(
        r#"
        a create user=u mailbox=M tag=t -> {{"seq":1,"clock":{{"a":1,"b":0,"c":0}},"wire":"{create}"}}
        a append user=u mailbox=M value=m tag=s contents="6869" -> {{"seq":2,"clock":{{"a":2,"b":0,"c":0}},"wire":"{append}"}}
        "#
    )
}

#[test]
fn text_messages_are_delivered_acked_and_truncated() {
    let (create, append) = (connection(CREATE), connection(APPEND));
    let ping = hex("> ping <\r\n");
    conforms(
        "text",
        &format!(
            r#"
            {}
            a flush peer=b -> {{"upto":2,"wire":["{create}","{append}"]}}
            b receive wire="{append}" -> {{"log":1,"stored":1}}
            b receive wire="{append}" -> {{"log":2,"stored":1}}
            b receive wire="{ping}" -> {{"log":2,"stored":0}}
            b receive wire= -> {{"log":2,"stored":0}}
            b receive wire="{create}" -> {{"log":3,"stored":1}}
            b receive wire="{create}" -> {{"log":4,"stored":1}}
            a receive wire="{create}" ! from_self
            b log -> {{"count":4,"entries":[["a",2],["a",2],["a",1],["a",1]]}}
            b apply_ready limit=1 -> {{"applied":[["a",1,"ok"]],"purged":0,"log":3,"clock":{{"a":1,"b":0,"c":0}}}}
            b apply_ready -> {{"applied":[["a",2,"ok"]],"purged":2,"log":0,"clock":{{"a":2,"b":0,"c":0}}}}
            converged -> {{"clocks":false,"orset":false,"receive_logs_empty":true,"send_logs_empty":false}}
            a ack peer=b seq=1 -> {{"send_log":2}}
            a flush peer=b -> {{"upto":2,"wire":["{append}"]}}
            a ack peer=c seq=2 -> {{"send_log":1}}
            a flush peer=c -> {{"upto":2,"wire":[]}}
            a ack peer=c seq=1 -> {{"send_log":1}}
            a send_log -> {{"count":1,"entries":[2],"acked":{{"b":1,"c":2}}}}
            c receive wire="{create}" -> {{"log":1,"stored":1}}
            c receive wire="{append}" -> {{"log":2,"stored":1}}
            c shutdown -> {{"log":2,"send_log":0}}
            c recover -> {{"clock":{{"a":0,"b":0,"c":0}},"discarded":0,"log":2,"send_log":0}}
            c apply_ready -> {{"applied":[["a",1,"ok"],["a",2,"ok"]],"purged":0,"log":0,"clock":{{"a":2,"b":0,"c":0}}}}
            a ack peer=b seq=2 -> {{"send_log":0}}
            converged -> {{"clocks":true,"orset":true,"receive_logs_empty":true,"send_logs_empty":true}}
            "#,
            text_messages()
        ),
    );
}

#[test]
fn text_profile_set_operations_conform() {
    let wire = |line: &str| hex(line);
    let send = wire("a|a:3;b:0;c:0|append|u|Tg==|bQ==;s;");
    let opaque = wire("a|a:4;b:0;c:0|append");
    conforms(
        "text",
        &format!(
            r#"
            a orset user=u -> {{"structure":[],"mails":{{}}}}
            a values user=u -> []
            a values user=u mailbox=M ! mailbox_not_found
            {}
            a send payload="{}" -> {{"seq":3,"clock":{{"a":3,"b":0,"c":0}},"wire":"{send}"}}
            a send payload="{}" -> {{"seq":4,"clock":{{"a":4,"b":0,"c":0}},"wire":"{opaque}"}}
            a send payload=0a ! unrepresentable_field
            a send payload=ff ! unrepresentable_field
            a orset user=u -> {{"structure":[{{"value":"M","tag":"t","dots":[["a",1]]}}],"mails":{{"M":[{{"value":"m","tag":"s","dots":[["a",2]],"contents":"6869"}}],"N":[{{"value":"m","tag":"s","dots":[["a",3]],"contents":""}}]}}}}
            a orset user=v -> {{"structure":[],"mails":{{}}}}
            a values user=u -> ["M"]
            a values user=u mailbox=null -> ["M"]
            a values user=u mailbox=M -> ["m"]
            a values user=u mailbox=N ! mailbox_not_found
            a values user=v -> []
            "#,
            text_messages(),
            hex("append|u|Tg==|bQ==;s;"),
            hex("append"),
        ),
    );
}

/// Returns a message of node a with this clock, which creates mailbox M of user u with `tag`.
pub(super) fn create(clock: &[(&str, u32)], tag: &str) -> Msg {
    Msg {
        replica: "a".into(),
        vclock: clock
            .iter()
            .map(|(name, value)| ((*name).into(), *value))
            .collect(),
        operation: "create".into(),
        create: Some(Create {
            user: "u".into(),
            mailbox: "M".into(),
            add_tag: tag.into(),
        }),
        ..Msg::default()
    }
}

/// Returns the frames of a's first two messages in the framed profile.
fn frames() -> [Vec<u8>; 2] {
    let append = Msg {
        operation: "append".into(),
        create: None,
        append: Some(Append {
            user: "u".into(),
            mailbox: "M".into(),
            add_tag: "s".into(),
            add_content: "hi".into(),
        }),
        ..create(&[("a", 2), ("b", 0), ("c", 0)], "")
    };
    let create = create(&[("a", 1), ("b", 0), ("c", 0)], "t");
    [create, append].map(|msg| frame(&msg.encode()).to_vec())
}

/// Returns the steps that submit a's first two messages in the framed profile.
pub(super) fn framed_messages() -> String {
    let [create, append] = frames().map(hex);
    format!(
        r#"
        a create user=u mailbox=M tag=t -> {{"seq":1,"clock":{{"a":1,"b":0,"c":0}},"wire":"{create}"}}
        a append user=u mailbox=M tag=s content="6869" -> {{"seq":2,"clock":{{"a":2,"b":0,"c":0}},"wire":"{append}"}}
        "#
    )
}

#[test]
fn framed_bulks_are_delivered_with_their_contents() {
    let [create, append] = frames();
    let bulk = hex([create.clone(), append].concat());
    let create = hex(create);
    conforms(
        "framed",
        &format!(
            r#"
            a orset user=u -> {{"structure":[]}}
            {}
            a flush peer=b -> {{"upto":2,"wire":["{bulk}"]}}
            b receive wire="{bulk}" -> {{"log":2,"stored":2}}
            b receive wire= -> {{"log":2,"stored":0}}
            b receive wire="{create}" -> {{"log":3,"stored":1}}
            b receive wire="{create}30" ! truncated_frame
            b apply_ready -> {{"applied":[["a",1,"ok"],["a",2,"ok"]],"purged":1,"log":0,"clock":{{"a":2,"b":0,"c":0}}}}
            b orset user=u -> {{"structure":[{{"value":"M","tag":"s","dots":[["a",2]],"content":"6869"}},{{"value":"M","tag":"t","dots":[["a",1]],"content":null}}]}}
            b values user=u -> ["M"]
            b values user=u mailbox=M -> ["s"]
            b values user=u mailbox=N ! mailbox_not_found
            b values user=v -> []
            a ack peer=b seq=2 -> {{"send_log":2}}
            a flush peer=b -> {{"upto":2,"wire":[]}}
            "#,
            framed_messages()
        ),
    );
}

#[test]
fn a_framed_send_carries_any_sub_messages() {
    let sent = Msg {
        operation: "fly".into(),
        ..create(&[("a", 1), ("b", 0), ("c", 0)], "t")
    };
    let wire = hex(frame(&sent.encode()));
    let steps = format!(
        r#"
        {{"op":"send","args":{{"node":"a","operation":"fly","create":{{"user":"u","mailbox":"M","add_tag":"t"}},"store":null}},"returns":{{"seq":1,"clock":{{"a":1,"b":0,"c":0}},"wire":"{wire}"}}}}
        a values user=u -> []
        b receive wire="{wire}" -> {{"log":1,"stored":1}}
        b apply_ready -> {{"applied":[["a",1,"opaque"]],"purged":0,"log":0,"clock":{{"a":1,"b":0,"c":0}}}}
        "#
    );
    conforms("framed", &steps);
}

/// Returns a step that crashes `node` at `point` during `op`.
fn crash(node: &str, point: &Value, op: &str, mut args: Value) -> String {
    args["node"] = json!(node);
    let mut crash = point.clone();
    crash["node"] = json!(node);
    crash["during"] = json!({"op": op, "args": args});
    json!({"op": "crash", "args": crash, "returns": null}).to_string()
}

fn recovers(node: &str, clock_of_a: u64, discarded: usize, log: usize, send_log: usize) -> String {
    format!(
        r#"{node} recover -> {{"clock":{{"a":{clock_of_a},"b":0,"c":0}},"discarded":{discarded},"log":{log},"send_log":{send_log}}}"#
    )
}

#[test]
fn torn_submit_is_discarded_on_recovery() {
    let text = format!("{CREATE}\n").into_bytes();
    for (profile, record) in [("text", text), ("framed", frames()[0].clone())] {
        let args = json!({"user": "u", "mailbox": "M", "tag": "t"});
        let wire = hex(record.strip_suffix(b"\n").unwrap_or(&record));
        for kept in 0..record.len() + 2 {
            let torn = kept < record.len();
            let point = json!({"point": "send_torn", "bytes": kept});
            let crash = crash("a", &point, "create", args.clone());
            let recover = match torn {
                true => recovers("a", 0, kept, 0, 0),
                false => recovers("a", 1, 0, 0, 1),
            };
            let again = match torn {
                true => format!(r#"-> {{"seq":1,"clock":{{"a":1,"b":0,"c":0}},"wire":"{wire}"}}"#),
                false => "! mailbox_exists".into(),
            };
            let again = format!("a create user=u mailbox=M tag=t {again}");
            conforms(profile, &format!("{crash}\n{recover}\n{again}"));
        }
        for point in ["send_after_log", "send_after_state"] {
            let crash = crash("a", &json!({ "point": point }), "create", args.clone());
            let recover = recovers("a", 1, 0, 0, 1);
            conforms(
                profile,
                &format!("{crash}\n{recover}\na values user=u -> [\"M\"]"),
            );
        }
    }
}

#[test]
fn a_torn_receive_keeps_whole_records() {
    let [create, append] = frames();
    let bulk = [create.clone(), append].concat();
    let lines = format!("{CREATE}\n").into_bytes();
    for (profile, wire, appended, first) in [
        ("text", connection(CREATE), lines.clone(), lines.len()),
        ("framed", hex(&bulk), bulk, create.len()),
    ] {
        let records = 1 + usize::from(first < appended.len());
        let args = json!({ "wire": wire });
        for kept in 0..appended.len() + 2 {
            let (discarded, log) = match kept {
                kept if kept >= appended.len() => (0, records),
                kept if kept >= first => (kept - first, 1),
                kept => (kept, 0),
            };
            let point = json!({"point": "receive_torn", "bytes": kept});
            let crash = crash("b", &point, "receive", args.clone());
            let recover = recovers("b", 0, discarded, log, 0);
            let again = format!(
                r#"b receive wire="{wire}" -> {{"log":{},"stored":{records}}}"#,
                log + records
            );
            conforms(profile, &format!("{crash}\n{recover}\n{again}"));
        }
        let crash = crash("b", &json!({"point": "receive_after_log"}), "receive", args);
        let recover = recovers("b", 0, 0, records, 0);
        conforms(profile, &format!("{crash}\n{recover}"));
    }
}

#[test]
fn apply_recovers_from_a_crash_at_each_delivery() {
    let text: Vec<String> = [CREATE, CREATE, APPEND].map(connection).into();
    let [create, append] = frames();
    let framed = [create.clone(), create, append].map(hex).into();
    for (profile, wires) in [("text", text), ("framed", framed)] {
        let receive = |(at, wire): (usize, &String)| {
            let log = at + 1;
            format!("b receive wire=\"{wire}\" -> {{\"log\":{log},\"stored\":1}}\n")
        };
        let received: String = wires.iter().enumerate().map(receive).collect();
        // Each case is the crash point, its occurrence, the delivery limit, and a's entry and the log after recovery.
        for (point, nth, limit, clock, log) in [
            ("apply_before_state", Some(1), None, 0, 3),
            ("apply_before_state", None, None, 0, 3),
            ("apply_before_state", Some(2), None, 1, 1),
            ("apply_before_state", Some(3), None, 2, 0),
            ("apply_before_state", Some(2), Some(1), 1, 2),
            ("apply_after_state", None, None, 1, 3),
            ("apply_after_state", Some(1), Some(1), 1, 3),
            ("apply_after_state", Some(2), None, 2, 1),
            ("apply_after_state", Some(2), Some(1), 1, 2),
            ("apply_after_state", Some(u64::MAX), None, 2, 0),
        ] {
            let point = json!({"point": point, "nth": nth});
            let crash = crash("b", &point, "apply_ready", json!({ "limit": limit }));
            let recover = recovers("b", clock, 0, log, 0);
            let applied: Vec<Value> = (clock + 1..3).map(|seq| json!(["a", seq, "ok"])).collect();
            let again = format!(
                r#"b apply_ready -> {{"applied":{},"purged":{},"log":0,"clock":{{"a":2,"b":0,"c":0}}}}"#,
                json!(applied),
                log - applied.len()
            );
            conforms(profile, &format!("{received}{crash}\n{recover}\n{again}"));
        }
    }
}

#[test]
fn ack_recovers_from_a_crash_before_truncation() {
    for (profile, messages) in [("text", text_messages()), ("framed", framed_messages())] {
        let crash = |seq: u64| {
            let args = json!({"peer": "c", "seq": seq});
            crash("a", &json!({"point": "ack_before_truncate"}), "ack", args)
        };
        for (seq, left, entries) in [(1, 1, "[2]"), (2, 0, "[]"), (3, 2, "[1,2]")] {
            let acked = if seq == 3 { 0 } else { seq };
            let steps = format!(
                r#"
                {messages}
                a ack peer=b seq=2 -> {{"send_log":2}}
                {}
                {}
                a send_log -> {{"count":{left},"entries":{entries},"acked":{{"b":2,"c":{acked}}}}}
                "#,
                crash(seq),
                recovers("a", 2, 0, 0, left),
            );
            conforms(profile, &steps);
        }
    }
}

#[test]
fn crash_during_a_failing_operation_still_stops_the_node() {
    let missing = json!({"user": "u", "mailbox": "M"});
    let junk = json!({"wire": hex("0;\r\n")});
    let nobody = json!({"peer": "z", "seq": 1});
    for profile in ["text", "framed"] {
        for (point, op, args) in [
            (
                json!({"point": "send_torn", "bytes": 3}),
                "delete",
                &missing,
            ),
            (json!({"point": "send_after_state"}), "delete", &missing),
            (
                json!({"point": "receive_torn", "bytes": 3}),
                "receive",
                &junk,
            ),
            (json!({"point": "receive_after_log"}), "receive", &junk),
            (json!({"point": "ack_before_truncate"}), "ack", &nobody),
        ] {
            let crash = crash("a", &point, op, args.clone());
            let recover = recovers("a", 0, 0, 0, 0);
            conforms(profile, &format!("{crash}\na clock ! node_down\n{recover}"));
        }
    }
}

#[test]
fn node_order_in_the_header_is_irrelevant() {
    for nodes in [["c", "a", "b"], ["b", "c", "a"]] {
        let config = json!({"profile": "text", "nodes": nodes});
        conforms_to(&config, &text_messages());
    }
    let odd = json!({"profile": "text", "nodes": ["\u{e4} b", "\u{1f600}", "."]});
    let step = json!({
        "op": "clock",
        "args": {"node": "\u{1f600}"},
        "returns": {"\u{e4} b": 0, "\u{1f600}": 0, ".": 0},
    });
    conforms_to(&odd, &step.to_string());
}

#[test]
fn divergence_reports_expected_and_actual_results() {
    let steps = trace("text", "a ack peer=b seq=1 -> {\"send_log\":0}");
    assert_eq!(verdict(&steps), "diverges 2 ack");
    let document = run(&steps).to_json("causal", "x")["divergence"].to_string();
    let expected = r#"{"actual":{"fails":"ack_beyond_log"},"defects":[],"expected":{"returns":{"send_log":0}},"line":2,"op":"ack","reference":{"fails":"ack_beyond_log"},"trace":{"returns":{"send_log":0}}}"#;
    assert_eq!(document, expected);
}
