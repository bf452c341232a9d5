//! The sizes at which a process evicts, publishes, folds and begins a checkpoint (CTR-36).

use crate::transfer::Capacity;

/// The minimum size of the log at which a checkpoint begins. A fold costs several syncs, however small it is.
const MIN_LOG_BYTES: usize = 256 << 10;

/// The maximum size of a slice, which bounds the time for which a publication keeps requests waiting.
const MAX_SLICE_BYTES: usize = 512 << 10;

/// The limits of a process, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Budget {
    /// The cached counters and their filter.
    pub counters: Capacity,
    /// The staged entries at which a commit must begin.
    pub staged: usize,
    /// The entries that are published together. It must be positive.
    pub slice: usize,
    /// The published entries at which a fold is due. Up to four copies of them exist: two while they are joined, and
    /// two in the fold before.
    pub unfolded: usize,
    /// The published entries at which the next ones must wait for the previous fold.
    pub max_unfolded: usize,
    /// The log below which no checkpoint begins.
    pub min_log: usize,
    /// The log at which a checkpoint begins in any case, unless it is below `min_log`.
    pub max_log: usize,
}

impl Budget {
    /// Returns the limits of a node that has this much memory for its keys. They leave some to its store and its queues.
    pub fn of_bytes(bytes: usize) -> Self {
        let unfolded = bytes / 40;
        Self {
            counters: Capacity::of_bytes(bytes / 32 * 19),
            staged: bytes / 64,
            slice: (unfolded / 4).clamp(1, MAX_SLICE_BYTES),
            unfolded,
            // Even in a small cache, one slice of a merge must not reach the maximum.
            max_unfolded: unfolded + (unfolded / 2).max(MAX_SLICE_BYTES),
            min_log: MIN_LOG_BYTES,
            max_log: bytes / 4,
        }
    }

    /// Returns the size of the published entries at which cache misses slow down, if the previous fold still runs.
    pub(super) fn throttled_unfolded(&self) -> usize {
        self.unfolded / 4 * 5
    }

    /// Returns the size of the log at which a checkpoint begins, given the size of the entries that it would write.
    /// A longer log makes each commit's share of that smaller, but a recovery must read it into memory.
    pub(super) fn log(&self, changed_bytes: usize) -> u64 {
        (2 * changed_bytes).min(self.max_log).max(self.min_log) as u64
    }
}
