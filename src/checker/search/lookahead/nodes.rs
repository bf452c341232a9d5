//! The concurrent visited set of the depth-first lookahead.

use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};

use foldhash::HashMap;

use crate::search::numbers::{SHARDS, Shards, prefetch};
use crate::search::pool::ThreadPool;
use crate::search::visited::FULL;

/// The number of graph node ids that a thread reserves at once.
const RESERVED: u32 = 1024;

/// A concurrent map from state fingerprints to node ids of the lookahead's graph.
///
/// The large tables change only between rounds of expansions, so threads read them without a lock and can prefetch.
pub(super) struct Nodes {
    settled: Shards,
    added: Box<[Added; SHARDS]>,
    unreserved: AtomicU32,
}

/// One locked shard of the fingerprints that were added in the current round. Each shard has its own cache line.
#[derive(Default)]
#[repr(align(64))]
struct Added(Mutex<HashMap<u64, u32>>);

impl Nodes {
    pub(super) fn new() -> Self {
        Nodes {
            settled: Shards::default(),
            added: Box::new(std::array::from_fn(|_| Added::default())),
            unreserved: AtomicU32::new(0),
        }
    }

    /// Returns the lock-free table of the fingerprints that were added in earlier rounds.
    pub(super) fn settled(&self) -> &Shards {
        &self.settled
    }

    /// Returns the node id of a fingerprint that no earlier round added, and whether it is new. New ids come from the
    /// thread's `reserved` range.
    #[inline]
    pub(super) fn insert(&self, fingerprint: u64, reserved: &mut Range<u32>) -> (u32, bool) {
        if reserved.start == reserved.end {
            let first = self.unreserved.fetch_add(RESERVED, Ordering::Relaxed);
            let end = first.checked_add(RESERVED);
            *reserved = first..end.expect("a search in memory has fewer than 2^32 states");
        }
        let mut added = self.added[fingerprint as usize % SHARDS]
            .0
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let node = *added.entry(fingerprint).or_insert(reserved.start);
        let is_new = node == reserved.start;
        reserved.start += u32::from(is_new);
        (node, is_new)
    }

    /// Returns an exclusive upper bound of the node ids.
    pub(super) fn end(&self) -> usize {
        self.unreserved.load(Ordering::Relaxed) as usize
    }

    /// Ends a round by moving its new fingerprints from the locked shards into the lock-free table.
    pub(super) fn settle(&mut self, pool: ThreadPool) {
        let share = SHARDS.div_ceil(pool.threads());
        let shares = self
            .settled
            .0
            .chunks_mut(share)
            .zip(self.added.chunks_mut(share));
        pool.each(shares.collect(), |(settled, added)| {
            for (settled, added) in settled.iter_mut().zip(added) {
                let added = added.0.get_mut().unwrap_or_else(PoisonError::into_inner);
                prefetch(added.keys().map(|key| settled.touch(*key)));
                added
                    .drain()
                    .for_each(|(key, node)| _ = settled.get_or_insert(key, node, FULL));
            }
        });
    }
}
