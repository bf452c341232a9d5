//! Measures the checker's cost per state as the state space grows.

use std::hint::black_box;

use classics::grid::Grid;
use concord_checker::engine::{Backend, Job, search_unaudited};
use concord_search::limits::Limits;
use concord_search::model::Description;
use criterion::{BenchmarkId, Throughput};

use super::Criterion;

/// The side length of each grid, and its approximate number of states.
const GRIDS: [(u32, usize); 4] = [
    (32, 1_000),
    (100, 10_000),
    (316, 100_000),
    (1_000, 1_000_000),
];

const JOB: Job<'_> = Job {
    model: "classics/model",
    variant: None,
};

pub(crate) fn grown(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("checker/growth");
    for (side, size) in GRIDS {
        let grid = Grid { side };
        let limits = Limits {
            threads: 1,
            ..Limits::default()
        };
        let states = u64::from(side).pow(2);
        group.throughput(Throughput::Elements(states));
        group.bench_function(
            BenchmarkId::new("state of a search, by states", size),
            |b| {
                b.iter(|| {
                    let model = Description::of(black_box(&grid));
                    let outcome = search_unaudited(&model, JOB, &limits, &Backend::Memory, &());
                    let run = outcome.expect("the search is in memory");
                    assert_eq!(run.states as u64, states);
                });
            },
        );
    }
    group.finish();
}
