//! The stored versions that a receiver looks up in slices, before it merges a message, because its cache lacks them.
//!
//! In a large table, each of a message's keys may need a scan of its own. These scans take far longer than the merge.

use super::entries::{Entries, Version};
use super::table::{self, Table};

/// For each incoming connection, the table's current versions of some keys of its next message.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Prefetched(Vec<(u64, Entries)>);

impl Prefetched {
    /// Looks up the next slice of `wanted`. Returns whether more remain.
    pub(super) fn extend<T: Table>(
        &mut self,
        connection: u64,
        wanted: &Entries,
        max_scans: usize,
        table: &T,
    ) -> Result<bool, T::Error> {
        let mut found = self.remove(connection).unwrap_or_default();
        table::continue_lookup(table, wanted, max_scans, &mut found)?;
        let has_more = found.len() < wanted.len();
        self.0.push((connection, found));
        Ok(has_more)
    }

    /// Returns the stored version of each entry: the `known` one, or the one that was looked up, or else the table's.
    pub(super) fn finish<T: Table>(
        &mut self,
        connection: u64,
        entries: &Entries,
        mut known: Vec<Option<Version>>,
        table: &T,
    ) -> Result<Vec<Version>, T::Error> {
        // The cache may have gained or lost counters since the lookups.
        if let Some(found) = self.remove(connection).filter(|found| !found.is_empty()) {
            let mut found = found.iter().peekable();
            for ((key, _), version) in entries.iter().zip(&mut known) {
                while found.next_if(|(other, _)| *other < key).is_some() {}
                if let Some((_, stored)) = found.next_if(|(other, _)| *other == key) {
                    version.get_or_insert(stored);
                }
            }
        }
        let rest = table::lookup(table, &entries.unknown(&known))?;
        let mut rest = rest.into_versions().into_iter();
        let stored = known
            .into_iter()
            .map(|version| version.or_else(|| rest.next()));
        Ok(stored
            .map(|version| version.expect("each was looked up"))
            .collect())
    }

    pub(super) fn remove(&mut self, connection: u64) -> Option<Entries> {
        let index = self.0.iter().position(|(other, _)| *other == connection)?;
        Some(self.0.swap_remove(index).1)
    }

    /// Follows a change of the table. A merge against an outdated version would count an increase twice.
    pub(super) fn update(&mut self, changes: &Entries) {
        for (_, found) in self.0.iter_mut().filter(|(_, found)| !found.is_empty()) {
            for (key, version) in changes.iter() {
                if let Some(stored) = found.version_mut(key) {
                    *stored = stored.join(version);
                }
            }
        }
    }
}
