//! Collects a page: the chunk addresses that one offer lists for a requested range (spec 3.1).

use serde::Serialize;

use super::Storage;
use crate::error::{ArgumentError, PageError};
use crate::limits::BINS;
use crate::space::Space;

/// The result of collecting a page of addresses for an offer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Page<S: Space> {
    /// The page is complete, and can be offered.
    Complete {
        /// The highest bin ID up to which the page has all entries of the range.
        topmost: u64,
        /// The addresses, ordered by bin ID. Empty if all entries were deleted.
        addresses: Vec<S::Address>,
    },
    /// The page is incomplete, because more entries may arrive.
    Waiting {
        /// The number of entries found so far. Each new one restarts the idle timer.
        found: usize,
    },
}

/// The state of a handler's idle timer when a page is collected.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Timer {
    /// The handler waits until its page is full, or covers the whole range.
    Pending,
    /// No entry has arrived for a while, so the entries found so far complete the page.
    Fired,
}

/// Validates a page's bin and then its range, and returns the bin.
pub fn check(bin: i32, from: u64, to: u64) -> Result<u8, ArgumentError> {
    let number = u8::try_from(bin).ok().filter(|bin| *bin < BINS);
    let number = number.ok_or(ArgumentError::BinOutOfRange(bin))?;
    if to == 0 || from > to {
        return Err(ArgumentError::InvalidRange { from, to });
    }
    Ok(number)
}

/// Collects at most `limit` current entries of `bin` with `from <= id <= to`. `limit` must be at least 1.
/// O(limit) after the search.
pub fn collect<S: Space>(
    storage: &impl Storage<S>,
    (bin, from, to): (i32, u64, u64),
    limit: usize,
    timer: Timer,
) -> Result<Page<S>, PageError> {
    let bin = check(bin, from, to)?;
    let scan = storage.scan(bin, from, to, limit)?;
    let found = scan.entries.len();
    Ok(match scan.entries.last() {
        Some((last, _)) if found >= limit => complete(*last, scan.entries),
        _ if to <= scan.counter => complete(to, scan.entries),
        Some((last, _)) if timer == Timer::Fired => complete(*last, scan.entries),
        _ => Page::Waiting { found },
    })
}

fn complete<S: Space>(topmost: u64, entries: Vec<(u64, S::Address)>) -> Page<S> {
    let addresses = entries.into_iter().map(|(_, address)| address).collect();
    Page::Complete { topmost, addresses }
}
