//! Times each operation of `RouteTable` beside a sorted `Vec`, a `BTreeMap`, `blart` and `rangemap`.

mod keys;
mod tables;

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::hint::black_box;

use bytes::Bytes;
use concord_catalog::{Route, RouteTable};
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;
use rangemap::RangeMap;
use support::rounds::Rounds;
use support::survey::{self, CONCORD, Survey};

use tables::{Table, sum, validated};

/// The number of keys that a row cycles through: too many for the branch predictor to learn.
const KEYS: usize = 1 << 16;

/// An operation on one key. Each leaves the ranges of a table as they were.
#[derive(Clone, Copy)]
enum Operation {
    Lookup,
    Overlapping,
    SplitAndMerge,
    SetGroup,
    RemoveAndInsert,
}

fn main() {
    survey::run("catalog_operations", |survey| {
        let random = &mut ChaCha8Rng::seed_from_u64(1);
        for (shape, key) in keys::SHAPES {
            for count in [10, 1_000, 100_000] {
                // The first route starts at the empty key, so `count` routes need `count - 1` starts. The other keys are
                // looked up.
                let keys = keys::distinct(key, count - 1 + KEYS, random);
                let (starts, keys) = keys.split_at(count - 1);
                let input = format!("{count} routes, {shape}");
                let routes = routes(starts);
                by_key(survey, &input, &routes, keys, random);
                after_changes(survey, &input, starts, keys);
                if shape == "paths" || count == 1_000 {
                    whole(survey, &input, &routes);
                }
            }
        }
    });
}

/// Returns routes that cover all keys, with these boundaries.
fn routes(starts: &[Bytes]) -> Vec<Route> {
    let mut starts = starts.to_vec();
    starts.sort();
    let copy = |key: &Bytes| Bytes::copy_from_slice(key);
    let ends = starts.iter().map(copy).map(Some).chain([None]);
    let ranges = [Bytes::new()]
        .into_iter()
        .chain(starts.iter().map(copy))
        .zip(ends);
    (1..)
        .zip(ranges)
        .map(|(id, (start, end))| Route::new(id, start, end, 1))
        .collect()
}

fn by_key(
    survey: &mut Survey,
    input: &str,
    routes: &[Route],
    keys: &[Bytes],
    random: &mut ChaCha8Rng,
) {
    let mut row = |name: &str, operation, routes: &[Route], keys: &[Bytes]| {
        survey.row(&format!("{name}, {input}"), |rounds| {
            compare(rounds, operation, RouteTable::of(routes), keys);
        });
    };
    row("lookup", Operation::Lookup, routes, keys);
    let popular =
        Vec::from_iter((0..KEYS).map(|_| Bytes::copy_from_slice(&keys[keys::zipf(KEYS, random)])));
    row("lookup of Zipf keys", Operation::Lookup, routes, &popular);
    // Without every second route, the table has gaps, in which keys are absent.
    let half = Vec::from_iter(routes.iter().step_by(2).cloned());
    let absent = Vec::from_iter(
        keys.iter()
            .filter(|key| half.lookup(key).is_none())
            .cloned(),
    );
    row("lookup of absent keys", Operation::Lookup, &half, &absent);
    row("split and merge", Operation::SplitAndMerge, routes, keys);
    row("set_group", Operation::SetGroup, routes, keys);
    row(
        "remove and insert",
        Operation::RemoveAndInsert,
        routes,
        keys,
    );
    // Each range reaches from one key to the next, and meets about four routes.
    let ranges = keys.iter().flat_map(|key| {
        let end = routes.get(routes.partition_point(|route| route.start <= key) + 3)?;
        Some([key.clone(), Bytes::copy_from_slice(&end.start)])
    });
    row(
        "overlapping",
        Operation::Overlapping,
        routes,
        &Vec::from_iter(ranges.flatten()),
    );
}

/// Times the growth of a table from one route, and lookups in the result after further changes.
fn after_changes(survey: &mut Survey, input: &str, starts: &[Bytes], keys: &[Bytes]) {
    fn grown<T: Table>(starts: &[Bytes]) -> T {
        let mut table = T::of(&routes(&[]));
        for (key, id) in starts.iter().zip((2..).step_by(2)) {
            table.split(key, id).expect("a new boundary");
        }
        table
    }
    survey.row(&format!("lookup after changes, {input}"), |rounds| {
        let mut table: RouteTable = grown(starts);
        for (old, new) in starts.iter().zip(keys).take(starts.len() / 2) {
            table.merge(old).expect("a boundary");
            table.split(new).expect("a new boundary");
        }
        compare(rounds, Operation::Lookup, table, &keys[starts.len() / 2..]);
    });
    // A sorted `Vec` would take a minute to grow to 100,000 routes.
    if starts.len() < 1_000 {
        survey.row(&format!("growth by splits, {input}"), |rounds| {
            fn add<'a, T: Table>(rounds: &mut Rounds<'a>, starts: &'a [Bytes]) {
                rounds.add(T::NAME, move || grown::<T>(starts));
            }
            add::<RouteTable>(rounds, starts);
            add::<Vec<Route>>(rounds, starts);
            add::<BTreeMap<_, _>>(rounds, starts);
            add::<blart::TreeMap<_, _>>(rounds, starts);
            add::<RangeMap<_, _>>(rounds, starts);
        });
    }
}

