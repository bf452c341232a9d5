//! Benchmarks the hot paths of the counter's core, as nodes run them, but without sockets and files. The benches `node`
//! and `resp` include those.

mod baseline;
mod growth;
mod paths;
mod replica;

use criterion::criterion_group;
use mimalloc::MiMalloc;
use support::cpu::CpuTime;

/// The allocator of the command.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

type Criterion = criterion::Criterion<CpuTime>;

criterion_group! {
    name = benches;
    config = support::groups::configured(CpuTime::Thread);
    targets = paths::requests, paths::commits, paths::replication, growth::grown, baseline::compared
}

fn main() {
    support::measure("counter", baseline::goals);
    support::groups::run(benches);
}
