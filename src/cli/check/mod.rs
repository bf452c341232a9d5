//! `concord check`: checks the correct models, and that every variant is caught.

mod backend;
mod bar;
mod claims;
#[cfg(feature = "distributed")]
mod distributed;
mod document;
mod failures;
mod github;
pub(crate) mod junit;
pub(crate) mod maxima;
#[cfg(feature = "prove")]
pub mod prove;
mod restrictions;
pub(crate) mod resume;
mod runner;
pub(crate) mod saved;
pub(crate) mod summary;
mod table;
mod waiver;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};
use clap::{Args, ValueEnum};
use concord_checker::engine::{Judgement, OpenCheck, Report, Run};
use concord_checker::registry::{Budget, CheckOptions, Named, Reduction};
use concord_search::counterexample::format::run_name;
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Stop};
use concord_search::watch::Working;
use serde::{Deserialize, Serialize};

use crate::options::{
    Allowed, BoundChange, BudgetName, Format, MethodName, Partition, StateFilter, StatesShown,
    cores, parse_seconds, parse_size,
};
use crate::registry::{Registry, Selected, Which, open, set_options, skip_comparisons};
use crate::shell::quote;
use crate::text::{Layout, counted, shell_word};
use crate::watchdog::Watchdog;
use crate::{Console, exit};

pub(crate) use backend::Backend;
pub use bar::Bar;
pub(crate) use failures::violation;
pub use resume::Resume;
pub(crate) use runner::{Next, OnRun, Runner};
pub use table::verdict;

/// The maximum value of `--workers`. It repeats `Process::MOST`, which exists only with the `distributed` feature.
const MAX_WORKERS: i64 = 256;

const EXAMPLES: &str = "\
Examples:
  concord check                                  all models, with quick bounds
  concord check --node \"python3 node.py\" --scenario scenario.toml
  concord check counter --faults                 only one system's variants
  concord check 'counter/*@upstream'             all runs that match a pattern
  concord check counter/transfer@correct --budget full --threads 8
  concord check counter/network --bound calls=2 --bound data_losses=0
  concord check counter/transfer@correct --budget full --memory 1G --checkpoint run
  concord check --format json --junit check.xml --out counterexamples

A variant is a model with a seeded bug. It is caught if it violates every property that it should.
Exit codes: 0 if all correct models pass and all variants are caught, 1 if a run fails, 3 if a limit
cut a run short or a run has exercised too little.";

/// Check the properties of your node or of the built-in models.
///
/// The correct models must satisfy their properties, and every variant must be caught.
/// Prints one row per run on a terminal, and otherwise one line per system. Failures are always explained.
#[derive(Args, Clone, Default, Serialize, Deserialize)]
#[command(after_help = EXAMPLES)]
pub struct Check {
    /// Systems, models or variants, or patterns such as `counter/*` (default: all).
    #[arg(value_name = "NAME")]
    names: Vec<String>,

    /// Check only the variants (models with a seeded bug).
    #[arg(long, conflicts_with = "no_faults")]
    #[arg(help_heading = "What to check", hide_short_help = true)]
    faults: bool,

    /// Check only the correct models.
    #[arg(long, help_heading = "What to check", hide_short_help = true)]
    no_faults: bool,

    /// Check only shard M of N, to split the runs among CI jobs.
    #[arg(long, value_name = "M/N")]
    #[arg(help_heading = "What to check", hide_short_help = true)]
    partition: Option<Partition>,

    /// Preset bounds. Variants always use the quick bounds.
    #[arg(long, value_enum, default_value_t, help_heading = "What to check")]
    budget: BudgetName,

    /// Change a bound in the models that have it, for example `calls=4`. May be repeated. A variant may escape under
    /// smaller bounds. If no selected model has the bound, the error names those that do. A lowered bound waives the
    /// requirements that it rules out.
    #[arg(long, value_name = "NAME=N", help_heading = "What to check")]
    bound: Vec<BoundChange>,