/// Adds `table` and a new table of each baseline with the same routes, and checks that they agree.
fn compare<'a>(
    rounds: &mut Rounds<'a>,
    operation: Operation,
    table: RouteTable,
    keys: &'a [Bytes],
) {
    let routes = Vec::from_iter(table.routes().cloned());
    let id = 1 + routes.iter().map(|route| route.id).max().unwrap_or(0);
    let results = [
        add(rounds, operation, table, id, keys),
        add(rounds, operation, Vec::of(&routes), id, keys),
        add(rounds, operation, BTreeMap::of(&routes), id, keys),
        add(rounds, operation, blart::TreeMap::of(&routes), id, keys),
        add(rounds, operation, RangeMap::of(&routes), id, keys),
    ];
    assert!(results.iter().all(|result| *result == results[0]));
}

/// Adds one table, whose next id is `id`. Returns its first results, and the routes of their keys afterwards.
fn add<'a, T: Table + 'a>(
    rounds: &mut Rounds<'a>,
    operation: Operation,
    mut table: T,
    mut id: u64,
    keys: &'a [Bytes],
) -> Vec<(Option<u64>, Option<Route>)> {
    let mut apply = move |table: &mut T, keys: &[Bytes]| {
        let key = &keys[0];
        match operation {
            Operation::Lookup => return table.lookup(key).map(|route| route.id),
            Operation::Overlapping => return Some(table.overlapping(key..&keys[1])),
            Operation::SetGroup => table.set_group(key, id)?,
            Operation::SplitAndMerge => {
                table.split(key, id)?;
                id += 2;
                table.merge(key, id)?;
            }
            Operation::RemoveAndInsert => {
                let route = table.remove(key)?;
                table.insert(&route, id)?;
            }
        }
        id += 1;
        Some(id)
    };
    let step = if matches!(operation, Operation::Overlapping) {
        2
    } else {
        1
    };
    let checked = keys.chunks(step).take(100);
    let results = checked
        .map(|keys| (apply(&mut table, keys), table.lookup(&keys[0]).cloned()))
        .collect();
    let mut at = 0;
    let mut next = move || {
        at = if at + step < keys.len() { at + step } else { 0 };
        &keys[at..]
    };
    match operation {
        // A call of `apply` would take as long as a lookup in a small table.
        Operation::Lookup => rounds.add(T::NAME, move || {
            table.lookup(&next()[0]).map(|route| route.id)
        }),
        _ => rounds.add(T::NAME, move || apply(&mut table, next())),
    }
    results
}

/// Times the operations on all routes. No map does these faster than a `Vec`.
fn whole(survey: &mut Survey, input: &str, routes: &[Route]) {
    const VEC: &str = <Vec<Route>>::NAME;
    let table = &RouteTable::of(routes);
    let twin = &RouteTable::of(routes);
    let list = &Vec::of(routes);
    let stored = &bincode::serialize(table).expect("it serializes");
    assert!(table.routes().eq(list) && bincode::serialize(list).is_ok_and(|it| it == *stored));
    let hasher = BuildHasherDefault::<DefaultHasher>::new();
    macro_rules! row {
        ($name:literal, $ours:expr, $theirs:expr) => {
            survey.row(&format!("{}, {input}", $name), |rounds| {
                rounds.add(CONCORD, || $ours);
                rounds.add(VEC, || $theirs);
            })
        };
    }
    row!(
        "new",
        RouteTable::new(routes.to_vec()),
        validated(routes.to_vec())
    );
    row!("clone", table.clone(), list.clone());
    row!("==", black_box(table) == twin, black_box(list) == routes);
    row!(
        "hash",
        hasher.hash_one(black_box(table)),
        hasher.hash_one(black_box(list))
    );
    row!(
        "routes",
        sum(black_box(table).routes()),
        sum(black_box(list))
    );
    row!(
        "serialize",
        bincode::serialize(table),
        bincode::serialize(list)
    );
    row!(
        "load",
        bincode::deserialize::<RouteTable>(stored),
        bincode::deserialize(stored).map(validated)
    );
}
