//! `concord pullsync`: runs a pullsync node as a process.

use std::fs::File;
use std::io::Read;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use bytes::Bytes;
use clap::{Args as Arguments, Subcommand};
use concord_cli::internal::{parse_seconds, parse_size};
use concord_cli::{Console, exit};
use data_encoding::HEXLOWER;
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::Certificates;
use super::metrics::{Metric, Metrics};
use super::serving::{self, Failure, Running};
use crate::adapters::pullsync::{Config, Event, Intervals, Limits, Node, Peer, Requests};
use crate::systems::pullsync::limits::{BINS, CHUNK_SIZE, SIGNATURE_SIZE};
use crate::systems::pullsync::shell::Undone;
use crate::systems::pullsync::store::interval_key;
use crate::systems::pullsync::{
    Address, Batches, Chunk, IntervalSet, Mode, Real, Storage, StoreError, chunk,
};
use crate::systems::replay::{Args, Flaw};

const EXAMPLES: &str = "\
Examples:
  concord pullsync node --overlay $(printf 'a%.0s' $(seq 64)) --store a.redb --listen 127.0.0.1:7001
  concord pullsync node --overlay $(printf 'b%.0s' $(seq 64)) --store b.redb --peer 127.0.0.1:7001";

const REQUESTS: &str = "\
Standard input has one request per line: {\"op\":\"upload\",\"args\":{\"file\":\"picture.png\"}}
  put       mode (upload, sync, cache), chunks: a list of {address, data, stamp}
  upload    payload or file, batch: cut into chunks of 4096 bytes, stamped with the batch
  generate  count, seed, order, batch: `count` new chunks with proximity of at least `order`
  get, delete  address
  evict     addresses: deletes synced chunks, so that they can be synced again
  depth     depth: bins below it are not pulled
  interval  peer, bin
  cursors, status
Byte strings are in hex. An upload without `batch` uses the first --batch. Peers never pull bin 0,
which holds about half of all chunks: `status` counts them as not_pulled, and `generate` with order
1 avoids them.

Each request is answered by one line: {\"returns\":...} or {\"fails\":\"code\",\"message\":...}. The first
line is {\"ready\":{\"overlay\":...,\"listen\":...}}. The node shuts down gracefully at the end of the
input and when it is interrupted or terminated. It exits with code 70 if its disk is full.

Without --ca, --cert and --key peers are not authenticated: every client is trusted. With them,
peers must present a certificate under the same root. `concord causal certificates`
generates these files.";

/// The default postage batch, so that nodes without `--batch` accept each other's uploads.
const USUAL_BATCH: [u8; 32] = [0; 32];

/// The number of chunks that an upload writes to the store at once.
const BATCH: usize = 256;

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

    /// A peer to stay connected to. SERVER_NAME is the name in its certificate, if that differs from HOST.
    #[arg(long = "peer", value_name = "HOST:PORT[,SERVER_NAME]")]
    peers: Vec<String>,

    /// Do not pull chunks in bins below this depth. Bin 0 is never pulled.
    #[arg(long, value_name = "DEPTH", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u8).range(..i64::from(BINS)))]
    depth: u8,

    /// Accept stamps of this batch: 64 hex digits. Nodes without this option share a default batch.
    #[arg(long = "batch", value_name = "HEX", value_parser = parse_hash)]
    batches: Vec<[u8; 32]>,

    /// Size of the store's page cache.
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    cache: Option<usize>,

    /// Timeout for reading or writing one message, after which the exchange is aborted.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    deadline: Option<Duration>,

    /// Timeout for the offer of a live exchange (default: none).
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    live_deadline: Option<Duration>,

    #[command(flatten)]
    certificates: Certificates,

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
        let owns_process = console.owns_process;
        if self.batches.is_empty() {
            self.batches.push(USUAL_BATCH);
        }
        let batch = self.batches[0];
        let identity = self.certificates.identity()?;
        let (config, metrics) = self.config()?;
        let overlay = config.overlay;
        let node = Node::start_as(identity, config, move |event| tell(&event, owns_process))?;
        let requests = node.requests();
        let mut ready = json!({"overlay": overlay, "listen": node.address().to_string()});
        let gathering = node.requests();
        if let Some(address) = metrics.serve(move || gather(&gathering))? {
            ready["metrics"] = address.to_string().into();
        }
        serving::serve(node, &ready, console, |op: &str, args: &_| {
            let args = &Args::new("args", args);
            match perform(&requests, overlay, batch, op, args) {
                Ok(answer) => Ok(json!({ "returns": answer })),
                Err(failure) => {
                    let has_failed = requests.inspect(|store| store.failure().is_some());
                    Err(failure.ending(has_failed))
                }
            }
        })
    }

    fn config(self) -> Result<(Config, Metrics)> {
        let listener = TcpListener::bind(&self.listen)
            .with_context(|| format!("{}: cannot listen; nothing was changed", self.listen))?;
        let usual = Limits::default();
        let config = Config {
            overlay: Address(self.overlay),
            batches: Batches(Arc::new(self.batches.into_iter().collect())),
            depth: self.depth,
            store: self.store,
            listener,
            peers: self.peers,
            limits: Limits {
                message: self.deadline.unwrap_or(usual.message),
                live: self.live_deadline,
                cache: self.cache.unwrap_or(usual.cache),
                ..usual
            },
        };
        Ok((config, self.metrics))
    }
}

