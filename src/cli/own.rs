//! The command over the models of another program.

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::Context as _;
use clap::{Args, Parser, Subcommand};

use crate::models::check::Named;
use crate::models::registry::{Subject, System};

use super::{
    Console, cases, check, conduct, console, explore, graph, list, report, rerun, simulate,
    validate,
};

/// What the command of this process is over.
static MODELS: Mutex<Vec<Named>> = Mutex::new(Vec::new());

const SYSTEMS: &[System] = &[System {
    name: "models",
    summary: "the models of this program",
    models: || {
        let models = locked();
        let subject = |model: &Named| -> Box<dyn Subject> { Box::new(model.clone()) };
        models.iter().map(subject).collect()
    },
    replay: |_| Err(io::Error::other("models of this program replay no traces")),
    not_expressible: &[],
}];

/// Checks the models of this program.
#[derive(Parser)]
#[command(subcommand_required = true, arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    List(list::List),
    Check(OwnCheck),
    Resume(check::Resume),
    Simulate(simulate::Simulate),
    Validate(validate::Validate),
    Cases(cases::Cases),
    Rerun(rerun::Rerun),
    Explore(explore::Explore),
    Graph(graph::Graph),
    Report(OwnReport),
}

/// Writes one page with properties, variants and counterexamples.
#[derive(Args)]
struct OwnReport {
    #[command(flatten)]
    page: report::html::Page,
}

/// Checks models: every property of the correct ones, and that every variant is caught.
#[derive(Args)]
struct OwnCheck {
    #[command(flatten)]
    check: check::Check,

    /// Let a path end wherever nothing fair is possible, as TLA+ does.
    #[arg(long)]
    may_stop: bool,
}

/// The subcommands `list`, `check`, `resume`, `simulate`, `validate`, `cases`, `rerun`, `explore`, `graph` and `report` over
/// these models, as the whole of a program's `main`.
///
/// ```no_run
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
    let mut streams = console::Streams::of_process();
    let code = command_with(models, std::env::args_os(), &mut streams.console());
    ExitCode::from(code)
}

/// The same with given arguments, the first of which is the program's name, and streams. Gives the exit
/// code. One after the other: a process knows the models of one command at a time.
pub fn command_with(
    models: impl IntoIterator<Item = Named>,
    arguments: impl IntoIterator<Item = OsString>,
    console: &mut Console<'_>,
) -> u8 {
    *locked() = models.into_iter().collect();
    match Arguments::try_parse_from(arguments) {
        Ok(arguments) => conduct(console, |console| match arguments.command {
            Command::List(list) => list.run(SYSTEMS, console),
            Command::Check(OwnCheck {
                mut check,
                may_stop,
            }) => {
                check.may_stop = may_stop;
                run_check(&check, console)
            }
            Command::Resume(resume) => run_check(&resume.check()?, console),
            Command::Simulate(simulate) => simulate.run(SYSTEMS, console),
            Command::Validate(validate) => validate.run(SYSTEMS, console),
            Command::Cases(cases) => cases.run(SYSTEMS, console),
            Command::Rerun(rerun) => rerun.run(SYSTEMS, console),
            Command::Explore(explore) => explore.run(SYSTEMS, console),
            Command::Graph(graph) => graph.run(SYSTEMS, console),
            Command::Report(report) => {
                let written = report.page.write(SYSTEMS, console)?;
                written.context("name the file of the page: --html FILE")
            }
        }),
        Err(error) => console.usage(&error),
    }
}

fn run_check(check: &check::Check, console: &mut Console<'_>) -> anyhow::Result<u8> {
    if check.may_stop {
        let mut models = locked();
        *models = models.drain(..).map(Named::may_stop).collect();
    }
    check.run(SYSTEMS, console)
}

fn locked() -> MutexGuard<'static, Vec<Named>> {
    MODELS.lock().unwrap_or_else(PoisonError::into_inner)
}
