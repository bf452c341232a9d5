//! Alters traces so that their results are wrong or their lines are malformed.

use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use serde_json::{Map, Value, json};

use crate::members::backwards;

/// One line of a trace.
#[derive(Clone, Debug)]
pub struct Line {
    pub op: &'static str,
    pub args: Value,
    pub result: Result<Value, &'static str>,
}

impl Line {
    /// Returns the line as a step of a trace.
    pub fn json(&self) -> Value {
        match &self.result {
            Ok(value) => json!({"op": self.op, "args": self.args, "returns": value}),
            Err(code) => json!({"op": self.op, "args": self.args, "fails": code}),
        }
    }
}

/// Defines the tests that a sample trace conforms and that each of its lines matters.
///
/// The sample must have `steps` steps and more than `alterations` altered results. For the other
/// arguments see [`assert_each_malformed_line_is_unusable`] and [`assert_form_does_not_matter`].
#[macro_export]
macro_rules! sample_tests {
    (
        sample: $sample:expr,
        verdict: $verdict:expr,
        steps: $steps:literal,
        alterations: $alterations:literal,
        wrong: $wrong:expr,
        optional: $optional:expr,
        equivalents: $equivalents:expr,
    ) => {
        #[test]
        fn the_sample_conforms() {
            assert_eq!($verdict($sample), concat!("conforms ", $steps));
        }

        #[test]
        fn each_altered_result_of_the_sample_diverges_at_its_line() {
            let count = $crate::alterations::assert_each_altered_result_diverges($sample, $verdict);
            assert!(count > $alterations, "{count}");
        }

        #[test]
        fn each_malformed_sample_line_is_reported_with_its_field() {
            $crate::alterations::assert_each_malformed_line_is_unusable(
                $sample,
                &$wrong.into(),
                &$optional,
                $verdict,
            );
        }

        #[test]
        fn each_truncated_sample_line_is_unusable() {
            $crate::alterations::assert_each_cut_line_is_unusable($sample, $verdict);
        }

        #[test]
        fn trace_formatting_does_not_affect_the_verdict() {
            $crate::alterations::assert_form_does_not_matter(
                $sample,
                $steps,
                &$equivalents,
                $verdict,
            );
        }
    };
}

/// Asserts that `trace` conforms regardless of line endings, member order and blank lines,
/// and that its system-specific `equivalents` conform too.
pub fn assert_form_does_not_matter(
    trace: &str,
    steps: usize,
    equivalents: &[String],
    verdict: impl Fn(&str) -> String,
) {
    let windows = trace.replace('\n', "\r\n");
    let forms = [
        trace.trim_end().to_owned(),
        windows.trim_end().to_owned(),
        windows,
        backwards(trace),
        format!("{trace}\n \r\n\n"),
        format!(" \n{}", trace.replace('\n', "\n \t\r\n\n")),
    ];
    for form in forms.iter().chain(equivalents) {
        assert_eq!(verdict(form), format!("conforms {steps}"), "{form}");
    }
}

/// Returns the trace with one line, numbered from 1, replaced by `text`.
pub fn with(trace: &str, line: usize, text: &str) -> String {
    let mut lines: Vec<&str> = trace.lines().collect();
    lines[line - 1] = text;
    lines.join("\n") + "\n"
}

/// Returns the steps of a trace with their line numbers.
pub fn steps(trace: &str) -> impl Iterator<Item = (usize, Value)> {
    let lines = (1..).zip(trace.lines()).skip(1);
    lines.map(|(line, text)| (line, serde_json::from_str(text).expect("a trace is JSON")))
}

/// Asserts that each altered result of a trace diverges at its line, and returns the number of alterations.
pub fn assert_each_altered_result_diverges(trace: &str, verdict: impl Fn(&str) -> String) -> usize {
    let mut alterations = 0;
    for (line, step) in steps(trace) {
        let expected = format!("diverges {line} {}", step["op"].as_str().expect("an op"));
        for result in altered_results(&step) {
            let mut wrong = step.clone();
            replace_result(&mut wrong, result);
            let text = wrong.to_string();
            assert_eq!(verdict(&with(trace, line, &text)), expected, "{text}");
            alterations += 1;
        }
    }
    alterations
}

fn replace_result(step: &mut Value, result: Map<String, Value>) {
    let members = step.as_object_mut().expect("a step is an object");
    members.remove("returns");
    members.remove("fails");
    members.extend(result);
}