impl Running for Node {
    fn shutdown(self) -> Result<()> {
        Ok(Self::shutdown(self)?)
    }
}

/// Logs an event to standard error. Exits the process if the node cannot use its store.
fn tell(event: &Event<'_>, owns_process: bool) {
    match event {
        Event::Incoming { from, error } => eprintln!("note: connection from {from}: {error}"),
        Event::Accept(error) => eprintln!("note: cannot accept connections: {error}"),
        Event::Lost { peer, error } => eprintln!("note: peer {peer}: {error}"),
        Event::Connected { peer } => eprintln!("note: connected to {peer:?}"),
        Event::Exposed { address } => eprintln!(
            "warning: {address} is not a loopback address, and every client is trusted; give the node certificates"
        ),
        Event::Rejected { peer } => eprintln!(
            "note: skipping chunks of {peer:?}, because this node does not accept their stamps; start it with \
             their --batch, too"
        ),
        Event::Cloned { peer, alias } => eprintln!(
            "warning: two running nodes have the overlay {peer:?}; pulling from both, and listing one as {alias:?}. \
             Give each node its own overlay"
        ),
        Event::Failed(error) => {
            eprintln!("error: {error}");
            if owns_process {
                process::exit(exit::INTERNAL.into());
            }
        }
        other => eprintln!("note: {other:?}"),
    }
}

impl From<Undone> for Failure {
    fn from(error: Undone) -> Self {
        match error {
            Undone::Refused(_) => Self::new("node_down", error),
            Undone::Store(error) => error.into(),
        }
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::new("store_failed", error)
    }
}

impl From<Flaw> for Failure {
    fn from(flaw: Flaw) -> Self {
        Self::form(&flaw)
    }
}

/// The metric labels, in the order of [`Requests::messages`].
const MESSAGES: [&str; 6] = [
    "offer_sent",
    "want_sent",
    "delivery_sent",
    "offer_received",
    "want_received",
    "delivery_received",
];

/// Returns the node's metrics, or none once it has stopped.
fn gather(requests: &Requests) -> Vec<Metric> {
    let Ok(status) = requests.status() else {
        return Vec::new();
    };
    let (exchanges, peers) = (&status.exchanges, &status.peers);
    let workers = |of: fn(&Peer) -> usize| peers.iter().map(of).sum::<usize>() as u64;
    vec![
        Metric::one(
            "concord_pullsync_chunks",
            "Chunks that are held.",
            status.chunks,
        ),
        Metric::one(
            "concord_pullsync_indexed_chunks",
            "Chunks that peers are offered.",
            status.indexed,
        ),
        Metric::each(
            "concord_pullsync_exchanges_total",
            "Exchanges that this node began, by outcome.",
            "outcome",
            [
                ("sealed", exchanges.sealed),
                ("failed", exchanges.failed),
                ("stopped", exchanges.stopped),
            ],
        ),
        Metric::each(
            "concord_pullsync_deliveries_total",
            "Chunks that came from peers.",
            "outcome",
            [
                ("stored", exchanges.stored),
                ("rejected", exchanges.rejected),
            ],
        ),
        Metric::each(
            "concord_pullsync_messages_total",
            "Messages of exchanges, by kind and direction.",
            "message",
            MESSAGES
                .into_iter()
                .zip(requests.messages().as_flattened().iter().copied()),
        ),
        Metric::each(
            "concord_pullsync_peer_lag_chunks",
            "Chunks that a peer reported when it was last connected, and that are not yet synced.",
            "peer",
            peers.iter().map(|peer| {
                let lag = lag(peer, status.depth, &status.intervals);
                (format!("{:?}", peer.overlay), lag)
            }),
        ),
        Metric::one(
            "concord_pullsync_handlers",
            "Exchanges of peers that are served now.",
            status.handlers as u64,
        ),
        Metric::each(
            "concord_pullsync_workers",
            "Workers for bins of peers.",
            "state",
            [
                ("running", workers(|peer| peer.running)),
                ("finished", workers(|peer| peer.finished)),
                ("failed", workers(|peer| peer.failed)),
            ],
        ),
    ]
}

