//! Benchmarks causal delivery in the replica that nodes run, against the faster of two textbook buffers.
//!
//! Both sides decode the same records: the baselines with the general decoder, and the replica with its faster one for
//! the canonical layout. The baselines do less: they have no incarnations, and keep no delivered message for peers that
//! lack it. Neither side writes to a disk. Results are compared before anything is timed.

mod histories;
mod textbook;

use std::hint::black_box;
use std::ops::Deref;

use concord_causal::Clock;
use concord_causal::replica::PlainMessage;
use criterion::{BenchmarkId, Throughput, criterion_group};
use histories::Arrivals;
use mimalloc::MiMalloc;
use support::cpu::CpuTime;
use support::groups::SIZES;
use support::survey::{self, CONCORD, Survey};
use textbook::{LIST, List, Message, QUEUES, Queues};

/// The allocator of the command.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

type Criterion = criterion::Criterion<CpuTime>;

const MESSAGES: usize = 1_000;

/// Receives the messages one at a time, and returns the number of delivered messages.
fn deliver(arrivals: &Arrivals) -> usize {
    let mut replica = arrivals.receiver.clone();
    let commits = arrivals.updates.iter().filter_map(|update| {
        let commit = replica.apply(update.clone());
        commit.expect("a member sent it")
    });
    commits.map(|commit| commit.delivered.len()).sum()
}

/// A decoded vector clock, which the baselines read in place.
struct Stamp(Clock);

impl Deref for Stamp {
    type Target = [u64];

    fn deref(&self) -> &[u64] {
        self.0.entries()
    }
}

/// Like [`deliver`], for a baseline.
fn deliver_to<B>(
    arrivals: &Arrivals,
    new: impl Fn(usize) -> B,
    receive: impl Fn(&mut B, Message<Stamp>) -> Vec<usize>,
) -> usize {
    let group = &arrivals.receiver.settings().group;
    let mut buffer = new(group.size());
    let delivered = arrivals.updates.iter().map(|update| {
        let decoded = PlainMessage::decode(group, &update.messages()[0]);
        let decoded = decoded.expect("a member sent it");
        let message = Message {
            sender: decoded.sender.index(),
            clock: Stamp(decoded.stamp),
            payload: 0,
        };
        receive(&mut buffer, message).len()
    });
    delivered.sum()
}

type Deliver = fn(&Arrivals) -> usize;

const SIDES: [(&str, Deliver); 3] = [
    (CONCORD, deliver),
    (QUEUES, |it| deliver_to(it, Queues::new, Queues::receive)),
    (LIST, |it| deliver_to(it, List::new, List::receive)),
];

/// Returns the histories to deliver, each with its name.
fn histories() -> Vec<(String, Arrivals)> {
    let mut histories = Vec::new();
    for window in [10, 1_000] {
        for members in [3, 10, 30] {
            let arrivals = Arrivals::new(members, MESSAGES).shuffled(window);
            assert_eq!(SIDES.map(|(_, deliver)| deliver(&arrivals)), [MESSAGES; 3]);
            histories.push((format!("window {window}, {members} members"), arrivals));
        }
    }
    histories
}

fn compare_with_baselines(survey: &mut Survey) {
    for (name, arrivals) in &histories() {
        survey.row(&format!("ratio of 1,000 deliveries, {name}"), |rounds| {
            for (side, deliver) in SIDES {
                rounds.add(side, move || deliver(black_box(arrivals)));
            }
        });
    }
}

fn deliveries(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("causal/delivery");
    group.throughput(Throughput::Elements(MESSAGES as u64));
    for (name, arrivals) in &histories() {
        group.bench_function(name, |b| b.iter(|| deliver(black_box(arrivals))));
    }
    group.finish();
}

/// Times histories that arrive in reverse, so that almost every message waits for the last arrivals.
fn growth(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("causal/growth");
    for size in SIZES {
        let mut arrivals = Arrivals::new(3, size);
        arrivals.updates.reverse();
        assert_eq!(deliver(&arrivals), size);
        group.throughput(Throughput::Elements(size as u64));
        let id = BenchmarkId::new("delivery, by messages held back", size);
        group.bench_function(id, |b| b.iter(|| deliver(black_box(&arrivals))));
    }
    group.finish();
}

criterion_group! {
    name = benches;
    config = support::groups::configured(CpuTime::Thread);
    targets = growth, deliveries
}

fn main() {
    support::groups::run(benches);
    survey::run("causal", compare_with_baselines);
}
