//! Tests that a broadcaster counts the messages that its connections lose.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::io;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use concord_adapters::gossip::Gossip;
use concord_broadcast::{Broadcaster, CAPACITY, PubSub as _, TOPIC};

use super::heartbeats::{LAST, MORE, Peer};

/// A timeout that only a hang reaches.
const HANG: Duration = Duration::from_secs(60);

fn listener() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").unwrap()
}

fn publisher() -> Gossip {
    Gossip::open(listener(), [], HANG).unwrap()
}

fn publish(publisher: &Gossip, messages: impl IntoIterator<Item = u8>) {
    for message in messages {
        publisher.publish(TOPIC, vec![message]).unwrap();
    }
}

/// A broadcaster whose only peer is a relay, which the test connects to a publisher.
struct Subscriber {
    node: Broadcaster<Gossip, Vec<u8>>,
    relay: TcpListener,
}

/// Both sockets of a relayed connection.
struct Link([TcpStream; 2]);

impl Link {
    /// Relays the subscriber's next connection, and waits until the publisher has its subscription.
    fn new(relay: &TcpListener, publisher: &Gossip) -> Self {
        while publisher.wait_for_subscribers(TOPIC, 1, Duration::ZERO) {
            thread::yield_now();
        }
        let near = relay.accept().unwrap().0;
        let far = TcpStream::connect(publisher.address()).unwrap();
        for ends in [[&near, &far], [&far, &near]] {
            let [mut from, mut to] = ends.map(|end| end.try_clone().unwrap());
            thread::spawn(move || {
                let _ = io::copy(&mut from, &mut to);
                to.shutdown(Shutdown::Write)
            });
        }
        assert!(publisher.wait_for_subscribers(TOPIC, 1, HANG));
        Self([near, far])
    }

    fn cut(self) {
        for socket in self.0 {
            // The other end may have closed it already.
            let _ = socket.shutdown(Shutdown::Both);
        }
    }
}

impl Subscriber {
    /// Subscribes while `serve` takes the first connection.
    fn new<T>(serve: impl FnOnce(&TcpListener) -> T) -> (Self, T) {
        let relay = listener();
        let gossip = Gossip::open(listener(), [relay.local_addr().unwrap()], HANG).unwrap();
        let node = thread::spawn(|| Broadcaster::subscribe(gossip, CAPACITY));
        let served = serve(&relay);
        let node = node.join().unwrap().unwrap();
        (Self { node, relay }, served)
    }

    /// Returns the next message, and the number of those missed before it.
    fn take(&self) -> (u8, u64) {
        let taken = self.node.inbox().blocking_take().unwrap();
        (taken.message[0], taken.missed)
    }
}

#[test]
fn broken_connection_misses_exactly_the_messages_of_its_topic() {
    let publisher = publisher();
    // A subscriber misses nothing that was published before it subscribed.
    publish(&publisher, [0]);
    let (subscriber, mut link) = Subscriber::new(|relay| Link::new(relay, &publisher));
    publish(&publisher, [1]);
    assert_eq!(subscriber.take(), (1, 0));
    for lost in [5, 0, 1] {
        link.cut();
        publish(&publisher, 0..lost);
        publisher.publish(&format!("{TOPIC}/x"), vec![0]).unwrap();
        link = Link::new(&subscriber.relay, &publisher);
        publish(&publisher, [8, 9]);
        assert_eq!(subscriber.take(), (8, lost.into()));
        assert_eq!(subscriber.take(), (9, 0));
    }
}

#[test]
fn restart_of_a_publisher_is_a_loss_unless_its_close_arrives() {
    for (is_cut, early, missed) in [(false, 0, 0), (false, 3, 3), (true, 0, 1), (true, 3, 3)] {
        let [first, second] = [publisher(), publisher()];
        let (subscriber, link) = Subscriber::new(|relay| Link::new(relay, &first));
        publish(&first, [1]);
        assert_eq!(subscriber.take(), (1, 0));
        if is_cut {
            link.cut();
        }
        first.close();
        publish(&second, 0..early);
        let _link = Link::new(&subscriber.relay, &second);
        publish(&second, [9]);
        assert_eq!(subscriber.take(), (9, missed), "cut: {is_cut}");
    }
}

#[test]
fn messages_of_a_peer_that_answers_only_after_the_start_are_missed() {
    let up = publisher();
    let late = listener();
    let peers = [up.address(), late.local_addr().unwrap()];
    let gossip = Gossip::open(listener(), peers, HANG).unwrap();
    let node = Broadcaster::subscribe(gossip, CAPACITY).unwrap();
    let subscriber = Subscriber { node, relay: late };
    let publisher = publisher();
    publish(&publisher, 0..3);
    let _link = Link::new(&subscriber.relay, &publisher);
    publish(&publisher, [9]);
    assert_eq!(subscriber.take(), (9, 3));
}

#[test]
fn loss_on_a_topic_that_is_not_counted_is_still_reported() {
    let publisher = publisher();
    let (subscriber, link) = Subscriber::new(|relay| Link::new(relay, &publisher));
    for topic in 0..5000 {
        publisher.publish(&topic.to_string(), Vec::new()).unwrap();
    }
    publish(&publisher, [1]);
    assert_eq!(subscriber.take(), (1, 0));
    link.cut();
    publish(&publisher, 0..3);
    let _link = Link::new(&subscriber.relay, &publisher);
    publish(&publisher, [9]);
    assert_eq!(subscriber.take(), (9, 1));
}

#[test]
fn each_reconnection_to_a_zeromq_publisher_counts_as_one_loss() {
    let serve = |relay: &TcpListener| {
        let mut peer = Peer::greet(relay.accept().unwrap().0, b"PUB");
        for message in [1, 2] {
            peer.send(MORE, TOPIC.as_bytes());
            peer.send(LAST, &[message]);
        }
        peer
    };
    let (subscriber, peer) = Subscriber::new(serve);
    assert_eq!([subscriber.take(), subscriber.take()], [(1, 0), (2, 0)]);
    drop(peer);
    let _peer = serve(&subscriber.relay);
    assert_eq!([subscriber.take(), subscriber.take()], [(1, 1), (2, 0)]);
}
