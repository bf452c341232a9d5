//! Benchmarks the catalog's shared engine and its store. The bench `catalog_operations` has the plain type and the baselines.

mod durable;
mod engine;
mod tables;

use criterion::criterion_group;
use support::cpu::CpuTime;

type Criterion = criterion::Criterion<CpuTime>;

criterion_group! {
    name = benches;
    config = support::groups::configured(CpuTime::Thread);
    targets = engine::lookups, engine::snapshots, durable::saved, durable::synced
}

fn main() {
    support::groups::run(benches);
}
