//! A field that a verdict needs is read exactly or reported, and no other field matters.

use super::*;

use Conformance::{Conforms, Refused};

/// Parses EDN records that are separated by `;` and written without braces.
fn parse(records: &str) -> Result<History, LogError> {
    let lines = records
        .split(';')
        .map(|record| format!("{{{}}}\n", record.trim()));
    History::parse("h", String::from_iter(lines).as_bytes())
}

/// Checks a history at a level: `linearizable`, `eventual`, `marked` for only marked final reads, `sessions` or `causal`.
fn verdict(model: Model, level: &str, records: &str) -> Result<Conformance, LogError> {
    let history = parse(records)?;
    let limits = Limits::default();
    let options = Eventual::new()
        .only_marked_final(level == "marked")
        .monotonic_reads(level == "sessions");
    let report = match level {
        "linearizable" => history.check(model, &limits),
        "causal" => history.check_causal(model, Causal::new(), &limits),
        _ => history.check_eventual(model, options, &limits),
    };
    Ok(report?.verdict)
}

#[track_caller]
fn assert_error(model: Model, level: &str, records: &str, line: u64, name: &str) {
    let error = verdict(model, level, records).expect_err(records);
    let is_expected = error.place == format!("h, line {line}") && error.why.contains(name);
    assert!(is_expected, "{records}: {error}");
}

const WRITE: &str = ":process 0 :f :write :value 1 :call 0 :return 1";
const READ: &str = ":process 1 :f :read :value 1 :call 2 :return 3";

#[test]
fn needed_field_that_is_missing_or_unclear_is_named() {
    for (third, name) in [
        // Missing.
        (":f :read :call 4 :return 5", "\"output\""),
        (":f :read :value 1 :call 4", "\"return\""),
        (":f :write :value 2 :type :ok :call 4", "\"return\""),
        (":value 2 :call 4 :return 5", "\"f\""),
        // Misspelled.
        (":f :write :vlaue 2 :call 4 :return 5", "\"vlaue\""),
        (":f :read :got 1 :call 4 :return 5", "\"got\""),
        (":f :write :value 2 :call 4 :retrun 5", "\"retrun\""),
        (":f :write :value 2 :call 4 :finished 5", "\"finished\""),
        (
            ":f :write :value 2 :call 4 :return 5 :tpye :fail",
            "\"tpye\"",
        ),
        (":f :write :value 2 :call 4 :return 5 :ok false", "\"ok\""),
        (
            ":f :cas :value [1 2] :call 4 :return 5 :type :ok :swapped false",
            "\"swapped\"",
        ),
        (":f :read :value nil :call 4 :return 5 :Key 1", "\"Key\""),
        (
            ":process 2 :f :read :value 1 :type :ok :cal 4 :return 5",
            "\"call\"",
        ),
        // Under two names.
        (
            ":f :read :value 1 :output 2 :call 4 :return 5",
            "\"output\" is 2 but \"value\" is 1",
        ),
        // Not understood.
        (
            ":f :write :value 2 :status 500 :call 4 :return 5",
            "\"status\" is 500",
        ),
        (
            ":f :write :value 2 :call 4 :return :soon",
            "\"return\" is \"soon\"",
        ),
        (
            ":f :cas :input [1 2] :output \"false\" :call 4 :return 5",
            "result of a cas",
        ),
        (
            ":f :cas :input [1 2] :output [false 1] :call 4 :return 5",
            "result of a cas",
        ),
        (
            ":f :read :value 1 :call \"2024-01-01T00:00:00Z\" :return 5",
            "not comparable",
        ),
    ] {
        let records = format!("{WRITE}; {READ}; {third}");
        assert_error(Model::Register, "linearizable", &records, 3, name);
    }
}

