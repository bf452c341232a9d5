//! Tests the broadcaster's gossip transport.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use concord_adapters::gossip::{Gossip, GossipError};
use concord_broadcast::{Broadcaster, CAPACITY, PubSub, TOPIC};
use zeromq::{
    Endpoint, PubSocket, Socket as _, SocketRecv as _, SocketSend as _, SubSocket, ZmqMessage,
};

/// A timeout that only a hang reaches.
const PATIENCE: Duration = Duration::from_secs(60);

fn listener() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("it is bound");
    (listener, address)
}

fn open(listener: TcpListener, peer: SocketAddr) -> Gossip {
    Gossip::open(listener, [peer], PATIENCE).expect("it listens")
}

/// Two nodes that are each other's peer.
fn pair() -> [Gossip; 2] {
    let ((one, at_one), (other, at_other)) = (listener(), listener());
    [open(one, at_other), open(other, at_one)]
}

/// Subscribes `node`, and returns the messages that `from` publishes from now on.
fn hear(node: &Gossip, from: &Gossip) -> Receiver<Vec<u8>> {
    let (heard, hears) = mpsc::channel();
    let handler = move |message| drop(heard.send(message));
    let subscribed = node.subscribe(TOPIC, Box::new(handler));
    subscribed.expect("its peer listens");
    assert!(from.wait_for_subscribers(TOPIC, 1, PATIENCE));
    hears
}

#[test]
fn messages_pass_both_ways_in_order() {
    let [one, other] = pair().map(|gossip| {
        let subscribed = Broadcaster::subscribe(gossip, CAPACITY);
        subscribed.expect("its peer listens")
    });
    for (from, to) in [(&one, &other), (&other, &one)] {
        assert!(from.publisher().wait_for_subscribers(TOPIC, 1, PATIENCE));
        let messages = [vec![], vec![0xff], vec![7; 1 << 20]];
        for message in &messages {
            from.broadcast(message.clone()).expect("it is open");
        }
        for message in messages {
            let taken = to.inbox().blocking_take().expect("nobody cancels");
            assert_eq!((taken.message, taken.missed), (message, 0));
        }
    }
    let [received, others] = [&one, &other].map(|node| node.inbox().counts().received);
    assert_eq!((received, others), (3, 3), "nobody hears itself");
}

#[test]
fn subscriber_receives_only_its_exact_topic() {
    let [one, other] = pair();
    let hears = hear(&other, &one);
    for topic in ["/warpnet/stats/1.0.0/x", "/warpnet", "", TOPIC] {
        let published = one.publish(topic, topic.as_bytes().to_vec());
        published.expect("it is open");
    }
    let message = hears.recv_timeout(PATIENCE);
    assert_eq!(message.as_deref(), Ok(TOPIC.as_bytes()));
    other.close();
    let more = hears.recv_timeout(PATIENCE);
    assert_eq!(more, Err(RecvTimeoutError::Disconnected));
}

#[test]
fn publish_succeeds_without_subscribers_and_fails_after_close() {
    let [one, other] = pair();
    let one = Broadcaster::subscribe(one, CAPACITY).expect("its peer listens");
    one.broadcast(vec![1]).expect("it is open");
    one.publisher().close();
    one.publisher().close();
    let failed = one.broadcast(vec![2]).expect_err("it is closed");
    assert!(matches!(failed, GossipError::Closed { .. }));
    assert!(failed.to_string().starts_with(TOPIC), "{failed}");
    let failed = Broadcaster::subscribe(closed(other), CAPACITY).expect_err("it is closed");
    assert!(matches!(failed, GossipError::Closed { .. }));
}

fn closed(gossip: Gossip) -> Gossip {
    gossip.close();
    gossip
}

#[test]
fn messages_published_before_close_are_delivered() {
    let [one, other] = pair();
    let hears = hear(&other, &one);
    let messages: Vec<_> = (0..=u8::MAX).map(|byte| vec![byte; 1 << 10]).collect();
    for message in &messages {
        let published = one.publish(TOPIC, message.clone());
        published.expect("it is open");
    }
    one.close();
    for message in messages {
        assert_eq!(hears.recv_timeout(PATIENCE), Ok(message));
    }
}

