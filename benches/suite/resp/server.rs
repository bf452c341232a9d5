//! Counter nodes and Valkey as child processes on loopback, and the resources that they use.

use std::env;
use std::fs;
use std::net::TcpListener;
use std::ops::{Add, Range, Sub};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use common::proxy::Link;
use common::resp::{Client, durable_server, encode};
use common::served::scrape;
use serde_json::json;
use tempfile::TempDir;

/// Returns the name that `valkey-benchmark` gives the key with this number.
pub(crate) fn key(number: u64) -> String {
    format!("counter:{number:012}")
}

/// Returns the command `concord`, which this program stands in for.
pub(crate) fn concord_command() -> Command {
    Command::new(env::current_exe().expect("a bench has a program"))
}

pub(crate) fn new_folder() -> TempDir {
    // The usual folder for temporary files may be in memory.
    tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a folder")
}

pub(crate) fn link_to(address: &str) -> Link {
    let link = Link::default();
    link.set_target(Some(address.parse().expect("an address")));
    link
}

/// The CPU time of a process and the bytes that it wrote to storage, including its threads and children.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Usage {
    pub(crate) seconds: f64,
    pub(crate) bytes: f64,
}

impl Add for Usage {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            seconds: self.seconds + other.seconds,
            bytes: self.bytes + other.bytes,
        }
    }
}

impl Sub for Usage {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self {
            seconds: self.seconds - other.seconds,
            bytes: self.bytes - other.bytes,
        }
    }
}

/// A server for Redis clients. It is killed when it is dropped.
pub(crate) struct Server {
    command: Command,
    child: Child,
    address: String,
    is_valkey: bool,
    /// The addresses for peers and for a node's metrics.
    listen: String,
    metrics: String,
    _folder: TempDir,
}

/// Returns distinct addresses that are free.
fn free_addresses(count: usize) -> Vec<String> {
    let bind = |_| TcpListener::bind("127.0.0.1:0").expect("a free port");
    let listeners = Vec::from_iter((0..count).map(bind));
    let addresses = listeners.iter().flat_map(TcpListener::local_addr);
    addresses.map(|address| address.to_string()).collect()
}

impl Server {
    /// Starts nodes with these flags that all replicate with each other.
    pub(crate) fn cluster<const N: usize>(flags: &[&str]) -> [Self; N] {
        let addresses = free_addresses(3 * N);
        let as_peer = |index: usize| format!("n{index}={}", addresses[3 * index]);
        let nodes = std::array::from_fn(|index| {
            let peers = (0..N).filter(|other| *other != index);
            let peers = peers.map(|other| format!("--peer={}", as_peer(other)));
            let flags = peers.chain(flags.iter().map(|flag| (*flag).to_owned()));
            Self::node(&format!("n{index}"), &addresses[3 * index..], flags)
        });
        for node in &nodes {
            node.await_complete();
        }
        nodes
    }

    /// Starts a node that replicates with the only node of a cluster, which it reaches at this address.
    pub(crate) fn peer_at(address: &str) -> Self {
        Self::node("peer", &free_addresses(3), [format!("--peer=n0={address}")])
    }

    /// Starts a node that serves peers, clients and metrics at the first three addresses.
    fn node(name: &str, addresses: &[String], flags: impl IntoIterator<Item = String>) -> Self {
        let mut command = concord_command();
        command.args(["counter", "node", "--store", "store", "--name", name]);
        command.args([
            "--listen",
            &addresses[0],
            "--resp",
            &addresses[1],
            "--metrics",
            &addresses[2],
        ]);
        command.args(flags);
        let mut node = Self::start(command, &addresses[1]);
        node.listen.clone_from(&addresses[0]);
        node.metrics.clone_from(&addresses[2]);
        node
    }

    /// Starts Valkey with this value of `appendfsync`.
    pub(crate) fn valkey(sync: &str) -> Self {
        let address = &free_addresses(1)[0];
        let (host, port) = address.split_once(':').expect("a host and a port");
        let mut command = durable_server("valkey-server");
        command.args(["--bind", host, "--port", port, "--appendfsync", sync]);
        command.args([
            "--repl-diskless-sync-delay",
            "0",
            "--replica-read-only",
            "no",
        ]);
        let mut server = Self::start(command, address);
        server.is_valkey = true;
        server
    }

    /// Starts a server of this one's kind with a periodic sync, which replicates this one through `address`.
    pub(crate) fn follower(&self, address: &str) -> Self {
        if !self.is_valkey {
            let flags = [
                format!("--peer=n0={address}"),
                "--durability=every=1000".to_owned(),
            ];
            return Self::node("peer", &free_addresses(3), flags);
        }
        let (host, port) = address.split_once(':').expect("a host and a port");
        let mut replica = Self::valkey("everysec");
        // The flag keeps it a replica after a restart.
        replica.command.args(["--replicaof", host, port]);
        assert_eq!(replica.client().call(&["REPLICAOF", host, port]), "OK");
        replica
    }

    /// Returns whether a [follower](Self::follower) has caught up.
    pub(crate) fn has_caught_up(&self) -> bool {
        let field = if self.is_valkey {
            "master_link_status:up"
        } else {
            "complete:1"
        };
        self.client()
            .words("INFO replication")
            .to_string()
            .contains(field)
    }

