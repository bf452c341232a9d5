//! `--node` and `--scenario`: runs a subcommand on the models of a child process instead of the built-in ones.

use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use clap::builder::ArgPredicate;
use clap::{ArgMatches, Args, Command, FromArgMatches as _};
use concord_cli::options::parse_seconds;
use concord_cli::program::Run;
use concord_cli::registry::Registry;
use concord_cli::shell::{quote, split};
use concord_cli::{Console, exit};
use concord_node::foreign::ForeignNode;
use concord_node::{Error, Scenario};

const SUBCOMMANDS: [&str; 6] = ["check", "resume", "simulate", "explore", "rerun", "graph"];

#[derive(Args)]
#[command(next_help_heading = "A node in any language", about = None, long_about = None)]
pub(super) struct NodeArgs {
    /// Check this program instead of any built-in model. It speaks the node protocol; `init` writes an example. COMMAND
    /// is the program with its arguments. Quotes group words, but no shell runs. On Windows, a backslash escapes
    /// nothing. Without a name, `simulate` takes the scenario's models in turn, and they share the timeout.
    #[arg(long, value_name = "COMMAND")]
    node: Option<String>,

    /// A TOML or JSON file with the node's workload, faults and properties. For --bound, its number of nodes is called
    /// `replicas`, and must include every node that has calls.
    #[arg(long, value_name = "FILE", requires = "node")]
    scenario: Option<PathBuf>,

    /// Maximum time for one answer of the node, in seconds (by default 10). Replaces the scenario's `timeout`.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds, requires = "node")]
    #[arg(hide_short_help = true)]
    node_timeout: Option<Duration>,

    /// A file in place of a model's name, which is what forgotten quotes around the command leave.
    #[arg(skip)]
    stray_file: Option<String>,
}

impl NodeArgs {
    /// Adds the flags to the subcommands that take them. With `--node`, the name of the model becomes optional.
    pub(super) fn add_to(command: Command) -> Command {
        command.mut_subcommands(|subcommand| {
            if !SUBCOMMANDS.contains(&subcommand.get_name()) {
                return subcommand;
            }
            let flags = Self::augment_args(Command::new(""));
            let subcommand = subcommand.args(flags.get_arguments().cloned());
            subcommand.mut_args(|arg| match arg.get_id().as_str() {
                "name" => (arg.required(false).required_unless_present("node")).default_value_if(
                    "node",
                    ArgPredicate::IsPresent,
                    "",
                ),
                "replicas" => arg.conflicts_with("node"),
                _ => arg,
            })
        })
    }

    /// Runs a subcommand on the models of the node if `--node` is given, and otherwise on those of the registry.
    pub(super) fn wrap(
        matches: &ArgMatches,
        registry: &Registry,
        console: &mut Console<'_>,
        subcommand: Run<'_>,
    ) -> Result<u8> {
        let Some(node) = Self::of(matches)? else {
            return subcommand(registry, console);
        };
        let shows_stderr = matches.subcommand_name() == Some("rerun");
        node.run(shows_stderr, registry, console, subcommand)
    }

    /// Returns the node's command-line options, or `None` if `--node` is not given.
    fn of(matches: &ArgMatches) -> Result<Option<Self>, clap::Error> {
        match matches.subcommand() {
            Some((name, matches)) if SUBCOMMANDS.contains(&name) && matches.contains_id("node") => {
                let mut args = Self::from_arg_matches(matches)?;
                // `graph` takes a counterexample in place of a name.
                args.stray_file = stray_file(matches).filter(|_| name != "graph");
                Ok(Some(args))
            }
            _ => Ok(None),
        }
    }

    /// Starts the node, runs a subcommand on its models, and ends it.
    fn run(
        &self,
        shows_stderr: bool,
        registry: &Registry,
        console: &mut Console<'_>,
        subcommand: Run<'_>,
    ) -> Result<u8> {
        let command = split(self.node.as_deref().unwrap_or_default());
        let command = command.context("--node has an unclosed quote")?;
        // Started without its script, an interpreter would wait until the timeout.
        if let ([program], Some(file)) = (&command[..], &self.stray_file) {
            bail!(
                "`{file}` is a file, not a model; pass the whole command in quotes, as in --node \"{program} {file}\""
            );
        }
        let scenario = self.scenario()?;
        let interrupt = console.interrupt.clone();
        let keys = scenario.keys.clone();
        let node = ForeignNode::start(command, scenario, self.node_timeout, interrupt)?;
        let (models, notes) = node.models()?;
        notes.into_iter().for_each(|note| console.note(note));
        let registry = registry.with_node(models, self.flags(), keys);
        let result = subcommand(&registry, console);
        let stderr = node.stop();
        let result = match (node.error(), result) {
            (Some(error @ Error::Invalid(_)), _) | (Some(error), Err(_)) => Err(error.into()),
            (_, result) => result,
        };
        match result {
            Err(error) if matches!(error.downcast_ref(), Some(Error::Interrupted)) => {
                Ok(exit::INTERRUPTED)
            }
            Ok(code) if shows_stderr && !stderr.trim().is_empty() => {
                let stderr = stderr.trim_end();
                console.note(format_args!(
                    "the node's standard error ends with:\n{stderr}"
                ));
                Ok(code)
            }
            result => result,
        }
    }

    fn scenario(&self) -> Result<Scenario> {
        let Some(path) = &self.scenario else {
            return Ok(Scenario::standard());
        };
        let context = || format!("cannot use the scenario {}", path.display());
        Scenario::read(BufReader::new(File::open(path).with_context(context)?))
            .with_context(context)
    }

    /// Returns the node's options as shell-quoted flags, for suggested commands.
    fn flags(&self) -> String {
        let flags = [
            ("--node", self.node.clone()),
            (
                "--scenario",
                self.scenario
                    .as_ref()
                    .map(|path| path.display().to_string()),
            ),
            (
                "--node-timeout",
                self.node_timeout
                    .map(|timeout| timeout.as_secs_f64().to_string()),
            ),
        ];
        let flag = |(name, value): (_, Option<String>)| Some(format!(" {name} {}", quote(&value?)));
        flags.into_iter().filter_map(flag).collect()
    }
}

/// Returns the first name of a model that is a file with an extension, other than a scenario.
fn stray_file(matches: &ArgMatches) -> Option<String> {
    let ids = ["names", "name"].into_iter();
    let names = ids.filter_map(|id| matches.try_get_many::<String>(id).ok().flatten());
    let is_script = |path: &Path| path.is_file() && path.extension().is_some_and(|it| it != "toml");
    names
        .flatten()
        .find(|name| is_script(name.as_ref()))
        .cloned()
}
