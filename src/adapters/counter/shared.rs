//! A durable counter that threads share: it counts in memory, and commits in groups.
//!
//! A crash loses nothing that a completed commit covers. Reads include every local increment and every merged
//! sub-counter. [`Durability`] determines how much a crash can lose. See section 12 of `docs/spec/counter.md`.

use std::fmt;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

use concord_counter::process::{CommitMode, LockProcess, Options, Process, Staging, SyncPolicy};
use concord_counter::shell::{GroupCommit, Live, Reader};
use concord_counter::transfer::{Config, Entries};
use concord_counter::{DataKey, Direction, Generation};

use super::commit::{self, Commit, CommitError, Committer, Timer, WriteTotals};
use super::engine::Engine;
use super::failure::{CallError, OpenError};
use super::file_store::FileStore;
use super::generation::{self, fit};
use super::handle::{SharedHandle, SharedLocalHandle};
use super::memory::Memory;
use super::migration::migrate;
use super::publication::SweepSchedule;
use super::repair::{ensure_repaired, open_intact};
use super::signals::Signals;
use super::tables::CounterTables;
use super::writer::SharedWriter;
use crate::cluster::ClusterName;
use crate::database::Database;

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

/// Says that a [`SharedCounter`] opens without peers. A [`Node`](super::Node) has one that replicates.
#[derive(Clone, Copy, Debug)]
pub struct Offline;

/// A durable counter shared by the threads of a process. Each open starts a new incarnation of the node.
///
/// ```
/// # mod concord { pub use concord_adapters as adapters; }
/// use concord::adapters::{Durability, Offline, SharedCounter};
///
/// let folder = tempfile::tempdir()?;
/// let open = |name| SharedCounter::open(folder.path().join(name), name, Offline, Durability::EachIncrement);
/// let (a, b) = (open("a")?, open("b")?);
/// a.writer().increment("likes")?;
/// b.writer().increment("likes")?;
///
/// b.merge(a.snapshot()?)?;
/// assert_eq!(b.read("likes"), 2);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// A key must be [in normal form](DataKey::parse), so that different keys never name one counter. Only its leading
/// slash is optional. The empty key and `/` both name the root, which is a counter like any other.
///
/// The keys of its handles, writers and readers stay in memory, and each commit scans their counts. For an unbounded
/// number of keys, use the [`Requests`](super::Requests) of a node.
///
/// The first failed commit *stops* the counter, under every [`Durability`]: from then on, writers refuse to count.
///
/// If dropped without [`SharedCounter::close`], it commits once more and ignores any error.
pub struct SharedCounter {
    pub(super) staging: Arc<Staging>,
    engine: Arc<Mutex<Engine>>,
    pub(super) signals: Arc<Signals>,
    commit: Arc<Commit>,
    pub(super) committer: Arc<Committer>,
    pub(super) durability: Durability,
    pub(super) timer: Option<Timer>,
    /// The error of the first failed commit, which later commits repeat.
    failure: Arc<OnceLock<CommitError>>,
    /// The error of the first failed write, which may have been that of a merge or a fold.
    failed_write: Arc<OnceLock<CommitError>>,
    /// The cluster name that the store records.
    pub(super) cluster: Option<ClusterName>,
    /// The generation found in the store, if the counter was opened with `resume`.
    pub(super) recorded: Option<Generation>,
}

impl SharedCounter {
    /// Opens or creates the counter in this file, with a fresh generation (CTR-5, CTR-12).
    ///
    /// # Errors
    /// See [`OpenError`]. A store that is damaged, or whose repair is unfinished, cannot be opened.
    pub fn open(
        path: impl AsRef<Path>,
        node: &str,
        _: Offline,
        durability: Durability,
    ) -> Result<Self, OpenError> {
        let opened = generation::open(path.as_ref(), node, false, None, &open_intact)?;
        Self::on_file(opened, node, durability, Memory::DEFAULT, 0)
    }

    /// Like [`SharedCounter::open`], but continues the store's generation if that is safe (CTR-21): the store was
    /// resumed and closed since the machine started, and no copy of it was resumed since. The store then does not grow
    /// with the number of restarts.
    ///
    /// # Errors
    /// See [`OpenError`]. A store that is damaged, or whose repair is unfinished, cannot be opened.
    pub fn resume(
        path: impl AsRef<Path>,
        node: &str,
        _: Offline,
        durability: Durability,
    ) -> Result<Self, OpenError> {
        let opened = generation::open(path.as_ref(), node, true, None, &open_intact)?;
        Self::on_file(opened, node, durability, Memory::DEFAULT, 0)
    }

