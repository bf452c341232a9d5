//! Tests of verdicts that involve sets, unknown field paths, bounds, constructed actions and warnings.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use stateright::Model;

use super::{Conformance, Dial, Log, Turn, Validated, dial, judged, log};
use concord_checker::Check;
use concord_logs::conformance::LogError;

/// A model that stores each added number in several collection types.
struct Bag;

#[derive(Clone, Debug, Default, Hash, PartialEq)]
struct Contents {
    set: BTreeSet<u8>,
    list: Vec<u8>,
    pairs: BTreeSet<(u8, Vec<u8>)>,
    last: Option<Last>,
    by_number: BTreeMap<u8, Last>,
}

#[derive(Clone, Debug, Hash, PartialEq)]
struct Last {
    is_odd: bool,
}

#[derive(Clone, Debug, PartialEq)]
struct Add {
    numbers: BTreeSet<u8>,
}

impl Model for Bag {
    type State = Contents;
    type Action = Add;

    fn init_states(&self) -> Vec<Contents> {
        vec![Contents::default()]
    }

    fn actions(&self, contents: &Contents, actions: &mut Vec<Add>) {
        actions.extend(contents.set.is_empty().then(|| Add {
            numbers: [1, 2].into(),
        }));
    }

    fn next_state(&self, contents: &Contents, add: Add) -> Option<Contents> {
        let mut next = contents.clone();
        for number in add.numbers {
            next.set.insert(number);
            next.list.push(number);
            next.pairs.insert((number, next.list.clone()));
            let last = next.last.insert(Last {
                is_odd: number % 2 == 1,
            });
            next.by_number.insert(number, last.clone());
        }
        Some(next)
    }
}

fn bag(line: Value) -> Result<Validated, LogError> {
    Check::new(Bag).observed_by(log(json!([[line]])))
}

#[test]
fn sets_compare_as_sets_and_lists_as_lists() {
    for (after, conforms) in [
        (json!({ "set": [2, 1] }), true),
        (json!({ "set": ["2", 1, 2] }), true),
        (json!({ "set": [1, 1] }), false),
        (json!({ "set": [2] }), false),
        (json!({ "set": [3, 2, 1] }), false),
        (json!({ "list": [2, 1] }), false),
        (json!({ "list": { "#set": [2, 1] } }), true),
        (json!({ "pairs": [[2, [1, 2]], [1, [1]]] }), true),
        (json!({ "pairs": [[2, [2, 1]], [1, [1]]] }), false),
        // The first pattern fits both elements, and must give way to the second.
        (
            json!({ "pairs": [{ "1": { "has": 1 } }, { "0": 1 }] }),
            true,
        ),
        (json!({ "pairs": [{ "0": 1 }, { "1": [1] }] }), false),
    ] {
        let found =
            bag(json!({ "kind": "Add", "args": { "numbers": [2, 1] }, "after": after })).unwrap();
        assert_eq!(
            found.verdict == Conformance::Conforms,
            conforms,
            "{after}: {found}"
        );
    }
}

#[test]
fn unknown_state_path_is_an_error() {
    for (line, path) in [
        (
            json!({ "state": { "sett": [] } }),
            "state of the model has the path `sett`",
        ),
        (json!({ "state": { "sett": [1] } }), "`sett`"),
        (
            json!({ "state": { "last": { "is_od": false } } }),
            "`last.is_od`",
        ),
        (
            json!({ "state": { "by_number": { "7": { "is_od": false } } } }),
            "`by_number.7.is_od`",
        ),
        (
            json!({ "kind": "Add", "args": { "number": "none" } }),
            "action of the model has the path `number`",
        ),
    ] {
        let error = bag(line).unwrap_err();
        assert!(
            error.place == "a, line 1" && error.why.ends_with(path),
            "{error}"
        );
    }
    // Later states have `last`, and a map may lack any key.
    let absent = json!({ "last": { "is_odd": false }, "by_number": { "7": { "is_odd": false }, "8": "none" } });
    bag(json!({ "state": absent })).unwrap().assert_conforms();
}

/// The `Dial` model with a `within_boundary` that allows values up to 2.
struct Bounded;

impl Model for Bounded {
    type State = u32;
    type Action = Turn;

    fn init_states(&self) -> Vec<u32> {
        vec![0]
    }

    fn actions(&self, at: &u32, turns: &mut Vec<Turn>) {
        Dial(9).actions(at, turns);
    }

    fn next_state(&self, at: &u32, turn: Turn) -> Option<u32> {
        Dial(9).next_state(at, turn)
    }

