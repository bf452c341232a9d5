//! Helpers that run the command on toy models, and that run the real binary.

use std::ffi::OsString;
use std::io::Write;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use anstream::StripStream;
#[cfg(unix)]
pub(crate) use common::process::send_signal;
use concord::cli::{self, Console};
use concord_checker::registry::System;
use serde_json::Value;

use crate::toy;

/// The exit code and output of a command.
#[derive(Debug)]
pub(crate) struct Ran {
    pub(crate) code: i32,
    pub(crate) output: String,
    pub(crate) errors: String,
}

impl Ran {
    /// Parses standard output as one JSON document.
    pub(crate) fn document(&self) -> Value {
        serde_json::from_str(&self.output).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// Returns the runs of a report without their nondeterministic fields.
    pub(crate) fn runs(&self) -> Value {
        let mut runs = self.document()["runs"].take();
        for run in runs.as_array_mut().unwrap() {
            for field in ["seconds", "states_per_second", "threads", "peak_bytes"] {
                run[field].take();
            }
        }
        runs
    }

    /// Parses standard output as one JSON document per line.
    pub(crate) fn documents(&self) -> Vec<Value> {
        let lines = self.output.lines();
        lines
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }
}

/// Runs the command on the toys; `arguments` are separated by spaces.
pub(crate) fn toys(arguments: &str) -> Ran {
    run(toy::SYSTEMS, arguments, &Arc::default())
}

pub(crate) fn run(systems: &'static [System], arguments: &str, interrupt: &Arc<AtomicBool>) -> Ran {
    with_console(arguments, interrupt, |arguments, console| {
        cli::run(systems, arguments, console)
    })
}

/// Runs a command with in-memory streams.
pub(crate) fn with_console(
    arguments: &str,
    interrupt: &Arc<AtomicBool>,
    command: impl FnOnce(Vec<OsString>, &mut Console<'_>) -> u8,
) -> Ran {
    let mut output = StripStream::new(Vec::new());
    let mut errors = StripStream::new(Vec::new());
    let mut console = Console {
        input: &mut std::io::empty(),
        output: &mut output,
        errors: &mut errors,
        width: None,
        interrupt: Arc::clone(interrupt),
        owns_process: false,
    };
    let arguments = ["concord"].into_iter().chain(arguments.split_whitespace());
    let code = command(arguments.map(OsString::from).collect(), &mut console);
    Ran {
        code: code.into(),
        output: String::from_utf8(output.into_inner()).unwrap(),
        errors: String::from_utf8(errors.into_inner()).unwrap(),
    }
}

/// Returns a `Command` for the real binary.
pub(crate) fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
    command.args(arguments);
    command
}

/// Runs the real binary with `input` as its standard input.
pub(crate) fn concord(arguments: &[&str], input: &[u8]) -> Ran {
    let mut command = command(arguments);
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    // A command that does not read its input closes it.
    let _ = child.stdin.take().unwrap().write_all(input);
    Ran::from(child)
}

/// Waits for the child to exit.
impl From<Child> for Ran {
    fn from(child: Child) -> Self {
        let output = child.wait_with_output().unwrap();
        Ran {
            code: output.status.code().unwrap(),
            output: String::from_utf8(output.stdout).unwrap(),
            errors: String::from_utf8(output.stderr).unwrap(),
        }
    }
}
