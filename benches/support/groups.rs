//! The common settings of criterion's benchmarks.

use std::time::Duration;

use criterion::Criterion;

use crate::cpu::CpuTime;

/// The input sizes of the benchmarks that measure growth.
pub const SIZES: [usize; 4] = [100, 1_000, 10_000, 100_000];

/// Returns a criterion with short default runs. A group must not set these options, because its settings would override
/// the command line.
pub fn configured(clock: CpuTime) -> Criterion<CpuTime> {
    Criterion::default()
        .with_measurement(clock)
        .sample_size(15)
        .warm_up_time(Duration::from_millis(300))
        .measurement_time(Duration::from_millis(1500))
        // Criterion's default number of resamples would take three times as long as the measurement.
        .nresamples(10_000)
}

/// Runs `groups` and then writes the summary of all results, as criterion's own `main` does.
pub fn run(groups: impl FnOnce()) {
    crate::enter_workspace();
    groups();
    Criterion::default().configure_from_args().final_summary();
}
