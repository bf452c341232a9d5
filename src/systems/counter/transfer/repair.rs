//! The repair of a store that lost entries to damage (CTR-31).
//!
//! The driver verifies every record before it is used, so a damaged entry is absent or outdated, but never wrong. A
//! pass of each peer restores it. Until then, the replica refuses the reads that could include it.

use serde::Serialize;

use super::actions::Action;
use super::replica::Replica;
use crate::keys;
use crate::{DataKey, Direction};

/// The keys strictly between two keys. `None` is no bound, so the default range has all keys.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize)]
pub struct KeyRange {
    /// The last key below the range.
    pub after: Option<Vec<u8>>,
    /// The first key above the range.
    pub before: Option<Vec<u8>>,
}

impl KeyRange {
    /// Returns whether the range may have a key that starts with `prefix`.
    fn overlaps(&self, prefix: &[u8]) -> bool {
        let starts_in_time = |after: &[u8]| after < prefix || after.starts_with(prefix);
        self.after.as_deref().is_none_or(starts_in_time)
            && self.before.as_deref().is_none_or(|before| prefix < before)
    }
}

/// The records that a rebuilt store gets besides its intact entries.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Rebuild {
    /// The ranges in which entries may be lost. The driver stores them atomically with the entries, and passes them to
    /// [`Replica::begin_repair`] at each start.
    pub lost: Vec<KeyRange>,
    /// Whether the resume ticket is copied. A resumed generation would count a lost sub-counter from zero, and the
    /// peers' older total would replace the new one.
    pub keeps_ticket: bool,
}

impl Rebuild {
    /// Plans the rebuild of a store whose entries have these `gaps`. `pending` has the lost ranges that the store
    /// records from an unfinished repair, or is `None` if that record may itself be lost.
    pub fn plan(pending: Option<Vec<KeyRange>>, gaps: Vec<KeyRange>) -> Self {
        let mut lost = pending.unwrap_or_else(|| vec![KeyRange::default()]);
        lost.extend(gaps);
        lost.sort();
        lost.dedup();
        Self {
            lost,
            keeps_ticket: false,
        }
    }
}

impl Replica {
    /// Begins or continues the repair of the ranges that the store records as lost.
    pub fn begin_repair(&mut self, lost: Vec<KeyRange>) {
        self.lost = lost;
    }

    /// Returns whether entries may be lost that peers can still supply.
    pub fn is_repairing(&self) -> bool {
        !self.lost.is_empty()
    }

    /// Returns whether a read of this counter must be refused, because it could include a lost entry. O(lost ranges).
    pub fn refuses_read(&self, key: &DataKey) -> bool {
        let is_lost = |direction| {
            let prefix = keys::prefix(direction, key);
            let mut ranges = self.lost.iter();
            ranges.any(|range| range.overlaps(prefix.as_bytes()))
        };
        self.is_repairing() && (is_lost(Direction::Incr) || is_lost(Direction::Decr))
    }

    /// Returns whether the removal of an action must be refused, because it could miss a lost tag.
    pub fn refuses_removal(&self, action: &Action) -> bool {
        let prefix = action.tag_prefix();
        let mut ranges = self.lost.iter();
        ranges.any(|range| range.overlaps(prefix.as_bytes()))
    }

    /// Ends the repair if the replica has required peers and is complete, and returns whether it did. The caller must
    /// then remove the lost ranges from the store. Call it only when all updates are durable.
    ///
    /// The entries of direct peers do not suffice, since they may be repairing too. A repair does not lower the depth
    /// that a replica reports, so such replicas do not wait for each other.
    pub fn end_repair(&mut self) -> bool {
        let ends = self.is_repairing() && !self.required.is_empty() && self.is_complete();
        if ends {
            self.lost.clear();
        }
        ends
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn key() -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(0..3_u8, 0..4)
    }

    proptest! {
        #[test]
        fn range_overlaps_every_prefix_of_its_keys(
            after in prop::option::of(key()),
            before in prop::option::of(key()),
            key in key(),
        ) {
            let is_inside = after.as_ref().is_none_or(|after| *after < key)
                && before.as_ref().is_none_or(|before| key < *before);
            let range = KeyRange { after, before };
            prop_assert!(!is_inside || (0..=key.len()).all(|len| range.overlaps(&key[..len])));
        }
    }

    #[test]
    fn range_excludes_prefixes_outside_its_bounds() {
        let range = KeyRange {
            after: Some(b"/b/1".to_vec()),
            before: Some(b"/d/1".to_vec()),
        };
        let overlaps =
            ["/a/", "/b/", "/c/", "/d/", "/e/"].map(|key| range.overlaps(key.as_bytes()));
        assert_eq!(overlaps, [false, true, true, true, false]);
    }
}
