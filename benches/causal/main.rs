//! Benchmarks causal delivery in the replica that nodes run. `crdts` does not implement delivery, so its clocks run
//! under upstream's algorithm, which rescans the receive log after each message.
//!
//! Both sides decode the same records: the baseline with the general decoder, and the replica with its faster one for
//! the canonical layout. The baseline does less: it has no incarnations, and keeps no delivered message for peers that
//! lack it. Neither writes to a disk. Results are compared before anything is timed.
//!
//! `CausalBuffer` decodes nothing, so there both sides take and drop messages that were built outside the timing.

mod histories;
mod naive;

use std::hint::black_box;
use std::time::Duration;

use concord_causal::{CausalBuffer, Node, Stamped};
use concord_goals::Bound::AtLeast;
use criterion::{BenchmarkId, Throughput, criterion_group};
use histories::Arrivals;
use mimalloc::MiMalloc;
use naive::{decoded, rescan};
use support::Goals;
use support::cpu::CpuTime;
use support::groups::SIZES;
use support::rounds::{Rounds, timed};

/// The allocator of the command.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

type Criterion = criterion::Criterion<CpuTime>;

const CONCORD: &str = "concord";
const BUFFER: &str = "concord CausalBuffer";
const CRDTS: &str = "rescan on crdts 7.3.2 `VClock`";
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

/// Returns the time in which a `CausalBuffer` delivers all messages, this many times.
fn time_buffer(arrivals: &Arrivals, runs: u64) -> Duration {
    let members = arrivals.receiver.settings().group.size();
    time_owned(&arrivals.stamped, runs, |messages: Vec<Stamped<usize>>| {
        let mut buffer = CausalBuffer::new(Node(0), members, 1);
        let received = messages.into_iter().map(|message| buffer.receive(message));
        received.map(|it| it.expect("a member sent it").len()).sum()
    })
}

/// Like [`time_buffer`], for the baseline.
fn time_rescan(arrivals: &Arrivals, runs: u64) -> Duration {
    time_owned(&Vec::from_iter(decoded(arrivals)), runs, rescan)
}

fn time_owned<M: Clone>(messages: &[M], runs: u64, deliver: impl Fn(Vec<M>) -> usize) -> Duration {
    let time = |_| {
        let owned = messages.to_vec();
        timed(|| assert_eq!(deliver(black_box(owned)), messages.len()))
    };
    (0..runs).map(time).sum()
}

/// Returns the histories to deliver, each with its goal's id and minimum ratio, and its name.
fn histories() -> Vec<((&'static str, f64), String, Arrivals)> {
    let mut histories = Vec::new();
    for (goal, window) in [(("V1", 0.7), 10), (("V2", 2.0), 1_000)] {
        for members in [3, 10, 30] {
            let arrivals = Arrivals::new(members, MESSAGES).shuffled(window);
            assert_eq!(
                [deliver(&arrivals), rescan(decoded(&arrivals))],
                [MESSAGES; 2]
            );
            let name = format!("window {window}, {members} members");
            histories.push((goal, name, arrivals));
        }
    }
    histories
}

fn goals(goals: &mut Goals) {
    for ((id, minimum), name, arrivals) in &histories() {
        let mut rounds = Rounds::few();
        rounds.add(CONCORD, || deliver(black_box(arrivals)));
        rounds.add(CRDTS, || rescan(decoded(black_box(arrivals))));
        let what = format!("delivery of 1,000 messages, {name}, `Replica::apply`");
        let bound = AtLeast(*minimum);
        goals.record(id, &what, bound, [CONCORD, CRDTS], &rounds.measure());

        let mut rounds = Rounds::few();
        rounds.add_timed(BUFFER, |runs| time_buffer(arrivals, runs));
        rounds.add_timed(CRDTS, |runs| time_rescan(arrivals, runs));
        let what = format!("delivery of 1,000 messages, {name}, `CausalBuffer`");
        goals.record(
            "V3",
            &what,
            AtLeast(1.5),
            [BUFFER, CRDTS],
            &rounds.measure(),
        );
    }
}

fn deliveries(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("causal/delivery");
    group.throughput(Throughput::Elements(MESSAGES as u64));
    for (_, name, arrivals) in &histories() {
        let id = |function| BenchmarkId::new(function, name);
        group.bench_function(id(CONCORD), |b| b.iter(|| deliver(black_box(arrivals))));
        group.bench_function(id(CRDTS), |b| {
            b.iter(|| rescan(decoded(black_box(arrivals))))
        });
    }
    group.finish();
}

fn buffers(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("causal/buffer");
    group.throughput(Throughput::Elements(MESSAGES as u64));
    for (_, name, arrivals) in &histories() {
        let id = |function| BenchmarkId::new(function, name);
        group.bench_function(id(BUFFER), |b| {
            b.iter_custom(|runs| time_buffer(arrivals, runs))
        });
        group.bench_function(id(CRDTS), |b| {
            b.iter_custom(|runs| time_rescan(arrivals, runs))
        });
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
    targets = growth, deliveries, buffers
}

fn main() {
    support::measure("causal", goals);
    support::groups::run(benches);
}
