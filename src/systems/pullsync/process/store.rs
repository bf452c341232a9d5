//! The write transactions of a chunk store (spec 3).
//!
//! A step of the node sends its outputs after its writes have returned. So every write that an output may reveal to a
//! peer or a client is synced, and only a write whose loss merely repeats work is buffered.

use std::num::NonZeroU64;

use super::{Commit, Done, Listing, LossRecord, Tables};
use crate::epoch::Epoch;
use crate::interval::IntervalSet;
use crate::limits::EPOCHS;
use crate::space::{Batches, Chunk, Space};
use crate::store::{Mode, Placed};
use crate::version::{Tombstone, Version};

/// Begins the epoch `id`, which must be random. No peer may be served before (spec 3.2).
pub fn begin_epoch<S: Space, T: Tables<S>>(
    tables: &mut T,
    id: NonZeroU64,
) -> Result<Done<()>, T::Error> {
    let mut epochs = tables.epochs()?;
    let closed = tables.closed_epoch()?;
    // The record of a close stays, and the next epoch outdates it.
    let is_complete = epochs.last().is_none_or(|last| closed == Some(last.id));
    // An incomplete epoch may be in a copy of a running store, which went on to remove chunks. Peers may have sealed
    // their IDs as holes, so the new epoch then vouches for no ID.
    let mut cursors = vec![0; S::BINS.into()];
    if is_complete {
        for (bin, cursor) in (0..).zip(&mut cursors) {
            *cursor = tables.counter(bin)?;
        }
    }
    epochs.push(Epoch {
        id: id.get(),
        cursors,
    });
    epochs.drain(..epochs.len().saturating_sub(EPOCHS));
    tables.set_epochs(epochs)?;
    Ok(Commit::Synced.with(()))
}

/// Records that the store holds its whole epoch. No peer may be served afterwards (spec 3.2).
pub fn end_epoch<S: Space, T: Tables<S>>(tables: &mut T) -> Result<Done<()>, T::Error> {
    if let Some(last) = tables.epochs()?.last() {
        tables.set_closed_epoch(last.id)?;
    }
    Ok(Commit::Synced.with(()))
}

/// Records the accepted batches. If any is new, all interval sets are deleted, because they may cover chunks that were
/// rejected for their stamps (spec 9.5).
pub fn accept<S: Space, T: Tables<S>>(
    tables: &mut T,
    batches: &Batches,
) -> Result<Done<()>, T::Error> {
    let known = tables.batches()?;
    if known.as_ref() == Some(batches) {
        return Ok(Commit::Abort.with(()));
    }
    tables.set_batches(batches)?;
    if known.is_some_and(|known| !batches.0.is_subset(&known.0)) {
        remove_sets(tables, None, None)?;
    }
    Ok(Commit::Synced.with(()))
}

/// Implements [`Storage::put`](crate::Storage::put) for the node with this overlay.
pub fn put<S: Space, T: Tables<S>>(
    tables: &mut T,
    overlay: &S::Peer,
    mode: Mode,
    chunks: &[Chunk<S>],
) -> Result<Done<Vec<Placed>>, T::Error> {
    let mut all = Vec::new();
    let mut has_changed = false;
    let mut new = 0;
    let mut again = 0;
    let repairing = tables.loss_record(LossRecord::Repairing)?;
    let losses = repairing.or(tables.loss_record(LossRecord::Unrestored)?);
    for (version, count) in Version::group(mode, chunks) {
        let address = &version.chunk.address;
        let bin = S::bin(overlay, address);
        let place = tables.place(address)?;
        let mut bin_id = place.map(|(_, id)| id);
        let exists = match mode {
            Mode::Upload | Mode::Sync => place.is_some(),
            Mode::Cache => tables.has_chunk(address)?,
        };
        if mode == Mode::Upload {
            has_changed |= tables.set_evictable(address, false)?;
        } else if !exists && is_new(tables, losses, address)? {
            tables.set_evictable(address, true)?;
        }
        if !exists {
            tables.insert_version(&version)?;
            if mode != Mode::Cache {
                tables.set_tombstone(address, None)?;
                bin_id = Some(enter(tables, bin, address)?);
            }
            has_changed = true;
        } else if let Some(place) = place
            && let Some(held) = tables.version(address)?
            && let Some(next) = held.merged(mode, &version)
        {
            // Peers may have sealed the old ID, and then see the change only under a new one.
            tables.remove_entry(place, address)?;
            tables.insert_version(&next)?;
            enter(tables, bin, address)?;
            has_changed = true;
        }
        new += u64::from(!exists);
        again += u64::from(exists);
        let placed = Placed {
            bin,
            bin_id,
            exists,
        };
        all.extend(placed.repeated(count));
    }
    if mode == Mode::Sync && !all.is_empty() {
        tables.count_synced(new, again)?;
        has_changed = true;
    }
    Ok(Commit::synced_if(has_changed).with(all))
}

