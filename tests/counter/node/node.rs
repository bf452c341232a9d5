//! Tests running nodes that replicate over loopback.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::peer::framed;
use common::served::until;
use concord_adapters::Durability;
use concord_adapters::counter::{Config, Limits, Node};
use concord_adapters::peers::{self, Peer};
use concord_counter::Direction;
use tempfile::TempDir;

const NAMES: [&str; 3] = ["a", "b", "c"];
pub(crate) const KEY: &str = "/LIKES/INCR/t1";

/// Nodes with their stores.
struct Cluster {
    folder: TempDir,
    addresses: Vec<SocketAddr>,
    nodes: Vec<Node>,
}

fn limits() -> Limits {
    Limits {
        connections: peers::Limits {
            heartbeat: Duration::from_millis(100),
            pause: Duration::from_millis(10),
            longest_pause: Duration::from_millis(100),
            ..peers::Limits::default()
        },
        tick: Duration::from_millis(200),
    }
}

impl Cluster {
    fn new() -> Self {
        let listeners = NAMES.map(|_| TcpListener::bind("127.0.0.1:0").unwrap());
        let addresses = listeners.iter().map(|at| at.local_addr().unwrap());
        let mut cluster = Self {
            folder: TempDir::new().unwrap(),
            addresses: addresses.collect(),
            nodes: Vec::new(),
        };
        for (node, listener) in listeners.into_iter().enumerate() {
            let started = cluster.start(node, listener);
            cluster.nodes.push(started);
        }
        cluster
    }

    fn start(&self, node: usize, listener: TcpListener) -> Node {
        let mut peers = Vec::from_iter(NAMES.into_iter().zip(self.addresses.clone()));
        let (name, _) = peers.remove(node);
        let config = Config {
            listener,
            ..config(self.folder.path(), name, &peers)
        };
        Node::start(config, |_| {}).unwrap()
    }

    fn count(&self, node: usize, times: u64) {
        let mut writer = self.nodes[node].counter().writer();
        (0..times).for_each(|_| writer.increment(KEY).unwrap());
    }

    /// Waits until every node reads `expected`.
    #[track_caller]
    fn agrees_on(&self, expected: u64) {
        let begun = Instant::now();
        loop {
            let read: Vec<u64> = self
                .nodes
                .iter()
                .map(|node| node.counter().read(KEY))
                .collect();
            if read.iter().all(|value| *value == expected) {
                return;
            }
            assert!(begun.elapsed().as_secs() < 60, "{read:?}, not {expected}");
            sleep(Duration::from_millis(10));
        }
    }
}

fn peer(address: SocketAddr) -> Peer {
    Peer {
        address: address.to_string(),
        server_name: "localhost".to_owned(),
    }
}

/// Returns the configuration of a node on a free port, with the given peers.
pub(crate) fn config(folder: &Path, name: &str, peers: &[(&str, SocketAddr)]) -> Config {
    Config {
        name: name.to_owned(),
        store: folder.join(name),
        listener: TcpListener::bind("127.0.0.1:0").unwrap(),
        peers: peers
            .iter()
            .map(|(name, address)| ((*name).to_owned(), peer(*address)))
            .collect(),
        identity: None,
        durability: Durability::EachIncrement,
        limits: limits(),
    }
}

/// Starts a node whose store is named after it.
pub(crate) fn start(folder: &Path, name: &str, peers: &[(&str, SocketAddr)]) -> Node {
    Node::start(config(folder, name, peers), |_| {}).unwrap()
}

/// Waits until a node reads this value for [`KEY`].
#[track_caller]
pub(crate) fn reads(node: &Node, expected: u64) {
    until(|| match node.counter().read(KEY) {
        value if value == expected => Ok(()),
        value => Err(format!("{value}, expected {expected}")),
    });
}

/// Adds an amount to [`KEY`], durably.
pub(crate) fn add(node: &Node, amount: u64) {
    let mut requests = node.requests();
    requests.stage(Direction::Incr, KEY, amount).unwrap();
    requests.flush().unwrap();
}

/// The peer reads its first message and then stops reading.
#[test]
fn stalled_peer_does_not_block_others() {
    let cluster = Cluster::new();
    let mut deaf = TcpStream::connect(cluster.addresses[0]).unwrap();
    // It asks the node to send, as incarnation 1 of the peer `deaf`.
    for frame in [
        &b"concord-peers/1 ask"[..],
        b"concord-state/1\0\0\0\0\0\0\0\0\x01deaf",
    ] {
        deaf.write_all(&framed(frame)).unwrap();
    }
    deaf.read_exact(&mut [0; 4]).unwrap();
    cluster.count(0, 2_000);
    cluster.agrees_on(2_000);
}

#[test]
fn silent_peer_is_redialled() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let folder = TempDir::new().unwrap();
    let node = start(folder.path(), "a", &[("b", listener.local_addr().unwrap())]);
    // Accepts and answers each connection, then stays silent.
    let mut silent = Vec::new();
    for _ in 0..6 {
        let (mut socket, _) = listener.accept().unwrap();
        let name = b"concord-peers/1 b";
        socket
            .write_all(&[&u32::try_from(name.len()).unwrap().to_be_bytes(), &name[..]].concat())
            .unwrap();
        silent.push(socket);
    }
    drop(silent);
    node.shutdown().unwrap();
}
