//! Deltas: the changes between two consecutive versions of the route table (spec 13.2, 13.3).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::error::Error;
use super::route::Route;

/// The changes that turn one version of the route table into the next. It is not necessarily valid.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Delta {
    /// The version that the delta applies to.
    pub previous: u64,
    /// The resulting version, which must be `previous + 1`.
    pub version: u64,
    /// The changes in order of application, at most one per route.
    pub changes: Vec<Change>,
}

/// One change of a [`Delta`]. `route` and `kind` are independent, since traces and foreign records may hold any
/// combination.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Change {
    /// The kind of change.
    pub kind: ChangeKind,
    /// The id of the affected route; 0 means no id.
    pub route_id: u64,
    /// The new route descriptor, for an upsert.
    pub route: Option<Route>,
}

/// The kind of a [`Change`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChangeKind {
    /// Inserts or replaces the route. Encoded as 1.
    Upsert,
    /// Removes the route, if it exists. Encoded as 2.
    Delete,
    /// An unrecognized kind of change, which makes the delta invalid.
    Unknown,
}

impl Change {
    /// Creates a change without validating it.
    pub const fn new(kind: ChangeKind, route_id: u64, route: Option<Route>) -> Self {
        Self {
            kind,
            route_id,
            route,
        }
    }

    /// Creates a change that inserts or replaces `route`.
    pub const fn upsert(route: Route) -> Self {
        Self::new(ChangeKind::Upsert, route.id, Some(route))
    }

    /// Creates a change that deletes a route.
    pub const fn delete(route_id: u64) -> Self {
        Self::new(ChangeKind::Delete, route_id, None)
    }
}

impl Delta {
    /// Creates the delta from version `previous` to the next. It is invalid if `previous` is 2^64-1.
    pub const fn new(previous: u64, changes: Vec<Change>) -> Self {
        Self {
            previous,
            version: previous.saturating_add(1),
            changes,
        }
    }

    /// Returns the delta from `existing` to `desired`: deletes and upserts in ascending order of route id (spec 13.3).
    /// It is valid only if ids are unique within each table and `previous` is below 2^64-1.
    pub fn between(previous: u64, existing: &[Route], desired: &[Route]) -> Self {
        let before = by_id(existing);
        let after = by_id(desired);
        let gone = before.keys().filter(|id| !after.contains_key(id));
        let changed = after
            .iter()
            .filter(|(id, route)| before.get(id) != Some(route));
        let deletes = gone.map(|id| Change::delete(*id));
        let upserts = changed.map(|(_, route)| Change::upsert((*route).clone()));
        let mut changes: Vec<Change> = deletes.chain(upserts).collect();
        changes.sort_unstable_by_key(|change| change.route_id);
        Self::new(previous, changes)
    }

    /// Validates the versions, then each change in order (spec 13.2). Returns the first error: `DeltaVersionGap`,
    /// `InvalidDeltaMutation`, or an error of [`Route::validate`].
    pub fn validate(&self) -> Result<(), Error> {
        let version = self.version;
        if version.checked_sub(1) != Some(self.previous) {
            return Err(Error::DeltaVersionGap { version });
        }
        let mut seen = BTreeSet::new();
        for (index, change) in self.changes.iter().enumerate() {
            let invalid = |flaw| Err(Error::InvalidDeltaMutation { index, flaw });
            if change.route_id == 0 {
                return invalid("route id 0, expected at least 1");
            }
            if !seen.insert(change.route_id) {
                return invalid("its route id occurred before");
            }
            match (change.kind, &change.route) {
                (ChangeKind::Upsert, Some(route)) if route.id == change.route_id => {
                    route.validate()?;
                }
                (ChangeKind::Upsert, Some(_)) => return invalid("its descriptor has another id"),
                (ChangeKind::Upsert, None) => return invalid("an upsert without descriptor"),
                (ChangeKind::Delete, None) => {}
                (ChangeKind::Delete, Some(_)) => return invalid("a delete with a descriptor"),
                (ChangeKind::Unknown, _) => return invalid("neither an upsert nor a delete"),
            }
        }
        Ok(())
    }
}

fn by_id(routes: &[Route]) -> BTreeMap<u64, &Route> {
    routes.iter().map(|route| (route.id, route)).collect()
}
