//! The `value` of a completion may be an update's argument or its result, and both readings are checked.

use super::*;

use Conformance::{Conforms, Inconclusive, Refused};

/// Parses operations such as `add nil ok 1; read nil ok 1`, each of its own process.
fn parse(operations: &str) -> History {
    let mut log = String::new();
    for (process, operation) in operations.split("; ").enumerate() {
        let [function, argument, outcome, value] = Vec::from_iter(operation.split(' '))[..] else {
            panic!("{operation} does not have four words");
        };
        log += &format!(
            "{process} :invoke :{function} {argument}\n{process} :{outcome} :{function} {value}\n"
        );
    }
    History::parse("h", log.as_bytes()).unwrap()
}

/// Returns the reports of linearizability and of eventual consistency, for the inferred model.
fn reports(operations: &str) -> Vec<Result<Report, LogError>> {
    let history = parse(operations);
    let model = history.infer_model().expect(operations);
    let limits = Limits::default();
    vec![
        history.check(model, &limits),
        history.check_eventual(model, Eventual::new(), &limits),
    ]
}

#[test]
#[rustfmt::skip]
fn history_conforms_if_every_plausible_reading_does() {
    for (operations, verdict, reading) in [
        ("add nil ok 1; add nil ok 2; read nil ok 2", Inconclusive, "result"),
        ("add nil ok 1; add nil ok 2; read nil ok 3", Inconclusive, "argument"),
        ("add nil ok 1; add nil ok 1; read nil ok 2", Conforms, "argument"),
        ("add nil ok true; read nil ok 1", Conforms, "result"),
        ("add nil ok true; read nil ok 2", Refused, "result"),
        ("write 1 ok \"OK\"; write nil ok \"OK\"; read nil ok nil", Inconclusive, "result"),
        ("write [7,1] ok [7,1]; write [7,nil] ok [7,1]; read [7,nil] ok [7,nil]", Inconclusive, "result"),
        ("add nil ok 5; read nil ok [5]", Conforms, "argument"),
        ("add nil ok 5; read nil ok []", Refused, "argument"),
    ] {
        for report in reports(operations) {
            let report = report.unwrap();
            assert_eq!(report.verdict, verdict, "{operations}: {report}");
            assert_eq!(omitted(&report) == ["ambiguous_value"], verdict == Inconclusive, "{operations}: {report}");
            let note = format!("is read as the {reading}");
            assert!(report.to_string().contains(&note), "{operations}: {report}");
        }
    }
}

#[test]
fn refusal_has_the_reading_that_explains_more() {
    let history = parse("add nil ok 1; add nil ok 2; read nil ok 2; add nil ok 3; read nil ok 2");
    let violation = check(&history, Model::Counter).violation.unwrap();
    assert_eq!(violation.operations[violation.culprit].process, "4");
}

#[test]
#[rustfmt::skip]
fn value_of_an_unknown_outcome_counts_unless_it_is_an_error() {
    for (operations, verdict, omitted) in [
        ("add 5 ok 5; remove nil info 5; read nil ok []", Some(Conforms), 0),
        ("add \"a\" ok \"a\"; remove nil info \"a\"; read nil ok []", Some(Conforms), 0),
        ("write nil info \"a\"; read nil ok \"a\"", Some(Conforms), 0),
        ("write [7,nil] info [7,1]; read [7,nil] ok [7,1]", Some(Conforms), 0),
        ("add nil ok 5; add nil info 20; read nil ok 25", Some(Conforms), 0),
        ("add nil ok 5; add nil info 20; read nil ok 6", Some(Refused), 0),
        ("add nil ok nil; add nil info :timeout; read nil ok 2", Some(Conforms), 0),
        ("add nil ok 5; add nil info :timeout; read nil ok 5", Some(Inconclusive), 1),
        ("add nil ok 5; add nil info :timeout; read nil ok 25", None, 0),
        ("write nil ok \"a\"; write nil info :timeout; read nil ok \"b\"", None, 0),
    ] {
        for report in reports(operations) {
            let found = report.as_ref().ok().map(|report| (report.verdict, report.counts.omitted));
            assert_eq!(found, verdict.map(|verdict| (verdict, omitted)), "{operations}: {report:?}");
        }
    }
}
