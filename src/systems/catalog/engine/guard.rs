//! The commit guard, which checks that a group owns the keys that it writes (spec 13.7).

use super::{Engine, Table};
use crate::error::Error;
use crate::strategy::Guard;

impl Engine {
    /// Checks that `group` owns all `keys`, both at the catalog version that the transaction observed and at the
    /// current one. Group 0, no observed version, and empty keys always pass. O(k log n) for k keys.
    pub fn verify_commit<K: AsRef<[u8]>>(
        &self,
        group: u64,
        observed: Option<u64>,
        keys: &[K],
    ) -> Result<(), Error> {
        let (1.., Some(version)) = (group, observed) else {
            return Ok(());
        };
        let observed = self.history.groups_at(version);
        let observed = observed.ok_or(Error::Composed1VersionGcd { version })?;
        let judges_by = self.settings.strategies.guard;
        if judges_by != Guard::Current {
            verify(observed, group, keys)?;
        }
        match self.history.groups_at(self.version) {
            Some(current) if judges_by != Guard::Observed => verify(current, group, keys),
            _ => Ok(()),
        }
    }
}

/// Checks that all keys belong to `group` in this table.
fn verify<K: AsRef<[u8]>>(table: &Table, group: u64, keys: &[K]) -> Result<(), Error> {
    let mut keys = keys.iter().map(AsRef::as_ref).enumerate();
    let is_foreign = |key: &[u8]| !key.is_empty() && table.group(key) != Some(group);
    match keys.find(|(_, key)| is_foreign(key)) {
        Some((index, _)) => Err(Error::Composed1Violation {
            index,
            group,
            version: table.version,
        }),
        None => Ok(()),
    }
}
