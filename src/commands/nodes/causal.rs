//! `concord causal`: runs a `causal` node as a process, and generates certificates for a group.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow};
use clap::{Args, Subcommand};
use concord_cli::{Console, exit};
use concord_trace::Answer;
use serde_json::{Map, Value, json};

use super::descriptors::Demand;
use super::health::{Health, StoreOptions};
use super::metrics::{Metric, Metrics};
use super::serving::{self, Failure, Handler, response};
use super::supervisor::Running;
use crate::adapters::causal::{
    Config, Event, Identity, Limits, Node, Options, Peer, PeerStatus, RequestError, Requests,
    write_certificates,
};
use crate::systems::causal::trace::{self, Asked, Look};
use crate::systems::causal::{Group, Name, Settings};

/// The maximum size of all names in a request. A name takes twice the memory of a content with as many hex digits, so
/// longer ones would exceed ten times the request's size.
const MAX_NAME_BYTES: usize = 256 << 10;

const EXAMPLES: &str = "\
Examples:
  concord causal certificates --out pki a b
  concord causal node --name a --listen 127.0.0.1:7001 --peer b=127.0.0.1:7002 \\
    --dir a --ca pki/root.pem --cert pki/a.pem --key pki/a.key";

/// The generated usage would not fit on one line.
const USAGE: &str = "\
concord causal node [OPTIONS] --name <NAME> --listen <ADDRESS> --dir <DIRECTORY>
           --peer <NAME=HOST:PORT[,SERVER_NAME]> --ca <FILE> --cert <FILE> --key <FILE>";

