//! Benchmarks the counter code that nodes run: in memory against `crdts`, and as a process against Valkey.
//!
//! `crdts` does less: it has one counter, integers for actors, and no threads. Valkey does not replicate here, and
//! neither does the node that it is compared with. Results are checked before or after they are timed.
//!
//! The argument `history` measures only how long it takes to check the history of three nodes.

mod history;
mod server;

use std::cell::RefCell;
use std::env;
use std::fs;
use std::hint::black_box;
use std::process::ExitCode;
use std::thread::sleep;
use std::time::{Duration, Instant};

use concord::adapters::{Durability, Offline, SharedCounter};
use concord::systems::counter::keys;
use concord::systems::counter::transfer::{Entries, Version};
use concord::systems::counter::{DataKey, Direction, Generation};
use concord_goals as goals;
use concord_goals::Bound::{self, AtLeast, AtMost};
use concord_goals::{Comparison, Run, median};
use crdts::{CmRDT as _, CvRDT as _, GCounter};
use mimalloc::MiMalloc;
use serde_json::json;
use tempfile::TempDir;

use server::Server;
use support::Goals;
use support::rounds::{Rounds, timed};

/// The allocator of the command, which this program also stands in for.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

const KEY: &str = "/LIKES/INCR/t1";
const SUB_COUNTERS: u64 = 1_000;
const OURS: &str = "concord";
const THEIRS: &str = "baseline";

fn main() -> ExitCode {
    if env::args().nth(1).as_deref() == Some(server::SUBCOMMAND) && !support::is_bench() {
        return concord::cli::main(&[]);
    }
    if support::arguments() == ["history"] {
        support::repeat("node", history::growth);
    }
    let comparisons = RefCell::new(Vec::new());
    support::measure("node", |goals| {
        let comparisons = &mut comparisons.borrow_mut();
        let mut results = Results { goals, comparisons };
        increments_and_reads(&mut results);
        merges(&mut results);
        durable_increments(&mut results);
        growth(&mut results);
        history::growth(results.goals);
    });
    let comparisons = comparisons.into_inner();
    if !comparisons.is_empty() {
        goals::save_comparisons(&goals::directory(), &comparisons)
            .expect("the target directory is writable");
    }
    ExitCode::SUCCESS
}

struct Results<'a> {
    goals: &'a mut Goals,
    comparisons: &'a mut Vec<Comparison>,
}

impl Results<'_> {
    /// Records the nanoseconds that concord and a baseline take, and the goal for their ratio if there is one.
    fn record(
        &mut self,
        [operation, function, baseline]: [&str; 3],
        times: [f64; 2],
        goal: Option<(&str, Bound)>,
    ) {
        println!(
            "{operation}: {:.1} ns / {baseline}: {:.1} ns",
            times[0], times[1]
        );
        self.comparisons
            .push(Comparison::new(operation, function, baseline, times));
        if let Some((id, bound)) = goal {
            self.goal(
                id,
                &format!("{operation}, {function}"),
                bound,
                baseline,
                times,
            );
        }
    }

    fn goal(
        &mut self,
        id: &str,
        what: &str,
        bound: Bound,
        baseline: &str,
        [ours, theirs]: [f64; 2],
    ) {
        let ratio = Some(bound.ratio(ours, theirs));
        self.goals.push(
            id,
            what,
            bound,
            baseline,
            Run {
                ratio,
                samples: None,
            },
        );
    }
}

fn times(rounds: Rounds<'_>) -> [f64; 2] {
    let group = rounds.measure();
    [OURS, THEIRS].map(|name| group[name].median.expect("every sample is valid"))
}

fn folder() -> TempDir {
    // The usual folder for temporary files may be in memory.
    tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a folder")
}

/// Returns the sub-counters of ten nodes after a hundred restarts each, all with this total.
fn entries(total: u64) -> Entries {
    let entries = (0..SUB_COUNTERS).map(|number| {
        let generation = Generation(
            u128::from(number)
                .wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)
                .to_be_bytes(),
        );
        let node = format!("node{}", number % 10);
        let key = keys::full(Direction::Incr, &DataKey::new(KEY), &node, &generation);
        (
            key,
            Version {
                priority: total,
                total,
            },
        )
    });
    entries.collect()
}

