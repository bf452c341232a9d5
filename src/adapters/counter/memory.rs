//! Divides the memory of a counter between its process, its database and its queues (CTR-36).

use concord_counter::process::Budget;

/// The maximum memory for per-key data, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Memory(pub(super) usize);

impl Memory {
    pub(super) const DEFAULT: Self = Self(256 << 20);

    pub(super) fn budget(self) -> Budget {
        Budget::of_bytes(self.0)
    }

    /// Returns the size of redb's page cache.
    pub(super) fn pages(self) -> usize {
        self.0 / 32 * 3
    }

    /// Returns the total size of the filters of the database's sorted runs.
    pub(super) fn filters(self) -> usize {
        self.0 / 16
    }

    /// Returns the total size of the digests of coarse ranges.
    pub(super) fn digests(self) -> usize {
        self.0 / 32
    }

    /// Returns the size of the queue for each of this many peers.
    pub(super) fn queue(self, peers: usize) -> usize {
        self.0 / 8 / peers.max(2)
    }
}
