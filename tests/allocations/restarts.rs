//! Checks that the cost of a restart in a replayed trace does not depend on how much data the node holds.

use std::io::{self, Cursor};

use allocation_counter::measure;
use concord::systems::replay::{Outcome, Replayed};
use concord::systems::{causal, counter, stats};
use data_encoding::{BASE64, HEXLOWER};
use serde_json::{Value, json};

fn trace(system: &str, config: &Value, steps: impl Iterator<Item = Value>) -> String {
    let header = json!({"trace": "concord/1", "system": system, "config": config});
    let lines = [header].into_iter().chain(steps);
    lines.map(|line| format!("{line}\n")).collect()
}

/// Returns a trace in which each incarnation creates a mailbox.
fn causal(lives: u64) -> String {
    let config = json!({"profile": "text", "nodes": ["a", "b"]});
    let steps = (1..=lives).flat_map(|life| {
        let clock = json!({"a": life, "b": 0});
        let mailbox = format!("m{life}");
        let name = BASE64.encode(mailbox.as_bytes());
        let wire = format!("a|a:{life};b:0|create|u|{name}|{name};t");
        let wire = HEXLOWER.encode(wire.as_bytes());
        let args = json!({"node": "a", "user": "u", "mailbox": mailbox, "tag": "t"});
        let recovered = json!({"clock": clock, "log": 0, "send_log": life, "discarded": 0});
        [
            json!({"op": "create", "args": args, "returns": {"seq": life, "clock": clock, "wire": wire}}),
            json!({"op": "crash", "args": {"node": "a", "point": "idle"}, "returns": null}),
            json!({"op": "recover", "args": {"node": "a"}, "returns": recovered}),
        ]
    });
    trace("causal", &config, steps)
}

/// Returns a trace in which node a crashes during operations while its logs and sets grow.
fn interrupted(lives: u64) -> String {
    let config = json!({"profile": "text", "nodes": ["a", "b", "c"]});
    let wire = |line: String| HEXLOWER.encode(format!("> ping <\r\n{line}\r\n").as_bytes());
    let steps = (1..=lives).flat_map(move |life| {
        let create = |mailbox: String| {
            let args = json!({"node": "a", "user": "u", "mailbox": mailbox, "tag": "t"});
            json!({"op": "create", "args": args})
        };
        // This message waits for message 1 of b, which never arrives.
        let waits = wire(format!("b|a:0;b:{};c:0|x", life + 1));
        let waits = json!({"op": "receive", "args": {"node": "a", "wire": waits}});
        let due = json!({"node": "a", "wire": wire(format!("c|a:0;b:0;c:{life}|x"))});
        let apply = json!({"op": "apply_ready", "args": {"node": "a", "limit": null}});
        let ack = json!({"op": "ack", "args": {"node": "a", "peer": "b", "seq": life}});
        let clock = |c: u64| json!({"a": life, "b": 0, "c": c});
        let crash = |point: &str, during: Value, c: u64, log: u64, discarded: u64| {
            let mut args = json!({"node": "a", "point": point, "during": during});
            if point.ends_with("torn") {
                args["bytes"] = discarded.into();
            }
            let found =
                json!({"clock": clock(c), "log": log, "send_log": life, "discarded": discarded});
            [
                json!({"op": "crash", "args": args, "returns": null}),
                json!({"op": "recover", "args": {"node": "a"}, "returns": found}),
            ]
        };
        let run = json!({"applied": [], "purged": 1, "log": life, "clock": clock(life)});
        [
            crash(
                "send_after_log",
                create(format!("m{life}")),
                life - 1,
                life - 1,
                0,
            ),
            crash("send_torn", create("torn".into()), life - 1, life - 1, 3),
            crash("receive_torn", waits.clone(), life - 1, life - 1, 3),
            crash("receive_after_log", waits, life - 1, life, 0),
            [
                json!({"op": "receive", "args": due, "returns": {"stored": 1, "log": life + 1}}),
                json!({"op": "clock", "args": {"node": "a"}, "returns": clock(life - 1)}),
            ],
            crash("apply_before_state", apply.clone(), life - 1, life + 1, 0),
            crash("apply_after_state", apply.clone(), life, life + 1, 0),
            crash("ack_before_truncate", ack, life, life + 1, 0),
            [
                json!({"op": "apply_ready", "args": apply["args"], "returns": run}),
                json!({"op": "clock", "args": {"node": "a"}, "returns": clock(life)}),
            ],
        ]
        .concat()
    });
    trace("causal", &config, steps)
}

/// Returns a trace in which each incarnation counts a view of a new post.
fn stats(lives: u64) -> String {
    let config = json!({"nodes": ["a"], "layout": "documented"});
    let steps = (1..=lives).flat_map(|life| {
        let tweet = format!("t{life}");
        [
            json!({"op": "start", "args": {"node": "a", "crdt": true}, "returns": null}),
            json!({"op": "view", "args": {"node": "a", "tweet": tweet}, "returns": null}),
            json!({"op": "crash", "args": {"node": "a"}, "returns": null}),
        ]
    });
    trace("stats", &config, steps)
}

/// Returns a trace in which each incarnation increments a new key.
fn counter(lives: u64) -> String {
    let steps = (1..=lives).flat_map(|life| {
        let key = format!("/k/{life}");
        let block = format!("B{life}");
        [
            json!({"op": "start", "args": {"node": "a", "generation": format!("{life:032x}")}, "returns": null}),
            json!({"op": "increment", "args": {"node": "a", "key": key, "block": block}, "returns": null}),
            json!({"op": "crash", "args": {"node": "a"}, "returns": null}),
        ]
    });
    trace("counter", &json!({"nodes": ["a"]}), steps)
}

/// Generates a trace with the given number of incarnations.
type Log = fn(u64) -> String;
type Replay = fn(Cursor<String>) -> io::Result<Replayed>;

#[test]
#[ignore = "long"]
fn replay_memory_is_linear_in_restarts() {
    let bytes = |log: String, replay: Replay| {
        let measured = measure(|| {
            let replayed = replay(Cursor::new(log)).expect("memory can be read");
            assert_eq!(replayed.outcome, Outcome::Conforms);
        });
        measured.bytes_total
    };
    let rows: [(&str, Log, Replay); 4] = [
        ("causal", causal, causal::replay::replay),
        ("causal, interrupted", interrupted, causal::replay::replay),
        ("counter", counter, counter::replay::replay),
        ("stats", stats, stats::replay::replay),
    ];
    for (name, log, replay) in rows {
        let (few, many) = (bytes(log(500), replay), bytes(log(1000), replay));
        // The ratio would be 4 if a restart copied the node's data.
        assert!(many < few * 5 / 2, "{name}: {few} bytes, then {many}");
    }
}
