//! Connections among the nodes of a cluster: messages for whoever listens, and questions to one peer.
//!
//! A node dials each of its peers twice, to listen and to ask, and again whenever a connection ends. So a peer
//! that is reached answers for itself, and nothing is relayed.
//!
//! Claim: a peer that is dead, slow or hostile delays nobody. Messages wait for each listener on their own; one
//! that does not read loses the oldest. Who is listened to says something every [`Limits::heartbeat`], so one that
//! vanished without a word is noticed after three of them. Without an [`Identity`] peers are not authenticated, and
//! nothing but loopback addresses is listened on or dialled.

mod calls;
mod dialer;
mod link;
mod listeners;

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use concord_systems::broadcast::PubSub;
use socket2::SockRef;
use thiserror::Error;

pub use crate::net::tls::{ConnectionError, Identity, IdentityError, Peer, Timeouts};

use crate::net::dialer::exposed;
use crate::net::listener::{Listener, Service};
use crate::net::sockets::{Permit, Sockets, enable_keepalive};
use crate::net::tls::failed;
use crate::threads::{Stop, join_all};
use calls::Calls;
pub(crate) use dialer::Attempt;
pub(crate) use link::Link;
use listeners::Listeners;

/// How a node is connected.
#[derive(Debug)]
pub struct Config {
    /// Its name, which peers are told.
    pub name: String,
    /// Where it is reached.
    pub listener: TcpListener,
    /// The others, by their names.
    pub peers: BTreeMap<String, Peer>,
    /// Who it is, and whom it trusts. Without, it stays on this machine.
    pub identity: Option<Identity>,
    pub limits: Limits,
}

/// What a node bears.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// How long connections may take.
    pub timeouts: Timeouts,
    /// How often something is said on a connection for messages.
    pub heartbeat: Duration,
    /// Connections from peers at once; those beyond are closed.
    pub connections: usize,
    /// Pause after the first failed attempt to reach a peer; each further one takes twice as long.
    pub pause: Duration,
    /// Longest pause.
    pub longest_pause: Duration,
    /// Messages that wait for a listener; the oldest make room.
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

/// What is told beside answers. Nothing needs to be done about any of it.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A connection that somebody opened failed.
    Incoming {
        /// Who opened it.
        from: SocketAddr,
        error: &'a ConnectionError,
    },
    /// Connections cannot be accepted for now.
    Accept(&'a io::Error),
    /// A peer cannot be listened to, for the first time since it last could.
    Lost {
        peer: &'a str,
        error: &'a ConnectionError,
    },
    /// A peer is listened to.
    Reached { peer: &'a str },
}

/// Why a node cannot be connected. Nothing was changed.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum PeersError {
    /// The listener has no address, or another thread is one too many.
    #[error("cannot listen: {0}; nothing was changed")]
    Listen(io::Error),
    /// Somebody else could be reached who is not asked who he is.
    #[error(
        "{address} is no loopback address: peers elsewhere need certificates (root, certificate and key); \
         nothing was changed"
    )]
    Exposed {
        /// Of the listener or a peer.
        address: String,
    },
    /// A name that cannot be told.
    #[error(
        "{0:?} is no name of a node: expected up to 255 characters on one line; nothing was changed"
    )]
    Name(String),
}

/// What peers may ask of this node.
pub trait Served: Send + Sync + 'static {
    /// The answer to a question, if there is one.
    fn answer(&self, question: &[u8]) -> Option<Vec<u8>>;

    /// The message that somebody gets who begins to listen.
    fn greeting(&self) -> Option<Vec<u8>>;
}

/// Takes over connections whose question asks for another protocol.
pub(crate) trait Upgrade: Send + Sync + 'static {
    /// If `question` is such a question, serves the connection to its end and returns `true`.
    fn take_over(&self, question: &[u8], link: &mut Link) -> bool;
}

