//! The split of a route (spec 7).

use concord_prove::{Proof, provable};

pub(crate) fn proofs() -> Vec<Proof> {
    let proof = Proof::new::<split::Catalog>("catalog/split")
        .with_summary("Splits keep any number of routes a partition of the keys, and versions and ids only grow.")
        .restriction("integers stand for keys, which the code only compares; splits commit one at a time");
    vec![proof]
}

concord_systems::catalog_split!(
    #[variant(split_at_end, "A route can be split at its end, which leaves an empty child.",
        { key == start || Some(key) == end } => { key == start })]
    #[variant(right_child_unbounded, "The right child loses the end of its parent.",
        { end: parent.end.clone(), } => { end: None, })]
    #[variant(id_reused, "The next id after a split is that of the right child.",
        { (version + 1, right.id + 1) } => { (version + 1, right.id) })]
    #[variant(version_overflows, "The last version can be split.", { version == u64::MAX } => { false })]
    #[variant(id_overflows, "No id needs to remain after both children.", { id + 1 == u64::MAX } => { false })]
    pub mod split {
        use concord_prove::prelude::*;

        /// A key. The least one is the empty string.
        #[derive(Clone, Default, PartialEq, PartialOrd)]
        pub struct Bytes(u64);

        #[derive(Clone, PartialEq)]
        pub struct Route {
            id: u64,
            start: Bytes,
            end: Option<Bytes>,
            state: u8,
            parent: u64,
            split_at: u64,
        }

        #[expect(dead_code, reason = "the text fills in these fields")]
        pub enum Error {
            SplitKeyAtBoundary { route_id: u64 },
            InvalidSplitKey { route_id: u64 },
            SplitRouteIdOverflow,
            VersionOverflow,
        }

        #[derive(Clone, Default, PartialEq)]
        pub struct Catalog {
            version: u64,
            next_id: Option<u64>,
            largest_id: u64,
            routes: Map<u64, Option<Route>>,
        }

        #[derive(Clone, PartialEq)]
        pub enum Op {
            /// Saves one route for all keys, with any id and at any version.
            Bootstrap { id: u64, version: u64 },
            /// `probe` is any key, so that the effect holds for all.
            Split { id: u64, key: Bytes, probe: Bytes },
        }

        impl Route {
            fn owns(&self, key: &Bytes) -> bool {
                self.start <= *key && self.end.as_ref().is_none_or(|end| key < end)
            }
        }

        impl Catalog {
            /// Applies the mutations of `SplitPlan`.
            fn split(&mut self, parent: &Route, key: &Bytes) -> Result<(), Error> {
                refuse_outside(parent, key)?;
                let id = allocate_id(self.version, self.largest_id, self.next_id)?;
                let [left, right] = children(parent, id, key.clone(), parent.state);
                let (version, next_id) = numbers_after(self.version, &right);
                self.version = version;
                self.next_id = Some(next_id);
                self.largest_id = right.id;
                self.routes.set(left.parent, None);
                self.routes.set(left.id, Some(left));
                self.routes.set(right.id, Some(right));
                Ok(())
            }

            fn all(&self, predicate: impl Fn(u64, &Route) -> bool) -> bool {
                self.routes
                    .all(|id, route| route.as_ref().is_none_or(|route| predicate(id, route)))
            }

            fn owners(&self, key: &Bytes) -> i128 {
                self.routes
                    .sum(|_, route| u64::from(route.as_ref().is_some_and(|route| route.owns(key))))
            }
        }

        impl StateMachine for Catalog {
            type Op = Op;

            fn update(&mut self, op: &Op) {
                match *op {
                    Op::Bootstrap { id, version } => {
                        let route = Route {
                            id,
                            start: Bytes::default(),
                            end: None,
                            state: 0,
                            parent: 0,
                            split_at: 0,
                        };
                        *self = Self {
                            version,
                            largest_id: id,
                            ..Self::default()
                        };
                        self.routes.set(id, Some(route));
                    }
                    Op::Split { id, ref key, .. } => {
                        if let Some(parent) = self.routes.get(id) {
                            // A refused split changes nothing.
                            _ = self.split(&parent, key);
                        }
                    }
                }
            }

            fn precondition(&self, op: &Op) -> bool {
                self.routes.is_empty() == matches!(op, Op::Bootstrap { .. })
            }

            fn invariant(&self) -> bool {
                ensure(
                    "routes_are_not_empty",
                    self.all(|_, route| route.owns(&route.start)),
                );
                ensure(
                    "next_id_is_unused",
                    self.next_id.is_none_or(|next| next > self.largest_id),
                );
                self.all(|id, route| route.id == id && id <= self.largest_id)
            }

            /// Every key has one owner after the bootstrap, and no split changes that number.
            fn effect(&self, op: &Op, after: &Self) -> bool {
                let Op::Split { probe, .. } = op else {
                    return after.routes.count() == 1
                        && after.all(|_, route| route.start.0 == 0 && route.end.is_none());
                };
                ensure("partition", after.owners(probe) == self.owners(probe));
                ensure(
                    "version_grows",
                    after == self || after.version > self.version,
                );
                let is_fresh = |id| id > self.largest_id && Some(id) >= self.next_id;
                ensure(
                    "ids_grow",
                    after.all(|id, route| {
                        is_fresh(id) || self.routes.get(id).as_ref() == Some(route)
                    }),
                );
                after.next_id >= self.next_id && after.largest_id >= self.largest_id
            }
        }
    }
);
