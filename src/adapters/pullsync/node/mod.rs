//! A running node: the core's process and its chunk store behind the shell, with tokio tasks on TCP.
//!
//! Guarantee: a transport error ends only one stream or connection, which is retried. A slow or silent peer delays only
//! the tasks that wait for it. Stored chunks are durable before they are revealed. Assumptions: peers are eventually
//! reachable, and report their true overlays.
//!
//! Each stream has one task, which runs its reader and its writer. Each connection has one task, the driver has one,
//! and another retries failures. Tasks step the core directly under its lock; a step takes as long as one transaction.
//!
//! The core has no clock, so this module enforces the timeouts for reading or writing a message, for the peer's close,
//! and for a cancel. By default, two messages that may legitimately be late have none: the offer of a live exchange,
//! and the want after an offer. A cancel, disconnection or close ends these waits.

mod census;
mod eviction;
mod links;
mod pulling;
mod renewal;
mod streams;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use concord_pullsync::eviction::Eviction;
use concord_pullsync::process::repair::{LostChunks, Missing};
use concord_pullsync::process::{self, Listing, Process};
use concord_pullsync::shell::{Shell, Undone};
use concord_pullsync::store::Placed;
use concord_pullsync::{Address, Batches, Chunk, Mode, Real, Settings, StoreError, limits};
use thiserror::Error;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::store::{ChunkStore, Unrestored};
use super::transport::{Bounds, Opener, TransportError};
use crate::cluster::{ClusterError, ClusterName};
use crate::error::Error;
use crate::integrity::{self, OnDamage};
use crate::net::dialer::exposed;
use crate::pullsync::task::boxed;
use crate::threads::locked;
use census::Census;

pub use crate::net::Access;
pub use crate::net::tls::Identity;

pub use pulling::{Intervals, Peer, Status, Tally};
pub use streams::{MessageCounts, Traffic};

/// The number of runtime threads. Some may block on the storage while others do network I/O.
const THREADS: usize = 4;

/// A node's configuration.
#[derive(Debug)]
pub struct Config {
    pub overlay: Address,
    /// The stamp batches that the node accepts. Pulled chunks with other stamps are skipped.
    pub batches: Batches,
    /// The node's depth. Bins below it are not pulled.
    pub depth: u8,
    /// The path of the chunk store, which is created if necessary.
    pub store: PathBuf,
    /// The socket on which peers connect.
    pub listener: TcpListener,
    /// The peers to stay connected to, as `host:port`. With TLS, append `,name` if the peer's certificate is not for
    /// `host`.
    pub peers: Vec<String>,
    /// Timeouts and resource limits.
    pub limits: Limits,
}

/// A node's optional settings.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// The certificate for mutual TLS. Peers then need a certificate from the same root.
    pub identity: Option<Identity>,
    /// The addresses that a node without an `identity` may use. Anyone who reaches it can read and write its chunks.
    pub access: Access,
    /// The name of the node's cluster. A name that the store already has stays in effect without it.
    pub cluster: Option<ClusterName>,
    /// The reaction to a damaged store. A repair ends once all of [`Config::peers`] were asked for the lost chunks.
    pub on_damage: OnDamage,
}

/// A node's timeouts and resource limits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The limits of each connection.
    pub bounds: Bounds,
    /// The maximum number of concurrent incoming connections. A further one replaces one in its handshake, or is closed.
    pub connections: usize,
    /// The timeout for reading or writing one message. The timeout of a read begins again if other chunks have arrived on
    /// its connection meanwhile.
    pub message: Duration,
    /// The timeout for the reply to a request that waits for new chunks (a live exchange), or `None` for no timeout.
    /// It is extended by `idle`, for which the server holds its reply back.
    pub live: Option<Duration>,
    /// The time without a new entry after which a partial page is offered (spec 3.1). An offer whose chunks another
    /// peer is delivering is looked at anew after each such period (spec 7.1).
    pub idle: Duration,
    /// The timeout for the peer to close its half of a stream (spec 6).
    pub full_close: Duration,
    /// The timeout for sending a cancel (spec 7).
    pub cancel: Duration,
    /// The timeout for streams to end during shutdown (spec 8.4).
    pub shutdown: Duration,
    /// The initial retry delay, which doubles after each failure.
    pub pause: Duration,
    /// The maximum retry delay.
    pub longest_pause: Duration,
    /// The maximum number of hashes in an offer.
    pub max_page: usize,
    /// The maximum number of cancels per peer that are kept because they arrived before their request (spec 8.3).
    pub pending_cancels: usize,
    /// The approximate size of the store's page cache, in bytes.
    pub cache: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            bounds: Bounds::default(),
            connections: 256,
            message: Duration::from_secs(30),
            live: None,
            idle: Duration::from_millis(500),
            full_close: Duration::from_secs(30),
            cancel: Duration::from_secs(30),
            shutdown: Duration::from_secs(5),
            pause: Duration::from_millis(100),
            longest_pause: Duration::from_secs(5),
            max_page: limits::MAX_PAGE,
            pending_cancels: limits::PENDING_CANCELS,
            cache: 64 << 20,
        }
    }
}