#[test]
fn restarted_publisher_reconnects_and_closed_subscriber_is_removed() {
    let (one, other) = (listener(), listener());
    let subscriber = open(other.0, one.1);
    let publisher = open(one.0, other.1);
    let hears = hear(&subscriber, &publisher);
    publisher.close();
    let again = TcpListener::bind(one.1).expect("it was given back");
    let publisher = open(again, other.1);
    assert!(publisher.wait_for_subscribers(TOPIC, 1, PATIENCE));
    publisher.publish(TOPIC, vec![1]).expect("it is open");
    assert_eq!(hears.recv_timeout(PATIENCE), Ok(vec![1]));

    subscriber.close();
    let gone = hears.recv_timeout(PATIENCE);
    assert_eq!(gone, Err(RecvTimeoutError::Disconnected));
    for _ in 0..1_000 {
        let published = publisher.publish(TOPIC, vec![0; 1 << 16]);
        published.expect("nobody holds it up");
    }
}

/// Checks spec requirement BRC-3.
#[test]
fn subscribe_fails_if_the_peer_does_not_answer() {
    let (_silent, peer) = listener();
    let (here, _) = listener();
    let gossip = Gossip::open(here, [peer], Duration::from_millis(50)).expect("it listens");
    let failed = Broadcaster::subscribe(gossip, CAPACITY).expect_err("nobody answers there");
    assert!(
        matches!(&failed, GossipError::Subscribe { peer: named, .. } if *named == peer),
        "{failed}"
    );
}

#[test]
fn close_unblocks_a_publication_waiting_for_a_subscriber() {
    let [one, other] = pair();
    // A handler that blocks, unlike the handler of a real broadcaster.
    let (stuck, release) = mpsc::sync_channel(0);
    let handler = move |message| drop(stuck.send(message));
    other
        .subscribe(TOPIC, Box::new(handler))
        .expect("its peer listens");
    assert!(one.wait_for_subscribers(TOPIC, 1, PATIENCE));
    let (published, publishes) = mpsc::channel();
    std::thread::scope(|scope| {
        let publisher = scope.spawn(|| {
            loop {
                // Publishes more than the operating system buffers for one connection.
                if let Err(failed) = one.publish(TOPIC, vec![0; 1 << 20]) {
                    return failed;
                }
                published.send(()).expect("the test waits");
            }
        });
        while publishes.recv_timeout(Duration::from_millis(500)).is_ok() {}
        one.close();
        let failed = publisher.join().expect("it ends");
        assert!(matches!(failed, GossipError::Closed { .. }));
    });
    drop(release);
}

#[test]
fn subscriber_retries_when_the_peer_closes_early_connections() {
    let (late, peer) = listener();
    let (here, _) = listener();
    let here = open(here, peer);
    thread::scope(|scope| {
        let hears = scope.spawn(|| {
            let (heard, hears) = mpsc::channel();
            let handler = move |message| drop(heard.send(message));
            here.subscribe(TOPIC, Box::new(handler)).expect("it comes");
            hears
        });
        for _ in 0..3 {
            drop(late.accept().expect("it is dialled again"));
        }
        let late = Gossip::open(late, [], PATIENCE).expect("it listens");
        assert!(late.wait_for_subscribers(TOPIC, 1, PATIENCE));
        late.publish(TOPIC, vec![7]).expect("it is open");
        let hears = hears.join().expect("it subscribed");
        assert_eq!(hears.recv_timeout(PATIENCE), Ok(vec![7]));
    });
}

/// Forwards bytes until the time `frozen`, then stops reading and writing without closing the connection.
fn pass(mut from: TcpStream, mut to: TcpStream, frozen: Option<Instant>) {
    thread::spawn(move || {
        let mut block = [0; 1 << 12];
        loop {
            match from.read(&mut block) {
                // The thread ends with the process.
                Ok(_) if frozen.is_some_and(|at| at <= Instant::now()) => loop {
                    thread::park();
                },
                Ok(0) | Err(_) => return,
                Ok(read) if to.write_all(&block[..read]).is_ok() => {}
                Ok(_) => return,
            }
        }
    });
}

