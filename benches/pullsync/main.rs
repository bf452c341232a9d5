//! Benchmarks pullsync: interval sets, chunk validation and exchanges.

mod chunks;
mod exchange;
mod intervals;
mod sync;

use criterion::criterion_group;
use support::Goals;
use support::cpu::CpuTime;

type Criterion = criterion::Criterion<CpuTime>;

const CONCORD: &str = "concord";

fn goals(goals: &mut Goals) {
    intervals::goals(goals);
    chunks::goals(goals);
    exchange::goals(goals);
}

criterion_group! {
    name = benches;
    config = support::groups::configured(CpuTime::Thread);
    targets = intervals::grown, chunks::validated, exchange::exchanged, sync::synced
}

fn main() {
    support::measure("pullsync", goals);
    support::groups::run(benches);
}
