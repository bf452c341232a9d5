//! A node continues the generation of its store only if it owns it (CTR-21).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::mpsc::channel;

use concord_adapters::counter::{Event, Node, Options};
use concord_adapters::{CallError, Durability, Offline, SharedCounter};
use concord_stats::{Op, Returns};
use tempfile::TempDir;

use super::node::{KEY, add, config, reads, start};

/// Starts node `a` with resuming, and returns whether it reported a new generation.
fn resume(folder: &Path, peers: &[(&str, SocketAddr)]) -> (Node, bool) {
    let mut options = Options::default();
    options.resume = true;
    let (sender, events) = channel();
    let tell = move |event: Event<'_>| {
        if matches!(event, Event::NewGeneration) {
            sender.send(()).unwrap();
        }
    };
    let node = Node::start_with(config(folder, "a", peers), options, tell).unwrap();
    (node, events.try_recv().is_ok())
}

#[test]
fn graceful_restarts_keep_the_generation() {
    let folder = TempDir::new().unwrap();
    let mut generations = Vec::new();
    for life in 0..4 {
        let (node, is_new) = resume(folder.path(), &[]);
        assert!(!is_new);
        reads(&node, 2 * life);
        let mut writer = node.counter().writer();
        (0..3).for_each(|_| writer.increment(KEY).unwrap());
        writer.decrement(KEY).unwrap();
        reads(&node, 2 * life + 2);
        generations.push(node.counter().generation());
        drop(writer);
        node.shutdown().unwrap();
    }
    generations.dedup();
    assert_eq!(generations.len(), 1);
    fs::remove_file(folder.path().join("a")).unwrap();
    let (node, _) = resume(folder.path(), &[]);
    assert_ne!(node.counter().generation(), generations[0]);
    reads(&node, 0);
    node.shutdown().unwrap();
}

#[test]
fn restored_copy_recovers_counts_held_by_a_peer() {
    for copies_while_running in [true, false] {
        let folder = TempDir::new().unwrap();
        let [store, copy] = ["a", "copy"].map(|name| folder.path().join(name));
        let peer = start(folder.path(), "b", &[]);
        let peers = [("b", peer.address())];
        let like = || Op::Like {
            tweet: "post".into(),
            user: "u1".into(),
        };

        let (node, _) = resume(folder.path(), &[]);
        add(&node, 5);
        assert_eq!(node.posts().act(like()).unwrap(), Returns::Count(1));
        if copies_while_running {
            fs::copy(&store, &copy).unwrap();
        }
        node.shutdown().unwrap();
        if !copies_while_running {
            fs::copy(&store, &copy).unwrap();
        }
        let (node, is_new) = resume(folder.path(), &peers);
        assert!(!is_new);
        add(&node, 95);
        reads(&peer, 100);
        node.shutdown().unwrap();

        // The copy counts before it meets the peer, and is restored twice.
        for expected in [103, 106] {
            fs::copy(&copy, &store).unwrap();
            let (node, is_new) = resume(folder.path(), &[]);
            assert!(is_new);
            (0..3).for_each(|_| add(&node, 1));
            assert_eq!(
                node.counter().status().generation,
                node.counter().generation()
            );
            node.shutdown().unwrap();
            let (node, _) = resume(folder.path(), &peers);
            reads(&node, expected);
            reads(&peer, expected);
            assert_eq!(node.posts().act(like()).unwrap(), Returns::Count(1));
            node.shutdown().unwrap();
        }
        peer.shutdown().unwrap();
    }
}

#[test]
fn only_one_of_two_copies_resumes() {
    let folder = TempDir::new().unwrap();
    let [original, copy] = ["a", "copy"].map(|name| folder.path().join(name));
    let counter = SharedCounter::resume(&original, "a", Offline, Durability::OnDemand).unwrap();
    counter.writer().increment(KEY).unwrap();
    let generation = counter.generation();
    counter.close().unwrap();
    fs::copy(&original, &copy).unwrap();
    let [first, second] = [copy, original]
        .map(|file| SharedCounter::resume(file, "a", Offline, Durability::OnDemand).unwrap());
    assert_eq!(first.generation(), generation);
    assert_ne!(second.generation(), generation);
    assert_eq!(second.read(KEY), 1);
}

/// A program may hold the counter of a node that has shut down.
#[test]
fn increment_after_shutdown_invalidates_the_resumable_generation() {
    for copy_is_first in [false, true] {
        let folder = TempDir::new().unwrap();
        let (node, _) = resume(folder.path(), &[]);
        let counter = node.counter().clone();
        node.shutdown().unwrap();
        let copy = folder.path().join("copy");
        fs::copy(folder.path().join("a"), &copy).unwrap();
        let is_resumed = || {
            SharedCounter::resume(&copy, "a", Offline, Durability::OnDemand)
                .unwrap()
                .generation()
                == counter.generation()
        };
        if copy_is_first {
            assert!(is_resumed());
            let error = counter.writer().increment(KEY).unwrap_err().to_string();
            assert!(error.contains(&CallError::Outdated.to_string()), "{error}");
        } else {
            counter.writer().increment(KEY).unwrap();
            assert!(!is_resumed());
        }
    }
}
