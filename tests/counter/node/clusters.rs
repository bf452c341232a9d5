//! Nodes keep clusters apart, and report two live processes with one name (CTR-32).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::mpsc::{Receiver, channel};
use std::thread::sleep;
use std::time::Duration;

use concord_adapters::counter::{Event, Node, NodeError, Options};
use concord_adapters::peers;
use tempfile::TempDir;

use super::node::{KEY, add, config, reads, start};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Starts a node with resuming. Also returns its warnings.
fn join(
    folder: &Path,
    name: &str,
    cluster: Option<&str>,
    peers: &[(&str, SocketAddr)],
) -> Result<(Node, Receiver<String>), NodeError> {
    let mut options = Options::default();
    options.resume = true;
    options.cluster = cluster.map(|name| name.parse().unwrap());
    let (sender, warnings) = channel();
    let report = move |event: Event<'_>| match event {
        Event::Peers(peers::Event::Refused { error, .. }) => drop(sender.send(error.to_string())),
        Event::DuplicateName(name) => drop(sender.send(format!("duplicate {name}"))),
        _ => {}
    };
    let node = Node::start_with(config(folder, name, peers), options, report)?;
    Ok((node, warnings))
}

#[test]
fn both_sides_refuse_another_cluster_and_warn_once() {
    for (ours, theirs) in [(Some("x"), Some("y")), (Some("x"), None), (None, Some("x"))] {
        let folder = TempDir::new().unwrap();
        let a = join(folder.path(), "a", ours, &[]).unwrap();
        add(&a.0, 1);
        let b = join(folder.path(), "b", theirs, &[("a", a.0.address())]).unwrap();
        add(&b.0, 2);
        for (_, warnings) in [&a, &b] {
            assert!(
                warnings
                    .recv_timeout(TIMEOUT)
                    .unwrap()
                    .contains("cluster \"x\"")
            );
        }
        // Leaves time for several redials.
        sleep(Duration::from_millis(200));
        for ((node, warnings), count) in [(a, 1), (b, 2)] {
            assert_eq!(node.counter().read(KEY), count);
            node.shutdown().unwrap();
            assert_eq!(warnings.try_recv().ok(), None);
        }
    }
}

#[test]
fn named_node_sends_only_its_name_to_an_unnamed_listener() {
    let folder = TempDir::new().unwrap();
    let (node, _) = join(folder.path(), "a", Some("x"), &[]).unwrap();
    add(&node, 1);
    let mut socket = TcpStream::connect(node.address()).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket
        .write_all(b"\0\0\0\x2bconcord-peers/1 listen /warpnet/stats/1.0.0")
        .unwrap();
    let mut received = Vec::new();
    socket.take(100).read_to_end(&mut received).unwrap();
    assert_eq!(received, b"\0\0\0\x1bconcord-peers/1 a\ncluster x");
    node.shutdown().unwrap();
}

#[test]
fn stored_cluster_name_stays_in_effect() {
    let folder = TempDir::new().unwrap();
    let (a, _) = join(folder.path(), "a", Some("x"), &[]).unwrap();
    add(&a, 1);
    let generation = a.counter().generation();
    a.shutdown().unwrap();
    let error = join(folder.path(), "a", Some("y"), &[])
        .unwrap_err()
        .to_string();
    assert!(error.contains("belongs to cluster \"x\""), "{error}");
    let (a, _) = join(folder.path(), "a", None, &[]).unwrap();
    if cfg!(target_os = "linux") {
        assert_eq!(a.counter().generation(), generation);
    }
    let (b, _) = join(folder.path(), "b", Some("x"), &[("a", a.address())]).unwrap();
    add(&b, 2);
    for node in [a, b] {
        reads(&node, 3);
        node.shutdown().unwrap();
    }
}

#[test]
fn peer_reports_two_live_processes_but_not_a_restart() {
    let [folder, other] = [(); 2].map(|()| TempDir::new().unwrap());
    let (b, warnings) = join(folder.path(), "b", None, &[]).unwrap();
    let start_a = |folder: &TempDir, total| {
        let node = start(folder.path(), "a", &[("b", b.address())]);
        add(&node, 1);
        reads(&b, total);
        reads(&node, total);
        node
    };
    start_a(&folder, 1).shutdown().unwrap();
    let restarted = start_a(&folder, 2);
    assert_eq!(warnings.try_recv().ok(), None);
    let namesake = start_a(&other, 3);
    assert_eq!(warnings.recv_timeout(TIMEOUT).unwrap(), "duplicate a");
    for node in [b, restarted, namesake] {
        node.shutdown().unwrap();
    }
    assert_eq!(warnings.try_recv().ok(), None);
}
