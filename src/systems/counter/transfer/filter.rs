//! A Bloom filter of key prefixes, so that a new counter needs no lookup in the store.
//!
//! All bits of a prefix are in one word, so an access costs one cache miss (Putze et al., "Cache-, Hash- and
//! Space-Efficient Bloom Filters", WEA 2007).

use xxhash_rust::xxh3::xxh3_64;

/// The number of bits per prefix. With 13 bits of filter for each prefix, about 1 % of the absent ones match.
const PROBES: u32 = 4;

#[derive(Clone, Debug)]
pub(super) struct Filter(Vec<u64>);

impl Filter {
    pub(super) fn new(bytes: usize) -> Self {
        Self(vec![0; bytes.div_ceil(size_of::<u64>()).max(1)])
    }

    pub(super) fn insert(&mut self, prefix: &str) {
        let (index, bits) = self.locate(prefix);
        self.0[index] |= bits;
    }

    /// Returns `false` only if `prefix` was never inserted.
    pub(super) fn may_contain(&self, prefix: &str) -> bool {
        let (index, bits) = self.locate(prefix);
        self.0[index] & bits == bits
    }

    fn locate(&self, prefix: &str) -> (usize, u64) {
        let hash = xxh3_64(prefix.as_bytes());
        // The high bits of the hash select the word, and the low ones its bits.
        let index = (u128::from(hash) * self.0.len() as u128) >> u64::BITS;
        let bits = (0..PROBES).map(|probe| 1 << ((hash >> (6 * probe)) % 64));
        (index as usize, bits.fold(0, |all, bit| all | bit))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filter_has_no_false_negatives_and_few_false_positives() {
        let mut filter = Filter::new(13 * 4000 / 8);
        let matches = |filter: &Filter, keys: std::ops::Range<u32>| {
            keys.filter(|key| filter.may_contain(&key.to_string()))
                .count()
        };
        assert_eq!(matches(&filter, 0..4000), 0);
        (0..4000).for_each(|key| filter.insert(&key.to_string()));
        assert_eq!(matches(&filter, 0..4000), 4000);
        assert!(matches(&filter, 4000..14_000) < 130);
    }
}
