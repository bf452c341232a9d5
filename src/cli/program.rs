//! Parses the arguments of a program and turns its result into an exit code.

use std::env::consts::EXE_SUFFIX;
use std::ffi::OsString;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use clap::{Command, FromArgMatches};
use concord_checker::check::Named;
use concord_checker::checker::SearchError;
use concord_checker::registry::System;

use crate::console::OutputError;
use crate::registry::{Registry, check_names};
use crate::{Console, exit};

/// The end of the long help of a command that has the built-in systems.
pub const EXIT_CODES: &str = "\
Exit codes:
  0    every property of every correct model holds, and every variant is caught
  1    a property is violated, a variant escaped, an action never fired, or a trace diverges
  2    invalid usage or unreadable input
  3    inconclusive: no violation was found, but a run hit a limit or a trace ends mid-line
  70   an internal error
  130  interrupted

Names:
  counter                       a system: all its models with their variants
  counter/replicated            a model: the correct one and its variants
  counter/recovery@node_keyed   one variant; `@correct` is the correct model alone";

/// Parses `arguments`, runs the subcommand and returns the exit code.
pub fn execute<C: FromArgMatches>(
    parser: Command,
    systems: &'static [System],
    named: Vec<Named>,
    arguments: Vec<OsString>,
    console: &mut Console<'_>,
    dispatch: impl FnOnce(C, &Registry, &mut Console<'_>) -> anyhow::Result<u8>,
) -> u8 {
    let file = arguments.first().map(Path::new).and_then(Path::file_name);
    let file = file.map_or("concord".into(), |file| file.to_string_lossy());
    let program = file.strip_suffix(EXE_SUFFIX).unwrap_or(&file);
    let registry = Registry {
        program: program.to_owned(),
        systems,
        install_hint: None,
        named,
        flags: String::new(),
        scenario: None,
        proofs: Vec::new(),
        is_proving: false,
    };
    let matches = renamed(parser, program).try_get_matches_from(&arguments);
    let command = match matches.and_then(|mut matches| C::from_arg_matches_mut(&mut matches)) {
        Ok(command) => command,
        Err(error) => return console.usage(&error),
    };
    // After a panic, only the streams are used, to report it.
    let result = catch_unwind(AssertUnwindSafe(|| {
        check_names(registry.named.iter().map(|model| model as _))?;
        dispatch(command, &registry, console)
    }));
    let (code, message) = match result.map_err(|panic| SearchError::of_panic(&*panic)) {
        Ok(Ok(code)) => return code,
        Ok(Err(error)) if error.is::<OutputError>() => (exit::INTERNAL, format!("{error:#}")),
        Ok(Err(error)) => (exit::USAGE, format!("{error:#}")),
        Err(Some(mistake)) => (exit::USAGE, mistake.to_string()),
        Err(None) => (
            exit::INTERNAL,
            format!("{program} itself failed, the panic is above; please report it"),
        ),
    };
    console.error(message);
    code
}

/// Replaces `concord` with `program` in the usage and the examples. Format names such as `concord.check/1` are kept.
pub fn renamed(parser: Command, program: &str) -> Command {
    edit_help(
        parser.bin_name(program),
        &|help| match help.starts_with("Examples:") {
            true => help.replace("concord", program),
            false => help.replace("`concord ", &format!("`{program} ")),
        },
    )
}

/// Applies `edit` to the examples and argument descriptions of a command and its subcommands.
pub(crate) fn edit_help(mut command: Command, edit: &dyn Fn(&str) -> String) -> Command {
    if let Some(help) = command.get_after_help().map(ToString::to_string) {
        command = command.after_help(edit(&help));
    }
    command
        .mut_args(|arg| match arg.get_help().map(ToString::to_string) {
            Some(help) => arg.help(edit(&help)),
            None => arg,
        })
        .mut_subcommands(|subcommand| edit_help(subcommand, edit))
}
