//! Tests `RouteTable` against an unsorted list, its laws, and its stored form.

use bytes::Bytes;
use common::{assert_distinct, assert_refused, assert_round_trip, cases, check_law};
use concord_systems::catalog::{Error, Route, RouteTable, TableError};
use fuzzer::Fuzzer;
use proptest::prelude::*;

fn route(id: u64, start: &'static str, end: Option<&'static str>, group: u64) -> Route {
    Route::new(id, start.into(), end.map(Bytes::from), group)
}

fn contains(route: &Route, key: &[u8]) -> bool {
    route.start <= key && route.end.as_ref().is_none_or(|end| end > key)
}

fn overlaps(a: &Route, b: &Route) -> bool {
    contains(a, &b.start) || contains(b, &a.start)
}

/// Routes in any order, which every operation scans.
struct Twin(Vec<Route>);

impl Twin {
    fn lookup(&self, key: &[u8]) -> Option<&Route> {
        self.0.iter().find(|route| contains(route, key))
    }

    fn next_id(&self) -> u64 {
        self.0.iter().map(|route| route.id + 1).max().unwrap()
    }

    fn split(&mut self, key: &Bytes) -> Option<[Route; 2]> {
        let old = self.lookup(key).filter(|old| old.start != key)?.clone();
        let id = self.next_id();
        let child = Route {
            id,
            parent: Some(old.id),
            ..old.clone()
        };
        let left = Route {
            end: Some(key.clone()),
            ..child.clone()
        };
        let right = Route {
            id: id + 1,
            start: key.clone(),
            ..child
        };
        self.0.retain(|route| *route != old);
        self.0.extend([left.clone(), right.clone()]);
        Some([left, right])
    }

    fn merge(&mut self, key: &Bytes) -> Option<Route> {
        let left = self
            .0
            .iter()
            .find(|it| it.end.as_ref() == Some(key))?
            .clone();
        let right = self.0.iter().find(|it| it.start == key)?.clone();
        if left.group != right.group || left.state != right.state {
            return None;
        }
        let merged = Route {
            id: self.next_id(),
            end: right.end.clone(),
            parent: None,
            ..left.clone()
        };
        self.0.retain(|route| *route != left && *route != right);
        self.0.push(merged.clone());
        Some(merged)
    }
}

fn key() -> impl Strategy<Value = Bytes> {
    "[ab\\x00]{0,2}".prop_map(Bytes::from)
}

/// Returns valid routes in any order, with some gaps between them.
fn routes() -> impl Strategy<Value = Vec<Route>> {
    let starts = prop::collection::btree_map(key(), (0..4_u64, 0..5_u8), 0..8);
    let routes = starts.prop_map(|starts| {
        let ends = starts.keys().skip(1).cloned().map(Some).chain([None]);
        let routes =
            (1..)
                .zip(starts.iter().zip(ends))
                .map(|(id, ((start, (group, state)), end))| Route {
                    state: (state / 4).into(),
                    ..Route::new(id, start.clone(), end, (*group).min(2))
                });
        Vec::from_iter(routes.filter(|route| route.group != 0))
    });
    routes.prop_shuffle()
}

proptest! {
    #![proptest_config(cases(500))]

    #[test]
    fn table_changes_and_looks_up_like_a_list(
        routes in routes(),
        steps in prop::collection::vec((any::<bool>(), key()), 0..30),
    ) {
        let mut table = RouteTable::new(routes.clone())?;
        let mut twin = Twin(routes);
        for (is_split, key) in &steps {
            if *is_split {
                prop_assert_eq!(table.split(key).ok().map(|it| it.map(Route::clone)), twin.split(key));
            } else {
                prop_assert_eq!(table.merge(key).ok().cloned(), twin.merge(key));
            }
            prop_assert_eq!(&table, &RouteTable::new(twin.0.clone())?);
            for (_, key) in &steps {
                prop_assert_eq!(table.lookup(key), twin.lookup(key));
            }
        }
        assert_round_trip(&table);
    }

    #[test]
    fn refusal_names_two_routes_that_conflict(mut routes in routes(), id in 1..20_u64, start in key(), end in key()) {
        let new = Route::new(id, start.clone(), (start < end).then_some(end), 1);
        let is_valid = routes.iter().all(|route| route.id != id && !overlaps(route, &new));
        routes.push(new.clone());
        match RouteTable::new(routes) {
            Ok(_) => prop_assert!(is_valid),
            Err(TableError::Overlap { left, right }) => {
                prop_assert!(!is_valid && overlaps(&left, &right) && (*left == new || *right == new));
            }
            Err(TableError::DuplicateId { left, right }) => {
                prop_assert!(left != right && left.id == id && right.id == id);
            }
            Err(error) => prop_assert!(false, "{error}"),
        }
    }
}

