//! Tests three causal nodes that run as processes and communicate by TLS over loopback.

mod damage;
mod group;
mod histories;
mod together;

use std::collections::BTreeMap;
use std::net::TcpListener;

use common::proxy::Link;
use common::served::scrape;
use concord::adapters::integrity::verify;
use serde_json::{Value, json};

use group::{Home, NAMES, Node, concord, converged, listening, text, until};
use together::check_together;

/// Nodes that reach each other through links, so that a restarted node can listen on any free port.
struct Cluster {
    home: Home,
    /// The link that leads to each node.
    links: BTreeMap<&'static str, Link>,
}

impl Cluster {
    fn new() -> Self {
        Self {
            home: Home::new(),
            links: NAMES.map(|name| (name, Link::default())).into(),
        }
    }

    /// Starts a node, waits until it listens, and points its link at it.
    fn start(&self, name: &'static str) -> Node {
        let others = self.links.iter().filter(|(peer, _)| **peer != name);
        let peers = Vec::from_iter(others.map(|(peer, link)| format!("{peer}={}", link.address())));
        let mut node = self.home.start(name, "127.0.0.1:0", &peers);
        let address = listening(&mut node).parse().expect("an address");
        self.links[name].set_target(Some(address));
        node
    }
}

/// Starts a node that connects to its peers directly.
fn start_at(home: &Home, addresses: &[String; 3], name: &'static str) -> Node {
    let members = NAMES.iter().zip(addresses);
    let peers = members.clone().filter(|(peer, _)| **peer != name);
    let peers: Vec<String> = peers.map(|(peer, at)| format!("{peer}={at}")).collect();
    let own = members.into_iter().find(|(member, _)| **member == name);
    let (_, own) = own.expect("a member");
    let mut node = home.start(name, own, &peers);
    assert_eq!(listening(&mut node), *own);
    node
}

/// The nodes connect directly, as in the command's help.
#[test]
fn dead_peer_blocks_no_node_and_catches_up_later() {
    let home = Home::new();
    let addresses = free_addresses();
    let start = |name| start_at(&home, &addresses, name);
    let (mut a, mut b) = (start("a"), start("b"));
    let create = json!({"user": "u", "mailbox": "m", "tag": "t"});
    assert_eq!(
        a.ask("create", &create)["clock"],
        json!({"a": 1, "b": 0, "c": 0})
    );
    for seq in 1..20_u64 {
        if seq > 1 {
            let tag = format!("t{seq}");
            let append = json!({"user": "u", "mailbox": "m", "tag": tag, "content": "00ff"});
            assert_eq!(a.ask("append", &append)["seq"], seq);
        }
        // Waits before the next message, so that a later message cannot mask a delayed one.
        until(|| has(&mut b, "a", seq));
        until(|| {
            let log = a.ask("send_log", &json!({}));
            let of_c = (&log["acked"]["c"], &log["count"]);
            assert_eq!(of_c, (&json!(0), &json!(seq)), "c is down");
            let is_confirmed = log["acked"]["b"] == seq;
            is_confirmed.then_some(()).ok_or_else(|| log.to_string())
        });
    }
    let store =
        json!({"user": "u", "mailbox": "m", "rmv_tag": "t2", "add_tag": "s", "content": "01"});
    b.ask("store", &store);
    let expunge = json!({"user": "u", "mailbox": "m", "rmv_tag": "t3", "add_tag": "e"});
    b.ask("expunge", &expunge);
    let delete = json!({"user": "u", "mailbox": "m"});
    assert_eq!(
        b.ask("delete", &delete)["clock"],
        json!({"a": 19, "b": 3, "c": 0})
    );
    until(|| has(&mut a, "b", 3));

    let mut nodes = [a, b, start("c")];
    let clock = converged(&mut nodes);
    assert_eq!(clock, json!({"a": 19, "b": 3, "c": 0}));
    for node in &mut nodes {
        assert_eq!(
            node.ask("values", &json!({"user": "u"})),
            json!([]),
            "{}",
            node.name()
        );
    }
    let [a, b, c] = nodes;
    a.close();
    #[cfg(unix)]
    {
        b.signal("-TERM");
        c.signal("-INT");
    }
    #[cfg(not(unix))]
    [b, c].into_iter().for_each(Node::close);
    for name in NAMES {
        assert_eq!(last_step(&home, name)["op"], "shutdown", "{name}");
        has_nothing_to_recover(&home, name);
    }
    check_together(&home);
}