    /// Number of threads, shared among the runs (default: one per core). Does not affect the result.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    threads: Option<u16>,

    /// Maximum number of states in one run. The cutoff is deterministic. A run never holds more than 4,294,967,294
    /// states. Cannot be combined with a search on disk or across processes.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    max_states: Option<u64>,

    /// Maximum time for all runs together, in seconds. The smallest models finish first. The audit of a node can take
    /// as long again, or 30 seconds before a pass, and the hint about growing state and the audit of the walks can each take a further quarter. A
    /// running handler ends first, and a counterexample is still replayed. A Rust model that does not return is
    /// reported as inconclusive after five more seconds, or a twentieth of the running time if that is longer.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    #[arg(help_heading = "Limits")]
    timeout: Option<Duration>,

    /// Maximum memory of the process, for example 500M or 2GiB. The runs then take turns. The default is three quarters
    /// of the machine's or the cgroup's memory. On Linux, a search also ends at about two thirds of `ulimit -v` or
    /// `ulimit -d`.
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    #[arg(help_heading = "Limits")]
    memory: Option<usize>,

    /// Spill states to disk, using at most SIZE per run, once they exceed --memory (by default up to 2GiB). Files go to
    /// TMPDIR or the checkpoint. With --hosts or --workers, SIZE applies to each process or worker.
    #[arg(long, value_name = "SIZE", value_parser = parse_size, conflicts_with = "max_states")]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    disk: Option<usize>,

    /// Search on disk in this directory, so that `resume DIR` can continue after any interruption. The search saves
    /// after each breadth-first layer, when memory is full, and on a signal or --timeout. The directory is never
    /// deleted.
    #[arg(long, value_name = "DIR", conflicts_with = "max_states")]
    #[serde(skip)]
    #[arg(help_heading = "Method", hide_short_help = true)]
    checkpoint: Option<PathBuf>,

