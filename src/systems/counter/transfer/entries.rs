//! Sorted sub-counters in flat arrays, and their join.

use std::cmp::Ordering;
use std::fmt;

use concord_base::provable;
use serde::Serialize;

use crate::keys::{counter_of, prefix_of};
use crate::{DataKey, Direction};

provable!(
    mod counter_version {
        /// The state of a sub-counter. Versions are ordered by priority, then by total (CTR-22). The
        /// default stands for a missing entry.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, serde::Serialize)]
        pub struct Version {
            /// The version's rank in merges. It rises with every write of the sub-counter.
            pub priority: u64,
            /// The sum of all amounts that the writer has counted.
            pub total: u64,
        }

        impl Version {
            /// Returns the version after a commit of `amount` (CTR-22).
            pub(super) fn after_commit(self, amount: u64) -> Self {
                Self {
                    priority: self.priority.saturating_add(1),
                    total: self.total.saturating_add(amount),
                }
            }

            /// Returns the version that wins a merge (CTR-22).
            pub(crate) fn join(self, other: Self) -> Self {
                self.max(other)
            }
        }
    }
);

impl fmt::Debug for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.total, self.priority)
    }
}

/// The size of an entry in [`Entries`] without its key, in bytes.
pub(super) const ENTRY_OVERHEAD: usize = size_of::<usize>() + size_of::<Version>();

/// A list of sub-counters with their versions, sorted by store key (CTR-3).
#[derive(Clone, PartialEq, Eq, Hash, Default, Serialize)]
pub struct Entries {
    /// All keys, concatenated, so that equal sets of keys are recognized by one comparison.
    keys: String,
    /// The end offset of each key in `keys`.
    ends: Vec<usize>,
    versions: Vec<Version>,
}

/// The sub-counters and sums that a merge or a commit changed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Changes {
    /// The sub-counters that changed, with their new versions.
    pub entries: Entries,
    /// The amounts by which the counters' increment and decrement sums rose, modulo 2^64. A sum can be listed more than
    /// once.
    pub increases: Vec<((Direction, DataKey), u64)>,
}