/// Returns the number of a peer's chunks that are not yet synced: the ids up to its cursors that `sets` lacks, in the
/// bins that this node pulls.
fn lag(peer: &Peer, depth: u8, sets: &[Intervals]) -> u64 {
    let cursors = peer.cursors.iter().flatten().zip(0..);
    let pulled = cursors.filter(|(_, bin)| *bin >= depth.max(1));
    let missing = pulled.map(|(cursor, bin)| {
        let mut sets = sets.iter();
        let set = sets.find(|set| set.peer == peer.overlay && set.bin == bin);
        let set = set.and_then(|found| IntervalSet::decode(found.set.as_bytes()).ok());
        let ranges = set.iter().flat_map(IntervalSet::ranges);
        let dealt_with = ranges.map(|(from, to)| (1 + to.min(*cursor)).saturating_sub(from.max(1)));
        cursor.saturating_sub(dealt_with.sum())
    });
    missing.sum()
}

/// Performs a request, and returns its result.
fn perform(
    requests: &Requests,
    overlay: Address,
    batch: [u8; 32],
    op: &str,
    args: &Args<'_>,
) -> Result<Value, Failure> {
    match op {
        "put" => put(requests, args),
        "upload" => upload(requests, stamp(args, batch)?, args),
        "generate" => generate(requests, overlay, stamp(args, batch)?, args),
        "get" => get(requests, args.array("address").map(Address)?),
        "delete" => {
            let address = args.array("address").map(Address)?;
            Ok(json!({"existed": requests.delete(address)?}))
        }
        "evict" => {
            let addresses = args.arrays("addresses")?.into_iter().map(Address);
            requests.evict(addresses.collect())?;
            Ok(Value::Null)
        }
        "depth" => {
            requests.set_depth(args.integer("depth", 0..=BINS - 1)?);
            Ok(Value::Null)
        }
        "interval" => {
            let peer = args.array("peer").map(Address)?;
            let bin = args.integer("bin", 0..=BINS - 1)?;
            let set = requests.inspect(|store| store.intervals(&peer, bin))?;
            let set = set.map(|set| set.encode());
            Ok(json!({"key": interval_key(&peer, bin.into()), "set": set}))
        }
        "cursors" => Ok(json!(requests.inspect(Storage::cursors)?)),
        "status" => status(requests),
        _ => {
            let flaw = Flaw::of(
                "op",
                format!("{op:?}, expected an operation listed in --help"),
            );
            Err(flaw.into())
        }
    }
}

/// Returns the node's status. Its `not_pulled` counts explain why two nodes differ: this node's chunks that no peer
/// pulls, and each peer's chunks that this node does not pull.
fn status(requests: &Requests) -> Result<Value, Failure> {
    let status = requests.status()?;
    let mut told = json!(status);
    told["not_pulled"] = requests.inspect(|store| store.entries()[0]).into();
    let bins = usize::from(status.depth.max(1));
    for (peer, at) in status.peers.iter().zip(0..) {
        let cursors = peer.cursors.iter().flatten();
        let beyond: u64 = cursors.take(bins).sum();
        told["peers"][at]["not_pulled"] = beyond.into();
    }
    Ok(told)
}

fn put(requests: &Requests, args: &Args<'_>) -> Result<Value, Failure> {
    const MODES: &[(&str, Mode)] = &[
        ("upload", Mode::Upload),
        ("sync", Mode::Sync),
        ("cache", Mode::Cache),
    ];
    let mode = args.choice("mode", MODES)?;
    let mut chunks = Vec::new();
    for args in args.objects("chunks")? {
        let chunk = Chunk::<Real> {
            address: args.array("address").map(Address)?,
            data: args.hex("data")?.into(),
            stamp: args.hex("stamp")?.into(),
        };
        if chunk::kind(&chunk.address.0, &chunk.data) == chunk::Kind::Invalid {
            let why = format!("the data does not match the address {:?}", chunk.address);
            let message = format!("{why}; nothing was changed");
            return Err(Failure::new("invalid_chunk", message));
        }
        chunks.push(chunk);
    }
    Ok(json!(requests.put(mode, chunks)?))
}

fn get(requests: &Requests, address: Address) -> Result<Value, Failure> {
    let found = requests.inspect(|store| store.chunk(&address))?;
    let chunk = found.ok_or_else(|| Failure::new("not_found", "no such chunk is held"))?;
    let [data, stamp] = [chunk.data, chunk.stamp].map(|bytes| HEXLOWER.encode(&bytes));
    Ok(json!({"address": address, "data": data, "stamp": stamp}))
}

/// Returns the stamp for new chunks. Its signature is blank, since the verifier ignores it (spec 2.4).
fn stamp(args: &Args<'_>, batch: [u8; 32]) -> Result<Bytes, Failure> {
    let batch = match args.optional_string("batch")? {
        Some(_) => args.array("batch")?,
        None => batch,
    };
    Ok([batch.as_slice(), &[0; SIGNATURE_SIZE]].concat().into())
}

