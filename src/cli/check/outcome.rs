//! Prints the report of a check after its last run, and chooses the exit code.

use std::time::Duration;

use anyhow::{Error, Result};
use concord_checker::engine::{Judgement, Report, Run};
use concord_search::error::SearchError;
use concord_search::limits::Stop;

use super::plan::Plan;
use super::{Verbosity, claims, document, failures, github, junit, maxima, summary};
use crate::options::Format;
use crate::text::Layout;
use crate::{Console, exit};

/// The result of executing a plan.
pub(super) struct Outcome {
    pub(super) plan: Plan,
    /// The runs that have ended, in the order of the plan.
    pub(super) runs: Vec<Run>,
    pub(super) elapsed: Duration,
    pub(super) ending: Ending,
}

pub(super) enum Ending {
    /// The runs have ended without an error. An interrupt or `--fail-fast` may have cancelled the later ones.
    Finished,
    /// An interrupt has ended the wait for the other processes of a distributed search.
    NotStarted,
    /// An error has ended the check.
    Failed(Error),
}

impl Outcome {
    /// Prints the report, writes the JUnit file, and returns the exit code.
    pub(super) fn print(self, console: &mut Console<'_>) -> Result<u8> {
        let plan = &self.plan;
        let seconds = self.elapsed.as_secs_f64();
        match self.ending {
            Ending::Finished => plan.print_report(self.runs, rounded(seconds), console),
            Ending::NotStarted => Ok(exit::INTERRUPTED),
            // The loss of another process says nothing about the model.
            Ending::Failed(error)
                if matches!(error.downcast_ref(), Some(SearchError::Lost { .. })) =>
            {
                console.error(error);
                console.note(match plan.check.resume_hint() {
                    Some(command) => format!("restart all processes, this one with: {command}"),
                    None => "with --checkpoint DIR such a check can be resumed".to_owned(),
                });
                Ok(exit::INCONCLUSIVE)
            }
            Ending::Failed(error) => {
                plan.print_partial_report(self.runs, seconds, console)?;
                Err(error)
            }
        }
    }
}

impl Plan {
    /// Reports a check that has ended without an error, and returns its exit code.
    fn print_report(&self, runs: Vec<Run>, seconds: f64, console: &mut Console<'_>) -> Result<u8> {
        let is_interrupted = runs.iter().any(|run| run.stop == Some(Stop::Interrupt));
        let mut report = Report::new(runs, seconds);
        // The interrupted run may have passed, but the later runs never started.
        if is_interrupted && report.verdict == Judgement::Pass {
            report.verdict = Judgement::Inconclusive;
        }
        if let Some(file) = &self.check.junit {
            junit::write(file, &self.check, &report.runs, seconds)?;
        }
        if let Some((job, run)) = self.check.job.as_ref().zip(report.runs.first()) {
            job.report(&self.check, run)?;
        }
        match self.check.format {
            Format::Json => {
                console.print_document(&document::of(&report, self.skipped.as_deref()))?
            }
            Format::Human => self.print_text(&report, console)?,
        }
        if console.owns_process {
            github::annotate(&self.check, &report, console)?;
        }
        Ok(if is_interrupted {
            exit::INTERRUPTED
        } else {
            report.exit_code()
        })
    }

    /// Reports the runs that have ended before an error, so that the error of one model hides no violation of another.
    /// The JUnit file gets all of them, and the console gets the failed ones.
    fn print_partial_report(
        &self,
        mut runs: Vec<Run>,
        seconds: f64,
        console: &mut Console<'_>,
    ) -> Result<()> {
        if let Some(file) = self.check.junit.as_ref().filter(|_| !runs.is_empty()) {
            junit::write(file, &self.check, &runs, seconds)?;
        }
        runs.retain(|run| run.judgement() == Judgement::Fail);
        // With `--format json`, standard output may hold only a document, and a check that ends in an error has none.
        if self.check.format == Format::Json {
            for run in &runs {
                console.error(format_args!("{} has failed its check", run.name()));
            }
        } else if !self.check.quiet {
            console.print(self.failures(&runs, console))?;
        }
        Ok(())
    }

    /// Prints the failures, the maxima, the extent of the passes, and the verdict.
    fn print_text(&self, report: &Report, console: &mut Console<'_>) -> Result<()> {
        let check = &self.check;
        let runs = &report.runs;
        let verbosity = check.verbosity(console);
        let shows_steps = verbosity != Verbosity::Verdict;
        if shows_steps {
            console.print(self.failures(runs, console))?;
            let explanations = runs.iter().flat_map(|run| run.explanations.values());
            check.filter.warn_unmatched(explanations, console);
        }
        let layout = shows_steps.then_some(Layout {
            states: check.states.states(),
            filter: &check.filter,
            terminal: console.width,
        });
        console.print(maxima::text(runs, layout, check.out.as_deref()))?;
        console.print(claims::text(check, verbosity, runs, console.width))?;
        for line in summary::qualifications(runs) {
            console.print(summary::caution(&line))?;
        }
        console.print(summary::without_comparisons(self.skipped.as_deref()))?;
        console.print(summary::text(report, self.run_count()))?;
        if verbosity == Verbosity::All {
            console.print(claims::explanations(runs, console.width))?;
        }
        Ok(())
    }

    /// Returns the text that explains the runs that have not passed.
    fn failures(&self, runs: &[Run], console: &Console<'_>) -> String {
        let rerun = self.registry.rerun_command();
        let verbosity = self.check.verbosity(console);
        failures::text(&self.check, &rerun, verbosity, runs, console.width)
    }
}

/// Rounds to milliseconds.
pub(super) fn rounded(seconds: f64) -> f64 {
    (seconds * 1000.0).round() / 1000.0
}
