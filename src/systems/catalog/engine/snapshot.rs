//! Applies snapshots to an engine (spec 8).

use std::sync::Arc;

use serde::Serialize;

use super::{Engine, EngineRoute, table};
use crate::error::Error;
use crate::route::{Route, validate_each};

/// A snapshot's route table that is validated, but not yet installed in the engine.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Prepared {
    version: u64,
    routes: Vec<EngineRoute>,
}

impl Prepared {
    /// Returns the catalog version of the table.
    pub const fn version(&self) -> u64 {
        self.version
    }

    /// Returns the routes in list order.
    pub fn routes(&self) -> &[EngineRoute] {
        &self.routes
    }
}

impl Engine {
    /// Validates a snapshot without installing it (spec 8, steps 1 to 3). Returns `None`, ignoring the routes, if the
    /// engine is already at that version. The engine's version may change before the installation. O(n log n).
    pub fn prepare_snapshot(
        &self,
        version: u64,
        routes: &[Route],
    ) -> Result<Option<Prepared>, Error> {
        if !self.is_news(version)? {
            return Ok(None);
        }
        let routes = validated(routes)?;
        Ok(Some(Prepared { version, routes }))
    }

    /// Installs a prepared table with all loads at 0, after checking its version again (spec 8, step 4). O(1), plus
    /// freeing the old table.
    pub fn install(&mut self, prepared: Prepared) -> Result<(), Error> {
        let Prepared { version, routes } = prepared;
        if self.is_news(version)? {
            self.replace(version, Arc::new(routes));
        }
        Ok(())
    }

    /// Validates and installs a snapshot. On failure, nothing changes. O(n log n).
    pub fn apply_snapshot(&mut self, version: u64, routes: &[Route]) -> Result<(), Error> {
        match self.prepare_snapshot(version, routes)? {
            Some(prepared) => self.install(prepared),
            None => Ok(()),
        }
    }

    /// Returns whether `version` is newer than the engine's. Fails if it is older.
    pub(super) fn is_news(&self, version: u64) -> Result<bool, Error> {
        if version < self.version {
            return Err(Error::SnapshotVersionStale {
                version,
                engine: self.version,
            });
        }
        Ok(version != self.version)
    }
}

/// Validates and sorts the routes of a snapshot (spec 8, steps 2 and 3).
pub(super) fn validated(routes: &[Route]) -> Result<Vec<EngineRoute>, Error> {
    validate_each(routes, |route_id| Error::SnapshotDuplicateId { route_id })?;
    let mut routes: Vec<EngineRoute> = routes.iter().map(EngineRoute::from).collect();
    table::arrange(&mut routes)?;
    Ok(routes)
}
