//! The clients of three nodes see a causally consistent set, and the nodes record conforming traces, despite kills
//! and breaking connections.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{fs, thread};

use common::{seed, sized};
use rand::seq::IndexedRandom as _;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::Cluster;
use super::group::{NAMES, Node, concord, converged, text};
use super::together::check_together;

/// Each user has a set, so users are the keys of the history.
const USERS: [&str; 2] = ["u", "v"];
/// The number of calls after which a client kills its node.
const KILL_INTERVAL: u64 = 40;
/// The number of bytes after which a connection breaks. It admits a handshake and a few messages.
const QUOTA: usize = 4 << 10;

/// The only client of one node. It records its calls in the format of `concord history`.
struct Session<'a> {
    name: &'static str,
    /// The logical time, which all sessions share.
    clock: &'a AtomicU64,
    records: Vec<Value>,
}

impl Session<'_> {
    fn invoke(&mut self, node: &mut Node, function: &str, user: &str, mailbox: Option<&str>) {
        let time = self.clock.fetch_add(1, Ordering::SeqCst);
        self.records.push(json!({
            "process": self.name, "f": function, "key": user, "input": mailbox, "call": time,
        }));
        match function {
            "add" => node.tell(
                "create",
                &json!({"user": user, "mailbox": mailbox, "tag": "t"}),
            ),
            "remove" => node.tell("delete", &json!({"user": user, "mailbox": mailbox})),
            _ => node.tell("values", &json!({"user": user})),
        }
    }

    /// Completes the last call with the node's answer, if there is one.
    fn complete(&mut self, answer: Option<Value>) {
        let record = self.records.last_mut().unwrap();
        record["return"] = self.clock.fetch_add(1, Ordering::SeqCst).into();
        record["type"] = match &answer {
            None => "info",
            Some(answer) if answer["fails"].is_string() => "fail",
            Some(_) => "ok",
        }
        .into();
        let values = answer.map(|mut answer| answer["returns"].take());
        record["output"] = values.filter(Value::is_array).into();
    }

    /// Adds new elements, removes those that it has read, and reads. Returns the node, which still runs.
    fn run(&mut self, cluster: &Cluster, seed: u64) -> Node {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut node = cluster.start(self.name);
        for number in 1..sized(2, 4) * KILL_INTERVAL {
            let user = *USERS.choose(&mut rng).unwrap();
            let mut reads = self
                .records
                .iter()
                .rev()
                .filter(|record| record["key"] == user);
            let elements = reads.find_map(|record| record["output"].as_array());
            let element = elements
                .and_then(|elements| elements.choose(&mut rng))
                .cloned();
            let new = format!("{}{number}", self.name);
            match (rng.random_range(0..4), element) {
                (0, Some(element)) => self.invoke(&mut node, "remove", user, element.as_str()),
                (0 | 1, _) => self.invoke(&mut node, "add", user, Some(&new)),
                _ => self.invoke(&mut node, "read", user, None),
            }
            if number % KILL_INTERVAL == 0 {
                self.complete(node.kill().pop());
                node = cluster.start(self.name);
            } else {
                self.complete(Some(node.hear()));
            }
            // Without a pause, a client would finish before the first message of a peer arrives.
            thread::sleep(Duration::from_millis(5));
        }
        node
    }
}

/// Returns the exit code of `concord history`, and its report.
fn check(cluster: &Cluster, records: &[Value]) -> (Option<i32>, Value) {
    let file = cluster.home.path("history.jsonl");
    let lines = records.iter().map(|record| format!("{record}\n"));
    fs::write(&file, String::from_iter(lines)).unwrap();
    let flags = "history --model set --consistency causal --strict --format json".split(' ');
    let output = concord(&Vec::from_iter(flags.chain([text(&file)])));
    let document = serde_json::from_slice::<Value>(&output.stdout);
    let mut document = document.unwrap_or_else(|_| panic!("{output:?}"));
    (output.status.code(), document["runs"][0].take())
}

#[test]
fn client_histories_are_causally_consistent() {
    let seed = seed();
    let cluster = &Cluster::new();
    for link in cluster.links.values() {
        link.set_quota(Some(QUOTA));
    }
    let clock = AtomicU64::new(0);
    let mut sessions = NAMES.map(|name| Session {
        name,
        clock: &clock,
        records: Vec::new(),
    });
    let mut nodes: Vec<Node> = thread::scope(|scope| {
        let seeded = sessions.iter_mut().zip(seed..);
        let clients = seeded.map(|(session, seed)| scope.spawn(move || session.run(cluster, seed)));
        let clients = Vec::from_iter(clients).into_iter();
        clients.map(|client| client.join().unwrap()).collect()
    });
    for link in cluster.links.values() {
        link.set_quota(None);
    }
    converged(&mut nodes);
    for (session, mut node) in sessions.iter_mut().zip(nodes) {
        for user in USERS {
            session.invoke(&mut node, "final-read", user, None);
            session.complete(Some(node.hear()));
        }
        node.close();
    }
    check_together(&cluster.home);

    let mut records = sessions.map(|session| session.records).concat();
    let (code, report) = check(cluster, &records);
    println!("seed {seed}: {}", report["counts"]);
    assert_eq!(code, Some(0), "seed {seed}: {report}");
    assert_eq!(
        report["convergence"]["final_reads"],
        NAMES.len() * USERS.len()
    );

    // As a control, the check must reject the history once a read returns an element that nobody added.
    let last_read = records.last_mut().unwrap();
    last_read["output"]
        .as_array_mut()
        .unwrap()
        .push("never added".into());
    let (code, report) = check(cluster, &records);
    assert_eq!(code, Some(1), "seed {seed}: {report}");
}