const REQUESTS: &str = "\
Standard input has one request per line, in the format of a trace step without `node`:
  {\"op\":\"create\",\"args\":{\"user\":\"u\",\"mailbox\":\"M\",\"tag\":\"t1\"}}
Operations: create, delete, append, expunge, store, send; clock, log, send_log, orset, values;
and status. Each is answered by one line: {\"returns\":...} or {\"fails\":\"code\",\"message\":...}.
The first line is {\"ready\":{\"name\":...,\"listen\":...}}. The node shuts down gracefully at the end
of the input and when it is interrupted or terminated.";

/// Run `causal` nodes (framed profile) over TLS.
#[derive(Subcommand)]
#[command(after_help = EXAMPLES)]
pub(crate) enum Causal {
    Node(NodeArguments),
    Certificates(Certificates),
}

/// Run one node of a group.
#[derive(Args)]
#[command(after_help = REQUESTS, override_usage = USAGE)]
pub(crate) struct NodeArguments {
    /// Node name within the group.
    #[arg(long)]
    name: String,

    /// Host and port to listen on for peers; port 0 picks a free port.
    #[arg(long, value_name = "ADDRESS")]
    listen: String,

    /// Another member of the group. SERVER_NAME is the name in its certificate, if that differs from HOST. Name every
    /// other member with its own --peer.
    #[arg(
        long = "peer",
        value_name = "NAME=HOST:PORT[,SERVER_NAME]",
        required = true
    )]
    #[arg(value_parser = parse_peer)]
    peers: Vec<(String, Peer)>,

    /// Data directory; created if it does not exist.
    #[arg(long, value_name = "DIRECTORY")]
    dir: PathBuf,

    /// Root certificates, one of which signed each member's certificate (PEM). The file may hold several roots, and
    /// text outside them is ignored. It is read when the node starts.
    #[arg(long, value_name = "FILE", help_heading = "Authentication")]
    ca: PathBuf,

    /// This node's certificate (PEM).
    #[arg(long, value_name = "FILE", help_heading = "Authentication")]
    cert: PathBuf,

    /// Private key of this node's certificate (PEM).
    #[arg(long, value_name = "FILE", help_heading = "Authentication")]
    key: PathBuf,

    /// Write a `concord/1` trace to this file; it is continued after a crash.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    trace: Option<PathBuf>,

    #[command(flatten)]
    store_options: StoreOptions,

    #[command(flatten)]
    metrics: Metrics,
}

/// Generate a root certificate, and a certificate and key for each node.
///
/// Each certificate is valid for localhost, 127.0.0.1 and the node's name, if that is a valid host name. The root's key
/// is not kept.
#[derive(Args)]
pub(crate) struct Certificates {
    /// Directory for root.pem, NAME.pem and NAME.key.
    #[arg(long, value_name = "DIRECTORY", help_heading = "Output")]
    out: PathBuf,

    /// Names of the nodes.
    #[arg(value_name = "NAME", required = true)]
    names: Vec<String>,
}

impl Causal {
    pub(crate) fn run(self, console: &mut Console<'_>) -> Result<u8> {
        match self {
            Self::Node(arguments) => arguments.run(console),
            Self::Certificates(Certificates { out, names }) => {
                write_certificates(&out, &names)?;
                Ok(exit::HOLDS)
            }
        }
    }
}

pub(super) fn parse_peer(text: &str) -> Result<(String, Peer), String> {
    const EXPECTED: &str = "expected NAME=HOST:PORT or NAME=HOST:PORT,SERVER_NAME";
    let (name, rest) = text.split_once('=').ok_or(EXPECTED)?;
    let peer = Peer::parse(rest).ok_or(EXPECTED)?;
    Ok((name.to_owned(), peer))
}

impl NodeArguments {
    fn run(self, console: &mut Console<'_>) -> Result<u8> {
        let demand = Demand {
            links: self.peers.len(),
            clients: 0,
        };
        let shares = demand.fit(console.owns_process);
        let listen = self.listen.clone();
        let store = self.dir.clone();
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
        let config = self.config(listener, max_links)?;
        let health = Arc::clone(health);
        let mut options = Options::default();
        options.cluster.clone_from(&self.store_options.cluster);
        options.on_damage = self.store_options.on_damage(true);
        let node = Node::start_with(config, &options, move |event| tell(&event, &health))?;
        let requests = node.requests();
        let gathering = node.requests();
        Ok(Running {
            ready: json!({"name": self.name, "listen": node.address().to_string()}),
            handler: move |op: &str, args: &_| perform(&requests, op, args),
            gather: Box::new(move || gather(&gathering)),
            shutdown: Box::new(|| Ok(node.shutdown()?)),
        })
    }

    fn config(&self, listener: TcpListener, max_links: usize) -> Result<Config> {
        let mut peers = BTreeMap::new();
        for (peer, how) in &self.peers {
            if peers
                .insert(Name::from(peer.as_str()), how.clone())
                .is_some()
            {
                return Err(anyhow!("the peer {peer:?} is given twice"));
            }
        }
        let name = Name::from(self.name.as_str());
        let group = Group::new(peers.keys().cloned().chain([name.clone()]))?;
        let me = group
            .node(&name)
            .context("the node is not a member of its group")?;
        Ok(Config {
            settings: Arc::new(Settings::new(group, me)),
            directory: self.dir.clone(),
            listener,
            peers,
            identity: Identity::load(&self.ca, &self.cert, &self.key)?,
            trace: self.trace.clone(),
            limits: Limits {
                connections: max_links,
                ..Limits::default()
            },
        })
    }
}

/// Logs an event to standard error. Exits the process if the node cannot write its files.
fn tell(event: &Event<'_>, health: &Health) {
    match event {
        Event::Incoming { from, error } => diagnose!("note: connection from {from}: {error}"),
        Event::Accept(error) => diagnose!("note: cannot accept connections: {error}"),
        Event::Lost { peer, error } => diagnose!("note: peer {peer}: {error}"),
        Event::Reached { peer } => diagnose!("note: peer {peer} is reached again"),
        Event::Late { peer } => diagnose!(
            "warning: more than 64 MiB of messages wait for peer {peer}: it will be sent this node's state \
             instead, once it is reached"
        ),
        Event::Unnamed => diagnose!(
            "warning: the certificate names no member of the group, so any certificate under the same root \
             can impersonate this node"
        ),
        Event::Behind => diagnose!(
            "note: the directory was lost, damaged, restored or cloned; fetching the missing messages"
        ),
        Event::CaughtUp => diagnose!("note: recovered the missing messages from a peer"),
        Event::Incompatible { peer } => diagnose!(
            "warning: peer {peer} runs an earlier release, and exchanges no messages with this node; restart it \
             with this release, which migrates its directory and loses none of its messages"
        ),
        Event::Store(event) => health.note(event),
        Event::Unrepairable { messages } => diagnose!(
            "warning: the directory was damaged: at least {messages} messages are lost or depend on lost \
             ones, and no peer has them; restart with --accept-loss to continue without them"
        ),
        Event::Refused { peer, error } => diagnose!("warning: peer {peer}: {error}"),
        Event::Duplicate { peer } => {
            diagnose!("warning: two live processes use the name of peer {peer}");
        }
        Event::Failed(error) => health.fail(error),
        other => diagnose!("note: {other:?}"),
    }
}

impl From<RequestError> for Failure {
    fn from(error: RequestError) -> Self {
        let code = match error {
            RequestError::TooLarge { .. } => "too_large",
            RequestError::Repairing => "repairing",
            _ => "node_down",
        };
        Self::new(code, error)
    }
}

fn perform(requests: &Requests, op: &str, args: &Map<String, Value>) -> Result<Value, Failure> {
    if op == "status" {
        concord_trace::Args::new("args", args).only(&[])?;
        return status(requests);
    }
    if name_bytes(args) > MAX_NAME_BYTES {
        let max = MAX_NAME_BYTES >> 10;
        let message = format!(
            "the names and tags of the request exceed {max} KiB in all; nothing was changed"
        );
        return Err(Failure::new("too_large", message));
    }
    match Asked::read(op, args)? {
        Asked::Look(look) => Ok(response(requests.look(look)?)),
        Asked::Submit(request) => match requests.submit(request)? {
            Ok(submitted) => Ok(response(trace::submitted(
                &requests.settings().group,
                &submitted,
            ))),
            Err(error) => Err(Failure::new(error.code(), error)),
        },
    }
}

/// Returns the size of all strings among these arguments, except the contents of mails.
fn name_bytes(args: &Map<String, Value>) -> usize {
    let sizes = args.iter().map(|(field, value)| match value {
        Value::String(name) if !matches!(&**field, "content" | "add_content") => name.len(),
        Value::Array(names) => names.iter().filter_map(Value::as_str).map(str::len).sum(),
        Value::Object(fields) => name_bytes(fields),
        _ => 0,
    });
    sizes.sum()
}

/// Returns the response to `status`: a summary of the node's clock, logs and peers.
fn status(requests: &Requests) -> Result<Value, Failure> {
    let look = |look| match requests.look(look)? {
        Answer::Returns(value) => Ok(value),
        Answer::Fails(code) => Err(Failure::new(code, "the node's state cannot be read")),
    };
    let clock = look(Look::Clock)?;
    let log = look(Look::Log)?;
    let send_log = look(Look::SendLog)?;
    let (settings, status) = (requests.settings(), requests.status()?);
    let any = |wanted| status.peers.values().any(|peer| *peer == wanted);
    let state = match (any(PeerStatus::Ahead), any(PeerStatus::Unknown)) {
        (true, _) => "behind",
        (false, true) => "unverified",
        (false, false) => "current",
    };
    let heads = status.heads.iter().map(|head| {
        let incarnation = format!("{:016x}", head.incarnation);
        json!([settings.group.name(head.member), incarnation, head.seq])
    });
    Ok(json!({"returns": {
        "state": state,
        "repairing": status.repairing,
        "peers": status.peers,
        "incarnation": format!("{:016x}", status.incarnation),
        "heads": Vec::from_iter(heads),
        "name": settings.group.name(settings.me),
        "clock": clock,
        "log": log["count"],
        "send_log": send_log["count"],
        "acked": send_log["acked"],
    }}))
}

/// Returns the node's metrics, or none once it has stopped.
fn gather(requests: &Requests) -> Vec<Metric> {
    let Ok(Value::Object(status)) = status(requests).map(|mut status| status["returns"].take())
    else {
        return Vec::new();
    };
    let number = |value: &Value| value.as_u64().unwrap_or(0);
    let of_each = |field: &str| {
        let members = status[field].as_object().into_iter().flatten();
        members.map(|(member, value)| (member.clone(), number(value)))
    };
    let name = status["name"].as_str().unwrap_or_default();
    let sent = number(&status["clock"][name]);
    vec![
        Metric::each(
            "concord_causal_delivered_total",
            "Messages that were delivered, by sender: the vector clock.",
            "sender",
            of_each("clock"),
        ),
        Metric::one(
            "concord_causal_received_messages",
            "Messages that were received and wait to be delivered.",
            number(&status["log"]),
        ),
        Metric::one(
            "concord_causal_unsent_messages",
            "Messages of this node that some peer has not acknowledged.",
            number(&status["send_log"]),
        ),
        Metric::each(
            "concord_causal_peer_lag_messages",
            "Messages of this node that this peer has not acknowledged.",
            "peer",
            of_each("acked").map(|(peer, acked)| (peer, sent.saturating_sub(acked))),
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_argument_parses_name_address_and_optional_server_name() {
        let read = |text| {
            let (name, peer) = parse_peer(text).expect("a peer");
            (name, peer.address, peer.server_name)
        };
        let told = |name: &str, address: &str, server: &str| {
            (name.to_owned(), address.to_owned(), server.to_owned())
        };
        assert_eq!(read("b=host:7"), told("b", "host:7", "host"));
        assert_eq!(read("b=[::1]:7"), told("b", "[::1]:7", "::1"));
        assert_eq!(read("b=127.0.0.1:7,b"), told("b", "127.0.0.1:7", "b"));
        for text in ["b", "b=host", "host:7"] {
            assert!(parse_peer(text).is_err(), "{text}");
        }
    }
}
