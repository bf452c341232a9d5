//! `validate --strict` fails on skipped lines and on vacuous passes.

use std::fs;

use concord_checker::conformance::{Conformance, Log};
use serde_json::{Value, json};

use super::*;

const PUSH: &str = "line = [{ kind = 'Push' }]";

/// Asserts that a log conforms, and that a strict validation fails with this warning, or else passes.
#[track_caller]
fn assert_strict(mapping: &str, text: &str, warning: Option<&str>) {
    let log = Log::default()
        .text("log", text)
        .mapped(mapping.parse().unwrap());
    let validated = queue(3, 3).observed_by(log.strict()).unwrap();
    assert_eq!(
        validated.verdict == Conformance::Conforms,
        warning.is_none(),
        "{validated}"
    );

    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("log"), text).unwrap();
    fs::write(directory.path().join("mapping"), mapping).unwrap();
    let arguments = format!(
        "validate q {0}/log --mapping {0}/mapping",
        directory.path().display()
    );
    let models = [concord_checker::model("q", queue(3, 3))];
    assert_contains(
        &command(&models, &arguments, 0),
        warning.unwrap_or("conforms"),
    );
    command(
        &models,
        &format!("{arguments} --strict"),
        warning.map_or(0, |_| 3),
    );
}

fn span(id: &str, time: u64) -> Value {
    json!({ "traceId": "1", "spanId": id, "name": "Push", "startTimeUnixNano": time })
}

fn export(spans: &[Value]) -> String {
    json!({ "resourceSpans": [{ "scopeSpans": [{ "spans": spans }] }] }).to_string()
}

#[test]
fn strict_fails_on_skipped_text_unless_the_mapping_ignores_it() {
    let metrics =
        export(&[span("a", 1)]) + r#"{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{}]}]}]}"#;
    for (format, log, skipped) in [
        (r"pattern = '^n (?<n>\d+)$'", "n 1\nn -5\n", "n -5"),
        (r"pattern = 'n (?<n>\d+)'", "n 1e9\n", "e9"),
        ("format = 'logfmt'", "n=1\npanic\n", "panic"),
        ("format = 'slog'", "n=1\npanic\n", "panic"),
        ("", "1 :ok :push 1\npanic\n", "panic"),
        ("", &metrics, "metrics"),
    ] {
        let mapping = format!("{format}\n{PUSH}\n");
        assert_strict(&mapping, log, Some(skipped));
        assert_strict(
            &format!("{mapping}ignore_text = 'other'"),
            log,
            Some(skipped),
        );
        assert_strict(&format!("{mapping}ignore_text = '^{skipped}$'"), log, None);
    }
}

#[test]
fn strict_fails_on_a_record_without_a_rule_but_not_on_an_unused_rule() {
    let mut span = span("a", 1);
    span["events"] = json!([{ "name": "note" }]);
    let log = export(&[span]);
    let rules = "{ when.name = 'Push', kind = 'Push' }, { when.name = 'Drop', kind = 'Drop' }";
    assert_strict(&format!("line = [{rules}]"), &log, Some("no rule"));
    assert_strict(
        &format!("line = [{rules}, {{ ignore = true }}]"),
        &log,
        None,
    );
}

#[test]
fn strict_accepts_a_repeated_span_only_if_it_is_a_copy() {
    let mapping = "line = [{ kind = '$name' }]";
    let mut spans = [span("a", 1), span("a", 1)];
    assert_strict(mapping, &export(&spans), None);
    spans[1]["name"] = json!("Drop");
    assert_strict(mapping, &export(&spans), Some("an earlier span has its id"));
}

#[test]
fn strict_fails_if_no_line_says_anything() {
    for (rule, warning) in [
        ("state = {}", Some("nothing was compared")),
        ("kind = '*'", Some("nothing was compared")),
        ("state = 0", None),
        ("kind = '*', after = 1", None),
    ] {
        assert_strict(&format!("line = [{{ {rule} }}]"), "{}\n", warning);
    }
}

#[test]
fn strict_fails_if_equal_times_leave_the_lines_unordered() {
    let warning = Some("all times are equal");
    assert_strict(PUSH, &export(&[span("a", 1), span("b", 2)]), None);
    for time in [0, 7] {
        let mut spans = [span("a", time), span("b", time)];
        assert_strict(PUSH, &export(&spans), warning);
        spans[1]["parentSpanId"] = json!("a");
        assert_strict(PUSH, &export(&spans), None);
    }
    let mapping = format!("node = '$node'\nclock = '$clock'\n{PUSH}");
    for (node, time, warning) in [(1, 0, warning), (1, 1, None), (0, 0, None)] {
        let log = json!([{ "node": 0, "clock": [0, 0] }, { "node": node, "clock": [0, time] }]);
        assert_strict(&mapping, &log.to_string(), warning);
    }
}

#[test]
fn strict_fails_if_patterns_only_nest_empty_objects() {
    struct Constant;

    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct Lists {
        a: Vec<u32>,
    }

    impl Model for Constant {
        type State = Lists;
        type Action = ();

        fn init_states(&self) -> Vec<Lists> {
            vec![Lists { a: vec![7] }]
        }

        fn actions(&self, _: &Lists, _: &mut Vec<()>) {}

        fn next_state(&self, _: &Lists, (): ()) -> Option<Lists> {
            None
        }
    }

    for (pattern, expected) in [
        (json!({}), Conformance::Inconclusive),
        (json!({ "0": {}, "len": {} }), Conformance::Inconclusive),
        (json!({ "#optional": {} }), Conformance::Inconclusive),
        (json!({ "0": {}, "len": 1 }), Conformance::Conforms),
        (json!({ "has": {} }), Conformance::Conforms),
        (json!([{}]), Conformance::Conforms),
    ] {
        let line = json!({ "state": { "a": pattern } });
        let log = Log::default().text("log", format!("{line}\n")).strict();
        let validated = Check::new(Constant).observed_by(log).unwrap();
        assert_eq!(validated.verdict, expected, "{line}: {validated}");
    }
}
