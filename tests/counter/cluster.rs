//! Three nodes as processes that are killed, lose their stores and are cut off from each other.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use common::served::{Node, scrape, until};
use common::{seed, soak};
use concord::systems::counter::trace::replay;
use concord::systems::replay::Outcome;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use tempfile::TempDir;

const NAMES: [&str; 3] = ["a", "b", "c"];

/// The file of a node's trace.
fn trace(name: &str) -> String {
    format!("{name}.jsonl")
}

/// The way from one node to another, which can be cut.
#[derive(Clone)]
struct Link(Arc<Mutex<State>>);

struct State {
    /// Where the other node listens now; none while the link is cut.
    to: Option<SocketAddr>,
    open: Vec<TcpStream>,
}

impl Link {
    /// A link, and where it is entered.
    fn new() -> (Self, SocketAddr) {
        let entry = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = entry.local_addr().unwrap();
        let state = State {
            to: None,
            open: Vec::new(),
        };
        let link = Self(Arc::new(Mutex::new(state)));
        let passing = link.clone();
        // It ends with the process.
        thread::spawn(move || {
            for socket in entry.incoming().flatten() {
                // Whoever cannot be passed on is let go.
                let _ = passing.pass(&socket);
            }
        });
        (link, address)
    }

    fn pass(&self, near: &TcpStream) -> io::Result<()> {
        let mut state = self.0.lock().unwrap();
        let Some(to) = state.to else {
            return near.shutdown(Shutdown::Both);
        };
        let far = TcpStream::connect(to)?;
        for (from, to) in [(near, &far), (&far, near)] {
            state.open.push(from.try_clone()?);
            let (mut from, mut to) = (from.try_clone()?, to.try_clone()?);
            thread::spawn(move || {
                let _ = io::copy(&mut from, &mut to);
                let _ = to.shutdown(Shutdown::Both);
            });
        }
        Ok(())
    }

    /// Leads to another address, or nowhere. What is on its way is lost.
    fn lead(&self, to: Option<SocketAddr>) {
        let mut state = self.0.lock().unwrap();
        state.to = to;
        for socket in state.open.drain(..) {
            // One that has ended already cannot be shut down.
            let _ = socket.shutdown(Shutdown::Both);
        }
    }
}

struct Cluster {
    folder: TempDir,
    /// By the numbers of sender and receiver, with their entries.
    links: BTreeMap<(usize, usize), (Link, SocketAddr)>,
    nodes: Vec<Node>,
    listening: Vec<SocketAddr>,
    /// Increments of each key that were answered, and those that a kill left without an answer.
    answered: Vec<u64>,
    unknown: Vec<u64>,
}