    fn within_boundary(&self, at: &u32) -> bool {
        *at <= 2
    }
}

#[test]
fn exhausted_boundary_is_inconclusive_only_if_it_blocks_a_line() {
    let verdict = |lines, most| {
        let found = Check::new(Bounded)
            .observed_by(log(json!([lines])).hidden(["Tick"], most))
            .unwrap();
        (found.verdict, found.bound)
    };
    let exhausted = (
        Conformance::Inconclusive,
        Some("within_boundary".to_owned()),
    );
    let tick = json!({ "kind": "Tick" });
    assert_eq!(verdict(json!([tick, tick, tick]), 0), exhausted);
    assert_eq!(verdict(json!([{ "state": 4 }]), 4), exhausted);
    assert_eq!(
        verdict(json!([tick, tick, { "kind": "Tick", "after": 0 }]), 0),
        (Conformance::Refused, None)
    );
    assert_eq!(
        verdict(json!([{ "state": 2 }, { "state": 1 }]), 4),
        (Conformance::Refused, None)
    );
}

#[test]
fn exhausted_parameter_is_inconclusive_only_if_it_blocks_a_line() {
    let verdict = |last| {
        let check = Check::new(Dial(1)).parameter("top", |dial| &mut dial.0);
        let found = check
            .observed_by(log(
                json!([[{ "kind": "Tick" }, { "kind": "Tick", "after": last }]]),
            ))
            .unwrap();
        (found.verdict, found.bound)
    };
    assert_eq!(
        verdict(2),
        (Conformance::Inconclusive, Some("top".to_owned()))
    );
    assert_eq!(verdict(3), (Conformance::Refused, None));
}

/// A model of `count` tanks of equal capacity. Each action pours an amount into one tank.
struct Tanks {
    count: u32,
    capacity: u32,
}

#[derive(Clone, Debug, PartialEq)]
enum Pour {
    Into(String, u32),
    Flood,
}

impl Model for Tanks {
    type State = Vec<u32>;
    type Action = Pour;

    fn init_states(&self) -> Vec<Vec<u32>> {
        vec![vec![0; self.count as usize]]
    }

    fn actions(&self, _: &Vec<u32>, actions: &mut Vec<Pour>) {
        for tank in 0..self.count {
            actions.extend((1..=self.capacity).map(|it| Pour::Into(format!("tank-{tank}"), it)));
        }
        actions.extend((self.capacity >= 5).then_some(Pour::Flood));
    }

    fn next_state(&self, levels: &Vec<u32>, _: Pour) -> Option<Vec<u32>> {
        Some(levels.clone())
    }
}

#[test]
fn parameters_are_raised_as_far_as_a_line_needs() {
    let tanks = Tanks {
        count: 2,
        capacity: 2,
    };
    let mut model = Check::new(tanks)
        .parameter("count", |tanks| &mut tanks.count)
        .parameter("capacity", |tanks| &mut tanks.capacity)
        .specification();
    let pour =
        |tank: &str, amount: i64| json!({ "kind": "Into", "args": { "0": tank, "1": amount } });
    for (line, expected) in [
        (pour("tank-9", 1), "with count=10 the"),
        (pour("tank-0", 1250), "with capacity=1250 the"),
        (pour("tank-2", 3), "with capacity=3, count=3 the"),
        (pour("tank-20", 30), "`capacity, count` is exhausted"),
        (json!({ "kind": "Flood" }), "with capacity=6 the"),
        (json!({ "state": vec![0; 12] }), "with count=12 the"),
        (pour("barrel", 1), "bounds: capacity=2, count=2"),
        // Together, these sizes would make the model list billions of actions.
        (pour("barrel-60000", -60000), "bounds: capacity=2, count=2"),
        (pour("tank-1", 2), "conforms"),
    ] {
        let found = model.validate_raising(&log(json!([[line]]))).unwrap();
        assert!(found.to_string().contains(expected), "{found}");
        assert_eq!(
            found.verdict == Conformance::Refused,
            expected.starts_with("bounds")
        );
    }
}

#[test]
fn refusal_reports_the_number_of_hidden_steps_needed() {
    let needed = |state| {
        judged(log(json!([[{ "state": state }]])).hidden(["Tick"], 1))
            .refusal
            .unwrap()
            .hidden_needed
    };
    assert_eq!([needed(3), needed(4)], [Some(3), None]);
}

