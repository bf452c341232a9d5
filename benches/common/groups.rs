//! Groups of criterion, all measured alike.

use std::time::Duration;

use criterion::{BenchmarkGroup, Criterion};

use crate::common::cpu::CpuTime;

/// What a growth begins with, and 10, 100 and 1000 times as much.
pub(crate) const SIZES: [usize; 4] = [100, 1_000, 10_000, 100_000];

/// A group of this name.
pub(crate) fn group<'a>(
    criterion: &'a mut Criterion<CpuTime>,
    name: &str,
) -> BenchmarkGroup<'a, CpuTime> {
    let mut group = criterion.benchmark_group(name);
    group.sample_size(15);
    group.warm_up_time(Duration::from_millis(300));
    group.measurement_time(Duration::from_millis(1500));
    // As many as criterion takes by itself are computed for three times as long as it measures here.
    group.nresamples(10_000);
    group
}

/// Runs groups as criterion's own `main` does: with an index of all that was ever measured.
pub(crate) fn run(groups: fn()) {
    crate::common::enter_workspace();
    groups();
    Criterion::default().configure_from_args().final_summary();
}
