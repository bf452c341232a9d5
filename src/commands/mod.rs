//! The full `concord` command: the subcommands of `concord-cli`, and those of the built-in systems.

mod completions;
mod nodes;
mod plot;
mod replay;
mod report;
mod simulate;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser, Subcommand};
use concord_cli::Console;
use concord_cli::internal::{Check, Inspect, List, Resume, conduct, with_process_console};

use crate::models::registry::System;

const EXIT_CODES: &str = "\
Exit codes:
  0    every property of every correct model holds, and every fault is caught
  1    a property is violated, a fault escaped, an action never fired, or a trace diverges
  2    wrong usage, or an input that cannot be read
  3    inconclusive: a limit ended a run, or a trace ends within a line, and nothing was violated
  70   an internal error
  130  interrupted

Names:
  counter                       a system: all its models with their variants
  counter/replicated            a model: the correct one and its variants
  counter/recovery@node_keyed   one variant; `@correct` is the correct model alone";

/// Model-checks replicated systems, and replays traces of other implementations on them.
///
/// Every model runs the very code that ships. Beside each correct model stand variants, each with one
/// known fault, which the model's properties must catch.
#[derive(Parser)]
#[command(name = "concord", version, after_long_help = EXIT_CODES)]
#[command(subcommand_required = true, arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    List(List),
    Check(Check),
    Resume(Resume),
    Simulate(simulate::Simulate),
    Replay(replay::Replay),
    #[command(flatten)]
    Inspect(Inspect),
    Report(report::Report),
    #[command(flatten)]
    Nodes(nodes::Command),
    Completions(completions::Completions),
    Man(completions::Man),
}

/// Runs the command on the streams of this process.
pub fn main(systems: &'static [System]) -> ExitCode {
    with_process_console(|console| run(systems, std::env::args_os(), console))
}

/// Runs the command with `arguments`, the first of which is its own name, and gives its exit code.
pub fn run(
    systems: &'static [System],
    arguments: impl IntoIterator<Item = OsString>,
    console: &mut Console<'_>,
) -> u8 {
    match Arguments::try_parse_from(arguments) {
        Ok(arguments) => conduct(console, |console| {
            perform(arguments.command, systems, console)
        }),
        Err(error) => console.usage(&error),
    }
}

fn perform(
    command: Command,
    systems: &'static [System],
    console: &mut Console<'_>,
) -> anyhow::Result<u8> {
    match command {
        Command::List(list) => list.run(systems, console),
        Command::Check(check) => check.run(systems, console),
        Command::Resume(resume) => resume.check()?.run(systems, console),
        Command::Simulate(simulate) => simulate.run(systems, console),
        Command::Replay(replay) => replay.run(systems, console),
        Command::Inspect(inspect) => inspect.run(systems, console),
        Command::Report(report) => report.run(systems, console),
        Command::Nodes(nodes) => nodes.run(console),
        Command::Completions(completions) => completions.run(Arguments::command(), console),
        Command::Man(man) => man.run(Arguments::command(), console),
    }
}
