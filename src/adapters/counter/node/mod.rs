//! A running counter that replicates with its peers.
//!
//! Every committed count reaches every node that is connected to this one, directly or through others, now or later. A
//! node that lost its store gets its counts back from its peers. The store must belong to this node alone. This module
//! decides only when timers fire and which peer is asked first; see section 12 of `docs/spec/counter.md`.

mod namesakes;
mod pieces;
mod posts;
mod recorder;
mod repair;
mod requests;
mod transfer;
mod wire;

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use concord_systems::broadcast::{CAPACITY, Inbox, PubSub, TOPIC};
use concord_systems::counter::Generation;
use concord_systems::counter::transfer::Incarnation;
use concord_systems::merkle::Exchanged;
use thiserror::Error;

use super::commit::CommitError;
use super::compat::announcement;
use super::failure::{CallError, OpenError};
use super::generation;
use super::memory::Memory;
use super::network::{Address, Ids, Network, Unreachable};
use super::shared::{Durability, SharedCounter};
use super::storage::random;
use crate::cluster::ClusterName;
use crate::database::Database;
use crate::error::Error;
use crate::integrity::{self, OnDamage};
use crate::merkle::MerkleTables;
use crate::peers::{self, Identity, Link, Peer, Peers, PeersError, Served, Upgrade};
use crate::threads::{Stop, locked, spawn};
use namesakes::Namesakes;
use pieces::Reassembly;
use requests::TracedCounter;
use wire::Handshake;

pub use posts::{PostError, Posts};
pub(super) use recorder::Recorder;
pub use requests::{RequestError, Requests};
pub(super) use transfer::Session;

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
    pub limits: Limits,
}

/// Optional settings of a [`Node`], in addition to its [`Config`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// Whether the node continues the generation of its store if that is safe: see
    /// [`Counter::resume`](crate::Counter::resume).
    pub resume: bool,
    /// Whether the node writes a block for every change and never prunes. By default it writes blocks only while a peer
    /// that speaks only the block protocol is connected.
    pub keep_blocks: bool,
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
    /// The maximum number of queued announcements. The oldest are dropped first.
    pub announcements: NonZeroU64,
    /// The interval for re-announcing heads that no peer has announced, and how long blocks are kept after the last
    /// peer that needs them has left.
    pub reannounce: Duration,
    /// The interval between checks for missing blocks.
    pub repair: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: peers::Limits::default(),
            announcements: CAPACITY,
            reannounce: Duration::from_secs(60),
            repair: Duration::from_secs(5),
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
    /// The number of heads in the block log, which is 0 after pruning.
    pub heads: usize,
    /// Whether the node has caught up with all configured and all connected peers, and they with theirs (CTR-25).
    pub is_complete: bool,
    /// Whether the node lost entries to damage, and refuses the reads that depend on them until it is complete (CTR-31).
    pub is_repairing: bool,
    /// The names of the connected peers from which the node receives, in ascending order.
    pub peers: Vec<String>,
}

impl NodeCounter {
    /// Returns the state of replication.
    pub fn status(&self) -> Status {
        let engine = self.locked();
        let replica = &engine.replica;
        let mut peers: Vec<String> = replica.connected().map(str::to_owned).collect();
        peers.dedup();
        let recorded = self.recorded.filter(|_| !engine.has_counted());
        Status {
            generation: recorded.unwrap_or(replica.config().generation),
            heads: replica.blocks().disk().heads.len(),
            is_complete: replica.is_complete() && !replica.is_repairing(),
            is_repairing: replica.is_repairing(),
            peers,
        }
    }

    /// Returns the part of the cache that holds the stored versions of the peers' entries, in bytes.
    #[doc(hidden)]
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
    pub(super) heard: AtomicU64,
    pub(super) dropped: AtomicU64,
    merged: AtomicU64,
    unfetched: AtomicU64,
    pub(super) queued: AtomicU64,
    entries_sent: AtomicU64,
    entries_received: AtomicU64,
    behind: Mutex<BTreeMap<String, u64>>,
}

