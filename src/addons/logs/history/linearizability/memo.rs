//! The cache of search nodes from which no linearization exists, so that the search does not explore them twice.

use std::collections::HashMap;

use foldhash::fast::FixedState;

/// The condition under which a search node is a dead end: pairs of a pool and a minimum number of uses. A pool is a
/// group of equal operations with unknown outcomes, each of which can be linearized at most once.
///
/// Only pools that ran out below the node are listed, so one cached failure covers any usage of the other pools.
#[derive(Default)]
pub(super) struct Shortage(Vec<(u32, u32)>);

impl Shortage {
    pub(super) fn add(&mut self, pool: u32, uses: u32) {
        match self.0.binary_search_by_key(&pool, |&(pool, _)| pool) {
            Ok(index) => self.0[index].1 = self.0[index].1.max(uses),
            Err(index) if uses > 0 => self.0.insert(index, (pool, uses)),
            Err(_) => {}
        }
    }

    /// Merges in the failure condition of a child node. `used` is the pool from which the move to that child took an
    /// operation, if any.
    pub(super) fn inherit(&mut self, child: &Shortage, used: Option<u32>) {
        for &(pool, uses) in &child.0 {
            self.add(pool, uses - u32::from(used == Some(pool)));
        }
    }
}

/// A cached dead end of the search. `start..end` locates its pool usage condition in `Memo::conditions`, and `earlier`
/// links to the previous entry for the same search node.
struct Failure {
    start: usize,
    end: usize,
    earlier: Option<usize>,
}

#[derive(Default)]
pub(super) struct Memo {
    /// The index of each search node's latest failure, by 128-bit fingerprint; `UNCONDITIONAL` if the node always
    /// fails.
    latest: HashMap<[u64; 2], usize, FixedState>,
    failures: Vec<Failure>,
    conditions: Vec<(u32, u32)>,
}

const UNCONDITIONAL: usize = usize::MAX;

impl Memo {
    pub(super) fn insert(&mut self, key: [u64; 2], shortage: &Shortage) {
        if shortage.0.is_empty() {
            self.latest.insert(key, UNCONDITIONAL);
            return;
        }
        let latest = self.latest.entry(key);
        let mut earlier = None;
        latest
            .and_modify(|latest| earlier = Some(std::mem::replace(latest, self.failures.len())))
            .or_insert(self.failures.len());
        let start = self.conditions.len();
        self.conditions.extend(&shortage.0);
        self.failures.push(Failure {
            start,
            end: self.conditions.len(),
            earlier: earlier.filter(|&earlier| earlier != UNCONDITIONAL),
        });
    }

    /// Returns a cached failure condition of the search node `key` that the current pool usage `uses` meets, if any.
    pub(super) fn get(&self, key: [u64; 2], uses: impl Fn(u32) -> u32) -> Option<Shortage> {
        let mut index = *self.latest.get(&key)?;
        while let Some(failure) = self.failures.get(index) {
            let condition = &self.conditions[failure.start..failure.end];
            if condition.iter().all(|&(pool, least)| uses(pool) >= least) {
                return Some(Shortage(condition.to_vec()));
            }
            index = failure.earlier?;
        }
        Some(Shortage::default())
    }

    /// Returns the number of bytes that the next insertion allocates for a larger table.
    pub(super) fn growth(&self) -> usize {
        let is_full = self.latest.len() == self.latest.capacity();
        usize::from(is_full) * self.latest.len() * 2 * size_of::<([u64; 2], usize)>()
    }
}
