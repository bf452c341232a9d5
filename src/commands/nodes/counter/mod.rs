//! `concord counter`: runs a counter node as a process.

mod metrics;
mod requests;
mod resp;

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use clap::{Args as Arguments, Subcommand};
use concord_cli::Console;
use concord_cli::options::parse_size;
use serde_json::json;

use super::causal::parse_peer;
use super::descriptors::Demand;
use super::health::{Health, StoreOptions, with_repair_hint};
use super::metrics::Metrics;
use super::supervisor::Running;
use super::{Certificates, serving};
use crate::adapters::Durability;
use crate::adapters::counter::{Config, Event, Limits, Node, NodeError, OpenError, Options};
use crate::adapters::integrity::OnDamage;
use crate::adapters::peers::{self, Peer};
use metrics::{RequestMetrics, gather};
use requests::CounterHandler;
use resp::Resp;

/// The size of the cache without `--cache`, in bytes.
const DEFAULT_CACHE: usize = 256 << 20;

/// The connections that a node opens to a peer: one for each direction.
const LINKS_PER_PEER: usize = 2;

const EXAMPLES: &str = "\
Examples:
  concord counter node --name a --listen 127.0.0.1:7001 --peer b=127.0.0.1:7002 --store a.redb
  concord counter node --name b --listen 127.0.0.1:7002 --peer a=127.0.0.1:7001 --store b.redb
  concord counter node --name c --listen 127.0.0.1:0 --store c.redb --resp 127.0.0.1:6380";

const REQUESTS: &str = "\
Standard input has one request per line: {\"op\":\"increment\",\"args\":{\"key\":\"/LIKES/INCR/t1\"}}
  increment, decrement  key, by (default 1)
  read                  key
  commit                waits until all counts are durable
  like, unlike          tweet, user
  retweet               tweet, author, by
  unretweet             tweet, by
  reply, delete_reply   root, parent, id
  view, tweet_stats     tweet
  status
