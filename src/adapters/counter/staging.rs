//! The part of a shared counter that counts and reads cached keys, without waiting for a commit in progress.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard};

use concord_systems::counter::shell::Live;
use concord_systems::counter::transfer::{Cache, Cached};
use concord_systems::counter::{DataKey, Direction};

use super::signals::Signals;
use crate::threads::locked;

/// The cached counters, and the in-memory counts of the keys that handles, writers and readers use.
///
/// The cache has every count of a key except those that a handle or a writer made since the last commit. Its lock is
/// taken after the engine's.
pub(super) struct Staging {
    cache: Mutex<Cache>,
    /// The size of the staged entries above which a count must wait for a commit.
    max_staged_bytes: usize,
    live: Live,
    /// Whether `live` may have any key. A node's own requests add none.
    uses_live: AtomicBool,
    /// Whether a transaction is staging its counts.
    is_in_transaction: AtomicBool,
    /// Held during a transaction, and by whatever must not happen during one. It is taken before all other locks.
    transaction: Mutex<()>,
}

/// The exclusion of commits and merges during a transaction.
pub(super) struct Transaction<'a> {
    staging: &'a Staging,
    signals: &'a Signals,
    /// Unless this is set, the end of the transaction stops the counter.
    pub(super) is_complete: bool,
    _guard: MutexGuard<'a, ()>,
}

impl Drop for Transaction<'_> {
    fn drop(&mut self) {
        if !self.is_complete {
            self.signals.stop();
        }
        self.staging
            .is_in_transaction
            .store(false, Ordering::SeqCst);
    }
}

impl Staging {
    pub(super) fn new(cache: Cache, max_staged_bytes: usize, live: Live) -> Self {
        Self {
            cache: Mutex::new(cache),
            max_staged_bytes,
            live,
            uses_live: AtomicBool::new(false),
            is_in_transaction: AtomicBool::new(false),
            transaction: Mutex::new(()),
        }
    }

    pub(super) fn cache(&self) -> MutexGuard<'_, Cache> {
        locked(&self.cache)
    }

    /// Returns the in-memory counts, for a caller that may add keys to them.
    pub(super) fn live(&self) -> &Live {
        if !self.uses_live.load(Ordering::SeqCst) {
            self.uses_live.store(true, Ordering::SeqCst);
        }
        &self.live
    }

    /// Returns the in-memory counts, unless they have no key.
    pub(super) fn used_live(&self) -> Option<&Live> {
        self.uses_live.load(Ordering::SeqCst).then_some(&self.live)
    }

    /// Returns whether a handle, a writer or a reader has used `key`, so that the cache may lack some of its counts.
    pub(super) fn is_live(&self, key: &str) -> bool {
        let live = self.used_live();
        live.is_some_and(|live| live.loaded(key).is_some() || live.contains(&DataKey::new(key)))
    }

    pub(super) fn begin_transaction<'a>(&'a self, signals: &'a Signals) -> Transaction<'a> {
        let guard = signals.lock(&self.transaction);
        self.is_in_transaction.store(true, Ordering::SeqCst);
        Transaction {
            staging: self,
            signals,
            is_complete: false,
            _guard: guard,
        }
    }

    /// Waits for the transaction in progress, and keeps others from beginning.
    pub(super) fn exclude_transactions(&self) -> MutexGuard<'_, ()> {
        locked(&self.transaction)
    }

    pub(super) fn is_in_transaction(&self) -> bool {
        self.is_in_transaction.load(Ordering::SeqCst)
    }

    pub(super) fn is_full(&self) -> bool {
        self.cache().staged_bytes() > self.max_staged_bytes
    }

    /// Stages an amount if its key is cached and there is room, and returns whether it did.
    #[inline]
    pub(super) fn try_add(
        &self,
        (direction, key): (Direction, &str),
        amount: u64,
        signals: &Signals,
    ) -> bool {
        let mut cache = self.cache();
        let has_room = cache.staged_bytes() <= self.max_staged_bytes;
        let cached = cache.get(key).filter(|_| has_room);
        cached
            .map(|cached| self.add(cached, (direction, key), amount, signals))
            .is_some()
    }

    /// Like [`Staging::try_add`], and returns the new sums. Changes nothing unless the cache alone knows them.
    #[inline]
    pub(super) fn try_add_and_read(
        &self,
        (direction, key): (Direction, &str),
        amount: u64,
        signals: &Signals,
    ) -> Option<[u128; 2]> {
        let mut cache = self.cache();
        if cache.staged_bytes() > self.max_staged_bytes || self.used_live().is_some() {
            return None;
        }
        let mut cached = cache.get(key).filter(Cached::is_loaded)?;
        signals.note_total(cached.add(direction, amount));
        cached.sums()
    }

    /// Stages an amount, which readers see at once.
    #[inline]
    pub(super) fn add(
        &self,
        mut cached: Cached<'_>,
        (direction, key): (Direction, &str),
        amount: u64,
        signals: &Signals,
    ) {
        signals.note_total(cached.add(direction, amount));
        if let Some(live) = self.used_live() {
            live.raise(&DataKey::new(key), direction, amount);
        }
    }
}
