//! A counter that runs: its peers hear of what is counted here, and it fetches what they count.
//!
//! Claim: what was counted before a commit ended reaches every node that this one can reach, now or later; a node
//! that lost its database gets back from its peers what it had counted. Assumed: the store belongs to this node
//! alone. What is decided here is when timers fire and whom to ask for a block first, and nothing else.
//!
//! Source: sections 5.3 to 6 of `docs/spec/counter.md`; `docs/spec/broadcast.md` for the queue of announcements.

mod blocks;
mod posts;
mod recorder;
mod requests;

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use concord_systems::broadcast::{Broadcaster, CAPACITY, Inbox, PubSub, TOPIC};
use concord_systems::merkle::{self, Exchanged};
use thiserror::Error;

use super::commit::CommitError;
use super::failure::{CallError, OpenError};
use super::network::{Address, Ids, Network, Unreachable};
use super::shared::{Durability, SharedCounter};
use crate::database::Database;
use crate::error::Error;
use crate::merkle::MerkleTables;
use crate::peers::{self, Identity, Peer, Peers, PeersError};
use crate::threads::{Stop, locked, spawn};
use blocks::{Blocks, Fetcher, announced, announcement};
use recorder::Recorder;
use requests::Recorded;

pub use posts::{PostError, Posts};
pub use requests::{RequestError, Requests};

/// How a node is set up.
#[derive(Debug)]
pub struct Config {
    /// Its name, part of its keys: no other node may have it, now or ever.
    pub name: String,
    /// The file of its database; made if there is none.
    pub store: PathBuf,
    /// Where it is reached.
    pub listener: TcpListener,
    /// The others, by their names.
    pub peers: BTreeMap<String, Peer>,
    /// Who it is, and whom it trusts. Without, it stays on this machine.
    pub identity: Option<Identity>,
    /// What a crash may cost.
    pub durability: Durability,
    pub limits: Limits,
}

/// What a node may do beside what its [`Config`] says.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// Whether it goes on with the generation of its store: see [`Counter::resume`](crate::Counter::resume).
    pub resume: bool,
    /// The file of its trace, if one is wanted. Only what is asked by [`Node::requests`] and [`Node::posts`] stands
    /// in it.
    pub trace: Option<PathBuf>,
}

/// What a node bears, and how often it does what it does of itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// Of connections.
    pub connections: peers::Limits,
    /// Announcements that wait to be worked off; the oldest make room.
    pub announcements: NonZeroU64,
    /// How often heads are announced that nobody was heard to announce.
    pub reannounce: Duration,
    /// How often it is looked whether something is missing.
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

/// What a node tells beside its answers. Nothing needs to be done about any of it but `Failed`.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// About connections.
    Peers(peers::Event<'a>),
    /// The database failed: what is counted from now on is not kept.
    Failed(&'a CallError),
}

/// Why a node cannot be started.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum NodeError {
    /// Its store cannot be used.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// It cannot be connected.
    #[error(transparent)]
    Peers(#[from] PeersError),
    /// Its trace cannot be used.
    #[error("{}: no trace of this node: {source}; nothing was counted", file.display())]
    Trace { file: PathBuf, source: io::Error },
    /// The system has no room for another thread.
    #[error("no thread could be started: {0}; the store is as after a crash")]
    Thread(#[from] io::Error),
}

/// What a node said and heard in this life.
#[derive(Debug, Default)]
pub struct Traffic {
    announced: AtomicU64,
    heard: AtomicU64,
    dropped: AtomicU64,
    merged: AtomicU64,
    unfetched: AtomicU64,
    queued: AtomicU64,
    behind: Mutex<BTreeMap<String, u64>>,
}

impl Traffic {
    /// Announcements of this node.
    pub fn announced(&self) -> u64 {
        self.announced.load(Relaxed)
    }

    /// Announcements of others that were worked off.
    pub fn heard(&self) -> u64 {
        self.heard.load(Relaxed)
    }

    /// Announcements of others that made room for newer ones.
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Relaxed)
    }

    /// Blocks of others that were merged.
    pub fn merged(&self) -> u64 {
        self.merged.load(Relaxed)
    }

    /// Times that a block was asked for in vain.
    pub fn unfetched(&self) -> u64 {
        self.unfetched.load(Relaxed)
    }

    /// Announcements that wait to be worked off.
    pub fn queued(&self) -> u64 {
        self.queued.load(Relaxed)
    }

    /// Blocks that are missing here of what each peer announced last.
    pub fn behind(&self) -> BTreeMap<String, u64> {
        locked(&self.behind).clone()
    }

    /// What came of an announcement of `sender`, or of a repair if nobody is named.
    fn note(&self, sender: &str, exchanged: &Exchanged<Ids>) {
        self.merged
            .fetch_add(exchanged.merged.len() as u64, Relaxed);
        let missing = exchanged.missing.len() as u64;
        self.unfetched.fetch_add(missing, Relaxed);
        let mut behind = locked(&self.behind);
        if !exchanged.dirty {
            behind.values_mut().for_each(|blocks| *blocks = 0);
        }
        if !sender.is_empty() {
            behind.insert(sender.to_owned(), missing);
        }
    }
}

