//! A running node: one thread owns the replica, one serves each incoming connection, and one sends to each peer.
//!
//! Guarantee: a dead or slow peer delays no other peer. A transport error ends only one connection, which is retried. A
//! peer's heads are recorded only after it has synced their messages. Assumption: the live members are eventually
//! connected, directly or through others.
//!
//! See spec 6.9, 6.12 and 10.

mod duplicates;
mod owner;
mod receiver;
mod repair;
mod sender;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use concord_causal::shell::{Shell, Unanswered};
use concord_causal::trace::Look;
use concord_causal::{FramedRequest, Name, Node as Member, Settings, SubmitError, Submitted};
use concord_trace as replay;
use thiserror::Error;

use super::directory::Folder;
use super::error::StoreError;
use super::replica::{DurableReplica, Options};
use super::tls::{MAX_BODY, bound};
use crate::integrity::{self, OnDamage};
use crate::net::listener::Listener;
use crate::net::sockets::Sockets;
use crate::net::tls::{ConnectionError, Identity, Timeouts};
use crate::threads::{self, Stop};
use crate::{ClusterError, ClusterName};
use owner::Job;

pub use crate::net::tls::Peer;
pub use owner::{PeerStatus, Status};

/// The maximum number of requests queued for the thread that owns the replica.
const MAX_REQUESTS: NonZeroUsize = NonZeroUsize::new(64).expect("64 is not 0");

/// The minimum interval between two exchanges with an idle peer.
const MIN_HEARTBEAT: Duration = Duration::from_millis(20);

/// A node's configuration.
#[derive(Debug)]
pub struct Config {
    /// The group, and this node's identity in it.
    pub settings: Arc<Settings>,
    /// The directory for the node's files.
    pub directory: PathBuf,
    /// The socket on which peers connect.
    pub listener: TcpListener,
    /// The address of every other member of the group.
    pub peers: BTreeMap<Name, Peer>,
    /// The node's TLS certificate and trusted root.
    pub identity: Identity,
    /// The file to record the node's trace in, if any.
    pub trace: Option<PathBuf>,
    /// Timeouts and resource limits.
    pub limits: Limits,
}

/// A node's timeouts and resource limits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The timeouts of connections.
    pub timeouts: Timeouts,
    /// The maximum number of concurrent incoming connections. A further one replaces one in its handshake, or is closed.
    pub connections: usize,
    /// The initial retry delay for an unreachable peer, which doubles after each failure. The heartbeat interval is
    /// five times this value.
    pub pause: Duration,
    /// The maximum retry delay.
    pub longest_pause: Duration,
    /// The maximum size of a transfer, in bytes. Larger transfers are split.
    pub bulk: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            timeouts: Timeouts::default(),
            connections: 256,
            pause: Duration::from_millis(100),
            longest_pause: Duration::from_secs(5),
            bulk: MAX_BODY - super::tls::MAX_HEAD,
        }
    }
}

