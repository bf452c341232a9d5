//! Deletes stale interval sets after a peer's store was lost or restored from a backup (spec 9.2).

use crate::epoch::{Epoch, unchanged};
use crate::error::StoreError;
use crate::space::Space;
use crate::store::Storage;

/// Deletes the peer's interval sets that cover IDs which its store may have reassigned, and returns their bins. The
/// peer's latest epoch is saved last, so a crash before that repeats the deletion.
pub(super) fn forget<S: Space>(
    storage: &mut impl Storage<S>,
    peer: &S::Peer,
    cursors: &[u64],
    epochs: &[Epoch],
) -> Result<Vec<u8>, StoreError> {
    let met = storage.epoch_met(peer)?;
    let mut reset = Vec::new();
    for (bin, cursor) in (0..).zip(cursors) {
        let same = unchanged(met, epochs, bin, *cursor).min(*cursor);
        let set = storage.intervals(peer, bin)?;
        if set.is_some_and(|set| set.last() > same) {
            storage.remove_intervals(peer, bin)?;
            reset.push(bin);
        }
    }
    let latest = epochs.last().map(|epoch| epoch.id);
    if latest != met {
        storage.meet_epoch(peer, latest)?;
    }
    Ok(reset)
}
