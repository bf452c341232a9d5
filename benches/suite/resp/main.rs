//! Loads a counter node and Valkey with `valkey-benchmark`, and measures how the node's cost depends on its keys and its
//! peers.
//!
//! Needs Linux, and `cc`, `valkey-server` and `valkey-benchmark` in PATH. Arguments select among the [`PARTS`], and a
//! number sets the keys of `waits`. The sums of all counters are checked after each load.

#[allow(dead_code, reason = "the bench `counter` uses the rest")]
#[path = "../../counter/baselines.rs"]
mod baselines;
mod breaks;
mod merges;
#[path = "../../../tests/counter/node/peer.rs"]
#[allow(dead_code, reason = "the bench uses only a part")]
mod peer;
mod replication;
mod requests;
mod server;
mod sizes;
mod traffic;
mod waits;
#[allow(dead_code, reason = "the bench `counter` uses the rest")]
#[path = "../../counter/workload.rs"]
mod workload;

use std::env;
use std::process::{Command, ExitCode};
use std::time::Instant;

use mimalloc::MiMalloc;
use support::median;

use server::{Server, Usage, key};

/// The allocator of the command, which this program also stands in for.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

const RUNS: u64 = 5;

const MIB: u64 = 1 << 20;

const PARTS: [(&str, fn()); 13] = [
    ("requests", requests::table),
    ("replication", replication::beside_valkey),
    ("peers", replication::cases),
    ("load", load),
    ("million", || {
        sizes::within_cache(1_000_000, 1_000_000, "256MiB")
    }),
    ("tenfold", || {
        sizes::within_cache(10_000_000, 5_000_000, "1600MiB")
    }),
    ("skew", sizes::beyond_cache),
    ("traffic", || {
        traffic::mesh::<3>();
        traffic::mesh::<5>();
        traffic::mesh::<7>();
        traffic::reconciliation(1_000_000);
    }),
    ("keys", keys),
    ("memory", memory),
    ("waits", || {
        let keys = env::args().find_map(|argument| argument.parse().ok());
        waits::tables(keys.unwrap_or(1_000_000));
    }),
    ("merges", merges::table),
    ("breaks", breaks::table),
];

fn main() -> ExitCode {
    let mut arguments = Vec::from_iter(env::args().skip(1));
    if arguments.pop_if(|last| last == "--bench").is_none() {
        // The bench starts its nodes from its own binary. After `cargo bench`, a subject's name is a filter instead.
        return match arguments.first().map(String::as_str) {
            Some("counter" | "causal" | "pullsync") => concord::cli::main(&[]),
            _ => ExitCode::SUCCESS,
        };
    }
    let is_selected = |name| arguments.is_empty() || arguments.iter().any(|it| it == name);
    if !PARTS.iter().any(|(name, _)| is_selected(*name)) {
        return ExitCode::SUCCESS;
    }
    let has_program = |name| Command::new(name).arg("--version").output().is_ok();
    if !has_program("valkey-server") || !has_program("valkey-benchmark") {
        println!("nothing is measured: valkey-server and valkey-benchmark must be in PATH");
        return ExitCode::SUCCESS;
    }
    for (name, part) in PARTS {
        if is_selected(name) {
            part();
        }
    }
    ExitCode::SUCCESS
}

/// The flags of `valkey-benchmark`.
#[derive(Clone, Copy)]
struct Load {
    clients: u64,
    pipeline: u64,
    keys: u64,
    requests: u64,
}

impl Load {
    /// Runs the load, and returns the increments per second and the 99th percentile of their latency in milliseconds.
    fn run(self, server: &Server) -> [f64; 2] {
        let mut command = Command::new("valkey-benchmark");
        command.args([
            "--csv",
            "-t",
            "incr",
            "-h",
            "127.0.0.1",
            "-p",
            server.port(),
        ]);
        for (flag, value) in [
            ("-c", self.clients),
            ("-P", self.pipeline),
            ("-r", self.keys),
            ("-n", self.requests),
        ] {
            command.arg(flag).arg(value.to_string());
        }
        let output = command.output().expect("the program exists");
        let text = String::from_utf8_lossy(&output.stdout);
        let fields = Vec::from_iter(text.lines().last().unwrap_or_default().split(','));
        assert!(output.status.success() && fields.len() == 8, "{output:?}");
        [1, 6].map(|index| fields[index].trim_matches('"').parse().expect("a number"))
    }

    /// Checks that a server has counted all runs. The program may overshoot by the requests in flight.
    fn check(self, server: &Server) -> u64 {
        let sum = server.client().sum((0..self.keys).map(key));
        let max_requests = self.requests + self.clients * self.pipeline;
        assert!((RUNS * self.requests..=RUNS * max_requests).contains(&sum));
        sum
    }
}

/// One server's results under one load.
struct Measured {
    rate: f64,
    p99: f64,
    /// Microseconds per increment.
    cpu: f64,
    bytes: f64,
    /// The peak of the resident memory, in bytes.
    memory: f64,
}

