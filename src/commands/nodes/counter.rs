//! `concord counter`: a node of the counter as a process.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use clap::{Args as Arguments, Subcommand};
use concord_cli::{Console, exit};
use data_encoding::HEXLOWER;
use prometheus::Histogram;
use serde_json::{Value, json};

use super::Certificates;
use super::causal::parse_peer;
use super::metrics::{Metric, Metrics, times};
use super::serving::{self, Failure, Running};
use crate::adapters::Durability;
use crate::adapters::counter::{
    Config, Event, Limits, Node, NodeCounter, Options, PostError, Posts, RequestError, Requests,
};
use crate::adapters::peers::{self, Peer, Peers};
use crate::systems::replay::{Args, Flaw};
use crate::systems::stats::{Op, Returns};

const EXAMPLES: &str = "\
Examples:
  concord counter node --name a --listen 127.0.0.1:7001 --peer b=127.0.0.1:7002 --store a.redb
  concord counter node --name b --listen 127.0.0.1:7002 --peer a=127.0.0.1:7001 --store b.redb";

const REQUESTS: &str = "\
Standard input has one request per line: {\"op\":\"increment\",\"args\":{\"key\":\"/LIKES/INCR/t1\"}}
  increment, decrement  key
  read                  key
  commit                waits until all that was counted is durable
  like, unlike          tweet, user
  retweet               tweet, author, by
  unretweet             tweet, by
  reply, delete_reply   root, parent, id
  view, tweet_stats     tweet
  status
Each request is answered by one line: {\"returns\":...} or {\"fails\":\"code\",\"message\":...}. The first
line is {\"ready\":{\"name\":...,\"listen\":...}}. The node stops in order at the end of the input, and when
it is interrupted or terminated; with exit code 70 when its disk is full.

Without --ca, --cert and --key peers are not authenticated, and only loopback addresses are allowed.
`concord causal certificates` makes such files.";

/// Runs nodes of the counter.
#[derive(Subcommand)]
#[command(after_help = EXAMPLES)]
pub(crate) enum Counter {
    Node(NodeArguments),
}

/// Runs one node.
///
/// Its counts survive the loss of its store, once a peer has heard of them.
#[derive(Arguments)]
#[command(after_help = REQUESTS)]
pub(crate) struct NodeArguments {
    /// Its name, which no other node may have, now or ever.
    #[arg(long)]
    name: String,

    /// Host and port where peers reach it; port 0 is any free one.
    #[arg(long, value_name = "ADDRESS")]
    listen: String,

    /// Another node, and the name in its certificate if that is not the host.
    #[arg(long = "peer", value_name = "NAME=HOST:PORT[,SERVER_NAME]")]
    #[arg(value_parser = parse_peer)]
    peers: Vec<(String, Peer)>,

    /// File of its database; made if there is none.
    #[arg(long, value_name = "FILE")]
    store: PathBuf,

    /// When counts are made durable: `each` before it is answered, `every=MS` milliseconds, or `on-demand`, by
    /// `commit`.
    #[arg(long, value_name = "WHEN", default_value = "each")]
    #[arg(value_parser = parse_durability)]
    durability: Durability,

    #[command(flatten)]
    certificates: Certificates,

    /// Goes on with the generation of the store, which then does not grow with every start. Not for a store that was
    /// restored from an older copy.
    #[arg(long)]
    resume: bool,

    /// File to which its trace is written, for `concord replay counter`.
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,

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
        let owns_process = console.owns_process;
        let name = self.name.clone();
        let mut options = Options::default();
        options.resume = self.resume;
        options.trace.clone_from(&self.trace);
        let (config, metrics) = self.config()?;
        let node = Node::start_with(config, options, move |event| tell(&event, owns_process))?;
        let (counter, peers) = (Arc::clone(node.counter()), Arc::clone(node.peers()));
        let (mut requests, posts) = (node.requests(), node.posts()?);
        let answered = Answered::new();
        let gather = gather(&node, &answered);
        let mut ready = json!({"name": name, "listen": node.address().to_string()});
        if let Some(address) = metrics.serve(gather)? {
            ready["metrics"] = address.to_string().into();
        }
        serving::serve(node, &ready, console, |op, args| {
            let args = Args::new("args", args);
            if op == "status" {
                return Ok(json!({"returns": status(&name, &counter, &peers)}));
            }
            let begun = Instant::now();
            match perform(&mut requests, &posts, op, &args) {
                Ok(returned) => {
                    answered.note(op, begun);
                    Ok(json!({ "returns": returned }))
                }
                Err(failure) if counter.is_stopped() => Err(failure.ending(true)),
                Err(failure) => Err(failure),
            }
        })
    }

    fn config(self) -> Result<(Config, Metrics)> {
        let mut peers = BTreeMap::new();
        for (peer, how) in self.peers {
            if peer == self.name || peers.insert(peer.clone(), how).is_some() {
                return Err(anyhow!(
                    "two nodes are called {peer:?}; nothing was changed"
                ));
            }
        }
        let identity = self.certificates.identity()?;
        let listener = TcpListener::bind(&self.listen)
            .with_context(|| format!("{}: cannot listen; nothing was changed", self.listen))?;
        let config = Config {
            name: self.name,
            store: self.store,
            listener,
            peers,
            identity,
            durability: self.durability,
            limits: Limits::default(),
        };
        Ok((config, self.metrics))
    }
}

/// Longest key: a block with it travels in one piece.
const MAX_KEY: usize = 1 << 16;

fn key<'a>(args: &Args<'a>) -> Result<&'a str, Failure> {
    let key = args.string("key")?;
    match key.len() {
        0..=MAX_KEY => Ok(key),
        bytes => {
            let message = format!("{bytes} bytes, expected at most {MAX_KEY}");
            Err(args.flaw("key", message).into())
        }
    }
}

