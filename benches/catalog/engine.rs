//! Times the shared engine: lookups, the counting of accesses, and the installation of a snapshot.

use std::hint::black_box;

use bytes::Bytes;
use concord_catalog::shell::SharedEngine;
use concord_catalog::{EngineOptions, Level, Route, Settings};
use criterion::{Bencher, BenchmarkId, Throughput};
use support::cpu::CpuTime;
use support::groups::SIZES;

use crate::Criterion;
use crate::tables::{keys, routes};

/// The number of keys to look up: enough that a table larger than the CPU caches does not stay cached.
const KEYS: usize = 1 << 18;

/// The number of keys in one iteration.
const BATCH: usize = 1 << 10;

/// Returns an engine that has `routes` as version 1.
fn engine_with(routes: &[Route]) -> SharedEngine {
    let engine = SharedEngine::new(Settings::strict(Level::One), EngineOptions::default());
    engine.apply_snapshot(1, routes).expect("they are valid");
    engine
}

/// Times `request` on the next batch of keys in each iteration.
fn time_batches<R>(
    bencher: &mut Bencher<'_, CpuTime>,
    keys: &[Bytes],
    mut request: impl FnMut(&[u8]) -> R,
) {
    let mut batches = keys.chunks(BATCH).cycle();
    bencher.iter(|| {
        for key in batches.next().expect("there are keys") {
            black_box(request(key));
        }
    });
}

pub(crate) fn lookups(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("catalog/lookup");
    group.throughput(Throughput::Elements(BATCH as u64));
    let keys = keys(KEYS);
    for size in SIZES {
        let engine = engine_with(&routes(size));
        group.bench_function(BenchmarkId::new("by the engine", size), |b| {
            time_batches(b, &keys, |key| engine.lookup(key).map(|found| found.id()));
        });
        let mut reader = engine.reader();
        group.bench_function(BenchmarkId::new("by a reader", size), |b| {
            time_batches(b, &keys, |key| reader.lookup(key).map(|found| found.id()));
        });
        let mut accessor = engine.accessor();
        group.bench_function(BenchmarkId::new("counting the access", size), |b| {
            time_batches(b, &keys, |key| accessor.record(key).map(|found| found.id()));
        });
    }
    group.finish();
}

/// Times validating and installing a snapshot's table.
pub(crate) fn snapshots(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("catalog/snapshot");
    for size in SIZES {
        let table = routes(size);
        let engine = engine_with(&table);
        let mut version = engine.version();
        group.throughput(Throughput::Elements(size as u64));
        group.bench_function(BenchmarkId::from_parameter(size), |b| {
            b.iter(|| {
                version += 1;
                engine.apply_snapshot(version, black_box(&table))
            });
        });
    }
    group.finish();
}
