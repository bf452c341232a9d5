//! Tests of reading and writing ITF traces.

use concord_search::counterexample::explanation::Saved;
use serde_json::{Value, json};

use super::outcome;
use crate::conformance::value::canonical;

#[test]
fn itf_expressions_convert_to_json() {
    let big = |digits| json!({ "#bigint": digits });
    let state = json!({
        "#meta": { "index": 0 },
        "n": [big("-7"), big("18446744073709551616"), 3],
        "m": { "#map": [[big("1"), { "#set": [big("2")] }], [{ "#tup": ["a", big("1")] }, { "f": { "#tup": [] } }]] },
        "u": { "#unserializable": "Int" },
    });
    let trace = json!({ "vars": [], "states": [state, {}], "loop": 0 });
    let log = outcome("auto", format!("{trace:#}"));
    let expected = json!({
        "#meta": { "index": 0 },
        "n": [-7, { "#number": "18446744073709551616" }, 3],
        "m": { "#map": [[1, { "#set": [2] }], [["a", 1], { "f": [] }]] },
        "u": { "#unserializable": "Int" },
    });
    assert_eq!(log.fields(), json!([expected, {}]));
    assert_eq!(log.places(), ["state 1", "state 2"]);
    for bad in [big("1.5"), json!({ "#map": [[1]] }), json!({ "#set": 1 })] {
        let trace = json!({ "states": [{}, { "v": bad }] });
        let error = outcome("itf", trace.to_string()).records[1].take("v");
        assert!(error.unwrap_err().starts_with("the field `v` has a `#"));
    }
}

/// Returns the ITF of a counterexample with two steps, and the states that the reader finds in it.
fn written(
    kind: &str,
    cycle_start: Option<usize>,
    [start, first, second]: [Value; 3],
) -> (Value, Value) {
    let step = json!({ "action": { "Tick": 1 }, "text": "tick", "state": "" });
    let changes = [first, second].map(|change| json!({ "change": change, "marks": [] }));
    let saved = json!({
        "schema": "", "system": "s", "model": "s/m", "variant": "v", "bounds": {}, "property": "p", "kind": kind,
        "init": "", "steps": [step, step], "cycle_start": cycle_start,
        "explanation": { "lanes": [], "start": start, "steps": changes },
    });
    let saved = Saved::read(saved.to_string().as_bytes()).unwrap();
    let itf = saved.counterexample.to_itf(&saved.explanation.unwrap());
    let states = outcome("auto", &itf).fields();
    (serde_json::from_str(&itf).unwrap(), states)
}

#[test]
fn itf_counterexamples_round_trip() {
    let changes = [
        json!({ "n": u64::MAX }),
        json!({ "m": { "#set": [0.5] } }),
        json!({ "n": null }),
    ];
    let (trace, states) = written("always", None, changes);
    assert_eq!(trace["vars"], json!(["m", "n"]));
    assert_eq!(
        trace["states"][0]["n"],
        json!({ "#bigint": u64::MAX.to_string() })
    );
    assert_eq!(
        trace["states"][1]["m"],
        json!({ "#set": [{ "#unserializable": "0.5" }] })
    );
    assert_eq!(trace.get("loop"), None);
    let meta = |index| json!({ "index": index, "action": { "Tick": 1 }, "text": "tick" });
    let none = json!({ "tag": "None", "value": [] });
    let expected = json!([
        { "#meta": { "index": 0 }, "m": none, "n": u64::MAX },
        { "#meta": meta(1), "m": { "#set": [0.5] }, "n": u64::MAX },
        { "#meta": meta(2), "m": { "#set": [0.5] }, "n": none },
    ]);
    assert_eq!(states, expected);
}

#[test]
fn only_objects_with_identifier_keys_become_itf_records() {
    let start = json!({ "a": { "x_1": true }, "b": { "0": true }, "c": { "is": "Up" } });
    let (trace, states) = written("always", None, [start.clone(), json!({}), json!({})]);
    let is_map = |name| trace["states"][0][name].get("#map").is_some();
    assert_eq!(["a", "b", "c"].map(is_map), [false, true, true]);
    assert!(
        ["a", "b", "c"]
            .iter()
            .all(|name| canonical(&states[2][name]) == start[name])
    );
}

#[test]
fn lassos_have_a_loop_index() {
    for (cycle_start, index) in [(Some(0), 0), (None, 2)] {
        let (trace, states) = written("eventually", cycle_start, [1, 2, 1].map(Value::from));
        assert_eq!(
            (&trace["loop"], &trace["vars"]),
            (&json!(index), &json!(["state"]))
        );
        assert_eq!(states[index]["state"], states[2]["state"]);
    }
}
