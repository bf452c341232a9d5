//! The driver of a node: it decides the order of all commits, merges, syncs, folds and checkpoints.
//!
//! Nodes run a [`Process`] on a database file, and the models run the same one on a simulated disk. One lock
//! guards the process. Threads count and read cached keys through its [`Staging`], without that lock.
//!
//! An increment takes two calls: [`Process::count`] adds it to the cache, and [`Process::commit`] writes it to the log.

#![allow(clippy::missing_errors_doc, reason = "each failure is an `Error`")]

mod actions;
mod alerts;
mod budget;
mod commit;
mod count;
mod error;
mod listing;
mod memory;
mod peers;
mod publication;
mod staging;
mod storage;
mod store;

use std::hash::{Hash, Hasher};
use std::ops::ControlFlow;

pub use alerts::Alerts;
pub use budget::Budget;
pub use commit::CommitMode;
pub use count::{LockProcess, Receipt};
pub use error::{Applied, Error};
use hashbrown::HashMap;
pub use listing::{Cursor, Page};
pub use memory::MemoryStore;
pub use peers::Incoming;
pub use staging::Staging;
pub use storage::Storage;
pub use store::{Append, Fold, Store};

// Loom compiles this module beside its own copy of the shell.
use super::shell::{Counted, Live};
use crate::path::KeyHasher;
use crate::sync::Arc;
use crate::transfer::{
    Action, Cache, Config, Entries, Replica, RootDigest, Table, Ticket, Version,
};
use crate::{DataKey, Direction};

/// The result of a call on a process with the store `S`.
pub type Result<T, S> = std::result::Result<T, Error<<S as Table>::Error>>;

/// When the log is synced.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum SyncPolicy {
    /// Clients wait for the sync of each count.
    EachCount,
    /// A timer asks for syncs, and no client waits for one.
    Periodic,
    /// Clients ask for syncs.
    OnDemand,
}

/// The settings of a process.
#[derive(Clone, Debug)]
pub struct Options {
    /// The identity and the limits of the replica.
    pub config: Config,
    /// The limits of the process.
    pub budget: Budget,
    /// When the log is synced.
    pub syncs: SyncPolicy,
    /// Whether a [close](Process::close) issues a ticket, with which the next process can resume this generation.
    pub issues_ticket: bool,
}

impl Options {
    /// Returns the settings of a node with 256 MiB of memory, whose clients wait for each sync.
    pub fn new(config: Config) -> Self {
        Self {
            config,
            budget: Budget::of_bytes(256 << 20),
            syncs: SyncPolicy::EachCount,
            issues_ticket: false,
        }
    }
}

/// One run of a node, from the opening of its store to a close or a crash.
///
/// ```
/// use concord_counter::process::{CommitMode, MemoryStore, Options, Process};
/// use concord_counter::shell::Live;
/// use concord_counter::transfer::Config;
/// use concord_counter::{DataKey, Direction, Generation};
///
/// let open = |name, generation| {
///     let options = Options::new(Config::new(name, Generation([generation; 16])));
///     Process::open(MemoryStore::default(), options, Live::new())
/// };
/// let (Ok(mut a), Ok(mut b)) = (open("a", 1), open("b", 2));
/// Process::count(&mut a, Direction::Incr, "likes", 3)?;
/// a.commit(&[], CommitMode::Synced)?;
///
/// b.merge(a.snapshot()?)?;
/// assert_eq!(b.sums(&DataKey::new("likes"))?, [3, 0]);
/// # Ok::<(), concord_counter::process::Error<std::convert::Infallible>>(())
/// ```
///
/// Nodes send only what a peer lacks: see [`Process::next_message`] and [`Process::receive`].
pub struct Process<S: Store> {
    /// The state of the replication.
    pub replica: Replica,
    /// The table of the replica, which has the published entries.
    pub storage: Storage<S>,
    /// The part that threads use without the lock.
    pub staging: Arc<Staging>,
    budget: Budget,
    syncs: SyncPolicy,
    /// The part of each handle's and writer's total that is already in the cache.
    absorbed: HashMap<(Direction, DataKey), u64, KeyHasher>,
    has_counted: bool,
    /// The number of cache misses since the last throttled one.
    misses: u32,
    ticket: TicketState,
}

#[derive(Clone, Copy, Hash, Debug)]
enum TicketState {
    NotWanted,
    Wanted,
    Issued(Ticket),
}

/// Returns an independent process, for a model. It has no handle, writer or reader.
impl<S: Store + Clone> Clone for Process<S> {
    fn clone(&self) -> Self {
        Self {
            replica: self.replica.clone(),
            storage: self.storage.clone(),
            staging: Arc::new(self.staging.copy()),
            absorbed: self.absorbed.clone(),
            ..*self
        }
    }
}

/// Covers the state that [`Clone`] copies, so that a search recognizes a process that it has seen.
impl<S: Store + Hash> Hash for Process<S> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self {
            replica,
            storage,
            staging,
            budget,
            syncs,
            absorbed,
            has_counted,
            misses,
            ticket,
        } = self;
        let mut absorbed = Vec::from_iter(absorbed);
        absorbed.sort_unstable();
        let flags = [
            staging.alerts.has_any(),
            staging.alerts.is_stopped(),
            staging.is_in_transaction(),
        ];
        (replica, storage, &*staging.cache(), flags, budget, syncs).hash(state);
        (absorbed, has_counted, misses, ticket).hash(state);
    }
}

