//! Measures the cost of lookups and changes as the route table grows.

use std::hint::black_box;

use concord_catalog::shell::SharedEngine;
use criterion::{BenchmarkId, Throughput};
use support::groups::SIZES;

use super::durable::save_one;
use super::lookups::{AT_ONCE, look};
use super::tables::{Ours, Table, asked, routes};

type Criterion = super::Criterion;
type Key = [u8; 16];

pub(super) fn grown(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("catalog/growth");
    for size in SIZES {
        let id = |operation| BenchmarkId::new(operation, size);
        let table = routes::<Key>(size);

        let ours = <Ours as Table<Key>>::of(&table);
        let asked: Vec<Key> = asked(&table, 1 << 16);
        group.throughput(Throughput::Elements(AT_ONCE as u64));
        group.bench_function(id("lookup, by routes"), |b| {
            b.iter(look(&asked, |key| ours.owner(key).unwrap_or_default()));
        });

        let engine = <SharedEngine as Table<Key>>::of(&table);
        let mut version = engine.version();
        group.throughput(Throughput::Elements(1));
        group.bench_function(id("snapshot applied, by routes"), |b| {
            b.iter(|| {
                version += 1;
                engine.apply_snapshot(version, black_box(&table))
            });
        });

        group.bench_function(id("save that changes one, by routes"), save_one(&table));
    }
    group.finish();
}
