//! Benchmarks looking up the route that owns a key, for several table sizes and both key shapes. Results are compared
//! before anything is timed.
//!
//! The baselines do less: `rangemap` and `blart` are not shared between threads, so their tables cannot be replaced
//! concurrently. `blart` also requires that no key is a prefix of another, so it gets fixed-length keys here and could
//! not serve a real catalog.

use std::cell::RefCell;
use std::hint::black_box;

use bytes::Bytes;
use concord_base::sync::Published;
use concord_catalog::Route;
use concord_catalog::engine::EngineRoute;
use concord_catalog::engine::table::owner;
use concord_catalog::shell::SharedEngine;
use concord_goals::Bound::{AtLeast, AtMost};
use criterion::{BenchmarkGroup, BenchmarkId, Throughput};
use support::Goals;
use support::cpu::CpuTime;
use support::rounds::Rounds;

use super::CONCORD;
use super::tables::{Limit, Locked, Ours, Ranges, Shape, Table, Tree, asked, numbers, routes};

type Criterion = super::Criterion;

const SHARED: &str = "concord, without a reader";
const LOCKED: &str = "RwLock<Vec>, binary search";
const BTREE: &str = "RwLock<BTreeMap>";
const RANGEMAP: &str = "rangemap 1.10.1";
const BLART: &str = "blart 0.6.0";
const NUMBERS: &str = "limit: Eytzinger over u64";

/// The number of keys to look up: enough that a table larger than the CPU caches does not stay cached.
const ASKED: usize = 1 << 18;
pub(super) const AT_ONCE: usize = 1 << 10;

pub(super) fn goals(goals: &mut Goals) {
    for count in [1_000, 100_000, 1_000_000] {
        lookups::<[u8; 16]>(goals, count);
        lookups::<[u8; 28]>(goals, count);
        published(goals, count);
    }
}

fn answers<K>(table: &impl Table<K>, asked: &[K]) -> Vec<Option<u64>> {
    asked.iter().map(|key| table.owner(key)).collect()
}

/// Returns a closure that looks up the next batch of keys on each call, and returns a checksum of the results.
pub(super) fn look<'a, T>(
    asked: &'a [T],
    answer: impl Fn(&T) -> u64 + 'a,
) -> impl FnMut() -> u64 + 'a {
    let mut groups = asked.chunks(AT_ONCE).cycle();
    move || {
        let keys = groups.next().expect("they begin anew");
        keys.iter().fold(0, |sum, key| sum ^ answer(black_box(key)))
    }
}

fn looked_up<'a, K>(
    table: &'a impl Table<K>,
    asked: &'a [K],
    expected: &[Option<u64>],
) -> impl FnMut() -> u64 + 'a {
    assert!(answers(table, asked) == expected);
    look(asked, |key| table.owner(key).unwrap_or_default())
}

/// The name of a table, and a closure that looks up a batch of keys in it.
type Lookups<'a> = (&'static str, &'a mut dyn FnMut() -> u64);

