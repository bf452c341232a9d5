//! The visited set of a depth-first exploration by several threads.

use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};

use foldhash::HashMap;

use crate::search::numbers::{SHARDS, Shards, prefetch};
use crate::search::pool::ThreadPool;
use crate::search::visited::FULL;

/// The number of node ids that a thread reserves at once.
const RESERVED: u32 = 1024;

/// A map from fingerprints to graph nodes.
///
/// The large tables change only between turns, so threads read them without a lock, and their cache misses overlap.
pub(super) struct Nodes {
    settled: Shards,
    added: Box<[Added; SHARDS]>,
    unreserved: AtomicU32,
}

/// The nodes of the current turn. Each lock has its own cache line.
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

    /// Returns the nodes that were added in earlier turns.
    pub(super) fn settled(&self) -> &Shards {
        &self.settled
    }

    /// Returns the node of a fingerprint that no earlier turn added, and whether it is new. New ids come from
    /// `reserved`.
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

    /// Ends a turn by moving its nodes into the lock-free tables.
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
