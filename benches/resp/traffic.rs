//! Measures how much nodes send to replicate a change.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread;

use common::proxy::Proxy;

use super::server::{Server, key};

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
    let bytes = Arc::new(AtomicU64::new(0));
    let proxy = counting_proxy(node.listen_address(), &bytes);
    let mut peer = Server::peer_at(&proxy.address().to_string());
    peer.await_complete();
    node.await_complete();
    peer.terminate();
    let changed = (0..DIFFERING).map(|number| key(keys / DIFFERING * number + 7));
    for key in changed.clone() {
        assert_eq!(node.client().call(&["INCR", &key]), 2);
    }
    bytes.store(0, Relaxed);
    peer.start_again();
    let time = peer.await_complete();
    node.await_complete();
    assert_eq!(peer.client().sum(changed), 2 * DIFFERING);
    let sent = bytes.load(Relaxed);
    // The file is larger, so this is the stricter measure of the store.
    let entries = keys * (format!("/STATS/incr/{}/n0/", key(0)).len() as u64 + 32 + 16);
    println!(
        "{DIFFERING} differing keys among {keys}: {sent} bytes in {time:.2?}, {:.2} % of the keys and versions",
        100.0 * sent as f64 / entries as f64
    );
}

fn counting_proxy(target: &str, bytes: &Arc<AtomicU64>) -> Proxy {
    let target = target.to_owned();
    let bytes = Arc::clone(bytes);
    Proxy::new(move |near| {
        let far = TcpStream::connect(&target)?;
        thread::scope(|scope| {
            for (from, to) in [(&near, &far), (&far, &near)] {
                scope.spawn(|| {
                    // Either side may end the connection.
                    let _ = forward(from, to, &bytes);
                    let _ = to.shutdown(Shutdown::Both);
                });
            }
        });
        Ok(())
    })
}

fn forward(mut from: &TcpStream, mut to: &TcpStream, bytes: &AtomicU64) -> io::Result<()> {
    to.set_nodelay(true)?;
    let mut buffer = vec![0; 1 << 16];
    while let len @ 1.. = from.read(&mut buffer)? {
        bytes.fetch_add(len as u64, Relaxed);
        to.write_all(&buffer[..len])?;
    }
    Ok(())
}
