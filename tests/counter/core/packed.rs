//! Pins the bytes that binary formats store for replicas and messages.
//!
//! Users keep such bytes, so every later release must load the files in `packed/`. A new form gets new files beside them.
//! The expected values are given in the text form, so that they do not depend on how replies are cut or digests computed.

use std::fmt::Debug;

use concord_counter::{CounterDelta, CounterSummary, Generation, SavedCounters};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

// The bytes of a generation differ, so that their order is pinned too.
const OLD_A: &str = "a/000102030405060708090a0b0c0d0e0f";
const NEW_A: &str = "a/f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff";
const B: &str = "b%2Fü/101112131415161718191a1b1c1d1e1f";

/// The clock of a writer that has counted nothing.
const START: u64 = 1_000_000_000;

/// Asserts that `bytes` load as the value with the text form `text`, and that this value is written as `bytes`.
#[track_caller]
fn assert_stable<T>(bytes: &[u8], text: Value) -> T
where
    T: Serialize + DeserializeOwned + PartialEq + Debug,
{
    let expected: T = serde_json::from_value(text).unwrap();
    let loaded: T = bincode::deserialize(bytes).unwrap();
    assert_eq!(loaded, expected);
    assert_eq!(bincode::serialize(&expected).unwrap(), bytes);
    loaded
}

fn entry(key: &str, direction: &str, total: u64, priority: u64) -> Value {
    json!({"key": key, "direction": direction, "total": total, "priority": priority})
}

/// Returns the entries of three writers. The last has totals that lie as far apart as any can.
fn groups() -> [Value; 3] {
    [
        json!({"writer": OLD_A, "entries": [
            entry("", "decr", 4, START + 4),
            entry("likes", "incr", 300, START + 305),
            entry("likes", "decr", 1, START + 5),
        ]}),
        json!({"writer": NEW_A, "entries": [entry("likes", "incr", 7, START + 7)]}),
        json!({"writer": B, "entries": [
            entry("grün/ä", "incr", 1, START + 1),
            entry("grün/ö", "decr", 1 << 60, START + 1 + (1 << 60)),
            entry("likes/today", "incr", u64::MAX, u64::MAX),
        ]}),
    ]
}

#[test]
fn saved_replica_keeps_its_bytes() {
    let [old_a, new_a, b] = groups();
    let unsent = json!({"writer": OLD_A, "entries": [entry("grün/ä", "incr", 2, START + 307)]});
    let text = json!({"writer": NEW_A, "unchanged": [old_a, b], "changed": [unsent, new_a]});
    let saved: SavedCounters = assert_stable(include_bytes!("packed/saved.bincode"), text);

    let mut counters = saved.restart(Generation([9; 16])).unwrap();
    let keys = ["", "grün/ä", "grün/ö", "likes", "likes/today"];
    assert_eq!(
        keys.map(|it| counters.difference(it)),
        [-4, 3, -(1 << 60), 306, u64::MAX.into()]
    );
    assert_eq!(counters.take_changes().len(), 2);
}

#[test]
fn delta_keeps_its_bytes() {
    assert_stable::<CounterDelta>(include_bytes!("packed/delta.bincode"), json!(groups()));
}

#[test]
fn summary_with_gaps_keeps_its_bytes() {
    // A key takes at most 255 bytes from the previous one, and only whole characters. Here, that limit is inside one.
    let long = "ü".repeat(130);
    let text = json!([
        {"writer": OLD_A, "prefix": START + 305, "digest": null},
        {"writer": NEW_A, "prefix": null, "digest": u64::MAX},
        {"writer": B, "prefix": START, "digest": 0x0123_4567_89ab_cdef_u64, "ranges": [
            [["grün/ä", "incr"], 0],
            [["grün/ö", "incr"], START + 1],
            [["grün/ö", "decr"], u64::MAX - 1],
            [[format!("{long}a"), "incr"], 0],
            [[format!("{long}b"), "incr"], START + 64],
        ]},
    ]);
    assert_stable::<CounterSummary>(include_bytes!("packed/summary.bincode"), text);
}

#[test]
fn part_with_a_key_range_keeps_its_bytes() {
    let cover = |since: u64, until: u64| json!({"since": since, "until": until});
    let [_, mut new_a, mut b] = groups();
    new_a["covers"] = json!({"first": cover(0, START + 7), "rest": []});
    b["covers"] = json!({"first": cover(0, 0), "rest": [
        [["grün/ä", "incr"], cover(0, u64::MAX - 1)],
        [["grün/ö", "decr"], cover(START + 1, u64::MAX - 1)],
        [["m", "incr"], cover(0, 0)],
    ]});
    assert_stable::<CounterDelta>(include_bytes!("packed/part.bincode"), json!([new_a, b]));
}