/// The way to the peers, for commits: announcements wait for nobody.
#[derive(Clone, Debug)]
pub struct Announcer {
    peers: Arc<Peers>,
    traffic: Arc<Traffic>,
    /// Told with every announcement: it has the blocks.
    name: Arc<str>,
}

/// The counter of a node.
pub type NodeCounter = SharedCounter<Database<MerkleTables<Ids>>, Announcer>;

/// A running node. [`Node::shutdown`] stops it in order; without, it runs until the process ends.
pub struct Node {
    shared: Arc<Shared>,
    posts: OnceLock<Arc<Posts>>,
    threads: Vec<JoinHandle<()>>,
}

struct Shared {
    counter: Arc<NodeCounter>,
    trace: Option<Arc<Recorder>>,
    announcer: Announcer,
    inbox: Inbox<Vec<u8>>,
    /// Announced blocks that nobody had, by who announced them last: they are asked for again.
    late: Mutex<BTreeMap<String, Vec<Address>>>,
    limits: Limits,
    stop: Stop,
    tell: Arc<Tell>,
}

type Tell = dyn Fn(Event<'_>) + Send + Sync;

impl Node {
    /// Starts a node. `tell` hears of what happens beside its answers, on any thread; it must return soon and use
    /// nothing of the node.
    ///
    /// # Errors
    /// If its store or an address cannot be used.
    pub fn start(
        config: Config,
        tell: impl Fn(Event<'_>) + Send + Sync + 'static,
    ) -> Result<Self, NodeError> {
        Self::start_with(config, Options::default(), tell)
    }

    /// The same with options.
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

    /// Not generic, so that the node is compiled once rather than in every calling crate.
    fn start_dyn(config: Config, options: Options, tell: Arc<Tell>) -> Result<Self, NodeError> {
        let limits = config.limits;
        let served = Blocks::default();
        let connecting = peers::Config {
            name: config.name.clone(),
            listener: config.listener,
            peers: config.peers,
            identity: config.identity,
            limits: limits.connections,
        };
        let telling = Arc::clone(&tell);
        let peers = Peers::start(connecting, served.clone(), move |event| {
            telling(Event::Peers(event));
        })?;
        let announcer = Announcer {
            peers: Arc::new(peers),
            traffic: Arc::default(),
            name: config.name.as_str().into(),
        };
        let had_store = config.store.exists();
        let open = match options.resume {
            true => NodeCounter::resume,
            false => NodeCounter::open,
        };
        let opened = open(
            config.store.as_path(),
            &config.name,
            announcer.clone(),
            config.durability,
        );
        let counter = Arc::new(opened.inspect_err(|_| announcer.peers.stop())?);
        // After the store, which only one process can open.
        let trace = options.trace.map(|file| {
            let begun = Recorder::open(&file, &config.name, had_store).and_then(|trace| {
                // What the trace says and what readers see come in the same order only if nobody looks a key up.
                let entries = counter.entries().and_then(|entries| {
                    counter.know_all()?;
                    Ok(entries)
                });
                let entries = entries.map_err(io::Error::other)?;
                trace.start(counter.generation(), config.durability, entries)?;
                Ok(Arc::new(trace))
            });
            begun.map_err(|source| NodeError::Trace { file, source })
        });
        let trace = trace.transpose().inspect_err(|_| announcer.peers.stop())?;
        served.serve(&counter);
        let heard = Broadcaster::subscribe(announcer.clone(), limits.announcements)?;
        let shared = Arc::new(Shared {
            counter,
            trace,
            announcer,
            inbox: heard.inbox().clone(),
            late: Mutex::default(),
            limits,
            stop: Stop::default(),
            tell,
        });
        let (merging, timing) = (Arc::clone(&shared), Arc::clone(&shared));
        let threads = vec![
            spawn("merger", move || merging.merge())?,
            spawn("timer", move || timing.keep_time())?,
        ];
        Ok(Self {
            shared,
            posts: OnceLock::new(),
            threads,
        })
    }

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.shared.announcer.peers.address()
    }

    /// To count and to read. Its store is in use for as long as anybody holds it.
    pub fn counter(&self) -> &Arc<NodeCounter> {
        &self.shared.counter
    }

    /// To count and to read, for one thread, with a line in the trace for each request if there is one.
    pub fn requests(&self) -> Requests {
        Requests {
            writer: self.shared.counter.writer(),
            recorded: self.recorded(),
        }
    }

    /// Posts, whose likes, retweets, replies and views it counts.
    ///
    /// # Errors
    /// If what its users did to posts cannot be read from its store.
    pub fn posts(&self) -> Result<Arc<Posts>, Error> {
        if let Some(posts) = self.posts.get() {
            return Ok(Arc::clone(posts));
        }
        let posts = Posts::open(&self.shared.announcer.name, self.recorded())?;
        Ok(Arc::clone(self.posts.get_or_init(|| Arc::new(posts))))
    }

    fn recorded(&self) -> Recorded {
        Recorded {
            counter: Arc::clone(&self.shared.counter),
            trace: self.shared.trace.clone(),
        }
    }

    /// Its connections.
    pub fn peers(&self) -> &Arc<Peers> {
        &self.shared.announcer.peers
    }

    /// What it said and heard.
    pub fn traffic(&self) -> &Arc<Traffic> {
        &self.shared.announcer.traffic
    }

    /// Stops in order: commits what was counted, ends all connections and lets go of the store.
    ///
    /// # Errors
    /// If the last counts could not be committed.
    pub fn shutdown(self) -> Result<(), CommitError> {
        let Self {
            shared, threads, ..
        } = self;
        // While the peers still hear of it.
        let committed = shared.counter.commit();
        shared.stop.set();
        shared.inbox.cancel();
        shared.announcer.peers.stop();
        for thread in threads {
            // One that panicked has nothing left to be told.
            let _ = thread.join();
        }
        if let (Ok(()), Some(trace)) = (&committed, &shared.trace) {
            // Without that line the next life begins as after a crash.
            let _ = trace.close();
        }
        committed
    }
}

impl Shared {
    /// Works off one announcement after the other.
    fn merge(&self) {
        let traffic = &self.announcer.traffic;
        while let Ok(taken) = self.inbox.blocking_next(None) {
            let waiting = self.inbox.inspect(|channel| channel.pending().len());
            traffic.queued.store(waiting as u64, Relaxed);
            traffic.heard.fetch_add(1, Relaxed);
            traffic.dropped.fetch_add(taken.missed, Relaxed);
            let Some((sender, blocks)) = taken.message.as_deref().and_then(announced) else {
                continue;
            };
            if !self.exchange(merkle::Input::Announced(blocks), sender) {
                return;
            }
        }
    }

    /// Announces again and repairs, until the node stops.
    fn keep_time(&self) {
        let mut last = Instant::now();
        while self
            .stop
            .pause(self.limits.repair.min(self.limits.reannounce))
        {
            if let Some(error) = self.counter.failure() {
                return (self.tell)(Event::Failed(error));
            }
            if self.counter.needs_repair() && !self.exchange(merkle::Input::Repair, "") {
                return;
            }
            let late = std::mem::take(&mut *locked(&self.late));
            for (sender, blocks) in late {
                if !self.exchange(merkle::Input::Announced(blocks), &sender) {
                    return;
                }
            }
            if last.elapsed() >= self.limits.reannounce {
                last = Instant::now();
                let heads = self.counter.announcements();
                if !heads.is_empty() {
                    self.announcer.send(&heads);
                }
            }
        }
    }

    /// Works off an announcement of `sender`, or a repair. False once the database has failed.
    fn exchange(&self, input: merkle::Input<Ids>, sender: &str) -> bool {
        let mut fetcher = Fetcher::new(&self.announcer.peers, sender);
        let announced = match &input {
            merkle::Input::Announced(blocks) => blocks.clone(),
            _ => Vec::new(),
        };
        let done = self
            .counter
            .exchange(input, &mut fetcher, |merged, tell| match &self.trace {
                Some(trace) => trace.merged(merged, tell),
                None => tell(),
            });
        done.inspect(|exchanged| {
            self.announcer.traffic.note(sender, exchanged);
            let is_missing = |block: &Address| exchanged.missing.binary_search(block).is_ok();
            let (missing, found): (Vec<_>, Vec<_>) = announced.into_iter().partition(is_missing);
            // What is missing below a merged block, a repair fetches. These leave no trace (CTR-18).
            if !missing.is_empty() {
                locked(&self.late).insert(sender.to_owned(), missing);
            }
            // Who listens to this node need not listen to the sender. It ends with those who knew it.
            if !exchanged.merged.is_empty() && !found.is_empty() {
                self.announcer.send(&found);
            }
        })
        .inspect_err(|error| (self.tell)(Event::Failed(error)))
        .is_ok()
    }
}

impl Announcer {
    fn send(&self, blocks: &[Address]) {
        self.traffic.announced.fetch_add(1, Relaxed);
        self.peers.say(TOPIC, announcement(&self.name, blocks));
    }
}

impl Network for Announcer {
    fn announce(&mut self, blocks: &[Address]) -> Result<(), Unreachable> {
        self.send(blocks);
        Ok(())
    }

    /// Nobody is asked here, where the counter would wait.
    fn fetch(&mut self, _: &Address) -> Option<Vec<u8>> {
        None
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
