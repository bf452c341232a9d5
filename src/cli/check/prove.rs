//! `concord prove`: runs proofs, and reports them as `check` reports models.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Result;
use clap::{Args, Command};
use concord_prove::Proof;

use super::Check;
use crate::options::{Allowed, BudgetName, Format, Partition, StatesShown, parse_seconds};
use crate::program::{Program, edit_help};
use crate::registry::Registry;
use crate::subcommand::Subcommand;
use crate::text::{BOLD, wrap};
use crate::{Console, console, exit};

const EXAMPLES: &str = "\
Examples:
  concord prove                                  all proofs, and their variants
  concord prove --list                           their names and statements
  concord prove --no-faults --solver cvc5 --save-queries queries
  concord prove --format json --junit prove.xml --out counterexamples

Exit codes: 0 if all correct types are proved and all variants are caught, 1 if a run fails,
2 without a solver, 3 if a run is not inductive or unknown.";

/// Prove properties for any number of replicas, operations and values, with z3 or cvc5.
///
/// Each proof comes with a bounded search, and with a comparison of the native and the symbolic form of its code.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Prove {
    /// Systems, proofs or variants, or patterns with `*` (default: all).
    #[arg(value_name = "NAME")]
    names: Vec<String>,

    /// List the proofs and their variants instead of running them.
    #[arg(long, conflicts_with_all = ["format", "junit", "out"])]
    list: bool,

    /// Run only the variants (code with a seeded bug).
    #[arg(long, conflicts_with = "no_faults")]
    #[arg(help_heading = "What to check", hide_short_help = true)]
    faults: bool,

    /// Run only the proofs of the correct code.
    #[arg(long, help_heading = "What to check", hide_short_help = true)]
    no_faults: bool,

    #[command(flatten)]
    allowed: Allowed,

    /// Do not pass a proof that has warnings. Its verdict is then `unknown`, and the exit code is 3.
    #[arg(long, help_heading = "What to check", hide_short_help = true)]
    strict: bool,

    /// Run only shard M of N, to split the runs among CI jobs.
    #[arg(long, value_name = "M/N")]
    #[arg(help_heading = "What to check", hide_short_help = true)]
    partition: Option<Partition>,

    /// The name or path of z3 or cvc5 (default: the first of them in PATH).
    #[arg(long, value_name = "PROGRAM", help_heading = "Method")]
    solver: Option<PathBuf>,

    /// Maximum CPU time of the solver for one query, in seconds (default: 10, unless a proof sets it). A lower hard
    /// limit of the shell still applies.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    query_timeout: Option<Duration>,

    /// Save every query in this directory, as SMT-LIB with the solver's answer. Another solver then fails on a query if
    /// it disagrees.
    #[arg(long, value_name = "DIR")]
    #[arg(help_heading = "Output", hide_short_help = true)]
    save_queries: Option<PathBuf>,

    /// Size of the search, the random walks and the comparison. `full` is 50 times `quick`.
    #[arg(long, value_enum, default_value_t, help_heading = "What to check")]
    budget: BudgetName,

    /// Seed of the random walks and the comparison.
    #[arg(long, value_name = "S")]
    #[arg(help_heading = "Method", hide_short_help = true)]
    seed: Option<u64>,

    /// Number of runs at once (default: one per core). Does not affect the result.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    threads: Option<u16>,

    /// Maximum time for all runs together, in seconds.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    #[arg(help_heading = "Limits")]
    timeout: Option<Duration>,

    /// End at the first run that fails.
    #[arg(long, help_heading = "Method", hide_short_help = true)]
    fail_fast: bool,

    /// Print every run, and explain every failure.
    #[arg(short, long, conflicts_with = "quiet", help_heading = "Output")]
    verbose: bool,

    /// Print only the verdict and its restrictions.
    #[arg(short, long, help_heading = "Output")]
    quiet: bool,

    /// How much of each state to print in a counterexample.
    #[arg(long, value_enum, default_value_t)]
    #[arg(help_heading = "Output", hide_short_help = true)]
    states: StatesShown,

    /// Output format. `json` prints one `concord.check/1` document.
    #[arg(long, value_enum, default_value_t, help_heading = "Output")]
    format: Format,

    /// Also write a JUnit report to this file.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    junit: Option<PathBuf>,

    /// Also save the failures in this directory, for `concord rerun`. The counterexamples of a caught variant are
    /// saved only if you select it with `--faults`, or by a name or a pattern with `@`.
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,
}

