//! The visited set: the fingerprints of all states found so far.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};

use super::fingerprint::Fingerprint;
use super::numbers::{NONE, SHARDS, Shards, prefetch};
use super::pool::ThreadPool;

/// The maximum number of states. Ids are `u32`, and one value is reserved.
pub(crate) const MAX_STATES: usize = u32::MAX as usize - 1;

/// The placeholder id of a state that is not in the set.
pub const UNKNOWN: u32 = NONE;

/// A map from fingerprints to state ids, which are assigned in order of discovery. The states are not stored.
#[derive(Default)]
pub struct Visited {
    shards: Shards,
    len: usize,
    /// The high half of each state's 128-bit fingerprint, by id. `overflow` has the states whose low half collides.
    high: Vec<u64>,
    overflow: HashMap<Fingerprint, u32>,
}

/// The maximum load of the table, in percent.
pub(super) const FULL: usize = 85;

impl Visited {
    /// Returns the number of visited states.
    #[expect(
        clippy::len_without_is_empty,
        reason = "a search always has an initial state"
    )]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Appends to `ids` the state id of each fingerprint, or [`UNKNOWN`].
    pub(crate) fn find_all(&self, fingerprints: &[Fingerprint], ids: &mut Vec<u32>) {
        let found = |fingerprint: &_, id| ids.push(self.resolve(*fingerprint, id));
        self.shards.get_all(fingerprints, |it| it.low, found);
    }

    /// Prefetches the hash buckets of these fingerprints into the CPU cache.
    pub fn fetch(&self, fingerprints: &[Fingerprint]) {
        prefetch(
            fingerprints
                .iter()
                .map(|it| self.shards.of(it.low).touch(it.low)),
        );
    }

    /// Returns a state's id and whether the state is new. A new state gets the next id.
    #[inline]
    pub fn insert(&mut self, fingerprint: Fingerprint) -> (u32, bool) {
        debug_assert!(self.len <= MAX_STATES);
        let next = self.len as u32;
        let shard = self.shards.of_mut(fingerprint.low);
        let mut id = shard.get_or_insert(fingerprint.low, next, FULL);
        if fingerprint.high != 0 {
            if self.differs(id, fingerprint) {
                id = *self.overflow.entry(fingerprint).or_insert(next);
            }
            self.high.extend((id == next).then_some(fingerprint.high));
        }
        self.len += usize::from(id == next);
        (id, id == next)
    }

    /// Inserts many states in parallel, with each thread handling some shards, and returns whether each is new. Among
    /// duplicates, the first is new. Ids are assigned in any order. Fingerprints must have 64 bits, and all must fit.
    pub(crate) fn insert_all(
        &mut self,
        pool: ThreadPool,
        lists: &[&[Fingerprint]],
    ) -> Vec<Vec<bool>> {
        let news = |list: &&[Fingerprint]| list.iter().map(|_| AtomicBool::new(false)).collect();
        let news: Vec<Vec<AtomicBool>> = lists.iter().map(news).collect();
        let each = SHARDS.div_ceil(pool.threads());
        let first = self.len as u32;
        let shares: Vec<_> = self.shards.0.chunks_mut(each).enumerate().collect();
        let inserted = pool.each(shares, |(share, parts)| {
            // The shard's index among this thread's shards; out of range for another thread's.
            let part = |key: u64| (key as usize % SHARDS).wrapping_sub(share * each);
            let mut next = first;
            let mut own = Vec::new();
            for (list, news) in lists.iter().zip(&news) {
                // Whether a state belongs to this thread is unpredictable, so avoid a branch.
                own.resize(own.len().max(list.len()), 0);
                let mut count = 0;
                for (at, key) in list.iter().enumerate() {
                    own[count] = at;
                    count += usize::from(part(key.low) < parts.len());
                }
                let own = &own[..count];
                let keys = own.iter().map(|at| list[*at].low);
                prefetch(keys.map(|key| parts[part(key)].touch(key)));
                for at in own {
                    let key = list[*at].low;
                    if parts[part(key)].get_or_insert(key, next, FULL) == next {
                        news[*at].store(true, Ordering::Relaxed);
                        next += 1;
                    }
                }
            }
            (next - first) as usize
        });
        self.len += inserted.into_iter().sum::<usize>();
        let settled =
            |news: Vec<AtomicBool>| news.into_iter().map(AtomicBool::into_inner).collect();
        news.into_iter().map(settled).collect()
    }

    /// Returns a state's id, or [`UNKNOWN`].
    #[inline]
    pub(crate) fn find(&self, fingerprint: Fingerprint) -> u32 {
        self.resolve(
            fingerprint,
            self.shards.of(fingerprint.low).get(fingerprint.low),
        )
    }

    /// Returns the state id of a full fingerprint, given the `id` that was found for its low half.
    #[inline]
    fn resolve(&self, fingerprint: Fingerprint, id: u32) -> u32 {
        match fingerprint.high != 0 && self.differs(id, fingerprint) {
            true => self.overflow.get(&fingerprint).copied().unwrap_or(UNKNOWN),
            false => id,
        }
    }

    fn differs(&self, id: u32, fingerprint: Fingerprint) -> bool {
        let high = self.high.get(id as usize);
        high.is_some_and(|high| *high != fingerprint.high)
    }
}

/// A direct-mapped cache of the 64-bit fingerprints that one thread has reported. Most steps lead to a recently reached
/// state.
#[derive(Clone)]
pub(crate) struct Recent(Box<[u64; Recent::SLOTS]>);

impl Default for Recent {
    fn default() -> Self {
        Recent(vec![0; Self::SLOTS].try_into().expect("the lengths agree"))
    }
}

impl Recent {
    const SLOTS: usize = 1 << 15;

    /// Caches a fingerprint, and returns whether it may be new. `false` means that it was certainly inserted before.
    #[inline(always)]
    pub(crate) fn insert(&mut self, Fingerprint { low, high }: Fingerprint) -> bool {
        let last = std::mem::replace(&mut self.0[(low >> 32) as usize % Self::SLOTS], low);
        (last != low) | (high != 0) | (last == 0)
    }

    pub(crate) fn clear(&mut self) {
        self.0.fill(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wide_fingerprints_that_share_a_half_get_different_ids() {
        let all = [(7, 1), (7, 2), (8, 2), (7, 3)].map(|(low, high)| Fingerprint { low, high });
        let (mut visited, mut ids) = (Visited::default(), Vec::new());
        for is_new in [true, false] {
            for (id, fingerprint) in (0..3).zip(all) {
                assert_eq!(visited.insert(fingerprint), (id, is_new));
            }
        }
        visited.find_all(&all, &mut ids);
        assert_eq!(ids, [0, 1, 2, UNKNOWN]);
    }
}
