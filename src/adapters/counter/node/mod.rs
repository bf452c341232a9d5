//! A running counter that replicates with its peers.
//!
//! Every committed count reaches every node that is connected to this one, directly or through others, now or later. A
//! node that lost its store gets its counts back from its peers. The store must belong to this node alone. This module
//! decides only when timers fire; see section 12 of `docs/spec/counter.md`.

mod namesakes;
mod pieces;
pub(super) mod posts;
mod recorder;
mod repair;
mod requests;
mod transfer;
mod wire;

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, Weak};
use std::thread::JoinHandle;
use std::time::Duration;

use concord_counter::Generation;
use concord_counter::transfer::Incarnation;
use thiserror::Error;

use super::commit::CommitError;
use super::failure::{CallError, OpenError};
use super::generation;
use super::memory::Memory;
use super::shared::{Durability, SharedCounter};
use crate::cluster::ClusterName;
use crate::integrity::{self, OnDamage};
use crate::peers::{self, Identity, Link, Peer, Peers, PeersError, Served};
use crate::threads::{Stop, locked, spawn};
use namesakes::Namesakes;
use pieces::Reassembly;
use recorder::Recorder;
use requests::TracedCounter;
use wire::Handshake;

pub use posts::{PostError, Posts};
pub use requests::{RequestError, Requests};

/// The configuration of a [`Node`].
#[derive(Debug)]
pub struct Config {
    /// The node's name, which is part of its keys. It must be unique and never reused for another node.
    pub name: String,
    /// The database file, which is created if it does not exist.
    pub store: PathBuf,
    /// The socket on which peers connect.
    pub listener: TcpListener,
    /// The other nodes, by name.
    pub peers: BTreeMap<String, Peer>,
    /// The node's TLS identity. Without one, only loopback addresses are allowed.
    pub identity: Option<Identity>,
    /// When counts become durable.
    pub durability: Durability,
    /// The limits and timeouts.
    pub limits: Limits,
}

/// Optional settings of a [`Node`], in addition to its [`Config`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// Whether the node continues the generation of its store if that is safe: see
    /// [`SharedCounter::resume`].
    pub resume: bool,
    /// The file to write a trace to, if any. It records only requests made through [`Node::requests`] and
    /// [`Node::posts`].
    pub trace: Option<PathBuf>,
    /// The name of the node's cluster. It is stored, and stays in effect if this is `None`. A node replicates only with
    /// peers of the same name, or of none if it has none.
    pub cluster: Option<ClusterName>,
    /// The reaction to a damaged store. A node without peers cannot repair one, and refuses it instead.
    pub on_damage: OnDamage,
    /// The maximum memory for the keys of [`Node::requests`] and of replication, in bytes. The default is 256 MiB.
    pub cache: Option<usize>,
}

/// The resource limits and timer periods of a [`Node`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The limits and timeouts of peer connections.
    pub connections: peers::Limits,
    /// The period of the timer that ends bypasses, suspended transfers and repairs.
    pub tick: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: peers::Limits::default(),
            tick: Duration::from_secs(5),
        }
    }
}

