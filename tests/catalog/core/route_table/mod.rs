//! Tests `RouteTable` against an unsorted list, and its laws.

mod stored;

use std::ops::{Bound, RangeBounds as _};

use bytes::Bytes;
use common::{assert_distinct, assert_round_trip, cases, check_law, seed, sized};
use concord_catalog::{Error, Route, RouteState, RouteTable, TableError};
use proptest::prelude::*;
use rand::SeedableRng as _;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand_chacha::ChaCha8Rng;

type Bounds = (Bound<Bytes>, Bound<Bytes>);

fn route(id: u64, start: &'static str, end: Option<&'static str>, group: u64) -> Route {
    Route::new(id, start.into(), end.map(Bytes::from), group)
}

fn contains(route: &Route, key: &[u8]) -> bool {
    route.start <= key && route.end.as_ref().is_none_or(|end| end > key)
}

fn overlaps(a: &Route, b: &Route) -> bool {
    contains(a, &b.start) || contains(b, &a.start)
}

/// Returns the least key above `key`.
fn after(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

fn least_key((start, _): &Bounds) -> Bytes {
    match start {
        Bound::Included(key) => key.clone(),
        Bound::Excluded(key) => after(key),
        Bound::Unbounded => Bytes::new(),
    }
}

/// Routes in any order, which every operation scans.
struct Twin {
    routes: Vec<Route>,
    largest_id: u64,
}

impl Twin {
    fn new(routes: Vec<Route>) -> Self {
        let largest_id = routes.iter().map(|route| route.id).max().unwrap_or(0);
        Self { routes, largest_id }
    }

    fn lookup(&self, key: &[u8]) -> Option<&Route> {
        self.routes.iter().find(|route| contains(route, key))
    }

    fn overlapping(&self, range: &Bounds) -> Vec<&Route> {
        let least = least_key(range);
        let meets = |route: &&Route| {
            let key = (&route.start).max(&least);
            contains(route, key) && range.contains(key)
        };
        let mut routes = Vec::from_iter(self.routes.iter().filter(meets));
        routes.sort_by_key(|route| &route.start);
        routes
    }

    /// Returns the first of `count` new ids.
    fn take_ids(&mut self, count: u64) -> u64 {
        self.largest_id += count;
        self.largest_id + 1 - count
    }

    fn split(&mut self, key: &Bytes) -> Option<[Route; 2]> {
        let old = self.lookup(key).filter(|old| old.start != key)?.clone();
        let id = self.take_ids(2);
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
        self.routes.retain(|route| *route != old);
        self.routes.extend([left.clone(), right.clone()]);
        Some([left, right])
    }

    fn merge(&mut self, key: &Bytes) -> Option<Route> {
        let left = self
            .routes
            .iter()
            .find(|it| it.end.as_ref() == Some(key))?
            .clone();
        let right = self.routes.iter().find(|it| it.start == key)?.clone();
        if left.group != right.group || left.state != right.state {
            return None;
        }
        let merged = Route {
            id: self.take_ids(1),
            end: right.end.clone(),
            parent: None,
            ..left.clone()
        };
        self.routes
            .retain(|route| *route != left && *route != right);
        self.routes.push(merged.clone());
        Some(merged)
    }

    fn remove(&mut self, key: &[u8]) -> Option<Route> {
        let at = self.routes.iter().position(|route| contains(route, key))?;
        Some(self.routes.swap_remove(at))
    }

    fn insert(&mut self, range: &Bounds, group: u64) -> Option<Route> {
        let start = least_key(range);
        if group == 0 || !range.contains(&start) || !self.overlapping(range).is_empty() {
            return None;
        }
        let end = match &range.1 {
            Bound::Included(key) => Some(after(key)),
            Bound::Excluded(key) => Some(key.clone()),
            Bound::Unbounded => None,
        };
        let route = Route::new(self.take_ids(1), start, end, group);
        self.routes.push(route.clone());
        Some(route)
    }

    fn edit(&mut self, key: &[u8], edit: impl FnOnce(Route) -> Route) -> Option<Route> {
        let route = self.routes.iter_mut().find(|route| contains(route, key))?;
        *route = Some(edit(route.clone())).filter(|new| new.validate().is_ok())?;
        Some(route.clone())
    }
}

#[derive(Clone, Debug)]
enum Step {
    Split(Bytes),
    Merge(Bytes),
    SetGroup(Bytes, u64),
    SetState(Bytes, RouteState),
    Remove(Bytes),
    Insert(Bounds, u64),
    Overlapping(Bounds),
    Reload,
}

/// Takes a step on both sides, which must give the same result.
fn take(step: &Step, table: &mut RouteTable, twin: &mut Twin) {
    match *step {
        Step::Split(ref key) => {
            assert_eq!(
                table.split(key).ok().map(|it| it.map(Route::clone)),
                twin.split(key)
            );
        }
        Step::Merge(ref key) => assert_eq!(table.merge(key).ok().cloned(), twin.merge(key)),
        Step::SetGroup(ref key, group) => assert_eq!(
            table.set_group(key, group).ok().cloned(),
            twin.edit(key, |route| Route { group, ..route })
        ),
        Step::SetState(ref key, state) => assert_eq!(
            table.set_state(key, state).ok().cloned(),
            twin.edit(key, |route| Route { state, ..route })
        ),
        Step::Remove(ref key) => assert_eq!(table.remove(key), twin.remove(key)),
        Step::Insert(ref range, group) => {
            assert_eq!(
                table.insert(range.clone(), group).ok().cloned(),
                twin.insert(range, group)
            );
        }
        Step::Overlapping(ref range) => {
            assert_eq!(
                Vec::from_iter(table.overlapping(range.clone())),
                twin.overlapping(range)
            );
        }
        Step::Reload => *table = assert_round_trip(table),
    }
}

fn assert_same<'a>(table: &RouteTable, twin: &Twin, keys: impl IntoIterator<Item = &'a Bytes>) {
    let routes = twin.overlapping(&(Bound::Unbounded, Bound::Unbounded));
    assert_eq!(table.routes().len(), routes.len());
    assert_eq!(Vec::from_iter(table.routes()), routes);
    for key in keys {
        assert_eq!(table.lookup(key), twin.lookup(key), "{key:?}");
    }
}

