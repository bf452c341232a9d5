//! A history conforms only if the check has compared something.

use super::*;

fn at(position: u64, function: &str, argument: Value) -> Operation {
    Operation::new(position, function, argument).during(2 * position, 2 * position + 1)
}

fn add(position: u64) -> Operation {
    at(position, "add", json!(1))
}

fn read(position: u64) -> Operation {
    at(position, "read", Value::Null)
}

/// Returns the reports on a counter's history at each level.
fn reports(operations: &[Operation]) -> [Report; 2] {
    let history = History::from_iter(operations.iter().cloned());
    let eventual = history.check_eventual(Model::Counter, Eventual::new(), &Limits::default());
    [check(&history, Model::Counter), eventual.unwrap()]
}

#[test]
fn history_that_constrains_nothing_is_inconclusive() {
    let pending = Operation::new(9, "read", ()).mark_final();
    let checked = || [add(0).ok(()), read(1).ok(1)];
    for (operations, constraining, why) in [
        (vec![add(0), read(1).failed()], 0, "no operation succeeded"),
        (vec![add(0).ok(()), add(1).ok(())], 0, "no read succeeded"),
        (vec![add(0).ok(()), read(1)], 0, "no read succeeded"),
        (
            [&checked()[..], &[read(2).mark_final().failed()]].concat(),
            1,
            "marked as final",
        ),
        ([&checked()[..], &[pending]].concat(), 1, "marked as final"),
    ] {
        for report in reports(&operations) {
            assert_eq!(report.verdict, Conformance::Inconclusive, "{report}");
            assert_eq!(report.counts.constraining, constraining, "{report}");
            assert!(report.to_string().contains(why), "{report}");
        }
    }
}

#[test]
fn one_successful_final_read_makes_the_check_conclusive() {
    let failed = read(1).mark_final().failed();
    for report in reports(&[add(0).ok(()), failed, read(2).mark_final().ok(1)]) {
        report.assert_conforms();
    }
}

#[test]
fn violation_outranks_failed_final_reads() {
    for report in reports(&[read(0).ok(7), read(1).mark_final().failed()]) {
        assert_eq!(report.verdict, Conformance::Refused, "{report}");
        assert!(report.notes.is_empty(), "{report}");
    }
}

#[test]
fn checked_results_of_updates_constrain_the_verdict() {
    for (model, function, argument, result, constraining) in [
        (Model::Register, "cas", json!([null, 1]), Value::Null, 1),
        (Model::Register, "cas", json!([2, 1]), json!(false), 1),
        (Model::Set, "add", json!(1), json!(true), 1),
        (Model::Set, "add", json!(1), json!(1), 0),
        (Model::Kv, "append", json!("a"), Value::Null, 0),
    ] {
        let report = check(&sequence([(function, argument, result)]), model);
        assert_eq!(report.counts.constraining, constraining, "{report}");
    }
}
