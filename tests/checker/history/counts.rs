//! Under linearizability, the result of a counter's update is the count.

use super::*;

use Conformance::{Conforms, Refused};

/// Checks sequential operations with these fields, which a mapping translates.
fn checked(mapping: &str, records: &[&str]) -> Result<Report, LogError> {
    let mut text = String::new();
    for (call, fields) in (0..).step_by(2).zip(records) {
        let end = call + 1;
        text += &format!("{{:process {call} :call {call} :return {end} {fields}}}\n");
    }
    let mapping = format!("format = 'edn'\n{mapping}").parse()?;
    let source = Box::new(text.as_bytes()) as Box<dyn std::io::BufRead>;
    let limits = Limits::default();
    let history = History::from_mapped_sources([("h".to_owned(), source)], &mapping, &limits)?;
    history.check(Model::Counter, &limits)
}

#[test]
#[rustfmt::skip]
fn output_of_an_update_is_compared_with_the_count() {
    let old = "counter_output = 'old'";
    for (mapping, records, verdict) in [
        ("", &[":f :inc :output 1", ":f :inc :output 2"][..], Conforms),
        ("", &[":f :inc :output 1", ":f :inc :output 1", ":f :read :output 2"], Refused),
        ("", &[":f :add :input 5 :result 5", ":f :dec :input 2 :result 3"], Conforms),
        ("", &[":f :add :input 5 :result 5", ":f :dec :input 2 :result 7"], Refused),
        ("", &[":f :inc :output 0", ":f :inc :output 1"], Refused),
        (old, &[":f :inc :output 0", ":f :dec :output 1"], Conforms),
        (old, &[":f :inc :output 1", ":f :inc :output 2"], Refused),
        ("counter_output = 'ignored'", &[":f :inc :output 200", ":f :read :output 1"], Conforms),
        // Acknowledgements are no counts.
        ("", &[":f :inc :output :ok", ":f :inc :output true", ":f :inc :output nil", ":f :inc :output 4"], Conforms),
        // An update with an unknown outcome has no result, and takes effect at most once.
        ("", &[":f :inc :type :info :output 9", ":f :inc :output 1", ":f :inc :output 3"], Conforms),
        ("", &[":f :inc :type :info", ":f :inc :output 2", ":f :inc :output 4"], Refused),
        ("", &[":f :inc :input 1 :value 7", ":f :read :output 1"], Conforms),
        ("fields.output = '$value'", &[":f :inc :input 1 :value 7", ":f :read :value 1"], Refused),
    ] {
        let report = checked(mapping, records).unwrap();
        assert_eq!(report.verdict, verdict, "{mapping} {records:?}: {report}");
    }
}

#[test]
fn value_of_an_add_in_jepsen_is_no_result() {
    let add = "0 :invoke :add 2\n0 :ok :add 2\n";
    let log = add.repeat(2) + "0 :invoke :read nil\n0 :ok :read 4\n";
    let report = check(
        &History::parse("h", log.as_bytes()).unwrap(),
        Model::Counter,
    );
    report.assert_conforms();
    assert!(report.notes.is_empty(), "{report}");
}

#[test]
fn count_that_is_no_integer_is_an_error() {
    for record in [":f :inc :output \"1\"", ":f :inc :output 1.5"] {
        let error = checked("", &[record]).unwrap_err();
        assert!(error.why.contains("expected an integer"), "{error}");
    }
    let error = checked("counter_output = 'previous'", &[]).unwrap_err();
    assert!(error.why.contains("`old`"), "{error}");
}

#[test]
fn recorded_result_is_the_new_count_unless_the_history_says_otherwise() {
    let mut history = sequence([0, 1].map(|count| ("increment", Value::Null, json!(count))));
    let report = check(&history, Model::Counter);
    assert_eq!(report.verdict, Refused);
    assert!(report.to_string().contains("counter_output"), "{report}");
    history.set_counter_output(CounterOutput::Old);
    check(&history, Model::Counter).assert_conforms();
}
