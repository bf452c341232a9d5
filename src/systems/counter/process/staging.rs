//! The part of a process that counts and reads cached keys, without waiting for a commit in progress.

use std::ops::DerefMut;

use super::alerts::Alerts;
use super::{Live, Receipt};
use crate::Direction;
use crate::sync::{Arc, AtomicU8, MutexGuard, Ordering, SmallMutex, lock_small};
use crate::transfer::{Cache, Cached, LockCache};

/// The cached counters, and the in-memory counts of the keys that handles, writers and readers use.
///
/// The cache has every count of a key except those that a handle or a writer made since the last commit. Its lock is
/// taken after that of the process.
pub struct Staging {
    cache: SmallMutex<Cache>,
    /// The size of the staged entries above which a count must be followed by a commit.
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

    /// Returns the sums of a counter if it is cached. They lack the uncommitted counts of a [live](Self::is_live) key.
    #[inline(always)]
    pub fn try_read(&self, key: &str) -> Option<[u128; 2]> {
        Some(self.cache().get(key)?.sums())
    }

    /// Stages an amount, which readers see at once.
    #[inline(always)]
    pub(super) fn add(
        &self,
        mut cached: Cached<'_>,
        direction: Direction,
        key: &str,
        amount: u64,
    ) -> Receipt {
        let own_total = cached.add(direction, amount);
        self.alerts.note_total(own_total);
        let live = self.used_live();
        if let Some(live) = live {
            // Readers do not look at the cache. Its lock is still held, so a first reader cannot add the amount again.
            live.raise(key, direction, amount);
        }
        let is_full = cached.all_staged_bytes() > self.max_staged_bytes;
        Receipt {
            sums: live.is_none().then(|| cached.sums()),
            // A commit could take nothing during a transaction.
            needs_commit: is_full && !self.is_in_transaction(),
        }
    }
}