/// The nodes first run `CONCORD_PREVIOUS`, a binary of the previous release, if it is set.
#[test]
fn a_rolling_upgrade_under_load_converges() {
    let home = Home::new();
    let addresses = free_addresses();
    let previous = std::env::var_os("CONCORD_PREVIOUS");
    let previous = previous.unwrap_or_else(|| env!("CARGO_BIN_EXE_concord").into());
    let mut nodes = Vec::from(std::array::from_fn::<_, 3, _>(|at| {
        let peers = NAMES
            .iter()
            .zip(&addresses)
            .filter(|(peer, _)| **peer != NAMES[at]);
        let peers: Vec<String> = peers.map(|(peer, to)| format!("{peer}={to}")).collect();
        let mut node = home.start_binary(&previous, NAMES[at], &addresses[at], &peers);
        listening(&mut node);
        node
    }));
    let write = |nodes: &mut [Node], round: &str| {
        for number in 0..10 {
            for node in &mut *nodes {
                let mailbox = format!("{} {round} {number}", node.name());
                node.ask(
                    "create",
                    &json!({"user": "u0", "mailbox": mailbox, "tag": "t"}),
                );
                if number % 2 == 0 {
                    node.ask("delete", &json!({"user": "u0", "mailbox": mailbox}));
                }
            }
        }
    };
    for (at, name) in NAMES.into_iter().enumerate() {
        write(&mut nodes, &format!("before {name}"));
        nodes.remove(at).kill();
        nodes.insert(at, start_at(&home, &addresses, name));
        write(&mut nodes, &format!("after {name}"));
        // In each `write`, a node sends 15 messages (10 creates and 5 deletes), and the three nodes leave 15 mailboxes. So
        // each upgrade adds 30 to both numbers.
        let count = 30 * (at + 1);
        for node in &mut nodes {
            for peer in NAMES {
                until(|| has(node, peer, count as u64));
            }
        }
        let user = json!({"user": "u0"});
        let sets = Vec::from_iter(nodes.iter_mut().map(|node| node.ask("orset", &user)));
        assert!(sets.iter().all(|set| *set == sets[0]), "{sets:?}");
        let mailboxes = sets[0]["structure"].as_array().expect("a list");
        assert_eq!(mailboxes.len(), count);
        for mailbox in mailboxes {
            // A message that was applied twice would have left two dots.
            assert_eq!(mailbox["dots"].as_array().expect("a list").len(), 1);
        }
    }
    converged(&mut nodes);
    nodes.into_iter().for_each(Node::close);
    check_together(&home);
}

/// The trace is not part of the backup, so it records that the directory went back.
#[cfg(unix)]
#[test]
fn a_restored_backup_forks_and_merges() {
    let home = Home::new();
    let addresses = free_addresses();
    let start = |name| start_at(&home, &addresses, name);
    let mut nodes = NAMES.map(start);
    let create = |mailbox: &str| json!({"user": "u", "mailbox": mailbox, "tag": "t"});
    nodes[0].ask("create", &create("m1"));
    converged(&mut nodes);
    let backup = home.path("backup");
    std::fs::create_dir(&backup).expect("there is space");
    nodes[0].freeze(|| {
        for file in std::fs::read_dir(home.node("a"))
            .expect("it exists")
            .flatten()
        {
            std::fs::copy(file.path(), backup.join(file.file_name())).expect("there is space");
        }
    });
    nodes[0].ask("create", &create("m2"));
    converged(&mut nodes);
    nodes.into_iter().for_each(Node::close);
    std::fs::remove_dir_all(home.node("a")).expect("it exists");
    std::fs::rename(backup, home.node("a")).expect("it exists");

    let mut a = start("a");
    assert_eq!(a.ask("create", &create("m3"))["seq"], 2);
    let status = a.ask("status", &json!({}));
    assert_eq!(status["state"], "unverified");
    assert_eq!(status["peers"], json!({"b": "unknown", "c": "unknown"}));
    let mut nodes = [a, start("b"), start("c")];
    for node in &mut nodes {
        until(|| {
            let status = node.ask("status", &json!({}));
            let is_done = status["state"] == "current" && status["clock"]["a"] == 3;
            is_done.then_some(()).ok_or_else(|| status.to_string())
        });
        assert_eq!(
            node.ask("values", &json!({"user": "u"})),
            json!(["m1", "m2", "m3"])
        );
    }
    converged(&mut nodes);
    nodes.into_iter().for_each(Node::close);
    check_together(&home);
}

