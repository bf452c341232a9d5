//! `check --bound NAME=A,B,C` and `check --format csv`: a table with a row for each run and size.
//!
//! A model keeps its memoized steps and its maxima between runs, and the peak memory of a process never falls. Each row
//! therefore runs in a process of its own: this program again, with the same arguments, and a [`Job`] in its environment.

mod process;
mod rows;

use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::{env, fs};

use anyhow::{Context as _, Result, ensure};
use concord_checker::engine::Run;
use concord_search::counterexample::format::{CORRECT, run_name};
use concord_search::readable::escape;
use serde::{Deserialize, Serialize};

use super::{Check, Output, summary};
use crate::options::{BoundChange, BoundList};
use crate::registry::{Registry, Selected};
use crate::text::BOLD;
use crate::{Console, exit};
use rows::Findings;

/// The environment variable that holds the [`Job`] of a row's process.
const JOB: &str = "CONCORD_ROW";
const MAX_SIZES: usize = 1_000;

/// The part of the command line that one row checks.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Job {
    model: String,
    variant: String,
    /// The changes that the model accepts.
    bounds: Vec<BoundChange>,
    /// The names of `--property` that the run has.
    properties: Vec<String>,
    /// The file that receives the [`Findings`]. The model's code may print to standard output.
    file: PathBuf,
}

impl Job {
    /// Removes all runs but this job's.
    pub(super) fn select(&self, selected: &mut Vec<Selected>) {
        selected.retain_mut(|Selected { subject, variants }| {
            variants.retain(|variant| variant.unwrap_or(CORRECT) == self.variant);
            subject.name() == self.model
        });
    }

    /// Passes the result to the process that prints the table.
    pub(super) fn report(&self, check: &Check, run: &Run) -> Result<()> {
        let findings = serde_json::to_vec(&Findings::of(check, run))?;
        fs::write(&self.file, findings).context("cannot pass a row to its table")
    }

    fn name(&self) -> String {
        run_name(&self.model, &self.variant)
    }
}

impl Check {
    /// Returns whether the result is a table.
    pub(super) fn is_table(&self) -> bool {
        self.output == Output::Csv || !self.listed_bounds().is_empty()
    }

    fn listed_bounds(&self) -> Vec<&str> {
        let lists = self.bound_lists.iter().filter(|it| it.values.len() > 1);
        lists.map(|list| &*list.name).collect()
    }

    /// Returns the listed bounds of a row, as `calls=2,replicas=3`.
    fn size_of(&self, job: &Job) -> String {
        let listed = self.listed_bounds();
        let changes = job.bounds.iter().filter(|it| listed.contains(&&*it.name));
        Vec::from_iter(changes.map(|it| format!("{}={}", it.name, it.to))).join(",")
    }

    /// Narrows the check to one row if this process was started for that, and returns whether it was.
    pub(super) fn take_job(&mut self) -> Result<bool> {
        let Ok(job) = env::var(JOB) else {
            return Ok(false);
        };
        let job: Job = serde_json::from_str(&job).with_context(|| format!("unset {JOB}"))?;
        // The name of a counterexample's file does not depend on the bounds.
        let size = self.size_of(&job).replace(escape::is_reserved, "_");
        self.out = self.out.take().map(|directory| directory.join(size));
        self.bound.clone_from(&job.bounds);
        self.property.clone_from(&job.properties);
        self.partition = None;
        self.job = Some(job);
        Ok(true)
    }

