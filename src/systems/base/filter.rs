//! A Bloom filter of hashes, so that a lookup can skip a part of the store.
//!
//! All bits of a hash are in one word, so an access costs one cache miss (Putze et al., "Cache-, Hash- and
//! Space-Efficient Bloom Filters", WEA 2007).

/// The number of bits per hash. With 13 bits of filter for each hash, about 1 % of the absent ones match.
const PROBES: u32 = 4;

/// A set of hashes with false positives.
#[derive(Clone, Hash, Debug)]
pub struct Filter(Vec<u64>);

impl Filter {
    /// Creates an empty filter of about this size.
    pub fn new(bytes: usize) -> Self {
        Self(vec![0; bytes.div_ceil(size_of::<u64>()).max(1)])
    }

    /// Returns the size in memory.
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.0)
    }

    /// Adds a hash.
    #[inline]
    pub fn insert(&mut self, hash: u64) {
        let (index, bits) = self.locate(hash);
        self.0[index] |= bits;
    }

    /// Returns `false` only if `hash` was never inserted.
    #[inline]
    pub fn may_contain(&self, hash: u64) -> bool {
        let (index, bits) = self.locate(hash);
        self.0[index] & bits == bits
    }

    #[inline]
    fn locate(&self, hash: u64) -> (usize, u64) {
        // The high bits of the hash select the word, and the low ones its bits.
        let index = (u128::from(hash) * self.0.len() as u128) >> u64::BITS;
        let bits = (0..PROBES).map(|probe| 1 << ((hash >> (6 * probe)) % 64));
        (index as usize, bits.fold(0, |all, bit| all | bit))
    }
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    #[test]
    fn filter_has_no_false_negatives_and_few_false_positives() {
        let hash = |key: u32| xxh3_64(key.to_string().as_bytes());
        let mut filter = Filter::new(13 * 4000 / 8);
        assert_eq!(filter.bytes(), 6504);
        let matches = |filter: &Filter, keys: std::ops::Range<u32>| {
            keys.filter(|key| filter.may_contain(hash(*key))).count()
        };
        assert_eq!(matches(&filter, 0..4000), 0);
        (0..4000).for_each(|key| filter.insert(hash(key)));
        assert_eq!(matches(&filter, 0..4000), 4000);
        assert!(matches(&filter, 4000..14_000) < 130);
    }
}
