//! Moves committed counts from the cache to the table, to the peers and into the database (CTR-34, CTR-36).
//!
//! Every step handles a slice of bounded size, so that neither memory nor a pause grows with the cache. If folds fall behind,
//! sweeps and merges wait without the engine's lock, and cache misses slow down.

use std::thread;
use std::time::{Duration, Instant};

use concord_systems::counter::transfer::{Published, Sweep};
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{Disk, Write};

use super::engine::Engine;
use super::failure::{Applied, CallError};
use super::network::Ids;
use super::signals::SLICE_PAUSE;
use crate::merkle::codec::sha256;

/// The bounds of the time between two sweeps that publish this process's commits to its peers.
const MIN_PAUSE: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// The pause after a sweep for each of its entries. It is about ten times their cost, so that replication takes a
/// small share of a busy node's time.
const PAUSE_PER_ENTRY: Duration = Duration::from_micros(15);

/// The maximum time for which a request waits for a fold, unless the memtable has reached its maximum. Many short waits
/// let the fold catch up, and other requests are served between them.
const THROTTLE: Duration = Duration::from_millis(4);

/// The number of cache misses between two such waits.
const MISSES_PER_THROTTLE: u32 = 32;

/// The maximum number of slices that one commit publishes for a checkpoint.
const MAX_SLICES_PER_COMMIT: usize = 4;

/// The schedule of the sweeps for the peers.
pub(super) struct Publication {
    /// The end of the sweep for the peers, and the pause that it has earned so far.
    for_peers: Option<(Sweep, Duration)>,
    /// The earliest time of the next slice for the peers.
    due: Instant,
    /// The number of cache misses since the last throttled one.
    misses: u32,
}

