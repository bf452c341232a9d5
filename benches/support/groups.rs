//! Criterion benchmark groups with common settings.

use std::time::Duration;

use criterion::{BenchmarkGroup, Criterion};

use crate::cpu::CpuTime;

/// The input sizes of the benchmarks that measure growth.
pub const SIZES: [usize; 4] = [100, 1_000, 10_000, 100_000];

/// Returns a benchmark group with the common settings.
pub fn group<'a>(criterion: &'a mut Criterion<CpuTime>, name: &str) -> BenchmarkGroup<'a, CpuTime> {
    let mut group = criterion.benchmark_group(name);
    group.sample_size(15);
    group.warm_up_time(Duration::from_millis(300));
    group.measurement_time(Duration::from_millis(1500));
    // Criterion's default number of resamples would take three times as long as the measurement.
    group.nresamples(10_000);
    group
}

/// Runs `groups` and then writes the summary of all results, as criterion's own `main` does.
pub fn run(groups: fn()) {
    crate::enter_workspace();
    groups();
    Criterion::default().configure_from_args().final_summary();
}
