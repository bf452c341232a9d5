//! The JSON document `concord.check/1`: a [`Report`], plus fields that cannot be added to its exhaustive public types.

use concord_checker::checker::{Assurance, Judgement, Report, Run};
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
    audit: Option<&'a Value>,
}

#[derive(Serialize)]
struct AssuredRun<'a> {
    #[serde(flatten)]
    run: &'a Run,
    #[serde(flatten)]
    assurance: &'a Option<Assurance>,
}

pub(super) fn of<'a>(
    report: &'a Report,
    done: &'a [Finished],
    warning: Option<&'a str>,
    audit: Option<&'a Value>,
) -> Document<'a> {
    let runs = done.iter().map(|done| AssuredRun {
        run: &done.outcome.run,
        assurance: &done.assurance,
    });
    Document {
        schema: &report.schema,
        verdict: report.verdict,
        seconds: report.seconds,
        runs: runs.collect(),
        warnings: Vec::from_iter(warning),
        audit,
    }
}