/// A notification from a running node. Only `Failed` requires action.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// An incoming connection failed.
    Incoming {
        /// The remote address.
        from: SocketAddr,
        error: &'a dyn std::error::Error,
    },
    /// Accepting connections failed temporarily.
    Accept(&'a io::Error),
    /// A peer became unreachable. Reported once per outage.
    Lost {
        peer: &'a Name,
        error: &'a ConnectionError,
    },
    /// A peer that was reported as unreachable has confirmed a transfer again.
    Reached { peer: &'a Name },
    /// The backlog of messages for a peer exceeded 64 MiB. The peer will get a snapshot instead.
    Late { peer: &'a Name },
    /// This node's certificate names no group member, so any holder of a certificate from the same root can impersonate
    /// it.
    Unnamed,
    /// The node's directory was lost, restored or cloned: it lacks messages that this node sent, or it is empty and
    /// needs a snapshot. The node keeps serving requests while it fetches the messages.
    Behind,
    /// The node has fetched the messages that it lacked at [`Event::Behind`].
    CaughtUp,
    /// A peer runs an earlier release, and exchanges no messages until it is upgraded. Reported once for each peer.
    Incompatible {
        /// The peer's name, or its host if its certificate names no member.
        peer: &'a str,
    },
    /// The node has stopped, because it cannot write its files.
    Failed(&'a StoreError),
    /// The node found or repaired damage in its directory, or discarded a torn write.
    Store(integrity::Event<'a>),
    /// No peer has the messages that a repair needs. The node refuses requests until the loss is accepted.
    Unrepairable {
        /// A lower bound on the number of messages that are lost, or depend on lost ones.
        messages: u64,
    },
    /// A peer of another cluster was refused. Reported once for each peer and cluster name.
    Refused {
        /// The peer's name, or its host if its certificate names no member.
        peer: &'a str,
        error: &'a ClusterError,
    },
    /// Two live processes use the name of this peer.
    Duplicate { peer: &'a Name },
}

/// Why a node could not start, or why it stopped.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum NodeError {
    /// The node's files cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The listener is unusable.
    #[error("the listener has no address: {0}; nothing was changed")]
    Listen(io::Error),
    /// The configured peers are not exactly the other members of the group.
    #[error("the peers are {found}, expected the other members: {expected}; nothing was changed")]
    Peers {
        found: String,
        /// The names of the other members.
        expected: String,
    },
    /// The certificate belongs to another member.
    #[error(
        "the certificate is for {found}, expected one for {expected}, the name of this node; nothing \
         was changed"
    )]
    Certificate {
        /// The names of the members that the certificate was issued for.
        found: String,
        /// The name of the node.
        expected: String,
    },
    /// A thread could not be spawned.
    #[error("could not start a thread: {0}; the next start recovers as from a crash")]
    Thread(io::Error),
    /// The thread that owns the replica panicked. This is a bug.
    #[error(
        "the core's thread panicked; the next start recovers as from a crash; please report this bug"
    )]
    Panicked,
}

/// Why a request got no answer.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RequestError {
    /// The request is too large to transfer to peers.
    #[error("the request has {bytes} bytes, expected at most {limit}; nothing was changed")]
    TooLarge {
        /// The total size of the request's strings and contents.
        bytes: usize,
        /// The maximum size of a request.
        limit: usize,
    },
    /// The node has stopped or is stopping.
    #[error(transparent)]
    Unanswered(#[from] Unanswered),
    /// The answer could depend on messages that damage destroyed.
    #[error(
        "the directory was damaged, and the node has not yet recovered its messages from all peers; nothing was \
         changed; restart it with --accept-loss to continue without them"
    )]
    Repairing,
}

/// A running node. It runs until [`Node::shutdown`] is called or the process exits.
pub struct Node {
    shared: Arc<Shared>,
    listener: Listener,
    owner: JoinHandle<Result<(), StoreError>>,
    others: Vec<JoinHandle<()>>,
}

/// The state shared by a node's threads.
struct Shared {
    settings: Arc<Settings>,
    peers: BTreeMap<Name, Peer>,
    identity: Identity,
    limits: Limits,
    cluster: Option<ClusterName>,
    /// The peers that were reported as refused, each with the reason.
    refusals: Mutex<BTreeSet<(String, String)>>,
    /// The peers that were reported as incompatible.
    incompatible: Mutex<BTreeSet<String>>,
    shell: Shell<Job>,
    outgoing: Arc<Sockets>,
    stop: Stop,
    tell: Box<EventHandler>,
}