/// A notification from a running node. Only `Failed` and [`integrity::Event::Stopped`] require action.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// Accepting connections failed temporarily.
    Accept(&'a io::Error),
    /// An incoming connection failed its handshake or was lost.
    Incoming {
        /// The remote address.
        from: SocketAddr,
        error: &'a TransportError,
    },
    /// A dialled peer became unreachable, or its connection was lost. Reported once per outage.
    Lost {
        /// The peer's configured address.
        peer: &'a str,
        error: &'a TransportError,
    },
    /// A connection to a peer was established.
    Connected { peer: Address },
    /// An [open](Access::Open) node uses this non-loopback address, so it trusts anyone who can reach it. Use certificates.
    Exposed { address: &'a str },
    /// A peer's chunks were skipped, because their stamps belong to no accepted batch. Reported once per peer. Restart
    /// the node with their batch to fetch them.
    Rejected { peer: Address },
    /// The chunk store failed while pulling, so the node cannot continue. A failure during a request is returned to its
    /// caller instead.
    Failed(&'a StoreError),
    /// Two running processes have the overlay `peer`. The node pulls from both, and [`Status`] lists the one that
    /// connected earlier as `alias`.
    Cloned { peer: Address, alias: Address },
    /// The store is damaged, or its repair has progressed.
    Store(integrity::Event<'a>),
    /// A repair ends although chunks are or may be missing.
    Unrestored(Unrestored),
    /// A peer of another cluster was refused. Reported once per cluster name.
    Refused(&'a ClusterError),
}

/// Why a node could not start, or could not shut down gracefully.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum NodeError {
    /// The chunk store cannot be used.
    #[error(transparent)]
    Store(#[from] Error),
    /// The chunk store failed at startup, or the latest interval sets could not be made durable. Their ranges will be
    /// requested again.
    #[error(transparent)]
    Unsynced(#[from] StoreError),
    /// The listener is unusable, or threads could not be spawned.
    #[error("the node could not start: {0}; nothing was changed")]
    Start(#[from] io::Error),
    /// The store belongs to another cluster.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// A non-loopback address is configured for a node that has no certificates, and is not [open](Access::Open).
    #[error(
        "{address} is not a loopback address: remote peers need certificates (root, certificate and key), or an \
         open node (--open), which trusts everyone; nothing was changed"
    )]
    Exposed {
        /// The address of the listener or of a peer.
        address: String,
    },
}

/// A running node. [`Node::shutdown`] stops it gracefully; dropping it is equivalent to a crash.
pub struct Node {
    shared: Arc<Shared>,
    address: SocketAddr,
    runtime: Runtime,
}

/// A handle for requests to a node. Its methods block, so do not call them from async tasks.
#[derive(Clone)]
pub struct Requests(Arc<Shared>);

/// The state shared by a node's tasks.
struct Shared {
    shell: Shell<Real, ChunkStore>,
    overlay: Address,
    /// The node's TLS certificate and trusted root. With `None`, every peer is trusted.
    identity: Option<Identity>,
    access: Access,
    cluster: Option<ClusterName>,
    /// The refusals of other clusters that were reported.
    refusals: Mutex<Vec<ClusterError>>,
    limits: Limits,
    /// The connections that the process knows, by number.
    openers: Mutex<BTreeMap<u64, Opener>>,
    /// The latest census of the peer on each connection, by number. A peer of an earlier release reports none.
    censuses: Mutex<BTreeMap<u64, Census>>,
    /// The next unused identifier for a stream or connection.
    numbers: AtomicU64,
    tally: Mutex<Tally>,
    /// The peers that delivered chunks with rejected stamps.
    rejected: Mutex<BTreeSet<Address>>,
    traffic: Mutex<Traffic>,
    runtime: Handle,
    stop: CancellationToken,
    connections: TaskTracker,
    tell: Arc<EventHandler>,
}

type EventHandler = dyn Fn(Event<'_>) + Send + Sync;

impl Node {
    /// Starts a node. `tell` receives its events on any thread; it must return quickly and must not call the node.
    ///
    /// # Errors
    /// If the store or the listener cannot be used, if the store belongs to another cluster, or if an address needs
    /// certificates.
    pub fn start_with(
        config: Config,
        options: Options,
        tell: impl Fn(Event<'_>) + Send + Sync + 'static,
    ) -> Result<Self, NodeError> {
        Self::start_dyn(config, options, Arc::new(tell))
    }

    /// Starts a node. Not generic, so that the node is compiled once rather than in every calling crate.
    fn start_dyn(
        config: Config,
        options: Options,
        tell: Arc<EventHandler>,
    ) -> Result<Self, NodeError> {
        let limits = config.limits;
        let address = config.listener.local_addr()?;
        if options.identity.is_none()
            && let Some(address) = exposed(
                address,
                config
                    .peers
                    .iter()
                    .filter_map(|peer| peer.split(',').next()),
            )
        {
            if options.access == Access::Loopback {
                return Err(NodeError::Exposed { address });
            }
            tell(Event::Exposed { address: &address });
        }
        config.listener.set_nonblocking(true)?;
        let runtime = Builder::new_multi_thread()
            .worker_threads(THREADS)
            .thread_name("pullsync")
            .enable_all()
            .build()?;
        let (mut store, cluster) = open_store(&config, &options, &*tell)?;
        let settings = Settings {
            overlay: config.overlay,
            bins: limits::BINS,
            max_page: limits.max_page,
            pending_cancels: limits.pending_cancels,
            verifier: config.batches,
        };
        let start = process::Options {
            depth: config.depth,
            peers: config.peers.len(),
            lost: match options.on_damage {
                OnDamage::AcceptLoss => LostChunks::GiveUp,
                _ => LostChunks::Keep,
            },
        };
        let epoch = store.draw_epoch()?;
        let (process, given_up) = Process::start(&mut store, settings, epoch, start)?;
        if let Some(missing) = given_up {
            report_repair(missing, &*tell);
        }
        let listener = Arc::clone(&tell);
        store.on_damage(move |damage| listener(Event::Store(integrity::Event::Stopped(damage))));
        let (shell, driver) = Shell::new(process, store);
        let shared = Arc::new(Shared {
            shell,
            overlay: config.overlay,
            identity: options.identity,
            access: options.access,
            cluster,
            refusals: Mutex::default(),
            limits,
            openers: Mutex::default(),
            censuses: Mutex::default(),
            numbers: AtomicU64::new(0),
            tally: Mutex::default(),
            rejected: Mutex::default(),
            traffic: Mutex::default(),
            runtime: runtime.handle().clone(),
            stop: CancellationToken::new(),
            connections: TaskTracker::new(),
            tell,
        });
        let entered = runtime.enter();
        let listener = tokio::net::TcpListener::from_std(config.listener)?;
        tokio::spawn(boxed(pulling::drive(Arc::clone(&shared), driver)));
        tokio::spawn(boxed(pulling::retry(Arc::clone(&shared))));
        let accepting = links::accept(Arc::clone(&shared), listener);
        shared.connections.spawn(boxed(accepting));
        for (index, peer) in config.peers.into_iter().enumerate() {
            let dialling = links::dial(Arc::clone(&shared), index, peer);
            shared.connections.spawn(boxed(dialling));
        }
        drop(entered);
        Ok(Self {
            shared,
            address,
            runtime,
        })
    }

    /// Returns the address on which the node listens.
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns a request handle that any thread can use.
    pub fn requests(&self) -> Requests {
        Requests(Arc::clone(&self.shared))
    }

    /// Shuts down gracefully (spec 8.4): cancels handlers and exchanges, waits up to [`Limits::shutdown`] for them,
    /// closes the connections and makes the interval sets durable.
    ///
    /// # Errors
    /// If the latest interval sets could not be made durable.
    pub fn shutdown(self) -> Result<(), NodeError> {
        let shared = &self.shared;
        self.runtime.block_on(async {
            // Tasks that outlast the timeout end with their connections.
            let _ = timeout(shared.limits.shutdown, shared.shell.ended()).await;
            shared.stop.cancel();
            shared.connections.close();
            let _ = timeout(shared.limits.shutdown, shared.connections.wait()).await;
        });
        self.runtime.shutdown_timeout(self.shared.limits.shutdown);
        // The epoch ends only when no task is left to serve a peer.
        Ok(shared.shell.stop()?)
    }
}

/// Opens the node's store, and returns it with the cluster name that is in effect.
fn open_store(
    config: &Config,
    options: &Options,
    tell: &EventHandler,
) -> Result<(ChunkStore, Option<ClusterName>), NodeError> {
    let mut store = ChunkStore::open_or_rebuild(
        &config.store,
        config.overlay,
        config.limits.cache,
        options.on_damage,
        &|event| tell(Event::Store(event)),
    )?;
    let cluster = ClusterName::resolve(store.stored_cluster(), options.cluster.as_ref())?;
    store.prepare(cluster.as_ref())?;
    Ok((store, cluster))
}

/// Reports the end of a repair.
fn report_repair(missing: Missing, tell: &EventHandler) {
    let is_exact = missing.listing == Listing::Complete;
    if missing.chunks > 0 || !is_exact {
        tell(Event::Unrestored(Unrestored {
            chunks: missing.chunks,
            is_exact,
        }));
    }
    tell(Event::Store(integrity::Event::Repaired));
}

impl Requests {
    /// Stores chunks without validating their data. They are durable when this returns. The upload of a chunk that this
    /// node has deleted also reaches the peers that have deleted it.
    ///
    /// # Errors
    /// If the storage fails, a stamp [is invalid](StoreError::InvalidStamp), or an upload
    /// [is superseded](StoreError::Superseded): nothing was put.
    pub fn put(&self, mode: Mode, chunks: Vec<Chunk<Real>>) -> Result<Vec<Placed>, Undone> {
        let mut lengths = chunks.iter().map(|chunk| chunk.stamp.len());
        if let Some(length) = lengths.find(|length| *length != limits::STAMP_SIZE) {
            return Err(StoreError::InvalidStamp(length).into());
        }
        let shell = &self.0.shell;
        if mode != Mode::Upload {
            return shell.put(mode, chunks);
        }
        let (chunks, firsts) = shell.inspect(|_, store| renewal::renew(store, chunks))?;
        let placed = shell.put(mode, chunks)?;
        Ok(firsts.into_iter().map(|first| placed[first]).collect())
    }

    /// Deletes a chunk, and returns whether it existed. If it did, only a new upload brings it back. While
    /// [`ChunkStore::is_repairing`], a lost chunk counts as absent, and may return.
    ///
    /// # Errors
    /// If the storage fails: nothing was deleted.
    pub fn delete(&self, address: Address) -> Result<bool, Undone> {
        self.0.shell.delete(address)
    }

    /// Evicts the chunks that a connected peer keeps as uploads, and resets the interval sets so that they can be synced
    /// again (spec 9.5). Returns the addresses of the other chunks, of which this node may have the last copy.
    ///
    /// # Errors
    /// If the storage fails. The interval sets are deleted before any chunk, and some chunks may remain.
    pub fn evict(&self, addresses: Vec<Address>) -> Result<Vec<Address>, Undone> {
        let shell = &self.0.shell;
        let eviction = shell.inspect(|_, store| Eviction::new(store, &addresses))?;
        let kept = eviction::ask_peers(&self.0, &eviction);
        eviction.finish(kept, |confirmed| shell.evict(confirmed))
    }

    /// Sets the node's depth. Bins below it are not pulled.
    pub fn set_depth(&self, depth: u8) {
        // The error only means that the node has stopped.
        let _ = self.0.shell.set_depth(depth);
    }

    /// Calls `look` with the chunk store. All other work is blocked meanwhile.
    pub fn inspect<T>(&self, look: impl FnOnce(&ChunkStore) -> T) -> T {
        self.0.shell.inspect(|_, store| look(store))
    }

    /// Returns the numbers of messages since the node started.
    pub fn traffic(&self) -> Traffic {
        *locked(&self.0.traffic)
    }

    /// Returns a summary of the node's store, peers and exchanges.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn status(&self) -> Result<Status, StoreError> {
        self.0.status()
    }
}

impl Shared {
    /// Returns an unused number for a stream or a connection.
    fn next_number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    fn tally(&self) -> MutexGuard<'_, Tally> {
        locked(&self.tally)
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node")
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Requests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Requests").finish_non_exhaustive()
    }
}
