//! Times a message through an `Inbox` on one thread, by the capacity. The bench `broadcast_operations` has the baselines.

use std::hint::black_box;
use std::num::NonZeroU64;

use concord_broadcast::Inbox;
use criterion::{BenchmarkId, Criterion, criterion_group};
use support::cpu::CpuTime;
use support::groups::SIZES;

/// A message that is as large as a `Vec` but does not allocate.
type Message = [u64; 3];

const MESSAGE: Message = [1; 3];

fn full_inbox(capacity: usize) -> Inbox<Message> {
    let inbox = Inbox::with_capacity(NonZeroU64::new(capacity as u64).expect("it is not 0"));
    for _ in 0..capacity {
        inbox.receive(MESSAGE);
    }
    inbox
}

fn messages(criterion: &mut Criterion<CpuTime>) {
    let mut group = criterion.benchmark_group("broadcast/message");
    for capacity in SIZES {
        let inbox = full_inbox(capacity);
        group.bench_function(BenchmarkId::new("into a full inbox", capacity), |b| {
            b.iter(|| inbox.receive(black_box(MESSAGE)));
        });
        group.bench_function(BenchmarkId::new("out and in", capacity), |b| {
            b.iter(|| {
                let taken = inbox.blocking_take().expect("the inbox is open");
                inbox.receive(black_box(taken.message));
            });
        });
    }
    group.finish();
}

criterion_group! {
    name = benches;
    config = support::groups::configured(CpuTime::Thread);
    targets = messages
}

fn main() {
    support::groups::run(benches);
}
