//! Benchmarks the catalog: lookups, reads concurrent with a writer, access counting, snapshots, saves and deltas.

mod accesses;
mod durable;
mod growth;
mod lookups;
mod readers;
mod tables;

use criterion::criterion_group;
use rustix::time::ClockId;

use support::Goals;
use support::cpu::CpuTime;

type Criterion = criterion::Criterion<CpuTime>;

const CONCORD: &str = "concord";

fn goals(goals: &mut Goals) {
    lookups::goals(goals);
    readers::goals(goals);
    accesses::goals(goals);
}

criterion_group! {
    name = benches;
    config = criterion::Criterion::default().with_measurement(CpuTime(ClockId::ThreadCPUTime));
    targets = growth::grown, lookups::built, durable::saved, durable::synced
}

fn main() {
    support::measure("catalog", goals);
    support::groups::run(benches);
}
