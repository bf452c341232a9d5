//! The command behind `cargo concord`. It has the subcommands of `concord` that need only the built-in models, and
//! therefore builds in less than half the time.

use std::env;
use std::ffi::OsString;
use std::process::ExitCode;

use clap::Command;
use concord_cli::console::with_process_console;
use concord_cli::program::{EXIT_CODES, Program};
use concord_cli::registry::Registry;
// The manifest names these only for their features.
use {concord_base as _, k256 as _, prost as _};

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

const ABOUT: &str = "Model-check the built-in replicated systems";
const INSTALL: &str =
    "The full `concord` has more subcommands. Install it with `cargo install --locked --path .`.";

fn main() -> ExitCode {
    let mut arguments = vec![PROGRAM.into()];
    arguments.extend(env::args_os().skip(1));
    let root = Command::new("concord")
        .version(env!("CARGO_PKG_VERSION"))
        .about(ABOUT)
        .long_about(format!("{ABOUT}.\n\n{INSTALL}"))
        .after_long_help(EXIT_CODES);
    let registry = Registry::new(concord_models::SYSTEMS).with_sampled(concord_models::walks);
    let program = Program::new(root, registry).refuse(refusal);
    with_process_console(|console| program.run(&arguments, console))
}

fn refusal(arguments: &[OsString]) -> Option<String> {
    let name = first_unavailable(arguments)?;
    Some(format!(
        "`{name}` needs the full command: run `cargo run --release --` instead of `{PROGRAM}`, or install it with \
         `cargo install --locked --path .`"
    ))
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