impl Traffic {
    /// Returns the number of sub-counters that this node sent by state transfer.
    pub fn entries_sent(&self) -> u64 {
        self.entries_sent.load(Relaxed)
    }

    /// Returns the number of sub-counters that this node received by state transfer, newer or not.
    pub fn entries_received(&self) -> u64 {
        self.entries_received.load(Relaxed)
    }

    /// Returns the number of announcements: one for each commit or merge that changed a sub-counter, and one each time
    /// that heads were repeated.
    pub fn announced(&self) -> u64 {
        self.announced.load(Relaxed)
    }

    /// Returns the number of received announcements: messages with entries, range digests or heads. One message can
    /// carry several commits.
    pub fn heard(&self) -> u64 {
        self.heard.load(Relaxed)
    }

    /// Returns the number of received announcements that were dropped from the full queue.
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Relaxed)
    }

    /// Returns the number of remote updates that were merged. An update is one commit of one sub-counter, whether it
    /// arrived as a block or by state transfer. If a block log is in use, an update can be counted more than once.
    pub fn merged(&self) -> u64 {
        self.merged.load(Relaxed)
    }

    /// Returns the number of failed block fetches.
    pub fn unfetched(&self) -> u64 {
        self.unfetched.load(Relaxed)
    }

    /// Returns the number of announcements waiting to be processed.
    pub fn queued(&self) -> u64 {
        self.queued.load(Relaxed)
    }

    /// Returns, for each peer, how much of its latest announcement is missing locally: the entries in the ranges that
    /// differ, or the blocks of a block peer.
    pub fn behind(&self) -> BTreeMap<String, u64> {
        locked(&self.behind).clone()
    }

    /// Records the result of an announcement by `sender`, or of a repair if `sender` is empty.
    pub(super) fn note(&self, sender: &str, exchanged: &Exchanged<Ids>) {
        self.merged
            .fetch_add(exchanged.merged.len() as u64, Relaxed);
        let missing = exchanged.missing.len() as u64;
        self.unfetched.fetch_add(missing, Relaxed);
        if !exchanged.dirty {
            self.reset_lag();
        }
        if !sender.is_empty() {
            locked(&self.behind).insert(sender.to_owned(), missing);
        }
    }

    pub(super) fn reset_lag(&self) {
        locked(&self.behind).values_mut().for_each(|lag| *lag = 0);
    }
}

/// The [`Network`] of a node's counter. It sends announcements without blocking.
#[derive(Clone, Debug)]
pub struct Announcer {
    pub(super) peers: Arc<Peers>,
    pub(super) traffic: Arc<Traffic>,
    /// The node's name, sent with every announcement so that peers know whom to fetch from.
    name: Arc<str>,
}

/// The counter of a node.
pub type NodeCounter = SharedCounter<Database<MerkleTables<Ids>>, Announcer>;

/// A running node. [`Node::shutdown`] stops it gracefully; otherwise it runs until the process ends.
pub struct Node {
    shared: Arc<Shared>,
    posts: OnceLock<Arc<Posts>>,
    threads: Vec<JoinHandle<()>>,
}