fn crdts(total: u64) -> GCounter<u64> {
    let mut counter = GCounter::new();
    (0..SUB_COUNTERS).for_each(|actor| counter.apply(counter.inc_many(actor, total)));
    counter
}

/// Times increments and reads through a `SharedCounter`. The first read of a key, which loads it, is not timed.
fn increments_and_reads(results: &mut Results<'_>) {
    let folder = tempfile::tempdir().expect("a folder");
    let counter = SharedCounter::open(folder.path().join("a"), "a", Offline, Durability::OnDemand);
    let counter = counter.expect("a new file");
    counter.merge(entries(1)).expect("the disk has room");
    let (mut writer, mut theirs) = (counter.writer(), crdts(1));
    let mut increment = || writer.increment(black_box(KEY));
    increment().expect("it does not wait");
    theirs.apply(theirs.inc(0));
    assert_eq!(theirs.read(), counter.read(KEY).into());

    let mut rounds = Rounds::default();
    rounds.add(OURS, increment);
    rounds.add(THEIRS, || theirs.apply(theirs.inc(black_box(500))));
    let names = [
        "increment, 1,000 sub-counters",
        "`SharedWriter::increment`, in memory",
        "crdts 7.3.2 `GCounter::inc` and `apply`",
    ];
    results.record(names, times(rounds), None);

    let mut rounds = Rounds::default();
    rounds.add(OURS, || counter.try_read(black_box(KEY)));
    rounds.add(THEIRS, || black_box(&theirs).read());
    let names = [
        "read, 1,000 sub-counters",
        "`SharedCounter::try_read`, in memory",
        "crdts 7.3.2 `GCounter::read`",
    ];
    results.record(names, times(rounds), Some(("C16", AtLeast(10.0))));
}

/// A node looks up the stored versions of the entries that it receives, and merges those entries into them. Both sides
/// consume their argument; the copies are not timed.
fn merges(results: &mut Results<'_>) {
    let ([old, new], [their_old, their_new]) = ([1, 2].map(entries), [1, 2].map(crdts));
    let (mut merged, mut their_merged) = (old.clone(), their_old.clone());
    let changes = merged.merge(new.clone());
    their_merged.merge(their_new.clone());
    assert_eq!((&merged, &their_merged), (&new, &their_new));
    assert_eq!(
        changes.increases,
        [((Direction::Incr, DataKey::new(KEY)), SUB_COUNTERS)]
    );

    let mut rounds = Rounds::default();
    rounds.add_timed(OURS, |calls| {
        let inputs = (0..calls).map(|_| (old.clone(), new.clone()));
        inputs
            .map(|(mut ours, theirs)| timed(|| drop(black_box(ours.merge(theirs)))))
            .sum()
    });
    rounds.add_timed(THEIRS, |calls| {
        let inputs = (0..calls).map(|_| (their_old.clone(), their_new.clone()));
        inputs
            .map(|(mut ours, theirs)| timed(|| black_box(&mut ours).merge(theirs)))
            .sum()
    });
    let names = [
        "merge, 1,000 newer sub-counters",
        "`Entries::merge`, in memory",
        "crdts 7.3.2 `GCounter::merge`",
    ];
    results.record(names, times(rounds), Some(("C17", AtLeast(2.0))));
}

fn keys(count: usize) -> Vec<String> {
    (0..count)
        .map(|key| format!("/LIKES/INCR/t{key}"))
        .collect()
}

/// Encodes 1,000 increments that cycle through the keys, in pipelines of `depth`.
fn pipelines(server: &Server, key_count: usize, depth: usize) -> Vec<String> {
    // A stride that is prime to the number of keys spreads each pipeline over all of them.
    let keys = keys(key_count);
    let keys: Vec<String> = (0..1_000)
        .map(|index| keys[index * 37 % key_count].clone())
        .collect();
    keys.chunks(depth).map(|keys| server.encode(keys)).collect()
}

