//! A running node: one owner of the core, one routine for each connection that comes in, one sender
//! for each peer.
//!
//! Claim: a peer that is dead or slow delays nobody but itself; every transport error ends one connection and is
//! followed by another attempt; a peer's heads are recorded only after it has synced their messages. Assumed: the
//! live members are eventually connected, directly or through others.
//!
//! Source: sections 6.9 and 10 of the spec.

mod owner;
mod receiver;
mod sender;

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use concord_systems::causal::replica::Incompatible;
use concord_systems::causal::shell::{Shell, Unanswered};
use concord_systems::causal::trace::live::Look;
use concord_systems::causal::{
    FramedRequest, Name, Node as Member, Settings, SubmitError, Submitted,
};
use concord_systems::replay;
use thiserror::Error;

use super::directory::Folder;
use super::error::StoreError;
use super::replica::DurableReplica;
use super::tls::{ConnectionError, Identity, MAX_BODY, Timeouts, bound};
use crate::net::listener::Listener;
use crate::net::sockets::Sockets;
use crate::threads::{self, Stop};
use owner::Job;

pub use crate::net::tls::Peer;
pub use owner::{PeerStatus, Status};

/// Requests that may wait for the owner.
const MAX_REQUESTS: NonZeroUsize = NonZeroUsize::new(64).expect("64 is not 0");

/// The minimum interval between two exchanges with an idle peer.
const MIN_HEARTBEAT: Duration = Duration::from_millis(20);

/// How a node is set up.
#[derive(Debug)]
pub struct Config {
    /// Its place in its group. The profile is the framed one.
    pub settings: Arc<Settings>,
    /// Where its files are.
    pub directory: PathBuf,
    /// Where it is reached.
    pub listener: TcpListener,
    /// Every other member of the group.
    pub peers: BTreeMap<Name, Peer>,
    /// Who it is, and whom it trusts.
    pub identity: Identity,
    /// Where its trace is written, if at all.
    pub trace: Option<PathBuf>,
    /// What it bears.
    pub limits: Limits,
}

/// What a node bears.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// How long connections may take.
    pub timeouts: Timeouts,
    /// Connections from peers at once; those beyond are closed.
    pub connections: usize,
    /// Pause after the first failed attempt to reach a peer; each further one takes twice as long. Idle peers
    /// exchange their heads at five times this interval.
    pub pause: Duration,
    /// Longest pause.
    pub longest_pause: Duration,
    /// Maximum bytes of a transfer. A larger one is split.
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

/// What a node tells beside its answers. Nothing needs to be done about any of it but `Failed`.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A connection that somebody opened failed.
    Incoming {
        /// Who opened it.
        from: SocketAddr,
        error: &'a dyn std::error::Error,
    },
    /// Connections cannot be accepted for now.
    Accept(&'a io::Error),
    /// A peer cannot be reached, for the first time since it was last reached.
    Lost {
        peer: &'a Name,
        error: &'a ConnectionError,
    },
    /// A peer that was lost confirmed something.
    Reached { peer: &'a Name },
    /// The messages kept for a peer exceeded 64 MiB. It will get a snapshot instead.
    Late { peer: &'a Name },
    /// The certificate of this node names no member of the group: whoever has another under the same root can speak
    /// in its name.
    Unnamed,
    /// A peer has messages of this member that the directory lacks: it was lost, restored or cloned. The node keeps
    /// serving requests while it fetches them.
    Behind,
    /// The node has fetched those messages.
    CaughtUp {
        /// Always 0: a message keeps its identity, so none is submitted again.
        submitted: usize,
    },
    /// A peer of an earlier release gets no more messages until it is upgraded.
    Incompatible {
        peer: &'a Name,
        reason: &'a Incompatible,
    },
    /// The node has ended: it cannot write its files.
    Failed(&'a StoreError),
}

/// Why a node cannot be started, or what ended it.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum NodeError {
    /// Its files cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// It cannot listen.
    #[error("the listener has no address: {0}; nothing was changed")]
    Listen(io::Error),
    /// Peers and group do not fit.
    #[error("peers {found}, expected one for each other member: {expected}; nothing was changed")]
    Peers {
        found: String,
        /// The other members.
        expected: String,
    },
    /// The certificate is that of another member.
    #[error(
        "the certificate is for {found}, expected one for {expected}, the name of this node; nothing \
         was changed"
    )]
    Certificate {
        /// What it names.
        found: String,
        /// The name of the node.
        expected: String,
    },
    /// The system has no room for another thread.
    #[error("no thread could be started: {0}; the files of the node are as after a crash")]
    Thread(io::Error),
    /// It panicked, which is a fault of the program.
    #[error("the owner of the core panicked; the files are as after a crash; please report it")]
    Panicked,
}

