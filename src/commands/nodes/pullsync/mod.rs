//! `concord pullsync`: runs a pullsync node as a process.

mod metrics;
mod requests;

use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use clap::{Args as Arguments, Subcommand};
use concord_cli::Console;
use concord_cli::options::{parse_seconds, parse_size};
use concord_trace::Args;
use data_encoding::HEXLOWER;
use serde_json::json;

use super::descriptors::Demand;
use super::health::{Health, StoreOptions, with_repair_hint};
use super::metrics::Metrics;
use super::serving::Handler;
use super::supervisor::Running;
use super::{Certificates, serving};
use crate::adapters::integrity::OnDamage;
use crate::adapters::pullsync::{
    Access, Config, Event, Limits, Node, NodeError, Options, Unrestored,
};
use crate::systems::pullsync::limits::BINS;
use crate::systems::pullsync::{Address, Batches};
use metrics::gather;
use requests::perform;

const EXAMPLES: &str = "\
Examples:
  concord pullsync node --overlay $(printf 'a%.0s' $(seq 64)) --store a.redb --listen 127.0.0.1:7001
  concord pullsync node --overlay $(printf 'b%.0s' $(seq 64)) --store b.redb --peer 127.0.0.1:7001";

const REQUESTS: &str = "\
Standard input has one request per line: {\"op\":\"upload\",\"args\":{\"file\":\"picture.png\"}}
  put       mode (upload, sync, cache), chunks: a list of {address, data, stamp}
  upload    payload or file, batch: cut into chunks of 4096 bytes, stamped with the batch
  generate  count, seed, order, batch: `count` new chunks with proximity of at least `order`
  get       address
  delete    address: the chunk stays deleted at this node until some node gets it as a new upload
  evict     addresses: deletes and pulls again the chunks that a peer keeps as uploads; lists the others
  depth     depth: bins below it are not pulled
  interval  peer, bin
  cursors, status
Byte strings are in hex. An upload without `batch` uses the first --batch, and one of a batch that
no --batch names fails with `invalid_stamp`. A stamp has 97 bytes.
Of two payloads for one address, the one whose stamp has the higher serial (the 65 bytes after the
batch) wins, and an upload that loses fails with `superseded`.

