//! A message that no connection can carry arrives in pieces (CTR-45).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::io;

use crate::peer::{Peer, framed};
use common::proxy::Link;
use common::served::until;
use concord_adapters::counter::Node;
use concord_counter::Direction;
use tempfile::TempDir;
use xxhash_rust::xxh3::xxh3_128;

use super::node::{add, reads, start};

#[test]
fn key_that_no_connection_can_carry_arrives_while_it_changes() {
    let folder = TempDir::new().unwrap();
    let a = start(folder.path(), "a", &[]);
    let key = "/".to_owned() + &"0".repeat(20_000);
    let increment = || {
        let mut requests = a.requests();
        requests.stage(Direction::Incr, &key, 1).unwrap();
        requests.flush().unwrap();
    };
    increment();
    let link = Link::default();
    link.set_target(Some(a.address()));
    link.set_quota(Some(8 << 10));
    let b = start(folder.path(), "b", &[("a", link.address())]);
    // The key comes with the pass at first, and then with the queue.
    for round in 1..=2 {
        add(&a, 1);
        let expected = a.counter().read(&key);
        until(|| {
            increment();
            let found = b.counter().read(&key);
            (found >= expected)
                .then_some(())
                .ok_or(format!("{found} of {expected}"))
        });
        reads(&b, round);
    }
    for node in [a, b] {
        node.shutdown().unwrap();
    }
}

/// Sends a piece of `frame` on a new connection, and returns the number of bytes that the node acknowledges.
fn send_piece(node: &Node, frame: &[u8], offset: u64, bytes: &[u8]) -> io::Result<u64> {
    let digest = xxh3_128(frame).to_be_bytes();
    let numbers = [frame.len() as u64, offset].map(u64::to_be_bytes);
    let piece = [&[4][..], &digest, numbers.as_flattened(), bytes].concat();
    let reply = Peer::connect(node.address(), "b", 1)?.ask(&piece)?;
    Ok(u64::from_be_bytes(*reply.first_chunk().unwrap()))
}

#[test]
fn receiver_joins_only_consecutive_pieces_of_one_frame() {
    let folder = TempDir::new().unwrap();
    let a = start(folder.path(), "a", &[]);
    // Each frame compares one range, in 35 bytes.
    let [old, new] =
        [b"x", b"y"].map(|key| [vec![1], framed(key), framed(key), vec![0; 24]].concat());
    for (case, frame, range, expected) in [
        ("unknown frame", &old, 10..20, 0),
        ("start", &old, 0..10, 10),
        ("duplicate", &old, 0..10, 10),
        ("gap", &old, 20..35, 10),
        ("other frame", &new, 10..35, 0),
        ("new start", &new, 0..10, 10),
        ("end", &new, 10..35, 35),
        ("lost reply", &new, 0..0, 35),
    ] {
        let offset = range.start as u64;
        let received = send_piece(&a, frame, offset, &frame[range]);
        assert_eq!(received.unwrap(), expected, "{case}");
    }
    assert!(send_piece(&a, &old, 0, &new).is_err());
    a.shutdown().unwrap();
}
