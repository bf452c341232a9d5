use std::io::BufRead;

use super::*;

fn parse(text: &str) -> Result<History, LogError> {
    History::parse("h", text.as_bytes())
}

fn verdict(text: &str) -> Conformance {
    check(&parse(text).unwrap(), Model::Register).verdict
}

#[test]
fn events_are_paired_by_process() {
    let history = parse(
        "{:process 0, :type :invoke, :f :write, :value 1}
         {:process :nemesis, :type :info, :f :start}
         {:process 1, :type :invoke, :f :cas, :value [1 2]}
         {:process 2, :type :invoke, :f :write, :value 3}
         {:process 1, :type :info, :f :cas, :value :timed-out}
         {:process 2, :type :fail, :f :write, :value 3}
         {:process 2, :type :invoke, :f :read, :value nil, :final? true}
         {:process 2, :type :ok, :f :read, :value 2}\n",
    )
    .unwrap();
    let read = &history.operations()[3];
    let lines = (read.invoked.line, read.completed.as_ref().unwrap().line);
    assert_eq!((lines, read.is_final), ((Some(7), Some(8)), true));
    assert_eq!(
        check(&history, Model::Register).to_string(),
        "h: conforms (register, linearizable), 4 operations: 1 ok, 1 failed, 2 unknown; 1 ignored; 1 constrained the verdict\n"
    );
}

#[test]
fn independent_tuples_are_keys_and_other_pairs_are_values() {
    let log = |read: &str, result: &str| {
        format!(
            "0 :invoke :write [1 5]\n0 :ok :write [1 5]\n0 :invoke :read {read}\n0 :ok :read {result}\n"
        )
    };
    assert_eq!(verdict(&log("[1 nil]", "[1 5]")), Conformance::Conforms);
    // The read of another key cannot see the write.
    assert_eq!(
        verdict(&log("[2 nil]", "[2 nil]")),
        Conformance::Inconclusive
    );
    assert_eq!(verdict(&log("[2 nil]", "[2 5]")), Conformance::Refused);
    assert_eq!(verdict(&log("nil", "[1 5]")), Conformance::Conforms);
    assert_eq!(verdict(&log("nil", "[2 nil]")), Conformance::Refused);
    assert!(parse(&log("[1 nil]", "[2 5]")).is_err());
    assert!(parse(&log("[1 nil]", "[1 5]").replace("write [1 5]", "write 5")).is_err());
}

#[test]
fn intervals_are_closed_and_compared_exactly() {
    for (end, start, expected) in [
        ("5", "5", Conformance::Conforms),
        ("5", "5.0", Conformance::Conforms),
        ("5", "5.25", Conformance::Refused),
        ("-0.5", "-0.25", Conformance::Refused),
        (
            "1800000000000000001",
            "\"1800000000000000002\"",
            Conformance::Refused,
        ),
        // The read needs no update, and none is known to have succeeded.
        ("null", "6", Conformance::Inconclusive),
    ] {
        let text = format!(
            r#"[{{"op": "get", "start": {start}, "end": 2e18, "value": null}},
                {{"op": "put", "call": -1, "return": {end}, "value": 1}}]"#
        );
        assert_eq!(verdict(&text), expected, "{text}");
    }
}

#[test]
fn logs_of_clients_are_merged_by_time() {
    let read = "{:process 0 :type :invoke :f :read :time 3}\n{:process 0 :type :ok :f :read :value 1 :time 4}\n";
    let write = "{:process 0 :type :invoke :f :write :value 1 :time 1}\n{:process 0 :type :ok :f :write :time 2}\n";
    let merged = |texts: [&str; 2]| {
        let sources = texts.map(|text| {
            (
                "h".to_owned(),
                Box::new(text.as_bytes()) as Box<dyn BufRead>,
            )
        });
        History::from_sources(sources, &Limits::default())
    };
    let history = merged([read, write]).unwrap();
    check(&history, Model::Register).assert_conforms();
    assert_eq!(history.operations()[1].process, "0 of h");
    assert_eq!(verdict(&[read, write].concat()), Conformance::Conforms);
    let error = merged([read, &write.replace(":time 2", "")]).unwrap_err();
    assert!(error.why.contains("no field \"time\""), "{error}");
}

#[test]
fn a_torn_file_is_incomplete() {
    let text = "{:process 0 :type :invoke :f :read}\n{:process 0 :type :o";
    assert_eq!(verdict(text), Conformance::Incomplete);
}

#[test]
fn errors_name_file_line_and_cause() {
    let invoke = "{:process 0 :type :invoke :f :add :key 0}\n";
    for (second, why) in [
        (
            invoke,
            "process 0 has not completed its operation at h, line 1",
        ),
        ("{:process 1 :type :ok :f :read}", "has not invoked"),
        (
            "{:process 0 :type :ok :f :write}",
            "differs from the invocation",
        ),
        (
            "{:process 0 :type :ok :f :add :key 1}",
            "differs from the invocation",
        ),
        ("{:process 0 :type :done :f :read}", "\"type\" is \"done\""),
        ("{:process 1 :type :invoke}", "no field \"f\""),
        ("{:type :invoke :f :read}", "no field \"process\""),
        ("{:process 1 :f :read}", "expected a \"type\""),
        (
            "{:f :read :call :noon}",
            "\"call\" is \"noon\", expected a number",
        ),
    ] {
        let error = parse(&format!("{invoke}{second}\n")).unwrap_err();
        assert!(
            error.place == "h, line 2" && error.why.contains(why),
            "{error}"
        );
    }
    for text in ["", "[]", "{:process :nemesis :type :info :f :stop}\n"] {
        assert_eq!(
            parse(text).unwrap_err().to_string(),
            "h: the history has no client operations"
        );
    }
}

#[test]
fn unsupported_format_error_suggests_a_pattern() {
    let why = parse("Once upon a time\nthere was a log.\n")
        .unwrap_err()
        .why;
    assert!(
        why.contains("EDN or Jepsen's text log: read it with a mapping whose `pattern`"),
        "{why}"
    );
}
