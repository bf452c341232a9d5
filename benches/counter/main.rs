//! Benchmarks the hot paths of the counter's core, as nodes run them, but without sockets and files. The benches `node`
//! and `resp` include those.

#[path = "../common/cpu.rs"]
mod cpu;
#[path = "../common/groups.rs"]
mod groups;
mod growth;
mod paths;
mod replica;

use criterion::criterion_group;
use rustix::time::ClockId;

use cpu::CpuTime;

type Criterion = criterion::Criterion<CpuTime>;

criterion_group! {
    name = benches;
    config = criterion::Criterion::default().with_measurement(CpuTime(ClockId::ThreadCPUTime));
    targets = paths::requests, paths::commits, paths::replication, growth::grown
}

/// The parts of the other benches' support code that `groups` needs.
mod common {
    pub(crate) use crate::cpu;

    /// Changes to the workspace root, so that all benches agree on a relative `CRITERION_HOME`.
    pub(crate) fn enter_workspace() {
        std::env::set_current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
            .expect("the workspace exists");
    }
}

fn main() {
    groups::run(benches);
}
