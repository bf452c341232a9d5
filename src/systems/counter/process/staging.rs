//! The part of a process that counts and reads cached keys, without waiting for a commit in progress.

use std::ops::DerefMut;

use super::Live;
use super::alerts::Alerts;
use crate::Direction;
use crate::sync::{Arc, AtomicU8, MutexGuard, Ordering, SmallMutex, lock_small};
use crate::transfer::{Cache, Cached, LockCache};

/// The cached counters, and the in-memory counts of the keys that handles, writers and readers use.
///
/// The cache has every count of a key except those that a handle or a writer made since the last commit. Its lock is
/// taken after that of the process.
pub struct Staging {
    cache: SmallMutex<Cache>,
    /// The size of the staged entries above which a count must wait for a commit.
    max_staged_bytes: usize,
    /// The alerts of the process.
    pub alerts: Arc<Alerts>,
    live: Live,
    /// Whether `live` may have any key. A node's own requests add none.
    uses_live: Flag,
    /// Whether a transaction is staging its counts.
    is_in_transaction: Flag,
}

#[derive(Default)]
struct Flag(AtomicU8);

impl Flag {
    #[inline]
    fn get(&self) -> bool {
        self.0.load(Ordering::SeqCst) != 0
    }

    fn set(&self, value: bool) {
        self.0.store(value.into(), Ordering::SeqCst);
    }
}

impl LockCache for &Staging {
    fn lock_cache(&mut self) -> impl DerefMut<Target = Cache> {
        self.cache()
    }
}

impl Staging {
    pub(super) fn new(cache: Cache, max_staged_bytes: usize, alerts: Alerts, live: Live) -> Self {
        Self {
            cache: SmallMutex::new(cache),
            max_staged_bytes,
            alerts: Arc::new(alerts),
            live,
            uses_live: Flag::default(),
            is_in_transaction: Flag::default(),
        }
    }

    /// Returns an independent copy, which has no handle, writer or reader.
    pub(super) fn copy(&self) -> Self {
        let alerts = Alerts::clone(&self.alerts);
        let copy = Self::new(
            self.cache().clone(),
            self.max_staged_bytes,
            alerts,
            Live::new(),
        );
        copy.is_in_transaction.set(self.is_in_transaction());
        copy
    }

    /// Locks the cache.
    #[inline]
    pub fn cache(&self) -> MutexGuard<'_, Cache> {
        lock_small(&self.cache)
    }

    /// Returns the in-memory counts, for a caller that may add keys to them.
    #[inline]
    pub fn live(&self) -> &Live {
        if !self.uses_live.get() {
            self.uses_live.set(true);
        }
        &self.live
    }

    /// Returns the in-memory counts, unless they have no key.
    #[inline]
    pub fn used_live(&self) -> Option<&Live> {
        self.uses_live.get().then_some(&self.live)
    }

    /// Returns whether a handle, a writer or a reader has used `key`, so that the cache may lack some of its counts.
    #[inline]
    pub fn is_live(&self, key: &str) -> bool {
        self.used_live().is_some_and(|live| live.contains(key))
    }

    /// Keeps commits from taking the staged counts. The caller must exclude merges and other transactions until the end.
    pub fn begin_transaction(&self) {
        self.is_in_transaction.set(true);
    }

    /// Lets the next commit write the counts of a transaction. Stops the process instead if only a part is staged.
    pub fn end_transaction(&self, is_complete: bool) {
        // The stop comes first, so that a commit that finds no transaction also finds the stop.
        if !is_complete {
            self.alerts.stop();
        }
        self.is_in_transaction.set(false);
    }

    /// Returns whether a transaction is staging its counts.
    pub fn is_in_transaction(&self) -> bool {
        self.is_in_transaction.get()
    }

    /// Returns whether the staged amounts fill their share of the cache, and a commit could take them.
    pub fn needs_commit(&self) -> bool {
        let is_full = self.cache().staged_bytes() > self.max_staged_bytes;
        is_full && !self.alerts.is_stopped() && !self.is_in_transaction()
    }

    /// Stages an amount if its key is cached, there is room and no alert, and returns whether it did.
    #[inline]
    pub fn try_add(&self, (direction, key): (Direction, &str), amount: u64) -> bool {
        if self.alerts.has_any() {
            return false;
        }
        let mut cache = self.cache();
        let has_room = cache.staged_bytes() <= self.max_staged_bytes;
        let cached = cache.get(key).filter(|_| has_room);
        cached
            .map(|cached| self.add(cached, (direction, key), amount))
            .is_some()
    }

    /// Like [`Staging::try_add`], and returns the new sums. Changes nothing unless the cache alone knows them.
    #[inline]
    pub fn try_add_and_read(
        &self,
        (direction, key): (Direction, &str),
        amount: u64,
    ) -> Option<[u128; 2]> {
        if self.alerts.has_any() {
            return None;
        }
        let mut cache = self.cache();
        if cache.staged_bytes() > self.max_staged_bytes || self.used_live().is_some() {
            return None;
        }
        let mut cached = cache.get(key)?;
        self.alerts.note_total(cached.add(direction, amount));
        Some(cached.sums())
    }

    /// Returns the sums of a counter if it is cached. They lack the uncommitted counts of a [live](Self::is_live) key.
    #[inline]
    pub fn try_read(&self, key: &str) -> Option<[u128; 2]> {
        Some(self.cache().get(key)?.sums())
    }

    /// Stages an amount, which readers see at once.
    #[inline]
    pub(super) fn add(
        &self,
        mut cached: Cached<'_>,
        (direction, key): (Direction, &str),
        amount: u64,
    ) {
        self.alerts.note_total(cached.add(direction, amount));
        if let Some(live) = self.used_live() {
            live.raise(key, direction, amount);
        }
    }
}