/// Splits a payload or a file into chunks of up to 4096 bytes, stores them, and returns their addresses. There is no
/// root chunk that references them.
fn upload(requests: &Requests, stamp: Bytes, args: &Args<'_>) -> Result<Value, Failure> {
    let mut payload: Box<dyn Read> = match args.optional_string("file")? {
        Some(file) => Box::new(File::open(file).map_err(|error| unread(file, &error))?),
        None => Box::new(std::io::Cursor::new(args.hex("payload")?)),
    };
    let mut addresses = Vec::new();
    let mut uploading = UploadBuffer::new(requests, stamp);
    loop {
        let mut part = Vec::with_capacity(CHUNK_SIZE);
        let read = (&mut payload)
            .take(CHUNK_SIZE as u64)
            .read_to_end(&mut part);
        read.map_err(|error| unread("the payload", &error))?;
        if part.is_empty() {
            break;
        }
        addresses.push(uploading.put(&part)?);
    }
    uploading.flush()?;
    Ok(json!({ "addresses": addresses }))
}

fn unread(what: &str, error: &std::io::Error) -> Failure {
    Failure::new("unreadable", format!("{what}: {error}"))
}

/// Stores pseudo-random chunks that the seed determines: mostly small ones, and occasionally a full one.
fn generate(
    requests: &Requests,
    overlay: Address,
    stamp: Bytes,
    args: &Args<'_>,
) -> Result<Value, Failure> {
    let count = args.u64("count")?;
    let mut rng = ChaCha8Rng::seed_from_u64(args.u64("seed")?);
    let order = args.optional_u64("order", 0..=u64::from(BINS) - 1)?;
    let mut uploading = UploadBuffer::new(requests, stamp);
    let mut made = 0;
    while made < count {
        let length = match rng.random_ratio(1, 16) {
            true => CHUNK_SIZE,
            false => rng.random_range(16..=128),
        };
        let mut payload = vec![0; length];
        rng.fill_bytes(&mut payload);
        let (address, data) = new_chunk(&payload);
        if order.is_none_or(|order| u64::from(chunk::proximity(&overlay, &address)) >= order) {
            uploading.push(address, data)?;
            made += 1;
        }
    }
    uploading.flush()?;
    Ok(json!({ "chunks": count }))
}

fn new_chunk(payload: &[u8]) -> (Address, Bytes) {
    chunk::new(payload).expect("payloads are cut at 4096 bytes, and none is empty")
}

/// A buffer that puts chunks into the store in batches.
struct UploadBuffer<'a> {
    requests: &'a Requests,
    stamp: Bytes,
    chunks: Vec<Chunk<Real>>,
}

impl<'a> UploadBuffer<'a> {
    const fn new(requests: &'a Requests, stamp: Bytes) -> Self {
        Self {
            requests,
            stamp,
            chunks: Vec::new(),
        }
    }

    fn put(&mut self, payload: &[u8]) -> Result<Address, Failure> {
        let (address, data) = new_chunk(payload);
        self.push(address, data)?;
        Ok(address)
    }

    fn push(&mut self, address: Address, data: Bytes) -> Result<(), Failure> {
        let stamp = self.stamp.clone();
        self.chunks.push(Chunk {
            address,
            data,
            stamp,
        });
        match self.chunks.len() {
            BATCH => self.flush(),
            _ => Ok(()),
        }
    }

    fn flush(&mut self) -> Result<(), Failure> {
        let chunks = std::mem::take(&mut self.chunks);
        if !chunks.is_empty() {
            self.requests.put(Mode::Upload, chunks)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_ahead_by_what_no_set_has() {
        let overlay = Address([7; 32]);
        let peer = Peer {
            overlay,
            cursors: Some(vec![9, 5, 4, 3]),
            running: 0,
            finished: 0,
            failed: 0,
        };
        let mut set = IntervalSet::new(0);
        set.add(1, 2).expect("a range");
        set.add(4, 7).expect("a range");
        let set = Intervals {
            peer: overlay,
            bin: 1,
            set: set.encode(),
        };
        assert_eq!(lag(&peer, 0, &[]), 12);
        assert_eq!(lag(&peer, 3, &[]), 3);
        assert_eq!(lag(&peer, 0, &[set]), 8);
    }

    #[test]
    fn fuzz_hashes() {
        fuzzer::Fuzzer::new(["0aF9".repeat(16)]).run_text(|text| {
            parse_hash(text)
                .map(|hash| assert!(HEXLOWER.encode(&hash).eq_ignore_ascii_case(text)))
                .is_ok()
        });
    }
}