/// What a request returns that counts or reads.
fn perform(
    requests: &mut Requests,
    posts: &Posts,
    op: &str,
    args: &Args<'_>,
) -> Result<Value, Failure> {
    match op {
        "increment" => requests.increment(key(args)?)?,
        "decrement" => requests.decrement(key(args)?)?,
        "commit" => requests.commit()?,
        "read" => return Ok(requests.read(key(args)?)?.into()),
        _ => return on_post(posts, op, args),
    }
    Ok(Value::Null)
}

/// Something that a user does to a post, or its statistics.
fn on_post(posts: &Posts, op: &str, args: &Args<'_>) -> Result<Value, Failure> {
    let id = |name| -> Result<Arc<str>, Flaw> {
        let id = args.string(name)?;
        match id.len() {
            0..=MAX_KEY => Ok(id.into()),
            bytes => {
                let message = format!("{bytes} bytes, expected at most {MAX_KEY}");
                Err(args.flaw(name, message))
            }
        }
    };
    let nullable = |name| match args.nullable_string(name)? {
        Some(_) => id(name).map(Some),
        None => Ok(None),
    };
    let (tweet, user, by) = ("tweet", "user", "by");
    let op = match op {
        "like" => Op::Like {
            tweet: id(tweet)?,
            user: id(user)?,
        },
        "unlike" => Op::Unlike {
            tweet: id(tweet)?,
            user: id(user)?,
        },
        "retweet" => Op::Retweet {
            tweet: id(tweet)?,
            author: id("author")?,
            by: nullable(by)?,
        },
        "unretweet" => Op::Unretweet {
            tweet: id(tweet)?,
            by: id(by)?,
        },
        "reply" => Op::Reply {
            root: id("root")?,
            parent: nullable("parent")?,
            id: id("id")?,
        },
        "delete_reply" => Op::DeleteReply {
            root: id("root")?,
            parent: id("parent")?,
            id: id("id")?,
        },
        "view" => Op::View { tweet: id(tweet)? },
        "tweet_stats" => {
            let stats = posts.stats(&id(tweet)?)?;
            return Ok(json!({
                "likes": stats.likes,
                "replies": stats.replies,
                "retweets": stats.retweets,
                "views": stats.views,
            }));
        }
        _ => return Err(Args::unknown_op(op).into()),
    };
    Ok(match posts.act(op)? {
        Returns::Count(count) => count.into(),
        Returns::Stored(id) => id.as_ref().into(),
        _ => Value::Null,
    })
}

impl From<RequestError> for Failure {
    fn from(error: RequestError) -> Self {
        match error {
            // Nothing that follows would stand in the trace.
            RequestError::Trace(_) => Self::new("trace_failed", error).ending(true),
            _ => Self::new("write_failed", error),
        }
    }
}

impl From<PostError> for Failure {
    fn from(error: PostError) -> Self {
        match error {
            PostError::Refused(failure) => Self::new(failure.code(), failure),
            PostError::Request(error) => error.into(),
            other => Self::new("write_failed", other),
        }
    }
}

const OPERATIONS: [&str; 12] = [
    "increment",
    "decrement",
    "commit",
    "read",
    "like",
    "unlike",
    "retweet",
    "unretweet",
    "reply",
    "delete_reply",
    "view",
    "tweet_stats",
];

