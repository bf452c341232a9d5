//! Executes the runs of a check, and completes, saves and prints each one as it ends.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use concord_checker::engine::{Backend, Judgement, Run};
use concord_search::counterexample::format::run_name;
use concord_search::limits::{Limits, Stop};
use concord_search::watch::Working;

use super::outcome::{Ending, Outcome, rounded};
use super::plan::Plan;
use super::table::Table;
use super::{
    Check, Next, Runner, Verbosity, backend, failures, junit, resume, saved, summary, waiver,
};
use crate::Console;
use crate::options::Format;
use crate::registry::{Registry, Selected, Which};

impl Plan {
    /// Executes the runs. An error of a run is part of the outcome, because the earlier runs must still be reported.
    pub(super) fn run(self, console: &mut Console<'_>) -> Result<Outcome> {
        self.check.create_files()?;
        let backends = backend::select(&self.check, console);
        let started = Instant::now();
        let mut runs = Vec::new();
        let ending = match backends {
            Err(_) if console.interrupt.load(Ordering::Relaxed) => Ending::NotStarted,
            backends => match self.execute(backends?, &mut runs, console) {
                Ok(()) => Ending::Finished,
                Err(error) => Ending::Failed(error),
            },
        };
        Ok(Outcome {
            plan: self,
            runs,
            elapsed: started.elapsed(),
            ending,
        })
    }

    /// Adds each run to `runs` as it ends, and prints its line.
    fn execute(
        &self,
        backends: Vec<Backend>,
        runs: &mut Vec<Run>,
        console: &mut Console<'_>,
    ) -> Result<()> {
        let check = &self.check;
        let limits = check.limits(console);
        let mut runner = Runner::new(check.budget.budget(), limits, backends, &self.selected);
        runner.out = saved::Out::of(check.out.as_deref(), &self.registry);
        runner.saved_variants = check.saved_variants(&self.registry)?;
        let verbosity = match check.format {
            Format::Human => check.verbosity(console),
            // Standard output must hold only the document.
            Format::Json => Verbosity::Verdict,
        };
        let mut table = Table::of(&self.selected, console.width, verbosity == Verbosity::All);
        let mut lines = summary::Lines::default();
        let started = Instant::now();
        runner.run(console, &mut |console, selected, mut run| {
            // This tells the watchdog which run to blame if the model does not return.
            let _working = Working::on(&run.name());
            run.seconds = rounded(run.seconds);
            check.waive(&self.registry, &mut run, started.elapsed(), console)?;
            check.excuse_omissions(&mut run);
            for warning in run.assurance.iter().flat_map(|it| &it.warnings) {
                console.warning(format_args!("{}: {warning}", run.name()));
            }
            let stops = check.fail_fast && run.judgement() == Judgement::Fail;
            let is_last =
                stops || runs.len() + 1 == self.run_count() || run.stop == Some(Stop::Interrupt);
            self.audit(&mut run, is_last, console)?;
            explain_and_save(&runner, selected, &mut run)?;
            match verbosity {
                Verbosity::Verdict => {}
                Verbosity::Systems => console.print(lines.after(&run))?,
                Verbosity::Runs | Verbosity::All => console.print(table.row(&run))?,
            }
            runs.push(run);
            Ok(if stops { Next::Stop } else { Next::Continue })
        })?;
        if verbosity == Verbosity::Systems {
            console.print(lines.end())?;
        }
        Ok(())
    }

    /// Audits the determinism of the steps, if the run has left that to the command. Also adds a hint if its states grow.
    fn audit(&self, run: &mut Run, is_last: bool, console: &Console<'_>) -> Result<()> {
        let Some(diagnosis) = run.deferred.take() else {
            return Ok(());
        };
        // The models of `--node` share their steps, so one audit after the last run covers them all.
        if is_last || !self.registry.has_node() {
            let audits = diagnosis.audit(&self.check.limits(console));
            let audits = audits.with_context(|| run.name())?;
            run.audits.extend(audits);
        }
        if !failures::is_late(run) {
            run.hint = diagnosis.growth();
        }
        Ok(())
    }
}

/// Explains the counterexamples of a run, and saves them under `--out`. An explanation takes the steps again, so the
/// expected counterexamples of a variant get one only if they are saved, or if the check has no other run.
fn explain_and_save(runner: &Runner<'_>, selected: &Selected, run: &mut Run) -> Result<()> {
    let is_saved = run.judgement() != Judgement::Pass || runner.saves(&run.model, &run.variant);
    let out = runner.out.filter(|_| is_saved);
    if run.judgement() == Judgement::Fail || runner.is_alone() || out.is_some() {
        saved::explain(&*selected.subject, run);
    }
    if let Some(out) = out {
        let all = saved::of(run);
        saved::save_all(out, run, &all)?;
    }
    Ok(())
}

impl Check {
    /// Creates the checkpoint and the outputs before any run, so that a bad path fails at once.
    fn create_files(&self) -> Result<()> {
        if let Some(directory) = &self.checkpoint
            && !self.is_resumed
        {
            resume::prepare(directory, self)?;
        }
        if let Some(directory) = &self.out {
            saved::create(directory)?;
        }
        if let Some(file) = &self.junit {
            junit::begin(file)?;
        }
        Ok(())
    }

    /// Returns the names of the variants whose expected counterexamples the user has asked for.
    fn saved_variants(&self, registry: &Registry) -> Result<BTreeSet<String>> {
        let mut names = self.names.clone();
        // A variant is asked for by a name of the form `model@variant`, or by `--faults`.
        names.retain(|name| self.faults || name.contains('@'));
        if self.out.is_none() || names.is_empty() && !self.faults {
            return Ok(BTreeSet::new());
        }
        let mut saved = BTreeSet::new();
        for Selected { subject, variants } in registry.select(&names, Which::All)? {
            let variants = variants.into_iter().flatten();
            saved.extend(variants.map(|variant| run_name(subject.name(), variant)));
        }
        Ok(saved)
    }

    /// Stops requiring what a lowered bound rules out, and reports that in a note and among the restrictions.
    fn waive(
        &self,
        registry: &Registry,
        run: &mut Run,
        elapsed: Duration,
        console: &mut Console<'_>,
    ) -> Result<()> {
        if self.bound.is_empty() {
            return Ok(());
        }
        let Some(model) = registry.find(&run.model) else {
            return Ok(());
        };
        let limits = Limits {
            timeout: self.timeout.map(|timeout| timeout.saturating_sub(elapsed)),
            ..self.limits(console)
        };
        let names = waiver::apply(run, model, &self.bound, self.budget.budget(), &limits)?;
        if names.is_empty() {
            return Ok(());
        }
        let names = names.join(", ");
        console.note(format_args!(
            "{}: never taken or reached within these bounds: {names}",
            run.model
        ));
        Ok(())
    }

    /// Lets a run pass under `--no-comparisons` although it has exercised too little. That flag is for valid changes of
    /// a protocol, which can make an action or a state unnecessary.
    fn excuse_omissions(&self, run: &mut Run) {
        if self.no_comparisons && !self.strict {
            for omission in run.omissions.clone() {
                run.excuse(&omission);
            }
        }
    }
}
