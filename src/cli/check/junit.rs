//! JUnit reports: a suite for each model, and a case for each run, log or history.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use concord_checker::checker::{self, Judgement, States};
use concord_checker::readable::visible_lines;
use quick_junit::{NonSuccessKind, TestCase, TestCaseStatus, TestSuite};

use super::failures::{stop_reason, unexpected, why};
use super::{Check, Finished};
use crate::text::caveats;
use crate::{exit, files};

/// The result of checking a log or a history.
pub(crate) struct FileCase {
    pub(crate) name: String,
    /// The exit code that checking only this log or history would give.
    pub(crate) code: u8,
    /// The human-readable report. Its first line states the verdict.
    pub(crate) text: String,
    pub(crate) time: Duration,
}

/// Writes the report on all runs.
pub(super) fn write(file: &Path, check: &Check, done: &[Finished], seconds: f64) -> Result<()> {
    let mut report = quick_junit::Report::new(format!("{} {}", check.program, check.subcommand()));
    report.set_time(Duration::from_secs_f64(seconds));
    for runs in done.chunk_by(|a, b| a.outcome.run.model == b.outcome.run.model) {
        let mut suite = TestSuite::new(&runs[0].outcome.run.model);
        let seconds = runs.iter().map(|done| done.outcome.run.seconds).sum();
        suite.set_time(Duration::from_secs_f64(seconds));
        suite.add_test_cases(runs.iter().map(|done| case(check, done)));
        report.add_test_suite(suite);
    }
    save(file, &report)
}

/// Writes the report of `command` on files that were checked against one model.
pub(crate) fn write_files(
    file: &Path,
    command: &str,
    model: &str,
    cases: &[FileCase],
) -> Result<()> {
    let time = cases.iter().map(|case| case.time).sum();
    let mut suite = TestSuite::new(model);
    suite.set_time(time);
    for case in cases {
        let verdict = case.text.lines().next().unwrap_or_default();
        let mut status = match case.code {
            exit::HOLDS => TestCaseStatus::success(),
            exit::VIOLATED => failed(NonSuccessKind::Failure, verdict, &case.text),
            _ => failed(NonSuccessKind::Error, verdict, &case.text),
        };
        if case.code == exit::USAGE {
            status.set_type("unusable");
        }
        let mut test = TestCase::new(&case.name, status);
        test.set_classname(model).set_time(case.time);
        // The report of a pass says what was left unchecked.
        if case.code == exit::HOLDS {
            test.set_system_out(&case.text);
        }
        suite.add_test_case(test);
    }
    let mut report = quick_junit::Report::new(command);
    report.set_time(time).add_test_suite(suite);
    save(file, &report)
}

/// Writes a report. XML forbids two noncharacters even as references, and `quick_junit` lets them through.
fn save(file: &Path, report: &quick_junit::Report) -> Result<()> {
    let xml = report.to_string()?;
    let xml = xml
        .replace('\u{fffe}', "\\u{fffe}")
        .replace('\u{ffff}', "\\u{ffff}");
    files::write(file, &xml)
}

fn case(check: &Check, done: &Finished) -> TestCase {
    let run = &done.outcome.run;
    let reproduce = || format!("reproduce: {}", check.command(run));
    let status = match run.judgement() {
        Judgement::Pass => TestCaseStatus::success(),
        Judgement::Fail => {
            let parts = unexpected(done).into_iter().map(|found| {
                let explanation = done.explanations.get(&found.property);
                let lines = checker::tell(found, explanation, States::Changes);
                let lines: String = lines.iter().map(|line| format!("{line}\n")).collect();
                let cause = explanation.map_or_else(String::new, |it| visible_lines(&it.cause));
                let heading = format!("{}: {cause}", found.property);
                format!("{}\n{lines}", heading.trim_end())
            });
            let steps: String = parts.collect();
            let why = why(done).join("; ");
            failed(NonSuccessKind::Failure, &why, &(steps + &reproduce()))
        }
        // An inconclusive run must not look like success.
        Judgement::Inconclusive => failed(
            NonSuccessKind::Error,
            &stop_reason(check, done),
            &reproduce(),
        ),
    };
    let mut case = TestCase::new(&run.variant, status);
    case.set_classname(&run.model);
    case.set_time(Duration::from_secs_f64(run.seconds));
    let caveats = caveats(run, done.assurance.as_ref());
    if !caveats.is_empty() {
        case.set_system_out(caveats.join("\n"));
    }
    case
}

/// Returns a failed status with `why` as its message and the details as its description.
fn failed(kind: NonSuccessKind, why: &str, description: &str) -> TestCaseStatus {
    let ty = match kind {
        NonSuccessKind::Failure => "failure",
        NonSuccessKind::Error => "inconclusive",
    };
    let mut status = TestCaseStatus::non_success(kind);
    status.set_type(ty);
    status.set_message(why);
    status.set_description(description);
    status
}
