//! Measures the cost of a message as channels hold more messages.

use std::hint::black_box;

use criterion::BenchmarkId;
use support::groups::SIZES;

use super::peers::Channel as _;
use super::{Concord, Criterion, message};

pub(crate) fn grown(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("broadcast/growth");
    for size in SIZES {
        let full = || {
            let channel = Concord::of(size);
            (0..size as u64).for_each(|number| channel.receive(message(number)));
            channel
        };
        let channel = full();
        let id = BenchmarkId::new("message into a full channel, by capacity", size);
        group.bench_function(id, |b| b.iter(|| channel.receive(black_box(message(1)))));

        let channel = full();
        let id = BenchmarkId::new("message out and in, by messages queued", size);
        group.bench_function(id, |b| {
            b.iter(|| {
                assert!(channel.try_next().is_some());
                channel.receive(black_box(message(1)));
            });
        });
    }
    group.finish();
}
