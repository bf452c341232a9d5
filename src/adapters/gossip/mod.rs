//! The transport of the broadcaster: publish and subscribe over TCP, with the framing of ZeroMQ.
//!
//! A node listens at one address, where others subscribe, and subscribes at the addresses of its
//! peers. Per peer and direction there is one connection, so messages of one publisher arrive in the
//! order of their publications and without gaps while the connection lasts. Nothing is relayed.
//!
//! A slow subscriber applies backpressure to its publisher, so queues stay bounded on both sides. While connections
//! hold, only the broadcaster drops messages, and it counts them.
//!
//! One bad peer does not stop the others. A subscriber is disconnected if it reads nothing for [`STALL`], or if it keeps
//! other subscribers waiting for that long in total before it has caught up. A publisher that is silent for three times
//! [`HEARTBEAT`] is disconnected. A publisher that is down, at the start or later, is subscribed to once it answers.
//! Messages that a subscriber misses without a connection are neither repeated nor counted.
//!
//! Peers are trusted: they are not authenticated, and a message may have any size.
//!
//! Source: `docs/spec/broadcast.md`, BRC-3 and BRC-4; RFC 29 of ZeroMQ for publish and subscribe.
//!
//! # Example
//!
//! ```
//! use std::net::TcpListener;
//! use std::time::Duration;
//!
//! use concord_adapters::gossip::Gossip;
//! use concord_systems::broadcast::{Broadcaster, CAPACITY, TOPIC};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! // Usually two processes. Each listens before either subscribes.
//! let (here, there) = (TcpListener::bind("127.0.0.1:0")?, TcpListener::bind("127.0.0.1:0")?);
//! let (to_here, to_there) = (here.local_addr()?, there.local_addr()?);
//! let patience = Duration::from_secs(30);
//! let here = Gossip::open(here, [to_there], patience)?;
//! let there = Gossip::open(there, [to_here], patience)?;
//!
//! let here = Broadcaster::subscribe(here, CAPACITY)?;
//! let there = Broadcaster::subscribe(there, CAPACITY)?;
//! assert!(there.publisher().wait_for_subscribers(TOPIC, 1, patience));
//!
//! there.broadcast(b"head moved".to_vec())?;
//! assert_eq!(here.inbox().blocking_take()?.message, b"head moved");
//!
//! here.inbox().cancel();
//! here.publisher().close();
//! # Ok(())
//! # }
//! ```

mod start;
mod subscribers;
mod zmtp;

use std::fmt;
use std::io::{self, BufReader, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread::{JoinHandle, sleep};
use std::time::{Duration, Instant};

use concord_systems::broadcast::PubSub;
use thiserror::Error;

use crate::net::listener::{Listener, Service};
use crate::net::sockets::{Permit, Sockets};
use crate::threads::{Stop, join_all, locked, spawn};
use start::Start;
use subscribers::{Subscribers, prepare};

/// The interval between heartbeats to the subscribers that ask for them.
pub const HEARTBEAT: Duration = Duration::from_secs(2);

/// The maximum time that a subscriber may read nothing, keep other subscribers waiting, or delay [`Gossip::close`]. It is
/// then disconnected.
pub const STALL: Duration = Duration::from_secs(5);

/// The heartbeat topic. Other ZeroMQ publishers do not use it, and may stay silent indefinitely.
const ALIVE: &str = "\0concord/alive";

/// The initial and the maximum pause between attempts to reach a peer. The pause doubles after each failure.
const PAUSES: [Duration; 2] = [Duration::from_millis(20), Duration::from_secs(1)];

/// An error opening or using a transport.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum GossipError {
    /// The listener or its thread could not be set up.
    #[error("{address}: could not listen: {source}; nothing was opened")]
    Listen { address: String, source: io::Error },
    /// No peer was reached in time. The error names the first one.
    #[error("{peer}: could not subscribe to {topic}: {source}; nothing was subscribed to")]
    Subscribe {
        peer: SocketAddr,
        topic: String,
        source: io::Error,
    },
    /// The transport is closed.
    #[error(
        "{topic}: the transport was closed before or meanwhile; nothing was subscribed to, and a \
         message whose publication had begun may or may not have left"
    )]
    Closed {
        /// The topic of the failed call.
        topic: String,
    },
}