type EventHandler = dyn Fn(Event<'_>) + Send + Sync;

impl Node {
    /// Starts a node. `tell` receives its events on any thread; it must return quickly and must not call the node.
    ///
    /// # Errors
    /// If the files or the listener cannot be used, or the peers do not match the group.
    pub fn start(
        config: Config,
        tell: impl Fn(Event<'_>) + Send + Sync + 'static,
    ) -> Result<Self, NodeError> {
        Self::start_with(config, &Options::default(), tell)
    }

    /// Like [`Self::start`], but with options. With [`OnDamage::Repair`], a node with a damaged directory first fetches
    /// the messages of the peers that it reaches within a few seconds.
    ///
    /// # Errors
    /// As [`Self::start`]. Also if the directory belongs to another cluster, or if a repair reaches no peer or finds that
    /// none has the lost messages. The directory is then unchanged.
    pub fn start_with(
        config: Config,
        options: &Options,
        tell: impl Fn(Event<'_>) + Send + Sync + 'static,
    ) -> Result<Self, NodeError> {
        Self::start_dyn(config, options, Box::new(tell))
    }

    /// Implements [`Self::start_with`] without generics, so that it is compiled once rather than in every calling crate.
    fn start_dyn(
        config: Config,
        options: &Options,
        tell: Box<EventHandler>,
    ) -> Result<Self, NodeError> {
        config.check_peers()?;
        let settings = &config.settings;
        let me = settings.group.name(settings.me);
        match bound(config.identity.names(), &settings.group, me) {
            Ok(true) => {}
            Ok(false) => tell(Event::Unnamed),
            Err(other) => {
                let (found, expected) = (other.found, other.expected);
                return Err(NodeError::Certificate { found, expected });
            }
        }
        // Reject an unusable listener before touching any file.
        config.listener.local_addr().map_err(NodeError::Listen)?;
        let durable = config.open(options, &tell)?;
        let listener = config.listener;
        let settings = config.settings;
        let peers: Vec<Member> = settings.group.peers(settings.me).collect();
        let (shell, owner) = Shell::new(MAX_REQUESTS, peers.len());
        let shared = Arc::new(Shared {
            settings,
            peers: config.peers,
            identity: config.identity,
            outgoing: Sockets::new(usize::MAX),
            limits: config.limits,
            cluster: durable.cluster().cloned(),
            refusals: Mutex::default(),
            incompatible: Mutex::default(),
            shell,
            stop: Stop::default(),
            tell,
        });
        let beating = Arc::clone(&shared);
        let mut others = vec![spawn("heartbeat", move || beating.beat())?];
        for (number, peer) in peers.into_iter().enumerate() {
            let sender = Arc::clone(&shared);
            others.push(spawn("sender", move || {
                sender::send(&sender, number, peer)
            })?);
        }
        let owning = Arc::clone(&shared);
        let owner = spawn("owner", move || {
            let ended = owner::own(owner, durable, &owning);
            if let Err(error) = &ended {
                (owning.tell)(Event::Failed(error));
            }
            ended
        })?;
        let listener = Listener::start(listener, config.limits.connections, shared.clone())
            .map_err(NodeError::Thread)
            .inspect_err(|_| shared.shell.close())?;
        Ok(Self {
            shared,
            listener,
            owner,
            others,
        })
    }

    /// Returns the address on which the node listens.
    pub fn address(&self) -> SocketAddr {
        self.listener.address
    }

    /// Returns a request handle that any thread can use.
    pub fn requests(&self) -> Requests {
        Requests(Arc::clone(&self.shared))
    }

    /// Shuts down gracefully (spec 6.7): closes the listener and all connections, answers queued requests, records the
    /// shutdown and writes a checkpoint. Blocks until done, which may include one connection attempt per peer.
    ///
    /// # Errors
    /// The error that stopped the node earlier, if any.
    pub fn shutdown(self) -> Result<(), NodeError> {
        let shared = &self.shared;
        shared.stop.set();
        self.listener.disconnect();
        shared.outgoing.close();
        self.listener.join();
        shared.shell.close();
        let ended = self.owner.join();
        for other in self.others {
            // A thread that panicked needs no cleanup.
            let _ = other.join();
        }
        match ended {
            Ok(ended) => Ok(ended?),
            Err(_) => Err(NodeError::Panicked),
        }
    }
}

/// A handle for requests to a node.
#[derive(Clone)]
pub struct Requests(Arc<Shared>);

impl Requests {
    /// Submits a request, and returns once its message is durable (spec 6.2).
    ///
    /// # Errors
    /// If the node has stopped or is repairing, or the message is too large to transfer.
    pub fn submit(
        &self,
        request: FramedRequest,
    ) -> Result<Result<Submitted, SubmitError>, RequestError> {
        let shared = &self.0;
        let limit = shared.limits.bulk / 2;
        let bytes = weight(&request);
        if bytes > limit {
            return Err(RequestError::TooLarge { bytes, limit });
        }
        let answer = shared.ask(move |owned, shared| {
            let is_ready = !owned.durable.is_repairing();
            is_ready.then(|| owned.submit(shared, &request)).transpose()
        });
        answer?.ok_or(RequestError::Repairing)
    }

    /// Returns the node's incarnation, its latest delivered messages, and the status of each peer.
    ///
    /// # Errors
    /// If the node has stopped.
    pub fn status(&self) -> Result<Status, RequestError> {
        Ok(self.0.ask(|owned, shared| Ok(owned.status(shared)))?)
    }

    /// Answers a query about the node's state.
    ///
    /// # Errors
    /// If the node has stopped, or is repairing and the query reads a set.
    pub fn look(&self, look: Look) -> Result<replay::Answer, RequestError> {
        let reports_progress = matches!(look, Look::Clock | Look::Log | Look::SendLog);
        let answer = self.0.ask(move |owned, _| {
            let is_ready = reports_progress || !owned.durable.is_repairing();
            is_ready.then(|| owned.durable.look(&look)).transpose()
        });
        answer?.ok_or(RequestError::Repairing)
    }

    /// Returns the node's immutable settings.
    pub fn settings(&self) -> &Settings {
        &self.0.settings
    }
}

impl Config {
    /// Opens the node's directory, and repairs it as far as the reachable peers allow.
    fn open(
        &self,
        options: &Options,
        tell: &EventHandler,
    ) -> Result<DurableReplica<Folder>, StoreError> {
        let mut directory = Folder::open(&self.directory)?;
        let mut found = options.recover(&mut directory, &self.settings)?;
        let ends_repair = match options.on_damage {
            OnDamage::Repair if found.has_loss => repair::fetch(self, &mut found)?,
            on_damage => on_damage == OnDamage::AcceptLoss,
        };
        DurableReplica::start(
            directory,
            self.trace.as_deref(),
            found,
            ends_repair,
            &mut |event| tell(Event::Store(event)),
        )
    }

    fn check_peers(&self) -> Result<(), NodeError> {
        let group = &self.settings.group;
        let expected = group.peers(self.settings.me).map(|peer| group.name(peer));
        let expected: Vec<&Name> = expected.collect();
        let found: Vec<&Name> = self.peers.keys().collect();
        if found == expected {
            return Ok(());
        }
        Err(NodeError::Peers {
            found: format!("{found:?}"),
            expected: format!("{expected:?}"),
        })
    }
}

impl Shared {
    /// Returns the interval between two exchanges with an idle peer.
    fn heartbeat(&self) -> Duration {
        self.limits.pause.saturating_mul(5).max(MIN_HEARTBEAT)
    }

    /// Reports a peer of another cluster, but not again at each redial.
    fn report_refusal(&self, peer: &str, error: &ClusterError) {
        let mut refusals = self.refusals.lock().unwrap_or_else(PoisonError::into_inner);
        if refusals.insert((peer.to_owned(), error.to_string())) {
            (self.tell)(Event::Refused { peer, error });
        }
    }

    /// Reports a peer of an earlier release, but not again at each redial.
    fn report_incompatible(&self, peer: &str) {
        let mut reported = self
            .incompatible
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if reported.insert(peer.to_owned()) {
            (self.tell)(Event::Incompatible { peer });
        }
    }

    /// Wakes the sender threads periodically, so that peers catch up even when no new message is submitted.
    fn beat(&self) {
        let interval = self.heartbeat();
        self.wake_senders();
        while self.stop.pause(interval) && !self.shell.sender(0).is_closed() {
            self.wake_senders();
        }
    }
}

/// Spawns a named thread of the node. After an error, the threads already running exit, because dropping the shell's
/// owner closes the shell.
fn spawn<T: Send + 'static>(
    name: &str,
    run: impl FnOnce() -> T + Send + 'static,
) -> Result<JoinHandle<T>, NodeError> {
    threads::spawn(name, run).map_err(NodeError::Thread)
}

/// Returns the encoded size of a request, excluding the overhead common to all messages.
fn weight(request: &FramedRequest) -> usize {
    match request {
        FramedRequest::Send(msg) => msg.encode().len(),
        FramedRequest::Create { user, mailbox, tag } => user.len() + mailbox.len() + tag.len(),
        FramedRequest::Delete { user, mailbox } => user.len() + mailbox.len(),
        FramedRequest::Expunge {
            user,
            mailbox,
            rmv_tag,
            add_tag,
        } => user.len() + mailbox.len() + rmv_tag.len() + add_tag.len(),
        FramedRequest::Append {
            user,
            mailbox,
            tag,
            content,
        } => user.len() + mailbox.len() + tag.len() + content.len(),
        FramedRequest::Store {
            user,
            mailbox,
            rmv_tag,
            add_tag,
            content,
        } => user.len() + mailbox.len() + rmv_tag.len() + add_tag.len() + content.len(),
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node")
            .field("address", &self.listener.address)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Requests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Requests").finish_non_exhaustive()
    }
}