#[test]
fn lines_construct_actions_and_predicates_constrain_them() {
    let validate = |lines| {
        let check = Check::new(Dial(u32::MAX))
            .line_actions(|_, _, line| {
                Some(vec![Turn::Set {
                    to: line.args["to"].as_u64()? as u32,
                }])
            })
            .line_constraint(|_, line, before, after| {
                line.fields["rises"]
                    .as_bool()
                    .is_none_or(|rises| rises == (after > before))
            });
        check.observed_by(log(json!([lines]))).unwrap()
    };
    let set = |to, rises| json!({ "kind": "Set", "args": { "to": to }, "rises": rises });
    validate(json!([set(700, true), { "kind": "Tick", "after": 701 }, set(9, false)]))
        .assert_conforms();
    // `next_state` still decides whether an action is enabled.
    assert_eq!(
        validate(json!([set(7, true), set(7, false)])).verdict,
        Conformance::Refused
    );
    let refusal = validate(json!([set(700, true), set(9, true)]))
        .refusal
        .unwrap();
    assert_eq!(
        refusal.allowed[0].differences,
        ["a line constraint does not hold"]
    );
    assert_eq!(
        refusal.prefix.unwrap().counterexample.steps[0].text,
        "Set { to: 700 }"
    );
}

#[test]
fn unused_rules_and_unmatched_lines_are_reported() {
    let mapping = "node = '$n'\n[[line]]\nwhen.op = 'tick'\nkind = 'Tick'\n[[line]]\nwhen.op = 'Set'\nkind = 'Set'\n[[line]]\nignore = true";
    let lines =
        json!([[{ "n": 1, "op": "tick" }, { "n": 2, "op": "set" }, { "n": 2, "op": "tick" }], []]);
    let found = judged(log(lines).mapped(mapping.parse().unwrap()));
    assert_eq!(
        found.warnings,
        [
            "b: the file is empty",
            "the mapping, line 5: this rule applied to no line"
        ]
    );

    let mapping = "node = '$n'\npattern = 'tick (?<n>\\d)'\n[[line]]\nkind = 'Tick'";
    let found = judged(
        Log::default()
            .text("a", "tick 1\nnoise\ntick 2\nnoise\n")
            .mapped(mapping.parse().unwrap()),
    );
    assert!(
        matches!(&found.omissions[..], [only] if only.message.starts_with("a, line 2 and 1 more")),
        "{found}"
    );
}

#[test]
fn tracing_debug_field_matches_by_value_and_by_text() {
    for when in ["1", "'Some(1)'"] {
        let mapping = format!(
            "format = 'tracing'\n[[line]]\nwhen = {{ level = 'INFO', to = {when} }}\nkind = 'Tick'\nafter = '$to'"
        );
        let line = json!({ "level": "INFO", "fields": { "to": "Some(1)" } });
        judged(log(json!([[line]])).mapped(mapping.parse().unwrap())).assert_conforms();
    }
}

#[test]
fn coinciding_mapping_keys_are_merged_or_rejected() {
    let validate = |after: &str, other| {
        let mapping = format!("[[line]]\nkind = 'Add'\n{after}");
        let line = json!({ "one": "set", "other": "set", "value": other });
        Check::new(Bag).observed_by(log(json!([[line]])).mapped(mapping.parse().unwrap()))
    };
    let merged = "after.'$one'.len = '$value'\nafter.'$other'.has = 1";
    validate(merged, 2).unwrap().assert_conforms();
    assert_eq!(validate(merged, 3).unwrap().verdict, Conformance::Refused);
    let error = validate("after.'$one'.len = '$value'\nafter.'$other'.len = 2", 3).unwrap_err();
    assert!(error.why.contains("the key `len` twice"), "{error}");
}

#[test]
fn an_itf_trace_needs_no_mapping() {
    let trace = |second| {
        let states = json!([{ "set": { "#set": [] } }, { "set": { "#set": second }, "mbt::actionTaken": "add" }]);
        let trace = json!({ "#meta": {}, "vars": ["set"], "states": states });
        Check::new(Bag)
            .observed_by(Log::default().text("a", trace.to_string()))
            .unwrap()
            .verdict
    };
    assert_eq!(trace(json!([{ "#bigint": "2" }, 1])), Conformance::Conforms);
    assert_eq!(trace(json!([1])), Conformance::Refused);
}

#[test]
fn mixing_lines_with_and_without_clocks_is_an_error() {
    let (with, without) = (
        json!({ "kind": "Tick", "clock": [1] }),
        json!({ "kind": "Tick" }),
    );
    for lines in [
        json!([[with, without]]),
        json!([[without, with]]),
        json!([[without], [with]]),
    ] {
        assert!(
            dial()
                .validate(&log(lines))
                .unwrap_err()
                .why
                .contains("expected all or none")
        );
    }
}