Each request is answered by one line: {\"returns\":...} or {\"fails\":\"code\",\"message\":...}. The first
line is {\"ready\":{\"overlay\":...,\"listen\":...}}. The node shuts down gracefully at the end of the
input and when it is interrupted or terminated. It exits with code 70 if its disk is full.

Without --ca, --cert and --key peers are not authenticated, and only loopback addresses are allowed
unless --open is given. With them, peers must present a certificate under a root in --ca.
`concord causal certificates` generates these files.";

/// The default postage batch, so that nodes without `--batch` accept each other's uploads.
const USUAL_BATCH: [u8; 32] = [0; 32];

/// Run pullsync nodes over TCP.
#[derive(Subcommand)]
#[command(after_help = EXAMPLES)]
pub(crate) enum Pullsync {
    Node(NodeArguments),
}

/// Run one node.
#[derive(Arguments)]
#[command(after_help = REQUESTS)]
pub(crate) struct NodeArguments {
    /// Overlay address of the node: 64 hex digits.
    #[arg(long, value_name = "HEX", value_parser = parse_hash)]
    overlay: [u8; 32],

    /// Chunk store file; created if it does not exist.
    #[arg(long, value_name = "FILE")]
    store: PathBuf,

    /// Host and port to listen on for peers; port 0 picks a free port.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:0")]
    listen: String,

    /// A peer to stay connected to. SERVER_NAME is the name in its certificate, if that differs from HOST. May be
    /// repeated.
    #[arg(long = "peer", value_name = "HOST:PORT[,SERVER_NAME]")]
    peers: Vec<String>,

    /// Do not pull chunks in bins below this depth. Bin 0 has about half of all chunks.
    #[arg(long, value_name = "DEPTH", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u8).range(..i64::from(BINS)))]
    #[arg(hide_short_help = true)]
    depth: u8,

    /// Accept stamps of this batch: 64 hex digits. Nodes without this option share a default batch. That batch is 64
    /// zeros. May be repeated.
    #[arg(long = "batch", value_name = "HEX", value_parser = parse_hash)]
    #[arg(hide_short_help = true)]
    batches: Vec<[u8; 32]>,

    /// Size of the store's page cache (default: 64MiB).
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    cache: Option<usize>,

    /// Timeout for reading or writing one message, after which the exchange is aborted. The default is 30 seconds. It
    /// ends no wait while other chunks arrive on the same connection.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    deadline: Option<Duration>,

    /// Timeout for the offer of a live exchange (default: none). Without it, a request for new chunks occupies its
    /// server until a chunk arrives, or until the puller cancels it or disconnects. It ends no wait while other chunks
    /// arrive on the same connection.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    live_deadline: Option<Duration>,

    /// Allow other addresses than loopback without certificates. Anyone who reaches the node can then read and write
    /// its chunks.
    #[arg(long, conflicts_with = "ca")]
    open: bool,

    #[command(flatten)]
    certificates: Certificates,

    #[command(flatten)]
    store_options: StoreOptions,

    #[command(flatten)]
    metrics: Metrics,
}

impl Pullsync {
    pub(crate) fn run(self, console: &mut Console<'_>) -> Result<u8> {
        match self {
            Self::Node(arguments) => arguments.run(console),
        }
    }
}

fn parse_hash(text: &str) -> Result<[u8; 32], String> {
    let bytes = HEXLOWER.decode(text.to_ascii_lowercase().as_bytes()).ok();
    let hash = bytes.and_then(|bytes| bytes.try_into().ok());
    hash.ok_or_else(|| String::from("expected 64 hex digits"))
}

impl NodeArguments {
    fn run(mut self, console: &mut Console<'_>) -> Result<u8> {
        if self.batches.is_empty() {
            self.batches.push(USUAL_BATCH);
        }
        let demand = Demand {
            links: self.peers.len(),
            clients: 0,
        };
        let shares = demand.fit(console.owns_process);
        let listen = self.listen.clone();
        let store = self.store.clone();
        let metrics = self.metrics.clone();
        let start = move |listener, health: &_| self.start(listener, shares.links, health);
        serving::serve(
            &listen,
            &store,
            &metrics,
            shares.scrapes,
            None,
            console,
            start,
        )
    }

    fn start(
        &self,
        listener: TcpListener,
        max_links: usize,
        health: &Arc<Health>,
    ) -> Result<Running<impl Handler + use<>>> {
        let batches = self.batches.clone();
        let mut options = Options::default();
        options.identity = self.certificates.identity()?;
        if self.open {
            options.access = Access::Open;
        }
        options.cluster = self.store_options.cluster.clone();
        options.on_damage = self.store_options.on_damage(!self.peers.is_empty());
        let config = self.config(listener, max_links);
        let overlay = config.overlay;
        let is_alone = options.on_damage == OnDamage::Refuse;
        let reporting = Arc::clone(health);
        let node = Node::start_with(config, options, move |event| tell(&event, &reporting));
        let node = node.map_err(|error| match error {
            NodeError::Store(error) if is_alone => with_repair_hint(error),
            other => other.into(),
        })?;
        let health = Arc::clone(health);
        let requests = node.requests();
        let gathering = node.requests();
        Ok(Running {
            ready: json!({"overlay": overlay, "listen": node.address().to_string()}),
            handler: move |op: &str, args: &_| {
                let args = &Args::new("args", args);
                match perform(&requests, overlay, &batches, op, args) {
                    Ok(answer) => Ok(json!({ "returns": answer })),
                    Err(failure) => {
                        let has_failed = requests.inspect(|store| store.failure().is_some());
                        Err(failure.ending(has_failed))
                    }
                }
            },
            gather: Box::new(move || gather(&gathering)),
            shutdown: Box::new(move || match node.shutdown() {
                // A damaged store takes no more seals, and all acknowledged writes are already durable.
                Err(_) if health.is_stopped() => Ok(()),
                result => Ok(result?),
            }),
        })
    }

    fn config(&self, listener: TcpListener, max_links: usize) -> Config {
        let usual = Limits::default();
        Config {
            overlay: Address(self.overlay),
            batches: Batches(Arc::new(self.batches.iter().copied().collect())),
            depth: self.depth,
            store: self.store.clone(),
            listener,
            peers: self.peers.clone(),
            limits: Limits {
                connections: max_links,
                message: self.deadline.unwrap_or(usual.message),
                live: self.live_deadline,
                cache: self.cache.unwrap_or(usual.cache),
                ..usual
            },
        }
    }
}

/// Logs an event to standard error. Exits the process if the node cannot use its store.
fn tell(event: &Event<'_>, health: &Health) {
    match event {
        Event::Incoming { from, error } => diagnose!("note: connection from {from}: {error}"),
        Event::Accept(error) => diagnose!("note: cannot accept connections: {error}"),
        Event::Lost { peer, error } => diagnose!("note: peer {peer}: {error}"),
        Event::Connected { peer } => diagnose!("note: connected to {peer:?}"),
        Event::Exposed { address } => diagnose!(
            "warning: {address} is not a loopback address, and every client is trusted; give the node certificates"
        ),
        Event::Rejected { peer } => diagnose!(
            "note: skipping chunks of {peer:?}, because this node does not accept their stamps; either start it \
             with their --batch, too, or, if a release up to 0.1.4 stored them with stamps that do not have 97 bytes, \
             upload them again"
        ),
        Event::Cloned { peer, alias } => diagnose!(
            "warning: two running nodes have the overlay {peer:?}; pulling from both, and listing one as {alias:?}. \
             Give each node its own overlay"
        ),
        Event::Refused(error) => diagnose!("warning: {error}"),
        Event::Store(event) => health.note(event),
        Event::Unrestored(unrestored) => warn_unrestored(unrestored),
        Event::Failed(error) => health.fail(error),
        other => diagnose!("note: {other:?}"),
    }
}

fn warn_unrestored(unrestored: &Unrestored) {
    let chunks = unrestored.chunks;
    let more = if unrestored.is_exact {
        ""
    } else {
        ", and possibly others whose addresses are lost"
    };
    diagnose!(
        "warning: chunks of the damaged store that are still missing: {chunks}{more}; peers cannot restore chunks \
         that they never pulled (below their depth, cached) or whose batch this node does not accept, so \
         upload those again"
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fuzz_hashes() {
        fuzzer::Fuzzer::new(["0aF9".repeat(16)]).run_text(|text| {
            parse_hash(text)
                .map(|hash| assert!(HEXLOWER.encode(&hash).eq_ignore_ascii_case(text)))
                .is_ok()
        });
    }
}