    /// Opens a counter on a database that is already open, such as one [on custom storage](Database::with_backend),
    /// with `cache_bytes` of memory for its keys. The generation in `config` must never have been used before.
    ///
    /// # Errors
    /// If the node id is invalid, the database cannot be read, or its repair is unfinished.
    pub fn on(
        mut store: Database<CounterTables>,
        config: Config,
        durability: Durability,
        cache_bytes: usize,
    ) -> Result<Self, OpenError> {
        fit(&config.node).map_err(OpenError::Node)?;
        ensure_repaired(&store).map_err(OpenError::Database)?;
        migrate(&mut store, &config.node).map_err(OpenError::Database)?;
        Self::new(store, Options::new(config), durability, Memory(cache_bytes))
    }

    pub(super) fn on_file(
        opened: generation::Opened,
        node: &str,
        durability: Durability,
        memory: Memory,
        peers: usize,
    ) -> Result<Self, OpenError> {
        let mut config = Config::new(node, opened.generation);
        config.max_pending_bytes = config.max_pending_bytes.max(memory.queue(peers));
        config.is_resumed = opened.is_resumed;
        config.hash_seed = opened.hash_seed;
        let options = Options {
            issues_ticket: opened.wants_ticket,
            ..Options::new(config)
        };
        let mut counter = Self::new(opened.store, options, durability, memory)?;
        counter.recorded = opened.recorded;
        counter.cluster = opened.cluster;
        Ok(counter)
    }