impl Prove {
    /// Runs the subcommand on the registry's proofs.
    pub fn run(self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        let mut registry = registry.clone();
        registry.is_proving = true;
        registry.proofs = registry
            .proofs
            .into_iter()
            .map(|proof| self.configure(proof))
            .collect();
        let check = Check {
            prove_flags: Some(self.flags()),
            names: self.names,
            faults: self.faults,
            no_faults: self.no_faults,
            partition: self.partition,
            budget: self.budget,
            threads: self.threads,
            timeout: self.timeout,
            fail_fast: self.fail_fast,
            verbose: self.verbose,
            quiet: self.quiet,
            states: self.states,
            format: self.format,
            junit: self.junit,
            out: self.out,
            ..Check::default()
        };
        if self.list {
            list(&check, &registry, console)
        } else {
            check.run(&registry, console)
        }
    }

    fn configure(&self, mut proof: Proof) -> Proof {
        if self.strict {
            proof = proof.strict();
        }
        proof = self.allowed.names.iter().fold(proof, Proof::allow);
        proof = self.solver.iter().fold(proof, Proof::solver);
        proof = self
            .query_timeout
            .into_iter()
            .fold(proof, Proof::query_timeout);
        proof = self.save_queries.iter().fold(proof, Proof::save_queries);
        self.seed.into_iter().fold(proof, Proof::seed)
    }

    /// Returns the flags that reproduce a run, beyond those of `check`.
    fn flags(&self) -> Vec<String> {
        let quoted = |text: &str| text.replace('\'', r"'\''");
        let solver = self
            .solver
            .as_ref()
            .map(|program| format!("--solver '{}'", quoted(&program.to_string_lossy())));
        let timeout = self
            .query_timeout
            .map(|timeout| format!("--query-timeout {}", timeout.as_secs_f64()));
        let seed = self.seed.map(|seed| format!("--seed {seed}"));
        let strict = self.strict.then(|| "--strict".to_owned());
        let allowed = self.allowed.names.iter();
        [solver, timeout, seed, strict]
            .into_iter()
            .flatten()
            .chain(allowed.map(|name| format!("--allow '{}'", quoted(name))))
            .collect()
    }
}

fn list(check: &Check, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
    for selected in registry.select(&check.names, check.which())? {
        let subject = &selected.subject;
        let variants = subject
            .faults()
            .iter()
            .filter(|variant| selected.variants.contains(&Some(variant.name)));
        let summary = Some(subject.summary()).filter(|summary| !summary.is_empty());
        let lines = summary.map(|summary| format!("  {summary}")).into_iter();
        console.print(format_args!("{BOLD}{}{BOLD:#}\n", subject.name()))?;
        for line in lines
            .chain(variants.map(|variant| format!("  @{}: {}", variant.name, variant.statement)))
        {
            console.print(wrap(&line, 4, console.width) + "\n")?;
        }
    }
    Ok(exit::HOLDS)
}

/// Runs a command line for these proofs, as the whole of a program's `main`. Its subcommands are `prove` and `rerun`.
pub fn command(proofs: impl IntoIterator<Item = Proof>) -> ExitCode {
    console::with_process_console(|console| command_with(proofs, std::env::args_os(), console))
}

/// Like [`command()`], with the given arguments and streams. Returns the exit code.
///
/// The first argument is the name of the program, which hints and help refer to.
pub fn command_with(
    proofs: impl IntoIterator<Item = Proof>,
    arguments: impl IntoIterator<Item = OsString>,
    console: &mut Console<'_>,
) -> u8 {
    program(Vec::from_iter(proofs)).run(&Vec::from_iter(arguments), console)
}

// Not generic, so that callers do not compile the command again.
fn program(proofs: Vec<Proof>) -> Program {
    let root = Command::new(env!("CARGO_PKG_NAME")).about("Prove the types of this program");
    Program::new(root, Registry::of_models(Vec::new()).with_proofs(proofs))
        .with_after("check", Subcommand::new("prove", Prove::run))
        .retain(|name| matches!(name, "prove" | "rerun"))
        .edit(|parser| {
            edit_help(parser, &|help| {
                help.replace("concord check", "concord prove")
            })
        })
}
