//! A subcommand of a [`Program`](crate::program::Program): its arguments with the function that runs it.

use anyhow::Result;
use clap::{ArgMatches, Args, Command};

use crate::Console;
use crate::cases::Cases;
use crate::check::{Check, Resume};
use crate::explore::Explore;
use crate::graph::Graph;
use crate::history::HistoryCommand;
use crate::list::List;
use crate::registry::Registry;
use crate::rerun::RerunCommand;
use crate::simulate::RandomWalks;
use crate::validate::Validate;

/// Runs a subcommand with the arguments of the whole command line.
type Handler = Box<dyn Fn(&ArgMatches, &Registry, &mut Console<'_>) -> Result<u8>>;

/// The parser of a subcommand, and the function that runs it.
pub struct Subcommand {
    pub(crate) parser: Command,
    pub(crate) run: Handler,
}

impl Subcommand {
    /// Creates a subcommand whose arguments and help are those of `A`.
    pub fn new<A: Args + 'static>(
        name: &'static str,
        run: fn(A, &Registry, &mut Console<'_>) -> Result<u8>,
    ) -> Self {
        Subcommand {
            parser: A::augment_args(Command::new(name)),
            run: Box::new(move |matches, registry, console| {
                let own = matches.subcommand_matches(name).expect("it was selected");
                run(A::from_arg_matches(own)?, registry, console)
            }),
        }
    }

    /// Creates a subcommand for each variant of `S`. A variant may have subcommands of its own.
    pub fn each<S: clap::Subcommand + 'static>(
        run: fn(S, &Registry, &mut Console<'_>) -> Result<u8>,
    ) -> Vec<Self> {
        let parent = S::augment_subcommands(Command::new(""));
        let subcommands = parent.get_subcommands().map(|parser| Subcommand {
            parser: parser.clone(),
            run: Box::new(move |matches, registry, console| {
                run(S::from_arg_matches(matches)?, registry, console)
            }),
        });
        subcommands.collect()
    }

    /// Returns the subcommands that work on any model.
    pub(crate) fn standard() -> Vec<Self> {
        vec![
            Self::new("list", |list: List, registry, console| {
                list.run(registry, console)
            }),
            Self::new("check", Check::run),
            Self::new("resume", |resume: Resume, registry, console| {
                resume.check()?.run(registry, console)
            }),
            Self::new("simulate", |walks: RandomWalks, registry, console| {
                walks.run(registry, console)
            }),
            Self::new("validate", |validate: Validate, registry, console| {
                validate.run(registry, console)
            }),
            Self::new("history", |history: HistoryCommand, registry, console| {
                history.run(&registry.program, console)
            }),
            Self::new("cases", |cases: Cases, registry, console| {
                cases.run(registry, console)
            }),
            Self::new("rerun", |rerun: RerunCommand, registry, console| {
                rerun.run(registry, console)
            }),
            Self::new("explore", |explore: Explore, registry, console| {
                explore.run(registry, console)
            }),
            Self::new("graph", |graph: Graph, registry, console| {
                graph.run(registry, console)
            }),
        ]
    }

    pub(crate) fn name(&self) -> &str {
        self.parser.get_name()
    }
}