/// Asserts that the verdict names a random line once its result is altered, and once an argument is malformed.
pub fn assert_a_spoilt_line_is_named(
    lines: &[Line],
    rng: &mut ChaCha8Rng,
    verdict: impl Fn(Vec<Value>) -> String,
) {
    let right: Vec<Value> = lines.iter().map(Line::json).collect();
    let at = rng.random_range(0..lines.len());
    let step = &right[at];
    let number = at + 2;

    let wrong = altered_results(step);
    let mut altered = right.clone();
    replace_result(
        &mut altered[at],
        wrong[rng.random_range(0..wrong.len())].clone(),
    );
    assert_eq!(
        verdict(altered),
        format!("diverges {number} {}", lines[at].op),
        "{step}"
    );

    let args = Vec::from_iter(step["args"].as_object().expect("an object").keys());
    let name = match args.len() {
        0 => "unknown",
        count => args[rng.random_range(0..count)],
    };
    let mut malformed = right.clone();
    malformed[at]["args"][name] = json!(1.5);
    assert_eq!(
        verdict(malformed),
        format!("unusable {number} args.{name}"),
        "{step}"
    );
}

/// Asserts that each step is reported as unusable, with the field's name, if a field is missing or unknown or if an
/// argument is replaced by `wrong`, a value of no argument's type. The `optional` fields may be missing.
pub fn assert_each_malformed_line_is_unusable(
    trace: &str,
    wrong: &Value,
    optional: &[&str],
    verdict: impl Fn(&str) -> String,
) {
    for (line, step) in steps(trace) {
        let unusable = |step: &Value, field: &str| {
            let text = step.to_string();
            let expected = format!("unusable {line} {field}");
            assert_eq!(verdict(&with(trace, line, &text)), expected, "{text}");
        };
        let without = |names: &[&str]| {
            let mut step = step.clone();
            let members = step.as_object_mut().expect("a step is an object");
            members.retain(|name, _| !names.contains(&name.as_str()));
            step
        };
        unusable(&without(&["op"]), "op");
        unusable(&without(&["args"]), "args");
        unusable(&without(&["returns", "fails"]), "returns");
        let mut unknown = step.clone();
        unknown["op"] = json!(format!("un{}", step["op"].as_str().expect("an op")));
        unusable(&unknown, "op");
        for name in step["args"].as_object().expect("an object").keys() {
            let mut changed = step.clone();
            changed["args"][name] = wrong.clone();
            unusable(&changed, &format!("args.{name}"));
            if !optional.contains(&name.as_str()) {
                let args = changed["args"].as_object_mut().expect("an object");
                args.remove(name);
                unusable(&changed, &format!("args.{name}"));
            }
        }
    }
}

/// Asserts that each line of a trace is unusable if it is cut short.
pub fn assert_each_cut_line_is_unusable(trace: &str, verdict: impl Fn(&str) -> String) {
    for (line, text) in (1..).zip(trace.lines()) {
        for kept in (1..text.len()).step_by(7) {
            let cut = with(trace, line, &text[..kept]);
            assert_eq!(verdict(&cut), format!("unusable {line} "), "{cut}");
        }
    }
}

/// Returns the results that differ from a step's result in one number, string, flag or element.
pub fn altered_results(step: &Value) -> Vec<Map<String, Value>> {
    let results = match step["fails"].as_str() {
        Some(code) => vec![
            ("fails", json!(format!("{code}x"))),
            ("fails", json!("")),
            ("returns", json!(code)),
            ("returns", Value::Null),
        ],
        None => {
            let values = altered(&step["returns"]).into_iter();
            let values = values.map(|value| ("returns", value));
            values.chain([("fails", json!("node_down"))]).collect()
        }
    };
    let results = results.into_iter();
    results
        .map(|(kind, value)| Map::from_iter([(kind.to_owned(), value)]))
        .collect()
}

/// Returns the values that differ from `value` in one number, string, flag or element.
fn altered(value: &Value) -> Vec<Value> {
    match value {
        Value::Null => vec![json!(0), json!({})],
        Value::Bool(flag) => vec![json!(!flag)],
        Value::Number(number) => {
            let other = match number.as_u64() {
                Some(number) => json!(number ^ 1),
                None => json!(0),
            };
            let fraction = number.as_f64().map(|number| number + 0.5);
            vec![other, json!(fraction), json!(number.to_string())]
        }
        Value::String(text) => vec![json!(format!("{text}0")), Value::Null],
        Value::Array(items) => {
            let inner = (0..items.len()).flat_map(|at| {
                let changed = altered(&items[at]).into_iter().map(move |item| (at, item));
                changed.map(|(at, item)| {
                    let mut items = items.clone();
                    items[at] = item;
                    Value::Array(items)
                })
            });
            let longer = [items.clone(), vec![json!("more")]].concat();
            let shorter = items.split_last().map(|(_, rest)| json!(rest));
            inner.chain([json!(longer)]).chain(shorter).collect()
        }
        Value::Object(members) => {
            let inner = members.iter().flat_map(|(name, value)| {
                altered(value).into_iter().map(|value| {
                    let mut members = members.clone();
                    members.insert(name.clone(), value);
                    Value::Object(members)
                })
            });
            let fewer = members.keys().map(|name| {
                let mut members = members.clone();
                members.remove(name);
                Value::Object(members)
            });
            let mut more = members.clone();
            more.insert("more".into(), json!(1));
            inner.chain(fewer).chain([Value::Object(more)]).collect()
        }
    }
}
