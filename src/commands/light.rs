//! The parts of the command that differ in a build without the built-in systems.

use anyhow::{Result, ensure};
use clap::builder::Resettable;
use clap::{Args, Command};
use concord_cli::Console;
use concord_cli::registry::Registry;
use concord_cli::simulate::RandomWalks;

const NO_SYSTEMS: &str = "this build has no built-in systems; to get them, install concord without --no-default-features";

const ABOUT: &str = "Model-check a node in any language, and check recorded histories";

const OVERVIEW: &str = "\
Start with `init`. This build has no built-in systems; the default features add them, with the subcommands \
list, prove, replay, validate, cases, report, counter, causal, pullsync and verify.";

const CHECK: &str = "\
Examples:
  concord check --node \"python3 node.py\" --scenario scenario.toml
  concord check --node ./node --bound crashes=2 --out found

Exit codes: 0 if all properties hold, 1 if one is violated, 2 if the node misbehaves, 3 if a limit left
a run inconclusive.";

const SIMULATE: &str = "\
Examples:
  concord simulate --node ./node --bound calls=20 --seed 7

Exit codes: 1 if a property is violated, otherwise 3 (walks prove nothing).";

const RERUN: &str = "\
Examples:
  concord rerun found --node ./node                   every file that `check --out found` wrote
  concord rerun found --node ./node --expect holds    regression test for fixed bugs

Exit codes: 0 if every counterexample still violates its property, 1 if one no longer does, 2 if one
cannot be used. `--expect holds` swaps 0 and 1. Steps that now violate another invariant give 1.
The exit code is 3 if a limit keeps a fix from being confirmed.";

const EXPLORE: &str = "\
Examples:
  concord explore --node ./node --addr 127.0.0.1:0

Runs until interrupted.";

const GRAPH: &str = "\
Examples:
  concord graph --node ./node --max-states 60 > graph.dot
  concord graph found/node-cluster-correct-converges.json > sequence.svg";

/// Run random walks through a node's model, and shrink safety violations.
#[derive(Args)]
#[command(long_about = None)]
pub(super) struct Simulate {
    #[command(flatten)]
    walks: RandomWalks,

    // Recognized only to explain why they are refused.
    #[arg(long, hide = true, aliases = ["operations", "loss", "churn", "partitions", "plot"])]
    replicas: Vec<String>,
    #[arg(long, hide = true)]
    reference: bool,
}

impl Simulate {
    pub(super) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        ensure!(
            self.replicas.is_empty() && !self.reference,
            "--replicas and its options are unavailable: {NO_SYSTEMS}"
        );
        self.walks.run(registry, console)
    }
}

/// Returns a registry whose errors say how to install the built-in systems.
pub(super) fn with_install_hint(mut registry: Registry) -> Registry {
    registry.install_hint = Some(NO_SYSTEMS);
    registry
}

/// Rewrites the help that refers to built-in systems.
pub(super) fn adapt(command: Command) -> Command {
    let command = command.about(ABOUT).long_about(None);
    let command = command.after_help(OVERVIEW).after_long_help(None);
    command.mut_subcommands(|subcommand| match subcommand.get_name() {
        "check" => for_nodes(subcommand, CHECK).about("Check the properties of a node"),
        "simulate" => for_nodes(subcommand, SIMULATE),
        "rerun" => for_nodes(subcommand, RERUN),
        "explore" => for_nodes(subcommand, EXPLORE),
        "graph" => for_nodes(subcommand, GRAPH).mut_arg("name", |name| {
            name.help(
                "The node's model (default: its first), or a file that `concord check --out` wrote",
            )
        }),
        name if super::missing_feature(name).is_some() => subcommand.hide(true),
        _ => subcommand,
    })
}

fn for_nodes(subcommand: Command, examples: &'static str) -> Command {
    let subcommand = subcommand.after_help(examples);
    subcommand.mut_args(|arg| match arg.get_id().as_str() {
        "names" => arg.help("The node's models: `node/cluster` or `node/crdt` (default: all)"),
        // Without --node, the error must ask for that flag and not for a name.
        "name" => arg
            .help("The node's model: `node/cluster` or `node/crdt` (default: all)")
            .required_unless_present(Resettable::Reset)
            .default_value("")
            .hide_default_value(true),
        _ => arg,
    })
}
