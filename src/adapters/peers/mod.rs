//! Connections between the nodes of a cluster: publish-subscribe messages, and requests to one peer.
//!
//! A node dials each peer twice, once to subscribe and once for requests, and redials whenever a connection ends.
//! Nothing is relayed.
//!
//! A dead, slow or hostile peer delays no other. Each subscriber (*listener*) has its own queue, which drops the oldest
//! messages when full. Publishers send a heartbeat every [`Limits::heartbeat`], and count as lost after three missed
//! ones. Without an [`Identity`], peers are not authenticated and only loopback addresses are allowed.

mod calls;
mod dialer;
mod link;
mod listeners;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread::JoinHandle;
use std::time::Duration;

use concord_systems::broadcast::PubSub;
use socket2::SockRef;
use thiserror::Error;

pub use crate::net::tls::{ConnectionError, Identity, IdentityError, Peer, Timeouts};

use crate::cluster::{ClusterError, ClusterName};
use crate::net::dialer::exposed;
use crate::net::listener::{Listener, Service};
use crate::net::sockets::{Permit, Sockets, enable_keepalive};
use crate::net::tls::failed;
use crate::threads::{Stop, join_all, locked};
use calls::Calls;
pub(crate) use dialer::Attempt;
pub(crate) use link::{Link, MAX_FRAME};
use listeners::Listeners;

/// The configuration of a node's peer connections.
#[derive(Debug)]
pub struct Config {
    /// The node's name, which is sent to peers.
    pub name: String,
    /// The socket on which peers connect.
    pub listener: TcpListener,
    /// The other nodes, by name.
    pub peers: BTreeMap<String, Peer>,
    /// The node's TLS identity. Without one, only loopback addresses are allowed.
    pub identity: Option<Identity>,
    pub limits: Limits,
}

/// The resource limits and timeouts of peer connections.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The timeouts of each connection.
    pub timeouts: Timeouts,
    /// The interval between heartbeats on a subscription.
    pub heartbeat: Duration,
    /// The maximum number of incoming connections. A further one replaces one in its handshake, or is closed.
    pub connections: usize,
    /// The pause after the first failed attempt to reach a peer. It doubles after each further failure.
    pub pause: Duration,
    /// The maximum pause between attempts to reach a peer.
    pub longest_pause: Duration,
    /// The maximum number of queued messages per subscriber. The oldest are dropped first.
    pub queue: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            timeouts: Timeouts::default(),
            heartbeat: Duration::from_secs(5),
            connections: 256,
            pause: Duration::from_millis(100),
            longest_pause: Duration::from_secs(5),
            queue: 1024,
        }
    }
}

/// A diagnostic event on a peer connection. Only `Refused` requires action.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// An incoming connection failed.
    Incoming {
        /// The remote address.
        from: SocketAddr,
        error: &'a ConnectionError,
    },
    /// Connections cannot be accepted for now.
    Accept(&'a io::Error),
    /// The subscription to a peer failed. Reported once until the peer is reached again.
    Lost {
        peer: &'a str,
        error: &'a ConnectionError,
    },
    /// The subscription to a peer was established.
    Reached { peer: &'a str },
    /// A peer of another cluster was refused. Not repeated when either side dials again.
    Refused {
        /// The peer's configured name, or its IP address if it dialed this node.
        peer: &'a str,
        error: &'a ClusterError,
    },
}

/// An error setting up peer connections. Nothing was changed.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum PeersError {
    /// The listener has no address, or its thread could not be spawned.
    #[error("cannot listen: {0}; nothing was changed")]
    Listen(io::Error),
    /// A non-loopback address is configured without certificates.
    #[error(
        "{address} is not a loopback address: remote peers need certificates (root, certificate and key); \
         nothing was changed"
    )]
    Exposed {
        /// The address of the listener or of a peer.
        address: String,
    },
    /// The node's name is invalid.
    #[error(
        "invalid node name {0:?}: expected up to 255 characters on one line; nothing was changed"
    )]
    Name(String),
}

/// The handler for peers' requests to this node.
pub trait Served: Send + Sync + 'static {
    /// Returns the answer to a peer's request, if there is one.
    fn answer(&self, question: &[u8]) -> Option<Vec<u8>>;

    /// Returns the first message to send to a new subscriber, if there is one.
    fn greeting(&self) -> Option<Vec<u8>>;
}

