//! Moves committed counts from the cache to the table, to the peers and into the database (CTR-34, CTR-36).
//!
//! Every step handles a slice of bounded size, so that neither memory nor a pause grows with the cache.

use std::time::{Duration, Instant};

use concord_systems::counter::transfer::{Published, Sweep};
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{Disk, Write};

use super::engine::Engine;
use super::failure::{Applied, CallError};
use super::network::Ids;
use crate::merkle::codec::sha256;

/// The bounds of the time between two sweeps that publish this process's commits to its peers.
const MIN_PAUSE: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// The pause after a sweep for each of its entries. It is about ten times their cost, so that replication takes a
/// small share of a busy node's time.
const PAUSE_PER_ENTRY: Duration = Duration::from_micros(15);

/// The pause between two slices of a sweep, in which other threads get the engine's lock.
pub(super) const SLICE_PAUSE: Duration = Duration::from_millis(1);

/// The schedule of the sweeps for the peers.
pub(super) struct Publication {
    /// The end of the sweep for the peers, and the pause that it has earned so far.
    for_peers: Option<(Sweep, Duration)>,
    /// The earliest time of the next slice for the peers.
    due: Instant,
}

impl Publication {
    pub(super) fn new() -> Self {
        Self {
            for_peers: None,
            due: Instant::now(),
        }
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Engine<B, N> {
    /// Publishes all committed counts.
    pub(super) fn publish(&mut self) -> Result<(), CallError<B::Error>> {
        self.ensure_running()?;
        while self.staging.cache().unpublished_bytes() > 0 {
            self.publish_slice()?;
        }
        Ok(())
    }

    /// Publishes the next slice of committed counts, and returns the number of its entries.
    pub(super) fn publish_slice(&mut self) -> Result<usize, CallError<B::Error>> {
        // After a stop, the last commit may not be in the log.
        self.ensure_running()?;
        let published = self.staging.cache().publish(self.budget.slice());
        self.insert(published)
    }

    /// Evicts counters if the cache is full.
    pub(super) fn make_room(&mut self) -> Result<(), CallError<B::Error>> {
        let mut cache = self.staging.cache();
        // An eviction publishes, and after a stop the last commit may not be in the log.
        if !cache.is_full() || self.signals.is_stopped() {
            return Ok(());
        }
        let published = cache.evict();
        // The insertion can wait for a fold, and other threads must be able to count meanwhile.
        drop(cache);
        // If a fold fails here, the caller's request has not been applied yet, and the fold's counts are still in the
        // log.
        self.insert(published)
            .map(drop)
            .map_err(|error| error.applied(Applied::No))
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
            self.storage.insert(entries);
            self.signals.changed.notify_all();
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

    /// Folds the published entries into the database if they fill their share of the memory.
    fn fold_if_full(&mut self) -> Result<(), CallError<B::Error>> {
        if self.storage.memtable_bytes() < self.budget.unfolded() {
            return Ok(());
        }
        let begun = self.storage.begin_partial_fold();
        self.check_write(begun)
    }

    /// Begins or continues a checkpoint, which lets the log reuse its space. Call it after each append.
    pub(super) fn advance_checkpoint(&mut self) -> Result<(), CallError<B::Error>> {
        self.fold_if_full()?;
        let is_idle = self.storage.end_fold(false);
        let is_idle = self.check_write(is_idle)?;
        let changed_bytes =
            self.staging.cache().unpublished_bytes() + self.storage.memtable_bytes();
        // A checkpoint must not begin during a fold, whose end could free the records that the new checkpoint marks.
        if is_idle
            && self.storage.awaited_sweep().is_none()
            && self.storage.unfolded_bytes() >= self.budget.log(changed_bytes)
        {
            self.storage
                .begin_checkpoint(self.staging.cache().sweep_end());
        }
        let Some(end) = self.storage.awaited_sweep() else {
            return Ok(());
        };
        // A slice that fills the memtable would have to wait for the fold in progress.
        let has_room =
            self.storage.memtable_bytes() + 2 * self.budget.slice() < self.budget.unfolded();
        if (is_idle || has_room) && !self.staging.cache().has_swept(end) {
            self.publish_slice()?;
        }
        // The checkpoint must not pass over a record whose counts are still unpublished.
        if self.staging.cache().has_swept(end) {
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
