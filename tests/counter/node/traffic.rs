//! The replication statistics of nodes that use state transfer.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::collections::BTreeMap;

use common::served::until;
use concord_adapters::counter::Node;
use tempfile::TempDir;

use super::node::{KEY, add, start};

#[track_caller]
fn await_merged(node: &Node, expected: u64) {
    until(|| match node.traffic().merged() {
        merged if merged == expected => Ok(()),
        merged => Err(format!("{merged}, expected {expected}")),
    });
}

#[test]
fn merged_counts_each_remote_commit_once() {
    let folder = TempDir::new().unwrap();
    let a = start(folder.path(), "a", &[]);
    // These three commits reach `b` as one entry.
    (0..3).for_each(|_| add(&a, 10));
    let b = start(folder.path(), "b", &[("a", a.address())]);
    await_merged(&b, 3);
    assert_eq!(b.counter().read(KEY), 30);
    let peers = [("a", a.address()), ("b", b.address())];
    let c = start(folder.path(), "c", &peers);
    add(&a, 1);
    add(&c, 1);
    for (node, expected) in [(&a, 1), (&b, 5), (&c, 4)] {
        await_merged(node, expected);
        assert_eq!(node.counter().read(KEY), 32);
    }
    for node in [a, b, c] {
        node.shutdown().unwrap();
    }
}

#[test]
fn announced_heard_and_behind_follow_state_transfer() {
    let folder = TempDir::new().unwrap();
    let a = start(folder.path(), "a", &[]);
    (0..2).for_each(|_| add(&a, 1));
    assert_eq!(a.traffic().announced(), 2);
    let b = start(folder.path(), "b", &[("a", a.address())]);
    await_merged(&b, 2);
    let traffic = b.traffic();
    assert_eq!(traffic.announced(), 1, "the merge is relayed");
    assert_eq!(traffic.heard(), 2, "digests, then entries");
    assert_eq!(traffic.behind(), BTreeMap::from([("a".to_owned(), 0)]));
    for node in [a, b] {
        node.shutdown().unwrap();
    }
}
