//! The stored versions that a receiver looks up in slices, before it merges a message.
//!
//! In a large table, each of a message's keys may need a scan of its own. These scans take far longer than the merge.

use super::entries::Entries;
use super::table::{self, Table};

/// The maximum number of scans in one slice.
const MAX_SCANS: usize = 64;

/// For each incoming connection, the table's current versions of the first keys of its next message.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Prefetched(Vec<(u64, Entries)>);

impl Prefetched {
    /// Looks up the next slice of `wanted`. Returns whether more remain.
    pub(super) fn extend<T: Table>(
        &mut self,
        connection: u64,
        wanted: &Entries,
        table: &T,
    ) -> Result<bool, T::Error> {
        let mut found = self.remove(connection).unwrap_or_default();
        table::continue_lookup(table, wanted, MAX_SCANS, &mut found)?;
        let has_more = found.len() < wanted.len();
        self.0.push((connection, found));
        Ok(has_more)
    }

    /// Returns the stored versions of `wanted`, if all were looked up.
    pub(super) fn get(&self, wanted: &Entries) -> Option<&Entries> {
        let mut all = self.0.iter().map(|(_, found)| found);
        all.find(|found| found.has_keys_of(wanted))
    }

    pub(super) fn remove(&mut self, connection: u64) -> Option<Entries> {
        let index = self.0.iter().position(|(other, _)| *other == connection)?;
        Some(self.0.swap_remove(index).1)
    }

    /// Follows a change of the table. A merge against an outdated version would count an increase twice.
    pub(super) fn update(&mut self, changes: &Entries) {
        for (_, found) in &mut self.0 {
            for (key, version) in changes.iter() {
                if let Some(stored) = found.version_mut(key) {
                    *stored = stored.join(version);
                }
            }
        }
    }
}
