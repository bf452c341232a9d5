//! Measures how much nodes send to replicate a change.

use std::thread;

use super::server::{Server, key, link_to};

/// Counts keys at every node of a full mesh, and prints how often each change was sent.
pub(crate) fn mesh<const N: usize>() {
    const KEYS: u64 = 20_000;
    let nodes = Server::cluster::<N>(&[]);
    thread::scope(|scope| {
        for (index, node) in (0..).zip(&nodes) {
            scope.spawn(move || node.count(index * KEYS..(index + 1) * KEYS));
        }
    });
    let changes = N as u64 * KEYS;
    for node in &nodes {
        node.await_idle();
        assert_eq!(node.client().sum((0..changes).map(key)), changes);
    }
    let sent: u64 = nodes.iter().map(Server::entries_sent).sum();
    println!(
        "a mesh of {N} nodes sends each change {:.2} times; at least {} are needed",
        sent as f64 / changes as f64,
        N - 1
    );
}

/// Prints the bytes with which a restarted peer catches up on ten keys, in both directions together.
pub(crate) fn reconciliation(keys: u64) {
    const DIFFERING: u64 = 10;
    let [node] = Server::cluster(&[]);
    node.count(0..keys);
    let link = link_to(node.listen_address());
    let mut peer = Server::peer_at(&link.address().to_string());
    peer.await_complete();
    node.await_complete();
    peer.terminate();
    let changed = (0..DIFFERING).map(|number| key(keys / DIFFERING * number + 7));
    for key in changed.clone() {
        assert_eq!(node.client().call(&["INCR", &key]), 2);
    }
    let before = link.bytes();
    peer.start_again();
    let time = peer.await_complete();
    node.await_complete();
    assert_eq!(peer.client().sum(changed), 2 * DIFFERING);
    let sent = link.bytes() - before;
    // The file is larger, so this is the stricter measure of the store.
    let entries = keys * (format!("/STATS/incr/{}/n0/", key(0)).len() as u64 + 32 + 16);
    println!(
        "{DIFFERING} differing keys among {keys}: {sent} bytes in {time:.2?}, {:.2} % of the keys and versions",
        100.0 * sent as f64 / entries as f64
    );
}