/// Builds every table with `count` routes, and passes their lookups to `measure`.
fn with_tables<K: Shape, R>(count: usize, measure: impl FnOnce([Lookups<'_>; 7]) -> R) -> R {
    let table = routes::<K>(count);
    let asked: &[K] = &asked(&table, ASKED);
    let all = Bytes::from(
        asked
            .iter()
            .flat_map(|key| key.bytes().to_vec())
            .collect::<Vec<u8>>(),
    );
    let slices: Vec<Bytes> = all
        .chunks(K::SMALLEST.bytes().len())
        .map(|key| all.slice_ref(key))
        .collect();
    let ours = <Ours as Table<K>>::of(&table);
    let shared = <SharedEngine as Table<K>>::of(&table);
    let locked = <Locked as Table<K>>::of(&table);
    let tree = <Tree as Table<K>>::of(&table);
    let ranges = Ranges::of(&table);
    let blart: blart::TreeMap<K, _> = Table::of(&table);
    let limit = Limit::of(count);
    let numbers = numbers(ASKED);
    let expected = answers::<K>(&locked, asked);

    measure([
        (CONCORD, &mut looked_up(&ours, asked, &expected)),
        (SHARED, &mut looked_up(&shared, asked, &expected)),
        (LOCKED, &mut looked_up(&locked, asked, &expected)),
        (BTREE, &mut looked_up(&tree, asked, &expected)),
        (RANGEMAP, &mut looked_up(&ranges, &slices, &expected)),
        (BLART, &mut looked_up(&blart, asked, &expected)),
        (
            NUMBERS,
            &mut look(&numbers, |number| limit.search(*number) as u64),
        ),
    ])
}

/// Times the lookups in every table.
pub(super) fn compared(criterion: &mut Criterion) {
    fn time<K: Shape>(group: &mut BenchmarkGroup<'_, CpuTime>, count: usize) {
        with_tables::<K, _>(count, |tables| {
            for (name, lookups) in tables {
                let id = BenchmarkId::new(name, format!("{count} routes, {}", K::NAME));
                group.bench_function(id, |b| b.iter(&mut *lookups));
            }
        });
    }
    let mut group = criterion.benchmark_group("catalog/lookup");
    group.throughput(Throughput::Elements(AT_ONCE as u64));
    for count in [1_000, 100_000] {
        time::<[u8; 16]>(&mut group, count);
        time::<[u8; 28]>(&mut group, count);
    }
    group.finish();
}

fn lookups<K: Shape>(goals: &mut Goals, count: usize) {
    let group = with_tables::<K, _>(count, |tables| {
        let mut rounds = Rounds::default();
        for (name, lookups) in tables {
            rounds.add(name, lookups);
        }
        rounds.measure()
    });

    let what = format!("{AT_ONCE} lookups, {count} routes, {}", K::NAME);
    let [locked, blart, rangemap, limit] = match count {
        1_000 => [2.0, 1.4, 2.8, 6.0],
        100_000 => [5.0, 1.4, 3.0, 3.5],
        _ => [4.0, 1.05, 2.3, 3.0],
    };
    for (id, bound, peer) in [
        ("R1", AtLeast(locked), LOCKED),
        ("R2", AtLeast(blart), BLART),
        ("R3", AtLeast(rangemap), RANGEMAP),
        ("R4", AtMost(limit), NUMBERS),
    ] {
        goals.record(id, &what, bound, [CONCORD, peer], &group);
    }
    let what = format!("{what}, without a `Reader`");
    goals.record("R2", &what, AtLeast(1.0), [SHARED, BLART], &group);
    println!("     {BTREE}: {}", group[BTREE]);
}

/// Measures the cost of making a route list replaceable, by comparing a published list with an unshared one.
fn published(goals: &mut Goals, count: usize) {
    const HELD: &str = "published Vec, binary search";
    const CACHED: &str = "published Vec, kept";
    const ALONE: &str = "limit: the same Vec, unshared";
    type Key = [u8; 16];
    let table = routes::<Key>(count);
    let asked: &[Key] = &asked(&table, ASKED);
    let alone: &Vec<EngineRoute> = &table.iter().map(EngineRoute::from).collect();
    let published = &Published::new(alone.clone());
    let cached = RefCell::new(published.cached());
    let find = |routes: &[EngineRoute], key: &Key| {
        let found = owner(routes, key);
        found.map_or(0, |at| routes[at].id)
    };
    let mut rounds = Rounds::default();
    rounds.add(HELD, look(asked, |key| find(&published.load(), key)));
    rounds.add(
        CACHED,
        look(asked, |key| find(cached.borrow_mut().load(), key)),
    );
    rounds.add(ALONE, look(asked, |key| find(black_box(alone), key)));
    let group = rounds.measure();
    let what = format!("{AT_ONCE} lookups, {count} routes");
    for name in [HELD, CACHED] {
        let what = format!("{what}, {name}");
        goals.record("R5", &what, AtMost(1.2), [name, ALONE], &group);
    }
}

/// Times validating and installing a snapshot's table, which is the work that readers are spared.
pub(super) fn built(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("catalog/snapshot");
    for count in [1_000, 100_000] {
        applied(&mut group, "16 random bytes", &routes::<[u8; 16]>(count));
        applied(&mut group, "tenants and users", &routes::<[u8; 28]>(count));
    }
    group.finish();
}

fn applied(group: &mut BenchmarkGroup<'_, CpuTime>, shape: &str, table: &[Route]) {
    group.throughput(Throughput::Elements(table.len() as u64));
    let engine = <SharedEngine as Table<[u8; 16]>>::of(table);
    let mut version = engine.version();
    assert_eq!(engine.stats().len(), table.len());
    group.bench_function(BenchmarkId::new(shape, table.len()), |b| {
        b.iter(|| {
            version += 1;
            engine.apply_snapshot(version, black_box(table))
        });
    });
}
