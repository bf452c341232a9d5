//! Tests the gossip transport's limits on addresses, connections and sizes.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::io::{ErrorKind, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use concord_adapters::gossip::{Access, Gossip, GossipError, MAX_TOPIC, Options};
use concord_broadcast::{Broadcaster, CAPACITY, PubSub as _, TOPIC};

use super::heartbeats::{LAST, Peer};

/// A timeout that only a hang reaches.
const HANG: Duration = Duration::from_secs(60);

fn listener() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").unwrap()
}

fn open(peers: &[SocketAddr], options: Options) -> Gossip {
    Gossip::open_with(listener(), peers, HANG, options).unwrap()
}

fn subscriber(node: &Gossip) -> Peer {
    Peer::greet(TcpStream::connect(node.address()).unwrap(), b"SUB")
}

fn assert_disconnected(mut socket: TcpStream) {
    socket.set_read_timeout(Some(HANG)).unwrap();
    if let Err(error) = socket.read_to_end(&mut Vec::new()) {
        assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    }
}

/// Nothing subscribes, so no peer is dialled.
#[test]
fn other_addresses_than_loopback_need_open_access() {
    let wildcard = TcpListener::bind("0.0.0.0:0").unwrap();
    let exposed = wildcard.local_addr().unwrap();
    let local = listener();
    let peers = [local.local_addr().unwrap(), exposed];
    let options = Options {
        access: Access::Open,
        ..Options::default()
    };
    for (listener, peers) in [(wildcard, &[][..]), (local, &peers)] {
        let error = Gossip::open(listener.try_clone().unwrap(), peers, HANG).unwrap_err();
        assert!(
            matches!(error, GossipError::NotLoopback { address } if address == exposed),
            "{error}"
        );
        Gossip::open_with(listener, peers, HANG, options).unwrap();
    }
}

#[test]
fn further_connection_replaces_a_silent_one_but_no_subscriber() {
    let options = Options {
        connections: 2,
        ..Options::default()
    };
    let node = open(&[], options);
    let connect = || TcpStream::connect(node.address()).unwrap();
    let subscribe = |count| {
        let mut peer = subscriber(&node);
        peer.send(LAST, b"\x01t");
        assert!(node.wait_for_subscribers("t", count, HANG));
        peer
    };
    let first = subscribe(1);
    let silent = connect();
    let second = subscribe(2);
    assert_disconnected(silent);

    // A connection that is served would get a greeting.
    assert_eq!(connect().read(&mut [0]).unwrap(), 0);
    node.publish("t", vec![7]).unwrap();
    for mut peer in [first, second] {
        assert_eq!([peer.receive().1, peer.receive().1], [b"t", &[7]]);
    }
}

#[test]
fn large_message_is_refused_or_counts_as_missed() {
    let limit = |message_bytes| Options {
        message_bytes,
        ..Options::default()
    };
    let publisher = open(&[], limit(11));
    let node = open(&[publisher.address()], limit(10));
    let node = Broadcaster::subscribe(node, CAPACITY).unwrap();
    assert!(publisher.wait_for_subscribers(TOPIC, 1, HANG));
    let error = publisher.publish(TOPIC, vec![0; 12]).unwrap_err();
    assert_eq!(
        error.to_string(),
        "the message has 12 bytes, expected at most 11; nothing was sent"
    );

    publisher.publish(TOPIC, vec![0; 11]).unwrap();
    let mut published = 0;
    let taken = loop {
        published += 1;
        let number = u64::to_le_bytes(published);
        let message = [&number[..], &[0; 2]].concat();
        publisher.publish(TOPIC, message).unwrap();
        std::thread::sleep(Duration::from_millis(10));
        if let Some(taken) = node.inbox().try_take().unwrap() {
            break taken;
        }
        assert!(published < 6000, "the subscriber never returns");
    };
    assert_eq!(taken.message[..8], taken.missed.to_le_bytes());
}

#[test]
fn topic_has_a_maximum_size() {
    let publisher = open(&[], Options::default());
    let node = open(&[publisher.address()], Options::default());
    let mut topic = "t".repeat(MAX_TOPIC);
    node.subscribe(&topic, Box::new(drop)).unwrap();
    assert!(publisher.wait_for_subscribers(&topic, 1, HANG));
    topic.push('t');
    let subscribed = node.subscribe(&topic, Box::new(drop));
    for result in [subscribed, publisher.publish(&topic, Vec::new())] {
        assert!(matches!(result, Err(GossipError::TooLarge { .. })));
    }
}

#[test]
fn subscriber_that_asks_for_too_much_is_disconnected() {
    let node = open(&[], Options::default());
    // These flags begin a long subscription and a long command.
    for flags in [2, 6] {
        let mut peer = subscriber(&node);
        let head = [&[flags][..], &(1_u64 << 20).to_be_bytes()].concat();
        peer.0.write_all(&head).unwrap();
        assert_disconnected(peer.0);
    }
    let mut peer = subscriber(&node);
    // The node may end the connection before all subscriptions are written.
    let _ = peer.0.write_all(&b"\0\x02\x01t".repeat(100_000));
    assert_disconnected(peer.0);
}