#[test]
fn certificate_of_another_node_is_rejected() {
    let home = Home::new();
    let [_, certificate, key] = home.certificates("b").map(|path| text(&path).to_owned());
    let [root, ..] = home.certificates("a").map(|path| text(&path).to_owned());
    let directory = home.node("a");
    let refused = concord(&[
        "causal",
        "node",
        "--name",
        "a",
        "--listen",
        "127.0.0.1:0",
        "--peer",
        "b=127.0.0.1:1,b",
        "--dir",
        text(&directory),
        "--ca",
        &root,
        "--cert",
        &certificate,
        "--key",
        &key,
    ]);
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(
        said.contains("the certificate is for b") && said.contains("expected one for a"),
        "{said}"
    );
    assert!(!refused.status.success() && !directory.exists());
}

#[test]
fn metrics_report_peer_lag() {
    let home = Home::new();
    let [_, b, c] = free_addresses();
    let peers = [format!("b={b}"), format!("c={c}")];
    let mut node = home.start("a", "127.0.0.1:0", &peers);
    let ready = node.ready();
    node.ask("create", &json!({"user": "u", "mailbox": "m", "tag": "t"}));
    let metrics = scrape(&ready);
    for line in [
        "concord_causal_delivered_total{sender=\"a\"} 1",
        "concord_causal_delivered_total{sender=\"b\"} 0",
        "concord_causal_peer_lag_messages{peer=\"b\"} 1",
    ] {
        assert!(
            metrics.lines().any(|said| said == line),
            "{line}: {metrics}"
        );
    }
    node.close();
}

/// Checks that a node's clock entry for `peer` is `seq`.
fn has(node: &mut Node, peer: &str, seq: u64) -> Result<(), String> {
    let clock = node.ask("clock", &json!({}));
    let has = clock[peer] == seq;
    has.then_some(()).ok_or_else(|| clock.to_string())
}

/// Returns three loopback addresses that were free at the time of the call.
fn free_addresses() -> [String; 3] {
    let listeners = NAMES.map(|_| TcpListener::bind("127.0.0.1:0").expect("a port is free"));
    listeners.map(|listener| listener.local_addr().expect("it is bound").to_string())
}

/// Returns the last step of a node's trace.
fn last_step(home: &Home, name: &str) -> Value {
    let trace = std::fs::read_to_string(home.trace(name)).expect("the node made it");
    let line = trace.lines().last().expect("a trace has a header");
    serde_json::from_str(line).expect("every step is JSON")
}

/// Asserts that the checkpoint is the only record, and that no other generation remains.
fn has_nothing_to_recover(home: &Home, name: &str) {
    let found = verify(home.node(name)).expect("the node has stopped");
    let parts = (found.records, found.damages, found.torn_tail);
    assert_eq!(parts, (1, Vec::new(), None), "{name}");
    let files = std::fs::read_dir(home.node(name)).expect("the node made it");
    let names = files
        .flatten()
        .map(|file| file.file_name().to_string_lossy().into_owned());
    let journals = names.filter(|name| name.contains('.') && !name.starts_with("discarded."));
    assert_eq!(journals.count(), 1, "{name}");
}
