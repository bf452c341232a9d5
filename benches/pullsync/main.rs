//! Benchmarks the validation of chunks, and a whole sync. The bench `pullsync_operations` has the interval sets.

mod chunks;
mod sync;

use criterion::criterion_group;
use support::cpu::CpuTime;

type Criterion = criterion::Criterion<CpuTime>;

criterion_group! {
    name = benches;
    config = support::groups::configured(CpuTime::Thread);
    targets = chunks::validated, sync::synced
}

fn main() {
    support::groups::run(benches);
}
