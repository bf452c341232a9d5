//! The interface between a process and its disk, its peers and its threads.

use std::sync::Arc;

use super::error::Applied;
use crate::transfer::{BlockAddress, BlockHash, Memtable, Record, Table, Ticket};
use crate::wal::Checkpoint;
use crate::{Generation, Text};

/// A change of the block log, or of an entry that a block has.
pub type Write<A> = concord_merkle::Write<Text<A>>;

/// An encoded action of a user. No peer has a copy, and it must be applied exactly once.
pub type Action = Vec<u8>;

/// The work of one fold, which a store does in the background and in one transaction.
#[derive(Clone, Debug)]
pub struct Fold {
    /// The entries to join into the database.
    pub entries: Arc<Memtable>,
    /// The actions of the records that `checkpoint` passes over.
    pub actions: Vec<Action>,
    /// The last record that the database then has. Without one, the log keeps all its records.
    pub checkpoint: Option<Checkpoint>,
}

/// A database with an optional write-ahead log. As a [`Table`], it has the entries of the database alone.
///
/// A store does as it is told. The process decides every order.
pub trait Store: Table {
    /// The address of a block.
    type Address: BlockAddress;

    /// The hash function of blocks.
    const HASH: BlockHash<Self::Address>;

    /// Returns whether the store supports a log. If not, the process never appends or folds.
    fn has_log(&self) -> bool;

    /// Appends a record to the log. It is durable on return if `syncs` is set.
    fn append(&mut self, record: Record, has_actions: bool, syncs: bool)
    -> Result<(), Self::Error>;

    /// Returns whether all records of the log are durable.
    fn is_synced(&self) -> bool;

    /// Makes all records of the log durable.
    fn sync_log(&mut self) -> Result<(), Self::Error>;

    /// Returns the size of the records that were logged since the last checkpoint began.
    fn unfolded_bytes(&self) -> u64;

    /// Marks all records so far, and returns their end, unless there is no log. The next fold that ends with a
    /// checkpoint frees the space of all marked records.
    fn begin_checkpoint(&mut self) -> Result<Option<Checkpoint>, Self::Error>;

    /// Begins a fold. The previous one must have [ended](Self::end_fold). Until this one has, scans may lack its entries.
    fn begin_fold(&mut self, fold: Fold) -> Result<(), Self::Error>;

    /// Returns whether the fold has ended, after waiting for it if `waits` is set.
    fn end_fold(&mut self, waits: bool) -> Result<bool, Self::Error>;

    /// Removes the log with all its records. No fold may be in progress.
    fn remove_log(&mut self) -> Result<(), Self::Error>;

    /// Makes `writes` and `actions` durable in one transaction. There must be no log.
    fn write(
        &mut self,
        writes: Vec<Write<Self::Address>>,
        actions: Vec<Action>,
    ) -> Result<(), (Applied, Self::Error)>;

    /// Removes the block log, and returns whether the store supports that. No fold may be in progress.
    fn prune(&mut self) -> Result<bool, Self::Error>;

    /// Durably forgets the ranges of keys that damage has destroyed.
    fn forget_lost(&mut self) -> Result<(), Self::Error>;

    /// Stores a ticket that lets the next process resume `generation`, unless its secret cannot be kept.
    fn issue_ticket(&mut self, generation: Generation) -> Result<Option<Ticket>, Self::Error>;

    /// Destroys the secret of a ticket, and returns whether it still existed.
    fn revoke_ticket(&mut self, ticket: Ticket) -> bool;

    /// Returns a number that this store's node has never returned before.
    fn nonce(&mut self) -> u64;

    /// Returns whether blocks are loaded on demand, so that the replica need not keep them in memory.
    fn loads_blocks(&self) -> bool {
        false
    }

    /// Prepares for frequent lookups of single counters.
    fn expect_lookups(&self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Waits for about a millisecond, in which a fold makes progress.
    fn pause(&mut self) {}

    /// Tells the peers of a written change, with the new head if it has a block.
    fn announce(&mut self, _head: Option<Self::Address>) {}

    /// Wakes the threads that wait for a message to send.
    fn wake(&self) {}

    /// Learns of the error that is about to stop the process.
    fn note_failure(&self, _: Applied, _: &Self::Error) {}
}
