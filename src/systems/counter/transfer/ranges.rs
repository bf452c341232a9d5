//! The coarse ranges with which a pass begins, and a cache of their digests (CTR-39).
//!
//! A range ends at a key whose hash is a multiple of a constant, as in content-defined chunking. Replicas therefore
//! agree on most ranges, and only those that have changed since the last pass must be read again.

use std::ops::{Bound, ControlFlow};

use concord_base::map::SortedMap;
use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;

use super::entries::{ENTRY_OVERHEAD, Entries};
use super::message::{Digester, RangeDigest};
use super::replica::Config;
use super::table::Table;

/// The known digests of disjoint ranges.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
#[serde(transparent)]
pub(super) struct CoarseRanges {
    by_last: SortedMap<String, RangeDigest>,
    #[serde(skip)]
    bytes: usize,
}

/// Returns the approximate memory of a known range, whose last key is also its key in the map.
fn size(range: &RangeDigest) -> usize {
    size_of::<(String, RangeDigest)>() + range.first.len() + 2 * range.last.len()
}

/// Returns the least key that is greater than `key`.
pub(super) fn successor(key: &str) -> String {
    format!("{key}\0")
}

impl CoarseRanges {
    pub(super) fn is_empty(&self) -> bool {
        self.by_last.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &RangeDigest> {
        self.by_last.values()
    }

    /// Returns the first known range that has keys at or after `first`.
    fn known_from(&self, first: &str) -> Option<&RangeDigest> {
        let mut later = self
            .by_last
            .iter_within(Bound::Included(first), Bound::Unbounded);
        later.next().map(|(_, range)| range)
    }

    /// Returns the known range that begins at `first`.
    pub(super) fn known_at(&self, first: &str) -> Option<&RangeDigest> {
        self.known_from(first).filter(|known| known.first == first)
    }

    /// Forgets the digests that cover any key from `first` to `last`.
    fn forget(&mut self, first: &str, last: &str) {
        while let Some(range) = self.known_from(first).filter(|range| *range.first <= *last) {
            let (last, bytes) = (range.last.clone(), size(range));
            self.by_last.remove(&last);
            self.bytes -= bytes;
        }
    }

    /// Forgets the digests that these changes outdate.
    pub(super) fn invalidate(&mut self, changes: &Entries) {
        if !self.is_empty() {
            for (key, _) in changes.iter() {
                self.forget(key, key);
            }
        }
    }

    /// Returns the range that begins at `first`, unless the table has no further entry.
    pub(super) fn starting_at<E>(
        &mut self,
        first: &str,
        table: &dyn Table<Error = E>,
        config: &Config,
    ) -> Result<Option<RangeDigest>, E> {
        if let Some(known) = self.known_at(first) {
            return Ok(Some(known.clone()));
        }
        let mut digester = Digester::new();
        let mut last = String::new();
        let mut bytes = 0;
        let mut has_ended = false;
        table.scan(first, &mut |key, version| {
            digester.add(key, version);
            key.clone_into(&mut last);
            bytes += key.len() + ENTRY_OVERHEAD;
            has_ended = xxh3_64(key.as_bytes()).is_multiple_of(config.coarse_len)
                || bytes >= config.page_bytes;
            if has_ended {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
        let range = digester.finish(first, &last);
        // The range at the end of the table is not kept, since new keys would extend it.
        if has_ended {
            self.forget(first, &last);
            // Passes read the ranges in order, so evicting one for another would leave none for the next pass.
            if self.bytes + size(&range) <= config.max_digest_bytes {
                self.bytes += size(&range);
                self.by_last.insert(last, range.clone());
            }
        }
        Ok((range.len > 0).then_some(range))
    }

    /// Like [`RangeDigest::differs`], but uses and keeps the digest if the sender's range is a coarse one.
    pub(super) fn differs<E>(
        &mut self,
        theirs: &RangeDigest,
        table: &dyn Table<Error = E>,
        config: &Config,
    ) -> Result<bool, E> {
        let is_coarse = theirs.len > 0 && (theirs.first.is_empty() || theirs.first.ends_with('\0'));
        if is_coarse
            && let Some(ours) = self.starting_at(&theirs.first, table, config)?
            && ours.last == theirs.last
        {
            return Ok(ours.digest != theirs.digest);
        }
        theirs.differs(table)
    }
}
