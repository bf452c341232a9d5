//! Tests of recorded histories: reading them, and checking them for linearizability.

mod counts;
mod fields;
mod mapping;
mod oracle;
mod reading;
mod readings;
mod ties;
mod verdicts;
mod visibility;
mod workload;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use concord_logs::conformance::{Conformance, CounterOutput, LogError};
use concord_logs::history::*;
use concord_search::limits::{Limits, Stop};
use fuzzer::sized;
use serde_json::{Value, json};

use self::workload::Workload;

fn workload(model: Model) -> Workload {
    Workload {
        model,
        functions: match model {
            Model::Register => &["read", "write", "cas"],
            Model::Kv => &["read", "read", "write", "append", "append"],
            Model::Set => &["contains", "add", "remove", "read"],
            Model::Counter => &["read", "add"],
            _ => panic!("no workload for {model:?}"),
        },
        clients: 5,
        operations: 1_000,
        keys: 1,
        values: Some(5),
        unknown: 0,
        is_stale: false,
        seed: 1,
    }
}

fn check(history: &History, model: Model) -> Report {
    let limits = Limits {
        max_states: Some(2_000_000),
        ..Limits::default()
    };
    history.check(model, &limits).unwrap()
}

/// Returns a history in which one client performs these operations sequentially and successfully.
fn sequence(operations: impl IntoIterator<Item = (&'static str, Value, Value)>) -> History {
    let mut history = History::new();
    for (function, argument, result) in operations {
        let index = history.invoke(Operation::new(0, function, argument));
        history.complete(index, Outcome::Ok, result);
    }
    history
}

/// Returns the names of a report's omissions.
fn omitted(report: &Report) -> Vec<&str> {
    Vec::from_iter(report.omissions.iter().map(|omission| &*omission.name))
}

fn shown(report: &Report) -> Vec<String> {
    let operations = &report.violation.as_ref().unwrap().operations;
    operations.iter().map(Operation::to_string).collect()
}

/// Returns a hard counter history: the read is 2 modulo 4, while one amount is 1 and the others are multiples of 4. A
/// search finds that only by trying every subset.
fn subset_sum() -> History {
    let amounts = (0..40).map(|index| (4_u64 << 40) + (4 << index)).chain([1]);
    let adds = amounts.map(|amount| Operation::new(amount, "add", amount).key("hard"));
    let read = Operation::new("reader", "read", ())
        .key("hard")
        .during(1, 2)
        .ok((82_u64 << 40) + 2);
    adds.chain([read]).collect()
}

#[test]
fn long_histories_take_few_states_per_operation() {
    for (model, values) in [
        (Model::Register, Some(5)),
        (Model::Register, None),
        (Model::Kv, None),
        (Model::Set, Some(5)),
        (Model::Counter, Some(5)),
    ] {
        let operations = sized(2_000, 10_000);
        let workload = Workload {
            operations,
            values,
            unknown: 5,
            ..workload(model)
        };
        let report = check(&workload.run().into_iter().collect(), model);
        assert_eq!(report.verdict, Conformance::Conforms, "{workload:?}");
        assert!(
            report.counts.states < 8 * operations,
            "{workload:?}: {:?}",
            report.counts
        );
    }
}

#[test]
fn fifty_clients_with_unknown_outcomes_are_decided() {
    for seed in 0..sized(2, 8) {
        for (values, unknown) in [(Some(5), 0), (Some(5), 20), (None, 0), (None, 20)] {
            for is_stale in [false, true] {
                let workload = Workload {
                    clients: 50,
                    values,
                    unknown,
                    is_stale,
                    seed,
                    ..workload(Model::Register)
                };
                let report = check(&workload.run().into_iter().collect(), Model::Register);
                let expected = if is_stale {
                    Conformance::Refused
                } else {
                    Conformance::Conforms
                };
                assert_eq!(report.verdict, expected, "{workload:?}");
            }
        }
    }
}

#[test]
fn linearizable_histories_are_eventually_consistent() {
    let options = Eventual::new().read_your_writes(true).monotonic_reads(true);
    let models: [(_, &[_]); 2] = [
        (Model::Counter, &["add", "decrement", "read", "read"]),
        (Model::Set, &["add", "remove", "read", "contains"]),
    ];
    for (seed, (model, functions)) in (0..4_000).zip(models.into_iter().cycle()) {
        let workload = Workload {
            functions,
            clients: 3,
            operations: 8,
            keys: 1,
            values: Some(2),
            unknown: 30,
            seed,
            ..workload(model)
        };
        let mut operations = workload.run();
        // An update with an unknown outcome may take effect long after its client gave up.
        for operation in operations
            .iter_mut()
            .filter(|it| it.outcome == Outcome::Info)
        {
            *operation = operation.clone().during(0, 0);
        }
        let report =
            History::from_iter(operations).check_eventual(model, options, &Limits::default());
        let report = report.expect("the operations belong to the model");
        assert!(report.violation.is_none(), "seed {seed}: {report}");
    }
}

#[test]
fn a_stale_read_is_shown_with_its_write_and_the_overwrite() {
    let write = |value: u32| ("write", json!(value), json!(null));
    let read = |value: u32| ("read", json!(null), json!(value));
    let rounds = |range: std::ops::Range<u32>| range.flat_map(|value| [write(value), read(value)]);
    let history = sequence(rounds(0..100).chain([read(7)]).chain(rounds(0..100)));
    let report = check(&history, Model::Register);
    assert_eq!(shown(&report), ["write(7)", "write(99)", "read() -> 7"]);
    assert_eq!(
        report.to_string(),
        "refused (register, linearizable), 401 operations: 401 ok; 201 constrained the verdict
  read() -> 7 of process 0 is not linearizable: no order of the 2 other operations that respects real time explains it
    28..29       process 0: write(7)
    396..397     process 0: write(99)
  > 400..401     process 0: read() -> 7
"
    );
}

#[test]
fn an_unknown_write_takes_effect_at_most_once() {
    let history = History::from_iter([
        Operation::new(0, "write", 1),
        Operation::new(1, "write", 3),
        Operation::new(2, "read", ()).during(1, 2).ok(1),
        Operation::new(2, "write", 2).during(3, 4).ok(()),
        Operation::new(2, "read", ()).during(5, 6).ok(1),
    ]);
    assert_eq!(
        shown(&check(&history, Model::Register)),
        [
            "write(1) with unknown outcome",
            "read() -> 1",
            "write(2)",
            "read() -> 1"
        ]
    );
}

#[test]
fn lost_element_is_reported_without_unrelated_operations() {
    let adds = (0..500).map(|element| ("add", json!(element), json!(null)));
    let read = (
        "read",
        json!(null),
        (0..500).filter(|&element| element != 321).collect(),
    );
    let report = check(&sequence(adds.chain([read])), Model::Set);
    assert_eq!(shown(&report), ["add(321)", "read() -> []"]);
}

#[test]
fn duplicate_element_in_a_read_is_refused() {
    let add = || ("add", json!(1), json!(null));
    let report = check(
        &sequence([add(), add(), ("read", json!(null), json!([1, 1]))]),
        Model::Set,
    );
    assert_eq!(shown(&report), ["read() -> [1,1]"]);
}

#[test]
fn impossible_counts_are_refused_without_a_long_search() {
    // The pending updates have 2^40 subsets. Their sums are multiples of 10, between -2^24 and 2^24.
    let amounts = (0..20).flat_map(|bit| [10_i64 << bit, -10 << bit]);
    let pending = amounts.map(|amount| Operation::new(amount, "add", amount));
    let completed = Operation::new("writer", "add", 1_i64 << 50)
        .during(1, 2)
        .ok(());
    for (value, why) in [
        (1_i64 << 51, "add at most"),
        (-1 << 30, "cannot go below"),
        ((1 << 50) + 1, "no subset"),
        (10, "the counter was between"),
        ((1 << 50) + 4, "no subset"),
    ] {
        let read = Operation::new("reader", "read", ()).during(3, 4).ok(value);
        let history = pending.clone().chain([completed.clone(), read]).collect();
        let limits = Limits {
            max_states: Some(1_000),
            ..Limits::default()
        };
        let report = History::check(&history, Model::Counter, &limits).unwrap();
        assert!(report.to_string().contains(why), "{report}");
        assert_eq!(report.verdict, Conformance::Refused);
    }
}

#[test]
fn kv_append_preserves_list_order() {
    for (list, verdict) in [
        (json!(["a", 2]), Conformance::Conforms),
        (json!([2, "a"]), Conformance::Refused),
    ] {
        let history = sequence([
            ("get", json!(null), json!(null)),
            ("append", json!("a"), json!(null)),
            ("append", json!(2), json!(null)),
            ("get", json!(null), list),
        ]);
        assert_eq!(check(&history, Model::Kv).verdict, verdict);
    }
}

#[test]
#[rustfmt::skip]
fn every_model_starts_at_the_initial_value() {
    for (model, initial, function, argument, result) in [
        (Model::Register, json!(0), "cas", json!([0, 1]), json!(1)),
        (Model::Kv, json!("a"), "append", json!("b"), json!("ab")),
        (Model::Kv, json!([1]), "append", json!(2), json!([1, 2])),
        (Model::Set, json!([1, 2, 2]), "remove", json!(1), json!([2])),
        (Model::Counter, json!(-5), "add", json!(2), json!(-3)),
    ] {
        let mut history = sequence([(function, argument, json!(null)), ("read", json!(null), result)]);
        assert_eq!(check(&history, model).verdict, Conformance::Refused, "{initial}");
        history.set_initial(initial);
        check(&history, model).assert_conforms();
    }
}

#[test]
fn lost_initial_element_is_reported_alone() {
    let mut history = sequence([("read", json!(null), json!([1, 3]))]);
    history.set_initial([1, 2, 3]);
    let report = check(&history, Model::Set);
    assert_eq!(shown(&report), ["read() -> []"]);
    assert!(report.to_string().contains("the element 2"), "{report}");
}

#[test]
fn initial_value_of_the_wrong_type_is_an_error() {
    for (model, initial) in [(Model::Set, json!(1)), (Model::Counter, json!([1]))] {
        let mut history = sequence([("add", json!(1), json!(null))]);
        history.set_initial(initial);
        let error = history.check(model, &Limits::default()).unwrap_err();
        assert!(error.to_string().contains("initial value"), "{error}");
    }
}

#[test]
fn each_limit_is_named_in_an_inconclusive_report() {
    let none = Limits::default;
    let interrupt = Some(Arc::new(AtomicBool::new(true)));
    for (limits, name, text) in [
        (
            Limits {
                max_states: Some(5_000),
                ..none()
            },
            "max_states",
            "number of states",
        ),
        (
            Limits {
                timeout: Some(Duration::from_millis(20)),
                ..none()
            },
            "timeout",
            "timeout",
        ),
        (
            Limits {
                memory: Some(1),
                ..none()
            },
            "memory",
            "memory limit",
        ),
        (
            Limits {
                interrupt,
                ..none()
            },
            "interrupt",
            "interrupted",
        ),
    ] {
        let report = subset_sum().check(Model::Counter, &limits).unwrap();
        assert_eq!(report.verdict, Conformance::Inconclusive);
        assert_eq!(json!(report)["limit"], name);
        assert!(report.to_string().contains(text), "{report}");
    }
}

#[test]
fn expensive_key_does_not_hide_a_violation_on_another_key() {
    let mut history = subset_sum();
    history.push(Operation::new(0, "read", ()).key("easy").during(5, 6).ok(1));
    let report = check(&history, Model::Counter);
    assert_eq!(report.violation.unwrap().key, Some(json!("easy")));
    assert!(report.counts.states < 10_000, "{:?}", report.counts);
}

#[test]
fn malformed_operations_are_errors() {
    let read = || Operation::new(0, "read", ());
    for (model, operation, why) in [
        (Model::Register, read().during(2, 1), "completes before"),
        (Model::Register, read().ok(1), "no completion"),
        (
            Model::Register,
            Operation::new(0, "add", 1),
            "unknown function \"add\"",
        ),
        (
            Model::Kv,
            Operation::new(0, "cas", 1),
            "expected [old, new], got 1",
        ),
        (Model::Set, read().during(1, 2).ok(1), "expected a set"),
        (
            Model::Counter,
            Operation::new(0, "add", 0.5),
            "expected an integer",
        ),
    ] {
        let error = History::from_iter([operation]).check(model, &Limits::default());
        assert!(error.unwrap_err().why.contains(why), "{why}");
    }
    assert!(
        History::new()
            .check(Model::Set, &Limits::default())
            .is_err()
    );
}