/// Why a request has no answer.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RequestError {
    /// It could not be transferred to any peer.
    #[error("the request has {bytes} bytes, expected at most {limit}; nothing was changed")]
    TooLarge {
        /// Its strings and contents.
        bytes: usize,
        /// What may be transferred.
        limit: usize,
    },
    /// The node has ended or ends.
    #[error(transparent)]
    Unanswered(#[from] Unanswered),
}

/// A running node. [`Node::shutdown`] stops it in order; without, it runs until the process ends.
pub struct Node {
    shared: Arc<Shared>,
    listener: Listener,
    owner: JoinHandle<Result<(), StoreError>>,
    others: Vec<JoinHandle<()>>,
}

/// What the routines of a node share.
struct Shared {
    settings: Arc<Settings>,
    peers: BTreeMap<Name, Peer>,
    identity: Identity,
    limits: Limits,
    shell: Shell<Job>,
    outgoing: Arc<Sockets>,
    stop: Stop,
    tell: Box<Tell>,
}

type Tell = dyn Fn(Event<'_>) + Send + Sync;

impl Node {
    /// Starts a node. `tell` hears of what happens beside its answers, on any thread; it must return
    /// soon and use nothing of the node.
    ///
    /// # Errors
    /// If its files or its address cannot be used, or the peers are not those of the group.
    pub fn start(
        config: Config,
        tell: impl Fn(Event<'_>) + Send + Sync + 'static,
    ) -> Result<Self, NodeError> {
        Self::start_dyn(config, Box::new(tell))
    }

    /// Not generic, so that the node is compiled once rather than in every calling crate.
    fn start_dyn(config: Config, tell: Box<Tell>) -> Result<Self, NodeError> {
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
        let listener = config.listener;
        // Reject an unusable listener before touching any file.
        listener.local_addr().map_err(NodeError::Listen)?;
        let directory = Folder::open(&config.directory)?;
        let settings = config.settings;
        let durable =
            DurableReplica::open(directory, Arc::clone(&settings), config.trace.as_deref())?;
        let peers: Vec<Member> = settings.group.peers(settings.me).collect();
        let (shell, owner) = Shell::with_limit(MAX_REQUESTS, peers.len());
        let shared = Arc::new(Shared {
            settings,
            peers: config.peers,
            identity: config.identity,
            outgoing: Sockets::new(usize::MAX),
            limits: config.limits,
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

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.listener.address
    }

    /// A handle for requests, for any thread.
    pub fn requests(&self) -> Requests {
        Requests(Arc::clone(&self.shared))
    }

    /// Stops in order (6.7): closes the listener and all connections, answers what was asked before,
    /// records the shutdown and leaves a checkpoint. Waits for all that, and at most for one attempt
    /// to connect to each peer.
    ///
    /// # Errors
    /// What ended the node, if something did.
    pub fn shutdown(self) -> Result<(), NodeError> {
        let shared = &self.shared;
        shared.stop.set();
        self.listener.disconnect();
        shared.outgoing.close();
        self.listener.join();
        shared.shell.close();
        let ended = self.owner.join();
        for other in self.others {
            // One that panicked has nothing left to be told.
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
    /// Submits, and gives the answer once the message is durable (6.2).
    ///
    /// # Errors
    /// If the node has ended, or the message could never be transferred.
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
        Ok(shared.ask(move |owned, shared| owned.submit(shared, &request))?)
    }

    /// Returns the node's state relative to its peers.
    ///
    /// # Errors
    /// If the node has ended.
    pub fn status(&self) -> Result<Status, RequestError> {
        Ok(self.0.ask(|owned, _| Ok(owned.status()))?)
    }

    /// Looks at the state.
    ///
    /// # Errors
    /// If the node has ended.
    pub fn look(&self, look: Look) -> Result<replay::Answer, RequestError> {
        Ok(self.0.ask(move |owned, _| owned.durable.look(&look))?)
    }

    /// What never changes of the node.
    pub fn settings(&self) -> &Settings {
        &self.0.settings
    }
}

impl Config {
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
    /// Wakes the senders periodically, so that relayed and restored peers catch up without new messages.
    fn beat(&self) {
        let interval = self.limits.pause.saturating_mul(5).max(MIN_HEARTBEAT);
        self.wake_senders();
        while self.stop.pause(interval) && !self.shell.sender(0).is_closed() {
            self.wake_senders();
        }
    }
}

/// Those that run already end with the shell, which is closed when its owner is dropped.
fn spawn<T: Send + 'static>(
    name: &str,
    run: impl FnOnce() -> T + Send + 'static,
) -> Result<JoinHandle<T>, NodeError> {
    threads::spawn(name, run).map_err(NodeError::Thread)
}

/// Bytes of a request that travel, but for what is the same in every message.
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
        let mut fields = f.debug_struct("Node");
        fields
            .field("address", &self.listener.address)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Requests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Requests").finish_non_exhaustive()
    }
}
