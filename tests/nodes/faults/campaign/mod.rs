//! Inflicts one seeded damage on each of many copies of a prepared store, and sorts the cases by the node's reaction.

mod case;
mod pair;

use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock};

use common::damage::Kind;
use common::{seed, sized};

use crate::systems::{Causal, Counter, Pullsync, System};
use crate::{catch, run_concurrently, seed_count};
use case::{Case, Reaction};
use pair::{Pair, Preparation};

/// Stores of a few dozen pages.
const SMALL: [Preparation; 4] = {
    let usual = Preparation {
        writes: 72,
        padding: 200,
        is_killed: false,
        has_local: false,
    };
    [
        usual,
        Preparation {
            is_killed: true,
            ..usual
        },
        Preparation {
            has_local: true,
            ..usual
        },
        Preparation {
            is_killed: true,
            has_local: true,
            writes: 24,
            ..usual
        },
    ]
};

/// A store that exceeds the 32 MiB of pages that a counter node caches by default. Each key takes a page of 8 KiB.
const LARGE: Preparation = Preparation {
    writes: 6000,
    padding: 4100,
    is_killed: false,
    has_local: false,
};

#[derive(Default)]
struct Summary {
    /// The number of cases with each reaction, by whether the node was running and by the kind of damage.
    table: BTreeMap<(bool, Kind), [usize; Reaction::ALL.len()]>,
    /// The number of cases with each remark.
    remarks: BTreeMap<&'static str, usize>,
    failed_seeds: Vec<u64>,
}

impl Summary {
    fn render(&self, name: &str) -> String {
        let mut text = format!("{name:24}  harmless  repaired   refused\n");
        let mut push_row = |label: &str, [harmless, repaired, refused]: [usize; 3]| {
            text += &format!("{label:24}{harmless:10}{repaired:10}{refused:10}\n");
        };
        for ((is_running, kind), counts) in &self.table {
            let state = if *is_running { "running" } else { "stopped" };
            push_row(&format!("{state}, {kind:?}"), *counts);
        }
        let total = |column: usize| self.table.values().map(|counts| counts[column]).sum();
        push_row("total", std::array::from_fn(total));
        for (remark, count) in &self.remarks {
            text += &format!("{count:6} {remark}\n");
        }
        text + &format!("{:6} failed\n", self.failed_seeds.len())
    }
}

/// Runs `count` cases. Consecutive seeds take turns among the preparations, and then among the values of `running`.
fn run<S: System>(name: &str, preparations: &[Preparation], running: &[bool], count: u64) {
    let originals: Vec<_> = preparations.iter().map(|_| OnceLock::new()).collect();
    let summary = Mutex::new(Summary::default());
    run_concurrently(seed()..seed() + count, |seed| {
        let index = seed as usize % preparations.len();
        let is_running = running[seed as usize / preparations.len() % running.len()];
        let preparation = preparations[index];
        let original = originals[index].get_or_init(|| Pair::<S>::prepare(preparation));
        let mut case = Case::new(original, seed);
        let outcome = catch(|| case.run(is_running));
        let mut summary = summary.lock().expect("not poisoned");
        match outcome {
            Ok((kind, reaction)) => {
                summary.table.entry((is_running, kind)).or_default()[reaction as usize] += 1;
                for remark in &case.remarks {
                    *summary.remarks.entry(remark).or_default() += 1;
                }
            }
            Err(violation) => {
                summary.failed_seeds.push(seed);
                let report = case.report();
                println!(
                    "{name}: CONCORD_SEED={seed} failed: {violation}\n{preparation:?}\n{report}"
                );
            }
        }
    });
    let summary = summary.into_inner().expect("not poisoned");
    println!("{}", summary.render(name));
    let failed = summary.failed_seeds;
    assert!(failed.is_empty(), "failed seeds: {failed:?}");
}

/// Runs the cases of small stores, and returns their number.
fn run_small<S: System>() -> u64 {
    let count = seed_count(sized(8, 24));
    run::<S>(S::NAME, &SMALL, &[false, true], count);
    count
}

#[test]
#[ignore = "long"]
fn counter_store_survives_damage() {
    // A large case costs as much as a hundred small ones.
    let large_count = run_small::<Counter>() / 200;
    if large_count > 0 {
        run::<Counter>("counter, large store", &[LARGE], &[true], large_count);
    }
}

#[test]
fn causal_store_survives_damage() {
    run_small::<Causal>();
}

#[test]
#[ignore = "long"]
fn pullsync_store_survives_damage() {
    run_small::<Pullsync>();
}
