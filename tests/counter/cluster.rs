//! Three nodes as processes that are killed, terminated, restored from backups, lose their stores and are cut off.
//!
//! If `CONCORD_PREVIOUS` names a binary of release ce9eec1, node `a` runs that binary.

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
use common::{seed, soak};
use concord::systems::counter::trace::replay;
use concord::systems::replay::Outcome;
use rand::seq::SliceRandom as _;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use tempfile::TempDir;

const NAMES: [&str; 3] = ["a", "b", "c"];

/// The file of a node's trace.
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
    folder: TempDir,
    /// By the numbers of sender and receiver.
    links: BTreeMap<(usize, usize), Link>,
    nodes: Vec<Node>,
    listening: Vec<SocketAddr>,
    /// Increments of each key that were answered, and those that a kill left without an answer.
    answered: Vec<u64>,
    unknown: Vec<u64>,
}

impl Cluster {
    fn new(keys: usize, seed: u64) -> Self {
        let pairs = (0..3).flat_map(|from| (0..3).map(move |to| (from, to)));
        let pairs = pairs.filter(|(from, to)| from != to);
        let mut cluster = Self {
            rng: ChaCha8Rng::seed_from_u64(seed),
            previous: env::var_os("CONCORD_PREVIOUS"),
            folder: TempDir::new().unwrap(),
            links: pairs.map(|pair| (pair, Link::default())).collect(),
            nodes: Vec::new(),
            listening: Vec::new(),
            answered: vec![0; keys],
            unknown: vec![0; keys],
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
        let previous = self.previous.clone().filter(|_| node == 0);
        let mut command = Command::new(previous.unwrap_or(env!("CARGO_BIN_EXE_concord").into()));
        command.current_dir(self.folder.path());
        command.args(["counter", "node", "--name", name, "--listen", "127.0.0.1:0"]);
        command.args(["--store", name, "--trace", &trace(name)]);
        if node != 1 {
            command.arg("--resume");
        }
        for ((from, to), link) in &self.links {
            // Only the links to `b` are certain, so the others are often one-sided or missing.
            let is_certain = *to == 1 || (self.previous.is_some() && (*from == 0 || *to == 0));
            if *from == node && (is_certain || self.rng.random_ratio(1, 3)) {
                command.args(["--peer", &format!("{}={}", NAMES[*to], link.address())]);
            }
        }
        let complaints = self.folder.path().join(format!("{name}.err"));
        let mut started = Node::start(name, command, complaints);
        let address = started.ready()["listen"].as_str().unwrap().parse();
        (started, address.unwrap())
    }

    /// Leads all links to and from a node where they should.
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

    fn increment(&mut self, node: usize, keys: &[usize]) {
        for key in keys {
            self.nodes[node].tell("increment", &json!({"key": format!("/K/{key}")}));
        }
    }

    fn hear(&mut self, node: usize, keys: &[usize]) {
        for key in keys {
            assert_eq!(self.nodes[node].hear(), json!({"returns": null}));
            self.answered[*key] += 1;
        }
    }

    fn draw_keys(&mut self, count: u64) -> Vec<usize> {
        (0..count)
            .map(|_| self.rng.random_range(0..self.answered.len()))
            .collect()
    }

    /// Makes this many increments, in bursts on all nodes at once.
    fn work(&mut self, mut increments: u64) {
        while increments > 0 {
            let asked = [0; 3].map(|_| {
                let burst = self.rng.random_range(0..=increments.min(200));
                increments -= burst;
                self.draw_keys(burst)
            });
            for (node, asked) in asked.iter().enumerate() {
                self.increment(node, asked);
            }
            for (node, asked) in asked.iter().enumerate() {
                self.hear(node, asked);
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

    /// Strikes a node with a fault, around this many increments.
    fn strike(&mut self, node: usize, fault: Fault, increments: u64) {
        let asked = self.draw_keys(20);
        match fault {
            Fault::Cut => self.cut(node),
            Fault::Restore => {
                self.increment(node, &asked);
                self.nodes[node].freeze(|| self.copy(node, "", ".backup"));
                self.hear(node, &asked);
            }
            Fault::Kill | Fault::Terminate | Fault::LoseStore => {}
        }
        self.work(increments);
        match fault {
            Fault::Cut => return self.join(node),
            Fault::Kill | Fault::Terminate => {
                self.increment(node, &asked);
                let stopping = self.nodes.remove(node);
                let responses = if fault == Fault::Kill {
                    stopping.kill()
                } else {
                    stopping.signal("-TERM")
                };
                for (at, key) in asked.iter().enumerate() {
                    match responses.get(at) {
                        Some(_) => self.answered[*key] += 1,
                        None => self.unknown[*key] += 1,
                    }
                }
            }
            Fault::LoseStore | Fault::Restore => {
                // What no peer has heard of would be gone with the store.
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
        self.increment(node, &asked);
        self.hear(node, &asked);
        self.join(node);
    }

    /// Waits until all read the same under every key, and checks that.
    fn converge(&mut self) {
        let keys = self.answered.len();
        let read = |node: &mut Node| -> Vec<u64> {
            for key in 0..keys {
                node.tell("read", &json!({"key": format!("/K/{key}")}));
            }
            let mut value = || node.hear()["returns"].as_u64().unwrap();
            (0..keys).map(|_| value()).collect()
        };
        let nodes = &mut self.nodes;
        let counts = until(|| {
            let mut counts: Vec<Vec<u64>> = nodes.iter_mut().map(read).collect();
            let differ = counts[1..].iter().any(|other| *other != counts[0]);
            match differ {
                true => {
                    // Every read stands in the traces.
                    thread::sleep(Duration::from_millis(500));
                    Err("nodes read different counts".to_owned())
                }
                false => Ok(counts.swap_remove(0)),
            }
        });
        let told = self.answered.iter().zip(&self.unknown);
        for (key, (count, (answered, unknown))) in counts.iter().zip(told).enumerate() {
            let possible = *answered..=answered + unknown;
            assert!(
                possible.contains(count),
                "key {key}: {count}, not {possible:?}"
            );
        }
    }
}

#[test]
fn every_answered_increment_is_in_every_sum_once() {
    let seed = seed();
    println!("seed {seed}");
    let counts = [
        (Fault::Kill, soak(4, 50)),
        (Fault::Terminate, soak(2, 20)),
        (Fault::LoseStore, soak(1, 5)),
        (Fault::Restore, soak(1, 10)),
        (Fault::Cut, soak(1, 5)),
    ];
    let mut cluster = Cluster::new(soak(100, 1_000) as usize, seed);
    let faults = counts
        .iter()
        .flat_map(|(fault, count)| (0..*count).map(|_| *fault));
    let mut faults: Vec<Fault> = faults.collect();
    faults.shuffle(&mut cluster.rng);
    let increments = soak(2_000, 100_000) / faults.len() as u64;
    for fault in faults {
        // Release ce9eec1 cannot resume a restored copy, and a signal can spoil its trace.
        let is_spared =
            matches!(fault, Fault::Restore | Fault::Terminate) && cluster.previous.is_some();
        let first = usize::from(is_spared);
        let node = cluster.rng.random_range(first..3);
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
        // In a mixed cluster, blocks that went with a store stay missing, though their counts do not.
        match cluster.previous.is_some() || status.iter().all(|status| status["complete"] == true) {
            true => Ok(status),
            false => Err(format!("{status:?}")),
        }
    });
    if cluster.previous.is_none() {
        assert!(
            status.iter().all(|status| status["heads"] == 0),
            "{status:?}"
        );
    }
    println!(
        "cluster: {} increments answered, {} without an answer, faults {counts:?}, {} ms to converge after the last \
         fault, {status:?}",
        cluster.answered.iter().sum::<u64>(),
        cluster.unknown.iter().sum::<u64>(),
        begun.elapsed().as_millis(),
    );
    cluster.nodes.into_iter().for_each(Node::close);
    for name in NAMES {
        let trace = File::open(cluster.folder.path().join(trace(name))).unwrap();
        let judged = replay(BufReader::new(trace)).unwrap();
        assert_eq!(judged.outcome, Outcome::Conforms, "{name}");
        println!(
            "cluster: the trace of {name} conforms in {} steps",
            judged.steps
        );
    }
}
