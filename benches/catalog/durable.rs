//! Benchmarks saves and a watcher's syncs on the in-memory store.

use std::hint::black_box;

use concord_catalog::durable::{Changes, SavePlan, changes_since};
use concord_catalog::store::Memory;
use concord_catalog::{Level, Route, Settings};
use criterion::{BatchSize, BenchmarkId, Throughput};

use super::Criterion;
use super::tables::routes;

const SETTINGS: Settings = Settings::strict(Level::Two);

/// Returns a store that holds `table` as version 1.
fn seeded(table: &[Route]) -> Memory {
    let mut store = Memory::default();
    save(&mut store, 0, table.to_vec());
    store
}

/// Saves `table` as the successor of version `expected`.
fn save(store: &mut Memory, expected: u64, table: Vec<Route>) {
    let plan = SavePlan::prepare(store, &SETTINGS, expected, table)
        .expect("the table is sound, and the next");
    let saved = plan
        .apply(store, &SETTINGS)
        .expect("nobody saved in between");
    assert_eq!(saved.version, expected + 1);
}

/// Returns a copy of `table` whose first route belongs to `group`.
fn changed(table: &[Route], group: u64) -> Vec<Route> {
    let mut table = table.to_vec();
    table[0].group = group;
    table
}

/// Times a save that changes one route, from the first read to the last write.
pub(super) fn saved(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("catalog/save");
    for count in [100, 10_000] {
        let table = routes(count);
        group.throughput(Throughput::Elements(count as u64));
        let id = BenchmarkId::new("one route changed", count);
        let store = seeded(&table);
        group.bench_function(id, |b| {
            b.iter_batched(
                || (store.clone(), changed(&table, 7)),
                |(mut store, table)| {
                    save(&mut store, 1, table);
                    store
                },
                BatchSize::LargeInput,
            );
        });
    }
    group.finish();
}

/// Times syncing by deltas against syncing by a whole snapshot.
pub(super) fn synced(criterion: &mut Criterion) {
    const VERSIONS: u64 = 128;
    let mut group = criterion.benchmark_group("catalog/changes");
    for count in [100, 10_000] {
        let table = routes(count);
        let mut store = seeded(&table);
        (1..VERSIONS).for_each(|version| save(&mut store, version, changed(&table, version)));
        for behind in [1, VERSIONS - 1] {
            let since = VERSIONS - behind;
            let asked = || changes_since(black_box(&store), since, VERSIONS as i64, &SETTINGS);
            assert!(
                matches!(asked(), Ok(Changes::Deltas(deltas)) if deltas.len() as u64 == behind)
            );
            group.bench_function(BenchmarkId::new(format!("{behind} versions"), count), |b| {
                b.iter(asked)
            });
        }
        let reset = || concord_catalog::durable::snapshot(black_box(&store), &SETTINGS);
        assert!(reset().is_ok_and(|snapshot| snapshot.routes.len() == count));
        group.bench_function(BenchmarkId::new("a snapshot", count), |b| b.iter(reset));
    }
    group.finish();
}
