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
//! Messages that a subscriber misses without a connection are not repeated, but a broadcaster counts them as `missed`.
//!
//! Peers are not authenticated, so all addresses must be loopback addresses, unless [`Options`] asks for
//! [`Access::Open`]. The options also limit the number of subscribers and the size of a message.
//!
//! Source: `docs/spec/broadcast.md`, BRC-3, BRC-4, BRC-9 and BRC-10; RFC 29 of ZeroMQ for publish and subscribe.
//!
//! # Example
//!
//! ```
//! use std::net::TcpListener;
//! use std::time::Duration;
//!
//! use concord_adapters::gossip::Gossip;
//! use concord_broadcast::{Broadcaster, CAPACITY, TOPIC};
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

mod losses;
mod start;
mod subscribers;
mod zmtp;

use std::fmt;
use std::io::{self, BufReader, Write as _};
use std::iter;
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread::{JoinHandle, sleep};
use std::time::{Duration, Instant};

use concord_broadcast::PubSub;
use thiserror::Error;

use crate::net::dialer::require_loopback;
use crate::net::listener::{Listener, Service};
use crate::net::sockets::{Permit, Sockets};
use crate::threads::{Stop, join_all, locked, spawn};
use losses::{Cursor, POSITION, Position};
use start::Start;
use subscribers::{Subscribers, prepare};

pub use crate::net::Access;

/// The interval between heartbeats to the subscribers that ask for them.
pub const HEARTBEAT: Duration = Duration::from_secs(2);

/// The maximum time that a subscriber may read nothing, keep other subscribers waiting, or delay [`Gossip::close`]. It is
/// then disconnected.
pub const STALL: Duration = Duration::from_secs(5);

/// The maximum size of a topic, in bytes.
pub const MAX_TOPIC: usize = zmtp::MAX_CONTROL - 1;

/// The heartbeat topic. Other ZeroMQ publishers do not use it, and may stay silent indefinitely.
const ALIVE: &[u8] = b"\0concord/alive";

/// The initial and the maximum pause between attempts to reach a peer. The pause doubles after each failure.
const PAUSES: [Duration; 2] = [Duration::from_millis(20), Duration::from_secs(1)];

/// The limits of a transport.
///
/// ```
/// use concord_adapters::gossip::{Access, Options};
///
/// let trusted_network = Options { access: Access::Open, ..Options::default() };
/// assert_eq!(trusted_network.connections, 256);
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Options {
    /// [`Access::Loopback`] by default.
    pub access: Access,
    /// The maximum number of incoming connections, 256 by default. A further one replaces one in its handshake, or is
    /// closed. Each takes two threads and three file descriptors.
    pub connections: usize,
    /// The maximum size of a message in bytes, 64 MiB by default. A larger one cannot be published, and ends the
    /// connection on which it arrives.
    pub message_bytes: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            access: Access::Loopback,
            connections: 256,
            message_bytes: 64 << 20,
        }
    }
}

