//! A node counts its own entries once when they return to it, whether or not it has published them (CTR-38).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::peer::Peer;
use common::served::until;
use concord_adapters::counter::{Node, Options};
use concord_adapters::{CounterTables, Database};
use concord_counter::Direction;
use concord_counter::transfer::{Entries, Version};
use concord_merkle::driver::Backend as _;
use tempfile::TempDir;

use super::node::{KEY, add, config, start};

/// Sends entries to a node as its peer `b`, and returns once they are merged.
///
/// The node does not send to this peer, so no publication of its commits races with the merge.
fn send(node: &Node, entries: &Entries) -> io::Result<()> {
    Peer::connect(node.address(), "b", 1)?.send(entries.iter())
}

/// Copies the store of the running node `a`.
fn copy_store(folder: &Path) -> PathBuf {
    let copy = folder.join("copy");
    fs::copy(folder.join("a"), &copy).unwrap();
    copy
}

/// Returns the entries that a node would send if it started on a copy of the store of `a`.
fn snapshot(folder: &Path) -> Entries {
    let mut store = Database::<CounterTables>::open(copy_store(folder)).unwrap();
    let stored = store.load().unwrap();
    assert!(!stored.is_empty());
    stored
}

/// Returns the entry of a node's increments of `key`, after this many commits.
fn own_entry(node: &Node, key: &str, commits: u64, total: u64) -> (String, Version) {
    let version = Version {
        priority: commits,
        total,
    };
    let generation = node.counter().generation();
    (format!("/STATS/incr{key}/a/{generation}"), version)
}

/// Reads [`KEY`] from the node's cache.
fn read(node: &Node) -> u64 {
    node.requests().read(KEY).unwrap()
}

#[test]
fn unpublished_increments_and_decrements_count_once() {
    let folder = TempDir::new().unwrap();
    let node = start(folder.path(), "a", &[]);
    let mut requests = node.requests();
    requests.stage(Direction::Incr, KEY, 9).unwrap();
    requests.stage(Direction::Decr, KEY, 2).unwrap();
    requests.flush().unwrap();
    let entries = snapshot(folder.path());
    assert_eq!(entries.len(), 2);
    for _ in 0..2 {
        send(&node, &entries).unwrap();
        assert_eq!(read(&node), 7);
    }
    assert_eq!(node.traffic().entries_received(), 4);
    assert_eq!(node.traffic().merged(), 0);
    node.shutdown().unwrap();
}

#[test]
fn older_snapshot_leaves_later_counts_intact() {
    let folder = TempDir::new().unwrap();
    let node = start(folder.path(), "a", &[]);
    add(&node, 1);
    let older = snapshot(folder.path());
    add(&node, 10);
    let mut requests = node.requests();
    requests.stage(Direction::Incr, KEY, 100).unwrap();
    send(&node, &older).unwrap();
    assert_eq!(read(&node), 111);
    requests.flush().unwrap();
    drop(requests);
    node.shutdown().unwrap();
    let node = start(folder.path(), "a", &[]);
    assert_eq!(read(&node), 111);
    node.shutdown().unwrap();
}

/// A node that lost or rebuilt its store has a new generation, and needs the entries of its earlier ones.
#[test]
fn earlier_generation_is_merged_beside_the_current_one() {
    let folder = TempDir::new().unwrap();
    let node = start(folder.path(), "a", &[]);
    add(&node, 20);
    let earlier = snapshot(folder.path());
    node.shutdown().unwrap();
    fs::remove_file(folder.path().join("a")).unwrap();
    let node = start(folder.path(), "a", &[]);
    add(&node, 7);
    let current = snapshot(folder.path());
    send(&node, &earlier.iter().chain(current.iter()).collect()).unwrap();
    assert_eq!(read(&node), 27);
    node.shutdown().unwrap();
}

#[test]
fn unpublished_counts_of_a_writer_count_once() {
    let folder = TempDir::new().unwrap();
    let node = start(folder.path(), "a", &[]);
    let mut writer = node.counter().writer();
    (0..7).for_each(|_| writer.increment(KEY).unwrap());
    let reader = node.counter().reader(KEY);
    send(&node, &snapshot(folder.path())).unwrap();
    assert_eq!(reader.value(), 7);
    drop(writer);
    node.shutdown().unwrap();
}

