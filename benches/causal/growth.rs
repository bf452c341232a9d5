//! Measures the cost of delivering a message as more messages are buffered, and as the group grows.

use std::hint::black_box;

use criterion::{BenchmarkId, Throughput};

use super::groups::{SIZES, group};
use super::histories::{Arrivals, Order};
use super::{Criterion, deliver};

/// The number of messages to deliver when the group size varies.
const MESSAGES: usize = 1_000;

pub(crate) fn grown(criterion: &mut Criterion) {
    let mut group = group(criterion, "causal/growth");
    for size in SIZES {
        // Every message is buffered until the last one arrives.
        let held = Arrivals::new(3, size, Order::Reversed);
        assert_eq!(deliver(&held).len(), size);
        group.throughput(Throughput::Elements(size as u64));
        let id = BenchmarkId::new("delivery, by messages held back", size);
        group.bench_function(id, |b| b.iter(|| deliver(black_box(&held))));

        // A clock has an entry for each member, and every message a clock.
        let members = size / 50;
        let grouped = Arrivals::new(members, MESSAGES, Order::Window(10));
        assert_eq!(deliver(&grouped).len(), MESSAGES);
        group.throughput(Throughput::Elements(MESSAGES as u64));
        let id = BenchmarkId::new("delivery, by members", members);
        group.bench_function(id, |b| b.iter(|| deliver(black_box(&grouped))));
    }
    group.finish();
}
