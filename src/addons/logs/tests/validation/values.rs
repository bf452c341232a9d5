//! Tests that values keep their meaning through EDN, JSON and ITF.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt::{self, Debug};

use concord_logs::history::{self, History, Operation};
use concord_search::counterexample::explanation::Saved;
use concord_search::limits::Limits;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use stateright::Model;

use concord_checker::Check;
use concord_logs::conformance::{Conformance, Log, LogError};
use concord_search::readable;

/// A model whose only state has this `Debug` text.
#[derive(Clone, PartialEq, Hash)]
struct Constant(String);

impl Debug for Constant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Model for Constant {
    type State = Self;
    type Action = ();

    fn init_states(&self) -> Vec<Self> {
        vec![self.clone()]
    }

    fn actions(&self, _: &Self, _: &mut Vec<()>) {}

    fn next_state(&self, _: &Self, (): ()) -> Option<Self> {
        None
    }
}

fn conforms(state: String, log: impl Into<Vec<u8>>) -> Result<bool, LogError> {
    let validated = Check::new(Constant(state)).observed_by(Log::default().text("log", log))?;
    Ok(validated.verdict == Conformance::Conforms)
}

/// Validates an ITF trace with one variable against a model in which that variable has the `Debug` text `value`.
fn itf_conforms(value: &str, expression: &str) -> Result<bool, LogError> {
    let trace = format!(r#"{{"vars":["v"],"states":[{{"v":{expression}}}]}}"#);
    conforms(format!("State {{ v: {value} }}"), trace)
}

#[track_caller]
fn assert_itf(value: &str, equal: &[&str], different: &[&str]) {
    for (expressions, expected) in [(equal, true), (different, false)] {
        for expression in expressions {
            assert_eq!(
                itf_conforms(value, expression),
                Ok(expected),
                "{value} and {expression}"
            );
        }
    }
}

/// Checks a register to which `value` is written and from which `result` is read.
fn reads_back(is_edn: bool, value: &str, result: &str) -> bool {
    let text = if is_edn {
        format!(
            "{{:process 0 :f :write :input {value} :call 0 :return 1}}\n{{:process 0 :f :read :output {result} :call 2 :return 3}}\n"
        )
    } else {
        format!(
            r#"[{{"process":0,"f":"write","input":{value},"call":0,"return":1}},{{"process":0,"f":"read","output":{result},"call":2,"return":3}}]"#
        )
    };
    is_linearizable(&History::parse("history", text.as_bytes()).unwrap())
}

fn is_linearizable(history: &History) -> bool {
    let report = history.check(history::Model::Register, &Limits::default());
    report.unwrap().verdict == Conformance::Conforms
}

/// Asserts that two values of a history are equal exactly if they are in one class.
#[track_caller]
fn assert_classes(is_edn: bool, classes: &[&[&str]]) {
    for (index, class) in classes.iter().enumerate() {
        for value in *class {
            for (other, results) in classes.iter().enumerate() {
                let result = results[0];
                assert_eq!(
                    reads_back(is_edn, value, result),
                    index == other,
                    "{value} and {result}"
                );
            }
        }
    }
}

#[test]
fn edn_numbers_are_exact_and_compared_by_value() {
    assert_classes(
        true,
        &[
            &[
                "1", "1.0", "1N", "1M", "1.00M", "1e0", "10E-1", "2/2", "+1", "0x1",
            ],
            &["0", "-0", "-0.0", "0/5", "0e99"],
            &["0.1", "1/10", "0.10M"],
            &["0.10000000000000000000001M"],
            &["-1/3", "-2/6"],
            &["0.3333333333333333"],
            &["18446744073709551616N", "1.8446744073709551616e19M"],
            &["18446744073709551617N"],
            &["\"18446744073709551616\""],
            &["100000000000000000000N", "1e20"],
            &["##Inf"],
            &["\"Inf\""],
        ],
    );
}

#[test]
fn json_numbers_are_exact_and_compared_by_value() {
    assert_classes(
        false,
        &[
            &[
                "9007199254740993",
                "9007199254740993.0",
                r##"{"#bigint":"9007199254740993"}"##,
            ],
            &["9007199254740992", "9.007199254740992e15"],
            &[
                "-18446744073709551617",
                r##"{"#bigint":"-18446744073709551617"}"##,
            ],
            &["-18446744073709551616"],
            &["1e999", "10e998"],
            &["1e-999"],
            &["0", "-0.0"],
            &["Infinity"],
        ],
    );
}

#[test]
fn sets_are_unordered_and_keys_keep_their_types() {
    assert_classes(
        true,
        &[
            &["#{#{1 2} #{3} [1 2]}", "#{(1 2) #{3N} #{2 1}}"],
            &["#{#{1 2} #{3} [2 1]}"],
            &["{#{1 2} #{:a :b}, 3 4}", "{3.0 4, #{2 1} #{:b :a}}"],
            &["{1 :a}"],
            &["{\"1\" :a}"],
            &["{1 :a, \"1\" :b}", "{\"1\" :b, 1 :a}"],
            &["{:k 1, \"k\" 2}", "{\"k\" 2, :k 1}"],
            &["{:k 2, \"k\" 1}"],
            &["#{1}"],
            &["{\"#set\" [1]}"],
            &[
                "#inst \"2020-01-01T01:00:00+01:00\"",
                "#inst \"2020-01-01T00:00:00.000-00:00\"",
            ],
            &["#uuid \"0A\"", "#uuid \"0a\""],
        ],
    );
    assert_classes(
        false,
        &[
            &[
                r##"{"#set":[1,[2]]}"##,
                r##"{"#set":[{"#tup":[2]},1,1.0]}"##,
            ],
            &[r#"{"a":1,"b":2}"#, r##"{"#map":[["b",2],["a",1]]}"##],
            &[
                r##"{"#map":[[1,2],[true,3]]}"##,
                r##"{"#map":[[true,3],[1,2]]}"##,
            ],
            &[r#"{"1":2,"true":3}"#],
        ],
    );
}

#[test]
fn histories_built_in_code_compare_values_by_meaning() {
    let write = Operation::new("a", "write", json!([1.0, { "#set": [2, 1] }]));
    let mut history = History::from_iter([write.during(0, 1).ok(())]);
    let read = history.invoke(Operation::new("a", "read", ()));
    history.complete(read, history::Outcome::Ok, json!([1, { "#set": [1.0, 2] }]));
    assert!(is_linearizable(&history));
}

#[test]
fn itf_map_is_a_whole_function() {
    assert_itf(
        "{1: true, 2: false}",
        &[r##"{"#map":[[2,false],[{"#bigint":"1"},true]]}"##],
        &[
            r##"{"#map":[]}"##,
            r##"{"#map":[[1,true]]}"##,
            r##"{"#map":[[1,true],[2,false],[3,false]]}"##,
            r##"{"#map":[[1,true],[2,false],["2",false]]}"##,
        ],
    );
    assert_itf("{}", &[r##"{"#map":[]}"##], &[r##"{"#map":[[1,[]]]}"##]);
    assert_itf("{1: None}", &[], &[r##"{"#map":[]}"##]);
    assert_itf("{\"is\": \"a\"}", &[], &[r##"{"#map":[]}"##]);
    assert_itf(
        "[7, 8]",
        &[r##"{"#map":[[1,8],[0,7]]}"##],
        &[r##"{"#map":[[0,7]]}"##],
    );
}

#[test]
fn itf_map_has_keys_of_any_type() {
    let map = |key| format!(r##"{{"#map":[[{key},0]]}}"##);
    for (key, equal, different) in [
        ("{1, 2}", r##"{"#set":[2,1]}"##, r##"{"#set":[1]}"##),
        (
            "(1, \"a, b\")",
            r##"{"#tup":[1,"a, b"]}"##,
            r##"{"#tup":["a, b",1]}"##,
        ),
        ("Id { node: 1 }", r#"{"node":1}"#, r#"{"node":2}"#),
        (
            "Up(1)",
            r#"{"tag":"Up","value":1}"#,
            r#"{"tag":"Down","value":1}"#,
        ),
        ("{1: 2}", r##"{"#map":[[1,2]]}"##, r##"{"#map":[]}"##),
        ("\" a\"", r#"" a""#, r#""a""#),
    ] {
        assert_itf(&format!("{{{key}: 0}}"), &[&map(equal)], &[&map(different)]);
    }
}

#[test]
fn itf_variants_match_enums() {
    let variant = |name, payload| format!(r#"{{"tag":"{name}","value":{payload}}}"#);
    let unit = r##"{"#tup":[]}"##;
    for (value, equal, different) in [
        ("Idle", ("Idle", unit), ("Idle", "1")),
        ("Idle", ("Idle", r#"{"tag":"UNIT"}"#), ("Busy", unit)),
        ("Voted(1)", ("Voted", "1"), ("Voted", "{}")),
        ("Voted([])", ("Voted", "[]"), ("Voted", "[1]")),
        (
            "Pair(1, 2)",
            ("Pair", r##"{"#tup":[1,2]}"##),
            ("Pair", "[2,1]"),
        ),
        (
            "Vote { term: 1, by: 2 }",
            ("Vote", r#"{"term":1,"by":2}"#),
            ("Vote", r#"{"term":2,"by":2}"#),
        ),
        (
            "Sent(Vote { term: 1 })",
            ("Sent", r#"{"term":1}"#),
            ("Vote", r#"{"term":1}"#),
        ),
        ("None", ("None", "{}"), ("Some", "false")),
        (
            "Some(Up)",
            ("Some", r#"{"tag":"Up","value":{}}"#),
            ("None", unit),
        ),
        ("Cell { tag: \"a\", value: 1 }", ("a", "1"), ("a", "2")),
    ] {
        assert_itf(
            value,
            &[&variant(equal.0, equal.1)],
            &[&variant(different.0, different.1)],
        );
    }
    let error = itf_conforms(
        "Vote { is_new: true }",
        &variant("Vote", r#"{"is_nwe":false}"#),
    );
    assert!(error.unwrap_err().why.contains("is_nwe"));
}

#[test]
fn logged_numbers_match_the_model_exactly() {
    let max = u128::MAX.to_string();
    let neighbor = (u128::MAX - 1).to_string();
    assert_itf(
        &max,
        &[&max, &format!(r##"{{"#bigint":"{max}"}}"##)],
        &[&neighbor],
    );
    assert_itf(
        "9007199254740993",
        &["9007199254740993.0"],
        &["9007199254740992.0"],
    );
    assert_itf(
        "0.1",
        &["1e-1", "0.10000000000000001"],
        &["0.1000000000000000000001"],
    );
    assert_itf(
        "1e20",
        &["100000000000000000000"],
        &["100000000000000000001"],
    );
    assert_itf("-inf", &["-Infinity"], &["-1e999"]);
}

#[test]
fn edn_maps_of_scalars_remain_partial_patterns() {
    assert_eq!(
        conforms("{1: 5, 2: 6}".to_owned(), "{:state {2 12/2}}\n"),
        Ok(true)
    );
    assert_eq!(
        conforms("{{1, 2}: 5}".to_owned(), "{:state {#{2 1} 5}}\n"),
        Ok(true)
    );
}

#[test]
fn itf_parameters_are_compared_if_the_model_has_them() {
    let trace = r#"{"params":["n"],"vars":["v"],"states":[{"n":3,"v":1}]}"#;
    for (state, expected) in [
        ("S { v: 1 }", true),
        ("S { n: 3, v: 1 }", true),
        ("S { n: 4, v: 1 }", false),
    ] {
        assert_eq!(conforms(state.to_owned(), trace), Ok(expected), "{state}");
    }
}

#[test]
fn itf_export_of_an_earlier_release_conforms() {
    let state = json!({ "v": { "#map": [["{1, 2}", { "#map": [["is", "Seat"]] }]] } });
    let meta = json!({ "format": "ITF", "source": "room@correct" });
    let trace = json!({ "#meta": meta, "states": [state], "vars": ["v"] });
    let model = "S { v: {{1, 2}: Seat { guest: None }} }".to_owned();
    assert_eq!(conforms(model, trace.to_string()), Ok(true));
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
enum Phase {
    Idle,
    Voted(Option<u8>),
    Led { term: u8, peers: BTreeSet<u8> },
}

/// Returns the `Debug` text of a random value of the type with this index, and a text that is equal for equal values.
fn sample(kind: usize, random: &mut ChaCha8Rng) -> (String, String) {
    let mut numbers =
        || Vec::from_iter((0..random.random_range(0..3)).map(|_| random.random_range(0..3_u8)));
    let [one, other] = [numbers(), numbers()];
    let phase = |number: &u8| match number {
        0 => Phase::Idle,
        1 => Phase::Voted(other.first().copied()),
        _ => Phase::Led {
            term: 1,
            peers: other.iter().copied().collect(),
        },
    };
    let names = ["is", "#set", "1", "a\"b: {", "", "é"];
    let floats = [
        0.0,
        1.0,
        -0.5,
        0.1 + 0.2,
        1e20,
        1.5e300,
        1e-7,
        f64::INFINITY,
        f64::NAN,
    ];
    let text = match kind {
        0 => format!("{:?}", Vec::from_iter(one.iter().map(phase))),
        1 => format!(
            "{:?}",
            BTreeMap::from_iter(one.iter().map(|key| (phase(key), other.len())))
        ),
        2 => format!(
            "{:?}",
            BTreeMap::from_iter(one.iter().map(|key| (key, other.first())))
        ),
        3 => format!(
            "{:?}",
            BTreeMap::from([(BTreeSet::from_iter(&one), &other)])
        ),
        4 => format!(
            "{:?}",
            BTreeMap::from([(names.choose(random).unwrap(), one)])
        ),
        5 => format!("{:?}", (floats.choose(random).unwrap(), one.first())),
        6 => format!(
            "{:?}",
            (
                u128::MAX - one.len() as u128,
                i128::MIN + other.len() as i128
            )
        ),
        _ => {
            let sorted = format!("{:?}", BTreeSet::from_iter(one.iter().map(phase)));
            return (
                format!("{:?}", HashSet::<_>::from_iter(one.iter().map(phase))),
                sorted,
            );
        }
    };
    (text.clone(), text)
}

fn exported(state: &str) -> String {
    let saved = json!({
        "schema": "", "system": "s", "model": "s/m", "variant": "v", "bounds": {}, "property": "p", "kind": "always",
        "init": "", "steps": [],
    });
    let saved = Saved::read(saved.to_string().as_bytes()).unwrap();
    saved.counterexample.itf_of(vec![readable::typed(state)])
}

#[test]
fn exported_itf_conforms_to_equal_states_only() {
    let mut equal = 0;
    for seed in 0..400 {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let is_field = random.random();
        let [(one, meaning), (other, other_meaning)] = [(); 2].map(|()| {
            let (text, meaning) = sample(seed as usize % 8, &mut random);
            (
                if is_field {
                    format!("State {{ v: {text} }}")
                } else {
                    text
                },
                meaning,
            )
        });
        let trace = exported(&one);
        let context = format!("seed {seed}: {one} and {other}: {trace}");
        assert_eq!(conforms(one, &*trace), Ok(true), "{context}");
        assert_eq!(
            conforms(other, trace) == Ok(true),
            meaning == other_meaning,
            "{context}"
        );
        equal += usize::from(meaning == other_meaning);
    }
    assert!((10..200).contains(&equal), "{equal}");
}

#[test]
fn exported_itf_has_sets_and_typed_keys() {
    let trace: Value = serde_json::from_str(&exported("State { v: {(1, 'a'): {true}} }")).unwrap();
    let entry = json!([[{ "#bigint": "1" }, "a"], { "#set": [true] }]);
    assert_eq!(trace["states"][0]["v"], json!({ "#map": [entry] }));
}