#[test]
fn subscriber_reconnects_to_a_silently_lost_publisher() {
    let (there, at_there) = listener();
    let (way, entry) = listener();
    thread::spawn(move || {
        let mut freezes = Some(Instant::now() + Duration::from_secs(3));
        for near in way.incoming().flatten() {
            let far = TcpStream::connect(at_there).expect("it listens");
            let clone = |socket: &TcpStream| socket.try_clone().expect("descriptors");
            pass(clone(&near), clone(&far), freezes);
            pass(far, near, freezes.take());
        }
    });
    let there = Gossip::open(there, [], PATIENCE).expect("it listens");
    let (here, _) = listener();
    let here = open(here, entry);
    let hears = hear(&here, &there);
    let begun = Instant::now();
    let mut last = Instant::now();
    let mut was_frozen = false;
    // Publishes until messages arrive again after the freeze.
    loop {
        there.publish(TOPIC, vec![1]).expect("it is open");
        let heard = hears.try_iter().count() > 0;
        was_frozen |= last.elapsed() > Duration::from_secs(3);
        if heard && was_frozen {
            return;
        }
        if heard {
            last = Instant::now();
        }
        assert!(begun.elapsed() < PATIENCE, "frozen: {was_frozen}");
        sleep(Duration::from_millis(20));
    }
}

#[test]
fn stalled_subscriber_delays_others_only_once() {
    let runtime = tokio::runtime::Runtime::new().expect("threads");
    let _entered = runtime.enter();
    let [one, other] = pair();
    let hears = hear(&other, &one);
    let mut deaf = SubSocket::new();
    let address = one.address();
    runtime.block_on(async {
        let connected = deaf.connect(&format!("tcp://{address}")).await;
        connected.expect("it listens");
        deaf.subscribe(TOPIC).await.expect("it is connected");
    });
    assert!(one.wait_for_subscribers(TOPIC, 2, PATIENCE));
    thread::scope(|scope| {
        scope.spawn(|| {
            for byte in 0..100 {
                let published = one.publish(TOPIC, vec![byte; 1 << 20]);
                published.expect("it is open");
            }
        });
        for byte in 0..100 {
            assert_eq!(hears.recv_timeout(PATIENCE), Ok(vec![byte; 1 << 20]));
        }
    });
    assert!(one.wait_for_subscribers(TOPIC, 1, PATIENCE));
}

/// Earlier releases used ZeroMQ sockets as their transport.
#[test]
fn gossip_interoperates_with_zeromq_sockets() {
    let runtime = tokio::runtime::Runtime::new().expect("threads");
    let _entered = runtime.enter();
    let mut publisher = PubSocket::new();
    let bound = runtime.block_on(publisher.bind("tcp://127.0.0.1:0"));
    let Ok(Endpoint::Tcp(_, port)) = bound else {
        panic!("{bound:?}");
    };
    let (here, _) = listener();
    let gossip = open(here, SocketAddr::from(([127, 0, 0, 1], port)));
    let (heard, hears) = mpsc::channel();
    let handler = move |message| drop(heard.send(message));
    let subscribed = gossip.subscribe(TOPIC, Box::new(handler));
    subscribed.expect("the socket listens");
    let message = || {
        let mut frames = ZmqMessage::from(TOPIC);
        frames.push_back(vec![5; 300].into());
        frames
    };
    let begun = Instant::now();
    let first = loop {
        assert!(begun.elapsed() < PATIENCE);
        let sent = runtime.block_on(publisher.send(message()));
        sent.expect("it is open");
        if let Ok(message) = hears.recv_timeout(Duration::from_millis(50)) {
            break message;
        }
    };
    assert_eq!(first, [5; 300]);

    let mut subscriber = SubSocket::new();
    let address = gossip.address();
    runtime.block_on(async {
        let connected = subscriber.connect(&format!("tcp://{address}")).await;
        connected.expect("it listens");
        let subscribed = subscriber.subscribe(TOPIC).await;
        subscribed.expect("it is connected");
    });
    assert!(gossip.wait_for_subscribers(TOPIC, 1, PATIENCE));
    gossip.publish(TOPIC, vec![6; 300]).expect("it is open");
    let heard = runtime.block_on(subscriber.recv()).expect("it comes");
    let parts: Vec<_> = heard.into_vec().iter().map(|part| part.to_vec()).collect();
    assert_eq!(parts, [TOPIC.as_bytes().to_vec(), vec![6; 300]]);
}
