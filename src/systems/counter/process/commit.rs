//! The second half of an increment: all staged counts enter the log in one record.

use super::{Append, Counted, Process, Result, Store, SyncPolicy};
use crate::transfer::Record;

/// How far a commit takes its counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CommitMode {
    /// They survive a crash of the process.
    Written,
    /// They are also durable, once the caller has synced the log unless it [is synced](Store::is_synced). That sync
    /// needs no lock.
    Synced,
}

/// The counts that one commit has taken from the cache.
struct Batch {
    record: Record,
    /// The size of the staged entries that the record replaces.
    staged_bytes: usize,
    /// Whether all earlier commits were published, so that the senders are asleep.
    must_wake_senders: bool,
}

impl<S: Store> Process<S> {
    /// Writes all staged counts and these totals of handles, atomically. If there are none, succeeds even after a stop.
    pub fn commit(&mut self, totals: &[Counted], mode: CommitMode) -> Result<(), S> {
        if totals.is_empty() && self.staging.cache().staged_bytes() == 0 {
            return Ok(());
        }
        self.ensure_running()?;
        self.revoke_ticket()?;
        self.absorb(totals)?;
        let Some(batch) = self.take_batch()? else {
            return Ok(());
        };
        self.append(batch.record, mode)?;
        self.has_counted = true;
        self.storage.store.note_change();
        if batch.must_wake_senders {
            self.storage.store.wake();
        }
        self.free_space(batch.staged_bytes)
    }

    /// Stages the counts that handles have made since the last commit. Their totals also include the earlier ones.
    fn absorb(&mut self, totals: &[Counted]) -> Result<(), S> {
        for (sum @ (direction, key), total) in totals {
            let mut cache = self.staging.cache();
            let mut cached = self.check(cache.fetch(key, &self.storage))?;
            let absorbed = self.absorbed.insert(sum.clone(), *total).unwrap_or(0);
            let own_total = cached.add(*direction, total - absorbed);
            self.staging.alerts.note_total(own_total);
        }
        Ok(())
    }

    /// Takes all staged counts from the cache. Returns `None` if there are none, or if they must wait for a transaction.
    fn take_batch(&self) -> Result<Option<Batch>, S> {
        // While the cache is locked, a transaction that begins cannot stage its first count.
        let mut cache = self.staging.cache();
        // A transaction in progress must reach the log in one record. None of the staged counts is acknowledged yet.
        if self.staging.is_in_transaction() {
            return Ok(None);
        }
        // Since this commit began, a transaction may have failed halfway, or may have been rolled back.
        self.ensure_running()?;
        let staged_bytes = cache.staged_bytes();
        if staged_bytes == 0 {
            return Ok(None);
        }
        let must_wake_senders = cache.unpublished_bytes() == 0;
        let mut record = Record::default();
        cache.commit(&mut record);
        Ok(Some(Batch {
            record,
            staged_bytes,
            must_wake_senders,
        }))
    }

    /// Appends a record to the log, and syncs it in the same call if it is the only one that clients wait for.
    fn append(&mut self, record: Record, mode: CommitMode) -> Result<(), S> {
        let store = &mut self.storage.store;
        // The caller syncs several records, or those of a timer, without the lock, so that requests need not wait.
        let syncs =
            mode == CommitMode::Synced && self.syncs != SyncPolicy::Periodic && store.is_synced();
        let appended = store.append(record, Append::synced_if(syncs));
        self.check_write(appended)
    }

    /// Shrinks the cache and the log again after a commit of `staged_bytes`.
    fn free_space(&mut self, staged_bytes: usize) -> Result<(), S> {
        // Staged counters cannot be evicted, so the cache may have outgrown its capacity.
        self.evict_if_full()?;
        self.advance_checkpoint(staged_bytes)
    }
}
