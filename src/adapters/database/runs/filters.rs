//! A Bloom filter for each sorted run, so that a lookup reads only the runs that may have its key.
//!
//! A lookup reads a *group*: the keys that differ only in their last part. One such part, the *own suffix*, is that of
//! most writes. Its key is filtered separately, so that a lookup can skip the older versions of that record.
//!
//! The filters are only in memory. A run without one is always read.

use std::collections::BTreeMap;
use std::sync::Mutex;

use concord_base::filter::Filter;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{Scan, chunk};
use crate::threads::locked;

/// The size of a run per byte of its filter. A counter's entry gets about 14 bits.
const BYTES_PER_FILTER_BYTE: u64 = 48;

/// The filters of one table's runs. Clear them before a write to the table that they do not see.
#[derive(Debug)]
pub(crate) struct Filters {
    by_run: Mutex<BTreeMap<u64, Filter>>,
    max_bytes: usize,
    /// Returns a key without its last part.
    group: fn(&[u8]) -> &[u8],
    /// Returns a second prefix by which a key can be looked up, if it has one.
    subgroup: fn(&[u8]) -> Option<&[u8]>,
    own_suffix: Vec<u8>,
    /// Keeps clients from choosing keys for which every filter matches.
    seed: u64,
}

/// The search for one group in the runs, newest first.
pub(super) struct Lookup<'a> {
    filters: &'a Filters,
    own_key: Vec<u8>,
    group_hash: u64,
    own_hash: u64,
}

impl Filters {
    pub(crate) fn new(
        max_bytes: usize,
        group: fn(&[u8]) -> &[u8],
        own_suffix: &[u8],
        seed: u64,
    ) -> Self {
        Self {
            by_run: Mutex::default(),
            max_bytes,
            group,
            subgroup: |_| None,
            own_suffix: own_suffix.to_vec(),
            seed,
        }
    }

    /// Lets lookups also name the prefixes that `subgroup` returns, as if they were groups.
    pub(crate) fn with_subgroups(self, subgroup: fn(&[u8]) -> Option<&[u8]>) -> Self {
        Self { subgroup, ..self }
    }

    /// Creates the filter of a run that will grow to `run_bytes`. It takes at most a third of the remaining memory,
    /// since a false positive costs as much in a small run, where it is cheaper to avoid.
    pub(super) fn create(&self, run: u64, run_bytes: u64) {
        let mut by_run = locked(&self.by_run);
        let used: usize = by_run.values().map(Filter::bytes).sum();
        let room = self.max_bytes.saturating_sub(used) / 3;
        let wanted = usize::try_from(run_bytes / BYTES_PER_FILTER_BYTE).unwrap_or(room);
        by_run.insert(run, Filter::new(wanted.min(room)));
    }

    /// Adds the keys of a chunk to the filter of its run, if that has one.
    pub(super) fn add(&self, run: u64, chunk: &[u8]) {
        let hash = |bytes| xxh3_64_with_seed(bytes, self.seed);
        let mut hashes = Vec::new();
        for record in chunk::records(chunk) {
            let key = &chunk[record.key];
            let group = (self.group)(key);
            let is_own = key[group.len()..] == self.own_suffix;
            hashes.push(hash(if is_own { key } else { group }));
            hashes.extend((self.subgroup)(key).map(hash));
        }
        // In a loop of their own, the cache misses of the insertions overlap.
        if let Some(filter) = locked(&self.by_run).get_mut(&run) {
            hashes.into_iter().for_each(|hash| filter.insert(hash));
        }
    }

    pub(super) fn remove(&self, runs: &[u64]) {
        locked(&self.by_run).retain(|run, _| !runs.contains(run));
    }

    pub(super) fn lookup(&self, group: &[u8]) -> Lookup<'_> {
        let own_key = [group, &self.own_suffix].concat();
        Lookup {
            filters: self,
            group_hash: xxh3_64_with_seed(group, self.seed),
            own_hash: xxh3_64_with_seed(&own_key, self.seed),
            own_key,
        }
    }
}

impl Lookup<'_> {
    /// Returns whether a run may have a record of the group that the `newer` sources lack.
    pub(super) fn needs(&self, run: u64, newer: &Scan<'_>) -> bool {
        locked(&self.filters.by_run).get(&run).is_none_or(|filter| {
            filter.may_contain(self.group_hash)
                || (filter.may_contain(self.own_hash) && !newer.is_next_in_any(&self.own_key))
        })
    }
}
