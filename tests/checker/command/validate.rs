//! A log is inconclusive if lines were skipped or nothing was compared, unless that omission is allowed.

use std::fs;

use concord_logs::conformance::{Conformance, Log};
use serde_json::{Value, json};

use super::*;

const PUSH: &str = "line = [{ kind = 'Push' }]";

/// Asserts the exit code of a validation with these flags, and the same verdict of the library. Returns the report.
#[track_caller]
fn assert_code(mapping: &str, text: &str, flags: &str, code: u8) -> String {
    let mut log = Log::default()
        .text("log", text)
        .mapped(mapping.parse().unwrap());
    if flags.contains("--strict") {
        log = log.strict();
    }
    if let Some((_, name)) = flags.split_once("--allow ") {
        log = log.allow(name);
    }
    let validated = queue(3, 3).observed_by(log).unwrap();
    assert_eq!(
        validated.verdict == Conformance::Conforms,
        code == 0,
        "{validated}"
    );

    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("log"), text).unwrap();
    fs::write(directory.path().join("mapping"), mapping).unwrap();
    let arguments = format!(
        "validate q {0}/log --mapping {0}/mapping {flags}",
        directory.path().display()
    );
    let models = [concord_checker::registry::model("q", queue(3, 3))];
    command(&models, arguments.trim_end(), code);
    validated.to_string()
}

/// Asserts that a log conforms only if the omission with this name is allowed, or in any case if there is none.
#[track_caller]
fn assert_omits(mapping: &str, text: &str, omission: Option<&str>) {
    let Some(name) = omission else {
        assert_code(mapping, text, "", 0);
        return;
    };
    assert_contains(&assert_code(mapping, text, "", 3), name);
    assert_code(mapping, text, "--allow other", 3);
    assert_code(mapping, text, &format!("--strict --allow {name}"), 0);
}

fn span(id: &str, time: u64) -> Value {
    json!({ "traceId": "1", "spanId": id, "name": "Push", "startTimeUnixNano": time })
}

fn export(spans: &[Value]) -> String {
    json!({ "resourceSpans": [{ "scopeSpans": [{ "spans": spans }] }] }).to_string()
}

#[test]
fn skipped_text_is_inconclusive_unless_the_mapping_ignores_it() {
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
        assert_omits(&mapping, log, Some("skipped_text"));
        assert_omits(
            &format!("{mapping}ignore_text = 'other'"),
            log,
            Some("skipped_text"),
        );
        assert_omits(&format!("{mapping}ignore_text = '^{skipped}$'"), log, None);
    }
}

#[test]
fn record_without_a_rule_is_inconclusive() {
    let mut span = span("a", 1);
    span["events"] = json!([{ "name": "note" }]);
    let log = export(&[span]);
    let rules = "{ when.name = 'Push', kind = 'Push' }";
    assert_omits(&format!("line = [{rules}]"), &log, Some("skipped_record"));
    assert_omits(
        &format!("line = [{rules}, {{ ignore = true }}]"),
        &log,
        None,
    );
}

#[test]
fn unused_rule_fails_only_a_strict_validation() {
    let mapping = "line = [{ when.n = 1, kind = 'Push' }, { when.n = 2, kind = 'Drop' }]";
    let log = "{\"n\":1}\n";
    assert_contains(&assert_code(mapping, log, "", 0), "applied to no line");
    assert_code(mapping, log, "--strict", 3);
}

#[test]
fn repeated_span_conforms_only_if_it_is_a_copy() {
    let mapping = "line = [{ kind = '$name' }]";
    let mut spans = [span("a", 1), span("a", 1)];
    assert_omits(mapping, &export(&spans), None);
    spans[1]["name"] = json!("Drop");
    assert_omits(mapping, &export(&spans), Some("skipped_span"));
}

#[test]
fn log_is_inconclusive_if_no_line_says_anything() {
    for (rule, omission) in [
        ("state = {}", Some("no_constraint")),
        ("kind = '*'", Some("no_constraint")),
        ("state = 0", None),
        ("kind = '*', after = 1", None),
    ] {
        assert_omits(&format!("line = [{{ {rule} }}]"), "{}\n", omission);
    }
}

#[test]
fn log_is_inconclusive_if_equal_times_leave_the_lines_unordered() {
    let omission = Some("no_order");
    assert_omits(PUSH, &export(&[span("a", 1), span("b", 2)]), None);
    for time in [0, 7] {
        let mut spans = [span("a", time), span("b", time)];
        assert_omits(PUSH, &export(&spans), omission);
        spans[1]["parentSpanId"] = json!("a");
        assert_omits(PUSH, &export(&spans), None);
    }
    let mapping = format!("node = '$node'\nclock = '$clock'\n{PUSH}");
    for (node, time, omission) in [(1, 0, omission), (1, 1, None), (0, 0, None)] {
        let log = json!([{ "node": 0, "clock": [0, 0] }, { "node": node, "clock": [0, time] }]);
        assert_omits(&mapping, &log.to_string(), omission);
    }
}

#[test]
fn log_is_inconclusive_if_patterns_only_nest_empty_objects() {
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
        let log = Log::default().text("log", format!("{line}\n"));
        let validated = Check::new(Constant).observed_by(log).unwrap();
        assert_eq!(validated.verdict, expected, "{line}: {validated}");
    }
}
