//! Tests damaged directories, cluster names, duplicate names and silent peers, in a group of `a` and `b`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::group::{Home, Node, listening, until};

/// An address on which no process listens.
const NOWHERE: &str = "127.0.0.1:1";

/// Starts a node. `peers` are names with addresses.
fn spawn(home: &Home, name: &'static str, peers: &[(&str, &str)], flags: &[&str]) -> Node {
    let peers = Vec::from_iter(peers.iter().map(|(peer, at)| format!("{peer}={at},{peer}")));
    let binary = env!("CARGO_BIN_EXE_concord").as_ref();
    let mut command = home.command(binary, name, "127.0.0.1:0", &peers);
    command.args(flags);
    Node::start(name, command, home.path(&format!("{name}.stderr")))
}

/// Starts a node, and returns it with its address.
fn start(
    home: &Home,
    name: &'static str,
    peers: &[(&str, &str)],
    flags: &[&str],
) -> (Node, String) {
    let mut node = spawn(home, name, peers, flags);
    let address = listening(&mut node);
    (node, address)
}

fn create(number: usize) -> Value {
    json!({"user": "u", "mailbox": format!("m{number}"), "tag": "t"})
}

fn mailboxes(node: &mut Node) -> usize {
    let values = node.ask("values", &json!({"user": "u"}));
    values.as_array().expect("a list").len()
}

fn await_status(node: &mut Node, pointer: &str, expected: impl Into<Value>) {
    let expected = expected.into();
    until(|| {
        let status = node.ask("status", &json!({}));
        (status.pointer(pointer) == Some(&expected))
            .then_some(())
            .ok_or(status.to_string())
    });
}

fn await_warning(node: &Node, warning: &str) {
    until(|| {
        node.complaints()
            .contains(warning)
            .then_some(())
            .ok_or(node.complaints())
    });
}

fn files(directory: &Path) -> BTreeMap<String, Vec<u8>> {
    let entries = fs::read_dir(directory).expect("a directory").flatten();
    let read = |it: fs::DirEntry| {
        (
            it.file_name().to_string_lossy().into_owned(),
            fs::read(it.path()).expect("a file"),
        )
    };
    entries.map(read).collect()
}

/// Lets `a` replicate 20 messages to `b`, kills it, and zeroes the second sector of its journal.
fn write_and_damage(home: &Home, mut a: Node) {
    for number in 0..20 {
        a.ask("create", &create(number));
    }
    await_status(&mut a, "/acked/b", 20);
    a.kill();
    let path = home.node("a").join("journal.1");
    let mut journal = fs::read(&path).expect("a journal");
    journal[512..1024].fill(0);
    fs::write(path, journal).expect("a journal");
}

#[test]
fn damaged_node_refuses_without_a_peer_and_repairs_with_one() {
    let home = Home::new();
    let (_b, b) = start(&home, "b", &[("a", NOWHERE)], &[]);
    write_and_damage(&home, start(&home, "a", &[("b", &b)], &[]).0);
    let damaged = files(&home.node("a"));
    spawn(&home, "a", &[("b", NOWHERE)], &[]).ends_with(2, "no peer is reachable");
    assert_eq!(files(&home.node("a")), damaged);

    let (mut a, _) = start(&home, "a", &[("b", &b)], &[]);
    assert_eq!(mailboxes(&mut a), 20);
    await_warning(&a, "the store is repaired");
    assert_eq!(
        files(&home.path("node-a.damaged.1"))["journal.1"],
        damaged["journal.1"]
    );
    a.close();
    let trace = home.trace("a");
    let replayed = super::concord(&["replay", "causal", super::text(&trace)]);
    assert!(replayed.status.success(), "{replayed:?}");
}

#[test]
fn requests_fail_until_every_peer_was_asked() {
    let home = Home::new();
    let (_b, b) = start(&home, "b", &[("a", NOWHERE), ("c", NOWHERE)], &[]);
    let without_c = [("b", &*b), ("c", NOWHERE)];
    write_and_damage(&home, start(&home, "a", &without_c, &[]).0);
    let mut repairing = None;
    // The second round kills `a` during its repair, which must go on after the restart because `c` is still unreachable.
    for _ in 0..2 {
        repairing.take().map(|(a, _)| Node::kill(a));
        let (a, _) = repairing.insert(start(&home, "a", &without_c, &[]));
        await_status(a, "/repairing", true);
        for (op, args) in [("values", json!({"user": "u"})), ("create", create(20))] {
            a.tell(op, &args);
            assert_eq!(a.hear()["fails"], "repairing");
        }
    }
    let (mut a, address) = repairing.expect("a node");
    let _c = start(&home, "c", &[("a", &address), ("b", &b)], &[]);
    await_status(&mut a, "/repairing", false);
    assert_eq!(mailboxes(&mut a), 20);
}

#[test]
fn nodes_of_different_clusters_exchange_nothing() {
    let blue = ["--cluster", "blue"];
    for (dialer, acceptor) in [
        (&blue[..], &["--cluster", "green"][..]),
        (&blue, &[]),
        (&[], &blue),
    ] {
        let home = Home::new();
        let (mut b, address) = start(&home, "b", &[("a", NOWHERE)], acceptor);
        b.ask("create", &create(0));
        let (mut a, _) = start(&home, "a", &[("b", &address)], dialer);
        a.ask("create", &create(1));
        for node in [&mut a, &mut b] {
            await_warning(node, "refused a peer");
        }
        // The dialer redials in this time.
        std::thread::sleep(std::time::Duration::from_millis(400));
        for node in [&mut a, &mut b] {
            assert_eq!(mailboxes(node), 1);
            assert_eq!(node.complaints().matches("refused a peer").count(), 1);
        }
    }
}

#[cfg(unix)]
#[test]
fn frozen_peer_of_the_same_cluster_is_not_current() {
    let home = Home::new();
    let (b, address) = start(&home, "b", &[("a", NOWHERE)], &["--cluster", "blue"]);
    let (mut a, _) = start(&home, "a", &[("b", &address)], &["--cluster", "blue"]);
    await_status(&mut a, "/peers/b", "current");
    b.freeze(|| await_status(&mut a, "/peers/b", "unknown"));
    await_status(&mut a, "/peers/b", "current");
}

#[test]
fn two_processes_with_one_name_are_reported() {
    let home = Home::new();
    let (b, address) = start(&home, "b", &[("a", NOWHERE)], &[]);
    let _first = start(&home, "a", &[("b", &address)], &[]);
    let other = Home::new();
    for (from, to) in home.certificates("a").iter().zip(other.certificates("a")) {
        fs::copy(from, to).expect("a certificate");
    }
    let _second = start(&other, "a", &[("b", &address)], &[]);
    await_warning(&b, "warning: two live processes use the name of peer a");
}

#[test]
fn node_acknowledges_nothing_after_a_failed_write() {
    let home = Home::new();
    let (mut a, _) = start(&home, "a", &[("b", NOWHERE)], &[]);
    // The checkpoint that follows a large message cannot be created.
    fs::create_dir(home.node("a").join("checkpoint.new")).expect("a directory");
    a.ask("create", &create(0));
    let content = "00".repeat(1 << 20);
    a.tell(
        "append",
        &json!({"user": "u", "mailbox": "m0", "tag": "s", "content": content}),
    );
    a.try_tell("create", &create(1)).unwrap_or_default();
    // The process may exit before it prints the response to `append`.
    let responses = std::iter::from_fn(|| a.try_hear()).take(2);
    assert!(responses.filter(|it| it.get("returns").is_some()).count() <= 1);
    await_warning(&a, "checkpoint.new: could not be created");
}