impl Publication {
    pub(super) fn new() -> Self {
        Self {
            for_peers: None,
            due: Instant::now(),
            misses: 0,
        }
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Engine<B, N> {
    /// Publishes all committed counts.
    pub(super) fn publish(&mut self) -> Result<(), CallError<B::Error>> {
        self.ensure_running()?;
        while self.staging.cache().unpublished_bytes() > 0 {
            let published = self.staging.cache().publish(self.budget.slice());
            self.insert(published)?;
        }
        Ok(())
    }

    /// Publishes the next slice of committed counts if the memtable has room, and returns the number of its entries.
    pub(super) fn publish_slice(&mut self) -> Result<usize, CallError<B::Error>> {
        // After a stop, the last commit may not be in the log.
        self.ensure_running()?;
        if !self.fold_if_full()? {
            return Ok(0);
        }
        let published = self.staging.cache().publish(self.budget.slice());
        self.insert(published)
    }

    /// Prepares the cache for a miss.
    pub(super) fn make_room(&mut self) -> Result<(), CallError<B::Error>> {
        self.publication.misses = (self.publication.misses + 1) % MISSES_PER_THROTTLE;
        // Only misses that lead to evictions fill the memtable.
        let throttles = self.publication.misses == 0
            && !self.staging.cache().has_all()
            && !self.signals.is_stopped();
        // If a fold fails here, the caller's request has not been applied yet, and the fold's counts are still in the
        // log.
        let not_applied = |error: CallError<B::Error>| error.applied(Applied::No);
        if throttles {
            self.throttle().map_err(not_applied)?;
        }
        self.evict_if_full().map_err(not_applied)
    }

    pub(super) fn evict_if_full(&mut self) -> Result<(), CallError<B::Error>> {
        let mut cache = self.staging.cache();
        // An eviction publishes, and after a stop the last commit may not be in the log.
        if !cache.is_full() || self.signals.is_stopped() {
            return Ok(());
        }
        let published = cache.evict();
        // The insertion can wait for a fold, and other threads must be able to count meanwhile.
        drop(cache);
        self.insert(published).map(drop)
    }

    /// Waits briefly if the memtable is close to its maximum.
    pub(super) fn throttle(&mut self) -> Result<(), CallError<B::Error>> {
        let end = Instant::now() + THROTTLE;
        loop {
            let has_room = self.fold_if_full()?
                || self.storage.memtable_bytes() < self.budget.throttled_unfolded();
            if has_room || Instant::now() >= end {
                return Ok(());
            }
            thread::sleep(SLICE_PAUSE);
        }
    }

    /// Adds published entries to the table, and queues them for the peers. Returns their number.
    fn insert(&mut self, published: Published) -> Result<usize, CallError<B::Error>> {
        // The write-ahead log already has these versions, so the update needs no writes.
        let entries = self
            .replica
            .publish(published, false, sha256)
            .changes
            .entries;
        let len = entries.len();
        if len > 0 {
            let must_wait = self.storage.memtable_bytes() >= self.budget.max_unfolded();
            self.storage.insert(entries);
            self.signals.changed.notify_all();
            if must_wait {
                let ended = self.storage.end_fold(true);
                self.check_write(ended)?;
            }
            self.fold_if_full()?;
        }
        Ok(len)
    }

    /// Publishes a slice for the peers if one is due. Returns the time at which to call it again, if any.
    pub(super) fn publish_if_due(&mut self) -> Result<Option<Instant>, CallError<B::Error>> {
        if self.staging.cache().unpublished_bytes() == 0 {
            return Ok(None);
        }
        // A congested peer gets some time to catch up, since an overflow of its queue costs a pass.
        let delay = MAX_PAUSE * u32::from(self.replica.is_congested());
        if Instant::now() < self.publication.due + delay {
            return Ok(Some(self.publication.due + delay));
        }
        // A sweep keeps the end that it began with, so that a steady stream of commits cannot prolong it forever.
        let begun = self.publication.for_peers.take();
        let (end, pause) = begun.unwrap_or((self.staging.cache().sweep_end(), Duration::ZERO));
        let entries = u32::try_from(self.publish_slice()?).unwrap_or(u32::MAX);
        let pause = pause + PAUSE_PER_ENTRY * entries;
        if self.staging.cache().has_swept(end) {
            self.publication.due = Instant::now() + pause.clamp(MIN_PAUSE, MAX_PAUSE);
        } else {
            self.publication.due = Instant::now() + SLICE_PAUSE;
            self.publication.for_peers = Some((end, pause));
        }
        Ok(Some(self.publication.due))
    }

    /// Begins a fold if the memtable is full and the previous fold has ended. Returns whether the memtable has room.
    pub(super) fn fold_if_full(&mut self) -> Result<bool, CallError<B::Error>> {
        if self.storage.memtable_bytes() < self.budget.unfolded().max(1) {
            return Ok(true);
        }
        let is_idle = self.storage.end_fold(false);
        if !self.check_write(is_idle)? {
            return Ok(false);
        }
        // If one fold follows another, this is the only moment at which a checkpoint can begin.
        self.begin_checkpoint_if_due();
        let begun = if self.is_checkpoint_published() {
            self.storage.begin_fold()
        } else {
            self.storage.begin_partial_fold()
        };
        self.check_write(begun).map(|()| true)
    }

    /// Begins a checkpoint if the log is long. No fold may be in progress, since its end could free the records that
    /// the new checkpoint marks.
    fn begin_checkpoint_if_due(&mut self) {
        let changed_bytes =
            self.staging.cache().unpublished_bytes() + self.storage.memtable_bytes();
        if self.storage.awaited_sweep().is_none()
            && self.storage.unfolded_bytes() >= self.budget.log(changed_bytes)
        {
            self.storage
                .begin_checkpoint(self.staging.cache().sweep_end());
        }
    }

    /// Returns whether a checkpoint is pending, and may end. It must not pass over a record with unpublished counts.
    fn is_checkpoint_published(&self) -> bool {
        let end = self.storage.awaited_sweep();
        end.is_some_and(|end| self.staging.cache().has_swept(end))
    }

    /// Begins or continues a checkpoint, which lets the log reuse its space. Call it after each append, with the size
    /// of the entries that it has committed.
    pub(super) fn advance_checkpoint(
        &mut self,
        committed_bytes: usize,
    ) -> Result<(), CallError<B::Error>> {
        let is_idle = self.storage.end_fold(false);
        if self.check_write(is_idle)? {
            self.begin_checkpoint_if_due();
        }
        self.fold_if_full()?;
        let Some(end) = self.storage.awaited_sweep() else {
            return Ok(());
        };
        // The sweep must be faster than the commits, or new counters would keep it from reaching its end.
        let slices = 1 + 2 * committed_bytes / self.budget.slice();
        for _ in 0..slices.min(MAX_SLICES_PER_COMMIT) {
            // During a fold, most of the memtable is left to evictions, which would otherwise be throttled.
            let must_pause = self.storage.is_folding()
                && self.storage.memtable_bytes() > self.budget.unfolded() / 4;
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
    pub(super) fn close_log(&mut self) -> Result<(), CallError<B::Error>> {
        self.publish()?;
        let closed = self.storage.close_log();
        self.check(closed)
    }
}