    /// Checks every row, prints the table, and returns the exit code of the worst row.
    pub(super) fn print_table(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        self.validate_table(console)?;
        let folder = tempfile::tempdir().context("cannot create a temporary directory")?;
        let (jobs, skipped) = self.jobs(registry, folder.path().join("row.json"), console)?;
        let mut rows = Vec::new();
        let mut worst = exit::HOLDS;
        for job in &jobs {
            let ended = process::run(job, &console.interrupt)?;
            if self.verbose || !self.quiet && ended.code != exit::HOLDS {
                let name = job.name();
                let size = self.size_of(job);
                let report = format!("{BOLD}{name} {size}{BOLD:#}\n{}", ended.report);
                self.print_beside_table(&report, console)?;
            }
            worst = std::cmp::max_by_key(worst, ended.code, |code| severity(*code));
            if matches!(ended.code, exit::USAGE | exit::INTERNAL) {
                break;
            }
            rows.push((job, ended));
            if console.interrupt.load(Ordering::Relaxed) {
                worst = exit::INTERRUPTED;
            }
            if worst == exit::INTERRUPTED || self.fail_fast && worst == exit::VIOLATED {
                break;
            }
        }
        console.print(match self.output {
            Output::Csv => rows::csv(&self.listed_bounds(), &rows),
            _ => rows::aligned(&self.listed_bounds(), &rows),
        })?;
        let mut cautions = rows::cautions(&rows, jobs.len());
        cautions += &summary::without_comparisons(skipped.as_deref());
        self.print_beside_table(&cautions, console)?;
        Ok(worst)
    }

    fn print_beside_table(&self, text: &str, console: &mut Console<'_>) -> Result<()> {
        match self.output {
            _ if text.is_empty() => {}
            Output::Csv => console.note(text.trim_end()),
            _ => console.print(format_args!("{text}\n"))?,
        }
        Ok(())
    }

    fn validate_table(&self, console: &Console<'_>) -> Result<()> {
        for (is_given, flag) in [
            (self.output == Output::Json, "--format json"),
            (self.junit.is_some(), "--junit"),
            (self.checkpoint.is_some(), "--checkpoint"),
            (self.hosts.is_some(), "--hosts"),
        ] {
            ensure!(
                !is_given,
                "{flag} cannot be used with a list in --bound or with --format csv; check one size at a time"
            );
        }
        for name in self.listed_bounds() {
            let lists = self.bound_lists.iter().filter(|it| it.name == name);
            ensure!(
                lists.count() == 1,
                "--bound {name} is repeated; give it one list"
            );
        }
        let lengths = self.bound_lists.iter().map(|it| it.values.len());
        ensure!(
            lengths.fold(1, usize::saturating_mul) <= MAX_SIZES,
            "the lists in --bound give more than {MAX_SIZES} sizes"
        );
        ensure!(
            console.owns_process,
            "a list in --bound and --format csv start this program again for each row, so they need the console of the process"
        );
        Ok(())
    }

    /// Plans every size, so that a bad one fails at once. Returns the rows, and the runs that `--no-comparisons` skips.
    fn jobs(
        &self,
        registry: &Registry,
        file: PathBuf,
        console: &mut Console<'_>,
    ) -> Result<(Vec<Job>, Option<Vec<String>>)> {
        let mut jobs = Vec::new();
        let mut skipped = None;
        for size in BoundList::product(&self.bound_lists) {
            let mut check = self.clone();
            check.bound.clone_from(&size);
            let plan = check.plan(registry, console)?;
            for Selected { subject, variants } in &plan.selected {
                let mut bounds = size.clone();
                bounds.retain(|it| !plan.refused.contains(&(subject.name(), it.clone())));
                for variant in variants {
                    let mut properties = self.property.clone();
                    properties.retain(|name| {
                        let claims = subject.claims(*variant, self.budget.budget());
                        claims.iter().any(|claim| claim.name == name)
                    });
                    let job = Job {
                        model: subject.name().to_owned(),
                        variant: variant.unwrap_or(CORRECT).to_owned(),
                        bounds: bounds.clone(),
                        properties,
                        file: file.clone(),
                    };
                    // A model that lacks the listed bounds has one row. The rows of a run are adjacent.
                    if !jobs.contains(&job) {
                        let last = jobs.iter().rposition(|it| it.name() == job.name());
                        jobs.insert(last.map_or(jobs.len(), |last| last + 1), job);
                    }
                }
            }
            skipped = plan.skipped;
        }
        Ok((jobs, skipped))
    }
}

fn severity(code: u8) -> u8 {
    match code {
        exit::HOLDS => 0,
        exit::INCONCLUSIVE => 1,
        exit::VIOLATED => 2,
        _ => 3,
    }
}