    /// Run a distributed search. FILE has one line HOST:PORT per process.
    #[arg(
        long,
        value_name = "FILE",
        requires = "process",
        conflicts_with = "max_states"
    )]
    #[arg(hide = !cfg!(feature = "distributed"))]
    #[arg(help_heading = "Method", hide_short_help = true)]
    hosts: Option<PathBuf>,

    /// The index of this process in --hosts, counted from 0.
    #[arg(long, value_name = "I", requires = "hosts")]
    #[serde(skip)]
    #[arg(hide = !cfg!(feature = "distributed"))]
    #[arg(help_heading = "Method", hide_short_help = true)]
    process: Option<usize>,

    /// Run the distributed search with N in-process workers.
    #[arg(long, value_name = "N", conflicts_with_all = ["max_states", "hosts"])]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=MAX_WORKERS))]
    #[arg(hide = !cfg!(feature = "distributed"))]
    #[arg(help_heading = "Method", hide_short_help = true)]
    workers: Option<u16>,

    /// Method by which nodes are checked (default: auto). The default is `search` with --max-states, a maximum depth, a
    /// disk or several processes.
    #[arg(long, value_enum, help_heading = "Method", hide_short_help = true)]
    method: Option<MethodName>,

    /// Skip liveness properties, and the variants that violate only those.
    #[arg(long)]
    #[serde(default)]
    #[arg(help_heading = "What to check", hide_short_help = true)]
    safety_only: bool,

    /// Check only the specification's invariants and convergence. Skips the comparisons with a second implementation,
    /// which a valid change of a built-in protocol can violate. Also skips the variants, unless you ask for them.
    /// Counterexamples record this flag as the bound `no_comparisons`.
    #[arg(long)]
    #[serde(default)]
    #[arg(help_heading = "What to check", hide_short_help = true)]
    no_comparisons: bool,

    /// Enable symmetry reduction. States count as one if they differ only by a permutation of interchangeable nodes.
    /// Liveness properties are refused, so skip them with --safety-only.
    #[arg(long)]
    #[serde(default)]
    #[arg(help_heading = "Method", hide_short_help = true)]
    symmetry: bool,

    /// Check only this property, and the variants that must violate it. May be repeated.
    #[arg(long, value_name = "NAME")]
    #[serde(default)]
    #[arg(help_heading = "What to check")]
    property: Vec<String>,

    /// Also check that every state has an enabled action, unless the system has terminated. This also applies with
    /// --property.
    #[arg(long)]
    #[serde(default)]
    #[arg(help_heading = "What to check", hide_short_help = true)]
    deadlock: bool,

    #[command(flatten)]
    #[serde(default)]
    allowed: Allowed,

    /// Waive nothing that a lowered --bound rules out, and tolerate no warning.
    #[arg(long)]
    #[serde(default)]
    #[arg(help_heading = "What to check", hide_short_help = true)]
    strict: bool,

    /// Keep all states in memory and compare them by Eq, instead of about 64 MiB of them.
    #[arg(long)]
    #[serde(default)]
    #[arg(help_heading = "Method", hide_short_help = true)]
    exact: bool,

    /// Seed of the fingerprint function. A second run with another seed guards against collisions.
    #[arg(long, value_name = "S")]
    #[arg(help_heading = "Method", hide_short_help = true)]
    fingerprint_seed: Option<u64>,

    /// Seed of the random walks of a sampled model, and of a CRDT or a node without explicit bounds.
    #[arg(long, value_name = "S", default_value_t)]
    #[serde(default)]
    #[arg(help_heading = "Method", hide_short_help = true)]
    seed: u64,

    /// Use 128-bit instead of 64-bit fingerprints. They take 8 more bytes for each state.
    #[arg(long)]
    #[serde(default)]
    #[arg(help_heading = "Method", hide_short_help = true)]
    wide_fingerprints: bool,

    /// End a search at its first safety violation, and the check at the first run that fails. The search still finishes
    /// the depth of that violation.
    #[arg(long, help_heading = "Method", hide_short_help = true)]
    fail_fast: bool,

    /// Print every run and its restrictions. Also explains every failure, and why a method did not apply. Below the
    /// verdict, it gives the meaning and the remedy of each restriction. Without this flag, only the simplest failure
    /// of each system is shown in full.
    #[arg(short, long, conflicts_with = "quiet", help_heading = "Output")]
    verbose: bool,

    /// Print only the verdict and its restrictions.
    #[arg(short, long, help_heading = "Output")]
    quiet: bool,

    /// How much of each state to print in a counterexample. `full` also prints whole messages. Otherwise a JSON message
    /// shows its type and the fields that distinguish it from the other messages, and `…` stands for the rest.
    /// Different messages that would still look equal are numbered, as in `#2`.
    #[arg(long, value_enum, default_value_t)]
    #[arg(help_heading = "Output", hide_short_help = true)]
    states: StatesShown,

    #[command(flatten)]
    #[serde(default)]
    filter: StateFilter,

    /// Output format. `json` prints one `concord.check/1` document.
    #[arg(long, value_enum, default_value_t, help_heading = "Output")]
    format: Format,

    /// Also write a JUnit report to this file. It has a suite for each model and a case for each run. To protect
    /// inputs, an existing file is replaced only if it is empty, holds XML or HTML, or is plain text named `*.xml` or
    /// `*.html`.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    junit: Option<PathBuf>,

    /// Also save the failures in this directory, for `concord rerun`. The counterexamples of a caught variant are
    /// saved only if you select it with `--faults`, or by a name or a pattern with `@`. An earlier file of the same name with
    /// other steps is moved to `DIR/.replaced`, which `rerun DIR` skips. A symbolic link inside the directory is
    /// replaced or refused, so its target stays unchanged.
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,

    /// The value of `--may-stop`, which only a program's own models have.
    #[arg(skip)]
    pub(crate) may_stop: bool,

    /// Whether these arguments come from the checkpoint.
    #[arg(skip)]
    #[serde(skip)]
    is_resumed: bool,

    /// The name of the program, for hints.
    #[arg(skip)]
    #[serde(skip)]
    program: String,

    /// The flags that select the models, for hints.
    #[arg(skip)]
    #[serde(skip)]
    flags: String,

    /// The names of the selected models that have variants, for hints.
    #[arg(skip)]
    #[serde(skip)]
    with_variants: Vec<String>,

    /// Whether the models are the user's, and not the built-in ones.
    #[arg(skip)]
    #[serde(skip)]
    has_own_models: bool,

    /// The flags of `prove` that reproduce a run, if that subcommand has made these arguments.
    #[arg(skip)]
    #[serde(skip)]
    prove_flags: Option<Vec<String>>,

    /// Whether the models are those of `--node`. A checkpoint records only this, never the command.
    #[arg(skip)]
    #[serde(default)]
    has_node: bool,
}

