//! Tests the gossip transport against a ZMTP 3.1 peer that sends heartbeats and other commands.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use concord_adapters::gossip::{Gossip, HEARTBEAT};
use concord_broadcast::PubSub as _;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Frame flags.
pub(super) const LAST: u8 = 0;
pub(super) const MORE: u8 = 1;
const COMMAND: u8 = 4;

pub(super) struct Peer(pub(super) TcpStream);

impl Peer {
    pub(super) fn greet(mut socket: TcpStream, socket_type: &[u8; 3]) -> Self {
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        let mut greeting = b"\xff\0\0\0\0\0\0\0\x01\x7f\x03\x01NULL".to_vec();
        greeting.resize(64, 0);
        socket.write_all(&greeting).unwrap();
        socket.read_exact(&mut greeting).unwrap();
        let mut peer = Peer(socket);
        let ready = [&b"\x05READY\x0bSocket-Type\0\0\0\x03"[..], socket_type];
        peer.send(COMMAND, &ready.concat());
        assert!(peer.receive().1.starts_with(b"\x05READY"));
        peer
    }

    pub(super) fn send(&mut self, flags: u8, body: &[u8]) {
        let frame = [&[flags, body.len() as u8], body].concat();
        self.0.write_all(&frame).unwrap();
    }

    pub(super) fn receive(&mut self) -> (u8, Vec<u8>) {
        let mut head = [0; 2];
        self.0.read_exact(&mut head).unwrap();
        let mut body = vec![0; head[1].into()];
        self.0.read_exact(&mut body).unwrap();
        (head[0], body)
    }

    /// Asserts that each PING gets its PONG, and that no other command gets a reply.
    fn exchange_commands(&mut self) {
        for ignored in [&b"\x05OTHER"[..], b"", b"\x04PING\0", b"\x04PONG", b"\x01x"] {
            self.send(COMMAND, ignored);
        }
        for length in [0, 3, 16, 40] {
            let context: Vec<u8> = (0..length).collect();
            self.send(COMMAND, &[b"\x04PING\0\x0a", &context[..]].concat());
            let pong = [b"\x04PONG", &context[..context.len().min(16)]].concat();
            assert_eq!(self.receive(), (COMMAND, pong));
        }
    }
}

fn listener() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").unwrap()
}

#[test]
fn a_publisher_answers_heartbeats() {
    let node = Gossip::open(listener(), [], TIMEOUT).unwrap();
    let mut peer = Peer::greet(TcpStream::connect(node.address()).unwrap(), b"SUB");
    peer.send(LAST, b"\x01topic");
    peer.exchange_commands();
    node.publish("x", b"a command is no subscription".to_vec())
        .unwrap();
    node.publish("topic", b"news".to_vec()).unwrap();
    assert_eq!(peer.receive(), (MORE, b"topic".to_vec()));
    assert_eq!(peer.receive(), (LAST, b"news".to_vec()));
}

#[test]
fn a_subscriber_of_a_prefix_is_counted_and_gets_only_publications() {
    let node = Gossip::open(listener(), [], TIMEOUT).unwrap();
    let peers = [&b"\x01"[..], b"\x01to"].map(|subscription| {
        let mut peer = Peer::greet(TcpStream::connect(node.address()).unwrap(), b"SUB");
        peer.send(LAST, subscription);
        peer.send(LAST, subscription);
        peer
    });
    assert!(node.wait_for_subscribers("topic", 2, TIMEOUT));
    // No further subscriber comes, and a heartbeat is due meanwhile.
    assert!(!node.wait_for_subscribers("topic", 3, HEARTBEAT + HEARTBEAT / 4));
    node.publish("topic", b"news".to_vec()).unwrap();
    node.close();
    for mut peer in peers {
        assert_eq!(peer.receive(), (MORE, b"topic".to_vec()));
        assert_eq!(peer.receive(), (LAST, b"news".to_vec()));
        assert_eq!(peer.0.read(&mut [0]).unwrap(), 0);
    }
}

#[test]
fn a_node_counts_only_as_a_subscriber_of_its_whole_topic() {
    let publisher = Gossip::open(listener(), [], TIMEOUT).unwrap();
    let node = Gossip::open(listener(), [publisher.address()], TIMEOUT).unwrap();
    node.subscribe("to", Box::new(drop)).unwrap();
    assert!(publisher.wait_for_subscribers("to", 1, TIMEOUT));
    assert!(!publisher.wait_for_subscribers("topic", 1, Duration::ZERO));
}

#[test]
fn a_subscriber_answers_heartbeats_even_within_a_message() {
    let publisher = listener();
    let node = Gossip::open(listener(), [publisher.local_addr().unwrap()], TIMEOUT).unwrap();
    let greeted = thread::spawn(move || Peer::greet(publisher.accept().unwrap().0, b"PUB"));
    let (sender, messages) = mpsc::channel();
    let handler = move |message| drop(sender.send(message));
    node.subscribe("topic", Box::new(handler)).unwrap();
    let mut peer = greeted.join().unwrap();
    assert_eq!(peer.receive(), (LAST, b"\x01\0concord/position".to_vec()));
    assert_eq!(peer.receive(), (LAST, b"\x01topic".to_vec()));
    assert_eq!(peer.receive(), (LAST, b"\x01\0concord/alive".to_vec()));
    peer.exchange_commands();
    peer.send(MORE, b"topic");
    peer.exchange_commands();
    peer.send(LAST, b"news");
    assert_eq!(messages.recv_timeout(TIMEOUT), Ok(b"news".to_vec()));
}