/// A publish-subscribe endpoint. It serves its connections on its own threads until it is closed or dropped. Every
/// method blocks, so none may be called from a handler or an asynchronous task.
pub struct Gossip {
    shared: Arc<Shared>,
    listener: Listener,
    patience: Duration,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

struct Shared {
    peers: Box<[SocketAddr]>,
    subscribers: Arc<Subscribers>,
    outgoing: Arc<Sockets>,
    stop: Stop,
}

impl fmt::Debug for Gossip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Gossip");
        fields.field("peers", &self.shared.peers);
        fields.field("closed", &self.shared.stop.is_set());
        fields.finish_non_exhaustive()
    }
}

impl Gossip {
    /// Accepts subscribers on `listener`. This node's subscriptions go to `peers`, and fail if none of them answers
    /// within `patience`.
    ///
    /// # Errors
    /// If the listener cannot be served.
    pub fn open(
        listener: TcpListener,
        peers: impl Into<Box<[SocketAddr]>>,
        patience: Duration,
    ) -> Result<Self, GossipError> {
        let failed =
            |address: String| move |source: io::Error| GossipError::Listen { address, source };
        let address = listener.local_addr();
        let address = address.map_err(failed("the listener".to_owned()))?;
        let shared = Arc::new(Shared {
            peers: peers.into(),
            subscribers: Arc::default(),
            outgoing: Sockets::new(usize::MAX),
            stop: Stop::default(),
        });
        let listener = Listener::start(listener, usize::MAX, shared.clone());
        Ok(Self {
            shared,
            listener: listener.map_err(failed(address.to_string()))?,
            patience,
            threads: Mutex::default(),
        })
    }

    /// Returns the address on which subscribers connect.
    pub fn address(&self) -> SocketAddr {
        self.listener.address
    }

    /// Waits until `topic` has at least `count` subscribers. Returns `false` if the timeout `patience` expires first. A
    /// message reaches only the subscribers that exist when it is published.
    pub fn wait_for_subscribers(&self, topic: &str, count: u64, patience: Duration) -> bool {
        let begun = Instant::now();
        while self.shared.subscribers.count(topic) < count {
            if begun.elapsed() > patience {
                return false;
            }
            sleep(Duration::from_millis(1));
        }
        true
    }

    /// Ends all subscriptions, connections and blocked publications. On return, no handler is running, and all
    /// published messages have been sent, except to subscribers that did not take them within [`STALL`]. Idempotent.
    pub fn close(&self) {
        let shared = &self.shared;
        shared.stop.set();
        shared.outgoing.close();
        shared.subscribers.close();
        // The remaining connections are too slow, or have not finished their greeting.
        self.listener.disconnect();
        self.listener.join();
        join_all(&self.threads);
    }
}

impl Drop for Gossip {
    fn drop(&mut self) {
        self.close();
    }
}

impl PubSub<Vec<u8>> for Gossip {
    type Error = GossipError;

    /// Subscribes at all peers at once, and keeps retrying those that are down or disconnect. Returns once one peer has
    /// answered, and waits at most a second for the others. Fails if there are peers, but none answers in time.
    ///
    /// `handler` blocks its peer's connection, so it must return immediately and must not call this transport.
    fn subscribe(&self, topic: &str, handler: Box<Handler>) -> Result<(), GossipError> {
        let shared = &self.shared;
        if shared.stop.is_set() {
            return Err(closed(topic));
        }
        let Some(&first) = shared.peers.first() else {
            return Ok(());
        };
        let failed = |peer, source: io::Error| {
            if shared.stop.is_set() {
                return closed(topic);
            }
            GossipError::Subscribe {
                peer,
                topic: topic.to_owned(),
                source,
            }
        };
        let start = Arc::new(Start::new(shared.peers.len(), self.patience));
        let handler: Arc<Handler> = handler.into();
        {
            // No thread may call the handler before all have started, and before `close` can join them.
            let mut threads = locked(&self.threads);
            let mut progress = start.progress();
            for (index, &peer) in shared.peers.iter().enumerate() {
                let shared = Arc::clone(shared);
                let start = Arc::clone(&start);
                let topic = topic.to_owned();
                let handler = Arc::clone(&handler);
                let thread = spawn("subscription", move || {
                    shared.listen(index, &topic, &start, &*handler);
                });
                progress.has_failed = thread.is_err();
                threads.push(thread.map_err(|source| failed(peer, source))?);
            }
        }
        let started = start.wait(&shared.stop);
        started.map_err(|source| failed(first, source))
    }

