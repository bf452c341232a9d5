//! Benchmarks the checker's public API against the faster of stateright's BFS and DFS, and against Spin.
//!
//! Concord runs with its default safeguards. It and stateright use mimalloc, as the command does, and check the same
//! safety properties; Spin checks none. After `cargo bench --bench checker --`:
//!
//! - `goals` measures and saves the goals.
//! - `NAME` measures the spaces that have `NAME` in their name, and saves nothing.
//! - `tenfold`, or a name such as `tenfold/plain`, measures much larger spaces once, in memory and on disk.
//! - `--search SPACE ENGINE [THREADS [MIB]]` makes one search in this process, as a profiler needs it. `SPACE` is the
//!   start of a name. `ENGINE` is `concord`, `declared`, `failfast`, `breadthfirst`, `depthfirst`, `checkpoint`, `disk`,
//!   `limit`, `bfs`, `dfs` or `spin`. `MIB` is the memory limit of `disk`.

mod cost;
mod growth;
mod limit;
mod models;
mod search;
mod spaces;
mod table;

use criterion::criterion_group;
use mimalloc::MiMalloc;

use search::Engine;
use spaces::{SPACES, Space, TENFOLD};
use support::cpu::CpuTime;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

type Criterion = criterion::Criterion<CpuTime>;

criterion_group! {
    name = benches;
    // A search has threads of its own.
    config = support::groups::configured(CpuTime::Process);
    targets = growth::grown
}

fn main() {
    if cfg!(not(target_os = "linux")) {
        println!("skipped: this bench reads /proc");
        return;
    }
    if cost::answer() || !support::is_bench() {
        return;
    }
    support::measure("checker", |goals| table::measure(goals, ""));
    if let [name] = &support::arguments()[..] {
        if name.starts_with("tenfold") {
            let spaces = TENFOLD.iter().filter(|space| space.name.starts_with(name));
            spaces.for_each(compare_with_disk);
        } else if SPACES.iter().any(|space| space.name.contains(name)) {
            support::repeat("checker", |goals| table::measure(goals, name));
        }
    }
    support::groups::run(benches);
}

/// Prints the costs of a search in memory and of one on disk.
fn compare_with_disk(space: &Space) {
    let name = space.name;
    let places = [("in memory", Engine::Concord), ("on disk", Engine::Disk)];
    let [in_memory, on_disk] = places.map(|(place, engine)| {
        let cost = cost::ask(name, engine.into()).expect("only Spin can be missing");
        println!("{name}, {place}: {cost}");
        cost.states
    });
    assert_eq!(in_memory, on_disk, "{name}");
}