/// A diagnostic event of a node. `Failed`, `DuplicateName` and a stop of the `Store` require action.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// An event on a peer connection.
    Peers(peers::Event<'a>),
    /// The database failed: the node refuses further counts.
    Failed(&'a CallError),
    /// The node started a new generation, because it was asked to resume but cannot prove that it owns the stored one.
    NewGeneration,
    /// Two connected processes are alive at the same time under this node name. The node replicates with both.
    DuplicateName(&'a str),
    /// The node found damage in its store, or made progress in repairing it.
    Store(integrity::Event<'a>),
}

/// The state of a node's replication.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Status {
    /// The generation under which the node writes. A node that was asked to resume reports the stored generation until
    /// its first commit.
    pub generation: Generation,
    /// Whether the node has caught up with all configured and all connected peers, and they with theirs (CTR-25).
    pub is_complete: bool,
    /// Whether the node lost entries to damage, and refuses the reads that depend on them until it is complete (CTR-31).
    pub is_repairing: bool,
    /// The names of the connected peers from which the node receives, in ascending order.
    pub peers: Vec<String>,
    /// The number of peers to which the node sends.
    pub listeners: usize,
}

impl SharedCounter {
    /// Returns the state of replication.
    pub fn status(&self) -> Status {
        let engine = self.locked();
        let replica = &engine.replica;
        let mut peers: Vec<String> = replica.connected().map(str::to_owned).collect();
        peers.dedup();
        let recorded = self.recorded.filter(|_| !engine.has_counted());
        Status {
            generation: recorded.unwrap_or(replica.config().generation),
            is_complete: replica.is_complete() && !replica.is_repairing(),
            is_repairing: replica.is_repairing(),
            peers,
            listeners: replica.receiver_count(),
        }
    }

    /// Returns the part of the cache that holds the stored versions of the peers' entries, in bytes.
    pub fn peer_version_bytes(&self) -> usize {
        self.staging.cache().peer_version_bytes()
    }
}

/// An error starting a node.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum NodeError {
    /// The store cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The peer connections cannot be set up.
    #[error(transparent)]
    Peers(#[from] PeersError),
    /// The trace file cannot be used.
    #[error("{}: cannot be used as this node's trace: {source}; nothing was counted", file.display())]
    Trace { file: PathBuf, source: io::Error },
    /// A thread could not be spawned.
    #[error("no thread could be started: {0}; the store is as after a crash")]
    Thread(#[from] io::Error),
}

/// A node's replication statistics since it started.
#[derive(Debug, Default)]
pub struct Traffic {
    announced: AtomicU64,
    heard: AtomicU64,
    merged: AtomicU64,
    entries_sent: AtomicU64,
    entries_received: AtomicU64,
    behind: Mutex<BTreeMap<String, u64>>,
}

impl Traffic {
    /// Returns the number of sub-counters that this node sent.
    pub fn entries_sent(&self) -> u64 {
        self.entries_sent.load(Relaxed)
    }

    /// Returns the number of sub-counters that this node received, newer or not.
    pub fn entries_received(&self) -> u64 {
        self.entries_received.load(Relaxed)
    }

    /// Returns the number of commits and merges that changed a sub-counter.
    pub fn announced(&self) -> u64 {
        self.announced.load(Relaxed)
    }

    /// Returns the number of received messages with entries or range digests. One message can carry several commits.
    pub fn heard(&self) -> u64 {
        self.heard.load(Relaxed)
    }

    /// Returns the number of remote updates that were merged. An update is one commit of one sub-counter.
    pub fn merged(&self) -> u64 {
        self.merged.load(Relaxed)
    }

    pub(super) fn note_change(&self) {
        self.announced.fetch_add(1, Relaxed);
    }

    /// Returns, for each peer, the number of entries in the ranges of its latest comparison that differ.
    pub fn behind(&self) -> BTreeMap<String, u64> {
        locked(&self.behind).clone()
    }
}

/// A running node. [`Node::shutdown`] stops it gracefully; otherwise it runs until the process ends.
pub struct Node {
    shared: Arc<Shared>,
    timer: JoinHandle<()>,
}

struct Shared {
    name: String,
    counter: Arc<SharedCounter>,
    trace: Option<Arc<Recorder>>,
    peers: Peers,
    traffic: Arc<Traffic>,
    incarnation: Incarnation,
    /// The number of peer connections opened so far.
    sessions: AtomicU64,
    /// Raised under the counter's lock to make every sender check at once whether its peer is alive.
    probes: AtomicU64,
    namesakes: Namesakes,
    reassembly: Reassembly,
    limits: Limits,
    stop: Stop,
    tell: Arc<EventHandler>,
    has_reported_failure: Arc<AtomicBool>,
}

type EventHandler = dyn Fn(Event<'_>) + Send + Sync;

impl Node {
    /// Starts a node. `tell` receives its events on any thread; it must return quickly and must not call the node.
    ///
    /// # Errors
    /// If its store or an address cannot be used.
    pub fn start(
        config: Config,
        tell: impl Fn(Event<'_>) + Send + Sync + 'static,
    ) -> Result<Self, NodeError> {
        Self::start_with(config, Options::default(), tell)
    }

    /// Like [`Node::start`], with additional options.
    ///
    /// # Errors
    /// As [`Node::start`].
    pub fn start_with(
        config: Config,
        options: Options,
        tell: impl Fn(Event<'_>) + Send + Sync + 'static,
    ) -> Result<Self, NodeError> {
        Self::start_dyn(config, options, Arc::new(tell))
    }

    /// Starts a node. Not generic, so that it is compiled once rather than in every calling crate.
    fn start_dyn(
        config: Config,
        options: Options,
        tell: Arc<EventHandler>,
    ) -> Result<Self, NodeError> {
        let limits = config.limits;
        let service = Service::default();
        // Peers that connect while the store is being opened block on this lock.
        let mut served = locked(&service.0);
        let connecting = peers::Config {
            name: config.name.clone(),
            listener: config.listener,
            peers: config.peers,
            identity: config.identity,
            limits: limits.connections,
        };
        let telling = Arc::clone(&tell);
        let tell_peers = Box::new(move |event: peers::Event<'_>| telling(Event::Peers(event)));
        let peers = Peers::start(connecting, Box::new(service.clone()), tell_peers)?;
        let opened = open(
            &config.store,
            &config.name,
            &peers,
            config.durability,
            options,
            &*tell,
        );
        let (counter, trace) = match opened {
            Ok(opened) => opened,
            Err(error) => {
                drop(served);
                peers.stop();
                return Err(error);
            }
        };
        counter.stop_on_damage(Arc::clone(&tell));
        let shared = Arc::new(Shared {
            name: config.name,
            traffic: Arc::clone(&counter.signals.traffic),
            counter: Arc::new(counter),
            trace,
            peers,
            // Unlike `getrandom`, this source of randomness cannot fail.
            incarnation: RandomState::new().hash_one(()),
            sessions: AtomicU64::new(0),
            probes: AtomicU64::new(0),
            namesakes: Namesakes::default(),
            reassembly: Reassembly::default(),
            limits,
            stop: Stop::default(),
            tell,
            has_reported_failure: Arc::default(),
        });
        *served = Arc::downgrade(&shared);
        drop(served);
        shared.report_background_failure();
        let peers = &shared.peers;
        peers.open(shared.counter.cluster.clone());
        for (peer, sends) in peers.names().flat_map(|peer| [(peer, false), (peer, true)]) {
            let (shared, name) = (Arc::clone(&shared), peer.to_owned());
            peers.keep_dialing(peer, !sends, move |attempt| {
                shared.dial(&name, sends, attempt)
            })?;
        }
        let running = Arc::clone(&shared);
        let timer = spawn("timer", move || {
            // If a caller's own commit stopped the counter, no event has reported it yet.
            if let Err(error) = running.run_timer()
                && !running.has_reported_failure.load(Relaxed)
            {
                running.report(running.counter.failure().unwrap_or(&error));
            }
        })?;
        Ok(Self { shared, timer })
    }

    /// Returns the address that the node listens on.
    pub fn address(&self) -> SocketAddr {
        self.shared.peers.address()
    }

    /// Returns the node's counter. The store stays open as long as any clone of it exists.
    pub fn counter(&self) -> &Arc<SharedCounter> {
        &self.shared.counter
    }

    /// Returns a handle for one thread to count and read. Its requests are recorded in the trace, if there is one.
    pub fn requests(&self) -> Requests {
        Requests {
            recorded: self.recorded(),
            needs_commit: false,
            has_staged: false,
        }
    }

    /// Returns the interface for counting likes, retweets, replies and views of posts.
    pub fn posts(&self) -> Posts {
        let recorded = self.recorded();
        Posts { recorded }
    }

    fn recorded(&self) -> TracedCounter {
        TracedCounter {
            counter: Arc::clone(&self.shared.counter),
            trace: self.shared.trace.clone(),
        }
    }

    /// Returns the names of the configured peers.
    pub fn peers(&self) -> impl Iterator<Item = &str> {
        self.shared.peers.names()
    }

    /// Returns the node's replication statistics.
    pub fn traffic(&self) -> &Arc<Traffic> {
        &self.shared.traffic
    }

    /// Shuts down gracefully: commits pending counts, closes all connections and releases the store.
    ///
    /// # Errors
    /// If the last counts could not be committed.
    pub fn shutdown(self) -> Result<(), CommitError> {
        let Self { shared, timer, .. } = self;
        // Handles and writers can outlive the node, and the process may exit without another commit.
        shared.counter.committer.begin_close();
        // Commit while the peers are still connected.
        let committed = shared.counter.commit();
        shared.drain();
        shared.stop.set();
        // Under the lock, so that no sender is between its check of `stop` and its wait.
        drop(shared.counter.locked());
        shared.counter.signals.changed.notify_all();
        shared.peers.stop();
        // A panic in the thread does not interrupt shutdown.
        let _ = timer.join();
        let _between_transactions = shared.counter.signals.exclude_transactions();
        let committed = committed.and_then(|()| match &shared.trace {
            // Other threads may have counted since the first commit.
            Some(trace) => trace.close(|| shared.counter.commit()),
            None => Ok(()),
        });
        // The process may exit while others still hold the counter.
        // A failure loses nothing.
        let _ = shared.counter.locked().close();
        committed
    }
}

impl Shared {
    /// Lets time pass for the replica, until the node stops.
    fn run_timer(&self) -> Result<(), CallError> {
        while self.stop.pause(self.limits.tick) {
            let mut engine = self.counter.locked();
            engine.ensure_running()?;
            engine.replica.elapse(self.limits.tick);
            engine.has_caught_up |= engine.replica.is_complete();
            drop(engine);
            // A sender notices a break late, and only then begins to wait for the next connection.
            self.reassembly
                .expire(2 * self.limits.connections.timeouts.idle);
            self.end_repair();
        }
        Ok(())
    }
}

/// Opens a node's store and its trace.
fn open(
    store: &Path,
    name: &str,
    peers: &Peers,
    durability: Durability,
    options: Options,
    tell: &EventHandler,
) -> Result<(SharedCounter, Option<Arc<Recorder>>), NodeError> {
    let had_store = store.exists();
    let peer_count = peers.names().count();
    let on_damage = match options.on_damage {
        OnDamage::Repair if peer_count == 0 => OnDamage::Refuse,
        on_damage => on_damage,
    };
    let memory = options.cache.map_or(Memory::DEFAULT, Memory);
    let open_store = |path: &Path| {
        super::repair::open(path, memory, on_damage, &|event| tell(Event::Store(event)))
    };
    let cluster = options.cluster.as_ref();
    let opened = generation::open(store, name, options.resume, cluster, &open_store)?;
    let lost = super::repair::read_lost(&opened.store).map_err(OpenError::Database)?;
    let counter = SharedCounter::on_file(opened, name, durability, memory, peer_count)?;
    let mut engine = counter.locked();
    if options.resume && had_store && !engine.replica.config().is_resumed {
        tell(Event::NewGeneration);
    }
    peers.names().for_each(|peer| engine.replica.require(peer));
    let has_all_data = had_store && lost.as_ref().is_none_or(Vec::is_empty);
    // The trace is opened after the store, which only one process can open.
    let trace = options.trace.map(|file| {
        let begun = engine
            .entries()
            .map_err(io::Error::other)
            .and_then(|entries| {
                Recorder::set_aside_if_cut(&file, name, &entries, &mut |event| {
                    tell(Event::Store(event))
                })?;
                let trace = Recorder::open(&file, name, has_all_data)?;
                trace.start(engine.replica.config().generation, durability, &entries)?;
                Ok(Arc::new(trace))
            });
        begun.map_err(|source| NodeError::Trace { file, source })
    });
    let trace = trace.transpose()?;
    drop(engine);
    // This may end the repair, so the trace must have recorded the loss.
    if let Some(lost) = lost {
        let begun = counter.begin_repair(lost, on_damage, tell);
        begun.map_err(OpenError::Database)?;
    }
    Ok((counter, trace))
}

/// The handler for incoming peer connections, which accepts state transfers.
#[derive(Clone, Default)]
struct Service(Arc<Mutex<Weak<Shared>>>);

impl Service {
    fn node(&self) -> Option<Arc<Shared>> {
        locked(&self.0).upgrade()
    }
}

impl Served for Service {
    fn take_over(&self, question: &[u8], link: &mut Link) -> bool {
        let Some(peer) = Handshake::decode(question) else {
            return false;
        };
        if let Some(node) = self.node()
            && link.answer(&node.incarnation.to_be_bytes()).is_ok()
        {
            // The peer reports the end of the connection, and dials again.
            let _ = node.transfer(link, peer.name, peer.incarnation, !peer.sends);
        }
        true
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Node");
        fields
            .field("peers", &self.shared.peers)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::Receiver;

    use concord_counter::Direction;
    use concord_counter::process::Incoming;
    use concord_counter::transfer::{Message, Origin, Version};
    use concord_stats::Op;

    use super::transfer::Session;
    use super::*;

    const FROM_B: Origin<'_> = Origin {
        node: "b",
        connection: 0,
        incarnation: 0,
    };

    /// Starts a node. Also returns its store's directory and its events.
    fn start(
        durability: Durability,
        tick: Duration,
    ) -> (Node, tempfile::TempDir, Receiver<String>) {
        let folder = tempfile::tempdir().expect("a directory");
        let config = Config {
            name: "a".to_owned(),
            store: folder.path().join("a"),
            listener: TcpListener::bind("127.0.0.1:0").expect("a port"),
            peers: BTreeMap::new(),
            identity: None,
            durability,
            limits: Limits {
                tick,
                ..Limits::default()
            },
        };
        let (sender, events) = std::sync::mpsc::channel();
        let tell = move |event: Event<'_>| drop(sender.send(format!("{event:?}")));
        let node = Node::start(config, tell).expect("the node starts");
        (node, folder, events)
    }

    #[test]
    fn failed_event_follows_a_failure_in_a_callers_commit() {
        let (node, _folder, events) = start(Durability::EachIncrement, Duration::from_millis(10));
        node.counter().staging.alerts.stop();
        let event = events.recv_timeout(Duration::from_secs(30));
        assert_eq!(event.as_deref(), Ok("Failed(Stopped)"));
        node.shutdown().expect("nothing is left to commit");
    }

    #[test]
    fn merge_syncs_before_its_reply_and_under_the_lock_only_if_clients_do() {
        let message = |total| Message::Merge {
            entries: [(
                "/STATS/incr/k/b/0",
                Version {
                    priority: total,
                    total,
                },
            )]
            .into_iter()
            .collect(),
            depth: None,
        };
        let never = Duration::from_secs(3600);
        for durability in [
            Durability::EachIncrement,
            Durability::Every(never),
            Durability::OnDemand,
        ] {
            let (node, _folder, _events) = start(durability, never);
            let is_synced = || {
                node.counter()
                    .locked()
                    .storage
                    .store
                    .disk
                    .unsynced_log()
                    .is_none()
            };
            assert!(
                node.counter()
                    .locked()
                    .receive(FROM_B, &mut Incoming::new(vec![message(1)]))
                    .is_ok()
            );
            assert_eq!(is_synced(), durability == Durability::EachIncrement);
            let session = Session::open(&node.shared, "b");
            assert!(node.shared.merge(&session, 0, message(2)).is_ok());
            assert!(is_synced(), "{durability:?}");
            drop(session);
            node.shutdown().expect("nothing is left to commit");
        }
    }

    #[test]
    fn failed_merge_is_the_cause_of_later_refusals() {
        let (node, _folder, _events) = start(Durability::EachIncrement, Duration::from_secs(3600));
        let counter = node.counter();
        let mut requests = node.requests();
        requests.increment("k").expect("the counter is running");
        requests
            .stage(Direction::Incr, "k", 1)
            .expect("the counter is running");
        let version = Version {
            priority: 1,
            total: 1,
        };
        let message = Message::Merge {
            entries: [("/STATS/incr/k/b/0", version)].into_iter().collect(),
            depth: None,
        };
        let mut engine = counter.locked();
        engine
            .storage
            .store
            .disk
            .fail(&io::Error::other("no space"));
        assert!(
            engine
                .receive(FROM_B, &mut Incoming::new(vec![message]))
                .is_err()
        );
        drop(engine);
        let cause = counter.failure().expect("the merge has failed").to_string();
        let refusal = requests
            .flush()
            .expect_err("the counter has stopped")
            .to_string();
        assert!(
            cause.contains("no space") && refusal.contains("no space"),
            "{cause}; {refusal}"
        );
        assert!(node.shutdown().is_err());
    }

    #[test]
    fn requests_and_posts_fail_after_a_failed_commit() {
        let every = Durability::Every(Duration::from_millis(1));
        for durability in [Durability::EachIncrement, every, Durability::OnDemand] {
            let (node, _folder, events) = start(durability, Duration::from_secs(3600));
            let posts = node.posts();
            let mut requests = node.requests();
            let full = io::Error::other("no space");
            node.counter().locked().storage.store.disk.fail(&full);
            requests
                .stage(Direction::Incr, "k", 1)
                .expect("the counter is running");
            if durability == every {
                let event = events.recv_timeout(Duration::from_secs(30));
                assert!(event.expect("a failure").contains("no space"));
            } else {
                assert!(node.counter().commit().is_err());
            }
            assert!(requests.flush().is_err(), "{durability:?}");
            for amount in [0, 1, 2] {
                assert!(requests.stage(Direction::Incr, "k", amount).is_err());
            }
            assert!(requests.increment("k").is_err());
            let view = Op::View { tweet: "t".into() };
            assert!(requests.stage_action(&posts, view).is_err());
            assert!(node.shutdown().is_err());
        }
    }
}
