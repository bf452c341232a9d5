//! Tests log validation against an oracle that enumerates behaviors, and tests its messages.

#![allow(clippy::unwrap_used, reason = "a test that panics says what is wrong")]

mod fields;
mod orders;
mod values;
mod verdicts;

use std::collections::BTreeSet;

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};
use stateright::Model;

use concord_checker::Check;
use concord_logs::conformance::{Conformance, Cover, Log, Mapping, Specification, Validated};

/// A model of a number that can be set, or incremented up to a limit.
struct Dial(u32);

#[derive(Clone, Debug, PartialEq)]
enum Turn {
    Set { to: u32 },
    Tick,
}

impl Model for Dial {
    type State = u32;
    type Action = Turn;

    fn init_states(&self) -> Vec<u32> {
        vec![0]
    }

    fn actions(&self, _: &u32, turns: &mut Vec<Turn>) {
        turns.extend([Turn::Tick, Turn::Set { to: 0 }, Turn::Set { to: 2 }]);
    }

    fn next_state(&self, at: &u32, turn: Turn) -> Option<u32> {
        match turn {
            Turn::Set { to } => (to != *at).then_some(to),
            Turn::Tick => (*at < self.0).then_some(at + 1),
        }
    }
}

fn dial() -> Specification {
    Check::new(Dial(3))
        .sometimes("top", |_, at| *at == 3)
        .specification()
}

/// Builds a log from a JSON array that has a list of lines for each node.
fn log(nodes: Value) -> Log {
    let text = |lines: &Value| {
        lines
            .as_array()
            .unwrap()
            .iter()
            .map(|line| format!("{line}\n"))
            .collect::<String>()
    };
    let named = nodes.as_array().unwrap().iter().zip(["a", "b", "c"]);
    named.fold(Log::default(), |log, (lines, name)| {
        log.text(name, text(lines))
    })
}

fn judged(log: Log) -> Validated {
    dial().validate(&log).unwrap()
}

/// Counts the behaviors that explain the nodes' lines, by brute force.
fn ways(nodes: &[&[Value]], sent: &[&Value], at: u32, hidden: u16, most: u16) -> u64 {
    if nodes.iter().all(|lines| lines.is_empty()) {
        return 1;
    }
    let mut all = if hidden > 0 && at < 3 {
        ways(nodes, sent, at + 1, hidden - 1, most)
    } else {
        0
    };
    for node in 0..nodes.len() {
        let mut rest = nodes.to_vec();
        let line = rest[node].split_off_first();
        let Some(line) =
            line.filter(|line| line["receives"].is_null() || sent.contains(&&line["receives"]))
        else {
            continue;
        };
        let targets = if line["kind"] == "Tick" {
            vec![at + 1]
        } else {
            vec![0, 2]
        };
        for to in targets
            .into_iter()
            .filter(|to| *to != at && *to <= 3 && line.get("after").is_none_or(|after| after == to))
        {
            all += ways(&rest, &[sent, &[&line["sends"]]].concat(), to, most, most);
        }
    }
    all
}

fn lines() -> impl Strategy<Value = Vec<Value>> {
    let some = |odds| option::weighted(odds, 0..3_u32);
    let line = (any::<bool>(), some(0.3), some(0.6), some(0.2)).prop_map(|(ticks, after, sends, receives)| {
        let mut line = json!({ "kind": if ticks { "Tick" } else { "Set" }, "sends": sends, "receives": receives });
        after.into_iter().for_each(|after| line["after"] = after.into());
        line
    });
    vec(line, 1..3)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn verdicts_and_path_counts_match_the_oracle(nodes in vec(lines(), 1..4), most in 0..3_u16) {
        let log = log(json!(nodes)).hidden(["Tick"], most);
        let first = judged(Log::depth_first(log.clone()));
let found = judged(log);
        prop_assert_eq!((first.verdict, first.lines), (found.verdict, found.lines));
        match ways(&Vec::from_iter(nodes.iter().map(Vec::as_slice)), &[], 0, most, most) {
            0 => prop_assert_eq!(found.verdict, Conformance::Refused),
            ways => prop_assert_eq!((found.verdict, found.ways), (Conformance::Conforms, ways)),
        }
    }
}

