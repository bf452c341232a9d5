//! The checker against stateright's breadth-first search and Spin, over the same spaces.
//!
//! Not quite like for like: stateright judges the safety claims only, where concord judges liveness
//! under fairness as well and keeps every edge for it; Spin judges nothing. `cargo bench --bench checker
//! -- NAME` measures what has `NAME` in its name, and leaves the goals of the last full run.

#[path = "common/mod.rs"]
#[allow(dead_code, reason = "each bench takes what it needs")]
mod common;
#[path = "common/groups.rs"]
#[allow(dead_code, reason = "sizes are numbers of states here")]
mod groups;
#[path = "checker/growth.rs"]
mod growth;
#[path = "common/memory.rs"]
mod memory;
#[path = "checker/search.rs"]
mod search;
#[path = "checker/spaces.rs"]
mod spaces;

use ::common::classics;
use concord::goals::Bound::{AtLeast, AtMost};
use concord::goals::{Bound, Run};

use criterion::criterion_group;
use rustix::time::ClockId;

use common::Goals;
use common::cpu::CpuTime;
use search::{Cost, Engine, Quantity};
use spaces::{SPACES, Space};

type Criterion = criterion::Criterion<CpuTime>;

/// Larger spaces are searched by two threads too.
const LARGE: usize = 500_000;

/// In larger ones the memory is that of the states, not that of the program.
const HUGE: usize = 1_000_000;

criterion_group! {
    name = benches;
    // A search has threads of its own.
    config = criterion::Criterion::default().with_measurement(CpuTime(ClockId::ProcessCPUTime));
    targets = growth::grown
}

fn main() {
    if search::answer() || !common::is_bench() {
        return;
    }
    common::measure("checker", |goals| compare_all(goals, &SPACES));
    if let [name] = &common::arguments()[..] {
        let mut spaces = SPACES.to_vec();
        spaces.retain(|space| space.name.contains(name.as_str()));
        if !spaces.is_empty() {
            common::repeat("checker", |goals| compare_all(goals, &spaces));
        }
    }
    groups::run(benches);
}

fn compare_all(goals: &mut Goals, spaces: &[Space]) {
    spaces.iter().for_each(|space| compare(goals, space));
}

/// Makes every search of this space once.
fn compare(goals: &mut Goals, space: &Space) {
    let name = space.name;
    let search = |engine, threads| {
        let cost = search::ask(name, engine, threads);
        cost.expect("both are part of this program")
    };
    let one = [Engine::Concord, Engine::Stateright].map(|engine| search(engine, 1));
    let [concord, stateright] = &one;
    let (id, bound) = space.goal;
    record(
        goals,
        id,
        name,
        AtLeast(bound),
        Quantity::Cpu,
        [concord, stateright],
    );
    if space.has_promela() {
        match search::ask(name, Engine::Spin, 1) {
            Some(spin) => record(
                goals,
                "S5",
                name,
                AtLeast(5.0),
                Quantity::Cpu,
                [concord, &spin],
            ),
            None => println!("{}", classics::promela::INSTALL),
        }
    }
    if concord.states > LARGE {
        let two = [Engine::Concord, Engine::Stateright].map(|engine| search(engine, 2));
        let what = format!("{name}, two threads");
        record(
            goals,
            "S6",
            &what,
            AtLeast(8.0),
            Quantity::Wall,
            [&two[0], &two[1]],
        );
    }
    if concord.states > HUGE {
        let what = format!("{name}, memory");
        record(
            goals,
            "S7",
            &what,
            AtMost(0.3),
            Quantity::Memory,
            [concord, stateright],
        );
    }
}

fn record(
    goals: &mut Goals,
    id: &str,
    what: &str,
    bound: Bound,
    quantity: Quantity,
    [concord, peer]: [&Cost; 2],
) {
    assert_eq!(concord.states, peer.states, "{what}: {}", peer.engine);
    let both = [concord, peer].map(|cost| quantity.of(cost));
    let shown = both.map(|amount| quantity.show(amount));
    let (states, engine) = (concord.states, peer.engine);
    println!(
        "{id:4} {what}, {states} states: {} / {engine}: {}",
        shown[0], shown[1]
    );
    let is_valid = quantity.is_told_by(concord) && quantity.is_told_by(peer);
    let run = Run {
        ratio: is_valid.then(|| bound.ratio(both[0], both[1])),
        samples: None,
    };
    goals.push(id, what, bound, &engine.to_string(), run);
}
