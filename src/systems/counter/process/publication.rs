//! Moves committed counts from the cache to the table, to the peers and into the database (CTR-34, CTR-36).
//!
//! Every step handles a slice of bounded size, so that neither memory nor a pause grows with the cache. If folds fall behind,
//! sweeps and merges wait without the lock of the process, and cache misses slow down.

use super::{Applied, Error, Process, Result, Store};
use crate::transfer::Published;

/// The maximum number of pauses for which a request waits for a fold, unless the memtable has reached its maximum. Many
/// short waits let the fold catch up, and other requests are served between them.
const PAUSES_PER_THROTTLE: u32 = 4;

/// The maximum number of slices that one commit publishes for a checkpoint.
const MAX_SLICES_PER_COMMIT: usize = 4;

impl<S: Store> Process<S> {
    /// Publishes all committed counts.
    pub(super) fn publish(&mut self) -> Result<(), S> {
        self.ensure_running()?;
        while self.staging.cache().unpublished_bytes() > 0 {
            let published = self.staging.cache().publish(self.budget.slice);
            self.insert(published)?;
        }
        Ok(())
    }

    /// Publishes the next slice of committed counts if the memtable has room, and returns the number of its entries.
    pub fn publish_slice(&mut self) -> Result<usize, S> {
        // After a stop, the last commit may not be in the log.
        self.ensure_running()?;
        if !self.fold_if_full()? {
            return Ok(0);
        }
        let published = self.staging.cache().publish(self.budget.slice);
        self.insert(published)
    }

    /// Prepares the cache for a miss.
    pub(super) fn make_room(&mut self) -> Result<(), S> {
        self.misses += 1;
        if self.misses == self.replica.config().thresholds.misses_per_throttle {
            self.misses = 0;
        }
        // Only misses that lead to evictions fill the memtable.
        let throttles = self.misses == 0 && !self.staging.cache().has_all() && !self.is_stopped();
        // If a fold fails here, the caller's request has not been applied yet, and the fold's counts are still in the
        // log.
        let not_applied = |error: Error<S::Error>| error.applied(Applied::No);
        if throttles {
            self.throttle().map_err(not_applied)?;
        }
        self.evict_if_full().map_err(not_applied)
    }

    pub(super) fn evict_if_full(&mut self) -> Result<(), S> {
        let mut cache = self.staging.cache();
        // An eviction publishes, and after a stop the last commit may not be in the log.
        if !cache.is_full() || self.is_stopped() {
            return Ok(());
        }
        let published = cache.evict();
        // The insertion can wait for a fold, and other threads must be able to count meanwhile.
        drop(cache);
        self.insert(published).map(drop)
    }

    /// Waits briefly if the memtable is close to its maximum.
    pub fn throttle(&mut self) -> Result<(), S> {
        for _ in 0..PAUSES_PER_THROTTLE {
            let has_room = self.fold_if_full()?
                || self.storage.memtable_bytes() < self.budget.throttled_unfolded();
            if has_room {
                break;
            }
            self.storage.store.pause();
        }
        Ok(())
    }

    /// Adds published entries to the table, and queues them for the peers. Returns their number.
    fn insert(&mut self, published: Published) -> Result<usize, S> {
        let entries = self.replica.publish(published);
        let len = entries.len();
        if len > 0 {
            let must_wait = self.storage.memtable_bytes() >= self.budget.max_unfolded;
            self.storage.insert(entries);
            self.storage.store.wake();
            if must_wait {
                let ended = self.storage.end_fold(true);
                self.check_write(ended)?;
            }
            self.fold_if_full()?;
        }
        Ok(len)
    }

    /// Begins a fold if the memtable is full and the previous fold has ended. Returns whether the memtable has room.
    pub(super) fn fold_if_full(&mut self) -> Result<bool, S> {
        if self.storage.memtable_bytes() < self.budget.unfolded.max(1) {
            return Ok(true);
        }
        let is_idle = self.storage.end_fold(false);
        if !self.check_write(is_idle)? {
            return Ok(false);
        }
        // If one fold follows another, this is the only moment at which a checkpoint can begin.
        self.begin_checkpoint_if_due()?;
        let begun = if self.is_checkpoint_published() {
            self.storage.begin_fold()
        } else {
            self.storage.begin_partial_fold()
        };
        self.check_write(begun).map(|()| true)
    }

    /// Begins a checkpoint if the log is long. No fold may be in progress, since its end could free the records that
    /// the new checkpoint marks.
    fn begin_checkpoint_if_due(&mut self) -> Result<(), S> {
        let changed_bytes =
            self.staging.cache().unpublished_bytes() + self.storage.memtable_bytes();
        if self.storage.awaited_sweep().is_none()
            && self.storage.store.unfolded_bytes() >= self.budget.log(changed_bytes)
        {
            let sweep_end = self.staging.cache().sweep_end();
            let begun = self.storage.begin_checkpoint(sweep_end);
            self.check_write(begun)?;
        }
        Ok(())
    }

    /// Returns whether a checkpoint is pending, and may end. It must not pass over a record with unpublished counts.
    fn is_checkpoint_published(&self) -> bool {
        let end = self.storage.awaited_sweep();
        end.is_some_and(|end| self.staging.cache().has_swept(end))
    }

    /// Begins or continues a checkpoint, which lets the log reuse its space. Call it after each append, with the size
    /// of the entries that it has committed.
    pub(super) fn advance_checkpoint(&mut self, committed_bytes: usize) -> Result<(), S> {
        let is_idle = self.storage.end_fold(false);
        if self.check_write(is_idle)? {
            self.begin_checkpoint_if_due()?;
        }
        self.fold_if_full()?;
        let Some(end) = self.storage.awaited_sweep() else {
            return Ok(());
        };
        // The sweep must be faster than the commits, or new counters would keep it from reaching its end.
        let slices = 1 + 2 * committed_bytes / self.budget.slice;
        for _ in 0..slices.min(MAX_SLICES_PER_COMMIT) {
            // During a fold, most of the memtable is left to evictions, which would otherwise be throttled.
            let must_pause = self.storage.is_folding()
                && self.storage.memtable_bytes() > self.budget.unfolded / 4;
            if must_pause || self.staging.cache().has_swept(end) {
                break;
            }
            self.publish_slice()?;
        }
        if self.is_checkpoint_published() {
            // A commit does not wait for the fold in progress. The next append tries again.
            let is_idle = self.storage.end_fold(false);
            if self.check_write(is_idle)? {
                let begun = self.storage.begin_fold();
                self.check_write(begun)?;
            }
        }
        Ok(())
    }

    /// Publishes everything, folds the log and removes it.
    pub(super) fn close_log(&mut self) -> Result<(), S> {
        self.publish()?;
        let closed = self.storage.close_log();
        self.check(closed)
    }
}