/// The level of detail of human output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verbosity {
    /// Prints only the verdict.
    Verdict,
    /// Prints a line for each system, and the failures.
    Systems,
    /// Prints a row for each run, and the failures.
    Runs,
    /// Prints every run and every failure in detail.
    All,
}

impl Check {
    /// Runs the subcommand.
    pub fn run(mut self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        ensure!(
            cfg!(feature = "distributed") || !self.is_distributed(),
            "--hosts and --workers need the Cargo feature `distributed`, which this build lacks"
        );
        ensure!(
            self.method != Some(MethodName::Pairs)
                || self.disk().is_none() && !self.is_distributed(),
            "--method pairs runs in memory: remove --disk, --checkpoint, --hosts and --workers"
        );
        self.program.clone_from(&registry.program);
        self.flags.clone_from(&registry.flags);
        self.has_own_models = registry.has_own_models();
        let had_node = std::mem::replace(&mut self.has_node, registry.has_node());
        ensure!(
            !self.is_resumed || had_node == self.has_node,
            match had_node {
                true =>
                    "this checkpoint was made with --node: pass its --node and --scenario again",
                false => "this checkpoint was made without a node: remove --node",
            }
        );
        console.catch_signals()?;
        // A node's process and a solver have timeouts of their own.
        let is_watched = !self.has_node && self.prove_flags.is_none();
        let _watchdog = is_watched
            .then(|| Watchdog::start(self.timeout, Some(self.format), self.junit.clone(), console));
        let mut registry = registry.clone();
        if self.may_stop {
            registry.named = registry.named.into_iter().map(Named::may_stop).collect();
        }
        let mut selected = registry.select(&self.names, self.which())?;
        let subjects = selected.iter().map(|it| &it.subject);
        let with_variants = subjects.filter(|it| !it.faults().is_empty());
        self.with_variants = with_variants.map(|it| it.name().to_owned()).collect();
        self.change_bounds(&registry, &mut selected, console)?;
        set_options(&mut selected, &self.options(), self.budget.budget())?;
        let skipped = self
            .no_comparisons
            .then(|| skip_comparisons(&mut selected, self.budget.budget()));
        let skipped = skipped.transpose()?;
        self.reduce(&mut selected)?;
        if let Some(partition) = self.partition {
            partition.take(&mut selected);
        }
        let settings = OpenCheck {
            budget: self.timeout,
            max_states: self.limits(console).max_states,
            seed: self.seed,
        };
        open(&mut selected, settings);
        // The audits then take no time from the searches and their rounds.
        if !self.is_distributed() {
            for Selected { subject, .. } in &mut selected {
                subject.defer_audits();
            }
        }
        let warning = selected
            .is_empty()
            .then_some("no run is selected: this partition is empty");
        if let Some(warning) = warning {
            ensure!(!self.strict, warning);
            console.warning(warning);
        }
        if let (Some(directory), false) = (&self.checkpoint, self.is_resumed) {
            resume::prepare(directory, &self)?;
        }
        if let Some(directory) = &self.out {
            saved::create(directory)?;
        }
        if let Some(file) = &self.junit {
            junit::begin(file)?;
        }
        let backend = match Backend::of(&self, console) {
            Err(_) if console.interrupt.load(Ordering::Relaxed) => return Ok(exit::INTERRUPTED),
            backend => backend?,
        };
        let started = Instant::now();
        let mut done = Vec::new();
        match self.run_all(&registry, &selected, backend, &mut done, console) {
            Err(error) if matches!(error.downcast_ref(), Some(SearchError::Lost { .. })) => {
                console.error(error);
                console.note(match self.resume_hint() {
                    Some(command) => format!("restart all processes, this one with: {command}"),
                    None => "with --checkpoint DIR such a check can be resumed".to_owned(),
                });
                return Ok(exit::INCONCLUSIVE);
            }
            Err(error) => {
                // The error of one model does not hide the violations of earlier ones.
                if let Some(file) = self.junit.as_ref().filter(|_| !done.is_empty()) {
                    junit::write(file, &self, &done, started.elapsed().as_secs_f64())?;
                }
                done.retain(|run| run.judgement() == Judgement::Fail);
                if self.format == Format::Human && !self.quiet {
                    let rerun = registry.rerun_command();
                    console.print(failures::text(
                        &self,
                        &rerun,
                        self.verbosity(console),
                        &done,
                        console.width,
                    ))?;
                }
                return Err(error);
            }
            Ok(()) => {}
        }
        let seconds = rounded(started.elapsed().as_secs_f64());
        let mut report = Report::new(done, seconds);
        let done = &report.runs;
        let is_interrupted = done.iter().any(|run| run.stop == Some(Stop::Interrupt));
        // The interrupted run may have passed, but the later runs never started.
        if is_interrupted && report.verdict == Judgement::Pass {
            report.verdict = Judgement::Inconclusive;
        }
        if let Some(file) = &self.junit {
            junit::write(file, &self, done, seconds)?;
        }
        match self.format {
            Format::Json => {
                console.print_document(&document::of(&report, warning, skipped.as_deref()))?
            }
            Format::Human => {
                let verbosity = self.verbosity(console);
                if verbosity != Verbosity::Verdict {
                    let rerun = registry.rerun_command();
                    console.print(failures::text(
                        &self,
                        &rerun,
                        verbosity,
                        done,
                        console.width,
                    ))?;
                    let explanations = done.iter().flat_map(|run| run.explanations.values());
                    self.filter.warn_unmatched(explanations, console);
                }
                let layout = Layout {
                    states: self.states.states(),
                    filter: &self.filter,
                    terminal: console.width,
                };
                let layout = (verbosity != Verbosity::Verdict).then_some(layout);
                console.print(maxima::text(done, layout, self.out.as_deref()))?;
                console.print(claims::text(&self, verbosity, done, console.width))?;
                let all = selected.iter().map(|selected| selected.variants.len());
                for line in summary::qualifications(done) {
                    console.print(summary::caution(&line))?;
                }
                console.print(summary::without_comparisons(skipped.as_deref()))?;
                console.print(summary::text(&report, all.sum()))?;
                if verbosity == Verbosity::All {
                    console.print(claims::explanations(done, console.width))?;
                }
            }
        }
        if console.owns_process {
            github::annotate(&self, &report, console)?;
        }
        Ok(match is_interrupted {
            true => exit::INTERRUPTED,
            false => report.exit_code(),
        })
    }

