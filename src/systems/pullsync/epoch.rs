//! Store epochs, which let peers detect a store that was lost or restored from a backup (spec 3.2 and 9.2).

use serde::{Deserialize, Serialize};

/// The period from one opening of a store to the next.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Epoch {
    /// A nonzero random number, drawn when the store is opened.
    pub id: u64,
    /// The cursor of each bin at the start of the epoch, or zeros if the previous epoch did not end with a clean close.
    pub cursors: Vec<u64>,
}

/// Returns the highest ID of `bin` that is known to refer to the same chunk as in epoch `met`, or 0 if there is none.
/// `epochs` and `cursor` are the store's current values.
pub(super) fn unchanged(met: Option<u64>, epochs: &[Epoch], bin: u8, cursor: u64) -> u64 {
    if epochs.is_empty() {
        return cursor;
    }
    let Some(at) = epochs.iter().rposition(|epoch| Some(epoch.id) == met) else {
        return 0;
    };
    match epochs.get(at + 1) {
        Some(next) => next.cursors.get(usize::from(bin)).copied().unwrap_or(0),
        None => cursor,
    }
}
