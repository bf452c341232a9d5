//! Saves: replacing the whole route table, with optimistic concurrency control (spec 6.2).

use std::sync::Arc;

use concord_base::provable;
use serde::Serialize;

use super::commit::Commit;
use super::read::{routes_at, stored_next_id_at, version_at};
use super::{Snapshot, delta_mutations};
use crate::codec::{encode_number, encode_route};
use crate::delta::Delta;
use crate::error::Error;
use crate::keys::{NEXT_ROUTE_ID, VERSION, route as route_key};
use crate::route::{self, Route};
use crate::settings::{Admission, Level, Settings};
use crate::store::{CommitAt, Mutation, Store};

/// A save that is validated and prepared (spec 6.2, steps 1 to 12), but not yet written.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct SavePlan {
    expected: u64,
    // Shared by the steps of the save.
    routes: Arc<Vec<Route>>,
    commit: Commit,
}

/// The result of a committed save of the route table.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Saved {
    /// The new catalog version: the expected version plus one.
    pub version: u64,
    /// The saved routes, in catalog order.
    pub routes: Vec<Route>,
    /// The commit timestamp. Read at this timestamp to get the saved table (C6).
    pub commit_ts: u64,
}

impl Saved {
    /// Returns the saved table, as a read at the commit timestamp would.
    pub(crate) fn into_snapshot(self) -> Snapshot {
        Snapshot {
            version: self.version,
            routes: self.routes,
            read_ts: self.commit_ts,
        }
    }
}

impl SavePlan {
    /// Validates and prepares a save that replaces catalog version `expected` with `routes` (spec 6.2, steps 1 to 12).
    /// All reads are at one timestamp. O(n log n) in the routes of both tables.
    ///
    /// # Errors
    /// In this order: a normalisation error; `RouteOverlap` (strict); an error reading the version; `VersionMismatch`;
    /// `VersionOverflow`; an error reading the routes; `InvalidNextRouteId`; `RouteIdOverflow` for the durable table;
    /// `RouteIdRetired` (strict); `RouteIdOverflow` for the desired table; at level 2, an error reading the delta
    /// floor.
    pub fn prepare<S: Store>(
        store: &S,
        settings: &Settings,
        expected: u64,
        routes: Vec<Route>,
    ) -> Result<Self, Error> {
        let desired = route::normalise(routes)?;
        refuse_overlap(&desired, settings)?;

        let read_ts = store.last_commit_ts()?;
        if version_at(store, read_ts)? != expected {
            return Err(Error::VersionMismatch { expected });
        }
        let next_version = expected.checked_add(1).ok_or(Error::VersionOverflow)?;
        let min_commit_ts = read_ts.checked_add(1).ok_or(Error::VersionOverflow)?;

        let existing = routes_at(store, read_ts, settings)?;
        let counter = stored_next_id_at(store, read_ts)?.unwrap_or(0);
        let counter = counter.max(route::floor(&existing)?);
        let by_id = ById::new(&existing);
        refuse_retired(&desired, &by_id, counter, settings)?;
        let counter = counter.max(route::floor(&desired)?);

        let mut mutations = Vec::new();
        let kept = ById::new(&desired);
        let left = existing.iter().filter(|route| kept.get(route.id).is_none());
        mutations.extend(left.map(|route| Mutation::delete(route_key(route.id))));
        let changed = desired
            .iter()
            .filter(|route| by_id.get(route.id) != Some(*route));
        for route in changed {
            mutations.push(put_route(route, settings)?);
        }
        if settings.level == Level::Two {
            let delta = Delta::between(expected, &existing, &desired);
            mutations.extend(delta_mutations(store, read_ts, &delta, settings)?);
        }
        mutations.extend(put_numbers(next_version, counter));

        Ok(Self {
            expected,
            routes: Arc::new(desired),
            commit: Commit::new(mutations.into(), read_ts, min_commit_ts),
        })
    }

    /// Returns the timestamp at which the save read the catalog.
    pub const fn read_ts(&self) -> u64 {
        self.commit.start_ts()
    }

