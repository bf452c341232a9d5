//! Subcommands that run a node of a system as a process.

mod causal;
mod counter;
mod metrics;
mod pullsync;
mod serving;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use concord_cli::Console;

use crate::adapters::peers::{Identity, IdentityError};

#[derive(Subcommand)]
pub(super) enum Command {
    #[command(subcommand)]
    Counter(counter::Counter),
    #[command(subcommand)]
    Causal(causal::Causal),
    #[command(subcommand)]
    Pullsync(pullsync::Pullsync),
}

impl Command {
    pub(super) fn run(self, console: &mut Console<'_>) -> anyhow::Result<u8> {
        match self {
            Command::Counter(counter) => counter.run(console),
            Command::Causal(causal) => causal.run(console),
            Command::Pullsync(pullsync) => pullsync.run(console),
        }
    }
}

/// Certificates of a node that may do without.
#[derive(Args)]
struct Certificates {
    /// The root that signed every node's certificate, in PEM.
    #[arg(long, value_name = "FILE", requires_all = ["cert", "key"])]
    ca: Option<PathBuf>,

    /// Its own certificate, in PEM.
    #[arg(long, value_name = "FILE", requires_all = ["ca", "key"])]
    cert: Option<PathBuf>,

    /// The key of its certificate, in PEM.
    #[arg(long, value_name = "FILE", requires_all = ["ca", "cert"])]
    key: Option<PathBuf>,
}

impl Certificates {
    /// Who the node is, if it has certificates.
    fn identity(&self) -> Result<Option<Identity>, IdentityError> {
        match (&self.ca, &self.cert, &self.key) {
            (Some(ca), Some(cert), Some(key)) => Identity::load(ca, cert, key).map(Some),
            _ => Ok(None),
        }
    }
}