#[test]
fn refusal_shows_how_each_enabled_step_differs() {
    let refused = judged(log(
        json!([[{ "kind": "Tick" }, { "ignore": true }, { "kind": "Set", "args": { "to": 2 }, "after": 3 }]]),
    ));
    let told = "\
a: refused after 1 line explained in 1 way; 1 ignored
  a, line 3: nothing explains Set, args {to: 2}, after 3
  the system is in this state:
    1
  the model allows:
    Set { to: 2 }: after is 2, the line says 3
    Set { to: 0 }: args.to is 0, the line says 2; after is 0, the line says 3
    Tick: its kind is Tick
";
    assert_eq!(refused.to_string(), told);
    assert_eq!(
        refused
            .refusal
            .unwrap()
            .prefix
            .unwrap()
            .counterexample
            .steps
            .len(),
        1
    );
}

#[test]
fn vector_clocks_exclude_causally_impossible_orders() {
    let verdict = |read: Value| {
        judged(log(
            json!([[{ "kind": "Tick", "clock": [1, 0] }], [{ "state": 0, "clock": read }]]),
        ))
        .verdict
    };
    assert_eq!(verdict(json!([0, 1])), Conformance::Conforms);
    assert_eq!(verdict(json!("[1, 1]")), Conformance::Refused);
    let backwards = judged(log(
        json!([[{ "kind": "Tick", "after": 2, "clock": { "a": 2 } }, { "kind": "Tick", "clock": { "a": 1 } }]]),
    ));
    backwards.assert_conforms();
}