impl<S: Store> Process<S> {
    /// Opens a process on a recovered store. Reads every entry, and caches as many as fit.
    /// Handles and writers count in `live`.
    pub fn open(store: S, options: Options, live: Live) -> std::result::Result<Self, S::Error> {
        let Options { budget, syncs, .. } = options;
        let hasher = KeyHasher::new(options.config.hash_seed);
        let storage = Storage::new(store);
        let mut replica = Replica::new(options.config);
        let alerts = Alerts::default();
        let mut cache = Cache::new(replica.config(), budget.counters);
        let mut root_digest = RootDigest::default();
        let mut has_actions = false;
        storage.scan("", &mut |key, version| {
            cache.preload(key, version);
            has_actions |= Action::lookup_prefix(key.as_bytes()).is_some();
            root_digest.replace(key, Version::default(), version);
            alerts.note_total(version.total);
            ControlFlow::Continue(())
        })?;
        cache.end_preload(&storage)?;
        // The cache has no entries of actions.
        if !cache.has_all() || has_actions {
            storage.store.expect_lookups()?;
        }
        replica.set_root_digest(root_digest);
        Ok(Self {
            replica,
            storage,
            staging: Arc::new(Staging::new(cache, budget.staged, alerts, live)),
            budget,
            syncs,
            absorbed: HashMap::with_hasher(hasher),
            has_counted: false,
            misses: 0,
            ticket: if options.issues_ticket {
                TicketState::Wanted
            } else {
                TicketState::NotWanted
            },
        })
    }

    /// Returns whether this process has committed a count or an action.
    pub fn has_counted(&self) -> bool {
        self.has_counted
    }

    /// Returns the sums of a counter, without the uncommitted counts of handles and writers.
    pub fn sums(&mut self, key: &DataKey) -> Result<[u128; 2], S> {
        self.make_room()?;
        self.sums_in(&mut self.staging.cache(), key)
    }

    fn sums_in(&self, cache: &mut Cache, key: &DataKey) -> Result<[u128; 2], S> {
        // Reads of absent counters must not displace others.
        if cache.is_absent(key) {
            return Ok([0; 2]);
        }
        Ok(self.check(cache.fetch(key, &self.storage))?.sums())
    }

    /// Loads a counter's sums into the in-memory counts, so that readers need no lock.
    pub fn load(&mut self, key: &DataKey) -> Result<(), S> {
        self.make_room()?;
        // The lock keeps a staged amount from being missed, or added twice.
        let mut cache = self.staging.cache();
        let mut sums = self.sums_in(&mut cache, key)?;
        // A reader adds the whole totals of the handles and writers, so their part in the cache must not count twice.
        for direction in [Direction::Incr, Direction::Decr] {
            let absorbed = self.absorbed.get(&(direction, key.clone()));
            let sum = &mut sums[direction as usize];
            *sum = sum.saturating_sub(absorbed.copied().unwrap_or(0).into());
        }
        self.staging.live().load(key, sums);
        Ok(())
    }

    /// Returns all committed and merged sub-counters, after publishing them.
    pub fn snapshot(&mut self) -> Result<Entries, S> {
        self.publish()?;
        self.check(self.entries())
    }

    /// Returns the published and merged sub-counters, in key order.
    pub fn entries(&self) -> std::result::Result<Entries, S::Error> {
        let mut entries = Entries::default();
        self.storage.scan("", &mut |key, version| {
            assert!(entries.try_push(key, version), "a scan ascends");
            ControlFlow::Continue(())
        })?;
        Ok(entries)
    }

    /// Keeps the next process from resuming this generation, if a close has allowed that.
    fn revoke_ticket(&mut self) -> Result<(), S> {
        if let TicketState::Issued(issued) = self.ticket {
            self.ticket = TicketState::Wanted;
            if !self.storage.store.revoke_ticket(issued) {
                self.staging.alerts.stop();
                return Err(Error::Outdated);
            }
        }
        Ok(())
    }

    fn is_stopped(&self) -> bool {
        self.staging.alerts.is_stopped()
    }

    /// Fails if the process has stopped.
    pub fn ensure_running(&self) -> Result<(), S> {
        if self.is_stopped() {
            Err(Error::Stopped)
        } else {
            Ok(())
        }
    }

    fn stop(&self, applied: Applied, source: S::Error) -> Error<S::Error> {
        // The cause comes first, so that every caller who is refused finds it.
        self.storage.store.note_failure(applied, &source);
        self.staging.alerts.stop();
        Error::Store(applied, source)
    }

    /// Passes `result` on. On an error, stops the process and reports that nothing was applied.
    pub fn check<T>(&self, result: std::result::Result<T, S::Error>) -> Result<T, S> {
        result.map_err(|source| self.stop(Applied::No, source))
    }

    /// Like [`Self::check`], for a write that may have been applied.
    pub fn check_write<T>(&self, result: std::result::Result<T, S::Error>) -> Result<T, S> {
        result.map_err(|source| self.stop(Applied::Unknown, source))
    }

    /// Folds the log and removes it. Then issues a ticket that lets the next process resume this generation, if
    /// the options ask for one. A later commit begins a new log, and revokes the ticket.
    ///
    /// A failure loses nothing: the next process recovers the log, and starts a new generation.
    pub fn close(&mut self) -> Result<(), S> {
        self.close_log()?;
        if let TicketState::Wanted = self.ticket {
            let generation = self.replica.config().generation;
            let issued = self.storage.store.issue_ticket(generation);
            let issued = self.check_write(issued)?;
            self.ticket = issued.map_or(TicketState::Wanted, TicketState::Issued);
        }
        Ok(())
    }
}
