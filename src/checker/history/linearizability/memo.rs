//! The search nodes that are known to fail.

use std::collections::HashMap;

use foldhash::fast::FixedState;

/// The condition under which a node fails: each of these pools has been used at least the given number of times.
///
/// Only pools that ran out below the node appear, so one failure covers all other ways of using unknown operations.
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

    /// Merges in the failure condition of a child node, which was reached by one use of the pool `used`, if any.
    pub(super) fn inherit(&mut self, child: &Shortage, used: Option<u32>) {
        for &(pool, uses) in &child.0 {
            self.add(pool, uses - u32::from(used == Some(pool)));
        }
    }
}

/// One failure of a node: a range of `Memo::conditions`.
struct Failure {
    start: usize,
    end: usize,
    earlier: Option<usize>,
}

#[derive(Default)]
pub(super) struct Memo {
    /// The latest failure by the node's 128-bit fingerprint; `UNCONDITIONAL` if no pool matters.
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

    /// Returns why the node fails when each pool has been used `uses(pool)` times, if that is known.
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
