//! The sizes at which a process takes another path. The models make them small, so that a search reaches both sides.

use super::{SLICE_LEN, listing};

/// The thresholds of a process, which must all be positive, except `flat_queue_bytes`. Nodes use the default.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Thresholds {
    /// The number of entries after which a step of a sender ends, because a node's clients wait for each step.
    pub slice_len: usize,
    /// The maximum number of coarse ranges in one message, which bounds the time for which changes wait for a comparison.
    pub coarse_ranges: usize,
    /// The size up to which a queue is one sorted array. Each join copies that array, so further keys go into a tree.
    pub flat_queue_bytes: usize,
    /// The size below which lost messages do not shrink a window (CTR-43).
    pub min_window: usize,
    /// The maximum size of a window on a new connection.
    pub initial_window: usize,
    /// The size of a window from which its link no longer counts as slow.
    pub fast_window: usize,
    /// The maximum number of scans in one slice of a prefetch.
    pub prefetch_scans: usize,
    /// The number of cache misses between two waits for a fold.
    pub misses_per_throttle: u32,
    /// The number of counters that each insertion moves to the cache's new index, so that none waits for all of them.
    pub migrated_together: usize,
    /// The maximum number of counters that are evicted together, unless they free too little. A batch shares one insertion
    /// into the table.
    pub evicted_together: usize,
    /// The maximum number of peers' versions beside one cached counter, which bounds the search for one. It is at most 256.
    pub versions_per_counter: usize,
    /// The total length of the keys at which a page of cached counters is full.
    pub listed_bytes: usize,
}

impl Default for Thresholds {
    fn default() -> Self {
        Self {
            slice_len: SLICE_LEN,
            coarse_ranges: 256,
            flat_queue_bytes: 2 << 20,
            min_window: 1 << 10,
            initial_window: 16 << 10,
            fast_window: 1 << 20,
            prefetch_scans: 64,
            misses_per_throttle: 32,
            migrated_together: 32,
            evicted_together: 4096,
            versions_per_counter: 64,
            listed_bytes: listing::MAX_BYTES,
        }
    }
}
