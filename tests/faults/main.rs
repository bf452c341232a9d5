//! Seeded fault injection for counter, causal and pullsync nodes that run as processes.
//!
//! A seed determines a [`schedule`] of writes and faults, but not the timing of the processes. The [`cluster`] runs
//! the schedule on one of the [`systems`], and the [`oracle`] checks the outcome.
//!
//! | variable | effect |
//! |---|---|
//! | `CONCORD_SEED` | the first seed |
//! | `CONCORD_SOAK=1` | 200 seeds for each system |
//! | `CONCORD_BINARY` | the binary to test, instead of this build |
//! | `CONCORD_TIMEOUT` | the seconds that nodes get to converge |

// Full disks are injected with `prlimit`.
#![cfg(target_os = "linux")]

mod cluster;
mod oracle;
mod schedule;
mod systems;

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;

use common::{seed, soak};

use cluster::Cluster;
use schedule::{Fault, Step};
use systems::{Causal, Counter, Pullsync, System};

/// The maximum number of clusters that run at once. They mostly wait for timers.
const MAX_CLUSTERS: usize = 10;

/// Returns the schedules of consecutive seeds, enough of them to contain every fault.
fn schedules() -> Vec<(u64, Vec<Step>)> {
    let (mut schedules, mut faults) = (Vec::new(), BTreeSet::new());
    for seed in seed().. {
        let steps = schedule::generate(seed);
        faults.extend(steps.iter().filter_map(Step::fault));
        schedules.push((seed, steps));
        if faults.len() == Fault::ALL.len() && schedules.len() as u64 >= soak(3, 200) {
            break;
        }
    }
    schedules
}

#[derive(Default)]
struct Summary {
    injected: BTreeSet<Fault>,
    acknowledged: usize,
    refused_seeds: BTreeSet<u64>,
    failed_seeds: BTreeSet<u64>,
}

fn run_seed<S: System>(seed: u64, steps: &[Step], summary: &Mutex<Summary>) {
    let mut cluster = Cluster::<S>::new();
    let outcome = catch_unwind(AssertUnwindSafe(|| cluster.run(steps)));
    let outcome = outcome.unwrap_or_else(|_| Err("the driver panicked".to_owned()));
    let mut summary = summary.lock().expect("not poisoned");
    summary.injected.extend(&cluster.injected);
    summary.acknowledged += cluster.acknowledged;
    if cluster.has_refusal() {
        summary.refused_seeds.insert(seed);
    }
    if let Err(violation) = outcome {
        summary.failed_seeds.insert(seed);
        let (name, report) = (S::NAME, cluster.report());
        println!("{name}: CONCORD_SEED={seed} failed: {violation}\nschedule: {steps:?}\n{report}");
    }
}

fn run_seeds<S: System>() {
    let schedules = schedules();
    let queue = Mutex::new(schedules.iter());
    let next = || queue.lock().expect("not poisoned").next();
    let summary = Mutex::default();
    thread::scope(|scope| {
        for _ in 0..MAX_CLUSTERS {
            scope.spawn(|| {
                while let Some((seed, steps)) = next() {
                    run_seed::<S>(*seed, steps, &summary);
                }
            });
        }
    });
    let summary = summary.into_inner().expect("not poisoned");
    let failed = &summary.failed_seeds;
    println!(
        "{}: {} of {} seeds passed, {} writes acknowledged, seeds with a refusal: {:?}",
        S::NAME,
        schedules.len() - failed.len(),
        schedules.len(),
        summary.acknowledged,
        summary.refused_seeds,
    );
    assert!(failed.is_empty(), "failed seeds: {failed:?}");
    assert_eq!(summary.injected, BTreeSet::from(Fault::ALL));
}

#[test]
fn counter_nodes_survive_faults() {
    run_seeds::<Counter>();
}

#[test]
fn causal_nodes_survive_faults() {
    run_seeds::<Causal>();
}

#[test]
fn pullsync_nodes_survive_faults() {
    run_seeds::<Pullsync>();
}
