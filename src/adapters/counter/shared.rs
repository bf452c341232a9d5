//! A durable counter that threads share: it counts in memory, and commits in groups.
//!
//! A crash loses nothing that a completed commit covers. Reads include every local increment and every merged
//! sub-counter. [`Durability`] determines how much a crash can lose. See section 12 of `docs/spec/counter.md`.

use std::fmt;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

use concord_systems::counter::process::{Options, Process, Staging, SyncPolicy};
use concord_systems::counter::shell::{GroupCommit, Handle, Live, LocalHandle, Reader};
use concord_systems::counter::transfer::{Config, Retention};
use concord_systems::counter::{DataKey, Direction, Generation};
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{self, Disk, Exchanged, Write};

use super::archive::Archive;
use super::commit::{self, Commit, CommitError, Timer, WriteTotals};
use super::compat::{Progress, Source, blocks_below, fetched};
use super::engine::Engine;
use super::failure::{CallError, OpenError};
use super::generation::{self, fit};
use super::memory::Memory;
use super::network::{Address, Ids, Network};
use super::node::Recorder;
use super::publication::Publication;
use super::repair::open_intact;
use super::signals::Signals;
use super::storage::Storage;
use super::writer::SharedWriter;
use crate::cluster::ClusterName;
use crate::database::Database;
use crate::merkle::MerkleTables;
use crate::threads::locked;

/// When increments become durable, and so how many a crash can lose.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Durability {
    /// An increment returns once it is durable, so a crash loses no increment that returned. Concurrent increments
    /// share one sync.
    EachIncrement,
    /// Increments return immediately and are committed at this interval. A crash loses at most the counts since the
    /// start of the last completed commit. Requests that a node has [flushed](super::Requests::flush) are lost only if
    /// the machine fails too.
    Every(Duration),
    /// Increments return immediately and are committed by [`SharedCounter::commit`]. A crash loses as much as with
    /// [`Durability::Every`].
    OnDemand,
}

/// A durable counter shared by the threads of a process. Each open starts a new incarnation of the node.
///
/// It stores one entry per sub-counter, and blocks only if its [`Network`] needs them, if it has merged blocks of
/// other nodes, or once one of `heads`, `announcements`, `receive` and `repair` was called. Otherwise its first commit
/// removes the blocks that the file has.
///
/// The keys of its handles, writers and readers stay in memory, and each commit scans their counts. For an unbounded
/// number of keys, use the [`Requests`](super::Requests) of a node.
///
/// The first failed commit *stops* the counter, under every [`Durability`]: from then on, writers refuse to count.
///
/// If dropped without [`SharedCounter::close`], it commits once more and ignores any error.
pub struct SharedCounter<B, N>
where
    B: Backend<Disk<Ids>, Write<Ids>>,
{
    pub(super) staging: Arc<Staging>,
    engine: Arc<Mutex<Engine<B, N>>>,
    pub(super) signals: Arc<Signals>,
    /// Held during an announcement or a repair, so that only one runs at a time.
    pub(super) exchange: Mutex<()>,
    commit: Arc<Commit<B::Error>>,
    pub(super) durability: Durability,
    pub(super) timer: Option<Timer<B::Error>>,
    /// The error of the first failed commit, which later commits repeat.
    failure: Arc<OnceLock<CommitError<B::Error>>>,
    /// The error of the first failed write, which may have been that of a merge or a fold.
    failed_write: Arc<OnceLock<CommitError<B::Error>>>,
    /// The cluster name that the store records.
    pub(super) cluster: Option<ClusterName>,
    /// The generation found in the store, if the counter was opened with `resume`.
    pub(super) recorded: Option<Generation>,
}

