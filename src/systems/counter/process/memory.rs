//! A store without a disk.

use std::convert::Infallible;

use super::{Append, Fold, Store};
use crate::Generation;
use crate::transfer::{Entries, Memtable, Record, Table, Ticket, Visitor};
use crate::wal::Checkpoint;

/// A store that keeps its entries in memory, so that they end with their [`Process`](super::Process). It only measures
/// its log, and folds at once, where a node has a thread for that.
#[derive(Clone, Debug, Default)]
pub struct MemoryStore {
    folded: Memtable,
    unfolded_bytes: u64,
}

/// Creates a store that has these entries.
impl From<Entries> for MemoryStore {
    fn from(entries: Entries) -> Self {
        let mut store = Self::default();
        store.folded.insert(entries);
        store
    }
}

impl Table for MemoryStore {
    type Error = Infallible;

    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Result<(), Infallible> {
        self.folded.scan(first, visit)
    }
}

impl Store for MemoryStore {
    fn append(&mut self, record: Record, _: Append) -> Result<(), Infallible> {
        self.unfolded_bytes += record.bytes().len() as u64;
        Ok(())
    }

    fn is_synced(&self) -> bool {
        true
    }

    fn sync_log(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn unfolded_bytes(&self) -> u64 {
        self.unfolded_bytes
    }

    fn begin_checkpoint(&mut self) -> Result<Option<Checkpoint>, Infallible> {
        self.unfolded_bytes = 0;
        Ok(Some(Checkpoint { id: 0, folded: 0 }))
    }

    fn begin_fold(&mut self, fold: Fold) -> Result<(), Infallible> {
        self.folded.insert(fold.entries.iter_from("").collect());
        Ok(())
    }

    fn poll_fold(&mut self) -> Result<bool, Infallible> {
        Ok(true)
    }

    fn await_fold(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn remove_log(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn forget_lost(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn issue_ticket(&mut self, _: Generation) -> Result<Option<Ticket>, Infallible> {
        Ok(None)
    }

    fn revoke_ticket(&mut self, _: Ticket) -> bool {
        false
    }
}
