//! The table of a process: its memtable, the fold in progress, and the database.
//!
//! A store with a log takes entries through it, and they stay in the memtable until they are folded. Blocks, and all
//! writes to other stores, go directly to the database.

use std::sync::Arc;

use concord_merkle::Disk;

use super::error::Applied;
use super::store::{Action, Fold, Store, Write};
use crate::Text;
use crate::transfer::{Config, Entries, Memtable, Record, Replica, Sweep, Table, Visitor};
use crate::wal::Checkpoint;

/// A store with the logged entries that its database lacks.
#[derive(Clone)]
pub struct Storage<S> {
    /// The disk.
    pub store: S,
    /// The logged entries that the next fold writes.
    memtable: Memtable,
    /// The actions of users that were logged since the last checkpoint began.
    actions: Vec<Action>,
    checkpoint: Option<PendingCheckpoint>,
    /// The entries of the fold in progress.
    folding: Option<Arc<Memtable>>,
}

/// A checkpoint that has begun, and that no fold has taken yet.
#[derive(Clone)]
struct PendingCheckpoint {
    /// The last record that the checkpoint covers.
    log_end: Checkpoint,
    /// The progress at which the cache has published the counts of all these records.
    sweep_end: Sweep,
    /// The actions in these records. Unlike entries, they must be written exactly once.
    actions: Vec<Action>,
}

impl<S: Store> Storage<S> {
    /// Opens a replica and its storage on `store`, whose block log is `image`. Prunes an incomplete block log.
    pub fn open(
        store: S,
        image: Disk<Text<S::Address>>,
        config: Config,
    ) -> Result<(Self, Replica<S::Address>), S::Error> {
        let mut storage = Self {
            store,
            memtable: Memtable::default(),
            actions: Vec::new(),
            checkpoint: None,
            folding: None,
        };
        let mut replica = Replica::open(config, image, &storage)?;
        if replica.has_stale_log() && storage.prune()? {
            replica.pruned();
        }
        Ok((storage, replica))
    }

    /// Appends a record with the encoded `actions`. It is durable on return if `syncs` is set, or if it has actions,
    /// which no peer could restore. Pass its entries to [`Storage::insert`] before the next checkpoint ends.
    pub(super) fn append(
        &mut self,
        mut record: Record,
        actions: Vec<Action>,
        syncs: bool,
    ) -> Result<(), S::Error> {
        actions.iter().for_each(|action| record.push_local(action));
        let has_actions = !actions.is_empty();
        self.store
            .append(record, has_actions, syncs || has_actions)?;
        self.actions.extend(actions);
        Ok(())
    }

    /// Makes entries that are in the log visible to scans.
    pub(super) fn insert(&mut self, entries: Entries) {
        self.memtable.insert(entries);
    }

    /// Returns the size of the entries that the next fold writes.
    pub fn memtable_bytes(&self) -> usize {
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
        let extended = self.checkpoint.take();
        let mut actions = extended.map_or_else(Vec::new, |extended| extended.actions);
        actions.append(&mut self.actions);
        self.checkpoint = Some(PendingCheckpoint {
            log_end,
            sweep_end,
            actions,
        });
        Ok(())
    }

    /// Begins to write the memtable in the background, and to end the pending checkpoint, all of whose entries must have
    /// been inserted. Does nothing if no checkpoint is pending.
    pub(super) fn begin_fold(&mut self) -> Result<(), S::Error> {
        match self.checkpoint.take() {
            Some(pending) => self.fold_memtable(pending.actions, Some(pending.log_end)),
            None => Ok(()),
        }
    }

    /// Begins to write the memtable in the background. The log keeps its records.
    pub(super) fn begin_partial_fold(&mut self) -> Result<(), S::Error> {
        self.fold_memtable(Vec::new(), None)
    }

    /// Waits for the fold in progress, and begins the next.
    fn fold_memtable(
        &mut self,
        actions: Vec<Action>,
        checkpoint: Option<Checkpoint>,
    ) -> Result<(), S::Error> {
        self.end_fold(true)?;
        let entries = Arc::new(std::mem::take(&mut self.memtable));
        self.folding = Some(Arc::clone(&entries));
        self.store.begin_fold(Fold {
            entries,
            actions,
            checkpoint,
        })
    }

    /// Returns whether a fold has begun that [`Storage::end_fold`] has not ended.
    pub(super) fn is_folding(&self) -> bool {
        self.folding.is_some()
    }

    /// Returns whether no fold is in progress, after waiting for it if `waits` is set.
    pub(super) fn end_fold(&mut self, waits: bool) -> Result<bool, S::Error> {
        if self.folding.is_some() && self.store.end_fold(waits)? {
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

    /// Makes `writes` and `actions` durable in one transaction, after all logged entries, which must have been inserted.
    pub(super) fn write(
        &mut self,
        writes: Vec<Write<S::Address>>,
        actions: Vec<Action>,
    ) -> Result<(), (Applied, S::Error)> {
        self.close_log().map_err(|source| (Applied::No, source))?;
        self.store.write(writes, actions)
    }

    /// Removes the block log, and returns whether the store supports that.
    pub(super) fn prune(&mut self) -> Result<bool, S::Error> {
        self.end_fold(true)?;
        self.store.prune()
    }

    /// Drops the replica's in-memory blocks and processed marks, if they can be reloaded from the disk.
    pub(super) fn release(&self, replica: &mut Replica<S::Address>) {
        if self.store.loads_blocks() {
            replica.blocks_mut().release_records();
        }
    }

    /// Writes all entries as blocks (CTR-27), and returns the new head.
    pub fn export(&mut self, replica: &mut Replica<S::Address>) -> Result<S::Address, S::Error> {
        let nonce = self.store.nonce().to_be_bytes();
        loop {
            let update = replica.export(&nonce, self, S::HASH)?;
            self.write(update.writes, Vec::new())
                .map_err(|(_, source)| source)?;
            self.release(replica);
            if let Some(head) = update.head {
                return Ok(head);
            }
        }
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
}
