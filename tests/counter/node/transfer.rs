//! State transfer between running nodes (CTR-23 to CTR-25).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::net::TcpListener;
use std::path::Path;

use common::served::until;
use concord_adapters::counter::Node;
use concord_adapters::{Durability, Offline, SharedCounter};
use concord_counter::Direction;
use tempfile::TempDir;

use super::node::{add, reads, start};

/// Long keys fill several pages, and more than a peer's queue, with few entries.
const KEYS: usize = 3_000;

fn key(number: usize) -> String {
    format!("/{number:0400}")
}

/// Increments these keys in the store of a node that is not running.
fn fill(store: &Path, keys: impl IntoIterator<Item = usize>) {
    let counter = SharedCounter::open(store, "a", Offline, Durability::OnDemand).unwrap();
    let mut writer = counter.writer();
    keys.into_iter()
        .for_each(|number| writer.increment(&key(number)).unwrap());
    counter.close().unwrap();
}

fn await_completeness(node: &Node, expected: bool) {
    until(|| match node.counter().status() {
        status if status.is_complete == expected => Ok(()),
        status => Err(format!("{status:?}")),
    });
}

fn sum(node: &Node) -> u64 {
    (0..KEYS)
        .map(|number| node.counter().read(&key(number)))
        .sum()
}

#[test]
fn one_sided_peers_replicate_both_ways() {
    let folder = TempDir::new().unwrap();
    let hub = start(folder.path(), "b", &[]);
    let [a, c] = ["a", "c"].map(|name| start(folder.path(), name, &[("b", hub.address())]));
    for (node, amount) in [(&a, 1), (&hub, 10), (&c, 100)] {
        add(node, amount);
    }
    for node in [&a, &hub, &c] {
        reads(node, 111);
    }
    assert_eq!(hub.counter().status().peers, ["a", "c"]);
    for node in [a, hub, c] {
        node.shutdown().unwrap();
    }
}

#[test]
fn a_complete_node_has_the_state_of_distant_nodes() {
    let folder = TempDir::new().unwrap();
    fill(&folder.path().join("a"), 0..KEYS);
    let a = start(folder.path(), "a", &[]);
    let b = start(folder.path(), "b", &[("a", a.address())]);
    let c = start(folder.path(), "c", &[("b", b.address())]);
    await_completeness(&c, true);
    assert_eq!(sum(&c), KEYS as u64);
    a.shutdown().unwrap();
    await_completeness(&c, false);
    for node in [b, c] {
        node.shutdown().unwrap();
    }
}

#[test]
fn a_node_is_incomplete_until_every_peer_has_answered() {
    let folder = TempDir::new().unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let b = start(folder.path(), "b", &[]);
    add(&b, 1);
    let a = start(
        folder.path(),
        "a",
        &[("b", b.address()), ("c", silent.local_addr().unwrap())],
    );
    reads(&a, 1);
    assert!(!a.counter().status().is_complete);
    assert!(!b.counter().status().is_complete);
    drop(silent);
    for node in [a, b] {
        node.shutdown().unwrap();
    }
}

#[test]
fn a_lagging_node_receives_only_the_ranges_that_differ() {
    let folder = TempDir::new().unwrap();
    let [ahead, behind] = ["a", "b"].map(|name| folder.path().join(name));
    fill(&ahead, 0..KEYS);
    std::fs::copy(&ahead, behind).unwrap();
    fill(&ahead, [7, KEYS - 1]);
    let a = start(folder.path(), "a", &[]);
    let b = start(folder.path(), "b", &[("a", a.address())]);
    await_completeness(&b, true);
    assert_eq!(sum(&b), KEYS as u64 + 2);
    let received = b.traffic().entries_received();
    assert!((2..=2 * 64).contains(&received), "{received}");
    for node in [a, b] {
        node.shutdown().unwrap();
    }
}

#[test]
fn a_commit_that_overflows_the_queue_reaches_the_peer() {
    let folder = TempDir::new().unwrap();
    let a = start(folder.path(), "a", &[]);
    let b = start(folder.path(), "b", &[("a", a.address())]);
    await_completeness(&b, true);
    let mut requests = a.requests();
    for number in 0..KEYS {
        requests.stage(Direction::Incr, &key(number), 2).unwrap();
    }
    requests.flush().unwrap();
    until(|| match sum(&b) {
        sum if sum == 2 * KEYS as u64 => Ok(()),
        sum => Err(sum.to_string()),
    });
    for node in [a, b] {
        node.shutdown().unwrap();
    }
}