/// Measures the wall-clock time of one client's durable increments. Both servers sync before they respond.
fn durable_increments(results: &mut Results<'_>) {
    const PIPELINES_PER_SAMPLE: usize = 100;
    for (operation, key_count, depth, goal) in [
        (
            "increment, one at a time",
            1,
            1,
            Some(("C18", AtLeast(0.7))),
        ),
        (
            "increment, 100 pipelined",
            1,
            100,
            Some(("C18", AtLeast(1.0))),
        ),
        ("increment, 100 pipelined over 1,000 keys", 1_000, 100, None),
    ] {
        let folder = folder();
        let Some(mut valkey) = Server::valkey(folder.path()) else {
            return println!(
                "C18 is not measured: neither valkey-server nor redis-server is in PATH"
            );
        };
        let baseline = format!("{} `INCR`, `appendfsync always`", valkey.label);
        let mut node = Server::node(folder.path(), "a", None);
        let (mut rounds, mut sent) = (Rounds::default(), [0; 2]);
        for ((name, server), sent) in [(OURS, &mut node), (THEIRS, &mut valkey)]
            .into_iter()
            .zip(&mut sent)
        {
            let pipelines = pipelines(server, key_count, depth);
            rounds.add_timed(name, move |calls| {
                let begun = Instant::now();
                for pipeline in pipelines
                    .iter()
                    .cycle()
                    .take(calls as usize * PIPELINES_PER_SAMPLE)
                {
                    server.increment(pipeline, depth);
                    *sent += depth;
                }
                begun.elapsed()
            });
        }
        let times = times(rounds).map(|time| time / (PIPELINES_PER_SAMPLE * depth) as f64);
        assert_eq!(
            node.ask("read", &json!({"key": keys(1)[0]})),
            sent[0] / key_count
        );
        results.record(
            [operation, "`concord counter node`, durable", &baseline],
            times,
            goal,
        );
    }
}

/// Measures the store of a running node, and the time that a new node takes to catch up.
fn growth(results: &mut Results<'_>) {
    const KEYS: usize = 1_000;
    const DEPTH: usize = 100;
    const JOINS: usize = 15;
    let mut sources = [1_000_000, 10_000].map(|increments| {
        let folder = folder();
        let mut node = Server::node(folder.path(), "a", None);
        for pipeline in pipelines(&node, KEYS, DEPTH)
            .iter()
            .cycle()
            .take(increments / DEPTH)
        {
            node.increment(pipeline, DEPTH);
        }
        (node, folder, increments, Vec::new())
    });
    for _ in 0..JOINS {
        for (source, _, increments, times) in &mut sources {
            let (folder, begun) = (folder(), Instant::now());
            let mut node = Server::node(folder.path(), "b", Some(&format!("a={}", source.label)));
            while node.ask("status", &json!({}))["complete"] != true {
                sleep(Duration::from_micros(200));
            }
            times.push(begun.elapsed().as_nanos() as f64);
            for key in keys(KEYS) {
                assert_eq!(node.ask("read", &json!({ "key": key })), *increments / KEYS);
            }
        }
    }
    let (function, baseline) = (
        "`concord counter node`, durable",
        "concord after 10,000 increments",
    );
    let times = sources
        .each_ref()
        .map(|(.., times)| median(times.clone()).expect("there are joins"));
    let names = [
        "catch-up, 1,000 keys, a million increments",
        function,
        baseline,
    ];
    results.record(names, times, Some(("C19", AtMost(2.0))));
    let sizes = sources.each_ref().map(|(_, folder, ..)| {
        fs::metadata(folder.path().join("a"))
            .expect("the store")
            .len()
    });
    println!("store: {} and {} bytes", sizes[0], sizes[1]);
    let what = format!("store size, 1,000 keys, a million increments, {function}");
    results.goal(
        "C20",
        &what,
        AtMost(2.0),
        baseline,
        sizes.map(|size| size as f64),
    );
}
