//! The command over the models of another program.

use std::ffi::OsString;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::{Context as _, ensure};
use clap::{Args, Parser, Subcommand};
use concord_checker::check::Named;
use concord_checker::registry::{Subject, System};

use crate::{
    Console, cases, check, console, exit, explore, graph, list, report, rerun, simulate, validate,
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
    Simulate {
        #[command(flatten)]
        walks: simulate::RandomWalks,
        // Recognized only to explain why they are refused.
        #[arg(long, hide = true, aliases = ["operations", "loss", "churn", "partitions", "plot"])]
        replicas: Vec<String>,
    },
    #[command(flatten)]
    Inspect(Inspect),
    Report(OwnReport),
}

/// The subcommands that are identical in every program.
#[derive(Subcommand)]
#[doc(hidden)]
pub enum Inspect {
    Validate(validate::Validate),
    Cases(cases::Cases),
    Rerun(rerun::Rerun),
    Explore(explore::Explore),
    Graph(graph::Graph),
}

impl Inspect {
    /// Runs the subcommand.
    pub fn run(&self, systems: &'static [System], console: &mut Console<'_>) -> anyhow::Result<u8> {
        match self {
            Self::Validate(validate) => validate.run(systems, console),
            Self::Cases(cases) => cases.run(systems, console),
            Self::Rerun(rerun) => rerun.run(systems, console),
            Self::Explore(explore) => explore.run(systems, console),
            Self::Graph(graph) => graph.run(systems, console),
        }
    }
}

/// Writes one page with properties, variants and counterexamples.
#[derive(Args)]
struct OwnReport {
    #[command(flatten)]
    page: report::Page,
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
/// # mod concord { pub use {concord_checker::*, concord_cli::command}; }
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
            Command::Simulate { walks, replicas } => {
                let message = "--replicas and its options cannot run the models of this program";
                ensure!(replicas.is_empty(), message);
                walks.run(SYSTEMS, console)
            }
            Command::Inspect(inspect) => inspect.run(SYSTEMS, console),
            Command::Report(report) => {
                let written = report.page.write(SYSTEMS, console)?;
                written.context("name the file of the page: --html FILE")
            }
        }),
        Err(error) => console.usage(&error),
    }
}

/// Does the work of a subcommand, and gives the exit code for whatever comes of it.
pub fn conduct(
    console: &mut Console<'_>,
    work: impl FnOnce(&mut Console<'_>) -> anyhow::Result<u8>,
) -> u8 {
    // Nothing is used after a panic but the streams, and those only to say so.
    match catch_unwind(AssertUnwindSafe(|| work(console))) {
        Ok(Ok(code)) => code,
        Ok(Err(error)) => {
            console.error(format_args!("{error:#}"));
            if error.is::<console::Unwritten>() {
                exit::INTERNAL
            } else {
                exit::USAGE
            }
        }
        Err(_) => {
            console.error("concord itself failed, the panic is above; please report it");
            exit::INTERNAL
        }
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
