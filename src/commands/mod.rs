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
mod replay;
#[cfg(feature = "systems")]
mod simulate;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Command;
use concord_checker::registry::System;
use concord_cli::Console;
use concord_cli::console::with_process_console;
use concord_cli::program::{EXIT_CODES, Program, renamed};
use concord_cli::registry::Registry;
use concord_cli::subcommand::Subcommand;

use completions::{Completions, Man};
use foreign::NodeArgs;
use init::Init;
#[cfg(not(feature = "systems"))]
use light as simulate;

const EXAMPLES: &str = "\
Examples:
  concord init --language python demo      check your own code: start from a working node
  concord check --node \"python3 node.py\" --scenario scenario.toml      then, in that folder
  concord history operations.jsonl         check a running system by its recorded operations
  concord check counter                    check a built-in system; `list` names them all";

/// Returns the command with the subcommands of this build. It is not generic, so that callers do not compile it again.
fn program(systems: &'static [System]) -> Program {
    let root = Command::new("concord")
        .version(env!("CARGO_PKG_VERSION"))
        .about("Check that a replicated system converges, under every order of messages and faults")
        .after_help(EXAMPLES)
        .after_long_help(format!("{EXAMPLES}\n\n{EXIT_CODES}"));
    let init = Subcommand::new("init", |init: Init, registry, console| {
        init.run(&registry.program, console)
    });
    let simulate = Subcommand::new(
        "simulate",
        |simulate: simulate::Simulate, registry, console| simulate.run(registry, console),
    );
    let mut program = Program::new(root, registry(systems))
        .with_after("list", init)
        .with(simulate);
    #[cfg(feature = "proofs")]
    {
        use concord_cli::check::prove::Prove;
        program = program.with_after("check", Subcommand::new("prove", Prove::run));
    }
    #[cfg(feature = "systems")]
    {
        let replay = Subcommand::new("replay", |replay: replay::Replay, registry, console| {
            replay.run(registry, console)
        });
        let report = Subcommand::new("report", concord_cli::report::Page::run);
        program = program.with_after("simulate", replay).with(report);
    }
    #[cfg(not(feature = "systems"))]
    {
        program = program.retain(|name| name != "list");
    }
    #[cfg(feature = "nodes")]
    for node in Subcommand::each(|node: nodes::Command, _, console| node.run(console)) {
        program = program.with(node);
    }
    let completions = Subcommand::new(
        "completions",
        |completions: Completions, registry, console| {
            completions.run(documented_parser(registry), console)
        },
    );
    let man = Subcommand::new("man", |man: Man, registry, console| {
        man.run(documented_parser(registry), console)
    });
    program
        .with(completions)
        .with(man)
        .edit(edit)
        .wrap(NodeArgs::wrap)
        .refuse(refusal)
}

fn registry(systems: &'static [System]) -> Registry {
    let registry = Registry::new(systems);
    #[cfg(feature = "proofs")]
    let registry = registry.with_proofs(concord_proofs::proofs());
    #[cfg(feature = "systems")]
    return registry.with_sampled(concord_models::walks);
    #[cfg(not(feature = "systems"))]
    light::with_install_hint(registry)
}

fn edit(parser: Command) -> Command {
    let parser = NodeArgs::add_to(parser);
    #[cfg(not(feature = "systems"))]
    let parser = light::adapt(parser);
    parser
}

/// Returns the parser with its whole help, for completions and manual pages.
fn documented_parser(registry: &Registry) -> Command {
    renamed(program(registry.systems).parser(), &registry.program).display_name(&registry.program)
}

fn refusal(arguments: &[OsString]) -> Option<String> {
    let mut words = arguments.iter().skip(1).filter_map(|word| word.to_str());
    let name = words.find(|word| !matches!(*word, "help" | "man"))?;
    let feature = missing_feature(name)?;
    Some(format!(
        "`{name}` needs the Cargo feature `{feature}`, which this build lacks; \
         install concord without --no-default-features"
    ))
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
    program(systems).run(&Vec::from_iter(arguments), console)
}