type Tell = dyn Fn(Event<'_>) + Send + Sync;
type Handler = dyn Fn(Vec<u8>) + Send + Sync;

/// The connections of a node, until [`Peers::stop`].
pub struct Peers {
    shared: Arc<Shared>,
    listener: Listener,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

struct Shared {
    name: String,
    peers: BTreeMap<String, Peer>,
    identity: Option<Identity>,
    limits: Limits,
    served: Box<dyn Served>,
    upgrade: Option<Box<dyn Upgrade>>,
    tell: Box<Tell>,
    listeners: Listeners,
    calls: Calls,
    outgoing: Arc<Sockets>,
    stop: Stop,
}

impl Peers {
    /// Lets peers connect. They are listened to from [`PubSub::subscribe`] on. `tell` hears of what happens, on any
    /// thread; it must return soon.
    ///
    /// # Errors
    /// See [`PeersError`].
    pub fn start(
        config: Config,
        served: impl Served,
        tell: impl Fn(Event<'_>) + Send + Sync + 'static,
    ) -> Result<Self, PeersError> {
        Self::start_with(config, Box::new(served), None, Box::new(tell))
    }

    pub(crate) fn start_with(
        config: Config,
        served: Box<dyn Served>,
        upgrade: Option<Box<dyn Upgrade>>,
        tell: Box<Tell>,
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

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.listener.address
    }

    /// The names of the others.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.shared.peers.keys().map(String::as_str)
    }

    /// Asks a peer, and waits for its answer. None if it has none, or cannot be reached in time.
    pub fn ask(&self, peer: &str, question: &[u8]) -> Option<Vec<u8>> {
        self.shared.ask(peer, question)
    }

    /// Leaves a message for everyone who listens now. Waits for nobody.
    pub fn say(&self, topic: &str, message: Vec<u8>) {
        self.shared.listeners.publish(topic, &Arc::new(message));
    }

    /// Those that listen to this node now, and messages that they lost since they did not read.
    pub fn listeners(&self) -> (usize, u64) {
        self.shared.listeners.counts()
    }

    /// Returns whether anybody listens to this topic now.
    pub(crate) fn has_listeners(&self, topic: &str) -> bool {
        self.shared.listeners.has_any(topic)
    }

    /// Counts one more listener of a topic, until the result is dropped.
    pub(crate) fn count_listener(&self, topic: &str) -> impl Drop + use<'_> {
        self.shared.listeners.admit(topic)
    }

    /// The peers that this node listens to now.
    pub fn heard(&self) -> Vec<&str> {
        let names = self.shared.peers.keys().map(String::as_str);
        names
            .filter(|name| self.shared.calls.is_heard(name))
            .collect()
    }

    /// Ends all connections and waits until nothing runs any more. May be repeated.
    pub fn stop(&self) {
        let shared = &self.shared;
        shared.stop.set();
        shared.listeners.close();
        self.listener.disconnect();
        shared.outgoing.close();
        self.listener.join();
        join_all(&self.threads);
    }
}

impl PubSub<Vec<u8>> for Peers {
    type Error = io::Error;

    /// Listens to every peer, now and whenever it is there again. `handler` must return soon.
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

    /// As [`Peers::say`].
    fn publish(&self, topic: &str, message: Vec<u8>) -> io::Result<()> {
        self.say(topic, message);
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

    fn serve(&self, socket: TcpStream, from: SocketAddr) {
        if let (Err(error), false) = (&self.dispatch(socket), self.stop.is_set()) {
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

/// Takes a connection in. Who only speaks on it would not notice for many minutes that the peer vanished.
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
    fn a_connection_that_is_taken_in_ends_when_its_peer_vanishes() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("it is bound");
        let socket = TcpStream::connect(address).expect("it listens");
        let is_noticed = || SockRef::from(&socket).keepalive().expect("readable");
        assert!(!is_noticed());
        let _permit = admit(&Sockets::new(1), &socket).expect("there is room");
        assert!(is_noticed());
    }
}
