//! The split of a route (spec 7).

use concord_prove::{Proof, provable};

pub(super) fn proof() -> Proof {
    Proof::new::<splitting::Catalog>("catalog/split")
        .with_summary("Splits keep any number of routes a partition of the keys, and versions and ids only grow.")
        .restriction("integers stand for keys, which the code only compares; splits commit one at a time")
        .restriction("retyped: the structs, the encoding of records, and a store that applies mutations and knows its largest id (see `catalog/find`)")
}

concord_catalog::catalog_split!(concord_catalog::catalog_puts;
    #[variant(split_at_end, "A route can be split at its end, which leaves an empty child.",
        { key == start || Some(key) == end } => { key == start })]
    #[variant(right_child_unbounded, "The right child loses the end of its parent.",
        { end: parent.end.clone(), } => { end: None, })]
    #[variant(id_reused, "The next id after a split is that of the right child.",
        { right.id + 1 } => { right.id })]
    #[variant(version_overflows, "The last version can be split.", { version == u64::MAX } => { false })]
    #[variant(id_overflows, "No id needs to remain after both children.", { id + 1 == u64::MAX } => { false })]
    #[variant(parent_stays, "A split deletes the left child instead of the parent.", { route_key(self.route_id) } => { route_key(left.id) })]
    #[allow(clippy::useless_conversion, reason = "the stand-ins need fewer conversions")]
    mod splitting {
        use concord_prove::prelude::*;

        /// A key. The least one is the empty string.
        #[derive(Clone, Default, PartialEq, PartialOrd)]
        pub struct Bytes(u64);

        #[derive(Clone, PartialEq)]
        pub struct Route {
            id: u64,
            start: Bytes,
            end: Option<Bytes>,
            state: RouteState,
            parent: Option<u64>,
            split_at: Option<u64>,
        }

        #[derive(Clone, Copy, PartialEq)]
        enum RouteState {
            Active,
            /// Stands for every other state.
            WriteFenced,
        }

        #[expect(dead_code, reason = "the text fills in these fields")]
        pub enum Error {
            CatalogConflict { expected: u64 },
            UnknownRoute { route_id: u64 },
            SplitKeyAtBoundary { route_id: u64 },
            InvalidSplitKey { route_id: u64 },
            SplitRouteIdOverflow,
            VersionOverflow,
        }

        type Arc<T> = Box<T>;

        pub struct SplitPlan {
            expected: u64,
            read_ts: u64,
            route_id: u64,
            children: Arc<[Route; 2]>,
            commit: Option<Commit>,
        }

        struct Split {
            commit_ts: u64,
            left: Route,
            right: Route,
            version: u64,
        }

        pub struct Settings {
            level: Level,
        }

        #[derive(Clone, PartialEq)]
        enum Level {
            One,
        }

        enum Record {
            Route(Route),
            Number(u64),
        }

        enum Address {
            Route(u64),
            Version,
            NextRouteId,
        }

        pub struct Mutation(Address, Option<Record>);

        struct Commit(Vec<Mutation>);

        /// A route's id and its new value.
        struct Change(u64, Option<Route>);

        /// A version, and the changes that follow it.
        struct Delta(u64, Vec<Change>);

        struct Reading {
            read_ts: u64,
            version: u64,
        }

        trait Store {
            fn catalog(&self) -> &Catalog;
        }

        const VERSION: Address = Address::Version;
        const NEXT_ROUTE_ID: Address = Address::NextRouteId;
        const SETTINGS: Settings = Settings { level: Level::One };

        fn route_key(id: u64) -> Address {
            Address::Route(id)
        }

        fn encode_route(route: &Route, _: &Settings) -> Result<Record, Error> {
            Ok(Record::Route(route.clone()))
        }

        fn encode_number(number: u64) -> Record {
            Record::Number(number)
        }

        fn find_at(store: &impl Store, id: u64, _: u64, _: &Settings) -> Result<(Option<Route>, u64), Error> {
            Ok((store.catalog().routes.get(id), store.catalog().largest_id))
        }

        fn stored_next_id_at(store: &impl Store, _: u64) -> Result<Option<u64>, Error> {
            Ok(store.catalog().next_id)
        }

        impl Store for Catalog {
            fn catalog(&self) -> &Catalog {
                self
            }
        }

        impl Reading {
            fn begin(store: &impl Store) -> Result<Self, Error> {
                Ok(Self { read_ts: 0, version: store.catalog().version })
            }
        }

        impl Mutation {
            fn put(address: Address, record: Record) -> Self {
                Self(address, Some(record))
            }

            fn delete(address: Address) -> Self {
                Self(address, None)
            }
        }

        impl Commit {
            fn new(mutations: Vec<Mutation>, _: u64, _: u64) -> Self {
                Self(mutations)
            }
        }

        impl Change {
            fn upsert(route: Route) -> Self {
                Self(route.id, Some(route))
            }

            fn delete(id: u64) -> Self {
                Self(id, None)
            }
        }

        impl Delta {
            fn new(version: u64, changes: Vec<Change>) -> Self {
                Self(version, changes)
            }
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
            fn split(&mut self, id: u64, key: &Bytes) {
                let plan = match SplitPlan::plan(self, &SETTINGS, self.version, id, key.clone()) {
                    Ok(plan) => plan,
                    Err(error) => return ensure("refusal_has_a_reason", self.explains(&error, id, key)),
                };
                let mut follower = self.routes.clone();
                let Delta(base, changes) = plan.delta(plan.children_at(None));
                ensure("delta_follows_the_version", base == self.version);
                changes.into_iter().for_each(|Change(id, route)| follower.set(id, route));
                let Commit(mutations) = plan.commit.as_ref().expect("level 1 builds its batch at once");
                mutations.iter().for_each(|mutation| self.write(mutation));
                ensure("delta_equals_the_mutations", follower == self.routes);
                let Split { commit_ts, left, right, version } = plan.committed(7, None);
                let is_stored = |child: Route| self.routes.get(child.id) == Some(child);
                ensure("result_is_stored", commit_ts == 7 && version == self.version && is_stored(left) && is_stored(right));
            }

            fn write(&mut self, Mutation(address, record): &Mutation) {
                match (address, record) {
                    (Address::Route(id), None) => self.routes.set(*id, None),
                    (Address::Route(id), Some(Record::Route(route))) => {
                        self.routes.set(*id, Some(route.clone()));
                        self.largest_id = self.largest_id.max(*id);
                    }
                    (Address::Version, Some(Record::Number(version))) => self.version = *version,
                    (Address::NextRouteId, Some(Record::Number(id))) => self.next_id = Some(*id),
                    _ => panic!("a record has the wrong type"),
                }
            }

            /// Returns whether the condition of an error holds (spec 7).
            fn explains(&self, error: &Error, id: u64, key: &Bytes) -> bool {
                let Some(parent) = self.routes.get(id) else {
                    return matches!(error, Error::UnknownRoute { .. });
                };
                let is_boundary = *key == parent.start || Some(key) == parent.end.as_ref();
                match error {
                    Error::SplitKeyAtBoundary { .. } => is_boundary,
                    Error::InvalidSplitKey { .. } => !is_boundary && !parent.owns(key),
                    Error::VersionOverflow => self.version.checked_add(1).is_none(),
                    Error::SplitRouteIdOverflow => self.least_free_id() + 2 > i128::from(u64::MAX),
                    Error::CatalogConflict { .. } | Error::UnknownRoute { .. } => false,
                }
            }

            fn least_free_id(&self) -> i128 {
                (i128::from(self.largest_id) + 1).max(i128::from(self.next_id.unwrap_or_default()))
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
                            state: RouteState::Active,
                            parent: None,
                            split_at: None,
                        };
                        *self = Self {
                            version,
                            largest_id: id,
                            ..Self::default()
                        };
                        self.routes.set(id, Some(route));
                    }
                    Op::Split { id, ref key, ref probe } => {
                        // The probe also serves as any other version.
                        if probe.0 != self.version {
                            let stale = SplitPlan::plan(self, &SETTINGS, probe.0, id, key.clone());
                            ensure("stale_split_is_refused", matches!(stale, Err(Error::CatalogConflict { .. })));
                        }
                        self.split(id, key);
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
                    after == self || after.version.checked_sub(self.version) == Some(1),
                );
                let is_fresh = |id| id > self.largest_id && Some(id) >= self.next_id;
                ensure(
                    "ids_grow",
                    after.all(|id, route| {
                        is_fresh(id) || self.routes.get(id).as_ref() == Some(route)
                    }),
                );
                ensure("no_id_is_skipped", after == self || i128::from(after.largest_id) == self.least_free_id() + 1);
                after.next_id >= self.next_id && after.largest_id >= self.largest_id
            }
        }
    }
);
