//! JUnit reports: a suite for each model, and a case for each run, log or history.
//!
//! A command [begins](begin) with a report that says that it did not finish, which remains if the process is killed. Its
//! results replace that report, and [`finish`] adds the error with which it ends.

use std::cell::Cell;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use concord_checker::engine::{Judgement, Run};
use concord_search::counterexample::text::{States, tell};
use concord_search::readable::visible_lines;
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite, XmlString};

use super::Check;
use super::failures::{stop_reason, unexpected, why};
use crate::{exit, files, text};

/// The name of the suite and the case that stand for the command itself.
const COMMAND: &str = "command";

thread_local! {
    /// The results that the command of this thread has saved, for [`finish`].
    static RESULTS: Cell<Option<Report>> = const { Cell::new(None) };
}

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
pub(super) fn write(file: &Path, check: &Check, done: &[Run], seconds: f64) -> Result<()> {
    let mut report = Report::new(xml(&format!("{} {}", check.program, check.subcommand())));
    report.set_time(Duration::from_secs_f64(seconds));
    for runs in done.chunk_by(|a, b| a.model == b.model) {
        let mut suite = TestSuite::new(xml(&runs[0].model));
        let seconds = runs.iter().map(|run| run.seconds).sum();
        suite.set_time(Duration::from_secs_f64(seconds));
        suite.add_test_cases(runs.iter().map(|run| case(check, run)));
        report.add_test_suite(suite);
    }
    save(file, report)
}

/// Writes the report of `command` on files that were checked against one model.
pub(crate) fn write_files(
    file: &Path,
    command: &str,
    model: &str,
    cases: &[FileCase],
) -> Result<()> {
    let time = cases.iter().map(|case| case.time).sum();
    let mut suite = TestSuite::new(xml(model));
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
        let mut test = TestCase::new(xml(&case.name), status);
        test.set_classname(xml(model)).set_time(case.time);
        // The report of a pass says what was left unchecked.
        if case.code == exit::HOLDS {
            test.set_system_out(xml(&case.text));
        }
        suite.add_test_case(test);
    }
    let mut report = Report::new(xml(command));
    report.set_time(time).add_test_suite(suite);
    save(file, report)
}

fn save(file: &Path, report: Report) -> Result<()> {
    files::write(file, &report.to_string()?)?;
    RESULTS.set(Some(report));
    Ok(())
}

/// Writes the report of a command that did not finish. Fails if the file cannot be written, so that a bad path fails before
/// the search.
pub(crate) fn begin(file: &Path) -> Result<()> {
    // A stream would keep this report in front of the final one.
    if files::is_stream(file) {
        return Ok(());
    }
    let why = "the command did not finish";
    write_error(file, Report::new(COMMAND), "unfinished", why)
}

/// Like [`begin`], but before the command starts, so that it ignores an error.
pub(crate) fn begin_early(file: &Path) {
    RESULTS.take();
    // The command may yet create the file's directory, and reports a bad path itself.
    let _ = begin(file);
}

/// Makes sure that the report of a command that ended with this exit code and this error does not look like a success.
pub(crate) fn finish(file: &Path, code: u8, error: Option<&str>) {
    let results = RESULTS.take();
    let shows_failure = results
        .as_ref()
        .is_some_and(|it| it.failures + it.errors > 0);
    let (kind, why) = match (code, error) {
        (exit::INTERNAL, Some(error)) => ("internal", error),
        (_, Some(error)) => ("unusable", error),
        (exit::INTERRUPTED, _) => ("interrupted", "the command was interrupted"),
        _ if code == exit::HOLDS || shows_failure => return,
        _ => ("unfinished", "the command did not finish"),
    };
    let can_write = if files::is_stream(file) {
        // A log gets a second report rather than end with a success.
        results.is_none() || file.is_file() && !shows_failure
    } else {
        files::is_replaceable(file)
    };
    if can_write {
        let report = results.unwrap_or_else(|| Report::new(COMMAND));
        // The exit code already reports a failure, which may be this very file.
        let _ = write_error(file, report, kind, why);
    }
}

/// Reports the finished runs of a command that is ended in the middle of its work, and why it is.
pub(crate) fn abandon(file: &Path, runs: &[Run], is_interrupted: bool, why: &str) {
    let mut report = Report::new(COMMAND);
    for runs in runs.chunk_by(|a, b| a.model == b.model) {
        let mut suite = TestSuite::new(xml(&runs[0].model));
        for run in runs {
            let status = match run.judgement() {
                Judgement::Pass => TestCaseStatus::success(),
                Judgement::Fail => failed(NonSuccessKind::Failure, &run.failures().join("; "), ""),
                Judgement::Inconclusive => failed(NonSuccessKind::Error, "inconclusive", ""),
            };
            suite.add_test_case(case_of(run, status));
        }
        report.add_test_suite(suite);
    }
    let kind = if is_interrupted {
        "interrupted"
    } else {
        "unfinished"
    };
    // The exit code already reports a failure, which may be this very file.
    let _ = write_error(file, report, kind, why);
}

/// Writes a report with a further suite, whose only case is an error of the command itself.
fn write_error(file: &Path, mut report: Report, kind: &str, why: &str) -> Result<()> {
    let mut status = failed(
        NonSuccessKind::Error,
        why.lines().next().unwrap_or_default(),
        why,
    );
    status.set_type(kind);
    let mut case = TestCase::new(COMMAND, status);
    case.set_classname(COMMAND);
    let mut suite = TestSuite::new(COMMAND);
    suite.add_test_case(case);
    report.add_test_suite(suite);
    files::write(file, &report.to_string()?)
}

/// Returns whether a regular file begins as a JUnit report does.
pub(crate) fn is_report(file: &Path) -> bool {
    let head = files::head(file);
    head.starts_with(b"<?xml") && String::from_utf8_lossy(&head).contains("<testsuite")
}

/// Escapes a name or a text. `quick_junit` would drop control characters, and keep the noncharacters that XML forbids.
fn xml(text: &str) -> XmlString {
    visible_lines(text).into()
}

fn case(check: &Check, run: &Run) -> TestCase {
    let reproduce = || format!("reproduce: {}", check.command(run));
    let status = match run.judgement() {
        Judgement::Pass => TestCaseStatus::success(),
        Judgement::Fail => {
            let parts = unexpected(run).into_iter().map(|found| {
                let explanation = run.explanations.get(&found.property);
                let lines = tell(found, explanation, States::Changes);
                let lines: String = lines.iter().map(|line| format!("{line}\n")).collect();
                let cause = explanation.map_or("", |it| &it.cause);
                let heading = format!("{}: {cause}", found.property);
                format!("{}\n{lines}", heading.trim_end())
            });
            let steps: String = parts.collect();
            let why = why(run).join("; ");
            failed(NonSuccessKind::Failure, &why, &(steps + &reproduce()))
        }
        // An inconclusive run must not look like success.
        Judgement::Inconclusive => failed(
            NonSuccessKind::Error,
            &stop_reason(check, run),
            &reproduce(),
        ),
    };
    let mut case = case_of(run, status);
    let mut caveats = Vec::from_iter(run.caveat.map(str::to_owned));
    caveats.extend(text::caveats(run));
    if !caveats.is_empty() {
        case.set_system_out(xml(&caveats.join("\n")));
    }
    case
}

fn case_of(run: &Run, status: TestCaseStatus) -> TestCase {
    let mut case = TestCase::new(xml(&run.variant), status);
    case.set_classname(xml(&run.model));
    case.set_time(Duration::from_secs_f64(run.seconds));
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
    status.set_message(xml(why));
    status.set_description(xml(description));
    status
}