impl<N: Network + Send + 'static> SharedCounter<Database<MerkleTables<Ids>>, N> {
    /// Opens or creates the counter in this file, with a fresh generation (CTR-5, CTR-12).
    ///
    /// # Errors
    /// See [`OpenError`]. A store that is damaged, or whose repair is unfinished, cannot be opened.
    pub fn open(
        path: impl AsRef<Path>,
        node: &str,
        network: N,
        durability: Durability,
    ) -> Result<Self, OpenError> {
        let opened = generation::open(path.as_ref(), node, false, None, &open_intact)?;
        Self::on_file(opened, node, network, durability, Memory::DEFAULT, 0)
    }

    /// Like [`SharedCounter::open`], but continues the store's generation if that is safe: see
    /// [`Counter::resume`](super::Counter::resume).
    ///
    /// # Errors
    /// See [`OpenError`]. A store that is damaged, or whose repair is unfinished, cannot be opened.
    pub fn resume(
        path: impl AsRef<Path>,
        node: &str,
        network: N,
        durability: Durability,
    ) -> Result<Self, OpenError> {
        let opened = generation::open(path.as_ref(), node, true, None, &open_intact)?;
        Self::on_file(opened, node, network, durability, Memory::DEFAULT, 0)
    }

    /// Like [`SharedCounter::on`], but writes through the store's log as a node does, and has `cache` bytes of memory.
    /// For tests on a simulated disk.
    #[doc(hidden)]
    pub fn on_store(
        store: Database<MerkleTables<Ids>>,
        config: Config,
        network: N,
        cache: usize,
    ) -> Result<Self, OpenError> {
        let archive = Some(Archive::OF_STORE);
        Self::new(
            store,
            archive,
            config,
            network,
            Durability::OnDemand,
            Memory(cache),
        )
    }

    pub(super) fn on_file(
        opened: generation::Opened,
        node: &str,
        network: N,
        durability: Durability,
        memory: Memory,
        peers: usize,
    ) -> Result<Self, OpenError> {
        let mut config = Config::new(node, opened.generation);
        config.max_pending_bytes = config.max_pending_bytes.max(memory.queue(peers));
        config.is_resumed = opened.is_resumed;
        let archive = Some(Archive::OF_STORE);
        let mut counter = Self::new(opened.store, archive, config, network, durability, memory)?;
        counter.recorded = opened.recorded;
        counter.cluster = opened.cluster;
        if opened.wants_ticket {
            counter.locked().want_ticket();
        }
        Ok(counter)
    }
}

