//! The commit guard, which checks that a group owns the keys that it writes (spec 13.7).

use std::sync::Arc;

use super::{Engine, EngineRoute, table};
use crate::error::Error;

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
        verify(&observed.routes, version, group, keys)?;
        let Some(current) = self.history.groups_at(self.version) else {
            return Ok(());
        };
        verify(&current.routes, self.version, group, keys)?;
        // After `update_route`, the engine routes by another table than its history has (H22).
        if !Arc::ptr_eq(&current.routes, &self.routes) {
            verify(&self.routes, self.version, group, keys)?;
        }
        Ok(())
    }
}

/// Checks that all keys belong to `group` in the table of this version.
fn verify<K: AsRef<[u8]>>(
    routes: &[EngineRoute],
    version: u64,
    group: u64,
    keys: &[K],
) -> Result<(), Error> {
    let mut keys = keys.iter().map(AsRef::as_ref).enumerate();
    let owner = |key| table::owner(routes, key).map(|at| routes[at].group);
    match keys.find(|&(_, key)| !key.is_empty() && owner(key) != Some(group)) {
        Some((index, _)) => Err(Error::Composed1Violation {
            index,
            group,
            version,
        }),
        None => Ok(()),
    }
}
