//! Divides the memory of a counter among its parts (CTR-36).

use concord_systems::counter::transfer::Capacity;

/// The minimum size of the log at which a checkpoint begins. A fold costs several syncs, however small it is.
const MIN_LOG_BYTES: usize = 256 << 10;

/// The maximum size of a slice, which bounds the time for which a publication keeps requests waiting.
const MAX_SLICE_BYTES: usize = 512 << 10;

/// The maximum memory for per-key data, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Budget(pub(super) usize);

impl Budget {
    pub(super) const DEFAULT: Self = Self(256 << 20);

    /// Returns the sizes of the cached counters and their filter.
    pub(super) fn counters(self) -> Capacity {
        Capacity::of_bytes(self.0 / 32 * 19)
    }

    /// Returns the size of redb's page cache.
    pub(super) fn pages(self) -> usize {
        self.0 / 32 * 3
    }

    /// Returns the total size of the filters of the database's sorted runs.
    pub(super) fn filters(self) -> usize {
        self.0 / 16
    }

    /// Returns the size of the published entries at which a fold is due. Up to four copies of them exist: two while
    /// they are joined, and two in the fold before.
    pub(super) fn unfolded(self) -> usize {
        self.0 / 40
    }

    /// Returns the size of the published entries at which cache misses slow down, if the previous fold still runs.
    pub(super) fn throttled_unfolded(self) -> usize {
        self.unfolded() / 4 * 5
    }

    /// Returns the size of the published entries at which the next ones must wait for the previous fold.
    pub(super) fn max_unfolded(self) -> usize {
        // Even in a small cache, one slice of a merge must not reach the maximum.
        self.unfolded() + (self.unfolded() / 2).max(MAX_SLICE_BYTES)
    }

    /// Returns the size of the entries that are published together.
    pub(super) fn slice(self) -> usize {
        (self.unfolded() / 4).clamp(1, MAX_SLICE_BYTES)
    }

    /// Returns the size of the staged entries at which a commit must begin. In the cache, they take twice as much.
    pub(super) fn staged(self) -> usize {
        self.0 / 64
    }

    /// Returns the size of the log at which a checkpoint begins, given the size of the entries that it would write.
    /// A longer log makes each commit's share of that smaller, but a recovery must read it into memory.
    pub(super) fn log(self, changed_bytes: usize) -> u64 {
        (2 * changed_bytes).min(self.0 / 4).max(MIN_LOG_BYTES) as u64
    }

    /// Returns the size of the queue for each of this many peers.
    pub(super) fn queue(self, peers: usize) -> usize {
        self.0 / 8 / peers.max(2)
    }
}
