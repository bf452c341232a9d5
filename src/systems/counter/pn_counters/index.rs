//! A hash index whose worst case is a search in a tree.
//!
//! A core has no random source, so its hashes may be predictable. In an ordinary table, keys that were chosen to collide
//! then take linear time each. Here, a key tries only a few buckets, and goes to a tree if they are full.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::ops::Range;

/// The number of buckets that a key tries.
const PROBES: usize = 16;

/// The least number of buckets for each key. With so many, a key is nearly always in one of its first two.
const SPARSENESS: usize = 4;

const FREE: u32 = u32::MAX;

/// Finds the position of a key in a list that its owner keeps, and that only grows.
#[derive(Clone, Default)]
pub(super) struct Index<K> {
    /// The low bits of a bucket have a position, and the others a part of the hash. The last [`PROBES`] buckets only
    /// continue the others, so that no search wraps around.
    buckets: Vec<u32>,
    /// The number of buckets in which a search can begin: zero or a power of two.
    size: u32,
    /// The keys that have found no room. Ordinary keys rarely come here.
    overflow: BTreeMap<K, u32>,
}

impl<K: Ord> Index<K> {
    /// Returns `None` if no key has this hash. Otherwise returns a number that is nearly always the key's position, and
    /// that the caller must confirm.
    #[inline(always)]
    pub(super) fn guess(&self, hash: u64) -> Option<u32> {
        let &[one, other] = self.buckets.get(self.first(hash)..)?.first_chunk()?;
        // A choice without a branch cannot be mispredicted.
        let guess = self.toggle(one, hash).min(self.toggle(other, hash));
        (guess < self.size || one.max(other) != FREE).then_some(guess)
    }

    /// Returns the position of `key`. `is_at` says whether a number is that position.
    #[cold]
    #[inline(never)]
    pub(super) fn find<Q>(&self, hash: u64, key: &Q, is_at: impl Fn(u32) -> bool) -> Option<u32>
    where
        K: Borrow<Q>,
        Q: Ord + ?Sized,
    {
        for &bucket in self.buckets.get(self.probes(hash))? {
            let position = (bucket != FREE).then(|| self.toggle(bucket, hash))?;
            if is_at(position) {
                return Some(position);
            }
        }
        self.overflow.get(key).copied()
    }

    /// Makes room for `len` keys in all. `known` has the hashes of those so far, and `key` copies the one at a position.
    #[inline]
    pub(super) fn reserve(
        &mut self,
        len: usize,
        known: impl Iterator<Item = u64>,
        key: impl Fn(u32) -> K,
    ) {
        if SPARSENESS * len <= self.size as usize {
            return;
        }
        let size = (SPARSENESS * len).next_power_of_two();
        self.size = size.try_into().expect("there are at most 2^29 keys");
        self.buckets = vec![FREE; size + PROBES];
        self.overflow.clear();
        for (position, hash) in (0..).zip(known) {
            self.insert(hash, position, || key(position));
        }
    }

    /// Records the position of a new key, for which there is [room](Self::reserve).
    #[inline]
    pub(super) fn insert(&mut self, hash: u64, position: u32, key: impl FnOnce() -> K) {
        match self.probes(hash).find(|&it| self.buckets[it] == FREE) {
            Some(free) => self.buckets[free] = self.toggle(position, hash),
            None => _ = self.overflow.insert(key(), position),
        }
    }

    /// Adds the hash's part to a position, or removes it from a bucket. With the part of another hash, the result is too
    /// great for a position.
    #[inline(always)]
    const fn toggle(&self, number: u32, hash: u64) -> u32 {
        number ^ (hash as u32 & self.size.wrapping_neg())
    }

    /// Returns the first bucket that a key tries, by the high bits of its hash.
    #[inline(always)]
    const fn first(&self, hash: u64) -> usize {
        (((hash >> 32) * self.size as u64) >> 32) as usize
    }

    #[inline]
    const fn probes(&self, hash: u64) -> Range<usize> {
        self.first(hash)..self.first(hash) + PROBES
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn any_hash_function_finds_each_key_after_a_bounded_number_of_looks() {
        let zeros = |_| 0;
        let ones = |_| u64::MAX;
        let one_bucket = |key: u32| u64::from(key) << 20;
        let scattered = |key: u32| u64::from(key).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        for hash in [zeros, ones, one_bucket, scattered] {
            // Each key is its own position.
            let mut index = Index::default();
            let find = |index: &Index<u32>, key: u32| {
                let looks = Cell::new(0);
                let position = index.find(hash(key), &key, |position| {
                    looks.set(looks.get() + 1);
                    position == key
                });
                assert!(looks.get() <= PROBES);
                assert!(position.is_none() || index.guess(hash(key)).is_some());
                position
            };
            for key in 0..1_000 {
                assert_eq!(find(&index, key), None);
                index.reserve(key as usize + 1, (0..key).map(hash), |it| it);
                index.insert(hash(key), key, || key);
            }
            assert!((0..1_000).all(|key| find(&index, key) == Some(key)));
        }
    }
}