provable!(
    mod counter_entries {
        impl Entries {
            pub(super) fn with_capacity(len: usize, key_bytes: usize) -> Self {
                Self {
                    keys: String::with_capacity(key_bytes),
                    ends: Vec::with_capacity(len),
                    versions: Vec::with_capacity(len),
                }
            }

            /// Returns the number of sub-counters.
            pub fn len(&self) -> usize {
                self.ends.len()
            }

            /// Returns the sub-counters in ascending order.
            pub fn iter(&self) -> impl Iterator<Item = (&str, Version)> {
                let mut start = 0;
                let ends = self.ends.iter().zip(&self.versions);
                ends.map(move |(&end, &version)| {
                    (&self.keys[std::mem::replace(&mut start, end)..end], version)
                })
            }

            /// Appends a sub-counter whose key the caller knows to be above all others.
            pub(super) fn push(&mut self, key: &str, version: Version) {
                self.keys.push_str(key);
                self.ends.push(self.keys.len());
                self.versions.push(version);
            }

            /// Joins `other` into these entries: each sub-counter gets the greater version (CTR-22). The join is commutative,
            /// associative and idempotent. O(n + m).
            ///
            /// ```
            /// use concord_counter::transfer::{Entries, Version};
            ///
            /// let entry = |node: &str, total| (format!("/STATS/incr/k/{node}/0"), Version { priority: total, total });
            /// let mut ours = Entries::from_iter([entry("a", 5), entry("b", 1)]);
            /// let changes = ours.merge(Entries::from_iter([entry("a", 4), entry("b", 3)]));
            /// assert_eq!(ours, Entries::from_iter([entry("a", 5), entry("b", 3)]));
            /// assert_eq!(changes.entries, Entries::from_iter([entry("b", 3)]));
            /// assert_eq!(changes.increases[0].1, 2);
            /// ```
            pub fn merge(&mut self, mut other: Self) -> Changes {
                let mut previous = self.join(&other);
                other.retain_newer(&mut previous);
                Changes {
                    increases: other.increases_over(&previous),
                    entries: other,
                }
            }

            /// Keeps the entries that are newer than their `previous` versions, and keeps these versions.
            pub(super) fn retain_newer(&mut self, previous: &mut Vec<Version>) {
                let is_newer = |(new, old): (&Version, &Version)| new > old;
                if self.versions.iter().zip(previous.iter()).all(is_newer) {
                    return;
                }
                let mut newer = Self::default();
                let mut entries = self.iter();
                previous.retain(|old| {
                    let Some((key, new)) = entries.next().filter(|(_, new)| new > old) else {
                        return false;
                    };
                    newer.push(key, new);
                    true
                });
                drop(entries);
                *self = newer;
            }

            /// Joins `other` into these entries, and returns the version that each of its keys had here.
            pub(super) fn join(&mut self, other: &Self) -> Vec<Version> {
                if self.ends == other.ends && self.keys == other.keys {
                    let previous = self.versions.clone();
                    for (ours, theirs) in self.versions.iter_mut().zip(&other.versions) {
                        *ours = ours.join(*theirs);
                    }
                    return previous;
                }
                let mut previous = Vec::with_capacity(other.len());
                let mut joined = Self::with_capacity(
                    self.len() + other.len(),
                    self.keys.len() + other.keys.len(),
                );
                let mut ours = self.iter().peekable();
                for (key, version) in other.iter() {
                    let mut old = Version::default();
                    while let Some(&(our_key, our_version)) = ours.peek() {
                        match our_key.cmp(key) {
                            Ordering::Less => joined.push(our_key, our_version),
                            Ordering::Equal => old = our_version,
                            Ordering::Greater => break,
                        }
                        ours.next();
                    }
                    joined.push(key, version.join(old));
                    previous.push(old);
                }
                ours.for_each(|(key, version)| joined.push(key, version));
                *self = joined;
                previous
            }

            /// Returns the amounts by which the sums of counters rise when these versions replace `previous`.
            pub(super) fn increases_over(
                &self,
                previous: &[Version],
            ) -> Vec<((Direction, DataKey), u64)> {
                let mut increases: Vec<((Direction, DataKey), u64)> = Vec::new();
                // The sub-counters of a counter are mostly adjacent, so its key is parsed once.
                let mut prefix = None;
                for ((key, new), old) in self.iter().zip(previous) {
                    let increase = new.total.wrapping_sub(old.total);
                    let writer = prefix.and_then(|prefix| key.strip_prefix(prefix));
                    if let (Some(writer), Some((_, sum))) = (writer, increases.last_mut())
                        && has_one_slash(writer)
                    {
                        *sum = sum.wrapping_add(increase);
                    } else if let Some(counter) = counter_of(key) {
                        prefix = prefix_of(key);
                        increases.push((counter, increase));
                    }
                }
                increases
            }
        }
    }
);

impl Entries {
    /// Returns whether there is no sub-counter.
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Returns the approximate size of the entries in bytes, in memory and in a message.
    pub(super) fn bytes(&self) -> usize {
        self.keys.len() + self.len() * ENTRY_OVERHEAD
    }

