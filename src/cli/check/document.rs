//! The JSON document `concord.check/1`: a [`Report`], and the fields that concern no single run.

use concord_checker::engine::Report;
use serde::Serialize;
use serde_json::Value;

#[derive(Serialize)]
pub(super) struct Document<'a> {
    #[serde(flatten)]
    report: &'a Report,
    /// Only the watchdog has a warning that concerns no single run, and it writes a document of its own.
    warnings: [&'a str; 0],
    #[serde(skip_serializing_if = "Option::is_none")]
    audit: Option<Value>,
    /// The runs that `--no-comparisons` has skipped, if that flag was given.
    #[serde(skip_serializing_if = "Option::is_none")]
    skipped_comparisons: Option<&'a [String]>,
}

pub(super) fn of<'a>(
    report: &'a Report,
    skipped_comparisons: Option<&'a [String]>,
) -> Document<'a> {
    let audits = report.runs.iter().flat_map(|run| &run.audits);
    Document {
        report,
        warnings: [],
        audit: audits.map(|audit| audit.json.clone()).reduce(total),
        skipped_comparisons,
    }
}

/// Returns the coverage of two audits together.
fn total(mut first: Value, second: Value) -> Value {
    for (name, field) in first.as_object_mut().into_iter().flatten() {
        *field = match field.as_u64().zip(second[name].as_u64()) {
            Some((first, second)) => (first + second).into(),
            None => (*field == true || second[name] == true).into(),
        };
    }
    first
}