#[test]
fn duplicated_field_is_an_error_only_if_it_is_needed() {
    let check = |record: &str| {
        let text = format!(
            "{{\"f\":\"read\",\"call\":0,\"return\":1,\"value\":null}}\n{{{record},\"call\":2,\"return\":3}}\n"
        );
        let history = History::parse("h", text.as_bytes())?.allow("no_read");
        Ok::<_, LogError>(check(&history, Model::Register).verdict)
    };
    let error = check(r#""f":"read","value":1,"value":null"#).unwrap_err();
    assert!(error.why.contains("`value` is duplicated"), "{error}");
    for record in [
        r#""f":"read","value":null,"node":1,"node":2"#,
        r#""f":"read","value":1,"value":2,"type":"fail""#,
        r#""f":"write","value":1,"output":1,"output":2"#,
        r#""f":"write","value":1,"process":1,"process":2"#,
    ] {
        assert_eq!(check(record), Ok(Conforms), "{record}");
    }
}

#[test]
fn field_that_no_record_has_is_named() {
    for (model, records, line, name) in [
        (
            Model::Register,
            format!(":f :write :call 0 :return 1; {READ}"),
            1,
            "\"input\"",
        ),
        (
            Model::Register,
            format!("{WRITE}; :f :read :call 0 :return 1"),
            2,
            "\"output\"",
        ),
        (
            Model::Register,
            ":f :write :value 1 :call 0".to_owned(),
            1,
            "\"return\"",
        ),
        (
            Model::Register,
            format!(":f :cas :from 1 :to 2 :call 0 :return 1; {READ}"),
            1,
            "\"input\"",
        ),
        (
            Model::Counter,
            format!(":f :add :delta 5 :call 0 :return 1; {READ}"),
            1,
            "\"delta\"",
        ),
        (
            Model::Set,
            ":f :add :call 0 :return 1; :f :read :value [] :call 0 :return 1".to_owned(),
            1,
            "element",
        ),
        (Model::Kv, format!("{WRITE} :key 7; {READ}"), 2, "\"key\""),
    ] {
        assert_error(model, "linearizable", &records, line, name);
    }
}

#[test]
fn unneeded_fields_do_not_change_the_verdict() {
    for fields in [
        ":type :ok :status 200",
        ":type :ok :status \"200 OK\"",
        ":thread 9 :client \"c\"",
        ":op 17 :operation \"a-uuid\"",
        ":level :info :time :noon :index 7",
        ":final \"yes\"",
        ":start_time \"2024-01-01T00:00:00Z\"",
    ] {
        let records = format!("{WRITE} :result :done {fields}; {READ} {fields}");
        assert_eq!(
            verdict(Model::Register, "linearizable", &records),
            Ok(Conforms),
            "{fields}"
        );
    }
}

#[test]
fn legitimate_omissions_keep_their_verdicts() {
    let unset = ":f :read :call -2 :return -1";
    for (model, records, expected) in [
        (
            Model::Register,
            format!("{unset}; {WRITE}; {READ}"),
            Conforms,
        ),
        // A writer that omits nulls does so more than once.
        (
            Model::Register,
            format!("{unset}; {WRITE}; {READ}; :f :read :call 4 :return 5"),
            Refused,
        ),
        (
            Model::Register,
            format!("{unset}; {WRITE}; {READ}; :f :read :value 2 :call 4 :return 5"),
            Refused,
        ),
        (
            Model::Register,
            format!("{WRITE}; {READ}; :f :write :call 4 :return 5 :type :fail"),
            Conforms,
        ),
        (
            Model::Register,
            format!("{WRITE}; {READ}; :f :read :call 4 :error :timeout"),
            Conforms,
        ),
        (
            Model::Register,
            format!("{WRITE}; {READ}; :f :write :value 2 :call 4 :return -1 :type :info"),
            Conforms,
        ),
        (
            Model::Counter,
            format!(":f :incr :request 9 :call 0 :return 1; {READ}"),
            Conforms,
        ),
        (
            Model::Counter,
            format!(":f :add :call 0 :return 1; {READ}"),
            Conforms,
        ),
        // Neither spare field has the type of the omitted one.
        (
            Model::Register,
            format!("{unset} :found false; {WRITE}; {READ}"),
            Conforms,
        ),
        (
            Model::Counter,
            format!(":f :add :by :admin :call 0 :return 1; {READ}"),
            Conforms,
        ),
        // Go omits the key 0.
        (
            Model::Kv,
            format!("{WRITE}; {READ}; :f :read :key 1 :value nil :call 4 :return 5"),
            Conforms,
        ),
    ] {
        assert_eq!(
            verdict(model, "linearizable", &records),
            Ok(expected),
            "{records}"
        );
    }
}

#[test]
fn violation_does_not_rest_on_a_missing_field() {
    let later = ":f :read :value 1 :call 6 :return 7";
    for (model, records, name) in [
        (
            Model::Register,
            format!(":f :write :call 4 :return 5; {WRITE}; {later}"),
            "\"input\"",
        ),
        (
            Model::Register,
            format!(":f :write :value 2 :error :timeout :call 4 :return 5; {WRITE}; {later}"),
            "\"type\"",
        ),
        (
            Model::Counter,
            format!(":f :add :call 4 :return 5; :f :add :value 1 :call 0 :return 1; {later}"),
            "\"input\"",
        ),
        (Model::Kv, ":f :get :input :x :output 1 :call 2 :return 3; :f :put :input [:x 1] :call 0 :return 1".to_owned(), "\"key\""),
    ] {
        assert_error(model, "linearizable", &records, 1, name);
    }
}

/// Returns whole operations in sequence, from pairs of a function and its fields.
fn in_sequence(operations: &[(&str, &str)]) -> String {
    let records = (0..)
        .step_by(2)
        .zip(operations)
        .map(|(time, (function, fields))| {
            format!(
                ":process 0 :f :{function} {fields} :call {time} :return {}",
                time + 1
            )
        });
    Vec::from_iter(records).join(";")
}

#[test]
fn amount_that_is_null_or_no_number_among_others_is_named() {
    for (function, other, amount, name) in [
        ("add", "add", "nil", "amount is null"),
        ("incr", "incr", "nil", "amount is null"),
        ("subtract", "add", "nil", "amount is null"),
        ("add", "add", "##NaN", "expected an integer"),
        ("add", "add", "\"2\"", "expected an integer"),
    ] {
        let records = in_sequence(&[
            (other, ":value 40"),
            (function, &format!(":value {amount}")),
            ("read", ":value 25"),
        ]);
        for level in ["linearizable", "eventual", "sessions"] {
            assert_error(Model::Counter, level, &records, 2, name);
        }
    }
}

#[test]
fn null_amount_of_an_event_is_unknown_in_both_readings() {
    let call = |function, invoked, completed| {
        let event = |kind, value| format!(":process 0 :type :{kind} :f :{function} :value {value}");
        format!("{}; {}", event("invoke", invoked), event("ok", completed))
    };
    for [first, second, read] in [
        [("40", "40"), ("nil", "nil"), ("nil", "25")],
        // The amounts are chosen late.
        [("nil", "40"), ("nil", "nil"), ("nil", "25")],
        // An add returns the new count.
        [("40", "40"), ("nil", "25"), ("nil", "25")],
        [
            ("[:k 40]", "[:k 40]"),
            ("[:k nil]", "[:k nil]"),
            ("[:k nil]", "[:k 25]"),
        ],
    ] {
        let calls = [("add", first), ("add", second), ("read", read)];
        let calls =
            calls.map(|(function, (invoked, completed))| call(function, invoked, completed));
        assert_error(
            Model::Counter,
            "linearizable",
            &calls.join(";"),
            3,
            "amount is null",
        );
    }
}

#[test]
fn default_amount_is_one() {
    for [first, second] in [
        [("add", ""), ("add", "")],
        [("add", ":value nil"), ("add", ":value nil")],
        [("add", ":value 1"), ("incr", ":value nil")],
        [("incr", ":value 1"), ("incr", "")],
    ] {
        for (count, expected) in [(":value 2", Conforms), (":value 3", Refused)] {
            let records = in_sequence(&[first, second, ("read", count)]);
            let report = check(&parse(&records).unwrap(), Model::Counter);
            assert_eq!(report.verdict, expected, "{records}");
            assert!(report.notes.is_empty(), "{report}");
        }
    }
}

#[test]
fn null_amount_that_no_violation_depends_on_is_a_note() {
    for (count, expected) in [(":value 40", Conforms), (":value 41", Refused)] {
        let records = in_sequence(&[("add", ":value 40"), ("read", count), ("add", ":value nil")]);
        let report = check(&parse(&records).unwrap(), Model::Counter);
        assert_eq!(report.verdict, expected);
        assert_eq!(
            report.notes,
            ["the amount of 1 update is null, and counts as 1, first at h, line 3"]
        );
    }
}

#[test]
fn null_element_of_a_set_does_not_hide_a_violation() {
    let records = in_sequence(&[
        ("add", ":value 1"),
        ("add", ":value nil"),
        ("read", ":value []"),
    ]);
    assert_eq!(verdict(Model::Set, "linearizable", &records), Ok(Refused));
}

#[test]
fn inference_names_an_amount_that_is_no_number() {
    let records = in_sequence(&[
        ("add", ":value 1"),
        ("add", ":value ##NaN"),
        ("read", ":value 2"),
    ]);
    let error = parse(&records).unwrap().infer_model().unwrap_err();
    assert_eq!(error.place, "h, line 2", "{error}");
}

#[test]
fn process_and_final_mark_are_needed_only_by_some_levels() {
    let add = ":process 0 :f :add :value 1 :call 0 :return 1";
    for (fields, name, needed_by) in [
        ("", "\"process\"", &["eventual", "sessions", "causal"][..]),
        (":final true", "\"process\"", &["sessions", "causal"]),
        (
            ":final true :proces 1",
            "\"proces\"",
            &["sessions", "causal"],
        ),
        (
            ":process 1 :final \"true\"",
            "\"final\"",
            &["eventual", "marked", "sessions", "causal"],
        ),
        (
            ":process 1 :is_final true",
            "\"is_final\"",
            &["eventual", "marked", "sessions", "causal"],
        ),
    ] {
        let records = format!("{add}; :f :read :value [1] :call 2 :return 3 {fields}");
        for level in ["linearizable", "eventual", "marked", "sessions", "causal"] {
            if needed_by.contains(&level) {
                assert_error(Model::Set, level, &records, 2, name);
            } else {
                assert_eq!(
                    verdict(Model::Set, level, &records),
                    Ok(Conforms),
                    "{level}: {fields}"
                );
            }
        }
    }
}

/// Returns the two events of an operation of process 0.
fn call(function: &str, invoked: &str, outcome: &str, completed: &str) -> String {
    format!(
        ":process 0 :type :invoke :f :{function} :value {invoked}; :process 0 :type :{outcome} :f :{function} :value {completed}"
    )
}

#[test]
fn completion_supplies_the_missing_values_of_an_update() {
    for (model, function, invoked, completed, read, result) in [
        (Model::Register, "write", "nil", "5", "nil", "5"),
        (
            Model::Register,
            "write",
            "[:k nil]",
            "[:k 5]",
            "[:k nil]",
            "[:k 5]",
        ),
        (Model::Register, "cas", "[nil nil]", "[nil 5]", "nil", "5"),
        (
            Model::Register,
            "write",
            "nil",
            "5 :key 1",
            "nil :key 1",
            "5",
        ),
        (Model::Set, "add", "nil", "5", "nil", "[5]"),
        (Model::Counter, "add", "nil", "5", "nil", "5"),
        (Model::Counter, "incr", "nil", "5", "nil", "1"),
        (Model::Register, "write", "4", "5", "nil", "4"),
    ] {
        let records = [
            call(function, invoked, "ok", completed),
            call("read", read, "ok", result),
        ]
        .join(";");
        let history = parse(&records).unwrap().allow("ambiguous_value");
        assert_eq!(check(&history, model).verdict, Conforms, "{records}");
    }
    let records = [
        call("write", "nil", "info", ":timeout"),
        call("write", "nil", "ok", "5"),
        call("read", "nil", "ok", "6"),
    ];
    assert_error(
        Model::Register,
        "linearizable",
        &records.join(";"),
        1,
        "\"value\"",
    );
}

#[test]
#[rustfmt::skip]
fn first_name_of_a_field_counts_and_the_other_is_reported() {
    for (third, expected, ignored) in [
        (":f :read :op :write :value 1", Conforms, "op"),
        (":f :read :op :write :value 2", Refused, "op"),
        (":f :cas :value [3 2] :type :fail :status :ok", Conforms, "status"),
        (":f :cas :value [3 2] :type :ok :status :fail", Refused, "status"),
        (":f :read :value nil :start 0", Refused, "start"),
        (":f :write :value 1 :input 2", Conformance::Inconclusive, "value"),
        (":f :write :value 2 :outcome :fail :status :ok", Conformance::Inconclusive, "status"),
    ] {
        let history = parse(&format!("{WRITE}; {READ}; {third} :process 2 :call 4 :return 5")).unwrap();
        let report = check(&history, Model::Register);
        assert_eq!(report.verdict, expected, "{third}: {report}");
        assert!(report.to_string().contains(&format!("\"{ignored}\" is ignored")), "{report}");
    }
}

#[test]
fn results_that_may_be_unchecked_are_omissions() {
    let swap = ":f :cas :input [1 2] :output true :call 2 :return 3";
    for (last, name) in [
        (":f :cas :input [2 3] :call 4 :return 5", "no_cas_result"),
        (":f :read :output 9 :call 4 :return nil", "no_return_time"),
    ] {
        let report = check(
            &parse(&format!("{WRITE}; {swap}; {last}")).unwrap(),
            Model::Register,
        );
        assert_eq!(report.verdict, Conformance::Inconclusive, "{report}");
        assert_eq!(omitted(&report), [name], "{report}");
    }
    let mismatch = format!("{WRITE}; {swap}; :f :cas :input [1 3] :call 4 :return 5");
    assert_error(Model::Register, "linearizable", &mismatch, 3, "\"output\"");
}

#[test]
fn missing_field_of_a_later_update_does_not_hide_a_violation() {
    let records =
        format!("{WRITE}; :f :read :value 2 :call 2 :return 3; :f :write :call 4 :return 5");
    assert_eq!(
        verdict(Model::Register, "linearizable", &records),
        Ok(Refused)
    );
}

#[test]
fn final_membership_tests_must_cover_every_element() {
    let adds = ":f :add :value 1 :call 0 :return 1; :f :add :value 2 :call 0 :return 1";
    let test = |element| {
        format!(":f :contains :input {element} :output true :call 2 :return 3 :final true")
    };
    for (tests, unchecked) in [(test(1), 1), (format!("{}; {}", test(1), test(2)), 0)] {
        let history = parse(&format!("{adds}; {tests}")).unwrap();
        let report = history.check_eventual(Model::Set, Eventual::new(), &Limits::default());
        assert_eq!(
            report.unwrap().convergence.unwrap().unchecked_keys,
            unchecked
        );
    }
}

#[test]
fn options_of_a_read_are_not_taken_for_its_key() {
    for input in ["{}", "[]", "{:consistency :quorum}", ":quorum"] {
        let records =
            format!("{WRITE} :node 1; :f :read :input {input} :output nil :call 2 :return 3");
        assert_eq!(
            verdict(Model::Register, "linearizable", &records),
            Ok(Refused),
            "{input}"
        );
    }
    let reads = ":f :read :input :x :output 1 :call 2 :return 3; :f :read :input :y :output nil :call 4 :return 5";
    assert_error(
        Model::Register,
        "linearizable",
        &format!("{WRITE} :register :x; {reads}"),
        3,
        "\"key\"",
    );
}

#[test]
fn misspelled_type_in_a_text_log_is_named() {
    let log =
        "0\t:invoke\t:read\tnil\n0\t:okay\t:read\t7\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\tnil\n";
    let error = History::parse("h", log.as_bytes()).unwrap_err();
    assert!(error.why.contains("\"type\" is \"okay\""), "{error}");
}

#[test]
fn reads_that_never_return_are_unknown() {
    let pending = ":process 0 :type :invoke :f :read";
    let records = [
        pending,
        &call("write", "[1 5]", "ok", "[1 5]"),
        &call("read", "[1 nil]", "ok", "[1 5]"),
        pending,
    ];
    let report = check(&parse(&records.join(";")).unwrap(), Model::Register);
    assert_eq!((report.verdict, report.counts.unknown), (Conforms, 2));
}

#[test]
fn times_of_events_are_needed_only_to_reorder_them() {
    let records = |times: [&str; 4]| {
        let events = [
            call("read", "nil", "ok", "1"),
            call("write", "1", "ok", "1"),
        ]
        .join(";");
        let events = events
            .split(';')
            .zip(times)
            .map(|(event, time)| format!("{event} :time {time}"));
        Vec::from_iter(events).join(";")
    };
    let verdict = |times| verdict(Model::Register, "linearizable", &records(times));
    let dates = [
        "\"2024-01-01T01:00:03+01:00\"",
        "\"2024-01-01T00:00:04Z\"",
        "\"2024-01-01T00:00:01Z\"",
        "\"2024-01-01T00:00:02Z\"",
    ];
    let reordered = check(&parse(&records(dates)).unwrap(), Model::Register);
    reordered.assert_conforms();
    assert!(
        reordered.notes[0].contains("ordered by their times"),
        "{reordered}"
    );
    assert_eq!(verdict(["1", ":noon", "nil", "4"]), Ok(Refused));
    assert_error(
        Model::Register,
        "linearizable",
        &records(["3", "4", "1", ":noon"]),
        4,
        "\"time\" is \"noon\"",
    );
    assert_error(
        Model::Register,
        "linearizable",
        &records(["3", "4", "nil", "2"]),
        3,
        "\"time\"",
    );
}

#[test]
fn model_is_inferred_only_if_the_history_decides_it() {
    for (operations, expected) in [
        (&[("write", "1"), ("read", "1")][..], Ok(Model::Register)),
        (&[("put", "\"\""), ("get", "nil")], Ok(Model::Kv)),
        (&[("write", "1"), ("append", "2")], Ok(Model::Kv)),
        (&[("broadcast", "1")], Ok(Model::Set)),
        (&[("add", "1"), ("read", "[]")], Ok(Model::Set)),
        (&[("add", "\"a\"")], Ok(Model::Set)),
        (&[("add", "1"), ("remove", "1")], Ok(Model::Set)),
        (&[("add", "-1"), ("read", "0")], Ok(Model::Counter)),
        (&[("incr", "1")], Ok(Model::Counter)),
        (
            &[("add", "1"), ("read", "nil")],
            Err("fits the models set, counter"),
        ),
        (&[("read", "1")], Err("fits the models")),
        (
            &[("set", "\"\""), ("read", "nil"), ("get", "nil")],
            Err("register and kv"),
        ),
        (
            &[("add", "1"), ("read", "1"), ("read", "[1]")],
            Err("neither"),
        ),
        (
            &[("add", "1"), ("write", "1")],
            Err("\"write\" and the earlier ones"),
        ),
        (&[("txn", "[]")], Err("no model has the function \"txn\"")),
    ] {
        let records = operations
            .iter()
            .map(|(function, value)| format!(":f :{function} :value {value} :call 0 :return 1"));
        let inferred = parse(&Vec::from_iter(records).join(";"))
            .unwrap()
            .infer_model();
        match expected {
            Ok(model) => assert_eq!(inferred, Ok(model), "{operations:?}"),
            Err(why) => assert!(
                inferred
                    .as_ref()
                    .is_err_and(|error| error.why.contains(why)),
                "{operations:?}: {inferred:?}"
            ),
        }
    }
}

#[test]
fn value_parses_from_json_or_edn() {
    for (text, expected) in [
        ("-1", Some(json!(-1))),
        ("null", Some(Value::Null)),
        ("nil", Some(Value::Null)),
        ("{\"a\": [1.0]}", Some(json!({"a": [1]}))),
        ("{:a [1 2]}", Some(json!({"a": [1, 2]}))),
        ("", None),
        ("1 2", None),
        ("[1", None),
        ("1 :other 2", None),
    ] {
        assert_eq!(parse_value(text), expected, "{text}");
    }
}