    fn new(
        disk: Database<CounterTables>,
        options: Options,
        durability: Durability,
        memory: Memory,
    ) -> Result<Self, OpenError> {
        let store = FileStore::new(disk, &options.config, memory);
        let signals = Arc::clone(&store.signals);
        let failed_write = Arc::clone(&store.failed_write);
        let mut options = Options {
            budget: memory.budget(),
            syncs: match durability {
                Durability::EachIncrement => SyncPolicy::EachCount,
                Durability::Every(_) => SyncPolicy::Periodic,
                Durability::OnDemand => SyncPolicy::OnDemand,
            },
            ..options
        };
        options.config.max_digest_bytes = memory.digests();
        let live = Live::with_hash_seed(options.config.hash_seed);
        let process = Process::open(store, options, live.clone());
        let process = process.map_err(OpenError::Database)?;
        let staging = Arc::clone(&process.staging);
        let engine = Arc::new(Mutex::new(Engine {
            process,
            publication: SweepSchedule::new(),
            has_caught_up: false,
        }));
        let writing = Arc::clone(&engine);
        let writing_signals = Arc::clone(&signals);
        let failure = Arc::new(OnceLock::<CommitError>::new());
        let first_failure = Arc::clone(&failure);
        let write: WriteTotals = Box::new(move |totals| {
            commit::commit(
                &writing,
                &writing_signals,
                &first_failure,
                totals,
                CommitMode::Synced,
            )
        });
        let commit = Arc::new(GroupCommit::new(live, write));
        let timer = match durability {
            Durability::Every(period) => Some(Timer::start(&commit, period)),
            Durability::EachIncrement | Durability::OnDemand => None,
        };
        Ok(Self {
            staging,
            engine,
            signals,
            committer: Committer::new(&commit, durability),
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
    pub(super) fn know(&self, name: &str) -> Result<Reader, CallError> {
        if let Some(reader) = self.staging.live().loaded(name) {
            return Ok(reader);
        }
        // Loaded keys are in normal form, so a key that is found needs no check.
        let key = DataKey::parse(name)?;
        self.locked().load(&key)?;
        Ok(self.staging.live().reader(&key))
    }

    /// Fails if the value of a key could depend on entries that the node has lost and not yet fetched again.
    #[inline(always)]
    pub(super) fn ensure_readable(&self, key: &str) -> Result<(), CallError> {
        let is_refused = self.signals.is_repairing.load(Relaxed)
            && self.locked().replica.refuses_read(&DataKey::parse(key)?);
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
    pub fn failure(&self) -> Option<&CallError> {
        let failure = self.failure.get().or(self.failed_write.get());
        failure.map(CommitError::reason)
    }

    /// Returns a writer with which one thread counts by key.
    pub fn writer(&self) -> SharedWriter {
        // A writer that commits each count needs no open counter, so it gets a committer that is never closed.
        let committer = match self.durability {
            Durability::EachIncrement => Committer::new(&self.commit, self.durability),
            Durability::Every(_) | Durability::OnDemand => Arc::clone(&self.committer),
        };
        SharedWriter {
            writer: self.staging.live().writer(),
            committer,
            alerts: Arc::clone(&self.staging.alerts),
            live: self.staging.live().clone(),
            engine: Arc::downgrade(&self.engine),
        }
    }

    /// Returns a handle with which one thread counts one direction of a counter, without looking up its key. Its
    /// counts are as durable as the counter's [`Durability`] says.
    ///
    /// A handle refuses no count. It counts in memory even after the counter has stopped, which the next commit
    /// reports, and a sub-counter that it would overflow saturates.
    ///
    /// A handle also counts while a node repairs its store, but its value may then lack the lost counts.
    ///
    /// # Panics
    /// If the key is not in normal form, or cannot be loaded from the database. Check a key that comes from a user with
    /// [`DataKey::parse`] first.
    pub fn handle(&self, key: &str, direction: Direction) -> SharedHandle {
        self.know(key).unwrap_or_else(|error| panic!("{error}"));
        let handle = self.staging.live().handle(&DataKey::new(key), direction);
        let committer = Arc::clone(&self.committer);
        SharedHandle { handle, committer }
    }

    /// Like [`SharedCounter::handle`], but several times faster, for a handle that no other thread shares.
    ///
    /// # Panics
    /// As [`SharedCounter::handle`].
    pub fn local_handle(&self, key: &str, direction: Direction) -> SharedLocalHandle {
        self.know(key).unwrap_or_else(|error| panic!("{error}"));
        let live = self.staging.live();
        let handle = live.local_handle(&DataKey::new(key), direction);
        let committer = Arc::clone(&self.committer);
        SharedLocalHandle { handle, committer }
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
    /// If the key is not in normal form, that load fails, or a node refuses the read during a repair, which only
    /// [`Options::on_damage`](super::Options) starts. [`SharedCounter::try_read`] returns the error instead, and
    /// [`DataKey::parse`] checks a key that comes from a user.
    pub fn read(&self, key: &str) -> u64 {
        self.try_read(key).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Like [`SharedCounter::read`], but returns an error instead of panicking.
    ///
    /// # Errors
    /// If the database cannot be read, or with [`CallError::Key`] or [`CallError::Repairing`].
    pub fn try_read(&self, key: &str) -> Result<u64, CallError> {
        self.ensure_readable(key)?;
        let loaded = self.staging.live().try_read(key);
        loaded.map_or_else(|| Ok(self.know(key)?.value()), Ok)
    }

    /// Returns once everything this thread counted before is durable. Threads that call it meanwhile
    /// share one sync.
    ///
    /// # Errors
    /// See [`CommitError`].
    pub fn commit(&self) -> Result<(), CommitError> {
        self.commit.wait()
    }

    /// Writes the staged counts to the log without a sync, so that they survive a crash of the process.
    pub(super) fn write_staged(&self) -> Result<(), CommitError> {
        commit::commit(
            &self.engine,
            &self.signals,
            &self.failure,
            &[],
            CommitMode::Written,
        )
    }

    /// Makes the log durable, without holding the engine's lock meanwhile.
    pub(super) fn sync_log(&self) -> Result<(), CallError> {
        commit::sync_log(&self.engine, self.locked())
    }

    /// Returns the generation under which this process writes.
    pub fn generation(&self) -> Generation {
        self.locked().replica.config().generation
    }

    /// Commits, and returns all entries. They convert to a `CounterDelta`, or another counter can [merge](Self::merge) them.
    ///
    /// # Errors
    /// If the commit fails, or the counter has stopped.
    pub fn snapshot(&self) -> Result<Entries, CommitError> {
        self.commit()?;
        let entries = self.locked().snapshot();
        entries.map_err(|error| CommitError::refused(error.into()))
    }

    /// Joins the entries of another replica, and returns once they are durable. Entries may be repeated, late or out of
    /// order. The trace of a node does not record this merge.
    ///
    /// # Errors
    /// If the database fails or has failed before.
    pub fn merge(&self, entries: Entries) -> Result<(), CallError> {
        let between_transactions = self.signals.exclude_transactions();
        self.locked().merge(entries)?;
        drop(between_transactions);
        self.sync_log()
    }

    /// Locks the engine, ignoring poisoning: a thread that panics leaves the core at the end of a step.
    pub(super) fn locked(&self) -> MutexGuard<'_, Engine> {
        self.signals.lock(&self.engine)
    }

    /// Commits pending counts and releases the file (CTR-15). A [`SharedWriter`] that waits for commits keeps the file
    /// open, and still commits. Other writers fail once this has returned, and handles panic. A count that is
    /// concurrent with the close is either committed, or fails in the same way.
    ///
    /// # Errors
    /// If the last counts could not be committed.
    pub fn close(mut self) -> Result<(), CommitError> {
        self.commit_last_counts()
    }

    fn commit_last_counts(&mut self) -> Result<(), CommitError> {
        self.committer.begin_close();
        self.timer = None;
        self.committer.end_close();
        self.commit.wait()
    }
}

impl LockProcess<FileStore> for &SharedCounter {
    #[inline]
    fn staging(&self) -> &Staging {
        &self.staging
    }

    fn with_process<T>(self, call: impl FnOnce(&mut Process<FileStore>) -> T) -> T {
        call(&mut self.locked())
    }
}

impl Drop for SharedCounter {
    fn drop(&mut self) {
        // Callers that need the error use `close`.
        let _ = self.commit_last_counts();
    }
}

impl fmt::Debug for SharedCounter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("SharedCounter");
        fields
            .field("durability", &self.durability)
            .finish_non_exhaustive()
    }
}
