//! Seeded bugs: upstream's incorrect store reads (D22, D23, D30, D31, D45).

use super::{Disk, Page, Scan, Storage, Timer};
use crate::error::{PageError, StoreError};
use crate::limits::MAX;
use crate::space::Space;
use crate::strategy::{BinCheck, FailedScan, KeysOfBins, Strategies};

/// Returns the highest ID of an undeleted entry in a bin, or 0 (D30).
pub(super) fn highest_surviving<S: Space>(disk: &Disk<S>, bin: u8) -> u64 {
    disk.entries(bin).last().map_or(0, |(id, _)| id)
}

/// Returns whether prefix matching of storage keys mistakes bin `of` for `bin`, such as 12 for 1 (D45).
pub(super) fn begins_alike(of: u8, bin: u8, how: KeysOfBins) -> bool {
    how == KeysOfBins::Prefix && of.to_string().starts_with(&bin.to_string())
}

/// Truncates an invalid bin to its lowest eight bits (D22).
pub(super) fn truncated(bin: i32, how: BinCheck) -> Option<u8> {
    (how == BinCheck::Truncated).then(|| bin.to_le_bytes()[0])
}

/// Collects a page for an invalid range. An inverted range is empty, and an end of 0 means unbounded (D23).
pub(super) fn collect<S: Space>(
    storage: &impl Storage<S>,
    (bin, from, to): (u8, u64, u64),
    limit: usize,
    timer: Timer,
    how: &Strategies,
) -> Result<Page<S>, PageError> {
    if to == 0 {
        return super::collect(storage, (bin.into(), from, MAX), limit, timer, how);
    }
    Ok(Page::Complete {
        topmost: to,
        addresses: Vec::new(),
    })
}

/// Treats a failed scan as an empty one that covers all IDs up to `to` (D31).
pub(super) fn nothing_up_to<S: Space>(
    to: u64,
    error: StoreError,
    how: FailedScan,
) -> Result<Scan<S>, StoreError> {
    match how {
        FailedScan::Reported => Err(error),
        FailedScan::Complete => Ok(Scan {
            entries: Vec::new(),
            counter: to,
        }),
    }
}
