//! The command line for a program's own models.

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use clap::{CommandFactory as _, Parser, Subcommand};
use concord_checker::registry::{Named, System};

use crate::registry::Registry;
use crate::{
    Console, cases, check, console, explore, graph, history, list, program, report, rerun,
    simulate, validate,
};

pub(crate) const SYSTEMS: &[System] = &[System {
    name: "models",
    summary: "the models of this program",
    models: Vec::new,
    replay: |_, _| Err(io::Error::other("models of this program replay no traces")),
    not_expressible: &[],
}];

/// Check the models of this program.
#[derive(Parser)]
enum Command {
    List(list::List),
    /// Check the properties of the models, and that every variant is caught.
    #[group(skip)]
    Check {
        #[command(flatten)]
        check: Box<check::Check>,
        /// Allow stuttering, as TLA+ does: a path may stop wherever no fair action is enabled.
        #[arg(long)]
        may_stop: bool,
    },
    Resume(check::Resume),
    Simulate {
        #[command(flatten)]
        walks: simulate::RandomWalks,
        // Recognized only to explain why they are refused.
        #[arg(long, hide = true, aliases = ["operations", "loss", "churn", "partitions", "plot"])]
        replicas: Vec<String>,
    },
    #[command(flatten)]
    Inspect(Inspect),
    /// Write an HTML page with properties, variants and counterexamples.
    Report(report::Page),
}

/// The subcommands that are identical in every program.
#[derive(Subcommand)]
#[doc(hidden)]
pub enum Inspect {
    Validate(validate::Validate),
    History(history::HistoryCommand),
    Cases(cases::Cases),
    Rerun(rerun::Rerun),
    Explore(explore::Explore),
    Graph(graph::Graph),
}

impl Inspect {
    /// Runs the subcommand.
    pub fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        match self {
            Self::Validate(validate) => validate.run(registry, console),
            Self::History(history) => history.run(&registry.program, console),
            Self::Cases(cases) => cases.run(registry, console),
            Self::Rerun(rerun) => rerun.run(registry, console),
            Self::Explore(explore) => explore.run(registry, console),
            Self::Graph(graph) => graph.run(registry, console),
        }
    }
}

/// Runs a command line for these models, as the whole of a program's `main`. Its subcommands are `list`, `check`,
/// `resume`, `simulate`, `validate`, `history`, `cases`, `rerun`, `explore`, `graph` and `report`.
///
/// ```no_run
/// # mod concord { pub use {concord_checker::{*, registry::model}, concord_cli::command}; }
/// # use concord::stateright::Model;
/// # struct Lock;
/// # impl Model for Lock {
/// #     type State = u8;
/// #     type Action = u8;
/// #     fn init_states(&self) -> Vec<u8> { vec![0] }
/// #     fn actions(&self, _: &u8, _: &mut Vec<u8>) {}
/// #     fn next_state(&self, _: &u8, action: u8) -> Option<u8> { Some(action) }
/// # }
/// fn main() -> std::process::ExitCode {
///     concord::command([concord::model("lock", Lock)])
/// }
/// ```
pub fn command(models: impl IntoIterator<Item = Named>) -> ExitCode {
    console::with_process_console(|console| command_with(models, std::env::args_os(), console))
}

/// Like [`command()`], with the given arguments and streams. Returns the exit code.
///
/// The first argument is the name of the program, which hints and help refer to.
pub fn command_with(
    models: impl IntoIterator<Item = Named>,
    arguments: impl IntoIterator<Item = OsString>,
    console: &mut Console<'_>,
) -> u8 {
    run(Vec::from_iter(models), Vec::from_iter(arguments), console)
}

// Not generic, so that callers do not compile the command again.
fn run(models: Vec<Named>, arguments: Vec<OsString>, console: &mut Console<'_>) -> u8 {
    let parser = program::edit_help(Command::command(), &without_built_in_systems);
    program::execute(parser, SYSTEMS, models, arguments, console, dispatch)
}

fn dispatch(command: Command, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
    match command {
        Command::List(list) => list.run(registry, console),
        Command::Check {
            mut check,
            may_stop,
        } => {
            check.may_stop = may_stop;
            check.run(registry, console)
        }
        Command::Resume(resume) => resume.check()?.run(registry, console),
        Command::Simulate { walks, replicas } => {
            let message = "--replicas and its options cannot run the models of this program";
            ensure!(replicas.is_empty(), message);
            walks.run(registry, console)
        }
        Command::Inspect(inspect) => inspect.run(registry, console),
        Command::Report(page) => {
            let written = page.write(registry, console)?;
            written.context("name the file of the page: --html FILE")
        }
    }
}

/// Removes the examples that name a built-in system, a scenario or a proof from a help text.
fn without_built_in_systems(help: &str) -> String {
    let help = help.replace("`counter/*`", "`prefix*`");
    let is_system = |word| matches!(word, "counter" | "catalog" | "scenario" | "prove");
    let mut lines: Vec<_> = help.lines().collect();
    lines.retain(|line| !line.split(|c: char| !c.is_alphabetic()).any(is_system));
    lines.join("\n").replace("Examples:\n\n", "")
}