impl<B, N> SharedCounter<B, N>
where
    B: Backend<Disk<Ids>, Write<Ids>> + Send + 'static,
    N: Network + Send + 'static,
{
    /// Opens a shared counter on a custom storage backend. The generation must never have been used before.
    ///
    /// # Errors
    /// If the node id is invalid or the disk cannot be read.
    pub fn on(
        disk: B,
        node: &str,
        generation: Generation,
        network: N,
        durability: Durability,
    ) -> Result<Self, OpenError<B::Error>> {
        fit(node).map_err(OpenError::Node)?;
        Self::new(
            disk,
            None,
            Config::new(node, generation),
            network,
            durability,
            Memory::DEFAULT,
        )
    }

    fn new(
        mut disk: B,
        archive: Option<Archive<B, B::Error>>,
        config: Config,
        network: N,
        durability: Durability,
        memory: Memory,
    ) -> Result<Self, OpenError<B::Error>> {
        let image = disk.load().map_err(OpenError::Database)?;
        let needs_blocks = network.needs_blocks();
        let store = Storage::new(disk, archive, &image, &config, memory, network);
        let signals = Arc::clone(&store.signals);
        let failed_write = Arc::clone(&store.failed_write);
        let options = Options {
            config,
            budget: memory.budget(),
            syncs: match durability {
                Durability::EachIncrement => SyncPolicy::EachCount,
                Durability::Every(_) => SyncPolicy::Periodic,
                Durability::OnDemand => SyncPolicy::OnDemand,
            },
            needs_blocks,
        };
        let live = Live::new();
        let process = Process::open(store, image, options, live.clone());
        let process = process.map_err(OpenError::Database)?;
        let staging = Arc::clone(&process.staging);
        let engine = Arc::new(Mutex::new(Engine {
            process,
            publication: Publication::new(),
        }));
        let writing = Arc::clone(&engine);
        let writing_signals = Arc::clone(&signals);
        let failure = Arc::new(OnceLock::<CommitError<B::Error>>::new());
        let first_failure = Arc::clone(&failure);
        let write: WriteTotals<B::Error> = Box::new(move |totals| {
            commit::commit(&writing, &writing_signals, &first_failure, totals, true)
        });
        let commit = Arc::new(GroupCommit::new(live, write).always_writing());
        let timer = match durability {
            Durability::Every(period) => Some(Timer::start(&commit, period)),
            Durability::EachIncrement | Durability::OnDemand => None,
        };
        Ok(Self {
            staging,
            engine,
            signals,
            exchange: Mutex::new(()),
            commit,
            durability,
            timer,
            failure,
            failed_write,
            cluster: None,
            recorded: None,
        })
    }

    /// Returns a reader for a key, after loading its sums if this is its first read.
    pub(super) fn know(&self, name: &str) -> Result<Reader, CallError<B::Error>> {
        if let Some(reader) = self.staging.live().loaded(name) {
            return Ok(reader);
        }
        let key = DataKey::new(name);
        self.locked().load(&key)?;
        Ok(self.staging.live().reader(&key))
    }

    /// Fails if the value of a key could depend on entries that the node has lost and not yet fetched again.
    pub(super) fn ensure_readable(&self, key: &str) -> Result<(), CallError<B::Error>> {
        let is_refused = self.signals.is_repairing.load(Relaxed)
            && self.locked().replica.refuses_read(&DataKey::new(key));
        if is_refused {
            return Err(CallError::Repairing);
        }
        Ok(())
    }

    /// Returns whether a failure has stopped the counter. Reads still include every count, but nothing is persisted.
    /// Costs one atomic load.
    pub fn is_stopped(&self) -> bool {
        self.staging.alerts.is_stopped()
    }

    /// Returns the error of the first failed commit, including a background commit under [`Durability::Every`]. If
    /// another write has stopped the counter, such as that of a merge, returns its error.
    pub fn failure(&self) -> Option<&CallError<B::Error>> {
        let failure = self.failure.get().or(self.failed_write.get());
        failure.map(CommitError::reason)
    }

    /// Returns a writer with which one thread counts by key.
    pub fn writer(&self) -> SharedWriter<B> {
        let waits = self.durability == Durability::EachIncrement;
        SharedWriter {
            writer: self.staging.live().writer(),
            commit: waits.then(|| Arc::clone(&self.commit)),
            alerts: Arc::clone(&self.staging.alerts),
            live: self.staging.live().clone(),
            engine: Arc::<Mutex<Engine<B, N>>>::downgrade(&self.engine),
        }
    }

    /// Returns a handle with which one thread counts one direction of a counter, at the cost of one atomic addition. It
    /// never waits for a commit: with [`Durability::EachIncrement`], call [`SharedCounter::commit`].
    ///
    /// A handle cannot fail, so it acknowledges nothing. It counts in memory even after the counter has stopped, and a
    /// sub-counter that it would overflow saturates. Before you acknowledge its counts, check the result of
    /// [`SharedCounter::commit`], or at least [`SharedCounter::is_stopped`].
    ///
    /// A handle also counts while a node repairs its store, but its value may then lack the lost counts.
    ///
    /// # Panics
    /// If the key cannot be loaded from the database.
    pub fn handle(&self, key: &str, direction: Direction) -> Handle {
        self.know(key).unwrap_or_else(|error| panic!("{error}"));
        self.staging.live().handle(&DataKey::new(key), direction)
    }

    /// Like [`SharedCounter::handle`], but several times faster, for a handle that no other thread shares.
    ///
    /// # Panics
    /// As [`SharedCounter::handle`].
    pub fn local_handle(&self, key: &str, direction: Direction) -> LocalHandle {
        self.know(key).unwrap_or_else(|error| panic!("{error}"));
        self.staging
            .live()
            .local_handle(&DataKey::new(key), direction)
    }

    /// Returns a reader for one counter, which avoids the key lookup on each read.
    ///
    /// # Panics
    /// As [`SharedCounter::read`].
    pub fn reader(&self, key: &str) -> Reader {
        let known = self.ensure_readable(key).and_then(|()| self.know(key));
        known.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Returns the value of a counter (CTR-9), including uncommitted local counts. The first read of a key loads it
    /// from the database, and waits for any commit in progress.
    ///
    /// # Panics
    /// If that load fails, or a node refuses the read during a repair, which only [`Options::on_damage`](super::Options)
    /// starts. [`SharedCounter::try_read`] returns the error instead.
    pub fn read(&self, key: &str) -> u64 {
        self.reader(key).value()
    }

    /// Like [`SharedCounter::read`], but returns an error instead of panicking.
    ///
    /// # Errors
    /// If the database cannot be read, or with [`CallError::Repairing`].
    pub fn try_read(&self, key: &str) -> Result<u64, CallError<B::Error>> {
        self.ensure_readable(key)?;
        self.know(key).map(|reader| reader.value())
    }

    /// Returns once everything this thread counted before is durable. Threads that call it meanwhile
    /// share one sync.
    ///
    /// # Errors
    /// See [`CommitError`].
    pub fn commit(&self) -> Result<(), CommitError<B::Error>> {
        self.commit.wait()
    }

    /// Writes the staged counts to the log without a sync, so that they survive a crash of the process.
    pub(super) fn write_staged(&self) -> Result<(), CommitError<B::Error>> {
        commit::commit(&self.engine, &self.signals, &self.failure, &[], false)
    }

    /// Makes the log durable, without holding the engine's lock meanwhile.
    pub(super) fn sync_log(&self) -> Result<(), CallError<B::Error>> {
        commit::sync_log(&self.engine, self.locked())
    }

    /// Returns the generation under which this process writes.
    pub fn generation(&self) -> Generation {
        self.locked().replica.config().generation
    }

    /// Returns the heads that the re-announcement timer should announce now (spec section 6).
    pub fn announcements(&self) -> Vec<Address> {
        self.with_blocks().announcements()
    }

    /// Returns the encoding of a stored block, to serve a peer's request.
    pub fn block(&self, address: &Address) -> Option<Vec<u8>> {
        self.locked().block(address)
    }

    /// Merges announced blocks (CTR-18), fetching missing ones from peers. Commits continue meanwhile, except during a
    /// fetch.
    ///
    /// # Errors
    /// If the database fails or has failed before.
    pub fn receive(&self, announced: &[Address]) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        self.receive_by(announced, |block| {
            self.locked().storage.store.network.fetch(block)
        })
    }

    /// Like [`SharedCounter::receive`], but fetches blocks with `fetch`, which does not block commits.
    ///
    /// # Errors
    /// As [`SharedCounter::receive`].
    pub fn receive_by(
        &self,
        announced: &[Address],
        mut fetch: impl FnMut(&Address) -> Option<Vec<u8>>,
    ) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        let input = merkle::Input::Announced(announced.to_vec());
        self.exchange(input, &mut fetch, Retention::Permanent, None)
    }

    /// Returns whether [`SharedCounter::repair`] should run. Check it at start-up and hourly (CTR-20).
    pub fn needs_repair(&self) -> bool {
        self.locked().replica.blocks().needs_repair()
    }

    /// Fetches the missing ancestors of the heads (CTR-20).
    ///
    /// # Errors
    /// As [`SharedCounter::receive`].
    pub fn repair(&self) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        self.repair_by(|block| self.locked().storage.store.network.fetch(block))
    }

    /// Like [`SharedCounter::repair`], but fetches blocks with `fetch`, which does not block commits.
    ///
    /// # Errors
    /// As [`SharedCounter::receive`].
    pub fn repair_by(
        &self,
        mut fetch: impl FnMut(&Address) -> Option<Vec<u8>>,
    ) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        self.exchange(
            merkle::Input::Repair,
            &mut fetch,
            Retention::Permanent,
            None,
        )
    }

    /// Returns the heads of the block log, in ascending order.
    pub fn heads(&self) -> Vec<Address> {
        self.with_blocks().heads()
    }

    /// Returns up to `most` encoded blocks: the one at `address`, then its ancestors, nearest first. The result is
    /// empty if that block is not stored.
    pub fn blocks_below(&self, address: &Address, most: usize) -> Vec<Vec<u8>> {
        let engine = self.locked();
        blocks_below(address, most, |address| engine.block(address))
    }

    /// Runs an announcement or a repair to its end. The lock is free while a block is fetched.
    pub(super) fn exchange(
        &self,
        mut input: merkle::Input<Ids>,
        from: &mut impl Source,
        retention: Retention,
        trace: Option<&Recorder>,
    ) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        let _exchange = locked(&self.exchange);
        self.locked().keep_blocks(retention)?;
        loop {
            let between_transactions = self.signals.exclude_transactions();
            let progress = Recorder::merge(trace, || self.locked().advance(input, from))?;
            drop(between_transactions);
            match progress {
                Progress::Fetch(address) => input = fetched(address, from.fetch(&address)),
                Progress::Ended(exchanged) => return Ok(exchanged),
            }
        }
    }

    /// Locks the engine, and turns the block log on permanently.
    fn with_blocks(&self) -> MutexGuard<'_, Engine<B, N>> {
        let mut engine = self.locked();
        // A failure stops the counter, and its next commit says so.
        let _ = engine.keep_blocks(Retention::Permanent);
        engine
    }

    /// Locks the engine, ignoring poisoning: a thread that panics leaves the core at the end of a step.
    pub(super) fn locked(&self) -> MutexGuard<'_, Engine<B, N>> {
        self.signals.lock(&self.engine)
    }
}

impl<N> SharedCounter<Database<MerkleTables<Ids>>, N> {
    /// Commits pending counts and releases the file (CTR-15). A [`SharedWriter`] that waits for commits keeps the file
    /// open, and still commits. Other writers fail once this has returned, and later counts of handles are never committed.
    ///
    /// # Errors
    /// If the last counts could not be committed.
    pub fn close(mut self) -> Result<(), CommitError> {
        self.timer = None;
        self.commit.wait()
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Drop for SharedCounter<B, N> {
    fn drop(&mut self) {
        self.timer = None;
        // Callers that need the error use `close`.
        let _ = self.commit.wait();
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> fmt::Debug for SharedCounter<B, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("SharedCounter");
        fields
            .field("durability", &self.durability)
            .finish_non_exhaustive()
    }
}
