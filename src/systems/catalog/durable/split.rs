//! Splits a route of the durable catalog into two child routes (spec 7, 13.8).

use std::sync::Arc;

use bytes::Bytes;
use concord_base::provable;
use serde::Serialize;

use super::commit::Commit;
use super::read::{find_at, stored_next_id_at};
use super::save::{put_numbers, put_route};
use super::{Adopting, Reading, delta_mutations};
use crate::delta::{Change, Delta};
use crate::engine::Engine;
use crate::error::Error;
use crate::keys::route as route_key;
use crate::route::Route;
use crate::settings::{Level, Settings};
use crate::store::{CommitAt, Mutation, Store};

/// A split that is planned, but not yet written.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct SplitPlan {
    expected: u64,
    read_ts: u64,
    /// The route that is split. The serialized form has it as the parent of the children.
    #[serde(skip)]
    route_id: u64,
    // The left and right child routes, shared by the steps of the split.
    children: Arc<[Route; 2]>,
    /// The batch to commit. `None` at level 2, where it contains the commit timestamp and is built at commit time.
    commit: Option<Commit>,
}

/// The result of a committed split of a route.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Split {
    /// The commit timestamp.
    pub commit_ts: u64,
    /// The child route that holds the keys below the split key.
    pub left: Route,
    /// The child route that starts at the split key.
    pub right: Route,
    /// The catalog version that the split created, even if the catalog has changed since (C5).
    pub version: u64,
}

impl SplitPlan {
    /// Plans the split of a route at `key` (spec 7), with all reads at one timestamp. O(log n) in the number of routes
    /// if the store supports [`Store::table_info`].
    ///
    /// # Errors
    /// In this order: an error reading the snapshot; `CatalogConflict`; `UnknownRoute`; `SplitKeyAtBoundary` or
    /// `InvalidSplitKey`; an error reading the next id (an overflow is `SplitRouteIdOverflow`); `VersionOverflow`;
    /// `SplitRouteIdOverflow` if no id remains after both children.
    pub fn prepare<S: Store>(
        store: &S,
        settings: &Settings,
        expected: u64,
        route_id: u64,
        key: &[u8],
    ) -> Result<Self, Error> {
        let key = Bytes::copy_from_slice(key);
        Self::plan(store, settings, expected, route_id, key)
    }

    /// Returns the timestamp at which the split read the catalog.
    pub const fn read_ts(&self) -> u64 {
        self.read_ts
    }

    /// Returns the left and right child routes. At level 2, their `split_at` is set only at commit time.
    pub fn children(&self) -> (&Route, &Route) {
        let [left, right] = self.children.as_ref();
        (left, right)
    }

    /// Returns the batch to write (spec 7). It is empty at level 2, where it depends on the commit timestamp.
    pub fn mutations(&self) -> &[Mutation] {
        self.commit.as_ref().map_or(&[], Commit::mutations)
    }

    /// Commits the split in one atomic step, at the timestamp after the store's last commit (spec 7).
    ///
    /// # Errors
    /// `VersionOverflow`, an error of [`delta_mutations`] (level 2), `CatalogConflict` if another change came first,
    /// or a store error.
    pub fn commit<S: Store>(self, store: &mut S, settings: &Settings) -> Result<Split, Error> {
        let expected = self.expected;
        let written = match &self.commit {
            Some(commit) => commit.apply(store),
            None => store.apply_built(self.read_ts, CommitAt::After(0), |store, commit_ts| {
                self.batch(store, settings, commit_ts)
            }),
        };
        match written {
            Ok(commit_ts) => {
                let split_at = self.commit.is_none().then_some(commit_ts);
                Ok(self.committed(commit_ts, split_at))
            }
            Err(Error::WriteConflict { .. }) => Err(Error::CatalogConflict { expected }),
            Err(error) => Err(error),
        }
    }

    /// Commits the split, and updates the node's engine.
    ///
    /// # Errors
    /// An error of [`SplitPlan::commit`], or of [`Split::adopt`], in which case the split is already durable (H15).
    pub fn apply<S: Store>(
        self,
        store: &mut S,
        engine: &mut Engine,
        settings: &Settings,
    ) -> Result<Split, Error> {
        let split = self.commit(store, settings)?;
        split.adopt(store, engine, settings)?;
        Ok(split)
    }

    /// Builds the split's mutations at level 2: the route changes and their delta (spec 13.8).
    fn batch<S: Store>(
        &self,
        store: &S,
        settings: &Settings,
        commit_ts: u64,
    ) -> Result<Vec<Mutation>, Error> {
        let children = self.children_at(Some(commit_ts));
        let mut mutations = self.route_mutations(&children, settings)?;
        let delta = self.delta(children);
        mutations.extend(delta_mutations(store, self.read_ts, &delta, settings)?);
        Ok(mutations)
    }
}

