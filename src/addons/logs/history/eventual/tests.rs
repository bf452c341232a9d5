//! Tests of the eventual consistency checks: scenarios, simulated replicas with and without bugs, and an oracle.

mod long;
mod oracle;
mod random;
mod simulation;

use serde_json::{Value, json};

use super::budget::Budget;
use super::counter::Counter;
use super::{Eventual, History, Limits, Model, Operation, Outcome, Report, Stop};

/// Parses sequential operations such as `0 add 1; 1 read 2 final; 2 add 1 info; 0 contains [1,true]`.
fn history(text: &str) -> History {
    let operations = text.split("; ").zip((0..).step_by(2)).map(|(text, at)| {
        let words = Vec::from_iter(text.split(' '));
        let value: Value = serde_json::from_str(words[2]).expect("a JSON value");
        let (argument, result) = match words[1] {
            "read" => (Value::Null, value),
            "contains" => (value[0].clone(), value[1].clone()),
            _ => (value, Value::Null),
        };
        let mut operation = Operation::new(words[0], words[1], argument)
            .during(at, at + 1)
            .ok(result);
        for word in &words[3..] {
            match *word {
                "info" => operation.outcome = Outcome::Info,
                "fail" => operation.outcome = Outcome::Fail,
                "final" => operation.is_final = true,
                "early" => operation.invoked.position -= 1,
                key => operation.key = Some(key.into()),
            }
        }
        operation
    });
    operations.collect()
}

fn check(history: &History, model: Model, options: Eventual) -> Report {
    let report = history.check_eventual(model, options, &Limits::default());
    report.expect("the operations belong to the model")
}

fn is_cut_short(report: &Report) -> bool {
    report.unfinished_keys > 0
}

/// A test case: option flags, a history, and for a violation a part of its message and the size of its sub-history.
type Case<'a> = (&'a str, &'a str, Option<(&'a str, usize)>);