    fn verbosity(&self, console: &Console<'_>) -> Verbosity {
        match (self.quiet, self.verbose, console.width) {
            (true, ..) => Verbosity::Verdict,
            (_, true, _) => Verbosity::All,
            (_, _, Some(_)) => Verbosity::Runs,
            (_, _, None) => Verbosity::Systems,
        }
    }

    fn run_all(
        &self,
        registry: &Registry,
        selected: &[Selected],
        backend: Backend,
        all: &mut Vec<Run>,
        console: &mut Console<'_>,
    ) -> Result<()> {
        let mut runner = Runner::new(
            self.budget.budget(),
            self.limits(console),
            backend,
            selected,
        );
        runner.out = saved::Out::of(self.out.as_deref(), registry);
        runner.saved_variants = self.saved_variants(registry)?;
        let verbosity = match self.format {
            Format::Human => self.verbosity(console),
            Format::Json => Verbosity::Verdict,
        };
        let mut table = table::Table::of(selected, console.width, verbosity == Verbosity::All);
        let mut lines = summary::Lines::default();
        let is_alone = runner.is_alone();
        let runs: usize = selected.iter().map(|it| it.variants.len()).sum();
        let started = Instant::now();
        runner.run(console, &mut |console, selected, mut run| {
            let _working = Working::on(&run.name());
            run.seconds = rounded(run.seconds);
            self.waive(registry, &mut run, started.elapsed(), console)?;
            // A valid change of a protocol can make an action or a state unnecessary, so the model is not to blame.
            if self.no_comparisons && !self.strict {
                for omission in run.omissions.clone() {
                    run.excuse(&omission);
                }
            }
            for warning in run.assurance.iter().flat_map(|it| &it.warnings) {
                console.warning(format_args!("{}: {warning}", run.name()));
            }
            let has_failed = run.judgement() == Judgement::Fail;
            let is_last = all.len() + 1 == runs
                || has_failed && self.fail_fast
                || run.stop == Some(Stop::Interrupt);
            if let Some(diagnosis) = run.deferred.take() {
                // The models of `--node` share their steps, so one audit covers them all.
                if is_last || !registry.has_node() {
                    let audits = diagnosis.audit(&self.limits(console));
                    let audits = audits.with_context(|| run.name())?;
                    run.audits.extend(audits);
                }
                if !failures::is_late(&run) {
                    run.hint = diagnosis.growth();
                }
            }
            let is_saved =
                run.judgement() != Judgement::Pass || runner.saves(&run.model, &run.variant);
            let out = runner.out.filter(|_| is_saved);
            if has_failed || is_alone || out.is_some() {
                saved::explain(&*selected.subject, &mut run);
            }
            if let Some(out) = out {
                let all = saved::of(&run);
                saved::save_all(out, &mut run, &all)?;
            }
            match verbosity {
                Verbosity::Verdict => {}
                Verbosity::Systems => console.print(lines.after(&run))?,
                Verbosity::Runs | Verbosity::All => console.print(table.row(&run))?,
            }
            all.push(run);
            Ok(if has_failed && self.fail_fast {
                Next::Stop
            } else {
                Next::Continue
            })
        })?;
        if verbosity == Verbosity::Systems {
            console.print(lines.end())?;
        }
        Ok(())
    }

