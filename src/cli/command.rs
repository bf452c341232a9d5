//! The command line for a program's own models.

use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::{Result, ensure};
use clap::{Args, Command};
use concord_checker::registry::Named;

use crate::program::{Program, edit_help};
use crate::registry::Registry;
use crate::report::Page;
use crate::simulate::RandomWalks;
use crate::subcommand::Subcommand;
use crate::{Console, check, console};

/// Check the properties of the models, and that every variant is caught.
#[derive(Args)]
#[group(skip)]
struct Check {
    #[command(flatten)]
    check: check::Check,
    /// Allow stuttering, as TLA+ does: a path may stop wherever no fair action is enabled.
    #[arg(long, help_heading = "What to check", hide_short_help = true)]
    may_stop: bool,
}

impl Check {
    fn run(mut self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        self.check.may_stop = self.may_stop;
        self.check.run(registry, console)
    }
}

#[derive(Args)]
struct Simulate {
    #[command(flatten)]
    walks: RandomWalks,
    // Recognized only to explain why they are refused.
    #[arg(long, hide = true, aliases = ["operations", "loss", "churn", "partitions", "plot"])]
    replicas: Vec<String>,
}

impl Simulate {
    fn run(self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        let message = "--replicas and its options cannot run the models of this program";
        ensure!(self.replicas.is_empty(), message);
        self.walks.run(registry, console)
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
    program(Vec::from_iter(models)).run(&Vec::from_iter(arguments), console)
}

// Not generic, so that callers do not compile the command again.
fn program(models: Vec<Named>) -> Program {
    let root = Command::new(env!("CARGO_PKG_NAME")).about("Check the models of this program");
    Program::new(root, Registry::of_models(models))
        .with(Subcommand::new("check", Check::run))
        .with(Subcommand::new("simulate", Simulate::run))
        .with(Subcommand::new("report", Page::run))
        .edit(|parser| edit_help(parser, &without_built_in_systems))
}

/// Removes the examples that name a built-in system, a scenario or a proof from a help text.
fn without_built_in_systems(help: &str) -> String {
    let help = help.replace("`counter/*`", "`prefix*`");
    let is_system = |word| matches!(word, "counter" | "catalog" | "scenario" | "prove");
    let mut lines: Vec<_> = help.lines().collect();
    lines.retain(|line| !line.split(|c: char| !c.is_alphabetic()).any(is_system));
    lines.join("\n").replace("Examples:\n\n", "")
}