#[test]
fn torn_line_gives_incomplete_only_if_it_could_explain_the_log() {
    let torn =
        |whole: &str| log(json!([[{ "state": 2 }]])).text("b", format!("{whole}\n{{\"kind\":\"Ti"));
    assert_eq!(
        judged(torn(r#"{"kind":"Tick"}"#)).verdict,
        Conformance::Incomplete
    );
    assert_eq!(judged(torn(r#"{"state":1}"#)).verdict, Conformance::Refused);
}

#[test]
#[ignore = "long"]
fn long_log_is_refused_at_the_right_line_after_pruning() {
    let mut lines = Vec::from_iter(
        (1..20_000).map(|at| json!({ "kind": "Tick", "after": at, "sends": ["a", at] })),
    );
    lines.extend([64, 20_000].map(|number| json!({ "kind": "Tick", "receives": ["a", number] })));
    let refusal = Check::new(Dial(u32::MAX))
        .observed_by(log(json!([lines])))
        .unwrap()
        .refusal
        .unwrap();
    assert_eq!(
        (
            refusal.place.line,
            refusal.prefix.unwrap().counterexample.steps.len()
        ),
        (20_001, 20_000)
    );
}

#[test]
fn state_limit_makes_validation_inconclusive() {
    let log = log(json!([[{ "state": 3 }]])).hidden(["*"], 3);
    assert_eq!(
        Check::new(Dial(3))
            .max_states(2)
            .observed_by(log)
            .unwrap()
            .verdict,
        Conformance::Inconclusive
    );
}

#[test]
fn lines_of_tracing_and_slog_are_mapped() {
    let tracing = |node, to| json!({ "level": "INFO", "fields": { "message": "set", "dial.to": to }, "spans": [{ "name": "serve", "node": node }] });
    let slog =
        |node, to| json!({ "level": "INFO", "msg": "set", "node": node, "dial": { "to": to } });
    for (format, message, line) in [
        ("tracing", "message", tracing as fn(_, _) -> _),
        ("slog", "msg", slog),
    ] {
        let mapping = format!(
            "format = '{format}'\nnode = '$node'\ntables.levels = {{ low = 0, high = 2 }}\n\
             [[line]]\nwhen.{message} = 'set'\nkind = 'Set'\nargs.to = '$dial.to|levels'\n[[line]]\nignore = true"
        );
        let of = |second| {
            judged(
                log(json!([[{ "level": "DEBUG" }, line("x", "low"), line(second, "high")]]))
                    .mapped(mapping.parse().unwrap()),
            )
        };
        assert_eq!(
            (of("y").verdict, of("y").lines, of("y").ignored),
            (Conformance::Conforms, 2, 1)
        );
        assert_eq!(of("x").refusal.unwrap().place.line, 2);
    }
}

#[test]
fn spans_are_ordered_after_parents_despite_clock_skew() {
    let span = |id, parent, start, to| {
        let attributes = json!([{ "key": "dial.at", "value": { "intValue": to } }]);
        json!({ "traceId": "ab", "spanId": id, "parentSpanId": parent, "name": "tick", "startTimeUnixNano": start, "attributes": attributes })
    };
    let export = |service, spans: &[Value]| {
        let resource = json!({ "attributes": [{ "key": "service.name", "value": { "stringValue": service } }] });
        json!({ "resourceSpans": [{ "resource": resource, "scopeSpans": [{ "spans": spans }] }] })
    };
    let mapping: Mapping =
        "format = 'otlp'\n[[line]]\nwhen.name = 'tick'\nkind = 'Tick'\nafter = '$dial.at'"
            .parse()
            .unwrap();
    let verdict = |parent, end| {
        let x = export(
            "x",
            &[span("03", "", "90", "3"), span("01", "ff", "80", "1")],
        );
        let y = export("y", &[span("02", parent, "10", "2")]);
        judged(
            Log::default()
                .text("spans", format!("{x:#}\n{y}\n{y}\n{end}"))
                .mapped(mapping.clone()),
        )
        .verdict
    };
    assert_eq!(verdict("01", ""), Conformance::Conforms);
    assert_eq!(verdict("03", ""), Conformance::Refused);
    assert_eq!(verdict("01", "{\"resou"), Conformance::Incomplete);
}

#[test]
fn line_translator_is_applied_and_unknown_fields_are_rejected() {
    let by = |field: &'static str| {
        dial().validate(
            &log(json!([[{ "n": 1 }]]))
                .translated(move |line| json!({ "kind": "*", field: line["n"] })),
        )
    };
    by("after").unwrap().assert_conforms();
    assert!(by("aftr").unwrap_err().why.contains("unknown field `aftr`"));
}

#[test]
fn coverage_lists_unvisited_actions() {
    let runs = [
        log(json!([[{ "state": 2 }]])).hidden(["*"], 3),
        log(json!([[{ "kind": "Tick" }, { "kind": "Tick" }]])),
    ];
    let coverage = dial().covered_by(&runs).unwrap();
    assert_eq!(
        coverage.rows().map(|(_, share)| (share.visited, share.all)),
        [(2, 2), (1, 4), (2, 3), (1, 7), (0, 1), (3, 4)]
    );
    assert_eq!(coverage.actions.missed, ["Set { to: 0 }"]);
}

#[test]
fn generated_cases_cover_every_action_pair_and_conform() {
    let dial = dial();
    let cases: Vec<_> = dial.cases(Cover::ActionPairs).0.collect();
    assert!(cases.is_sorted_by_key(Vec::len));
    let pairs = cases
        .iter()
        .flat_map(|case| case[1..].windows(2))
        .map(|pair| format!("{}{}", pair[0]["text"], pair[1]["text"]));
    // Of the nine pairs of actions, only the two that repeat a `Set` cannot occur.
    assert_eq!(pairs.collect::<BTreeSet<_>>().len(), 7);
    let walks = |seed| Vec::from_iter(dial.cases(Cover::Kinds).0.and_walks(seed, 3, 10));
    assert!(walks(1) == walks(1) && walks(1) != walks(2));
    for case in cases.into_iter().chain(walks(1)) {
        judged(log(json!([case]))).assert_conforms();
    }
}