    /// Returns the names of the variants whose expected counterexamples the user has asked for.
    fn saved_variants(&self, registry: &Registry) -> Result<BTreeSet<String>> {
        let mut names = self.names.clone();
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
        if self.bound.is_empty() || run.is_strict || run.assurance.is_none() {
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
        if let Some(assurance) = &mut run.assurance {
            let restriction = format!("--bound waives {names}");
            assurance.restrictions.push(restriction.into());
        }
        Ok(())
    }

    /// Applies `--bound`. Fails if no selected model has one of the bounds.
    fn change_bounds(
        &self,
        registry: &Registry,
        selected: &mut [Selected],
        console: &mut Console<'_>,
    ) -> Result<()> {
        for change @ BoundChange { name, to } in &self.bound {
            let mut objections = Vec::new();
            for selected in selected.iter_mut() {
                let model = selected.subject.name();
                if let Err(why) = selected.subject.set_bound(name, *to) {
                    objections.push(format!("{model}: {why}"));
                } else if self.budget == BudgetName::Full && is_ignored_in_full(selected, name) {
                    objections.push(format!("{model}: --budget full ignores it"));
                }
            }
            if objections.len() == selected.len() {
                return Err(change.refusal(selected[0].subject.name(), &objections[0], registry));
            }
            if let Some(first) = objections.first() {
                let left = counted(objections.len(), "model");
                console.note(format_args!(
                    "--bound {name}={to} does not change {left}; {first}"
                ));
            }
        }
        Ok(())
    }

    fn options(&self) -> CheckOptions {
        let mut options = CheckOptions::default();
        options.only.clone_from(&self.property);
        options.no_deadlock = self.deadlock;
        options.fail_fast = self.fail_fast;
        options.strict = self.strict;
        options.allow.clone_from(&self.allowed.names);
        options.exact = self.exact;
        options.fingerprint_seed = self.fingerprint_seed;
        options.wide_fingerprints = self.wide_fingerprints;
        options.method = self.method.map(MethodName::method);
        options
    }

    /// Returns the requested reductions, with their flags.
    fn reductions(&self) -> impl Iterator<Item = (Reduction, &str)> {
        let safety = self
            .safety_only
            .then_some((Reduction::SafetyOnly, "--safety-only"));
        safety
            .into_iter()
            .chain(self.symmetry.then_some((Reduction::Symmetry, "--symmetry")))
    }

    fn reduce(&self, selected: &mut Vec<Selected>) -> Result<()> {
        let budget = self.budget.budget();
        for Selected { subject, variants } in selected.iter_mut() {
            for (reduction, flag) in self.reductions() {
                let reduced = subject.reduce(reduction, budget);
                reduced.map_err(|why| {
                    anyhow!("{flag} cannot be used for {}: {why}", subject.name())
                })?;
            }
            // A run needs a property that can decide it.
            variants.retain(|variant| {
                let fault = subject
                    .faults()
                    .iter()
                    .find(|fault| Some(fault.name) == *variant);
                let is_narrowed = !self.property.is_empty() || self.safety_only && fault.is_some();
                !is_narrowed
                    || subject.claims(*variant, budget).iter().any(|claim| {
                        let is_skipped = self.safety_only && claim.kind.is_liveness();
                        // A model also checks the invariants that its other properties require.
                        let is_named = self.property.is_empty()
                            || self.property.iter().any(|name| name == claim.name);
                        !is_skipped
                            && is_named
                            && fault.is_none_or(|fault| fault.violates.contains(&claim.name))
                    })
            });
        }
        selected.retain(|selected| !selected.variants.is_empty());
        ensure!(
            !selected.is_empty(),
            match self.property.is_empty() {
                true => "nothing is selected: these variants violate only liveness properties",
                false => "nothing is selected: the selected properties decide none of these runs",
            }
        );
        Ok(())
    }

    fn which(&self) -> Which {
        match (self.faults, self.no_faults) {
            (true, _) => Which::FaultsOnly,
            (_, true) => Which::CorrectOnly,
            // A variant measures the check on the built-in protocol, and a valid change can make it harmless.
            _ if self.no_comparisons && !self.names.iter().any(|name| name.contains('@')) => {
                Which::CorrectOnly
            }
            (false, false) => Which::All,
        }
    }

    fn limits(&self, console: &Console<'_>) -> Limits {
        let states = self.max_states;
        Limits {
            threads: self.threads.map_or_else(cores, usize::from),
            max_states: states.map(|states| usize::try_from(states).unwrap_or(usize::MAX)),
            timeout: self.timeout,
            memory: self.memory,
            interrupt: Some(console.interrupt.clone()),
        }
    }

    /// Returns the directory and size limit for spilling states to disk, or `None` for an in-memory search.
    fn disk(&self) -> Option<Disk> {
        let checkpoint = self.checkpoint.as_ref().map(Disk::checkpoint);
        let Some(bytes) = self.disk else {
            return checkpoint;
        };
        Some(
            checkpoint
                .unwrap_or_else(Disk::temporary)
                .limit(bytes as u64),
        )
    }

    fn is_distributed(&self) -> bool {
        self.hosts.is_some() || self.workers.is_some()
    }

    /// Returns the command that resumes from the checkpoint.
    fn resume_hint(&self) -> Option<String> {
        let process = self.process.map(|index| format!(" --process {index}"));
        Some(format!(
            "{} resume{} {}{}",
            self.program,
            self.flags,
            shell_word(self.checkpoint.as_ref()?),
            process.unwrap_or_default()
        ))
    }

    fn subcommand(&self) -> &'static str {
        if self.prove_flags.is_some() {
            "prove"
        } else {
            "check"
        }
    }

