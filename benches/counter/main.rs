//! Benchmarks the counter in layers: the counts that threads share, and the process that nodes run.
//! Nothing here uses a socket or a file. The bench `resp` has the running node, and `counter_operations` the plain type.

mod baselines;
mod growth;
mod layers;
mod node;
mod shared;
mod steps;
mod workload;

use layers::Ratios;
use mimalloc::MiMalloc;
use support::cpu::CpuTime;

/// The allocator of the command.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

type Criterion = criterion::Criterion<CpuTime>;

fn main() {
    let mut selected = Vec::new();
    support::groups::run(|| {
        let mut criterion = support::groups::configured(CpuTime::Thread).configure_from_args();
        selected = layers::time(&mut criterion);
        steps::time(&mut criterion);
        growth::grown(&mut criterion);
    });
    if !support::is_bench() || support::is_profiled() {
        return;
    }
    // No benchmark of criterion matches this filter, which stands for the whole table of ratios.
    if support::arguments() == ["goals"] {
        selected = layers::all();
    }
    let mut ratios = Ratios::default();
    // A ratio depends on where the counters lie in memory, so each run builds them anew.
    for _ in 0..support::RUNS {
        ratios.measure(&selected);
    }
    ratios.print();
}