/// Returns a table of one group that was split at these keys.
fn split_at(keys: &[Vec<u8>]) -> RouteTable {
    let mut table = RouteTable::new(vec![route(1, "", None, 1)]).unwrap();
    // A split is refused if its key is a start already.
    keys.iter().for_each(|key| _ = table.split(key));
    table
}

fn ranges(table: &RouteTable) -> Vec<(Bytes, Option<Bytes>)> {
    let routes = table.routes().iter();
    routes
        .map(|it| (it.start.clone(), it.end.clone()))
        .collect()
}

#[test]
fn splits_commute_and_leave_no_gap() {
    check_law(|mut keys: Vec<Vec<u8>>| {
        let table = split_at(&keys);
        keys.reverse();
        let starts_a_route =
            |key: &Vec<u8>| table.lookup(key).is_some_and(|route| route.start == *key);
        keys.iter().all(starts_a_route) && ranges(&table) == ranges(&split_at(&keys))
    });
}

#[test]
fn merge_undoes_a_split() {
    check_law(|(keys, key): (Vec<Vec<u8>>, Vec<u8>)| {
        let mut table = split_at(&keys);
        let is_undone = table.split(&key).is_err() || table.merge(&key).is_ok();
        is_undone && ranges(&table) == ranges(&split_at(&keys))
    });
}

fn sample() -> RouteTable {
    let routes = vec![route(1, "a", Some("m"), 7), route(2, "m", None, 8)];
    let mut table = RouteTable::new(routes).unwrap();
    table.split("t").unwrap();
    table
}

#[test]
fn errors_name_their_routes_and_keys() {
    let with = |route| RouteTable::new([sample().into_routes(), vec![route]].concat()).unwrap_err();
    let errors = [
        with(route(9, "k", Some("l\n"), 1)),
        with(route(4, "", Some("a"), 1)),
        with(route(9, "b", Some("a"), 1)),
        sample().split("0").unwrap_err(),
        sample().split("m").unwrap_err(),
        sample().merge("a").unwrap_err(),
        sample().merge("m").unwrap_err(),
    ];
    insta::assert_snapshot!(errors.map(|error| error.to_string()).join("\n"), @r#"
    route 1 ("a".."m") overlaps route 9 ("k".."l\n")
    route 4 ("".."a") has the same id as route 4 ("t"..)
    route 9 ends at or before its start
    no route owns the key "0"
    the split key is a boundary of route 3
    no two routes meet at the key "a"
    route 1 ("a".."m") and route 3 ("m".."t") differ in group or state
    "#);
}

#[test]
fn change_without_a_free_id_is_refused() {
    let routes = vec![route(1, "", Some("m"), 1), route(u64::MAX, "m", None, 1)];
    let mut table = RouteTable::new(routes.clone()).unwrap();
    let overflow = TableError::Invalid(Error::RouteIdOverflow);
    assert_eq!(table.split("g").unwrap_err(), overflow);
    assert_eq!(table.merge("m").unwrap_err(), overflow);
    assert_eq!(table.routes(), routes);
}

#[test]
fn tables_differ_by_their_routes() {
    assert_distinct(&[
        RouteTable::new(Vec::new()).unwrap(),
        split_at(&[]),
        sample(),
    ]);
}

#[test]
fn stored_form_is_stable() {
    insta::assert_snapshot!(serde_json::to_string(&assert_round_trip(&sample())).unwrap());
}

#[test]
fn invalid_stored_form_is_refused() {
    assert_refused(
        &sample(),
        &[
            ["\"end\":[109]", "\"end\":null", "overlaps"],
            ["\"end\":null,", "", "missing field `end`"],
            ["\"end\":null", "\"ends\":[122]", "unknown field `ends`"],
            ["\"id\":3", "\"id\":1", "the same id"],
            ["\"group\":7", "\"group\":0", "has group 0"],
        ],
    );
}

#[test]
fn fuzz_stored_form() {
    Fuzzer::new([serde_json::to_vec(&sample()).unwrap()]).run(|bytes| {
        let decoded = serde_json::from_slice::<RouteTable>(bytes);
        decoded.map(|table| assert_round_trip(&table)).is_ok()
    });
}
