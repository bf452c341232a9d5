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
            "no_final_read",
        ),
        ([&checked()[..], &[pending]].concat(), 1, "no_final_read"),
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

#[test]
fn causal_check_of_only_writes_is_inconclusive() {
    let history = sequence([("write", json!(1), Value::Null)]);
    let limits = Limits::default();
    for report in [
        history.check_causal(Model::Register, Causal::new(), &limits),
        history.check_eventual(Model::Register, Eventual::new(), &limits),
    ] {
        assert_eq!(report.unwrap().verdict, Conformance::Inconclusive);
    }
}

#[test]
fn report_states_the_causes_of_each_operation() {
    let write = |value: u32| Operation::new("a", "write", value).ok(());
    let read = |value: u32| Operation::new("b", "read", ()).ok(value);
    let operations = [write(1), write(2), read(2), read(1)].into_iter().zip(0..);
    let history: History = operations
        .map(|(operation, index)| operation.during(2 * index, 2 * index + 1))
        .collect();
    let options = Causal::new().only_marked_final(true);
    let report = history.check_causal(Model::Register, options, &Limits::default());
    let text = report.unwrap().violation.unwrap().to_string();
    let (message, operations) = text.split_once('\n').unwrap();
    assert!(message.starts_with("  WriteCORead: "), "{text}");
    assert_eq!(
        operations,
        "    #1 0..1         process a: write(1)
    #2 2..3         process a: write(2)
                      follows #1 in the same process
    #3 4..5         process b: read() -> 2
                      reads from #2
  > #4 6..7         process b: read() -> 1
                      follows #3 in the same process
                      reads from #1
",
        "{text}"
    );
}

#[track_caller]
fn assert_omits(report: &Report, name: &str, is_expected: bool) {
    if is_expected {
        assert_eq!(report.verdict, Conformance::Inconclusive, "{report}");
        assert_eq!(omitted(report), [name], "{report}");
    } else {
        report.assert_conforms();
    }
}

#[test]
fn omission_is_allowed_only_by_its_own_name() {
    let history = History::from_iter([add(0).failed(), read(1).ok(0)]);
    let report = check(&history.clone().allow("no_read"), Model::Counter);
    assert_omits(&report, "no_update", true);
    let report = check(&history.allow("no_update"), Model::Counter);
    report.assert_conforms();
    assert!(report.to_string().contains("allowed no_update"), "{report}");
}

#[test]
fn lost_update_without_a_final_read_is_inconclusive() {
    let element = |position, element: u8| at(position, "add", json!(element)).ok(());
    let history = History::from_iter([element(0, 1), read(1).ok(json!([])), element(2, 2)]);
    let limits = Limits::default();
    for only_marked in [false, true] {
        let eventual = Eventual::new().only_marked_final(only_marked);
        let causal = Causal::new().only_marked_final(only_marked);
        for report in [
            history.check_eventual(Model::Set, eventual, &limits),
            history.check_causal(Model::Set, causal, &limits),
        ] {
            assert_omits(&report.unwrap(), "no_final_read", !only_marked);
        }
    }
}

#[test]
fn search_for_views_is_inconclusive_at_its_work_limit_which_a_timeout_replaces() {
    let options = Eventual::new().only_marked_final(true);
    for (timeout, unfinished_keys, limit) in [
        (None, 1, None),
        (Some(Duration::from_secs(1)), 0, Some(Stop::Time)),
    ] {
        let limits = Limits {
            timeout,
            ..Limits::default()
        };
        let report = subset_sum().check_eventual(Model::Counter, options, &limits);
        let report = report.unwrap();
        assert_eq!(report.verdict, Conformance::Inconclusive, "{report}");
        assert_eq!(
            (report.unfinished_keys, report.limit),
            (unfinished_keys, limit)
        );
    }
}

#[test]
fn key_without_updates_needs_no_final_read() {
    for report in reports(&[read(0).key("other").ok(0), add(1).ok(()), read(2).ok(1)]) {
        report.assert_conforms();
    }
}

#[test]
fn history_is_inconclusive_if_updates_were_attempted_and_none_took_effect() {
    let write = |position| at(position, "write", json!(1));
    let limits = Limits::default();
    for (operations, is_vacuous) in [
        (vec![write(0).failed(), read(1).ok(())], true),
        (vec![write(0), read(1).ok(())], true),
        (vec![write(0), read(1).ok(1)], false),
        (
            vec![write(0).failed(), write(1).ok(()), read(2).ok(1)],
            false,
        ),
    ] {
        let history = History::from_iter(operations);
        for report in [
            history.check(Model::Register, &limits),
            history.check_eventual(Model::Register, Eventual::new(), &limits),
            history.check_causal(Model::Register, Causal::new(), &limits),
        ] {
            assert_omits(&report.unwrap(), "no_update", is_vacuous);
        }
    }
    for (count, is_vacuous) in [(0, true), (1, false)] {
        for report in reports(&[add(0), read(1).ok(count)]) {
            assert_omits(&report, "no_update", is_vacuous);
        }
    }
    let mismatch = sequence([("cas", json!([2, 1]), json!(false))]);
    assert_omits(&check(&mismatch, Model::Register), "no_update", true);
}

/// A flag with the functions `raise` and `look`.
struct Flag;

impl Sequential for Flag {
    type State = bool;
    type Call = Effect<bool>;

    fn initial(&self) -> bool {
        false
    }

    fn call(&self, operation: &Operation) -> Result<Option<Self::Call>, String> {
        Ok(match &*operation.function {
            "raise" => Some(Effect::Overwrite(true)),
            _ => operation.result.as_bool().map(Effect::Read),
        })
    }

    fn apply(&self, state: &bool, call: &Self::Call) -> Option<bool> {
        match call {
            Effect::Read(seen) => (seen == state).then_some(*state),
            _ => Some(true),
        }
    }
}

#[test]
fn custom_specification_is_inconclusive_if_no_update_took_effect() {
    let first = |function| at(0, function, Value::Null);
    for (operation, is_raised, is_vacuous) in [
        (first("raise").failed(), false, true),
        (first("raise"), false, true),
        (first("raise"), true, false),
        (first("raise").ok(()), true, false),
        (first("look").failed(), false, false),
    ] {
        let history = History::from_iter([operation, at(1, "look", Value::Null).ok(is_raised)]);
        let report = history.check_with(&Flag, &Limits::default()).unwrap();
        assert_omits(&report, "no_update", is_vacuous);
    }
}

#[test]
fn equal_times_are_inconclusive_only_if_they_hide_an_order_that_matters() {
    let write = |process, end| Operation::new(process, "write", 1).during(0, end).ok(());
    let read = |process, end| Operation::new(process, "read", ()).during(0, end);
    let unset_calls = (1..12)
        .map(|end| read(end, end).ok(()))
        .chain([write(0, 1)]);
    for (operations, is_vacuous) in [
        (vec![write(0, 0), read(1, 0).ok(())], true),
        (unset_calls.collect(), true),
        (vec![write(0, 5), read(1, 5).ok(())], false),
        (vec![write(0, 0), read(0, 0).ok(1)], false),
        (
            vec![
                write(0, 0).key(0),
                read(0, 0).key(0).ok(1),
                read(1, 0).key(1).ok(()),
                read(2, 0).key(1).ok(()),
            ],
            false,
        ),
    ] {
        let report = check(&History::from_iter(operations), Model::Register);
        assert_omits(&report, "no_order", is_vacuous);
    }
}
