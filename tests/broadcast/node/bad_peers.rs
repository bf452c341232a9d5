//! Tests that a peer that is down, frozen or slow does not stop the gossip transport.
//!
//! A bad peer stays bad until its test ends, so a transport that waits for it reaches [`HANG`].
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use concord_adapters::gossip::{Gossip, GossipError, STALL};
use concord_broadcast::{PubSub as _, TOPIC};

use super::heartbeats::{LAST, Peer};

/// A timeout that only a hang reaches.
const HANG: Duration = Duration::from_secs(60);
/// The size of a large message.
const LARGE: usize = 1 << 20;
/// A number of large messages that exceeds a subscriber's queue and the buffers of its connection.
const MANY: u8 = 64;

fn listener() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

/// Opens a transport whose subscriptions wait for an answer without a limit.
fn open(peers: &[SocketAddr]) -> Arc<Gossip> {
    Arc::new(Gossip::open(listener().0, peers, Duration::MAX).unwrap())
}

/// Runs `call` on another thread, so that a hang fails the test.
fn begin<T: Send + 'static>(
    node: &Arc<Gossip>,
    call: impl FnOnce(&Gossip) -> T + Send + 'static,
) -> Receiver<T> {
    let (node, (sender, result)) = (Arc::clone(node), mpsc::channel());
    thread::spawn(move || drop(sender.send(call(&node))));
    result
}

fn subscribe(node: &Gossip) -> Result<Receiver<Vec<u8>>, GossipError> {
    let (sender, messages) = mpsc::channel();
    let handler = move |message| drop(sender.send(message));
    node.subscribe(TOPIC, Box::new(handler)).map(|()| messages)
}

fn assert_heard(publisher: &Gossip, messages: &Receiver<Vec<u8>>) {
    assert!(publisher.wait_for_subscribers(TOPIC, 1, HANG));
    publisher.publish(TOPIC, vec![7]).unwrap();
    assert_eq!(messages.recv_timeout(HANG), Ok(vec![7]));
}

/// Repeats `step` ten times a second until it returns `false`, or the result is dropped.
fn repeat(mut step: impl FnMut() -> bool + Send + 'static) -> Sender<()> {
    let (guard, dropped) = mpsc::channel();
    let pause = move || dropped.recv_timeout(Duration::from_millis(100));
    thread::spawn(move || while pause() == Err(RecvTimeoutError::Timeout) && step() {});
    guard
}

/// Connects a subscriber that reads `bytes` ten times a second.
fn slow_subscriber(publisher: &Gossip, bytes: usize) -> Sender<()> {
    let mut peer = Peer::greet(TcpStream::connect(publisher.address()).unwrap(), b"SUB");
    peer.send(LAST, &[b"\x01", TOPIC.as_bytes()].concat());
    let mut buffer = vec![0; bytes];
    repeat(move || peer.0.read_exact(&mut buffer).is_ok())
}

/// Sends a greeting, and then a command that never ends.
fn greet_forever(mut socket: TcpStream) -> Sender<()> {
    let mut greeting = b"\xff\0\0\0\0\0\0\0\x01\x7f\x03\x01NULL".to_vec();
    greeting.resize(64, 0);
    greeting.extend(b"\x06\0\0\0\0\0\x01\0\0");
    socket.write_all(&greeting).unwrap();
    repeat(move || socket.write_all(&[0]).is_ok())
}

fn publish_many(publisher: &Gossip) -> Result<(), GossipError> {
    (0..MANY).try_for_each(|byte| publisher.publish(TOPIC, vec![byte; LARGE]))
}

#[test]
fn peer_that_is_down_at_the_start_is_heard_once_it_is_up() {
    let up = open(&[]);
    // The port stays bound, so that no other test gets it, but refuses connections.
    let down = tokio::net::TcpSocket::new_v4().unwrap();
    down.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let node = open(&[down.local_addr().unwrap(), up.address()]);
    let messages = begin(&node, subscribe).recv_timeout(HANG).unwrap().unwrap();
    assert_heard(&up, &messages);

    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _entered = runtime.enter();
    let late = down.listen(16).unwrap().into_std().unwrap();
    late.set_nonblocking(false).unwrap();
    assert_heard(&Gossip::open(late, [], HANG).unwrap(), &messages);
}

#[test]
fn peers_that_never_finish_their_greeting_do_not_stop_the_start() {
    let up = open(&[]);
    let [frozen, also_frozen, endless] = [(); 3].map(|()| listener());
    let node = open(&[frozen.1, endless.1, up.address(), also_frozen.1]);
    let subscribed = begin(&node, subscribe);
    let _endless = greet_forever(endless.0.accept().unwrap().0);
    let messages = subscribed.recv_timeout(HANG).unwrap().unwrap();
    assert_heard(&up, &messages);
    assert_heard(&Gossip::open(frozen.0, [], HANG).unwrap(), &messages);
    begin(&node, Gossip::close).recv_timeout(HANG).unwrap();
}

