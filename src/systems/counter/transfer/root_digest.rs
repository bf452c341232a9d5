//! A digest of all entries that each change updates, so that equal replicas skip the pass (CTR-37).
//!
//! It is the sum of the entries' hashes (Bellare and Micciancio, "A New Paradigm for Collision-Free Hashing",
//! Eurocrypt 1997). Peers are trusted, so it need not resist forgery.

use serde::Serialize;
use xxhash_rust::xxh3::xxh3_128;

use super::entries::Version;
use super::message::RangeDigest;

/// The digest of a set of entries, or the difference between two such digests. The default is that of the empty set.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub struct RootDigest([u8; 16]);

impl RootDigest {
    /// Replaces one version of an entry by another. The default version stands for a missing entry.
    pub fn replace(&mut self, key: &str, old: Version, new: Version) {
        let key = xxh3_128(key.as_bytes());
        self.add(hash(key, new).wrapping_sub(hash(key, old)));
    }

    pub(super) fn apply(&mut self, difference: Self) {
        self.add(u128::from_be_bytes(difference.0));
    }

    fn add(&mut self, hash: u128) {
        self.0 = u128::from_be_bytes(self.0).wrapping_add(hash).to_be_bytes();
    }

    /// Returns the range that stands for all entries. A receiver without root digests takes it for an empty range, and
    /// replies that it differs.
    pub(super) fn range(self) -> RangeDigest {
        RangeDigest {
            first: String::new(),
            last: String::new(),
            len: 0,
            digest: self.0,
        }
    }
}

fn hash(key: u128, version: Version) -> u128 {
    if version == Version::default() {
        return 0;
    }
    let version = u128::from(version.priority) << u64::BITS | u128::from(version.total);
    xxh3_128([key, version].map(u128::to_be_bytes).as_flattened())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn root_digest(changes: &[(&str, [u64; 2], [u64; 2])]) -> RootDigest {
        let version = |[priority, total]: [u64; 2]| Version { priority, total };
        let mut root_digest = RootDigest::default();
        for (key, old, new) in changes {
            root_digest.replace(key, version(*old), version(*new));
        }
        root_digest
    }

    #[test]
    fn root_digest_depends_only_on_the_final_entries() {
        let direct = root_digest(&[("a", [0, 0], [3, 5]), ("b", [0, 0], [1, 1])]);
        let stepwise = root_digest(&[
            ("b", [0, 0], [1, 1]),
            ("a", [0, 0], [1, 2]),
            ("a", [1, 2], [3, 5]),
        ]);
        assert_eq!(direct, stepwise);
        for other in [[2, 5], [3, 4], [5, 3], [0, 0]] {
            assert_ne!(
                direct,
                root_digest(&[("a", [0, 0], other), ("b", [0, 0], [1, 1])])
            );
        }
        assert_ne!(
            direct,
            root_digest(&[("b", [0, 0], [3, 5]), ("a", [0, 0], [1, 1])])
        );
    }

    /// Nodes of different releases compare their root digests.
    #[test]
    fn root_digest_is_the_sum_of_specified_hashes() {
        // An entry's hash covers the hash of its key, and then its priority (3) and total (5) as 64 bits each.
        let bytes = [xxh3_128(b"a"), (3 << 64) + 5].map(u128::to_be_bytes);
        let expected = xxh3_128(bytes.as_flattened()).to_be_bytes();
        assert_eq!(root_digest(&[("a", [0, 0], [3, 5])]), RootDigest(expected));
    }
}
