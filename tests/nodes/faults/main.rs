//! Seeded fault injection for counter, causal and pullsync nodes that run as processes.
//!
//! A seed determines a [`schedule`] of writes and faults, but not the timing of the processes. The [`cluster`] runs
//! the schedule on one of the [`systems`], and the [`oracle`] checks the outcome. The [`campaign`] follows single
//! damages from their injection to the end of the repair.
//!
//! | variable | effect |
//! |---|---|
//! | `CONCORD_SEED` | the first seed |
//! | `CONCORD_SEEDS` | the number of schedules or damages for each system |
//! | `CONCORD_BINARY` | the binary to test, instead of this build |
//! | `CONCORD_TIMEOUT` | the seconds that nodes get to converge |

// Full disks are injected with `prlimit`.
#![cfg(target_os = "linux")]

mod campaign;
mod cluster;
mod launch;
mod oracle;
mod schedule;
mod systems;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::time::Duration;
use std::{env, thread};

use common::served::PATIENCE;
use common::{seed, sized};

use cluster::{Cluster, KILLS_IN_FOLDS};
use schedule::{Fault, Magnitude, ROUNDS, Step};
use systems::{Causal, Counter, Pullsync, System};

/// The maximum number of clusters that run at once. They mostly wait for timers.
const MAX_CLUSTERS: usize = 10;

/// `Err` describes a violation.
type Outcome<T = ()> = Result<T, String>;

fn variable(name: &str) -> Option<u64> {
    let number = env::var(name).ok()?.parse();
    Some(number.unwrap_or_else(|_| panic!("{name} is not a number")))
}

/// Returns the time that nodes get to converge.
fn timeout() -> Duration {
    variable("CONCORD_TIMEOUT").map_or(PATIENCE, Duration::from_secs)
}

fn seed_count(default: u64) -> u64 {
    variable("CONCORD_SEEDS").unwrap_or(default)
}

/// Calls `run` on each item, with up to [`MAX_CLUSTERS`] threads.
fn run_concurrently<T>(items: impl Iterator<Item = T> + Send, run: impl Fn(T) + Sync) {
    let queue = Mutex::new(items);
    let next = || queue.lock().expect("not poisoned").next();
    thread::scope(|scope| {
        for _ in 0..MAX_CLUSTERS {
            scope.spawn(|| {
                while let Some(item) = next() {
                    run(item);
                }
            });
        }
    });
}

/// Turns a panic, such as that for a node that hangs, into a violation.
fn catch<T>(run: impl FnOnce() -> Outcome<T>) -> Outcome<T> {
    let outcome = catch_unwind(AssertUnwindSafe(run));
    outcome.unwrap_or_else(|_| Err("the driver panicked".to_owned()))
}

/// Returns the faults that every kind of node must go through.
fn required_faults() -> BTreeSet<Fault> {
    sized([Fault::Kill].into(), Fault::ALL.into())
}

/// Returns the magnitudes at which connections must break.
fn required_magnitudes<S: System>() -> &'static [Magnitude] {
    // Every read fetches all writes, so a backlog of hundreds would take too long.
    let has_megabytes = sized(false, (1 << 20) / S::LARGE_PADDING < 100);
    &Magnitude::ALL[..if has_megabytes { 3 } else { 2 }]
}

/// Returns the schedules of consecutive seeds, enough of them to contain every required fault. The first seed and every
/// tenth after it also get a catch-up over breaking connections.
fn schedules<S: System>() -> Vec<(u64, Vec<Step>)> {
    let mut schedules = Vec::new();
    let mut faults = BTreeSet::new();
    for seed in seed().. {
        let steps = schedule::generate(seed);
        faults.extend(steps.iter().filter_map(Step::fault));
        schedules.push((seed, steps));
        if faults.is_superset(&required_faults())
            && schedules.len() as u64 >= seed_count(sized(1, 3))
        {
            break;
        }
    }
    // Large writes make every read slow, so only the full size adds random faults to a catch-up.
    let catch_ups = (seed()..).take(schedules.len()).step_by(10).map(|seed| {
        let steps = schedule::generate_catch_up(seed, required_magnitudes::<S>(), sized(0, ROUNDS));
        (seed, steps)
    });
    catch_ups.chain(schedules).collect()
}

#[derive(Default)]
struct Summary {
    injected: BTreeSet<Fault>,
    acknowledged: usize,
    reactions: BTreeMap<&'static str, usize>,
    /// The number of broken connections.
    breaks: BTreeMap<Magnitude, usize>,
    refused_seeds: BTreeSet<u64>,
    failed_seeds: Vec<u64>,
}

fn run_seed<S: System>(seed: u64, steps: &[Step], summary: &Mutex<Summary>) {
    let mut cluster = Cluster::<S>::new(steps);
    let outcome = catch(|| cluster.run(steps));
    let mut summary = summary.lock().expect("not poisoned");
    summary.injected.extend(&cluster.injected);
    summary.acknowledged += cluster.acknowledged;
    for (reaction, count) in &cluster.reactions {
        *summary.reactions.entry(reaction).or_default() += count;
    }
    for quota in cluster.breaks() {
        *summary.breaks.entry(Magnitude::of(quota)).or_default() += 1;
    }
    if cluster.has_refusal() {
        summary.refused_seeds.insert(seed);
    }
    if let Err(violation) = outcome {
        summary.failed_seeds.push(seed);
        let (name, report) = (S::NAME, cluster.report());
        println!("{name}: CONCORD_SEED={seed} failed: {violation}\nschedule: {steps:?}\n{report}");
    }
}

fn run_seeds<S: System>() {
    let schedules = schedules::<S>();
    let summary = Mutex::default();
    run_concurrently(schedules.iter(), |(seed, steps)| {
        run_seed::<S>(*seed, steps, &summary);
    });
    let summary = summary.into_inner().expect("not poisoned");
    let failed = &summary.failed_seeds;
    println!(
        "{}: {} of {} schedules passed, {} writes acknowledged, connections broken after {:?}, seeds with a refusal: {:?}, {:?}",
        S::NAME,
        schedules.len() - failed.len(),
        schedules.len(),
        summary.acknowledged,
        summary.breaks,
        summary.refused_seeds,
        summary.reactions,
    );
    assert!(failed.is_empty(), "failed seeds: {failed:?}");
    let injected = summary.injected;
    assert!(injected.is_superset(&required_faults()), "{injected:?}");
    assert!(summary.breaks.keys().eq(required_magnitudes::<S>()));
    // Whether a kill hits a fold depends on timing, so only a long run is sure to have one.
    let is_long = S::FOLDS && schedules.len() >= 50 && env::var_os("CONCORD_BINARY").is_none();
    assert!(!is_long || summary.reactions.contains_key(KILLS_IN_FOLDS));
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
