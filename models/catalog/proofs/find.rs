//! The lookup of a route and of the largest id, from which a split allocates (spec 7).

use concord_prove::{Proof, provable};

pub(super) fn proof() -> Proof {
    Proof::new::<lookup::Lookups>("catalog/find")
        .with_summary(
            "A split finds its route and the largest id, with or without the store's summary.",
        )
        .restriction("at most 3 routes")
        .restriction(
            "retyped: the structs, the encoding of keys and records, and the reads of the store",
        )
}

concord_catalog::catalog_find!(
    #[variant(scan_too_short, "The scan for the largest id may return only the end of its range.", { ROUTES, 2, ts } => { ROUTES, 1, ts })]
    mod lookup {
        use concord_prove::prelude::*;

        type Settings = ();
        type Error = ();
        /// The key of a route, or else the end of the range of routes.
        type Key = Option<u64>;

        #[derive(Clone, Copy, PartialEq)]
        pub struct Route {
            id: u64,
        }

        pub struct Pair {
            key: Key,
            value: (),
        }

        struct TableInfo {
            id: (),
            splits: Option<()>,
        }

        /// A store's routes, in the order of their ranges.
        #[derive(Clone, PartialEq)]
        pub struct Table {
            routes: List<Route, 3>,
            has_summary: bool,
            /// Whether the routes change after the first summary, which makes the reads that rely on it worthless.
            is_changed: bool,
            includes_end: bool,
        }

        pub trait Store {
            fn table(&self) -> &Table;

            fn reverse_scan_at(&self, (): (), limit: usize, _: u64) -> Result<Vec<Pair>, Error> {
                let table = self.table();
                let mut keys: Vec<_> = table
                    .routes
                    .iter()
                    .map(|route| route_key(route.id))
                    .collect();
                keys.sort();
                keys.extend(table.includes_end.then_some(None));
                let last = keys
                    .into_iter()
                    .rev()
                    .take(limit)
                    .filter(|_| !table.is_changed);
                Ok(last.map(|key| Pair { key, value: () }).collect())
            }
        }

        impl Store for Table {
            fn table(&self) -> &Table {
                self
            }
        }

        const ROUTES: () = ();

        fn route_key(id: u64) -> Key {
            Some(id)
        }

        fn route_id(key: &Key) -> Option<u64> {
            *key
        }

        fn decode_pair(Pair { key, value: () }: &Pair, (): &Settings) -> Result<Route, Error> {
            key.map(|id| Route { id }).ok_or(())
        }

        fn table_info(
            store: &impl Store,
            _: u64,
            since: Option<&()>,
            (): &Settings,
        ) -> Result<Option<TableInfo>, Error> {
            let table = store.table();
            let splits = since.filter(|()| !table.is_changed).copied();
            Ok(table.has_summary.then_some(TableInfo { id: (), splits }))
        }

        fn record_at(store: &impl Store, key: &Key, _: u64) -> Result<Option<()>, Error> {
            let mut routes = store.table().routes.iter();
            Ok(routes
                .any(|route| route_key(route.id) == *key)
                .then_some(()))
        }

        fn routes_at(store: &impl Store, _: u64, (): &Settings) -> Result<Vec<Route>, Error> {
            Ok(store.table().routes.to_vec())
        }

        /// Each operation is about any table, so there is no state.
        #[derive(Clone, Default, PartialEq)]
        pub struct Lookups;

        impl StateMachine for Lookups {
            type Op = (Table, u64);

            fn update(&mut self, &(ref table, id): &(Table, u64)) {
                let (found, largest) = find_at(table, id, 0, &()).expect("the records are valid");
                let wanted = Route { id };
                ensure(
                    "route_is_found",
                    joined(|| found == table.routes.contains(&wanted).then_some(wanted)),
                );
                let expected = table
                    .routes
                    .iter()
                    .fold(0, |largest, route| route.id.max(largest));
                ensure("largest_id_is_found", largest == expected);
            }
        }
    }
);
