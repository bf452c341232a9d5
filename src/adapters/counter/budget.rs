//! Divides the memory of a counter among its parts (CTR-36).

use concord_systems::counter::transfer::Capacity;

/// The maximum memory for per-key data, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Budget(pub(super) usize);

impl Budget {
    pub(super) const DEFAULT: Self = Self(256 << 20);

    /// Returns the sizes of the cached counters and their filter.
    pub(super) fn counters(self) -> Capacity {
        Capacity::of_bytes(self.0 / 16 * 7)
    }

    /// Returns the size of redb's page cache.
    pub(super) fn pages(self) -> usize {
        self.0 / 8
    }

    /// Returns the size of the changed entries at which a fold must begin. Up to five copies of them exist: two while
    /// they are sorted, two in the fold before, and the entries that arrive meanwhile.
    pub(super) fn unfolded(self) -> usize {
        self.0 / 20
    }

    /// Returns the size of the staged entries at which a commit must begin.
    pub(super) fn staged(self) -> usize {
        self.unfolded() / 2
    }

    /// Returns the size of the queue for each of this many peers.
    pub(super) fn queue(self, peers: usize) -> usize {
        self.0 / 8 / peers.max(2)
    }
}
