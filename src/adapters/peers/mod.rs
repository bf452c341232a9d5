//! Connections between the counter nodes of a cluster.
//!
//! A node dials each peer, and dials again whenever a connection ends. Each connection has a thread of its own, so a
//! dead or slow peer delays no other. Without an [`Identity`], peers are not authenticated and only loopback addresses
//! are allowed.

mod dialer;
mod link;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread::JoinHandle;
use std::time::Duration;

use socket2::SockRef;
use thiserror::Error;

pub use crate::net::tls::{ConnectionError, Identity, IdentityError, Peer, Timeouts};

use crate::cluster::{ClusterError, ClusterName};
use crate::net::dialer::exposed;
use crate::net::listener::{Listener, Service};
use crate::net::sockets::{Permit, Sockets, enable_keepalive};
use crate::net::tls::failed;
use crate::threads::{Stop, join_all, locked};
pub(crate) use dialer::Attempt;
use link::{ASK, UNKNOWN};
pub(crate) use link::{Link, MAX_FRAME};

/// The configuration of a node's peer connections.
#[derive(Debug)]
pub(crate) struct Config {
    /// The node's name, which is sent to peers.
    pub(crate) name: String,
    /// The socket on which peers connect.
    pub(crate) listener: TcpListener,
    /// The other nodes, by name.
    pub(crate) peers: BTreeMap<String, Peer>,
    /// The node's TLS identity. Without one, only loopback addresses are allowed.
    pub(crate) identity: Option<Identity>,
    pub(crate) limits: Limits,
}

/// The resource limits and timeouts of peer connections.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The timeouts of each connection.
    pub timeouts: Timeouts,
    /// The interval between heartbeats on an idle connection.
    pub heartbeat: Duration,
    /// The maximum number of incoming connections. A further one replaces one in its handshake, or is closed.
    pub connections: usize,
    /// The pause after the first failed attempt to reach a peer. It doubles after each further failure.
    pub pause: Duration,
    /// The maximum pause between attempts to reach a peer.
    pub longest_pause: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            timeouts: Timeouts::default(),
            heartbeat: Duration::from_secs(5),
            connections: 256,
            pause: Duration::from_millis(100),
            longest_pause: Duration::from_secs(5),
        }
    }
}

/// A diagnostic event on a peer connection. Only `Refused` and `Outdated` require action.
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
    /// The connection to a peer failed. Reported once until the peer is reached again.
    Lost {
        peer: &'a str,
        error: &'a ConnectionError,
    },
    /// The connection to a peer was established.
    Reached { peer: &'a str },
    /// A peer of another cluster was refused. Not repeated when either side dials again.
    Refused {
        /// The peer's configured name, or its IP address if it dialed this node.
        peer: &'a str,
        error: &'a ClusterError,
    },
    /// A peer of storage format 2 was refused, because it replicates only by blocks. Upgrade it: its store is migrated,
    /// and its counts then arrive. Not repeated when either side dials again.
    Outdated {
        /// The peer's configured name, or its IP address if it dialed this node.
        peer: &'a str,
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

/// The handler for incoming connections.
pub(crate) trait Served: Send + Sync + 'static {
    /// If `question` asks for this handler's protocol, serves the connection to its end and returns `true`.
    fn take_over(&self, question: &[u8], link: &mut Link) -> bool;
}

type EventHandler = dyn Fn(Event<'_>) + Send + Sync;

/// A node's connections to and from its peers, which are kept open until [`Peers::stop`].
pub(crate) struct Peers {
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
    tell: Box<EventHandler>,
    outgoing: Arc<Sockets>,
    stop: Stop,
}

impl Peers {
    /// Lets handshakes proceed under this cluster name, which a node knows only once its store is open.
    pub(crate) fn open(&self, cluster: Option<ClusterName>) {
        self.shared.cluster.get_or_init(|| cluster);
    }

    /// Starts accepting peers. `tell` receives events on any thread, and must return quickly.
    pub(crate) fn start(
        config: Config,
        served: Box<dyn Served>,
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
            tell,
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
    pub(crate) fn address(&self) -> SocketAddr {
        self.listener.address
    }

    /// Returns the names of the configured peers.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.shared.peers.keys().map(String::as_str)
    }

    /// Closes all connections, and waits for their threads to end. Idempotent.
    pub(crate) fn stop(&self) {
        let shared = &self.shared;
        shared.stop.set();
        self.listener.disconnect();
        shared.outgoing.close();
        // Releases the handshakes that wait, after their sockets are closed.
        self.open(None);
        self.listener.join();
        join_all(&self.threads);
    }
}

impl Shared {
    /// Checks the cluster name that a peer sent, which is empty if it has none. Reports each distinct refusal once.
    fn check_cluster(&self, peer: &str, theirs: &str) -> Result<(), ConnectionError> {
        let Err(error) = ClusterName::admit(self.cluster.wait().as_ref(), theirs.as_bytes()) else {
            return Ok(());
        };
        if self.is_new_refusal(peer, &error.to_string()) {
            (self.tell)(Event::Refused {
                peer,
                error: &error,
            });
        }
        Err(ConnectionError::Cluster(error))
    }

    /// Reports a peer that needs blocks, once.
    fn refuse_outdated(&self, peer: &str) {
        if self.is_new_refusal(peer, "outdated") {
            (self.tell)(Event::Outdated { peer });
        }
    }

    fn is_new_refusal(&self, peer: &str, reason: &str) -> bool {
        let mut refusals = locked(&self.refusals);
        if refusals.len() == MAX_REFUSALS {
            refusals.clear();
        }
        refusals.insert((peer.to_owned(), reason.to_owned())) && !self.stop.is_set()
    }

    /// Serves an incoming connection until it ends.
    fn dispatch(
        &self,
        socket: TcpStream,
        from: SocketAddr,
        permit: &Permit,
    ) -> Result<(), ConnectionError> {
        let (mut link, purpose) = self.welcome(socket, from)?;
        permit.establish();
        // Only a node of storage format 2 subscribes, to the announcements of blocks.
        if purpose.starts_with("listen ") {
            self.refuse_outdated(&from.ip().to_string());
            return Ok(());
        }
        if purpose != ASK {
            return Err(ConnectionError::Malformed {
                found: format!("{purpose:?}"),
                expected: "`ask`",
            });
        }
        link.limit(self.limits.timeouts.idle)?;
        // Errors are ignored: the peer dials again.
        while let Ok(question) = link.read() {
            if question.is_some_and(|question| self.served.take_over(&question, &mut link)) {
                break;
            }
            // A peer of an earlier release that keeps blocks may ask for one. It goes on without.
            link.write(&[UNKNOWN])?;
        }
        Ok(())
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
