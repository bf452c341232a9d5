//! Benchmarks interval sets against upstream's linear scan of a vector, and as they grow. The bench
//! `pullsync_operations` compares them with the sets of other crates.
//!
//! The linear scan does less: it has no start limit, keeps no count, accepts inverted ranges, and overflows at 0 and
//! `u64::MAX`.

use std::hint::black_box;

use concord_goals::Bound::AtLeast;
use concord_pullsync::IntervalSet;
use criterion::{BenchmarkId, Throughput};
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use support::Goals;
use support::groups::SIZES;
use support::rounds::Rounds;

use super::{CONCORD, Criterion};

type Range = (u64, u64);

const LINEAR: &str = "linear scan of one vector";

fn built(added: &[Range]) -> IntervalSet {
    let mut set = IntervalSet::new(1);
    for (from, to) in added {
        set.add(*from, *to).expect("it is not inverted");
    }
    set
}

fn built_by_scans(added: &[Range]) -> Vec<Range> {
    let mut ranges: Vec<Range> = Vec::new();
    for &(from, to) in added {
        let Some(first) = ranges.iter().position(|range| range.1 >= from - 1) else {
            ranges.push((from, to));
            continue;
        };
        let behind = ranges[first..].iter().position(|range| range.0 > to + 1);
        let last = first + behind.unwrap_or(ranges.len() - first);
        if first == last {
            ranges.insert(first, (from, to));
        } else {
            ranges[first] = (ranges[first].0.min(from), ranges[last - 1].1.max(to));
            ranges.drain(first + 1..last);
        }
    }
    ranges
}

/// Adds consecutive ranges as synchronization is assumed to: in order, or shuffled within groups of sixteen.
pub(super) fn goals(goals: &mut Goals) {
    for (count, order, group) in [
        (100, "nearly in order", 16),
        (1_000, "nearly in order", 16),
        (10_000, "nearly in order", 16),
        (1_000_000, "nearly in order", 16),
        (1_000, "in order", 1),
    ] {
        let mut random = ChaCha8Rng::seed_from_u64(3);
        let mut added = Vec::from_iter((0..count).map(|at| (8 * at + 1, 8 * at + 8)));
        for group in added.chunks_mut(group) {
            group.shuffle(&mut random);
        }
        assert!(built(&added).ranges().eq(built_by_scans(&added)));

        let mut rounds = Rounds::default();
        rounds.add(CONCORD, || built(black_box(&added)));
        rounds.add(LINEAR, || built_by_scans(black_box(&added)));
        let what = format!("{count} additions, {order}");
        goals.record(
            "I4",
            &what,
            AtLeast(0.9),
            [CONCORD, LINEAR],
            &rounds.measure(),
        );
    }
}

/// Measures the cost of adding a range and of finding a gap as a set grows. Its N ranges start anywhere below 16 N.
pub(super) fn grown(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("pullsync/growth");
    for size in SIZES {
        let id = |operation| BenchmarkId::new(operation, size);
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let starts = 1..=16 * size as u64;
        let added = Vec::from_iter((0..size).map(|_| {
            let from = random.random_range(starts.clone());
            (from, from + random.random_range(0..16))
        }));
        group.throughput(Throughput::Elements(size as u64));
        group.bench_function(id("addition, by ranges"), |b| {
            b.iter(|| built(black_box(&added)));
        });

        let set = built(&added);
        let points = Vec::from_iter((0..4_096).map(|_| random.random_range(starts.clone())));
        group.throughput(Throughput::Elements(points.len() as u64));
        group.bench_function(id("gap, by ranges"), |b| {
            b.iter(|| {
                points
                    .iter()
                    .for_each(|point| _ = black_box(set.gap_from(*point)))
            });
        });
    }
    group.finish();
}
