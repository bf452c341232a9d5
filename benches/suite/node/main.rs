//! Benchmarks the counter code that nodes run: in memory against `crdts`, and as a process against Valkey.
//!
//! `crdts` does less: it has one counter, integers for actors, and no threads. Valkey does not replicate here, and
//! neither does the node that it is compared with. Results are checked before or after they are timed.

mod server;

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
use crdts::{CmRDT as _, CvRDT as _, GCounter};
use mimalloc::MiMalloc;
use serde_json::json;
use tempfile::TempDir;

use server::Server;
use support::rounds::{Rounds, timed};
use support::survey::{self, CONCORD, Survey};
use support::{Times, median};

/// The allocator of the command, which this program also stands in for.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

const KEY: &str = "/LIKES/INCR/t1";
const SUB_COUNTERS: u64 = 1_000;
const CRDTS: &str = "crdts 7.3.2 GCounter";
const VALKEY: &str = "INCR with appendfsync always";

fn main() -> ExitCode {
    // The bench starts its nodes by running this program again, which then acts as the `concord` command.
    if env::args().nth(1).as_deref() == Some(server::SUBCOMMAND) && !support::is_bench() {
        return concord::cli::main(&[]);
    }
    survey::run("node", |survey| {
        increments_and_reads(survey);
        merges(survey);
        durable_increments(survey);
        survey.row_measured("catch-up, 1,000 keys, a million increments", catch_up);
    });
    ExitCode::SUCCESS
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
fn increments_and_reads(survey: &mut Survey) {
    let folder = tempfile::tempdir().expect("a folder");
    let counter = SharedCounter::open(folder.path().join("a"), "a", Offline, Durability::OnDemand);
    let counter = counter.expect("a new file");
    counter.merge(entries(1)).expect("the disk has room");
    let (mut writer, mut theirs) = (counter.writer(), crdts(1));
    let mut increment = || writer.increment(black_box(KEY));
    increment().expect("it does not wait");
    theirs.apply(theirs.inc(0));
    assert_eq!(theirs.read(), counter.read(KEY).into());

    survey.row("SharedWriter::increment, 1,000 sub-counters", |rounds| {
        rounds.add(CONCORD, increment);
        rounds.add(CRDTS, || theirs.apply(theirs.inc(black_box(500))));
    });
    survey.row("SharedCounter::try_read, 1,000 sub-counters", |rounds| {
        rounds.add(CONCORD, || counter.try_read(black_box(KEY)));
        rounds.add(CRDTS, || black_box(&theirs).read());
    });
}

/// A node looks up the stored versions of the entries that it receives, and merges those entries into them. Both sides
/// consume their argument; the copies are not timed.
fn merges(survey: &mut Survey) {
    let ([old, new], [their_old, their_new]) = ([1, 2].map(entries), [1, 2].map(crdts));
    let (mut merged, mut their_merged) = (old.clone(), their_old.clone());
    let changes = merged.merge(new.clone());
    their_merged.merge(their_new.clone());
    assert_eq!((&merged, &their_merged), (&new, &their_new));
    assert_eq!(
        changes.increases,
        [((Direction::Incr, DataKey::new(KEY)), SUB_COUNTERS)]
    );

    survey.row("Entries::merge, 1,000 newer sub-counters", |rounds| {
        rounds.add_timed(CONCORD, |calls| {
            let inputs = (0..calls).map(|_| (old.clone(), new.clone()));
            inputs
                .map(|(mut ours, theirs)| timed(|| drop(black_box(ours.merge(theirs)))))
                .sum()
        });
        rounds.add_timed(CRDTS, |calls| {
            let inputs = (0..calls).map(|_| (their_old.clone(), their_new.clone()));
            inputs
                .map(|(mut ours, theirs)| timed(|| black_box(&mut ours).merge(theirs)))
                .sum()
        });
    });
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
fn durable_increments(survey: &mut Survey) {
    for (key_count, depth) in [(1, 1), (1, 100), (1_000, 100)] {
        let folder = folder();
        let Some(mut valkey) = Server::valkey(folder.path()) else {
            println!(
                "durable increments are not measured: neither valkey-server nor redis-server is in PATH"
            );
            return;
        };
        let name = format!(
            "durable increment beside {}, {key_count} keys, pipelines of {depth}",
            valkey.label
        );
        survey.row_measured(&name, || {
            let mut node = Server::node(folder.path(), "a", None);
            compare_increments(&mut node, &mut valkey, key_count, depth)
        });
    }
}

/// Returns the wall-clock time of one increment on each server, and checks the node's count.
fn compare_increments(
    node: &mut Server,
    valkey: &mut Server,
    key_count: usize,
    depth: usize,
) -> Times {
    const PIPELINES_PER_CALL: usize = 100;
    let mut rounds = Rounds::default();
    let mut sent_to_node = 0;
    let mut sent_to_valkey = 0;
    for (name, server, sent) in [
        (CONCORD, &mut *node, &mut sent_to_node),
        (VALKEY, valkey, &mut sent_to_valkey),
    ] {
        let pipelines = pipelines(server, key_count, depth);
        rounds.add_timed(name, move |calls| {
            let count = calls as usize * PIPELINES_PER_CALL;
            *sent += count * depth;
            let begun = Instant::now();
            for pipeline in pipelines.iter().cycle().take(count) {
                server.increment(pipeline, depth);
            }
            begun.elapsed()
        });
    }
    let mut times = rounds.measure();
    for time in times.values_mut() {
        *time /= (PIPELINES_PER_CALL * depth) as f64;
    }
    let first_value = node.ask("read", &json!({"key": keys(1)[0]}));
    assert_eq!(first_value, sent_to_node / key_count);
    times
}

/// Measures whether a longer history makes a new node take longer to catch up.
fn catch_up() -> Times {
    Times::from([
        (CONCORD, catch_up_after(1_000_000)),
        ("concord after 10,000 increments", catch_up_after(10_000)),
    ])
}

/// Returns the median nanoseconds in which a new node catches up with one that has counted `increments` on 1,000 keys.
/// Also prints the size of that node's store.
fn catch_up_after(increments: usize) -> f64 {
    const KEYS: usize = 1_000;
    const DEPTH: usize = 100;
    const JOINS: usize = 15;
    let source_folder = folder();
    let mut source = Server::node(source_folder.path(), "a", None);
    let pipelines = pipelines(&source, KEYS, DEPTH);
    for pipeline in pipelines.iter().cycle().take(increments / DEPTH) {
        source.increment(pipeline, DEPTH);
    }
    let peer = format!("a={}", source.label);
    let mut times = Vec::new();
    for _ in 0..JOINS {
        let folder = folder();
        let begun = Instant::now();
        let mut node = Server::node(folder.path(), "b", Some(&peer));
        while node.ask("status", &json!({}))["complete"] != true {
            sleep(Duration::from_micros(200));
        }
        times.push(begun.elapsed().as_nanos() as f64);
        for key in keys(KEYS) {
            assert_eq!(node.ask("read", &json!({ "key": key })), increments / KEYS);
        }
    }
    let store = fs::metadata(source_folder.path().join("a")).expect("the node has a store");
    println!(
        "the store has {} bytes after {increments} increments",
        store.len()
    );
    median(times).expect("there are joins")
}
