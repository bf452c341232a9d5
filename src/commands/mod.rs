//! The `concord` command: the subcommands of `concord-cli`, `--node`, and the subcommands of the built-in systems.

// Only the console escapes users' text.
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod completions;
mod foreign;
mod init;
#[cfg(not(feature = "systems"))]
mod light;
#[cfg(feature = "nodes")]
mod nodes;
#[cfg(feature = "systems")]
mod plot;
#[cfg(feature = "systems")]
mod replay;
#[cfg(feature = "systems")]
mod report;
#[cfg(feature = "systems")]
mod simulate;

use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::Result;
use clap::{ArgMatches, CommandFactory as _, FromArgMatches, Parser};
use concord_checker::registry::System;
use concord_cli::Console;
use concord_cli::internal::{
    Check, EXIT_CODES, Inspect, Registry, Resume, execute, refuse, renamed, with_process_console,
};

use foreign::NodeArgs;
#[cfg(not(feature = "systems"))]
use light as simulate;

const EXAMPLES: &str = "\
Examples:
  concord init --language python demo      check your own code: start from a working node
  concord check --node \"python3 node.py\" --scenario scenario.toml      then, in that folder
  concord history operations.jsonl         check a running system by its recorded operations
  concord check counter                    check a built-in system; `list` names them all";

/// Check that a replicated system converges, under every order of messages and faults.
#[derive(Parser)]
#[command(name = "concord", version, after_help = EXAMPLES)]
#[command(after_long_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
enum Command {
    #[cfg(feature = "systems")]
    List(concord_cli::internal::List),
    Init(init::Init),
    Check(Box<Check>),
    #[cfg(feature = "proofs")]
    Prove(concord_cli::internal::Prove),
    Resume(Resume),
    Simulate(simulate::Simulate),
    #[cfg(feature = "systems")]
    Replay(replay::Replay),
    #[command(flatten)]
    Inspect(Inspect),
    #[cfg(feature = "systems")]
    Report(report::Report),
    #[command(flatten)]
    #[cfg(feature = "nodes")]
    Nodes(nodes::Command),
    Completions(completions::Completions),
    Man(completions::Man),
}

/// A subcommand, and the node that replaces the built-in models.
struct Invocation(Command, Option<NodeArgs>);

impl FromArgMatches for Invocation {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Invocation(
            Command::from_arg_matches(matches)?,
            NodeArgs::of(matches)?,
        ))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn parser() -> clap::Command {
    let parser = NodeArgs::add_to(Command::command());
    #[cfg(not(feature = "systems"))]
    let parser = light::adapt(parser);
    parser
}

/// Returns the Cargo feature that a subcommand needs, if this build lacks it.
fn missing_feature(subcommand: &str) -> Option<&'static str> {
    match subcommand {
        "counter" | "causal" | "pullsync" | "verify" if !cfg!(feature = "nodes") => Some("nodes"),
        "list" | "replay" | "validate" | "cases" | "report" if !cfg!(feature = "systems") => {
            Some("systems")
        }
        "prove" if !cfg!(feature = "proofs") => Some("proofs"),
        _ => None,
    }
}

/// Runs the command with the arguments and standard streams of this process.
pub fn main(systems: &'static [System]) -> ExitCode {
    #[cfg(unix)]
    if std::env::var_os("CONCORD_EXIT_WITH_PARENT").is_some() {
        exit_with_parent();
    }
    let command =
        move || with_process_console(|console| run(systems, std::env::args_os(), console));
    // The main thread has 1 MiB of stack on Windows, and 8 MiB on Linux and macOS.
    #[cfg(windows)]
    if let Ok(thread) = std::thread::Builder::new()
        .name("main".to_owned())
        .stack_size(8 << 20)
        .spawn(command)
    {
        return thread
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    }
    command()
}

/// Ends this process soon after its parent. The test helpers and the npm launcher ask for this, because they cannot stop
/// a search once they are killed.
#[cfg(unix)]
fn exit_with_parent() {
    use std::os::unix::process::parent_id;
    use std::time::Duration;
    use std::{process, thread};

    let parent = parent_id();
    thread::spawn(move || {
        while parent_id() == parent {
            thread::sleep(Duration::from_millis(100));
        }
        process::exit(concord_cli::exit::INTERRUPTED.into());
    });
}

/// Runs the command with `arguments`, the first of which is the program name, and returns its exit code.
pub fn run(
    systems: &'static [System],
    arguments: impl IntoIterator<Item = OsString>,
    console: &mut Console<'_>,
) -> u8 {
    run_collected(systems, Vec::from_iter(arguments), console)
}

// Not generic, so that callers do not compile the command again.
fn run_collected(systems: &'static [System], args: Vec<OsString>, console: &mut Console<'_>) -> u8 {
    let mut words = args.iter().skip(1).filter_map(|word| word.to_str());
    if let Some(name) = words.find(|word| !matches!(*word, "help" | "man"))
        && let Some(feature) = missing_feature(name)
    {
        let message = format!(
            "`{name}` needs the Cargo feature `{feature}`, which this build lacks; \
             install concord without --no-default-features"
        );
        return refuse(&args, &message, console);
    }
    execute(parser(), systems, vec![], args, console, invoke)
}

fn invoke(invocation: Invocation, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
    #[cfg(not(feature = "systems"))]
    let registry = &light::with_install_hint(registry);
    #[cfg(feature = "proofs")]
    let registry = &registry.with_proofs(concord_proofs::proofs());
    #[cfg(feature = "systems")]
    let registry = &registry.with_sampled(concord_models::walks);
    let Invocation(command, Some(node)) = invocation else {
        return dispatch(invocation.0, registry, console);
    };
    let is_rerun = matches!(command, Command::Inspect(Inspect::Rerun(_)));
    node.run(is_rerun, registry, console, |registry, console| {
        dispatch(command, registry, console)
    })
}

fn dispatch(command: Command, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
    let parser = || renamed(parser(), &registry.program).display_name(&registry.program);
    match command {
        #[cfg(feature = "systems")]
        Command::List(list) => list.run(registry, console),
        Command::Init(init) => init.run(&registry.program, console),
        Command::Check(check) => check.run(registry, console),
        #[cfg(feature = "proofs")]
        Command::Prove(prove) => prove.run(registry, console),
        Command::Resume(resume) => resume.check()?.run(registry, console),
        Command::Simulate(simulate) => simulate.run(registry, console),
        #[cfg(feature = "systems")]
        Command::Replay(replay) => replay.run(registry, console),
        Command::Inspect(inspect) => inspect.run(registry, console),
        #[cfg(feature = "systems")]
        Command::Report(report) => report.run(registry, console),
        #[cfg(feature = "nodes")]
        Command::Nodes(nodes) => nodes.run(console),
        Command::Completions(completions) => completions.run(parser(), console),
        Command::Man(man) => man.run(parser(), console),
    }
}
