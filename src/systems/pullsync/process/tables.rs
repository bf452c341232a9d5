//! The tables of a chunk store, as one transaction sees them.

use crate::epoch::Epoch;
use crate::interval::IntervalSet;
use crate::space::{Batches, Space};
use crate::version::{Tombstone, Version};

/// A bin and a bin ID.
pub type Place = (u8, u64);

/// The way in which a transaction must end.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Commit {
    /// The transaction is discarded.
    Abort,
    /// The transaction becomes durable with the next synced one. Until then, a crash may lose it and all later ones.
    Buffered,
    /// The transaction is durable before its result is used.
    Synced,
}

/// The result of a transaction that has yet to end.
#[derive(Debug)]
#[must_use]
pub struct Done<T> {
    pub result: T,
    pub commit: Commit,
}

impl Commit {
    /// Returns a transaction's result, which is valid once the transaction has ended in this way.
    pub const fn with<T>(self, result: T) -> Done<T> {
        Done {
            result,
            commit: self,
        }
    }

    /// Returns the end of a transaction that must be durable if it has changed anything.
    pub const fn synced_if(has_changed: bool) -> Self {
        if has_changed {
            Self::Synced
        } else {
            Self::Abort
        }
    }
}

/// A record that says that a store has lost chunks (spec 3.3).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LossRecord {
    /// Peers have yet to be asked for the chunks.
    Repairing,
    /// A repair has ended without all chunks.
    Unrestored,
}

/// The value of a [`LossRecord`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Listing {
    /// The table of lost chunks lists every indexed chunk that was lost.
    Complete,
    /// Chunks with unknown addresses may be lost too.
    Partial,
}

/// The records of lost chunks, which a read transaction can see too.
pub trait Losses<S: Space> {
    type Error;

    fn loss_record(&self, record: LossRecord) -> Result<Option<Listing>, Self::Error>;

    /// Returns whether the table of lost chunks has an address. That table exists only with a [`LossRecord`].
    fn lists_lost(&self, address: &S::Address) -> Result<bool, Self::Error>;
}

/// The tables in a write transaction. Each method reads or writes its records, and decides nothing.
pub trait Tables<S: Space>: Losses<S> {
    fn has_chunk(&mut self, address: &S::Address) -> Result<bool, Self::Error>;
    fn version(&mut self, address: &S::Address) -> Result<Option<Version<S>>, Self::Error>;
    /// Returns the lowest address of a chunk above `after`.
    fn next_chunk(&mut self, after: Option<S::Address>) -> Result<Option<S::Address>, Self::Error>;
    /// Replaces the data and all stamps of an address.
    fn insert_version(&mut self, version: &Version<S>) -> Result<(), Self::Error>;
    /// Removes a chunk's data and stamps, and returns whether it existed.
    fn remove_chunk(&mut self, address: &S::Address) -> Result<bool, Self::Error>;
    /// Sets or removes the mark that allows a chunk's eviction, and returns whether the address had it. A chunk without
    /// the mark counts as an upload, so those of earlier formats and those whose mark is lost to damage are safe.
    fn set_evictable(&mut self, address: &S::Address, is_set: bool) -> Result<bool, Self::Error>;
    fn has_tombstone(&mut self, address: &S::Address) -> Result<bool, Self::Error>;
    /// Sets or removes the tombstone of an address.
    fn set_tombstone(
        &mut self,
        address: &S::Address,
        tombstone: Option<Tombstone<S>>,
    ) -> Result<(), Self::Error>;

    fn place(&mut self, address: &S::Address) -> Result<Option<Place>, Self::Error>;
    fn has_entry(&mut self, place: Place) -> Result<bool, Self::Error>;
    /// Adds an entry to the pull index and to its inverse.
    fn insert_entry(&mut self, place: Place, address: &S::Address) -> Result<(), Self::Error>;
    fn remove_entry(&mut self, place: Place, address: &S::Address) -> Result<(), Self::Error>;

    /// Returns the highest ID ever assigned in a bin, or 0.
    fn counter(&mut self, bin: u8) -> Result<u64, Self::Error>;
    fn set_counter(&mut self, bin: u8, id: u64) -> Result<(), Self::Error>;
    /// Adds to the statistics of pulled chunks that were new, and of those that were already indexed.
    fn count_synced(&mut self, new: u64, again: u64) -> Result<(), Self::Error>;

    /// Returns the peer and the bin of each interval set.
    fn set_keys(&mut self) -> Result<Vec<(S::Peer, u8)>, Self::Error>;
    fn insert_set(&mut self, peer: &S::Peer, bin: u8, set: &IntervalSet)
    -> Result<(), Self::Error>;
    /// Removes an interval set, and returns whether it existed.
    fn remove_set(&mut self, peer: &S::Peer, bin: u8) -> Result<bool, Self::Error>;

    /// Returns the store's epochs, oldest first.
    fn epochs(&mut self) -> Result<Vec<Epoch>, Self::Error>;
    fn set_epochs(&mut self, epochs: Vec<Epoch>) -> Result<(), Self::Error>;
    /// Returns the ID of the last epoch that ended with a clean close.
    fn closed_epoch(&mut self) -> Result<Option<u64>, Self::Error>;
    fn set_closed_epoch(&mut self, id: u64) -> Result<(), Self::Error>;
    fn set_peer_epoch(&mut self, peer: &S::Peer, id: Option<u64>) -> Result<(), Self::Error>;

    /// Returns the accepted batches, unless they were never recorded.
    fn batches(&mut self) -> Result<Option<Batches>, Self::Error>;
    fn set_batches(&mut self, batches: &Batches) -> Result<(), Self::Error>;

    fn set_loss_record(
        &mut self,
        record: LossRecord,
        listing: Option<Listing>,
    ) -> Result<(), Self::Error>;
    /// Returns the lowest address of a lost chunk above `after`.
    fn next_lost(&mut self, after: Option<S::Address>) -> Result<Option<S::Address>, Self::Error>;
    fn insert_lost(&mut self, address: &S::Address) -> Result<(), Self::Error>;
    /// Removes the address of a lost chunk, and returns whether it was listed.
    fn remove_lost(&mut self, address: &S::Address) -> Result<bool, Self::Error>;
    fn delete_lost_table(&mut self) -> Result<(), Self::Error>;
}
