//! Three nodes as processes that are killed, terminated, restored from backups, lose their stores and are cut off.
//!
//! If `CONCORD_PREVIOUS` names the binary of the previous release, all nodes begin with it. They are upgraded one at a
//! time, between the faults and under load.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::collections::BTreeMap;
use std::env;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::BufReader;
use std::net::SocketAddr;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use common::proxy::Link;
use common::served::{Node, until};
use common::{seed, sized};
use concord::advanced::Limits;
use concord::history::{self, Eventual, History, Model, Operation};
use concord::systems::counter::replay::replay;
use concord::systems::replay::Outcome;
use rand::seq::SliceRandom as _;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use tempfile::TempDir;

const NAMES: [&str; 3] = ["a", "b", "c"];

/// Returns the file name of a node's trace.
fn trace(name: &str) -> String {
    format!("{name}.jsonl")
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Fault {
    Kill,
    Terminate,
    LoseStore,
    /// The store is replaced by a copy from an earlier instant.
    Restore,
    Cut,
}

struct Cluster {
    rng: ChaCha8Rng,
    previous: Option<OsString>,
    /// The number of nodes, from the first on, whose next start runs this build even if there is a previous release.
    upgraded: usize,
    folder: TempDir,
    /// The links, keyed by the indices of sender and receiver.
    links: BTreeMap<(usize, usize), Link>,
    nodes: Vec<Node>,
    listening: Vec<SocketAddr>,
    keys: usize,
    history: History,
    /// The number of starts of each node. Each start is a process of its own in the history.
    starts: [usize; 3],
}

impl Cluster {
    fn new(keys: usize, seed: u64) -> Self {
        let pairs = (0..3).flat_map(|from| (0..3).map(move |to| (from, to)));
        let pairs = pairs.filter(|(from, to)| from != to);
        let mut cluster = Self {
            rng: ChaCha8Rng::seed_from_u64(seed),
            previous: env::var_os("CONCORD_PREVIOUS"),
            upgraded: 0,
            folder: TempDir::new().unwrap(),
            links: pairs.map(|pair| (pair, Link::default())).collect(),
            nodes: Vec::new(),
            listening: Vec::new(),
            keys,
            // A client pipelines its increments.
            history: History::new().allow("overlapping_operations"),
            starts: [0; 3],
        };
        for node in 0..3 {
            let (started, address) = cluster.start(node);
            cluster.nodes.push(started);
            cluster.listening.push(address);
            cluster.join(node);
        }
        cluster
    }

    fn start(&mut self, node: usize) -> (Node, SocketAddr) {
        let name = NAMES[node];
        self.starts[node] += 1;
        let previous = self.previous.clone().filter(|_| node >= self.upgraded);
        let mut command = Command::new(previous.unwrap_or(env!("CARGO_BIN_EXE_concord").into()));
        command.current_dir(self.folder.path());
        command.args(["counter", "node", "--name", name, "--listen", "127.0.0.1:0"]);
        command.args(["--store", name, "--trace", &trace(name)]);
        if node != 1 {
            command.arg("--resume");
        }
        for ((from, to), link) in &self.links {
            // Only the links to `b` are certain, so the others are often one-sided or missing.
            if *from == node && (*to == 1 || self.rng.random_ratio(1, 3)) {
                command.args(["--peer", &format!("{}={}", NAMES[*to], link.address())]);
            }
        }
        let complaints = self.folder.path().join(format!("{name}.err"));
        let mut started = Node::start(name, command, complaints);
        let address = started.ready()["listen"].as_str().unwrap().parse();
        (started, address.unwrap())
    }

    /// Points all links to and from a node at their receivers.
    fn join(&self, node: usize) {
        for ((from, to), link) in &self.links {
            if *from == node || *to == node {
                link.reset(self.listening.get(*to).copied());
            }
        }
    }

    fn cut(&self, node: usize) {
        let of_node = |pair: &(usize, usize)| pair.0 == node || pair.1 == node;
        let links = self.links.iter().filter(|(pair, _)| of_node(pair));
        links.for_each(|(_, link)| link.reset(None));
    }

    fn operation(&self, node: usize, function: &str, key: usize) -> Operation {
        let process = format!("{}{}", NAMES[node], self.starts[node]);
        Operation::new(process, function, ()).key(key)
    }

    /// Sends increments, and returns their indices in the history.
    fn increment(&mut self, node: usize, keys: &[usize]) -> Vec<usize> {
        let send = |key: &usize| {
            self.nodes[node].tell("increment", &json!({"key": format!("/K/{key}")}));
            self.history.invoke(self.operation(node, "increment", *key))
        };
        keys.iter().map(send).collect()
    }

    fn hear(&mut self, node: usize, calls: &[usize]) {
        for call in calls {
            assert_eq!(self.nodes[node].hear(), json!({"returns": null}));
            self.history.complete(*call, history::Outcome::Ok, ());
        }
    }

    fn increments(&self, outcome: history::Outcome) -> usize {
        let operations = self.history.operations().iter();
        let matches = |it: &&Operation| it.function == "increment" && it.outcome == outcome;
        operations.filter(matches).count()
    }

    fn draw_keys(&mut self, count: u64) -> Vec<usize> {
        (0..count)
            .map(|_| self.rng.random_range(0..self.keys))
            .collect()
    }

    /// Performs `increments` increments, in concurrent bursts on all nodes.
    fn work(&mut self, mut increments: u64) {
        while increments > 0 {
            let asked = [0; 3].map(|_| {
                let burst = self.rng.random_range(0..=increments.min(200));
                increments -= burst;
                self.draw_keys(burst)
            });
            let calls = [0, 1, 2].map(|node| self.increment(node, &asked[node]));
            for (node, calls) in calls.iter().enumerate() {
                self.hear(node, calls);
            }
        }
    }

    /// Copies the store and the trace of a node from the files with one suffix to those with another.
    fn copy(&self, node: usize, from: &str, to: &str) {
        for file in [NAMES[node].to_owned(), trace(NAMES[node])] {
            let [from, to] =
                [from, to].map(|suffix| self.folder.path().join(format!("{file}{suffix}")));
            fs::copy(from, to).unwrap();
        }
    }

    /// Injects a fault into a node, and performs `increments` increments around it.
    fn strike(&mut self, node: usize, fault: Fault, increments: u64) {
        let asked = self.draw_keys(20);
        match fault {
            Fault::Cut => self.cut(node),
            Fault::Restore => {
                let calls = self.increment(node, &asked);
                self.nodes[node].freeze(|| self.copy(node, "", ".backup"));
                self.hear(node, &calls);
            }
            Fault::Kill | Fault::Terminate | Fault::LoseStore => {}
        }
        self.work(increments);
        match fault {
            Fault::Cut => return self.join(node),
            Fault::Kill | Fault::Terminate => {
                let calls = self.increment(node, &asked);
                let stopping = self.nodes.remove(node);
                let responses = if fault == Fault::Kill {
                    stopping.kill()
                } else {
                    stopping.signal("-TERM")
                };
                for (at, call) in calls.into_iter().enumerate() {
                    let outcome = match responses.get(at) {
                        Some(_) => history::Outcome::Ok,
                        None => history::Outcome::Info,
                    };
                    self.history.complete(call, outcome, ());
                }
            }
            Fault::LoseStore | Fault::Restore => {
                // Counts that no peer has received would be lost with the store.
                self.converge();
                self.nodes.remove(node).close();
                match fault {
                    Fault::Restore => self.copy(node, ".backup", ""),
                    _ => fs::remove_file(self.folder.path().join(NAMES[node])).unwrap(),
                }
            }
        }
        self.cut(node);
        let (started, address) = self.start(node);
        self.nodes.insert(node, started);
        self.listening[node] = address;
        // The node counts before it learns what it is missing.
        let calls = self.increment(node, &asked);
        self.hear(node, &calls);
        self.join(node);
    }

    /// Waits until all nodes read equal values for every key, and checks the history so far.
    fn converge(&mut self) {
        let keys = self.keys;
        let read = |node: &mut Node| -> Vec<u64> {
            for key in 0..keys {
                node.tell("read", &json!({"key": format!("/K/{key}")}));
            }
            let mut value = || node.hear()["returns"].as_u64().unwrap();
            (0..keys).map(|_| value()).collect()
        };
        until(|| {
            let counts: Vec<Vec<u64>> = self.nodes.iter_mut().map(read).collect();
            let agree = counts.iter().all(|other| *other == counts[0]);
            for (node, counts) in counts.iter().enumerate() {
                for (key, count) in counts.iter().enumerate() {
                    let mut read = self.operation(node, "read", key);
                    read.is_final = agree;
                    let call = self.history.invoke(read);
                    self.history.complete(call, history::Outcome::Ok, *count);
                }
            }
            if !agree {
                // Polls slowly, because every read is recorded in the traces.
                thread::sleep(Duration::from_millis(500));
                return Err("nodes read different counts".to_owned());
            }
            Ok(())
        });
        let options = Eventual::new().read_your_writes(true).monotonic_reads(true);
        let report = self
            .history
            .check_eventual(Model::Counter, options, &Limits::default());
        let report = report.unwrap();
        report.assert_conforms();
        assert_eq!(report.convergence.unwrap().unchecked_keys, 0);
    }
}

#[test]
fn acknowledged_increments_are_counted_exactly_once() {
    let seed = seed();
    println!("seed {seed}");
    let counts = [
        (Fault::Kill, sized(4, 8)),
        (Fault::Terminate, sized(2, 4)),
        (Fault::LoseStore, sized(1, 2)),
        (Fault::Restore, sized(1, 2)),
        (Fault::Cut, sized(1, 2)),
    ];
    let mut cluster = Cluster::new(sized(100, 200) as usize, seed);
    let faults = counts
        .iter()
        .flat_map(|(fault, count)| (0..*count).map(|_| *fault));
    let mut faults: Vec<Fault> = faults.collect();
    faults.shuffle(&mut cluster.rng);
    let increments = sized(2_000, 4_000) / faults.len() as u64;
    let between_upgrades = faults.len() / 4;
    for (index, fault) in (1..).zip(faults) {
        if cluster.previous.is_some() && index % between_upgrades == 0 && cluster.upgraded < 3 {
            cluster.upgraded += 1;
            cluster.strike(cluster.upgraded - 1, Fault::Terminate, increments);
        }
        let node = cluster.rng.random_range(0..3);
        cluster.strike(node, fault, increments);
    }
    let begun = Instant::now();
    cluster.converge();
    let status: Vec<Value> = until(|| {
        let status = Vec::from_iter(
            cluster
                .nodes
                .iter_mut()
                .map(|node| node.ask("status", &json!({}))),
        );
        match status.iter().all(|status| status["complete"] == true) {
            true => Ok(status),
            false => Err(format!("{status:?}")),
        }
    });
    println!(
        "cluster: {} increments answered, {} without an answer, faults {counts:?}, {} ms to converge after the last \
         fault, {status:?}",
        cluster.increments(history::Outcome::Ok),
        cluster.increments(history::Outcome::Info),
        begun.elapsed().as_millis(),
    );
    cluster.nodes.into_iter().for_each(Node::close);
    for name in NAMES {
        // A node that invented counts would take its trace for cut.
        let set_aside = format!("{}.damaged.1", trace(name));
        assert!(!cluster.folder.path().join(set_aside).exists(), "{name}");
        let trace = File::open(cluster.folder.path().join(trace(name))).unwrap();
        let judged = replay(BufReader::new(trace)).unwrap();
        assert_eq!(judged.outcome, Outcome::Conforms, "{name}");
        println!(
            "cluster: the trace of {name} conforms in {} steps",
            judged.steps
        );
    }
}