    /// Queues a message for all current subscribers, if any. Blocks while one of their queues is full, which delays
    /// the other subscribers by at most [`STALL`].
    fn publish(&self, topic: &str, message: Vec<u8>) -> Result<(), GossipError> {
        match self.shared.subscribers.publish(topic, &message) {
            true => Ok(()),
            false => Err(closed(topic)),
        }
    }
}

fn closed(topic: &str) -> GossipError {
    let topic = topic.to_owned();
    GossipError::Closed { topic }
}

/// The callback for the messages of a subscription.
type Handler = dyn Fn(Vec<u8>) + Send + Sync;

/// A connection to a publisher, and the permit that counts it among the open sockets.
type Publisher = (TcpStream, Permit);

impl Service for Shared {
    fn stop(&self) -> &Stop {
        &self.stop
    }

    fn admit(&self, sockets: &Arc<Sockets>, socket: &TcpStream) -> io::Result<Permit> {
        prepare(socket, STALL)?;
        sockets.admit(socket)
    }

    fn serve(&self, socket: TcpStream, _: SocketAddr, _: &Permit) {
        // A subscriber whose connection fails subscribes again.
        let _ = self.subscribers.serve(socket);
    }

    fn rejected(&self, _: SocketAddr, _: io::Error) {
        self.stop.pause(PAUSES[0]);
    }

    fn accept_failed(&self, _: &io::Error) {
        self.stop.pause(PAUSES[0]);
    }
}

impl Shared {
    fn subscribe(&self, peer: SocketAddr, topic: &str, left: Duration) -> io::Result<Publisher> {
        let mut socket = TcpStream::connect_timeout(&peer, left)?;
        prepare(&socket, left)?;
        let permit = self.outgoing.admit(&socket)?;
        zmtp::shake_hands(&mut socket, "SUB", ["PUB", "XPUB"])?;
        let topics = [topic, ALIVE].map(|topic| [b"\x01", topic.as_bytes()].concat());
        let subscriptions = topics.map(|topic| zmtp::message(&[&topic]));
        socket.write_all(&subscriptions.concat())?;
        // No timeout until the first heartbeat: this publisher may never send any.
        socket.set_read_timeout(None)?;
        Ok((socket, permit))
    }

    /// Passes the messages of the peer with this index to `handler`, and dials it as often as needed. Ends if the start
    /// fails or the transport is closed.
    fn listen(&self, index: usize, topic: &str, start: &Start, handler: &Handler) {
        let [shortest, longest] = PAUSES;
        let mut pause = shortest;
        while let Some(timeout) = start.next_timeout() {
            let attempt = self.subscribe(self.peers[index], topic, timeout);
            if let Some((socket, _permit)) = start.record(index, attempt) {
                // Any error only means that the connection has ended.
                let _ = pass_on(&socket, topic, handler);
                pause = shortest;
            }
            if !self.stop.pause(pause) {
                break;
            }
            pause = (2 * pause).min(longest);
        }
        start.wake();
    }
}

/// Passes every message on `topic` to `handler` until the connection ends.
fn pass_on(socket: &TcpStream, topic: &str, handler: &Handler) -> io::Result<()> {
    let mut from = BufReader::with_capacity(1 << 16, socket);
    let reply = |pong: &[u8]| {
        // A publisher that has closed may have left messages, so reading goes on. Nothing may follow half a frame.
        let mut socket = socket;
        if socket.write_all(pong).is_err() {
            let _ = socket.shutdown(Shutdown::Write);
        }
    };
    loop {
        let first = zmtp::receive(&mut from, reply)?;
        let mut message = None;
        let (mut parts, mut has_more) = (1, first.has_more);
        while has_more {
            let part = zmtp::receive(&mut from, reply)?;
            (parts, has_more) = (parts + 1, part.has_more);
            message = Some(part.body);
        }
        match message {
            // ZeroMQ subscriptions match by prefix, so compare the whole topic.
            Some(message) if parts == 2 && first.body == topic.as_bytes() => handler(message),
            None if first.body == ALIVE.as_bytes() => {
                socket.set_read_timeout(Some(3 * HEARTBEAT))?;
            }
            _ => {}
        }
    }
}