fn assert_cases(model: Model, cases: &[Case<'_>]) {
    for (flags, text, expected) in cases {
        let options = Eventual::new()
            .read_your_writes(flags.contains('w'))
            .monotonic_reads(flags.contains('m'))
            .only_marked_final(flags.contains('f'));
        let report = check(&history(text), model, options);
        let is_right = match (&report.violation, expected) {
            (Some(found), Some((message, size))) => {
                found.message.contains(message) && found.operations.len() == *size
            }
            (found, expected) => found.is_none() && expected.is_none(),
        };
        assert!(is_right, "{text} with {flags:?}: {report}");
    }
}

#[test]
#[rustfmt::skip]
fn counter_histories_get_the_expected_verdicts() {
    assert_cases(Model::Counter, &[
        ("", "0 add 2; 1 add -3; 0 read -3; 0 read 0; 0 read -1", None),
        ("", "0 read 1; 0 add 1", Some(("add at most 0", 1))),
        ("", "0 read 1; 1 add 1 early", None),
        ("", "0 add 1 fail; 0 read 1", Some(("add at most 0", 1))),
        ("", "0 decrement 1; 0 read -2", Some(("below -1", 1))),
        ("f", "0 add 2; 0 add 2; 0 read 3", Some(("no subset", 1))),
        ("", "0 add 1; 0 add 5; 0 add 1; 1 read 2", Some(("sum to 7", 2))),
        ("", "0 add 1; 0 add 2; 0 add 3 info; 0 add 3 info; 1 read 4", Some(("cannot explain", 3))),
        ("", "0 add 1 info; 1 read 1 final; 2 read 0 final", Some(("disagree", 2))),
        ("", "0 add 1 info; 1 read 0; 2 read 1", None),
        ("", "0 add 1 info; 0 add 2; 1 read 3; 2 read 1", Some(("cannot explain", 2))),
        ("", "0 add 1 info; 1 read 0 final; 1 add 1; 1 read 2 final", None),
        ("", "0 add 1; 1 read 0; 2 read 1 final", None),
        ("", "0 add 1; 1 read 0 final early", None),
        ("", "0 add 1; 1 read 0; 1 read 0 info", None),
        ("", "0 add 1 a; 1 read 0 a; 0 add 1 b; 1 read 1 b", None),
        ("", "0 add 1 a; 0 add 1 b; 1 read 2 b", Some(("at most 1", 1))),
        ("f", "0 add 1; 0 read 0", None),
        ("fw", "1 add 1; 0 add 1; 0 read 0", Some(("of read-your-writes", 2))),
        ("fw", "1 add -1; 0 add 1; 0 read 0", None),
        ("fw", "0 add 1; 1 read 1; 1 read 0", None),
        ("fm", "0 add 1; 1 read 1; 1 read 1; 1 read 0", Some(("of monotonic reads", 2))),
        ("fm", "0 add 1; 1 read 1; 1 read 0 early", Some(("of monotonic reads", 2))),
        ("fw", "0 add 1; 0 read 0 early", Some(("of read-your-writes", 2))),
        ("fw", "0 read 0; 0 add 1 early; 0 read 1", None),
        ("fw", "0 read 1; 0 add 1 early", Some(("only after this read", 2))),
        ("fm", "0 add 1; 0 add -1; 1 read 1; 1 read 0; 1 read 1", Some(("of monotonic reads", 3))),
        ("fwm", "0 add 1; 1 read 1; 1 add 1; 1 read 1", Some(("reading 1 and adding 1", 3))),
        ("", "0 add 1 info; 1 read 1; 2 read 0 final", Some(("observed update is lost", 2))),
        ("", "0 add 1 info; 1 read 1; 2 read 0", Some(("observed update is lost", 2))),
        ("", "0 add 1 info; 1 read 1; 2 read 0 final early", None),
        ("", "0 add 1 info; 0 add -1 info; 1 read 1; 2 read 0 final", None),
        ("", "0 add 2 info; 0 add 3 info; 1 read 2; 2 read 3 final", Some(("observed update is lost", 2))),
        ("", "0 add 2 info; 0 add 3 info; 0 add 4 info; 1 read 2; 1 read 3; 2 read 7 final", Some(("is lost", 2))),
        ("", "0 add 1 info; 1 read 1 final; 0 add 5; 1 read 5 final", Some(("is lost", 3))),
        ("fm", "0 add 2; 0 add 3; 1 read 2; 1 read 3", Some(("of monotonic reads", 2))),
        ("fw", "0 add 2; 1 add 3; 0 read 3", Some(("of read-your-writes", 2))),
        ("m", "0 add 1; 0 add -1; 1 read 0 final; 1 read 1", Some(("of monotonic reads", 3))),
        ("", "0 add 18446744073709551615; 0 add 1; 0 add -2; 0 read 18446744073709551614", None),
    ]);
}

#[test]
#[rustfmt::skip]
fn set_histories_get_the_expected_verdicts() {
    assert_cases(Model::Set, &[
        ("", "0 add 1; 0 add 2 info; 1 read []; 1 read [2,1]", None),
        ("", "0 add 1 fail; 1 read [1]", Some(("no add of it", 1))),
        ("", "0 add 1; 1 read [1,1]", Some(("more than once", 1))),
        ("", "0 add 1; 0 add 2; 0 add 3; 1 read [2]", Some(("lacks 1, which was added and never removed, and 1 more", 2))),
        ("", "0 add 1; 0 remove 1 fail; 1 read []", Some(("lacks 1", 2))),
        ("", "0 add 1; 0 remove 1 info; 1 read []", None),
        ("", "0 add 1; 0 add 2; 1 contains [1,false]; 1 contains [2,true]", Some(("lacks 1", 2))),
        ("", "0 add 1; 1 contains [1,false]; 1 read [1]", None),
        ("", "0 add 1; 1 remove 1; 0 read [1]; 1 read []", Some(("disagree", 2))),
        ("", "0 add 1 info; 0 contains [1,false] final; 1 read [1] final", Some(("disagree", 2))),
        ("", "0 add 1 info; 0 read [] final; 1 contains [1,true] final", Some(("disagree", 2))),
        ("", "0 add 1 info; 0 read []; 1 contains [1,true]; 2 read [1]", None),
        ("", "0 add 1; 0 remove 1 info; 1 read [1]; 2 read []", None),
        ("", "0 add 2 info; 0 add 1; 1 remove 1; 0 read [1]; 1 read [2]", Some(("0 read 1, and", 2))),
        ("", "0 add 1 info; 1 read [1]; 2 read [] final", Some(("lacks 1, which was read and never removed", 2))),
        ("", "0 add 1 info; 1 contains [1,true]; 2 read []", Some(("lacks 1, which was read", 2))),
        ("", "0 add 1 info; 1 read [1]; 2 read [] final early", None),
        ("", "0 add 1 info; 0 remove 1 info; 1 read [1]; 2 read [] final", None),
        ("m", "0 add 1; 0 remove 1 info; 1 read [1]; 1 read []; 2 read [1] final", Some(("whether adds or removes win", 3))),
        ("", "0 add 1; 0 remove 1 info; 1 read [1]; 2 read []; 3 read [1]", Some(("whether adds or removes win", 3))),
        // An add wins over a remove that has not seen it, and a two-phase set never adds an element again.
        ("wm", "0 add 1; 1 remove 1; 1 read [1]", None),
        ("wm", "0 add 1; 0 remove 1; 0 add 1; 0 read []", None),
        ("wm", "0 add 1; 0 remove 1; 0 add 1; 0 read [1]", None),
        ("fw", "0 add 1; 0 read []", Some(("after adding", 2))),
        ("fw", "0 add 1; 0 remove 1; 0 read [1]", Some(("after removing", 3))),
        ("w", "0 add 1; 0 remove 1; 1 read [1]", Some(("seen every add", 3))),
        ("wm", "0 add 1; 1 read [1]; 1 remove 1; 2 read [1]", Some(("seen every add", 3))),
        ("fm", "0 add 1; 1 read [1]; 1 read []", Some(("disappear", 2))),
        ("fm", "0 add 1; 0 remove 1; 1 read [1]; 1 read []; 1 read [1]", Some(("reappear", 3))),
    ]);
}

#[test]
#[rustfmt::skip]
fn objects_start_at_the_initial_value() {
    for (model, initial, text, expected) in [
        (Model::Counter, json!(10), "0 read 10; 0 add 1; 0 read 11", "conforms"),
        (Model::Counter, json!(10), "0 add 1; 0 read 1", "1 (-9 from the initial value)"),
        (Model::Set, json!([1, 2]), "0 read [2,1]; 0 remove 1; 1 read [1,2]; 1 read [2]", "conforms"),
        (Model::Set, json!([1]), "0 read []; 0 add 2", "in the initial set"),
        (Model::Set, json!([1]), "0 remove 1; 1 read [1]", "has 1"),
        (Model::Counter, json!("1"), "0 read 1", "initial value: expected an integer"),
        (Model::Set, json!(1), "0 read [1]", "initial value: expected a list"),
    ] {
        let mut history = history(text);
        history.set_initial(initial);
        let report = history.check_eventual(model, Eventual::new(), &Limits::default());
        let said = report.map_or_else(|error| error.to_string(), |report| report.to_string());
        assert!(said.contains(expected), "{text}: {said}");
    }
}

#[test]
fn unchecked_convergence_is_reported() {
    let report = |text| check(&history(text), Model::Counter, Eventual::new()).to_string();
    assert!(report("0 read 0; 0 add 1").contains("convergence was not checked: "));
    assert!(report("0 add 1 a; 0 add 1 b; 0 read 1 a").contains("not checked for 1 key"));
    assert!(report("0 read 0 final; 0 add 1").contains("not checked for 1 key"));
    assert!(!report("0 add 1; 0 read 1").contains("not checked"));
}

#[test]
fn unsupported_operations_and_models_are_errors() {
    for (model, text, why) in [
        (Model::Counter, "0 write 1", "unknown function \"write\""),
        (Model::Counter, "0 read 1.5", "expected an integer"),
        (Model::Set, "0 read 1", "expected a list"),
        (Model::Set, "0 contains [1,1]", "expected true or false"),
    ] {
        let error = history(text).check_eventual(model, Eventual::new(), &Limits::default());
        let error = error.expect_err(text).to_string();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn a_limit_makes_the_check_inconclusive() {
    let limits = Limits {
        timeout: Some(std::time::Duration::ZERO),
        ..Limits::default()
    };
    let report = history("0 add 1").check_eventual(Model::Counter, Eventual::new(), &limits);
    assert_eq!(report.expect("a counter").limit, Some(Stop::Time));
}

#[test]
fn gaps_between_many_sums_are_found() {
    let adds = (0..40).map(|power| format!("0 add {}; ", 3_u64.pow(power)));
    let adds = String::from_iter(adds);
    let too_much = 3_u64.pow(40) / 2 + 1;
    for (value, expected) in [
        (10, None),
        (11, Some(("no subset", 1))),
        (too_much, Some(("at most", 1))),
    ] {
        assert_cases(
            Model::Counter,
            &[("f", &format!("{adds}0 read {value}"), expected)],
        );
    }
}

/// Returns a history whose last read is 2 modulo 4, while one amount is 1 and the others are multiples of 4.
fn subset_sum() -> String {
    let adds = (1..40).map(|index| format!("0 add {} info; ", 4_000 + 4 * index));
    format!("{}0 add 1 info; 1 read 81602", String::from_iter(adds))
}

#[test]
fn exceeded_budget_is_noted() {
    let limits = Limits::default();
    let check = |text: &str| {
        let budget = Budget::new(&limits, 0);
        let history = history(text);
        let finals = super::FinalReads::new(&history, false);
        let report =
            super::check::<Counter>(&history, Model::Counter, Eventual::new(), &finals, budget);
        report.expect("a counter").to_string()
    };
    let report = check(&subset_sum());
    assert!(
        report.starts_with("conforms") && report.contains("cut short for 1 key"),
        "{report}"
    );
    for violation in ["2 read 0", "0 add 1 info b; 1 read 1 b; 2 read 0 b"] {
        let report = check(&format!("{}; {violation}", subset_sum()));
        assert!(
            report.contains("is lost") && !report.contains("cut short"),
            "{report}"
        );
    }
}

#[test]
fn max_states_bounds_the_dead_ends() {
    let limits = Limits {
        max_states: Some(0),
        ..Limits::default()
    };
    let history = history("0 add 1 info; 1 read 1; 2 read 0");
    let report = history.check_eventual(Model::Counter, Eventual::new(), &limits);
    assert_eq!(report.expect("a counter").limit, Some(Stop::States));
}