    /// Returns the sub-counters whose keys are at least `first`, in ascending order.
    pub(super) fn iter_from(&self, first: &str) -> impl Iterator<Item = (&str, Version)> + use<'_> {
        (self.lower_bound(first)..self.len()).map(|index| self.get(index))
    }

    /// Returns the version of a sub-counter. O(log n).
    pub fn version_mut(&mut self, key: &str) -> Option<&mut Version> {
        let index = self.lower_bound(key);
        (index < self.len() && self.key(index) == key).then(|| &mut self.versions[index])
    }

    /// Returns the number of keys below `first`.
    fn lower_bound(&self, first: &str) -> usize {
        let mut candidates = 0..self.len();
        while !candidates.is_empty() {
            let middle = candidates.start.midpoint(candidates.end);
            if self.key(middle) < first {
                candidates.start = middle + 1;
            } else {
                candidates.end = middle;
            }
        }
        candidates.start
    }

    /// Removes and returns the shortest nonempty prefix that has at least `bytes` bytes, or else all entries.
    pub(super) fn take_first(&mut self, bytes: usize) -> Self {
        let is_full = |len: &usize| self.ends[len - 1] + len * ENTRY_OVERHEAD >= bytes;
        let Some(len) = (1..self.len()).find(is_full) else {
            return std::mem::take(self);
        };
        let key_bytes = self.ends[len - 1];
        let mut rest = Self {
            keys: self.keys.split_off(key_bytes),
            ends: self.ends.split_off(len),
            versions: self.versions.split_off(len),
        };
        for end in &mut rest.ends {
            *end -= key_bytes;
        }
        std::mem::replace(self, rest)
    }

    /// Appends a sub-counter whose key `write` appends to a text, and returns that key. It need not be above the others,
    /// if the entries are [sorted](sorted) before any other use.
    pub(super) fn push_with(&mut self, version: Version, write: impl FnOnce(&mut String)) -> &str {
        let start = self.keys.len();
        write(&mut self.keys);
        self.ends.push(self.keys.len());
        self.versions.push(version);
        &self.keys[start..]
    }

    pub(super) fn key(&self, index: usize) -> &str {
        let start = index.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.keys[start..self.ends[index]]
    }

    pub(super) fn get(&self, index: usize) -> (&str, Version) {
        (self.key(index), self.versions[index])
    }

    pub(super) fn versions(&self) -> &[Version] {
        &self.versions
    }

    pub(super) fn into_versions(self) -> Vec<Version> {
        self.versions
    }

    /// Returns the entries whose stored version is not `known`.
    pub(super) fn unknown(&self, known: &[Option<Version>]) -> Self {
        let mut unknown = Self::default();
        for (index, _) in known
            .iter()
            .enumerate()
            .filter(|(_, version)| version.is_none())
        {
            unknown.push(self.key(index), self.versions[index]);
        }
        unknown
    }

    pub(super) fn last_key(&self) -> Option<&str> {
        self.len().checked_sub(1).map(|last| self.key(last))
    }

    /// Appends a sub-counter. Returns `false`, and changes nothing, unless its key is above all others.
    #[must_use]
    pub fn try_push(&mut self, key: &str, version: Version) -> bool {
        let ascends = self.last_key().is_none_or(|last| last < key);
        if ascends {
            self.push(key, version);
        }
        ascends
    }

    /// Returns the number of commits by which these versions are ahead of the `previous` ones, which are lower.
    ///
    /// A commit raises both the priority and the total by at least 1, so the result is never too low. It is exact
    /// unless the writer ran an earlier release that kept blocks, whose priorities could skip numbers.
    pub(super) fn commits_since(&self, previous: &[Version]) -> u64 {
        let pairs = self.versions.iter().zip(previous);
        let commits = pairs.map(|(new, old)| {
            let increase = new.total.wrapping_sub(old.total);
            increase.min(new.priority - old.priority).max(1)
        });
        commits.fold(0, u64::saturating_add)
    }
}

/// Returns whether `text` is two segments: a node and a generation.
fn has_one_slash(text: &str) -> bool {
    // A generation has 32 digits (CTR-5). The fixed length lets the compiler test them all at once.
    match text.as_bytes().split_last_chunk::<32>() {
        Some(([node @ .., b'/'], generation)) => {
            let has_slash = generation
                .iter()
                .fold(false, |found, byte| found | (*byte == b'/'));
            !has_slash && node.iter().all(|byte| *byte != b'/')
        }
        _ => text.matches('/').count() == 1,
    }
}

/// Sorts the sub-counters. Of several versions for one key, keeps the greatest.
impl<K: AsRef<str>> FromIterator<(K, Version)> for Entries {
    fn from_iter<T: IntoIterator<Item = (K, Version)>>(entries: T) -> Self {
        let mut unsorted = Self::default();
        for (key, version) in entries {
            unsorted.push(key.as_ref(), version);
        }
        sorted(unsorted)
    }
}

/// Sorts entries by key, keeping the greatest version of each key. Not generic, so that the sort is compiled once.
///
/// Store keys have long common prefixes. This is therefore a radix sort from the most significant digit on, in which a
/// digit is seven bytes of the key and their number.
pub(super) fn sorted(unsorted: Entries) -> Entries {
    const DIGIT: usize = 7;
    if (1..unsorted.len()).all(|index| unsorted.key(index - 1) < unsorted.key(index)) {
        return unsorted;
    }
    let mut order: Vec<(u64, usize)> = (0..unsorted.len()).map(|index| (0, index)).collect();
    // Each group is a part of `order` whose keys are equal up to an offset.
    let mut groups = vec![(0..order.len(), 0)];
    while let Some((group, offset)) = groups.pop() {
        let mut start = group.start;
        let group = &mut order[group];
        for (digit, index) in group.iter_mut() {
            let rest = &unsorted.key(*index).as_bytes()[offset..];
            let mut bytes = [0; DIGIT + 1];
            match rest.first_chunk() {
                Some(chunk) => bytes = *chunk,
                None => bytes[..rest.len()].copy_from_slice(rest),
            }
            bytes[DIGIT] = rest.len().min(DIGIT) as u8;
            *digit = u64::from_be_bytes(bytes);
        }
        group.sort_unstable_by_key(|(digit, _)| *digit);
        for equal in group.chunk_by(|a, b| a.0 == b.0) {
            if equal.len() > 1 && usize::from(equal[0].0 as u8) == DIGIT {
                groups.push((start..start + equal.len(), offset + DIGIT));
            }
            start += equal.len();
        }
    }
    let mut sorted = Entries::with_capacity(unsorted.len(), unsorted.keys.len());
    for (key, version) in order.into_iter().map(|(_, index)| unsorted.get(index)) {
        if sorted.last_key() != Some(key) {
            sorted.push(key, version);
        } else if let Some(last) = sorted.versions.last_mut() {
            *last = last.join(version);
        }
    }
    sorted
}