/// A handler that takes over a connection when a request asks to switch to another protocol.
pub(crate) trait Upgrade: Send + Sync + 'static {
    /// If `question` asks for this handler's protocol, serves the connection to its end and returns `true`.
    fn take_over(&self, question: &[u8], link: &mut Link) -> bool;
}

type EventHandler = dyn Fn(Event<'_>) + Send + Sync;
type Handler = dyn Fn(Vec<u8>) + Send + Sync;

/// A node's connections to and from its peers, which are kept open until [`Peers::stop`].
pub struct Peers {
    shared: Arc<Shared>,
    listener: Listener,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

/// The maximum number of refusals that are remembered in order not to repeat them.
const MAX_REFUSALS: usize = 256;

struct Shared {
    name: String,
    /// The name of the node's cluster, if it has one. Handshakes wait until [`Peers::open`] sets it.
    cluster: OnceLock<Option<ClusterName>>,
    /// The reported refusals, each as the peer and the reason.
    refusals: Mutex<BTreeSet<(String, String)>>,
    peers: BTreeMap<String, Peer>,
    identity: Option<Identity>,
    limits: Limits,
    served: Box<dyn Served>,
    upgrade: Option<Box<dyn Upgrade>>,
    tell: Box<EventHandler>,
    listeners: Listeners,
    calls: Calls,
    outgoing: Arc<Sockets>,
    stop: Stop,
}

impl Peers {
    /// Starts accepting peers. Subscriptions to them begin with [`PubSub::subscribe`]. `tell` receives events on any
    /// thread, and must return quickly.
    ///
    /// # Errors
    /// See [`PeersError`].
    pub fn start(
        config: Config,
        served: impl Served,
        tell: impl Fn(Event<'_>) + Send + Sync + 'static,
    ) -> Result<Self, PeersError> {
        let peers = Self::start_with(config, Box::new(served), None, Box::new(tell))?;
        peers.open(None);
        Ok(peers)
    }

    /// Lets handshakes proceed under this cluster name, which a node knows only once its store is open.
    pub(crate) fn open(&self, cluster: Option<ClusterName>) {
        self.shared.cluster.get_or_init(|| cluster);
    }

    pub(crate) fn start_with(
        config: Config,
        served: Box<dyn Served>,
        upgrade: Option<Box<dyn Upgrade>>,
        tell: Box<EventHandler>,
    ) -> Result<Self, PeersError> {
        let address = config.listener.local_addr().map_err(PeersError::Listen)?;
        for name in config.peers.keys().chain([&config.name]) {
            if name.is_empty() || name.len() > 255 || name.contains(char::is_control) {
                return Err(PeersError::Name(name.clone()));
            }
        }
        if config.identity.is_none()
            && let Some(address) = exposed(
                address,
                config.peers.values().map(|peer| peer.address.as_str()),
            )
        {
            return Err(PeersError::Exposed { address });
        }
        let shared = Arc::new(Shared {
            name: config.name,
            cluster: OnceLock::new(),
            refusals: Mutex::default(),
            peers: config.peers,
            identity: config.identity,
            served,
            upgrade,
            tell,
            listeners: Listeners::new(config.limits.queue),
            calls: Calls::default(),
            outgoing: Sockets::new(usize::MAX),
            limits: config.limits,
            stop: Stop::default(),
        });
        let listener = Listener::start(config.listener, config.limits.connections, shared.clone());
        Ok(Self {
            shared,
            listener: listener.map_err(PeersError::Listen)?,
            threads: Mutex::default(),
        })
    }

    /// Returns the address that the node listens on.
    pub fn address(&self) -> SocketAddr {
        self.listener.address
    }

    /// Returns the names of the configured peers.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.shared.peers.keys().map(String::as_str)
    }

    /// Sends a request to a peer, and waits for the answer. Returns `None` if it has none or is not reached in time.
    pub fn ask(&self, peer: &str, question: &[u8]) -> Option<Vec<u8>> {
        self.shared.ask(peer, question)
    }

    /// Queues a message for all current subscribers to `topic`, without blocking.
    pub fn say(&self, topic: &str, message: Vec<u8>) {
        self.shared.listeners.publish(topic, &Arc::new(message));
    }

    /// Returns the number of current subscribers, and the number of messages dropped because one read too slowly.
    pub fn listeners(&self) -> (usize, u64) {
        self.shared.listeners.counts()
    }

    /// Returns whether `topic` has any subscribers.
    pub(crate) fn has_listeners(&self, topic: &str) -> bool {
        self.shared.listeners.has_any(topic)
    }

    /// Counts one more subscriber to `topic`, until the returned guard is dropped.
    pub(crate) fn count_listener(&self, topic: &str) -> impl Drop + use<'_> {
        self.shared.listeners.admit(topic)
    }

    /// Returns the peers that this node is currently subscribed to.
    pub fn heard(&self) -> Vec<&str> {
        let names = self.shared.peers.keys().map(String::as_str);
        names
            .filter(|name| self.shared.calls.is_heard(name))
            .collect()
    }

    /// Closes all connections, and waits for their threads to end. Idempotent.
    pub fn stop(&self) {
        let shared = &self.shared;
        shared.stop.set();
        shared.listeners.close();
        self.listener.disconnect();
        shared.outgoing.close();
        // Releases the handshakes that wait, after their sockets are closed.
        self.open(None);
        self.listener.join();
        join_all(&self.threads);
    }
}

impl PubSub<Vec<u8>> for Peers {
    type Error = io::Error;

    /// Subscribes at every peer, and resubscribes after a reconnect. `handler` must return quickly.
    fn subscribe(&self, topic: &str, handler: Box<Handler>) -> io::Result<()> {
        let handler: Arc<Handler> = handler.into();
        for peer in self.shared.peers.keys() {
            let (handler, topic) = (Arc::clone(&handler), topic.to_owned());
            self.keep_dialing(peer, true, move |attempt| {
                let (mut link, _permit) = attempt.listen(&topic)?;
                let _heard = attempt.succeeded();
                loop {
                    if let Some(message) = link.read()? {
                        handler(message);
                    }
                }
            })?;
        }
        Ok(())
    }

    /// Queues a message for all current subscribers to `topic`, as [`Peers::say`] does. Never fails.
    fn publish(&self, topic: &str, message: Vec<u8>) -> io::Result<()> {
        self.say(topic, message);
        Ok(())
    }
}

impl Shared {
    /// Checks the cluster name that a peer sent, which is empty if it has none. Reports each distinct refusal once.
    fn check_cluster(&self, peer: &str, theirs: &str) -> Result<(), ConnectionError> {
        let Err(error) = ClusterName::admit(self.cluster.wait().as_ref(), theirs.as_bytes()) else {
            return Ok(());
        };
        let mut refusals = locked(&self.refusals);
        if refusals.len() == MAX_REFUSALS {
            refusals.clear();
        }
        if refusals.insert((peer.to_owned(), error.to_string())) && !self.stop.is_set() {
            (self.tell)(Event::Refused {
                peer,
                error: &error,
            });
        }
        Err(ConnectionError::Cluster(error))
    }
}

impl Service for Shared {
    fn stop(&self) -> &Stop {
        &self.stop
    }

    fn admit(&self, sockets: &Arc<Sockets>, socket: &TcpStream) -> io::Result<Permit> {
        admit(sockets, socket)
    }

    fn serve(&self, socket: TcpStream, from: SocketAddr, permit: &Permit) {
        if let (Err(error), false) = (&self.dispatch(socket, from, permit), self.stop.is_set())
            && !matches!(error, ConnectionError::Cluster(_))
        {
            (self.tell)(Event::Incoming { from, error });
        }
    }

    fn rejected(&self, from: SocketAddr, error: io::Error) {
        let error = &failed("accepting a connection")(error);
        (self.tell)(Event::Incoming { from, error });
    }

    fn accept_failed(&self, error: &io::Error) {
        (self.tell)(Event::Accept(error));
        self.stop.pause(self.limits.pause);
    }
}

/// Registers a connection with keepalive, without which a sender would not notice a dead peer for many minutes.
fn admit(sockets: &Arc<Sockets>, socket: &TcpStream) -> io::Result<Permit> {
    enable_keepalive(&SockRef::from(socket))?;
    sockets.admit(socket)
}

impl fmt::Debug for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Peers");
        fields
            .field("address", &self.listener.address)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepted_connection_enables_keepalive() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("it is bound");
        let socket = TcpStream::connect(address).expect("it listens");
        let is_noticed = || SockRef::from(&socket).keepalive().expect("readable");
        assert!(!is_noticed());
        let _permit = admit(&Sockets::new(1), &socket).expect("there is room");
        assert!(is_noticed());
    }
}
