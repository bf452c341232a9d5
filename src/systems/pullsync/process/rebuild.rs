//! Fills a new chunk store from the intact records of a damaged one (spec 3.3).

use super::store::enter;
use super::{Listing, LossRecord, Place, Tables};
use crate::space::Space;

/// A table that can be copied as it is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Table {
    Chunks,
    Counters,
    Epochs,
    Evictable,
    Intervals,
    Lost,
    Stamps,
    Synced,
    Tombstones,
}

/// One of the two tables that hold the entries of the pull index.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Index {
    ByAddress,
    ByPlace,
}

/// A function that takes an entry of the pull index.
pub type Visit<'a, S, E> = dyn FnMut(<S as Space>::Address, Place) -> Result<(), E> + 'a;

/// The intact records of a damaged store, which can be copied into tables of type `T`.
pub trait Salvage<S: Space, T: Tables<S>> {
    /// A range of keys in which records may be lost.
    type Gap;

    /// Returns whether the record that names the store's overlay is intact. The loss records share its page.
    fn has_format(&self) -> bool;

    fn loss_record(&self, record: LossRecord) -> Option<Listing>;

    /// Returns whether the store has or may have had a table, even an empty one.
    fn may_have(&self, table: Table) -> bool;

    /// Copies the intact records of a table, which `to` has not used yet, and returns whether others may be lost.
    fn copy(&self, table: Table, to: &mut T) -> Result<bool, T::Error>;

    /// Visits the intact entries of a table of the pull index, and returns its gaps.
    fn entries(
        &self,
        index: Index,
        visit: &mut Visit<'_, S, T::Error>,
    ) -> Result<Vec<Self::Gap>, T::Error>;

    /// Returns whether a gap of [`Index::ByAddress`] contains an address.
    fn contains(gap: &Self::Gap, address: &S::Address) -> bool;

    /// Returns the error for a file that must not be rebuilt.
    fn refusal(reason: &str) -> T::Error;
}

/// Copies the intact chunks into an empty store, indexes them again, and records the lost ones.
///
/// Epochs are dropped, so peers delete their interval sets for this store even if a lost counter makes it assign an ID
/// again. The store's own interval sets are dropped because they may cover lost chunks. That also makes the epochs of
/// peers and the accepted batches unnecessary.
pub fn fill<S: Space, T: Tables<S>, O: Salvage<S, T>>(
    old: &O,
    to: &mut T,
    overlay: &S::Peer,
) -> Result<(), T::Error> {
    let has_format = old.has_format();
    if !has_format && !old.may_have(Table::Chunks) && !old.may_have(Table::Epochs) {
        return Err(O::refusal(
            "its format record is lost, and it has no table of chunks",
        ));
    }
    old.copy(Table::Tombstones, to)?;
    let has_lost_chunks = old.copy(Table::Chunks, to)?;
    let has_lost_addresses = old.copy(Table::Lost, to)?;
    old.copy(Table::Counters, to)?;
    old.copy(Table::Evictable, to)?;
    old.copy(Table::Stamps, to)?;
    old.copy(Table::Synced, to)?;

    let mut visit = |address, place: Place| match place.0 == S::bin(overlay, &address) {
        true => restore(to, &address, place),
        false if has_format => Ok(()),
        false => Err(O::refusal(
            "its format record is lost, and its bins belong to another overlay",
        )),
    };
    // The two tables are inverses, so each fills the other's gaps.
    let address_gaps = old.entries(Index::ByAddress, &mut visit)?;
    let place_gaps = old.entries(Index::ByPlace, &mut visit)?;
    let has_lost_entries = !address_gaps.is_empty() && !place_gaps.is_empty();
    if has_lost_entries {
        let is_in_gap = |address: &_| address_gaps.iter().any(|gap| O::contains(gap, address));
        index_unplaced(to, overlay, is_in_gap)?;
    }

    // An earlier repair may be pending or incomplete. If its record is lost, only its table is left to show that.
    let earlier = old.loss_record(LossRecord::Repairing);
    let earlier = earlier.or_else(|| old.loss_record(LossRecord::Unrestored));
    let has_unlisted = (has_lost_entries && has_lost_chunks)
        || has_lost_addresses
        || earlier == Some(Listing::Partial)
        || (!has_format && old.may_have(Table::Lost));
    if has_unlisted {
        to.set_loss_record(LossRecord::Repairing, Some(Listing::Partial))
    } else if has_lost_chunks || to.next_lost(None)?.is_some() {
        to.set_loss_record(LossRecord::Repairing, Some(Listing::Complete))
    } else {
        to.delete_lost_table()
    }
}

/// Restores an entry of the pull index, or records its chunk as lost.
fn restore<S: Space, T: Tables<S>>(
    to: &mut T,
    address: &S::Address,
    place: Place,
) -> Result<(), T::Error> {
    let (bin, id) = place;
    if to.counter(bin)? < id {
        to.set_counter(bin, id)?;
    }
    if !to.has_chunk(address)? {
        to.insert_lost(address)?;
    } else if to.place(address)?.is_none() && !to.has_entry(place)? {
        to.insert_entry(place, address)?;
    }
    Ok(())
}

/// Gives a new ID to each chunk whose entry may be lost. Indexing one that was only cached is harmless, unless its
/// address was deleted.
fn index_unplaced<S: Space, T: Tables<S>>(
    to: &mut T,
    overlay: &S::Peer,
    is_in_gap: impl Fn(&S::Address) -> bool,
) -> Result<(), T::Error> {
    let mut last = None;
    while let Some(address) = to.next_chunk(last)? {
        if is_in_gap(&address) && to.place(&address)?.is_none() && !to.has_tombstone(&address)? {
            enter(to, S::bin(overlay, &address), &address)?;
        }
        last = Some(address);
    }
    Ok(())
}
