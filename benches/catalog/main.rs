//! Benchmarks the catalog: lookups, reads concurrent with a writer, access counting, snapshots, saves and deltas.
//!
//! The argument `threads` measures only the goals with two threads, which need an idle machine.

mod accesses;
mod durable;
mod growth;
mod lookups;
mod readers;
mod tables;

use criterion::criterion_group;
use support::Goals;
use support::cpu::CpuTime;

type Criterion = criterion::Criterion<CpuTime>;

const CONCORD: &str = "concord";

fn goals(goals: &mut Goals) {
    lookups::goals(goals);
    two_threads(goals);
}

fn two_threads(goals: &mut Goals) {
    readers::goals(goals);
    accesses::goals(goals);
}

criterion_group! {
    name = benches;
    config = support::groups::configured(CpuTime::Thread);
    targets = growth::grown, lookups::compared, lookups::built, durable::saved, durable::synced
}

fn main() {
    if support::arguments() == ["threads"] {
        support::repeat("catalog", two_threads);
        return;
    }
    support::measure("catalog", goals);
    support::groups::run(benches);
}