#[test]
fn evicted_and_folded_counts_count_once() {
    let folder = TempDir::new().unwrap();
    let mut options = Options::default();
    options.cache = Some(10_000);
    let node = Node::start_with(config(folder.path(), "a", &[]), options, |_| ()).unwrap();
    let keys: Vec<String> = (0..60).map(|number| format!("/{number}")).collect();
    let mut requests = node.requests();
    for key in keys.iter().chain(&keys) {
        requests.stage(Direction::Incr, key, 7).unwrap();
        requests.flush().unwrap();
    }
    // One more commit is unpublished, even if the last one began a fold.
    requests.stage(Direction::Incr, KEY, 14).unwrap();
    requests.flush().unwrap();
    assert_eq!(read(&node), 14);
    let entries = keys.iter().map(|key| own_entry(&node, key, 2, 14));
    let entries = entries.chain([own_entry(&node, KEY, 1, 14)]);
    send(&node, &entries.collect()).unwrap();
    assert_eq!(read(&node), 14);
    for key in keys.iter().rev() {
        assert_eq!(requests.read(key).unwrap(), 14, "{key}");
    }
    assert_eq!(node.traffic().merged(), 0);
    drop(requests);
    node.shutdown().unwrap();
}

#[test]
fn unpublished_counts_that_return_in_a_snapshot_count_once() {
    let folder = TempDir::new().unwrap();
    let node = start(folder.path(), "a", &[]);
    add(&node, 7);
    node.counter().merge(snapshot(folder.path())).unwrap();
    assert_eq!(read(&node), 7);
    node.shutdown().unwrap();
}

#[test]
fn returned_entries_keep_the_root_digest_equal_to_that_of_a_peer() {
    let folder = TempDir::new().unwrap();
    let a = start(folder.path(), "a", &[]);
    add(&a, 7);
    send(&a, &snapshot(folder.path())).unwrap();
    // At first `b` is empty, and needs a pass over the entries of `a`. After its restart, the root digests must be equal,
    // so it receives neither entries nor range digests.
    for has_pass in [true, false] {
        let b = start(folder.path(), "b", &[("a", a.address())]);
        until(|| match b.counter().status() {
            status if status.is_complete => Ok(()),
            status => Err(format!("{status:?}")),
        });
        assert_eq!(read(&b), 7);
        assert_eq!(b.traffic().heard() > 0, has_pass);
        b.shutdown().unwrap();
    }
    a.shutdown().unwrap();
}

/// Only another process with the node's generation can write such a version, which CTR-21 assumes not to exist.
#[test]
fn version_above_the_last_commit_adds_only_its_difference() {
    let folder = TempDir::new().unwrap();
    let node = start(folder.path(), "a", &[]);
    add(&node, 7);
    send(&node, &Entries::from_iter([own_entry(&node, KEY, 2, 10)])).unwrap();
    assert_eq!(read(&node), 10);
    node.shutdown().unwrap();
}

#[cfg(target_os = "linux")]
#[test]
fn resumed_node_stops_only_for_a_version_above_its_last_commit() {
    let folder = TempDir::new().unwrap();
    let resume = || {
        let mut options = Options::default();
        options.resume = true;
        Node::start_with(config(folder.path(), "a", &[]), options, |_| ()).unwrap()
    };
    let node = resume();
    add(&node, 3);
    let generation = node.counter().generation();
    node.shutdown().unwrap();
    let node = resume();
    assert_eq!(node.counter().generation(), generation);
    add(&node, 4);
    let sent = send(&node, &snapshot(folder.path()));
    assert!(!node.counter().is_stopped());
    sent.unwrap();
    assert_eq!(read(&node), 7);
    add(&node, 1);
    send(&node, &Entries::from_iter([own_entry(&node, KEY, 4, 9)])).unwrap_err();
    assert!(node.counter().is_stopped());
}
