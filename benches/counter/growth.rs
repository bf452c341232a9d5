//! Measures the cost of counting as the counter grows.

use concord_counter::shell::Live;
use concord_counter::transfer::{Entries, Version};
use criterion::{BatchSize, BenchmarkId};
use support::groups::SIZES;

use super::Criterion;

pub(crate) fn grown(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("counter/growth");
    for size in SIZES {
        let id = |operation| BenchmarkId::new(operation, size);

        let keys: Vec<String> = (0..size).map(|key| format!("/LIKES/INCR/t{key}")).collect();
        let live = Live::new();
        let mut writer = live.writer();
        keys.iter()
            .for_each(|key| writer.increment(key).expect("the key is valid"));
        let mut next = keys.iter().cycle();
        group.bench_function(id("increment by a data key, by keys"), |b| {
            b.iter(|| {
                writer
                    .increment(next.next().expect("they begin anew"))
                    .expect("the key is valid")
            });
        });

        let entries = |total| -> Entries {
            let keys = (0..size).map(|generation| format!("/STATS/incr/k/a/{generation:032x}"));
            keys.map(|key| {
                (
                    key,
                    Version {
                        priority: total,
                        total,
                    },
                )
            })
            .collect()
        };
        let pair = (entries(1), entries(2));
        group.bench_function(id("merge of newer entries, by sub-counters"), |b| {
            let merge =
                |(ours, theirs): &mut (Entries, Entries)| ours.merge(std::mem::take(theirs));
            b.iter_batched_ref(|| pair.clone(), merge, BatchSize::LargeInput);
        });
    }
    group.finish();
}
