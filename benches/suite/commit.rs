//! Benchmarks a counter's file as its number of keys grows: opening it, committing, and the first read of a key.
//!
//! Times are wall-clock times, because a commit waits for the disk, and means, because some commits merge more than
//! others. Each file is opened in a separate process, so that the peak memory is that of opening it.

use std::env;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use concord::adapters::{Durability, Offline, SharedCounter};
use concord_goals::{Bound, Run};
use rand::SeedableRng as _;
use rand::seq::index::sample;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};

use support::Goals;

/// The flag that makes this program measure one file. The path and the number of keys follow it.
const FILE: &str = "--file";

const COMMITS: u32 = 100;

/// The number of keys in a large commit, drawn from all keys.
const CHANGED: usize = 1_000;

#[derive(Debug, Serialize, Deserialize)]
struct Cost {
    open: Duration,
    mebibytes: u64,
    commit_of_one: Duration,
    commit_of_many: Duration,
    first_read: Duration,
}

fn main() {
    if cfg!(not(target_os = "linux")) {
        println!("skipped: this bench reads /proc");
        return;
    }
    match &support::arguments()[..] {
        [option, file, keys] if option == FILE => {
            let cost = cost(file.as_ref(), keys.parse().expect("a number of keys"));
            println!("{}", serde_json::to_string(&cost).expect("plain data"));
        }
        _ => support::measure("commit", goal),
    }
}

fn goal(goals: &mut Goals) {
    let [small, _, large] = [10_000, 100_000, 1_000_000].map(|keys| {
        let cost = cost_of_new_file(keys);
        println!("{keys:9} keys: {cost:.1?}");
        cost.commit_of_many.as_secs_f64()
    });
    let bound = Bound::AtMost(1.5);
    let run = Run {
        ratio: Some(bound.ratio(large, small)),
        samples: None,
    };
    let what = "commit of 1,000 keys of a million, `SharedCounter::commit`, durable";
    goals.push("C15", what, bound, "concord, of ten thousand", run);
}

fn cost_of_new_file(keys: usize) -> Cost {
    // The usual folder for temporary files may be in memory.
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a folder");
    let file = folder.path().join("counter.redb");
    let counter = open(&file);
    for part in 0..10 {
        commit(&counter, part * keys / 10..(part + 1) * keys / 10);
    }
    counter.close().expect("the disk has room");
    let child = Command::new(env::current_exe().expect("a bench has a program"))
        .arg(FILE)
        .arg(file)
        .arg(keys.to_string())
        .stderr(Stdio::inherit())
        .output();
    serde_json::from_slice(&child.expect("the program starts").stdout).expect("it says the cost")
}

/// Measures a file in which each of `keys` keys was incremented once.
fn cost(file: &Path, keys: usize) -> Cost {
    let start = Instant::now();
    let counter = open(file);
    let open = start.elapsed();
    let mebibytes = support::memory::peak_bytes() >> 20;

    let mut random = ChaCha8Rng::seed_from_u64(1);
    let mut expected = vec![1; keys];
    let [commit_of_one, commit_of_many] = [1, CHANGED].map(|changed| {
        let commits = (0..COMMITS).map(|_| {
            let changed = sample(&mut random, keys, changed).into_iter();
            commit(&counter, changed.inspect(|key| expected[*key] += 1))
        });
        commits.sum::<Duration>() / COMMITS
    });

    let start = Instant::now();
    for key in sample(&mut random, keys, CHANGED) {
        assert_eq!(counter.read(&name(key)), expected[key]);
    }
    Cost {
        open,
        mebibytes,
        commit_of_one,
        commit_of_many,
        first_read: start.elapsed() / CHANGED as u32,
    }
}

fn open(file: &Path) -> SharedCounter {
    SharedCounter::open(file, "a", Offline, Durability::OnDemand).expect("the file is ours")
}

/// Increments `keys`, and returns the time of their commit.
fn commit(counter: &SharedCounter, keys: impl Iterator<Item = usize>) -> Duration {
    let mut writer = counter.writer();
    keys.for_each(|key| writer.increment(&name(key)).expect("it does not wait"));
    let start = Instant::now();
    counter.commit().expect("the disk has room");
    start.elapsed()
}

fn name(key: usize) -> String {
    format!("/LIKES/t{key}")
}
