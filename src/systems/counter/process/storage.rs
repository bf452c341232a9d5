//! The table of a process: its memtable, the fold in progress, and the database.
//!
//! Entries enter the log first, and stay in the memtable until they are folded.

use std::sync::Arc;

use super::store::{Fold, Store};
use crate::transfer::{Entries, Memtable, Sweep, Table, Visitor};
use crate::wal::Checkpoint;

/// A store with the logged entries that its database lacks.
#[derive(Clone, Hash)]
pub struct Storage<S> {
    /// The disk.
    pub store: S,
    /// The logged entries that the next fold writes.
    memtable: Memtable,
    checkpoint: Option<PendingCheckpoint>,
    /// The entries of the fold in progress.
    folding: Option<Arc<Memtable>>,
}

/// A checkpoint that has begun, and that no fold has taken yet.
#[derive(Clone, Hash)]
struct PendingCheckpoint {
    /// The last record that the checkpoint covers.
    log_end: Checkpoint,
    /// The progress at which the cache has published the counts of all these records.
    sweep_end: Sweep,
}

impl<S: Store> Storage<S> {
    pub(super) fn new(store: S) -> Self {
        Self {
            store,
            memtable: Memtable::default(),
            checkpoint: None,
            folding: None,
        }
    }

    /// Makes entries that are in the log visible to scans. Call it before the checkpoint of their record ends.
    pub(super) fn insert(&mut self, entries: Entries) {
        self.memtable.insert(entries);
    }

    /// Returns the size of the entries that the next fold writes.
    pub(super) fn memtable_bytes(&self) -> usize {
        self.memtable.bytes()
    }

    /// Returns the end of the sweep that the pending checkpoint awaits, or `None` if no checkpoint is pending.
    pub(super) fn awaited_sweep(&self) -> Option<Sweep> {
        Some(self.checkpoint.as_ref()?.sweep_end)
    }

    /// Begins or extends a checkpoint of all records, whose counts are published by `sweep_end`. No fold may be in
    /// progress.
    pub(super) fn begin_checkpoint(&mut self, sweep_end: Sweep) -> Result<(), S::Error> {
        let Some(log_end) = self.store.begin_checkpoint()? else {
            return Ok(());
        };
        self.checkpoint = Some(PendingCheckpoint { log_end, sweep_end });
        Ok(())
    }

    /// Begins to write the memtable in the background, and to end the pending checkpoint, all of whose entries must have
    /// been inserted. Does nothing if no checkpoint is pending.
    pub(super) fn begin_fold(&mut self) -> Result<(), S::Error> {
        match self.checkpoint.take() {
            Some(pending) => self.fold_memtable(Some(pending.log_end)),
            None => Ok(()),
        }
    }

    /// Begins to write the memtable in the background. The log keeps its records.
    pub(super) fn begin_partial_fold(&mut self) -> Result<(), S::Error> {
        self.fold_memtable(None)
    }

    /// Waits for the fold in progress, and begins the next.
    fn fold_memtable(&mut self, checkpoint: Option<Checkpoint>) -> Result<(), S::Error> {
        self.end_fold(true)?;
        let entries = Arc::new(std::mem::take(&mut self.memtable));
        self.folding = Some(Arc::clone(&entries));
        self.store.begin_fold(Fold {
            entries,
            checkpoint,
        })
    }

    /// Returns whether a fold has begun that [`Storage::end_fold`] has not ended.
    pub(super) fn is_folding(&self) -> bool {
        self.folding.is_some()
    }

    /// Returns whether no fold is in progress, after waiting for it if `waits` is set.
    pub(super) fn end_fold(&mut self, waits: bool) -> Result<bool, S::Error> {
        if self.folding.is_none() {
            return Ok(true);
        }
        if waits {
            self.store.await_fold()?;
        }
        if waits || self.store.poll_fold()? {
            self.folding = None;
        }
        Ok(self.folding.is_none())
    }

    /// Folds the whole log, all of whose entries must have been inserted, and removes it from the file.
    pub(super) fn close_log(&mut self) -> Result<(), S::Error> {
        self.end_fold(true)?;
        if self.store.unfolded_bytes() > 0 {
            // All counts are published, so there is no sweep to await.
            self.begin_checkpoint(Sweep::default())?;
        }
        self.begin_fold()?;
        self.end_fold(true)?;
        self.store.remove_log()
    }

    /// Scans the memtable over the fold in progress, and that over the `stored` entries.
    fn scan_over(
        &self,
        stored: fn(&S, &str, &mut Visitor<'_>) -> Result<(), S::Error>,
        first: &str,
        visit: &mut Visitor<'_>,
    ) -> Result<(), S::Error> {
        let stored = |visit: &mut Visitor<'_>| stored(&self.store, first, visit);
        let older = |visit: &mut Visitor<'_>| match &self.folding {
            Some(folding) => folding.scan_over(stored, first, visit),
            None => stored(visit),
        };
        self.memtable.scan_over(older, first, visit)
    }
}

impl<S: Store> Table for Storage<S> {
    type Error = S::Error;

    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Result<(), S::Error> {
        self.scan_over(S::scan, first, visit)
    }

    fn scan_counter(&self, prefix: &str, visit: &mut Visitor<'_>) -> Result<(), S::Error> {
        self.scan_over(S::scan_counter, prefix, visit)
    }

    fn max_skipped(&self) -> usize {
        self.store.max_skipped()
    }
}