impl fmt::Debug for Entries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    pub(crate) type Reference = BTreeMap<String, Version>;

    /// Returns entries whose counters nest, with short and full-length generations, and totals that wrap.
    pub(crate) fn reference() -> impl Strategy<Value = Reference> {
        let key =
            "/STATS/(incr|decr)(/k|/k/a|/kk|/grün|)/[ab]/(0|1|0{32}|1{32}|0{15}/0{16})|/other";
        let version = (1..4_u64, prop_oneof![0..4_u64, any::<u64>()]);
        let version = version.prop_map(|(priority, total)| Version { priority, total });
        prop::collection::btree_map(key, version, 0..80)
    }

    fn sums(
        entries: impl IntoIterator<Item = ((Direction, DataKey), u64)>,
    ) -> BTreeMap<(Direction, DataKey), u64> {
        let mut sums = BTreeMap::new();
        for (counter, amount) in entries {
            let sum: &mut u64 = sums.entry(counter).or_default();
            *sum = sum.wrapping_add(amount);
        }
        sums
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(fuzzer::sized(24, 256)))]

        #[test]
        fn collecting_sorts_like_a_map(keys in prop::collection::vec("(a{6}|a{13}|)[a\\x00é]{0,3}", 0..40)) {
            let versions = (0..).map(|index| Version { priority: 1, total: index * 31 % 17 });
            let mut expected = Reference::new();
            for (key, version) in keys.iter().zip(versions.clone()) {
                let greatest = expected.entry(key.clone()).or_default();
                *greatest = version.max(*greatest);
            }
            let entries: Entries = keys.iter().zip(versions).collect();
            prop_assert!(entries.iter().eq(expected.iter().map(|(key, version)| (&**key, *version))));
        }

        #[test]
        fn version_mut_finds_exactly_the_stored_keys(stored in reference(), others in reference()) {
            let mut entries = Entries::from_iter(stored.clone());
            for key in stored.keys().chain(others.keys()) {
                prop_assert_eq!(entries.version_mut(key).copied(), stored.get(key).copied());
            }
        }

        #[test]
        fn merge_matches_a_map(ours in reference(), mut theirs in reference(), same_keys in any::<bool>()) {
            if same_keys {
                let versions = theirs.values().chain(ours.values()).copied();
                theirs = ours.keys().cloned().zip(versions).collect();
            }
            let old = |key: &String| ours.get(key).copied().unwrap_or_default();
            let mut newer = theirs.clone();
            newer.retain(|key, version| *version > old(key));
            let increases = newer.iter().filter_map(|(key, new)| {
                Some((counter_of(key)?, new.total.wrapping_sub(old(key).total)))
            });

            let mut merged = Entries::from_iter(ours.clone());
            let changes = merged.merge(Entries::from_iter(theirs.clone()));
            prop_assert_eq!(sums(changes.increases), sums(increases));
            prop_assert_eq!(changes.entries, Entries::from_iter(newer.clone()));
            let mut expected = ours.clone();
            expected.extend(newer);
            prop_assert!(merged.iter().eq(expected.iter().map(|(key, version)| (&**key, *version))));
            prop_assert_eq!(merged, ours.into_iter().chain(theirs).collect());
        }
    }

    #[test]
    fn keys_must_ascend() {
        let mut entries = Entries::default();
        let pushed = ["b", "b", "a", "c"].map(|key| entries.try_push(key, Version::default()));
        assert_eq!(pushed, [true, false, false, true]);
        assert_eq!(entries.len(), 2);
    }
}