impl Measured {
    /// Returns the cells of a table for all but the memory, each with its ratio to the baseline's.
    fn cells(&self, baseline: &Self) -> String {
        let cell = |field: fn(&Self) -> f64, decimals: usize| {
            let value = field(self);
            format!("{value:.decimals$} ({:.2})", value / field(baseline))
        };
        let cells = [
            cell(|measured| measured.rate, 0),
            cell(|measured| measured.cpu, 2),
            cell(|measured| measured.p99, 2),
            cell(|measured| measured.bytes, 1),
        ];
        cells.join(" | ")
    }
}

/// Prints the table of the node's results, each as a ratio to Valkey's.
fn load() {
    println!(
        "| clients | pipeline | keys | increments/s | CPU, µs | p99, ms | bytes written | CPU with two peers |\n\
         |---:|---:|---:|---:|---:|---:|---:|---:|"
    );
    let shapes = [
        (1, 1, 5_000),
        (1, 100, 250_000),
        (50, 1, 50_000),
        (50, 100, 1_000_000),
    ];
    for (clients, pipeline, requests) in shapes {
        for keys in [1, 1_000, 100_000] {
            let load = Load {
                clients,
                pipeline,
                keys,
                requests,
            };
            let [loaded, peers @ ..] = Server::cluster::<3>(&[]);
            let [alone] = Server::cluster(&[]);
            let servers = [alone, Server::valkey("always"), loaded];
            let [ours, valkey, replicated] = compare(load, servers, &peers);
            println!(
                "| {clients} | {pipeline} | {keys} | {} | {:.2} |",
                ours.cells(&valkey),
                replicated.cpu / ours.cpu,
            );
        }
    }
}

/// Loads the servers in turn. The last one may have `peers`.
///
/// Rates and latencies are medians of the runs. CPU time and bytes are totals from the first request to the exit, so
/// they include all background work, and the fold of the node's last records.
fn compare<const N: usize>(load: Load, servers: [Server; N], peers: &[Server]) -> [Measured; N] {
    let before = servers.each_ref().map(Server::usage);
    let mut runs = [const { Vec::new() }; N];
    for _ in 0..RUNS {
        for (server, runs) in servers.iter().zip(&mut runs) {
            runs.push(load.run(server));
        }
        // The peers must not compete with the next run for the cores.
        peers.iter().for_each(Server::await_idle);
    }
    let sums: Vec<u64> = peers.iter().map(|peer| load.check(peer)).collect();
    let mut results = servers.into_iter().zip(before).zip(runs);
    std::array::from_fn(|index| {
        let ((server, before), runs) = results.next().expect("a result for each server");
        let memory = server.peak_memory() as f64;
        let loaded = server.usage() - before;
        let increments = load.check(&server);
        assert!(
            index < N - 1 || sums.iter().all(|sum| *sum == increments),
            "the peers agree"
        );
        let checked = server.usage();
        let Usage { seconds, bytes } = loaded + (server.stop() - checked);
        let middle = |field: usize| median(runs.iter().map(|run| run[field]).collect());
        Measured {
            rate: middle(0).expect("there are runs"),
            p99: middle(1).expect("there are runs"),
            cpu: 1e6 * seconds / increments as f64,
            bytes: bytes / increments as f64,
            memory,
        }
    })
}

/// Compares one increment, and a peer's reconnection, after a million keys with those after a thousand.
fn keys() {
    let load = Load {
        clients: 1,
        pipeline: 1,
        keys: 1,
        requests: 5_000,
    };
    let sizes = [1_000_000, 1_000];
    let nodes = sizes.map(|keys| {
        let [node] = Server::cluster(&[]);
        node.count(0..keys);
        node.await_idle();
        node
    });
    let before = nodes.each_ref().map(Server::usage);
    for node in (0..RUNS).flat_map(|_| &nodes) {
        load.run(node);
    }
    let [many, few] = [0, 1].map(|index| {
        let used = nodes[index].usage() - before[index];
        1e6 * used.seconds / (RUNS * load.requests) as f64
    });
    println!(
        "one increment: {many:.1} µs of CPU after a million keys, {few:.1} after a thousand: {:.2}",
        many / few
    );
    for (node, keys) in nodes.iter().zip(sizes) {
        let mut peer = Server::peer_at(node.listen_address());
        let first = peer.await_complete();
        peer.terminate();
        peer.start_again();
        let again = peer.await_complete();
        assert_eq!(peer.client().sum((1..keys).map(key)), keys - 1);
        println!(
            "{keys} keys: a new peer is complete after {first:.3?}, a restarted one after {again:.3?}"
        );
    }
}

/// Counts ten million keys, then reads them and as many absent ones.
fn memory() {
    const KEYS: u64 = 10_000_000;
    let [node] = Server::cluster(&[]);
    let phase = |name: &str, run: &dyn Fn()| {
        let begun = Instant::now();
        run();
        println!(
            "ten million keys {name}: {:.1?}, peak memory {} MiB with a cache of 256 MiB",
            begun.elapsed(),
            node.peak_memory() / MIB
        );
    };
    let sum = |keys: std::ops::Range<u64>| node.client().sum(keys.map(key));
    phase("counted", &|| node.count(0..KEYS));
    phase("read", &|| assert_eq!(sum(0..KEYS), KEYS));
    phase("read but absent", &|| assert_eq!(sum(KEYS..2 * KEYS), 0));
}