    /// Returns the command that reproduces one run.
    fn command(&self, run: &Run) -> String {
        // The bare name of a model would select its variants too.
        let name = if self.with_variants.contains(&run.model) {
            format!("{}@{}", run.model, run.variant)
        } else {
            run.name()
        };
        let mut words = vec![format!(
            "{} {}{} {name}",
            self.program,
            self.subcommand(),
            self.flags
        )];
        words.extend(self.prove_flags.iter().flatten().cloned());
        words.extend((self.budget == BudgetName::Full).then(|| "--budget full".to_owned()));
        for BoundChange { name, to } in &self.bound {
            words.push(format!("--bound {name}={to}"));
        }
        words.extend(self.max_states.map(|max| format!("--max-states {max}")));
        let seconds = self.timeout.map(|timeout| timeout.as_secs_f64());
        words.extend(seconds.map(|seconds| format!("--timeout {seconds}")));
        words.extend(self.memory.map(|bytes| format!("--memory {bytes}")));
        words.extend(self.disk.map(|bytes| format!("--disk {bytes}")));
        words.push("--threads 1".to_owned());
        let method = self.method.as_ref().and_then(ValueEnum::to_possible_value);
        words.extend(method.map(|method| format!("--method {}", method.get_name())));
        words.extend(self.reductions().map(|(_, flag)| flag.to_owned()));
        let is_checked = |name: &&String| run.properties.iter().any(|it| it.name == **name);
        for name in self.property.iter().filter(is_checked) {
            words.push(format!("--property '{}'", name.replace('\'', r"'\''")));
        }
        for omission in run.omissions.iter().filter(|it| it.is_allowed) {
            words.push(format!("--allow {}", quote(&omission.name)));
        }
        words.extend(
            self.fingerprint_seed
                .map(|seed| format!("--fingerprint-seed {seed}")),
        );
        words.extend((self.seed > 0).then(|| format!("--seed {}", self.seed)));
        for (is_set, flag) in [
            (self.may_stop, "--may-stop"),
            (self.no_comparisons, "--no-comparisons"),
            (self.deadlock, "--deadlock"),
            (self.strict, "--strict"),
            (self.exact, "--exact"),
            (self.wide_fingerprints, "--wide-fingerprints"),
            (self.fail_fast, "--fail-fast"),
        ] {
            words.extend(is_set.then(|| flag.to_owned()));
        }
        words.join(" ")
    }
}

/// Returns whether the full model is checked without a bound that was set. Only the quick model can reject a bound.
fn is_ignored_in_full(selected: &Selected, bound: &str) -> bool {
    let value = |budget| selected.subject.bounds(budget).remove(bound);
    selected.variants.contains(&None) && value(Budget::Full) != value(Budget::Quick)
}

/// Rounds to milliseconds.
fn rounded(seconds: f64) -> f64 {
    (seconds * 1000.0).round() / 1000.0
}