Keys are paths such as `a/b`. The leading slash is optional, and no segment may be empty, `.` or `..`.
Each request is answered by one line: {\"returns\":...} or {\"fails\":\"code\",\"message\":...}. The first
line is {\"ready\":{\"name\":...,\"listen\":...}}. The node shuts down gracefully at the end of the input
and when it is interrupted or terminated. It exits with code 70 if its disk is full.

With --resp, Redis clients can send INCR, INCRBY, DECR, DECRBY, GET, MGET, EXISTS, DBSIZE, SCAN,
PING and INFO, also between MULTI and EXEC.

Without --ca, --cert and --key peers and clients are not authenticated, and only loopback addresses are allowed.
`concord causal certificates` generates these files.";

/// Run counter nodes.
#[derive(Subcommand)]
#[command(after_help = EXAMPLES)]
pub(crate) enum Counter {
    Node(NodeArguments),
}

/// Run one node.
///
/// Its counts survive the loss of its store once a peer has received them.
#[derive(Arguments)]
#[command(after_help = REQUESTS)]
pub(crate) struct NodeArguments {
    /// Node name; must be unique and never reused for another node.
    #[arg(long)]
    name: String,

    /// Host and port to listen on for peers; port 0 picks a free port.
    #[arg(long, value_name = "ADDRESS")]
    listen: String,

    /// A peer to replicate with, in both directions. SERVER_NAME is the name in its certificate, if that differs from
    /// HOST. May be repeated.
    #[arg(long = "peer", value_name = "NAME=HOST:PORT[,SERVER_NAME]")]
    #[arg(value_parser = parse_peer)]
    peers: Vec<(String, Peer)>,

    /// Database file; created if it does not exist.
    #[arg(long, value_name = "FILE")]
    store: PathBuf,

    /// When counts are synced: `each` (before the response), `every=MS` (periodically, in milliseconds) or `on-demand`
    /// (on `commit`). They survive a kill of the process in any case. A power failure loses at most the unanswered
    /// counts with `each`, the last interval and the sync in progress with `every`, and the counts since the last
    /// `commit` with `on-demand`.
    #[arg(long, value_name = "WHEN", default_value = "each")]
    #[arg(value_parser = parse_durability)]
    #[arg(help_heading = "Storage")]
    durability: Durability,

    /// Maximum memory for keys and pages of the store [default: 256MiB]. Allow 165 bytes for each key, and more for
    /// keys longer than about 30 bytes. Allow 30 bytes more for each peer and direction in which a key is counted.
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    #[arg(help_heading = "Limits", hide_short_help = true)]
    cache: Option<usize>,

    #[command(flatten)]
    resp: Resp,

    #[command(flatten)]
    certificates: Certificates,

    /// Reuse the store's generation (its writer id) if that is provably safe, so that restarts add no entries. This
    /// needs the one-time ticket that a graceful shutdown leaves in /dev/shm, which must be a memory file system that
    /// does not hold the store. After a crash, a reboot or a restore, the node begins a new generation.
    #[arg(long, help_heading = "Storage", hide_short_help = true)]
    resume: bool,

    /// Write a trace to this file, for `concord replay counter`. The trace continues across restarts, so back it up and
    /// restore it with the store.
    #[arg(long, value_name = "FILE")]
    #[arg(help_heading = "Output", hide_short_help = true)]
    trace: Option<PathBuf>,

    #[command(flatten)]
    store_options: StoreOptions,

    #[command(flatten)]
    metrics: Metrics,
}

impl Counter {
    pub(crate) fn run(self, console: &mut Console<'_>) -> Result<u8> {
        match self {
            Self::Node(arguments) => arguments.run(console),
        }
    }
}

fn parse_durability(text: &str) -> Result<Durability, String> {
    let period = text.strip_prefix("every=").map(str::parse);
    match (text, period) {
        ("each", _) => Ok(Durability::EachIncrement),
        ("on-demand", _) => Ok(Durability::OnDemand),
        (_, Some(Ok(milliseconds @ 1..))) => {
            Ok(Durability::Every(Duration::from_millis(milliseconds)))
        }
        _ => Err("expected `each`, `every=MS` with milliseconds above zero, or `on-demand`".into()),
    }
}

impl NodeArguments {
    fn run(self, console: &mut Console<'_>) -> Result<u8> {
        #[cfg(target_os = "linux")]
        if console.owns_process && self.cache.is_some_and(|bytes| bytes < DEFAULT_CACHE) {
            // The allocator's partly used huge pages add too much to a cache below the default.
            // A kernel that refuses only makes the node use more memory.
            let _ = nix::sys::prctl::set_thp_disable(true);
        }
        let answered = RequestMetrics::new();
        let demand = Demand {
            links: LINKS_PER_PEER * self.peers.len(),
            clients: self.resp.max_clients(),
        };
        let shares = demand.fit(console.owns_process);
        let listen = self.listen.clone();
        let store = self.store.clone();
        let metrics = self.metrics.clone();
        let cache = self.cache.unwrap_or(DEFAULT_CACHE);
        let clients =
            self.resp
                .listen(&self.certificates, self.durability, cache, shares.clients)?;
        let start =
            move |listener, health: &_| self.start(listener, shares.links, health, &answered);
        serving::serve(
            &listen,
            &store,
            &metrics,
            shares.scrapes,
            clients,
            console,
            start,
        )
    }

    fn start(
        &self,
        listener: TcpListener,
        max_links: usize,
        health: &Arc<Health>,
        answered: &RequestMetrics,
    ) -> Result<Running<CounterHandler>> {
        let mut options = Options::default();
        options.resume = self.resume;
        options.cache = self.cache;
        options.trace.clone_from(&self.trace);
        options.cluster.clone_from(&self.store_options.cluster);
        options.on_damage = self.store_options.on_damage(!self.peers.is_empty());
        let is_alone = options.on_damage == OnDamage::Refuse;
        let health = Arc::clone(health);
        let config = self.config(listener, max_links)?;
        let node = Node::start_with(config, options, move |event| tell(&event, &health));
        let node = node.map_err(|error| match error {
            NodeError::Open(OpenError::Database(error)) if is_alone => with_repair_hint(error),
            other => other.into(),
        })?;
        Ok(Running {
            ready: json!({"name": self.name, "listen": node.address().to_string()}),
            handler: CounterHandler::new(self.name.clone(), &node, answered.clone()),
            gather: Box::new(gather(&node, answered)),
            shutdown: Box::new(|| Ok(node.shutdown()?)),
        })
    }

    fn config(&self, listener: TcpListener, max_links: usize) -> Result<Config> {
        let mut peers = BTreeMap::new();
        for (peer, how) in &self.peers {
            if *peer == self.name || peers.insert(peer.clone(), how.clone()).is_some() {
                return Err(anyhow!(
                    "two nodes are called {peer:?}; nothing was changed"
                ));
            }
        }
        Ok(Config {
            name: self.name.clone(),
            store: self.store.clone(),
            listener,
            peers,
            identity: self.certificates.identity()?,
            durability: self.durability,
            limits: Limits {
                connections: peers::Limits {
                    connections: max_links,
                    ..peers::Limits::default()
                },
                ..Limits::default()
            },
        })
    }
}

/// Logs an event to standard error. Exits the process if the node cannot use its store.
fn tell(event: &Event<'_>, health: &Health) {
    use peers::Event::{Accept, Incoming, Lost, Outdated, Reached, Refused};
    match event {
        Event::Peers(Incoming { from, error }) => {
            diagnose!("note: connection from {from}: {error}");
        }
        Event::Peers(Accept(error)) => diagnose!("note: cannot accept connections: {error}"),
        Event::Peers(Lost { peer, error }) => diagnose!("note: peer {peer}: {error}"),
        Event::Peers(Reached { peer }) => diagnose!("note: peer {peer} is reached"),
        Event::Peers(Refused { peer, error }) => diagnose!("warning: {peer}: {error}"),
        Event::Peers(Outdated { peer }) => diagnose!(
            "warning: {peer}: refused, because its release has storage format 2 and replicates only by blocks; upgrade \
             that node, which keeps its store and then sends its counts"
        ),
        Event::DuplicateName(name) => diagnose!(
            "warning: two live processes are called {name:?}, and the counts of both are merged; give each node its own \
             name, and keep deployments apart with --cluster"
        ),
        Event::NewGeneration => diagnose!(
            "note: starting a new generation: the store is a copy, or was not closed gracefully with --resume since this \
             machine started, or /dev/shm is not a memory file system separate from the store"
        ),
        Event::Store(event) => health.note(event),
        Event::Failed(error) => health.fail(error),
        other => diagnose!("note: {other:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durability_argument_parses_three_modes() {
        assert_eq!(parse_durability("each"), Ok(Durability::EachIncrement));
        assert_eq!(parse_durability("on-demand"), Ok(Durability::OnDemand));
        let every = Durability::Every(Duration::from_millis(20));
        assert_eq!(parse_durability("every=20"), Ok(every));
        for text in [
            "", "never", "every", "every=", "every=0", "every=-1", "every=1s",
        ] {
            assert!(parse_durability(text).is_err(), "{text}");
        }
    }

    #[test]
    fn fuzz_arguments() {
        use fuzzer::Fuzzer;

        Fuzzer::new(["each", "every=10"]).run_text(|text| parse_durability(text).is_ok());
        Fuzzer::new(["a=[::1]:7001", "b=host:1,server"])
            .run_text(|text| crate::commands::nodes::causal::parse_peer(text).is_ok());
    }
}
