//! The JSON document `concord.check/1`: a [`Report`], plus fields that cannot be added to its exhaustive public types.

use concord_checker::engine::{Judgement, Report, Run};
use concord_search::assurance::Assurance;
use serde::Serialize;
use serde_json::Value;

use super::Finished;

#[derive(Serialize)]
pub(super) struct Document<'a> {
    schema: &'a str,
    verdict: Judgement,
    seconds: f64,
    runs: Vec<AssuredRun<'a>>,
    /// The warnings that concern no single run.
    warnings: Vec<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    audit: Option<Value>,
    /// The runs that `--no-comparisons` has skipped, if that flag was given.
    #[serde(skip_serializing_if = "Option::is_none")]
    skipped_comparisons: Option<&'a [String]>,
}

#[derive(Serialize)]
struct AssuredRun<'a> {
    #[serde(flatten)]
    run: &'a Run,
    #[serde(flatten)]
    assurance: &'a Option<Assurance>,
    #[serde(skip_serializing_if = "Option::is_none")]
    hint: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    caveat: Option<&'a str>,
}

pub(super) fn of<'a>(
    report: &'a Report,
    done: &'a [Finished],
    warning: Option<&'a str>,
    skipped_comparisons: Option<&'a [String]>,
) -> Document<'a> {
    let runs = done.iter().map(|done| AssuredRun {
        run: &done.outcome.run,
        assurance: &done.assurance,
        hint: done.hint(),
        caveat: done.caveat,
    });
    let audits = done.iter().flat_map(Finished::audits);
    Document {
        schema: &report.schema,
        verdict: report.verdict,
        seconds: report.seconds,
        runs: runs.collect(),
        warnings: Vec::from_iter(warning),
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