/// Requests that were answered, and how long those took that change something.
#[derive(Clone)]
struct Answered {
    counts: Arc<[AtomicU64; OPERATIONS.len()]>,
    durable: Histogram,
}

impl Answered {
    fn new() -> Self {
        Self {
            counts: Arc::default(),
            durable: times(
                "concord_counter_durable_seconds",
                "Time until a request was answered that changes something.",
            ),
        }
    }

    fn note(&self, op: &str, begun: Instant) {
        let mut known = OPERATIONS.iter().zip(&*self.counts);
        if let Some((_, count)) = known.find(|(known, _)| **known == op) {
            count.fetch_add(1, Relaxed);
        }
        if !matches!(op, "read" | "tweet_stats") {
            self.durable.observe(begun.elapsed().as_secs_f64());
        }
    }
}

fn gather(node: &Node, answered: &Answered) -> impl Fn() -> Vec<Metric> + Send + 'static {
    let (counter, peers) = (Arc::clone(node.counter()), Arc::clone(node.peers()));
    let (traffic, answered) = (Arc::clone(node.traffic()), answered.clone());
    move || {
        let counts = OPERATIONS.into_iter().zip(&*answered.counts);
        let heard = peers.heard();
        let connected = peers
            .names()
            .map(|name| (name, heard.contains(&name).into()));
        let (listeners, lost) = peers.listeners();
        vec![
            Metric::each(
                "concord_counter_requests_total",
                "Requests that were answered.",
                "operation",
                counts.map(|(op, count)| (op, count.load(Relaxed))),
            ),
            Metric::Times(answered.durable.clone()),
            Metric::one(
                "concord_counter_heads",
                "Heads of the replicated store.",
                counter.heads().len() as u64,
            ),
            Metric::one(
                "concord_counter_incomplete",
                "1 while blocks are known to be missing.",
                counter.needs_repair().into(),
            ),
            Metric::each(
                "concord_counter_announcements_total",
                "Announcements by what became of them: sent; worked off; dropped from the queue here, or from that of \
                 a listener that did not read.",
                "outcome",
                [
                    ("sent", traffic.announced()),
                    ("heard", traffic.heard()),
                    ("dropped", traffic.dropped()),
                    ("lost", lost),
                ],
            ),
            Metric::each(
                "concord_counter_blocks_total",
                "Blocks of others that were merged, and fetches in vain.",
                "outcome",
                [
                    ("merged", traffic.merged()),
                    ("missing", traffic.unfetched()),
                ],
            ),
            Metric::one(
                "concord_counter_queued_announcements",
                "Announcements of others that wait to be worked off.",
                traffic.queued(),
            ),
            Metric::each(
                "concord_counter_peer_lag_blocks",
                "Blocks that are missing here of what a peer announced last.",
                "peer",
                traffic.behind(),
            ),
            Metric::each(
                "concord_counter_peer_heard",
                "1 for each peer that is listened to now.",
                "peer",
                connected,
            ),
            Metric::one(
                "concord_counter_listeners",
                "Peers that listen to this node now.",
                listeners as u64,
            ),
        ]
    }
}

fn status(name: &str, counter: &NodeCounter, peers: &Peers) -> Value {
    let (listeners, lost) = peers.listeners();
    json!({
        "name": name,
        "generation": HEXLOWER.encode(&counter.generation().0),
        "heads": counter.heads().len(),
        "complete": !counter.needs_repair(),
        "hears": peers.heard(),
        "listeners": listeners,
        "lost": lost,
    })
}

impl Running for Node {
    fn shutdown(self) -> Result<()> {
        Ok(Self::shutdown(self)?)
    }
}

/// Diagnostics. A node that cannot use its store is of no use to anybody.
fn tell(event: &Event<'_>, owns_process: bool) {
    use peers::Event::{Accept, Incoming, Lost, Reached};
    match event {
        Event::Peers(Incoming { from, error }) => {
            eprintln!("note: connection from {from}: {error}");
        }
        Event::Peers(Accept(error)) => eprintln!("note: cannot accept connections: {error}"),
        Event::Peers(Lost { peer, error }) => eprintln!("note: peer {peer}: {error}"),
        Event::Peers(Reached { peer }) => eprintln!("note: peer {peer} is reached"),
        Event::Failed(error) => {
            eprintln!("error: {error}");
            if owns_process {
                process::exit(exit::INTERNAL.into());
            }
        }
        other => eprintln!("note: {other:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durability_is_one_of_three() {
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
}