/// Returns whether the store neither has a chunk nor may have lost it. A lost upload is still one when it returns.
fn is_new<S: Space, T: Tables<S>>(
    tables: &mut T,
    losses: Option<Listing>,
    address: &S::Address,
) -> Result<bool, T::Error> {
    let may_be_lost = match losses {
        None => false,
        Some(Listing::Partial) => true,
        Some(Listing::Complete) => tables.lists_lost(address)?,
    };
    Ok(!may_be_lost && !tables.has_chunk(address)?)
}

/// Adds a chunk to the pull index under the next ID of its bin, and returns that ID.
pub(super) fn enter<S: Space, T: Tables<S>>(
    tables: &mut T,
    bin: u8,
    address: &S::Address,
) -> Result<u64, T::Error> {
    let id = tables.counter(bin)? + 1;
    tables.set_counter(bin, id)?;
    tables.insert_entry((bin, id), address)?;
    Ok(id)
}

/// Implements [`Storage::delete`](crate::Storage::delete).
pub fn delete<S: Space, T: Tables<S>>(
    tables: &mut T,
    address: &S::Address,
) -> Result<Done<bool>, T::Error> {
    if let Some(version) = tables.version(address)? {
        // Only a cached copy can have a tombstone, and that one describes the version that peers know.
        if !tables.has_tombstone(address)? {
            tables.set_tombstone(address, Some(Tombstone::of(&version)))?;
        }
        // A running repair still lists the chunks that it has restored, and would end by reporting this one as lost.
        if tables.loss_record(LossRecord::Repairing)?.is_some() {
            tables.remove_lost(address)?;
        }
    }
    evict(tables, address)
}

/// Implements [`Storage::evict`](crate::Storage::evict). A chunk that no repair has restored stops counting as lost.
pub fn evict<S: Space, T: Tables<S>>(
    tables: &mut T,
    address: &S::Address,
) -> Result<Done<bool>, T::Error> {
    let existed = tables.remove_chunk(address)?;
    tables.set_evictable(address, false)?;
    if let Some(place) = tables.place(address)? {
        tables.remove_entry(place, address)?;
    }
    let has_unrestored = tables.loss_record(LossRecord::Unrestored)?.is_some();
    let was_lost = has_unrestored && tables.remove_lost(address)?;
    Ok(Commit::synced_if(existed || was_lost).with(existed))
}

/// Implements [`Storage::set_intervals`](crate::Storage::set_intervals).
pub fn set_intervals<S: Space, T: Tables<S>>(
    tables: &mut T,
    peer: &S::Peer,
    bin: u8,
    set: &IntervalSet,
) -> Result<Done<()>, T::Error> {
    tables.insert_set(peer, bin, set)?;
    // If a crash loses the seal, the range is requested again and its chunks are found to be present.
    Ok(Commit::Buffered.with(()))
}

/// Implements [`Storage::reset_intervals`](crate::Storage::reset_intervals).
pub fn reset_intervals<S: Space, T: Tables<S>>(
    tables: &mut T,
    peer: Option<&S::Peer>,
    below: Option<u8>,
) -> Result<Done<u64>, T::Error> {
    let count = remove_sets(tables, peer, below)?;
    Ok(Commit::synced_if(count > 0).with(count))
}

fn remove_sets<S: Space, T: Tables<S>>(
    tables: &mut T,
    peer: Option<&S::Peer>,
    below: Option<u8>,
) -> Result<u64, T::Error> {
    let mut count = 0;
    for (owner, bin) in tables.set_keys()? {
        if peer.is_none_or(|peer| *peer == owner) && below.is_none_or(|below| bin < below) {
            tables.remove_set(&owner, bin)?;
            count += 1;
        }
    }
    Ok(count)
}

/// Implements [`Storage::remove_intervals`](crate::Storage::remove_intervals).
pub fn remove_intervals<S: Space, T: Tables<S>>(
    tables: &mut T,
    peer: &S::Peer,
    bin: u8,
) -> Result<Done<bool>, T::Error> {
    let existed = tables.remove_set(peer, bin)?;
    Ok(Commit::synced_if(existed).with(existed))
}

/// Implements [`Storage::meet_epoch`](crate::Storage::meet_epoch).
pub fn meet_epoch<S: Space, T: Tables<S>>(
    tables: &mut T,
    peer: &S::Peer,
    id: Option<u64>,
) -> Result<Done<()>, T::Error> {
    tables.set_peer_epoch(peer, id)?;
    // Later seals cannot become durable without this write.
    Ok(Commit::Buffered.with(()))
}