    /// Returns the earliest possible commit timestamp: the read timestamp plus one (spec 6.2 step 6).
    pub const fn min_commit_ts(&self) -> u64 {
        // `prepare` has ruled out an overflow.
        self.read_ts() + 1
    }

    /// Returns the catalog version that the save creates.
    pub const fn next_version(&self) -> u64 {
        // `prepare` has ruled out an overflow.
        self.expected + 1
    }

    /// Returns the routes to save, in catalog order.
    pub fn routes(&self) -> &[Route] {
        &self.routes
    }

    /// Returns the batch to write (spec 6.2 step 12). At level 2, the mutations of the delta log (spec 13.3) precede
    /// the version record.
    pub fn mutations(&self) -> &[Mutation] {
        self.commit.mutations()
    }

    /// Returns the timestamp at which the save would commit now (spec 6.2 step 13), regardless of earlier calls. The
    /// save then commits at this timestamp or later (spec 15.5).
    ///
    /// # Errors
    /// `VersionOverflow`, or a read error.
    pub fn pick_ts<S: Store>(&mut self, store: &S) -> Result<u64, Error> {
        let last = store.last_commit_ts()?;
        let picked = CommitAt::After(self.min_commit_ts()).choose(last)?;
        self.commit.delay_to(picked);
        Ok(picked)
    }

    /// Commits the save in one atomic step (spec 6.2, steps 13 and 14).
    ///
    /// # Errors
    /// `VersionOverflow`, `VersionMismatch` if another change came first, or a store error.
    pub fn apply<S: Store>(self, store: &mut S, _settings: &Settings) -> Result<Saved, Error> {
        let expected = self.expected;
        match self.commit.apply(store) {
            Ok(commit_ts) => Ok(Saved {
                version: self.next_version(),
                routes: Arc::unwrap_or_clone(self.routes),
                commit_ts,
            }),
            Err(Error::WriteConflict { .. }) => Err(Error::VersionMismatch { expected }),
            Err(error) => Err(error),
        }
    }
}

provable!(
    mod catalog_puts {
        /// Returns the mutation that writes a route's record.
        pub(super) fn put_route(route: &Route, settings: &Settings) -> Result<Mutation, Error> {
            let record = encode_route(route, settings)?;
            Ok(Mutation::put(route_key(route.id), record))
        }

        /// Returns the mutations that write the version and the next route id.
        pub(super) fn put_numbers(version: u64, next_id: u64) -> [Mutation; 2] {
            [
                Mutation::put(VERSION.into(), encode_number(version)),
                Mutation::put(NEXT_ROUTE_ID.into(), encode_number(next_id)),
            ]
        }
    }
);

/// Rejects overlapping routes under strict admission (spec 6.2 step 2).
fn refuse_overlap(desired: &[Route], settings: &Settings) -> Result<(), Error> {
    let checked = settings.admission == Admission::Strict;
    match route::overlap(desired) {
        Some((left, right)) if checked => Err(Error::RouteOverlap {
            left: left.id,
            right: right.id,
        }),
        _ => Ok(()),
    }
}

/// Rejects the reuse of retired route ids under strict admission (spec 6.2 step 10).
fn refuse_retired(
    desired: &[Route],
    existing: &ById<'_>,
    next: u64,
    settings: &Settings,
) -> Result<(), Error> {
    let checked = settings.admission == Admission::Strict;
    let is_retired = |route: &&Route| route.id < next && existing.get(route.id).is_none();
    match desired.iter().find(is_retired) {
        Some(route) if checked => Err(Error::RouteIdRetired {
            route_id: route.id,
            next,
        }),
        _ => Ok(()),
    }
}

/// The routes of a table by id. Ids are unique.
struct ById<'a>(Vec<&'a Route>);

impl<'a> ById<'a> {
    fn new(routes: &'a [Route]) -> Self {
        let mut by_id: Vec<_> = routes.iter().collect();
        by_id.sort_unstable_by_key(|route| route.id);
        Self(by_id)
    }

    fn get(&self, id: u64) -> Option<&'a Route> {
        let at = self.0.binary_search_by_key(&id, |route| route.id).ok()?;
        Some(self.0[at])
    }
}