pub(super) struct Shared {
    pub(super) counter: Arc<NodeCounter>,
    pub(super) trace: Option<Arc<Recorder>>,
    pub(super) announcer: Announcer,
    incarnation: Incarnation,
    /// The number of peer connections opened so far.
    sessions: AtomicU64,
    /// Raised under the counter's lock to make every sender check at once whether its peer is alive.
    probes: AtomicU64,
    namesakes: Namesakes,
    pub(super) reassembly: Reassembly,
    pub(super) inbox: Inbox<Vec<u8>>,
    /// The earliest time at which the block log may be pruned.
    pub(super) prune_at: Mutex<Instant>,
    pub(super) has_met_block_peer: AtomicBool,
    /// Announced blocks that no peer supplied, by their last announcer. They are requested again.
    pub(super) late: Mutex<BTreeMap<String, Vec<Address>>>,
    pub(super) limits: Limits,
    pub(super) stop: Stop,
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
        let upgrade: Box<dyn Upgrade> = Box::new(service.clone());
        let peers = Peers::start_with(
            connecting,
            Box::new(service.clone()),
            Some(upgrade),
            tell_peers,
        )?;
        let announcer = Announcer {
            peers: Arc::new(peers),
            traffic: Arc::default(),
            name: config.name.as_str().into(),
        };
        let (counter, trace) = match open(
            &config.store,
            &announcer,
            config.durability,
            options,
            &*tell,
        ) {
            Ok(opened) => opened,
            Err(error) => {
                drop(served);
                announcer.peers.stop();
                return Err(error);
            }
        };
        counter.stop_on_damage(Arc::clone(&tell));
        let shared = Arc::new(Shared {
            counter: Arc::new(counter),
            trace,
            announcer,
            incarnation: random(),
            sessions: AtomicU64::new(0),
            probes: AtomicU64::new(0),
            namesakes: Namesakes::default(),
            reassembly: Reassembly::default(),
            inbox: Inbox::with_capacity(limits.announcements),
            // By then, every running peer has dialed again.
            prune_at: Mutex::new(Instant::now() + 2 * limits.connections.longest_pause),
            has_met_block_peer: AtomicBool::new(false),
            late: Mutex::default(),
            limits,
            stop: Stop::default(),
            tell,
            has_reported_failure: Arc::default(),
        });
        *served = Arc::downgrade(&shared);
        drop(served);
        shared.report_background_failure();
        let peers = &shared.announcer.peers;
        peers.open(shared.counter.cluster.clone());
        for (peer, sends) in peers.names().flat_map(|peer| [(peer, false), (peer, true)]) {
            let (shared, name) = (Arc::clone(&shared), peer.to_owned());
            peers.keep_dialing(peer, !sends, move |attempt| {
                shared.dial(&name, sends, attempt)
            })?;
        }
        let run = |name, task: fn(&Shared) -> Result<(), CallError>| {
            let shared = Arc::clone(&shared);
            spawn(name, move || {
                // If a caller's own commit stopped the counter, no event has reported it yet.
                if let Err(error) = task(&shared)
                    && !shared.has_reported_failure.load(Relaxed)
                {
                    shared.report(shared.counter.failure().unwrap_or(&error));
                }
            })
        };
        let threads = vec![
            run("merger", Shared::merge_announcements)?,
            run("timer", Shared::run_timers)?,
        ];
        Ok(Self {
            shared,
            posts: OnceLock::new(),
            threads,
        })
    }

    /// Returns the address that the node listens on.
    pub fn address(&self) -> SocketAddr {
        self.shared.announcer.peers.address()
    }

    /// Returns the node's counter. The store stays open as long as any clone of it exists.
    pub fn counter(&self) -> &Arc<NodeCounter> {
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
    ///
    /// # Errors
    /// If the users' past actions cannot be read from the store.
    pub fn posts(&self) -> Result<Arc<Posts>, Error> {
        if let Some(posts) = self.posts.get() {
            return Ok(Arc::clone(posts));
        }
        let posts = Posts::open(&self.shared.announcer.name, self.recorded())?;
        Ok(Arc::clone(self.posts.get_or_init(|| Arc::new(posts))))
    }

    fn recorded(&self) -> TracedCounter {
        TracedCounter {
            counter: Arc::clone(&self.shared.counter),
            trace: self.shared.trace.clone(),
        }
    }

    /// Returns the node's peer connections.
    pub fn peers(&self) -> &Arc<Peers> {
        &self.shared.announcer.peers
    }

    /// Returns the node's replication statistics.
    pub fn traffic(&self) -> &Arc<Traffic> {
        &self.shared.announcer.traffic
    }

    /// Shuts down gracefully: commits pending counts, closes all connections and releases the store.
    ///
    /// # Errors
    /// If the last counts could not be committed.
    pub fn shutdown(self) -> Result<(), CommitError> {
        let Self {
            shared, threads, ..
        } = self;
        // Commit while the peers are still connected.
        let committed = shared.counter.commit();
        shared.drain();
        shared.stop.set();
        shared.inbox.cancel();
        // Under the lock, so that no sender is between its check of `stop` and its wait.
        drop(shared.counter.locked());
        shared.counter.signals.changed.notify_all();
        shared.announcer.peers.stop();
        for thread in threads {
            // A panic in a thread does not interrupt shutdown.
            let _ = thread.join();
        }
        // A failure here loses nothing: the next start prunes.
        let _ = shared.prune_if(|| !shared.has_met_block_peer.load(Relaxed));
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

/// Opens a node's store and its trace.
fn open(
    store: &Path,
    announcer: &Announcer,
    durability: Durability,
    options: Options,
    tell: &EventHandler,
) -> Result<(NodeCounter, Option<Arc<Recorder>>), NodeError> {
    let had_store = store.exists();
    let peers = announcer.peers.names().count();
    let on_damage = match options.on_damage {
        OnDamage::Repair if peers == 0 => OnDamage::Refuse,
        on_damage => on_damage,
    };
    let name = &announcer.name;
    let memory = options.cache.map_or(Memory::DEFAULT, Memory);
    let open_store = |path: &Path| {
        super::repair::open(path, memory, on_damage, &|event| tell(Event::Store(event)))
    };
    let cluster = options.cluster.as_ref();
    let opened = generation::open(store, name, options.resume, cluster, &open_store)?;
    let lost = super::repair::read_lost(&opened.store).map_err(OpenError::Database)?;
    let counter = NodeCounter::on_file(opened, name, announcer.clone(), durability, memory, peers)?;
    let mut engine = counter.locked();
    if options.resume && had_store && !engine.replica.config().is_resumed {
        tell(Event::NewGeneration);
    }
    let joined = engine.join(announcer.peers.names(), options.keep_blocks);
    joined.map_err(OpenError::Database)?;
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

/// The handler for incoming peer connections: it serves blocks and accepts state transfers.
#[derive(Clone, Default)]
struct Service(Arc<Mutex<Weak<Shared>>>);

impl Service {
    fn node(&self) -> Option<Arc<Shared>> {
        locked(&self.0).upgrade()
    }
}

impl Served for Service {
    fn answer(&self, question: &[u8]) -> Option<Vec<u8>> {
        self.node()?.serve_blocks(question)
    }

    fn greeting(&self) -> Option<Vec<u8>> {
        self.node()?.greet_block_peer()
    }
}

impl Upgrade for Service {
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

impl Announcer {
    pub(super) fn send(&self, blocks: &[Address]) {
        self.traffic.announced.fetch_add(1, Relaxed);
        self.peers.say(TOPIC, announcement(&self.name, blocks));
    }
}

impl Network for Announcer {
    fn announce(&mut self, blocks: &[Address]) -> Result<(), Unreachable> {
        self.send(blocks);
        Ok(())
    }

    /// Always returns `None`, since fetching here would block the counter.
    fn fetch(&mut self, _: &Address) -> Option<Vec<u8>> {
        None
    }

    /// Returns `false`: the node turns the block log on only when a peer needs it.
    fn needs_blocks(&self) -> bool {
        false
    }

    fn note_change(&mut self) {
        self.traffic.announced.fetch_add(1, Relaxed);
    }
}

impl PubSub<Vec<u8>> for Announcer {
    type Error = io::Error;

    fn subscribe(
        &self,
        topic: &str,
        handler: Box<dyn Fn(Vec<u8>) + Send + Sync>,
    ) -> io::Result<()> {
        self.peers.subscribe(topic, handler)
    }

    fn publish(&self, topic: &str, message: Vec<u8>) -> io::Result<()> {
        self.peers.publish(topic, message)
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Node");
        fields.field("peers", self.peers()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::Receiver;

    use concord_systems::counter::Direction;
    use concord_systems::counter::process::Incoming;
    use concord_systems::counter::transfer::{Message, Version};
    use concord_systems::stats::Op;

    use super::*;

    /// Starts a node. Also returns its store's directory and its events.
    fn start(
        durability: Durability,
        repair: Duration,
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
                repair,
                reannounce: repair,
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
                    .receive(("b", 0, 0), &mut Incoming::new(vec![message(1)]))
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
                .receive(("b", 0, 0), &mut Incoming::new(vec![message]))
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
            let posts = node.posts().expect("the store is intact");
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
