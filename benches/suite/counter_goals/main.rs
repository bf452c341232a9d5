//! Compares the counter's in-memory counts with other libraries, and benchmarks trace replay. The bench `counter` has
//! the hot paths of a node.

mod goals;

use std::io::Cursor;

use concord::systems::counter::replay::replay;
use concord::systems::replay::Outcome;
use concord_counter_models::workload::trace;
use criterion::{Throughput, criterion_group};
use serde_json::Value;

use support::cpu::CpuTime;

type Criterion = criterion::Criterion<CpuTime>;

/// Times replaying an in-memory trace, against only parsing its lines twice as replay does. Unlike a node,
/// `concord replay counter` runs the reference core for such a trace.
fn replays(criterion: &mut Criterion) {
    const STEPS: usize = 10_000;
    let trace = trace(1, 3, 100, STEPS);
    let read = || {
        let lines = trace.lines().chain(trace.lines());
        let objects = lines.map(serde_json::from_str::<Value>);
        objects.filter(|object| object.is_ok()).count()
    };
    let run = || replay(Cursor::new(&trace)).expect("memory can be read");
    let replayed = run();
    assert_eq!(replayed.outcome, Outcome::Conforms);
    // One line is the header.
    assert_eq!(2 * (replayed.steps as usize + 1), read());

    let mut group = criterion.benchmark_group("replay/steps");
    group.throughput(Throughput::Elements(replayed.steps));
    group.bench_function("concord", |b| b.iter(run));
    group.bench_function("limit: serde_json alone, twice", |b| b.iter(read));
    group.finish();
}

criterion_group! {
    name = benches;
    config = support::groups::configured(CpuTime::Thread);
    targets = replays
}

fn main() {
    support::measure("counter_goals", goals::measure);
    support::groups::run(benches);
}
