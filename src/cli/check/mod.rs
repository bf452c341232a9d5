//! `concord check`: checks the correct models, and that every variant is caught.
//!
//! This file has the flags. `plan` selects the runs, `execution` executes them, and `outcome` prints the report.

mod backend;
mod bar;
mod claims;
#[cfg(feature = "distributed")]
mod distributed;
mod document;
mod execution;
mod failures;
mod github;
mod hints;
pub(crate) mod junit;
pub(crate) mod maxima;
mod outcome;
mod plan;
#[cfg(feature = "prove")]
pub mod prove;
mod restrictions;
pub(crate) mod resume;
mod runner;
pub(crate) mod saved;
mod sizes;
pub(crate) mod summary;
mod table;
pub(crate) mod waiver;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use concord_checker::registry::Reduction;
use concord_search::disk::Disk;
use concord_search::limits::Limits;
use serde::{Deserialize, Serialize};

use crate::Console;
use crate::options::{
    Allowed, BoundChange, BoundList, BudgetName, Format, MethodName, Partition, StateFilter,
    StatesShown, cores, parse_seconds, parse_size,
};
use crate::registry::{Registry, Which};
use crate::watchdog::Watchdog;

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
  concord check counter/crdt@correct --bound replicas=2,3 --format csv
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
    /// requirements that it rules out. Every model has the bound `depth`, the number of steps from an initial state.
    /// A list, as in `replicas=2,3,4`, gives a table with a row for each run and size. The limits then apply to each
    /// row, and --out gets a folder for each size.
    #[arg(long = "bound", value_name = "NAME=N", help_heading = "What to check")]
    #[serde(skip)]
    bound_lists: Vec<BoundList>,

    /// The size that this process checks.
    #[arg(skip)]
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

    /// Count states with equal hashes as one, as stateright does. No state is kept, and Hash is not tested.
    #[arg(long, conflicts_with = "exact")]
    #[serde(default)]
    #[arg(help_heading = "Method", hide_short_help = true)]
    trust_hash: bool,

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

    /// Output format. `json` prints one `concord.check/1` document, and `csv` a row for each run and size.
    #[arg(
        long = "format",
        value_name = "FORMAT",
        value_enum,
        default_value_t,
        help_heading = "Output"
    )]
    #[serde(skip)]
    output: Output,

    /// The format of the report on one size.
    #[arg(skip)]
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

    /// The row of a table that this process checks.
    #[arg(skip)]
    #[serde(skip)]
    job: Option<sizes::Job>,
}

/// The values of `--format`.
#[derive(Clone, Copy, Default, PartialEq, ValueEnum)]
enum Output {
    /// Human-readable text.
    #[default]
    Human,
    /// Versioned JSON documents.
    Json,
    /// A table of comma-separated values.
    Csv,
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
        self.validate(registry)?;
        self.program.clone_from(&registry.program);
        self.flags.clone_from(&registry.flags);
        self.has_own_models = registry.has_own_models();
        self.has_node = registry.has_node();
        console.catch_signals()?;
        if !self.is_table() {
            self.bound
                .extend(BoundList::product(&self.bound_lists).concat());
        } else if !self.take_job()? {
            return self.print_table(registry, console);
        }
        if self.output == Output::Json {
            self.format = Format::Json;
        }
        // A node's process and a solver have timeouts of their own.
        let is_watched = !self.has_node && self.prove_flags.is_none();
        let _watchdog = is_watched
            .then(|| Watchdog::start(self.timeout, Some(self.format), self.junit.clone(), console));
        self.plan(registry, console)?.run(console)?.print(console)
    }

    /// Fails if the flags conflict with each other, with this build, or with the checkpoint that they come from.
    fn validate(&self, registry: &Registry) -> Result<()> {
        ensure!(
            cfg!(feature = "distributed") || !self.is_distributed(),
            "--hosts and --workers need the Cargo feature `distributed`, which this build lacks"
        );
        ensure!(
            self.method != Some(MethodName::Pairs)
                || self.disk().is_none() && !self.is_distributed(),
            "--method pairs runs in memory: remove --disk, --checkpoint, --hosts and --workers"
        );
        ensure!(
            !self.is_resumed || self.has_node == registry.has_node(),
            if self.has_node {
                "this checkpoint was made with --node: pass its --node and --scenario again"
            } else {
                "this checkpoint was made without a node: remove --node"
            }
        );
        Ok(())
    }

    fn verbosity(&self, console: &Console<'_>) -> Verbosity {
        match (self.quiet, self.verbose, console.width) {
            (true, ..) => Verbosity::Verdict,
            (_, true, _) => Verbosity::All,
            (_, _, Some(_)) => Verbosity::Runs,
            (_, _, None) => Verbosity::Systems,
        }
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
}
