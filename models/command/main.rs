//! The command behind `cargo concord`. It has the subcommands of `concord` that need only the built-in models, and
//! therefore builds in less than half the time.

use std::env;
use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::Result;
use clap::{CommandFactory as _, Parser};
use concord_cli::internal::{
    Check, EXIT_CODES, Inspect, List, RandomWalks, Registry, Resume, execute, with_process_console,
};
use concord_cli::{Console, exit};

/// The built-in models allocate in all threads at once, and drop what others allocated.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The name in usage lines and hints, which users must be able to paste.
const PROGRAM: &str = "cargo concord";

/// The subcommands and flags that only the full command has.
const FULL_SUBCOMMANDS: &[&str] = &[
    "causal",
    "completions",
    "counter",
    "init",
    "man",
    "prove",
    "pullsync",
    "replay",
    "report",
    "verify",
];
const FULL_FLAGS: &[&str] = &["--hosts", "--node", "--process", "--replicas", "--workers"];

/// Model-check the built-in replicated systems.
///
/// The full `concord` has more subcommands. Install it with `cargo install --locked --path .`.
#[derive(Parser)]
#[command(name = "concord", version, after_long_help = EXIT_CODES)]
enum Command {
    List(List),
    Check(Box<Check>),
    Resume(Resume),
    Simulate(RandomWalks),
    #[command(flatten)]
    Inspect(Inspect),
}

fn main() -> ExitCode {
    let mut arguments = vec![PROGRAM.into()];
    arguments.extend(env::args_os().skip(1));
    with_process_console(|console| {
        if let Some(name) = first_unavailable(&arguments) {
            console.error(format_args!(
                "`{name}` needs the full command: run `cargo run --release --` instead of `{PROGRAM}`, or install \
                 it with `cargo install --locked --path .`"
            ));
            return exit::USAGE;
        }
        execute(
            Command::command(),
            concord_models::SYSTEMS,
            vec![],
            arguments,
            console,
            dispatch,
        )
    })
}

/// Returns the subcommand or the first flag that only the full command has.
fn first_unavailable(arguments: &[OsString]) -> Option<&str> {
    let mut words = arguments.iter().skip(1).filter_map(|word| word.to_str());
    let subcommand = words.next()?;
    if FULL_SUBCOMMANDS.contains(&subcommand) {
        return Some(subcommand);
    }
    let mut names = words.filter_map(|word| word.split('=').next());
    names.find(|name| FULL_FLAGS.contains(name))
}

fn dispatch(command: Command, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
    let registry = &registry.with_sampled(concord_models::walks);
    match command {
        Command::List(list) => list.run(registry, console),
        Command::Check(check) => check.run(registry, console),
        Command::Resume(resume) => resume.check()?.run(registry, console),
        Command::Simulate(walks) => walks.run(registry, console),
        Command::Inspect(inspect) => inspect.run(registry, console),
    }
}