#[test]
fn start_fails_for_good_if_no_peer_answers() {
    let [frozen, endless] = [(); 2].map(|()| listener());
    let timeout = Duration::from_millis(500);
    let node = Arc::new(Gossip::open(listener().0, [frozen.1, endless.1], timeout).unwrap());
    let (sender, messages) = mpsc::channel();
    let handler = Box::new(move |message| drop(sender.send(message)));
    let subscribed = begin(&node, |node| node.subscribe(TOPIC, handler));
    let endless = greet_forever(endless.0.accept().unwrap().0);
    let failed = subscribed.recv_timeout(HANG).unwrap().unwrap_err();
    let names_first = matches!(failed, GossipError::Subscribe { peer, .. } if peer == frozen.1);
    assert!(names_first, "{failed}");

    drop(endless);
    let _late = Gossip::open(frozen.0, [], HANG).unwrap();
    // The handler is dropped, so nothing keeps dialling.
    let heard = messages.recv_timeout(HANG);
    assert_eq!(heard, Err(RecvTimeoutError::Disconnected));
}

#[test]
fn close_ends_a_start_that_waits() {
    let frozen = listener();
    let node = open(&[frozen.1]);
    let subscribed = begin(&node, subscribe);
    let _connection = frozen.0.accept().unwrap();
    begin(&node, Gossip::close).recv_timeout(HANG).unwrap();
    let failed = subscribed.recv_timeout(HANG).unwrap().unwrap_err();
    assert!(matches!(failed, GossipError::Closed { .. }), "{failed}");
}

#[test]
fn close_does_not_wait_for_a_greeting() {
    let node = open(&[]);
    let [_frozen, endless] = [(); 2].map(|()| {
        let mut socket = TcpStream::connect(node.address()).unwrap();
        socket.read_exact(&mut [0; 64]).unwrap();
        socket
    });
    let _endless = greet_forever(endless);
    begin(&node, Gossip::close).recv_timeout(HANG).unwrap();
}

/// Checks that a healthy subscriber gets every message beside slow ones, which read these numbers of bytes at a time.
fn assert_slow_subscribers_are_left_behind(reads: &[usize]) {
    let publisher = open(&[]);
    let healthy = open(&[publisher.address()]);
    let messages = subscribe(&healthy).unwrap();
    let connect = |&bytes: &usize| slow_subscriber(&publisher, bytes);
    let _slow: Vec<_> = reads.iter().map(connect).collect();
    assert!(publisher.wait_for_subscribers(TOPIC, reads.len() as u64 + 1, HANG));
    let published = begin(&publisher, publish_many);
    published.recv_timeout(HANG).unwrap().unwrap();
    for byte in 0..MANY {
        assert!(messages.recv_timeout(HANG) == Ok(vec![byte; LARGE]));
    }
    assert!(!publisher.wait_for_subscribers(TOPIC, 2, Duration::ZERO));
}

#[test]
#[ignore = "long"]
fn subscriber_that_reads_a_trickle_is_left_behind() {
    assert_slow_subscribers_are_left_behind(&[16 << 10]);
}

/// This subscriber empties its queue in less than [`STALL`] each time.
#[test]
#[ignore = "long"]
fn subscriber_that_causes_many_short_delays_is_left_behind() {
    assert_slow_subscribers_are_left_behind(&[200 << 10]);
}

#[test]
#[ignore = "long"]
fn several_frozen_and_slow_subscribers_are_left_behind() {
    assert_slow_subscribers_are_left_behind(&[0, 0, 0, 1, 4 << 10, 16 << 10, 64 << 10]);
}

#[test]
#[ignore = "long"]
fn only_subscriber_is_disconnected_if_it_is_frozen() {
    let publisher = open(&[]);
    let _frozen = slow_subscriber(&publisher, 0);
    assert!(publisher.wait_for_subscribers(TOPIC, 1, HANG));
    let published = begin(&publisher, publish_many);
    published.recv_timeout(HANG).unwrap().unwrap();
}

#[test]
#[ignore = "long"]
fn only_subscriber_may_be_slow_until_the_close() {
    let publisher = open(&[]);
    let _slow = slow_subscriber(&publisher, 32 << 10);
    assert!(publisher.wait_for_subscribers(TOPIC, 1, HANG));
    let published = begin(&publisher, |publisher| {
        (0..2).try_for_each(|_| publisher.publish(TOPIC, vec![0; usize::from(MANY) * LARGE]))
    });
    assert!(published.recv_timeout(STALL + STALL / 2).is_err());
    begin(&publisher, Gossip::close).recv_timeout(HANG).unwrap();
    let failed = published.recv_timeout(HANG).unwrap().unwrap_err();
    assert!(matches!(failed, GossipError::Closed { .. }), "{failed}");
}

#[test]
#[ignore = "long"]
fn close_delivers_to_a_healthy_subscriber_and_leaves_slow_ones_behind() {
    let publisher = open(&[]);
    let healthy = open(&[publisher.address()]);
    let messages = subscribe(&healthy).unwrap();
    let _slow = [0, 0, 16 << 10, 32 << 10].map(|bytes| slow_subscriber(&publisher, bytes));
    assert!(publisher.wait_for_subscribers(TOPIC, 5, HANG));
    // An idle writer takes a message of any size at once.
    let message = vec![7; 32 * LARGE];
    publisher.publish(TOPIC, message.clone()).unwrap();
    begin(&publisher, Gossip::close).recv_timeout(HANG).unwrap();
    assert!(messages.recv_timeout(HANG) == Ok(message));
}