impl Cluster {
    fn new(keys: usize) -> Self {
        let pairs = (0..3).flat_map(|from| (0..3).map(move |to| (from, to)));
        let pairs = pairs.filter(|(from, to)| from != to);
        let mut cluster = Self {
            folder: TempDir::new().unwrap(),
            links: pairs.map(|pair| (pair, Link::new())).collect(),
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

    fn start(&self, node: usize) -> (Node, SocketAddr) {
        let name = NAMES[node];
        let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
        command.current_dir(self.folder.path());
        command.args(["counter", "node", "--name", name, "--listen", "127.0.0.1:0"]);
        command.args(["--store", name, "--trace", &trace(name)]);
        if node == 2 {
            command.arg("--resume");
        }
        for ((from, to), (_, entry)) in &self.links {
            if *from == node {
                command.args(["--peer", &format!("{}={entry}", NAMES[*to])]);
            }
        }
        let complaints = self.folder.path().join(format!("{name}.err"));
        let mut started = Node::start(name, command, complaints);
        let address = started.ready()["listen"].as_str().unwrap().parse();
        (started, address.unwrap())
    }

    /// Leads all links to and from a node where they should.
    fn join(&self, node: usize) {
        for ((from, to), (link, _)) in &self.links {
            if *from == node || *to == node {
                link.lead(self.listening.get(*to).copied());
            }
        }
    }

    fn cut(&self, node: usize) {
        let of_node = |pair: &(usize, usize)| pair.0 == node || pair.1 == node;
        let links = self.links.iter().filter(|(pair, _)| of_node(pair));
        links.for_each(|(_, (link, _))| link.lead(None));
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

    /// Kills a node that was asked to increment these, and starts it again.
    fn kill(&mut self, node: usize, asked: &[usize], loses_store: bool) {
        let killed = self.nodes.remove(node).kill();
        for (at, key) in asked.iter().enumerate() {
            match killed.get(at) {
                Some(_) => self.answered[*key] += 1,
                None => self.unknown[*key] += 1,
            }
        }
        if loses_store {
            fs::remove_file(self.folder.path().join(NAMES[node])).unwrap();
        }
        let (started, address) = self.start(node);
        self.nodes.insert(node, started);
        self.listening[node] = address;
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
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let increments = soak(2_000, 100_000);
    let keys = soak(100, 1_000) as usize;
    let (kills, losses, cuts) = (soak(6, 50), soak(1, 5), soak(1, 5));
    let mut cluster = Cluster::new(keys);
    let mut left = increments;
    let part = increments / (kills + losses + cuts);
    let mut faults: Vec<u64> = (0..kills + losses + cuts).collect();
    while let Some(fault) = (!faults.is_empty())
        .then(|| rng.random_range(0..faults.len()))
        .map(|at| faults.swap_remove(at))
    {
        let struck = rng.random_range(0..3);
        if fault >= kills + losses {
            cluster.cut(struck);
        }
        let mut now = part.min(left);
        left -= now;
        while now > 0 {
            let asked = [0; 3].map(|_| -> Vec<usize> {
                let burst = rng.random_range(0..=now.min(200));
                now -= burst;
                (0..burst).map(|_| rng.random_range(0..keys)).collect()
            });
            for (node, asked) in asked.iter().enumerate() {
                cluster.increment(node, asked);
            }
            for (node, asked) in asked.iter().enumerate() {
                cluster.hear(node, asked);
            }
        }
        match fault {
            fault if fault >= kills + losses => cluster.join(struck),
            // What no peer has heard of would be gone with the store.
            fault if fault >= kills => {
                cluster.converge();
                cluster.kill(struck, &[], true);
            }
            _ => {
                let asked: Vec<usize> = (0..20).map(|_| rng.random_range(0..keys)).collect();
                cluster.increment(struck, &asked);
                cluster.kill(struck, &asked, false);
            }
        }
    }
    let begun = Instant::now();
    cluster.converge();
    let status: Vec<Value> = cluster
        .nodes
        .iter_mut()
        .map(|node| node.ask("status", &json!({})))
        .collect();
    println!(
        "cluster: seed {seed}, {} increments answered, {} without an answer, {kills} kills, {losses} lost \
         stores, {cuts} cuts, {} ms to converge after the last fault, {status:?}",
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

#[test]
fn metrics_say_what_a_node_did() {
    let folder = TempDir::new().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
    command.args(["counter", "node", "--name", "a", "--listen", "127.0.0.1:0"]);
    command.args(["--metrics", "127.0.0.1:0", "--store"]);
    command.arg(folder.path().join("a"));
    let mut node = Node::start("a", command, folder.path().join("complaints"));
    let ready = node.ready();
    for _ in 0..3 {
        node.ask("increment", &json!({"key": "k"}));
    }
    let metrics = scrape(&ready);
    for line in [
        "concord_counter_requests_total{operation=\"increment\"} 3",
        "concord_counter_durable_seconds_count 3",
        "concord_counter_announcements_total{outcome=\"sent\"} 3",
        "concord_counter_heads 1",
    ] {
        assert!(
            metrics.lines().any(|said| said == line),
            "{line}: {metrics}"
        );
    }
    node.close();
}
