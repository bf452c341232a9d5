//! The table of a running node: its memtable, the fold in progress, and the database.

use std::convert::Infallible;
use std::ops::ControlFlow;

use concord_systems::counter::transfer::{Memtable, Sweep, Table, Visitor};
use concord_systems::counter::wal::{Checkpoint, Wal};

use super::properties::{Outcome, ensure};
use super::reference::Versions;
use super::store::Store;
use crate::shared::Shared;

#[derive(Clone)]
pub(super) struct Storage {
    pub(super) store: Store,
    pub(super) memtable: Shared<Memtable>,
    /// A checkpoint that has begun, and the sweep that publishes its records.
    pub(super) pending: Option<(Checkpoint, Sweep)>,
    pub(super) fold: Option<(Shared<Memtable>, Option<Checkpoint>)>,
    /// The end of the log at a sync that has not yet been reported to it.
    pub(super) syncing: Option<Checkpoint>,
}

impl Storage {
    pub(super) fn new(store: Store) -> Self {
        Self {
            store,
            memtable: Shared::default(),
            pending: None,
            fold: None,
            syncing: None,
        }
    }

    pub(super) fn advance_sync(&mut self) -> Outcome {
        if let Some(end) = self.syncing.take() {
            return self.store.note_synced(end);
        }
        self.syncing = self.store.unsynced();
        self.store.sync()
    }

    pub(super) fn has_unfolded(&self) -> bool {
        self.store
            .wal
            .as_ref()
            .is_some_and(|wal| wal.unfolded_bytes() > 0)
    }

    pub(super) fn begin_checkpoint(&mut self, sweep: Sweep) -> Outcome {
        let end = self.store.wal.as_mut().expect("a log exists").begin_fold();
        let written = self.store.history.written as u64;
        ensure!(
            RECORDS_APPLY_ONCE,
            end.folded == written,
            "the checkpoint of {written} records ends at {}",
            end.folded
        );
        self.pending = Some((end, sweep));
        Ok(())
    }

    pub(super) fn begin_fold(&mut self, checkpoint: Option<Checkpoint>) {
        self.fold = Some((std::mem::take(&mut self.memtable), checkpoint));
    }

    pub(super) fn end_fold(&mut self) -> Outcome {
        let Some((memtable, checkpoint)) = self.fold.take() else {
            return Ok(());
        };
        let mut entries = Versions::default();
        for (key, version) in memtable.iter_from("") {
            entries.0.insert(key.into(), version);
        }
        // A crash just before the fold's commit would need the most records, so that recovery is always tried.
        self.store
            .clone()
            .read_log()
            .map_err(|halt| halt.after("a crash at this point"))?;
        self.store.fold(&entries, checkpoint)?;
        if checkpoint.is_some() {
            self.store.wal.iter_mut().for_each(Wal::end_fold);
        }
        Ok(())
    }

    /// Folds the log, all of whose commits must be published, and removes it.
    pub(super) fn close_log(&mut self) -> Outcome {
        self.end_fold()?;
        if self.has_unfolded() {
            self.begin_checkpoint(Sweep::default())?;
        }
        if let Some((checkpoint, _)) = self.pending.take() {
            self.begin_fold(Some(checkpoint));
            self.end_fold()?;
        }
        self.store.remove_log()
    }

    pub(super) fn check(&self, expected: &Versions) -> Outcome {
        let mut rest = expected.iter_from("");
        let mut is_equal = true;
        let Ok(()) = self.scan("", &mut |key, version| {
            is_equal &= rest.next() == Some((key, version));
            ControlFlow::Continue(())
        });
        ensure!(
            COUNTED_EXACTLY_ONCE,
            is_equal && rest.next().is_none(),
            "a scan of the table differs from {expected}"
        );
        Ok(())
    }
}

impl Table for Storage {
    type Error = Infallible;

    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Result<(), Infallible> {
        let stored = |visit: &mut Visitor<'_>| self.store.database.entries.0.scan(first, visit);
        let older = |visit: &mut Visitor<'_>| match &self.fold {
            Some((folding, _)) => folding.scan_over(stored, first, visit),
            None => stored(visit),
        };
        self.memtable.scan_over(older, first, visit)
    }
}