fn key() -> impl Strategy<Value = Bytes> {
    "[ab\\x00]{0,2}".prop_map(Bytes::from)
}

fn step() -> impl Strategy<Value = Step> {
    let bound = || prop_oneof![3 => key().prop_map(Bound::Included), 3 => key().prop_map(Bound::Excluded), 1 => Just(Bound::Unbounded)];
    prop_oneof![
        3 => key().prop_map(Step::Split),
        3 => key().prop_map(Step::Merge),
        1 => (key(), 0..3_u64).prop_map(|(key, group)| Step::SetGroup(key, group)),
        1 => (key(), 0..5_u8).prop_map(|(key, state)| Step::SetState(key, state.into())),
        2 => key().prop_map(Step::Remove),
        4 => ((bound(), bound()), 0..3_u64).prop_map(|(range, group)| Step::Insert(range, group)),
        2 => (bound(), bound()).prop_map(Step::Overlapping),
        1 => Just(Step::Reload),
    ]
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
        steps in prop::collection::vec(step(), 0..60),
        keys in prop::collection::vec(key(), 10),
    ) {
        let mut table = RouteTable::new(routes.clone())?;
        let mut twin = Twin::new(routes);
        for step in &steps {
            take(step, &mut table, &mut twin);
            assert_same(&table, &twin, &keys);
        }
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

/// Returns different keys that begin with `prefix`. They share runs of any length, and some differ only in trailing zeros.
fn similar_keys(prefix: &[u8], count: usize, random: &mut ChaCha8Rng) -> Vec<Bytes> {
    let pieces: [&[u8]; 6] = [b"\0", b"a", b"\xff", &[0; 7], b"/users", &[0xff; 15]];
    let mut keys = Vec::new();
    while keys.len() < count {
        let mut key = prefix.to_vec();
        for _ in 0..random.random_range(0..7) {
            key.extend(*pieces.choose(random).unwrap());
        }
        if !keys.iter().any(|other| *other == key) {
            keys.push(Bytes::from(key));
        }
    }
    keys
}

/// The search compares numbers only for the first 1,785 bytes of a key.
#[test]
fn large_table_grows_and_shrinks_like_a_list() {
    let random = &mut ChaCha8Rng::seed_from_u64(seed());
    for (prefix, count) in [(0, sized(500, 3_000)), (1_775, 100), (5_000, 100)] {
        let mut keys = similar_keys(&vec![b'p'; prefix], count, random);
        let mut twin = Twin::new(vec![route(1, "", None, 1)]);
        let mut table = RouteTable::new(twin.routes.clone()).unwrap();
        for is_growing in [true, false] {
            keys.shuffle(random);
            for (at, key) in keys.iter().enumerate() {
                let step = if is_growing { Step::Split } else { Step::Merge };
                take(&step(key.clone()), &mut table, &mut twin);
                if at % (count / 5) == 0 {
                    let start = Bound::Excluded(key.clone());
                    take(
                        &Step::Overlapping((start, Bound::Unbounded)),
                        &mut table,
                        &mut twin,
                    );
                    assert_same(&table, &twin, keys.sample(random, 50));
                    remove_and_insert(&mut table, &mut twin, keys.sample(random, count / 10));
                    assert_same(
                        &RouteTable::new(twin.routes.clone()).unwrap(),
                        &twin,
                        keys.sample(random, 50),
                    );
                }
            }
        }
        assert_same(&table, &twin, &keys);
        assert_eq!(table.routes().len(), 1);
    }
}

/// Removes the routes of these keys, and then gives their ranges an owner again.
fn remove_and_insert<'a>(
    table: &mut RouteTable,
    twin: &mut Twin,
    keys: impl Iterator<Item = &'a Bytes>,
) {
    let mut removed = Vec::new();
    for key in keys {
        removed.extend(twin.lookup(key).cloned());
        take(&Step::Remove(key.clone()), table, twin);
    }
    assert_same(table, twin, removed.iter().map(|route| &route.start));
    for Route {
        start, end, group, ..
    } in removed
    {
        let range = (
            Bound::Included(start),
            end.map_or(Bound::Unbounded, Bound::Excluded),
        );
        take(&Step::Insert(range, group), table, twin);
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
    let routes = table.routes();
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
    let with =
        |route| RouteTable::new(sample().routes().cloned().chain([route]).collect()).unwrap_err();
    let errors = [
        with(route(9, "k", Some("l\n"), 1)),
        with(route(4, "", Some("a"), 1)),
        with(route(9, "b", Some("a"), 1)),
        sample().split("0").unwrap_err(),
        sample().split("m").unwrap_err(),
        sample().merge("a").unwrap_err(),
        sample().merge("m").unwrap_err(),
        sample().insert(.."b", 1).unwrap_err(),
        sample().set_group("b", 0).unwrap_err(),
        sample().set_state("b", 4.into()).unwrap_err(),
    ];
    insta::assert_snapshot!(errors.map(|error| error.to_string()).join("\n"), @r#"
    route 1 ("a".."m") overlaps route 9 ("k".."l\n")
    route 4 ("".."a") has the same id as route 4 ("t"..)
    route 9 ends at or before its start
    no route owns the key "0"
    the split key is a boundary of route 3
    no two routes meet at the key "a"
    route 1 ("a".."m") and route 3 ("m".."t") differ in group or state
    route 5 ("".."b") overlaps route 1 ("a".."m")
    route 1 has group 0, expected at least 1
    route 1 has state 4, expected 0 to 3
    "#);
}

#[test]
fn change_without_a_free_id_is_refused() {
    let routes = vec![route(1, "a", Some("m"), 1), route(u64::MAX, "m", None, 1)];
    let mut table = RouteTable::new(routes.clone()).unwrap();
    assert_eq!(
        table.split("g").unwrap_err(),
        Error::SplitRouteIdOverflow.into()
    );
    assert_eq!(table.merge("m").unwrap_err(), Error::RouteIdOverflow.into());
    assert_eq!(
        table.insert(.."a", 1).unwrap_err(),
        Error::RouteIdOverflow.into()
    );
    assert_eq!(table, RouteTable::new(routes).unwrap());
}

#[test]
fn id_of_a_parent_is_not_used_again() {
    let child = Route {
        parent: Some(9),
        ..route(1, "m", None, 1)
    };
    let mut table = RouteTable::new(vec![child]).unwrap();
    assert_eq!(table.insert(.."m", 1).unwrap().id, 10);
}

#[test]
fn tables_differ_by_their_routes_and_their_next_id() {
    let mut emptied = split_at(&[]);
    emptied.remove("");
    let mut moved = sample();
    moved.set_group("a", 9).unwrap();
    assert_distinct(&[
        RouteTable::new(Vec::new()).unwrap(),
        emptied,
        split_at(&[]),
        sample(),
        moved,
    ]);
}
