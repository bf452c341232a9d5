//! Benchmarks the checker's public API against the faster of stateright's BFS and DFS, on one thread.
//!
//! Concord runs with its default safeguards. Both check the same safety properties, and use mimalloc, as the command
//! does, unless the feature `system-allocator` is on. After `cargo bench --bench checker --`:
//!
//! - `NAME` measures only the spaces that have `NAME` in their name.
//! - `--search SPACE ENGINE` makes one search in this process, as a profiler needs it. `SPACE` is the start of a name.
//!   `ENGINE` is `concord`, `declared`, `failfast`, `bfs` or `dfs`.

mod cost;
mod models;
mod search;
mod spaces;

use support::{RUNS, Spread};

use cost::Cost;
use search::Engine;
use spaces::{SPACES, Space};

#[cfg(not(feature = "system-allocator"))]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() {
    if cfg!(not(target_os = "linux")) {
        println!("skipped: this bench reads /proc");
        return;
    }
    match &support::arguments()[..] {
        [flag, space, engine] if flag == cost::SEARCH => cost::search_and_print(space, engine),
        filters if support::is_bench() => {
            for space in SPACES {
                if filters.iter().all(|filter| space.name.contains(filter)) {
                    compare(space);
                }
            }
        }
        // A test run of this program measures nothing.
        _ => {}
    }
}

/// Prints the ratios of each of concord's engines on a space: the speed against the faster search of stateright, and the
/// memory against its DFS. Above 1, concord is better.
fn compare(space: &Space) {
    let mut speeds = vec![Vec::new(); space.engines.len()];
    let mut memories = speeds.clone();
    for _ in 0..RUNS {
        let bfs = Cost::measure(space, Engine::Bfs);
        let dfs = Cost::measure(space, Engine::Dfs);
        assert_eq!(bfs.states, dfs.states);
        for (index, engine) in space.engines.iter().enumerate() {
            let ours = Cost::measure(space, *engine);
            assert_eq!(ours.states, dfs.states);
            speeds[index].push(bfs.seconds.min(dfs.seconds) / ours.seconds);
            memories[index].push(dfs.mebibytes / ours.mebibytes);
        }
    }
    for ((engine, speeds), memories) in space.engines.iter().zip(speeds).zip(memories) {
        let speed = Spread::of(speeds).expect("there are runs");
        let memory = Spread::of(memories).expect("there are runs");
        println!("{}, {engine:?}: speed {speed}, memory {memory}", space.name);
    }
}
