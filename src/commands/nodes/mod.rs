//! Subcommands that run a node of a system as a process, or check its store.

/// Like `eprintln`, for threads without the console: escapes the line, which may quote a peer.
macro_rules! diagnose {
    ($($format:tt)*) => {
        $crate::commands::nodes::write_diagnostic(format_args!($($format)*))
    };
}

mod abridged;
mod causal;
mod counter;
mod descriptors;
mod health;
mod metrics;
mod pullsync;
mod request;
mod serving;
mod supervisor;
mod verify;

use std::fmt;
use std::io::{self, Write as _};
use std::path::PathBuf;

use clap::{Args, Subcommand};
use concord_cli::Console;
use concord_cli::console::printable;

use crate::adapters::peers::{Identity, IdentityError};

#[derive(Subcommand)]
pub(super) enum Command {
    #[command(subcommand)]
    Counter(counter::Counter),
    #[command(subcommand)]
    Causal(causal::Causal),
    #[command(subcommand)]
    Pullsync(pullsync::Pullsync),
    Verify(verify::Verify),
}

impl Command {
    pub(super) fn run(self, console: &mut Console<'_>) -> anyhow::Result<u8> {
        // A store that reaches the limit on file sizes must stop its node with an error, as a full disk does.
        concord_cli::signals::report_oversized_files();
        match self {
            Command::Counter(counter) => counter.run(console),
            Command::Causal(causal) => causal.run(console),
            Command::Pullsync(pullsync) => pullsync.run(console),
            Command::Verify(verify) => verify.run(console),
        }
    }
}

/// Optional TLS certificates of a node.
#[derive(Args, Clone)]
struct Certificates {
    /// Root certificates, one of which signed each node's certificate (PEM). The file may hold several roots, and text
    /// outside them is ignored. It is read when the node starts.
    #[arg(long, value_name = "FILE", requires_all = ["cert", "key"])]
    #[arg(help_heading = "Authentication", hide_short_help = true)]
    ca: Option<PathBuf>,

    /// This node's certificate (PEM).
    #[arg(long, value_name = "FILE", requires_all = ["ca", "key"])]
    #[arg(help_heading = "Authentication", hide_short_help = true)]
    cert: Option<PathBuf>,

    /// Private key of this node's certificate (PEM).
    #[arg(long, value_name = "FILE", requires_all = ["ca", "cert"])]
    #[arg(help_heading = "Authentication", hide_short_help = true)]
    key: Option<PathBuf>,
}

impl Certificates {
    /// Loads the node's TLS identity, if certificates were given.
    fn identity(&self) -> Result<Option<Identity>, IdentityError> {
        match (&self.ca, &self.cert, &self.key) {
            (Some(ca), Some(cert), Some(key)) => Identity::load(ca, cert, key).map(Some),
            _ => Ok(None),
        }
    }
}

/// Writes a line to standard error. A failure is ignored: there is nowhere to report it.
fn write_diagnostic(message: fmt::Arguments<'_>) {
    let _ = io::stderr().write_all((printable(message) + "\n").as_bytes());
}