impl Split {
    /// Reads the snapshot at the commit timestamp, and applies it to the splitting node's engine, ignoring a stale
    /// version (spec 7). [`Adopting`] does this in atomic steps.
    ///
    /// # Errors
    /// The errors of [`super::snapshot_at`] and of [`Engine::apply_snapshot`].
    pub fn adopt<S: Store>(
        &self,
        store: &S,
        engine: &mut Engine,
        settings: &Settings,
    ) -> Result<(), Error> {
        Adopting::begin(self.commit_ts).finish(store, engine, settings)
    }
}

provable!(
    mod catalog_split {
        impl SplitPlan {
            fn plan<S: Store>(
                store: &S,
                settings: &Settings,
                expected: u64,
                route_id: u64,
                key: Bytes,
            ) -> Result<Self, Error> {
                let Reading { read_ts, version } = Reading::begin(store)?;
                let (parent, largest_id) = find_at(store, route_id, read_ts, settings)?;
                if version != expected {
                    return Err(Error::CatalogConflict { expected });
                }
                let parent = parent.ok_or(Error::UnknownRoute { route_id })?;
                refuse_outside(&parent, &key)?;
                let id = allocate_id(version, largest_id, stored_next_id_at(store, read_ts)?)?;
                let mut plan = Self {
                    expected,
                    read_ts,
                    route_id,
                    children: Arc::new(children(&parent, id, key)),
                    commit: None,
                };
                if settings.level == Level::One {
                    let mutations = plan.route_mutations(&plan.children, settings)?;
                    plan.commit = Some(Commit::new(mutations.into(), plan.read_ts, 0));
                }
                Ok(plan)
            }

            /// Returns the catalog version that the split creates.
            pub const fn next_version(&self) -> u64 {
                // `prepare` has ruled out an overflow.
                self.expected + 1
            }

            fn children_at(&self, split_at: Option<u64>) -> [Route; 2] {
                let children = self.children.as_ref().clone();
                children.map(|child| Route { split_at, ..child })
            }

            fn route_mutations(
                &self,
                [left, right]: &[Route; 2],
                settings: &Settings,
            ) -> Result<Vec<Mutation>, Error> {
                let mut mutations = vec![
                    Mutation::delete(route_key(self.route_id)),
                    put_route(left, settings)?,
                    put_route(right, settings)?,
                ];
                mutations.extend(put_numbers(self.next_version(), right.id + 1));
                Ok(mutations)
            }

            fn delta(&self, [left, right]: [Route; 2]) -> Delta {
                let changes = vec![
                    Change::delete(self.route_id),
                    Change::upsert(left),
                    Change::upsert(right),
                ];
                Delta::new(self.expected, changes)
            }

            fn committed(self, commit_ts: u64, split_at: Option<u64>) -> Split {
                let [left, right] = self.children_at(split_at);
                Split {
                    commit_ts,
                    left,
                    right,
                    version: self.next_version(),
                }
            }
        }

        fn refuse_outside(parent: &Route, key: &Bytes) -> Result<(), Error> {
            let route_id = parent.id;
            let (start, end) = (&parent.start, parent.end.as_ref());
            if key == start || Some(key) == end {
                Err(Error::SplitKeyAtBoundary { route_id })
            } else if key < start || end.is_some_and(|end| key > end) {
                Err(Error::InvalidSplitKey { route_id })
            } else {
                Ok(())
            }
        }

        /// Returns the id of the left child, and checks that the next version and the next id do not overflow.
        fn allocate_id(
            version: u64,
            largest_id: u64,
            stored_next_id: Option<u64>,
        ) -> Result<u64, Error> {
            // Without a stored next id, the largest route id plus one is used.
            let floor = largest_id.checked_add(1);
            let id = floor.map(|floor| floor.max(stored_next_id.unwrap_or(0)));
            let id = id.filter(|id| *id != u64::MAX);
            let id = id.ok_or(Error::SplitRouteIdOverflow)?;
            if version == u64::MAX {
                return Err(Error::VersionOverflow);
            }
            if id + 1 == u64::MAX {
                return Err(Error::SplitRouteIdOverflow);
            }
            Ok(id)
        }

        /// Returns the two child routes of splitting `parent` at `key`. A parent in any state can be split (H13).
        fn children(parent: &Route, id: u64, key: Bytes) -> [Route; 2] {
            let left = Route {
                id,
                end: Some(key.clone()),
                parent: Some(parent.id),
                split_at: None,
                ..parent.clone()
            };
            let right = Route {
                id: id + 1,
                start: key,
                end: parent.end.clone(),
                ..left.clone()
            };
            [left, right]
        }
    }
);

/// Returns the children of splitting `parent` at `key`, in a table without a store.
pub(crate) fn halves(parent: &Route, key: Bytes, largest_id: u64) -> Result<[Route; 2], Error> {
    refuse_outside(parent, &key)?;
    let id = allocate_id(0, largest_id, None)?;
    Ok(children(parent, id, key))
}