    /// Waits until a [follower](Self::follower) has caught up. Asks seldom, to leave the cores to a measurement.
    pub(crate) fn await_caught_up(&self) {
        let begun = Instant::now();
        while !self.has_caught_up() {
            assert!(begun.elapsed().as_secs() < 1200, "a server hangs");
            sleep(Duration::from_millis(100));
        }
    }

    /// Restarts the server with a preloaded library.
    pub(crate) fn preload(&mut self, library: &Path) {
        self.terminate();
        self.command.env("LD_PRELOAD", library);
        self.start_again();
    }

    fn start(mut command: Command, address: &str) -> Self {
        let folder = new_folder();
        command.current_dir(&folder).stdin(Stdio::null());
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let server = Self {
            child: command.spawn().expect("the program starts"),
            command,
            address: address.to_owned(),
            is_valkey: false,
            listen: address.to_owned(),
            metrics: String::new(),
            _folder: folder,
        };
        server.await_ready();
        server
    }

    fn await_ready(&self) {
        wait_until(|| Client::connect(&self.address).is_ok());
        // Valkey refuses requests while it loads its files.
        wait_until(|| self.client().words("PING") == "PONG");
    }

    /// Starts a server that was terminated.
    pub(crate) fn start_again(&mut self) {
        self.child.wait().expect("it is a child");
        self.child = self.command.spawn().expect("the program starts");
        self.await_ready();
    }

    /// Stops the server gracefully, and returns its final usage.
    pub(crate) fn stop(self) -> Usage {
        self.terminate();
        self.usage()
    }

    /// Stops the server gracefully. Until its process is reaped, its statistics stay readable.
    pub(crate) fn terminate(&self) {
        let id = self.child.id().to_string();
        let killed = Command::new("kill").arg(id).status();
        assert!(killed.expect("the program exists").success());
        wait_until(|| self.read("stat").contains(") Z "));
    }

    pub(crate) fn port(&self) -> &str {
        self.address.split_once(':').expect("a host and a port").1
    }

    pub(crate) fn listen_address(&self) -> &str {
        &self.listen
    }

    /// Returns the number of entries that a node has sent to its peers.
    pub(crate) fn entries_sent(&self) -> u64 {
        self.metric("concord_counter_entries_total{outcome=\"sent\"}")
    }

    pub(crate) fn metric(&self, name: &str) -> u64 {
        let metrics = scrape(&json!({ "metrics": self.metrics }));
        let value = metrics.lines().find_map(|line| line.strip_prefix(name));
        value
            .and_then(|value| value.trim().parse().ok())
            .expect("the metric exists")
    }

    pub(crate) fn client(&self) -> Client {
        Client::connect(&self.address).expect("the server listens")
    }

    /// Increments each of these keys once.
    pub(crate) fn count(&self, keys: Range<u64>) {
        let mut client = self.client();
        for first in keys.clone().step_by(1000) {
            let pipeline = first..keys.end.min(first + 1000);
            let requests = pipeline
                .clone()
                .map(|number| encode(&["INCR", &key(number)]));
            let requests = Vec::from_iter(requests).concat();
            client.send(&requests).expect("the server reads");
            for _ in pipeline {
                assert_eq!(client.reply().expect("the server replies"), 1);
            }
        }
    }

    /// Waits until a node has caught up with its peers, and returns how long that took.
    pub(crate) fn await_complete(&self) -> Duration {
        let begun = Instant::now();
        let mut client = self.client();
        wait_until(|| client.words("INFO").to_string().contains("complete:1"));
        begun.elapsed()
    }

    /// Waits until the server has been idle for longer than a peer may delay its changes.
    pub(crate) fn await_idle(&self) {
        let mut last = self.usage();
        let mut idle_since = Instant::now();
        wait_until(|| {
            sleep(Duration::from_millis(100));
            let usage = self.usage();
            if std::mem::replace(&mut last, usage).bytes != usage.bytes {
                idle_since = Instant::now();
            }
            idle_since.elapsed() > Duration::from_millis(1100)
        });
    }

    pub(crate) fn usage(&self) -> Usage {
        const TICKS_PER_SECOND: f64 = 100.0;
        let stat = self.read("stat");
        let (_, fields) = stat.rsplit_once(") ").expect("a name in parentheses");
        // These are the user and system times of the process and of its children.
        let times = fields.split(' ').skip(11).take(4);
        let ticks: f64 = times.flat_map(str::parse::<f64>).sum();
        Usage {
            seconds: ticks / TICKS_PER_SECOND,
            bytes: self.field("io", "write_bytes:") as f64,
        }
    }

    /// Returns the maximum resident memory so far, in bytes.
    pub(crate) fn peak_memory(&self) -> u64 {
        self.field("status", "VmHWM:") << 10
    }

    fn field(&self, file: &str, name: &str) -> u64 {
        let text = self.read(file);
        let mut words = text.split_whitespace().skip_while(|word| *word != name);
        words.nth(1).and_then(|word| word.parse().ok()).expect(name)
    }

    fn read(&self, file: &str) -> String {
        let path = format!("/proc/{}/{file}", self.child.id());
        fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"))
    }
}

fn wait_until(mut is_done: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !is_done() {
        assert!(begun.elapsed().as_secs() < 120, "a server hangs");
        sleep(Duration::from_millis(1));
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Both fail only if it has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
