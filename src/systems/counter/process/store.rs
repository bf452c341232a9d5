//! The interface between a process and its disk, its peers and its threads.

use std::sync::Arc;

use super::error::Applied;
use crate::Generation;
use crate::transfer::{Memtable, Record, Table, Ticket};
use crate::wal::Checkpoint;

/// The work of one fold, which a store does in the background and in one transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Fold {
    /// The entries to join into the database.
    pub entries: Arc<Memtable>,
    /// The last record that the database then has. Without one, the log keeps all its records.
    pub checkpoint: Option<Checkpoint>,
}

/// How a record enters the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Append {
    /// It survives a crash of the process, and is durable after the next sync.
    Unsynced,
    /// It is durable on return.
    Synced,
}

impl Append {
    pub(super) fn synced_if(syncs: bool) -> Self {
        if syncs { Self::Synced } else { Self::Unsynced }
    }
}

/// A database with a write-ahead log. As a [`Table`], it has the entries of the database alone.
///
/// A store does as it is told. The process decides every order.
pub trait Store: Table {
    /// Appends a record to the log.
    fn append(&mut self, record: Record, mode: Append) -> Result<(), Self::Error>;

    /// Returns whether all records of the log are durable.
    fn is_synced(&self) -> bool;

    /// Makes all records of the log durable.
    fn sync_log(&mut self) -> Result<(), Self::Error>;

    /// Returns the size of the records that were logged since the last checkpoint began.
    fn unfolded_bytes(&self) -> u64;

    /// Marks all records so far, and returns their end, unless there is no log. The next fold that ends with a
    /// checkpoint frees the space of all marked records.
    fn begin_checkpoint(&mut self) -> Result<Option<Checkpoint>, Self::Error>;

    /// Begins a fold. The previous one must have [ended](Self::poll_fold). Until this one has, scans may lack its entries.
    fn begin_fold(&mut self, fold: Fold) -> Result<(), Self::Error>;

    /// Returns whether the fold has ended, without waiting.
    fn poll_fold(&mut self) -> Result<bool, Self::Error>;

    /// Waits until the fold has ended.
    fn await_fold(&mut self) -> Result<(), Self::Error>;

    /// Removes the log with all its records. No fold may be in progress.
    fn remove_log(&mut self) -> Result<(), Self::Error>;

    /// Durably forgets the ranges of keys that damage has destroyed.
    fn forget_lost(&mut self) -> Result<(), Self::Error>;

    /// Stores a ticket that lets the next process resume `generation`, unless its secret cannot be kept.
    fn issue_ticket(&mut self, generation: Generation) -> Result<Option<Ticket>, Self::Error>;

    /// Destroys the secret of a ticket, and returns whether it still existed.
    fn revoke_ticket(&mut self, ticket: Ticket) -> bool;

    /// Prepares for frequent lookups of single counters and actions.
    fn expect_lookups(&self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Waits for about a millisecond, in which a fold makes progress.
    fn pause(&mut self) {}

    /// Learns that a commit or a merge has changed an entry.
    fn note_change(&self) {}

    /// Wakes the threads that wait for a message to send.
    fn wake(&self) {}

    /// Learns of the error that is about to stop the process.
    fn note_failure(&self, _: Applied, _: &Self::Error) {}
}