/// An error opening or using a transport.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum GossipError {
    /// The listener or a peer has an address that [`Access::Loopback`] does not allow.
    #[error(
        "{address} is not a loopback address, and gossip does not authenticate its peers; on a trusted network, \
         pass `Access::Open` to `Gossip::open_with`; nothing was opened"
    )]
    NotLoopback { address: SocketAddr },
    /// A message exceeds [`Options::message_bytes`], or a topic exceeds [`MAX_TOPIC`].
    #[error("the {part} has {size} bytes, expected at most {limit}; nothing was sent")]
    TooLarge {
        /// Either `"message"` or `"topic"`.
        part: &'static str,
        size: usize,
        limit: usize,
    },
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
    message_bytes: usize,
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
    /// If an address is not a loopback address, or the listener cannot be served.
    pub fn open(
        listener: TcpListener,
        peers: impl Into<Box<[SocketAddr]>>,
        patience: Duration,
    ) -> Result<Self, GossipError> {
        Self::open_with(listener, peers, patience, Options::default())
    }

    /// Like [`Gossip::open`], with other limits than the default ones.
    ///
    /// # Errors
    /// If `options` does not allow an address, or the listener cannot be served.
    pub fn open_with(
        listener: TcpListener,
        peers: impl Into<Box<[SocketAddr]>>,
        patience: Duration,
        options: Options,
    ) -> Result<Self, GossipError> {
        let failed =
            |address: String| move |source: io::Error| GossipError::Listen { address, source };
        let address = listener.local_addr();
        let address = address.map_err(failed("the listener".to_owned()))?;
        let peers: Box<[SocketAddr]> = peers.into();
        let mut addresses = iter::once(&address).chain(&peers);
        if options.access == Access::Loopback
            && let Some(&address) = addresses.find(|address| require_loopback(address).is_err())
        {
            return Err(GossipError::NotLoopback { address });
        }
        let incarnation = getrandom::u64().map_err(io::Error::from);
        let incarnation = incarnation.map_err(failed(address.to_string()))?;
        let shared = Arc::new(Shared {
            peers,
            message_bytes: options.message_bytes,
            subscribers: Arc::new(Subscribers::new(incarnation)),
            outgoing: Sockets::new(usize::MAX),
            stop: Stop::default(),
        });
        let listener = Listener::start(listener, options.connections, shared.clone());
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

    /// Waits until `topic` has at least `count` subscribers, including ZeroMQ subscribers of a prefix. Returns `false` if
    /// the timeout `patience` expires first. A message reaches only the subscribers that exist when it is published.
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
        self.subscribe_with_losses(topic, handler, Box::new(drop))
    }

    /// Reports the messages that a peer has published while it was not connected. If their number is unknown, as after
    /// a crash of the peer, or if it is a ZeroMQ socket, reports at least one.
    fn subscribe_with_losses(
        &self,
        topic: &str,
        handler: Box<Handler>,
        on_loss: Box<LossHandler>,
    ) -> Result<(), GossipError> {
        check_size("topic", topic.len(), MAX_TOPIC)?;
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
        let subscription = Arc::new(Subscription {
            topic: topic.to_owned(),
            handler,
            on_loss,
        });
        {
            // No thread may call the handler before all have started, and before `close` can join them.
            let mut threads = locked(&self.threads);
            let mut progress = start.progress();
            for (index, &peer) in shared.peers.iter().enumerate() {
                let shared = Arc::clone(shared);
                let start = Arc::clone(&start);
                let subscription = Arc::clone(&subscription);
                let thread = spawn("subscription", move || {
                    shared.listen(index, &subscription, &start);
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
        check_size("topic", topic.len(), MAX_TOPIC)?;
        check_size("message", message.len(), self.shared.message_bytes)?;
        match self.shared.subscribers.publish(topic, &message) {
            true => Ok(()),
            false => Err(closed(topic)),
        }
    }
}

fn check_size(part: &'static str, size: usize, limit: usize) -> Result<(), GossipError> {
    if size > limit {
        return Err(GossipError::TooLarge { part, size, limit });
    }
    Ok(())
}

fn closed(topic: &str) -> GossipError {
    let topic = topic.to_owned();
    GossipError::Closed { topic }
}

/// The callback for the messages of a subscription.
type Handler = dyn Fn(Vec<u8>) + Send + Sync;

/// The callback for the number of messages that a subscription has lost.
type LossHandler = dyn Fn(u64) + Send + Sync;

struct Subscription {
    topic: String,
    handler: Box<Handler>,
    on_loss: Box<LossHandler>,
}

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

    fn serve(&self, socket: TcpStream, _: SocketAddr, permit: &Permit) {
        // A subscriber whose connection fails subscribes again.
        let _ = self.subscribers.serve(socket, permit);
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
        // The request for positions comes first, so that the position precedes the topic's first message.
        let topics = [POSITION, topic.as_bytes(), ALIVE].map(|topic| [b"\x01", topic].concat());
        let subscriptions = topics.map(|topic| zmtp::message(&[&topic]));
        socket.write_all(&subscriptions.concat())?;
        // No timeout until the first heartbeat: this publisher may never send any.
        socket.set_read_timeout(None)?;
        Ok((socket, permit))
    }

    /// Passes the messages of the peer with this index to a subscription, and dials it as often as needed. Ends if the
    /// start fails or the transport is closed.
    fn listen(&self, index: usize, subscription: &Subscription, start: &Start) {
        let [shortest, longest] = PAUSES;
        let mut pause = shortest;
        let mut cursor = Cursor::Joining;
        while let Some(timeout) = start.next_timeout() {
            let attempt = self.subscribe(self.peers[index], &subscription.topic, timeout);
            if matches!(cursor, Cursor::Joining) && start.progress().has_succeeded {
                cursor = Cursor::BeforeFirst;
            }
            if let Some((socket, _permit)) = start.record(index, attempt) {
                // Any error only means that the connection has ended.
                let _ = subscription.pass_on(&socket, self.message_bytes, &mut cursor);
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

impl Subscription {
    /// Passes on the losses before a connection, and then its messages until it ends or one exceeds `limit`.
    fn pass_on(&self, socket: &TcpStream, limit: usize, cursor: &mut Cursor) -> io::Result<()> {
        let mut from = BufReader::with_capacity(1 << 16, socket);
        let reply = |pong: &[u8]| {
            // A publisher that has closed may have left messages, so reading goes on. Nothing may follow half a frame.
            let mut socket = socket;
            if socket.write_all(pong).is_err() {
                let _ = socket.shutdown(Shutdown::Write);
            }
        };
        let mut has_resumed = false;
        loop {
            let first = zmtp::receive(&mut from, zmtp::MAX_CONTROL, reply)?;
            // ZeroMQ subscriptions match by prefix, so compare the whole topic.
            let is_wanted = first.has_more && first.body == self.topic.as_bytes();
            let position = Position::decode(&first.body).filter(|_| !first.has_more);
            if !has_resumed && (is_wanted || position.is_some()) {
                has_resumed = true;
                match cursor.resume(position) {
                    0 => {}
                    lost => (self.on_loss)(lost),
                }
            }
            let mut message = None;
            let (mut parts, mut has_more) = (1_u64, first.has_more);
            while has_more {
                let part = zmtp::receive(&mut from, limit, reply)?;
                (parts, has_more) = (parts + 1, part.has_more);
                message = Some(part.body);
            }
            match message {
                Some(message) if parts == 2 && is_wanted => {
                    cursor.advance();
                    (self.handler)(message);
                }
                None if first.body == ALIVE => socket.set_read_timeout(Some(3 * HEARTBEAT))?,
                None if first.body == POSITION && has_resumed => *cursor = Cursor::BeforeFirst,
                _ => {}
            }
        }
    }
}
