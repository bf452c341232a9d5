//! A report for continuous integration: a suite for each model, a case for each run.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use concord_checker::checker::{self, Judgement, States};
use quick_junit::{NonSuccessKind, TestCase, TestCaseStatus, TestSuite};

use super::failures::{stop_reason, unexpected, why};
use super::{Check, Finished};

/// Creates the file before anything is searched, so that a wrong name is known at once.
pub(super) fn create(file: &Path) -> Result<()> {
    File::create(file)
        .map(drop)
        .with_context(|| format!("cannot write {}", file.display()))
}

/// Writes the report on all runs.
pub(super) fn write(file: &Path, check: &Check, done: &[Finished], seconds: f64) -> Result<()> {
    let mut report = quick_junit::Report::new(format!("{} check", check.program));
    report.set_time(Duration::from_secs_f64(seconds));
    for runs in done.chunk_by(|a, b| a.outcome.run.model == b.outcome.run.model) {
        let mut suite = TestSuite::new(&runs[0].outcome.run.model);
        let seconds = runs.iter().map(|done| done.outcome.run.seconds).sum();
        suite.set_time(Duration::from_secs_f64(seconds));
        suite.add_test_cases(runs.iter().map(|done| case(check, done)));
        report.add_test_suite(suite);
    }
    let context = || format!("cannot write {}", file.display());
    let written = File::create(file).with_context(context)?;
    report.serialize(written).with_context(context)
}

fn case(check: &Check, done: &Finished) -> TestCase {
    let run = &done.outcome.run;
    let status = match run.judgement() {
        Judgement::Pass => TestCaseStatus::success(),
        Judgement::Fail => {
            let parts = unexpected(done).into_iter().map(|found| {
                let explanation = done.explanations.get(&found.property);
                let lines = checker::tell(found, explanation, States::Changes);
                let lines: String = lines.iter().map(|line| format!("{line}\n")).collect();
                format!("{}:\n{lines}", found.property)
            });
            let steps = parts.collect();
            let why = why(done).join("; ");
            failed(NonSuccessKind::Failure, why, steps, check.command(run))
        }
        // What is not known must not look like success.
        Judgement::Inconclusive => failed(
            NonSuccessKind::Error,
            stop_reason(check, done),
            String::new(),
            check.command(run),
        ),
    };
    let mut case = TestCase::new(&run.variant, status);
    case.set_classname(&run.model);
    case.set_time(Duration::from_secs_f64(run.seconds));
    case
}

/// The cause stands once, as the message; the text below it has what led there.
fn failed(kind: NonSuccessKind, why: String, steps: String, command: String) -> TestCaseStatus {
    let ty = match kind {
        NonSuccessKind::Failure => "failure",
        NonSuccessKind::Error => "inconclusive",
    };
    let mut status = TestCaseStatus::non_success(kind);
    status.set_type(ty);
    status.set_message(why);
    status.set_description(format!("{steps}reproduce: {command}"));
    status
}
