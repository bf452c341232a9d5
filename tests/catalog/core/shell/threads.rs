//! Runs the thread-safe engine on real threads, and checks its final state.

use std::sync::Barrier;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use bytes::Bytes;
use common::sized;
use concord_catalog::Route;
use concord_catalog::shell::SharedEngine;

use super::{engine, loads, route, starts};

/// Returns a table whose groups, ids and cut point all identify `version`.
fn table(version: u64) -> Vec<Route> {
    let cut = format!("k{:02}", version % 100);
    vec![
        route(2 * version, "", Some(&cut), version),
        route(2 * version + 1, &cut, None, version),
    ]
}

/// Checks lookups at least once, and until `is_over` is set.
fn read(engine: &SharedEngine, is_over: &AtomicBool) {
    let mut last = 0;
    loop {
        let found = engine.lookup(b"k50").expect("tables have no gaps");
        let version = found.version();
        assert!(version >= last, "{version} after {last}");
        assert_eq!(found.group(), version);
        assert_eq!(found.id() / 2, version);
        assert!(found.start() <= &b"k50"[..] && found.end().is_none_or(|end| end > &b"k50"[..]));
        let stats = engine.stats();
        assert!(
            stats.iter().all(|route| route.group == stats[0].group),
            "torn"
        );
        assert!(stats[0].group >= version);
        last = version;
        if is_over.load(Ordering::Relaxed) {
            break;
        }
    }
}

#[test]
fn readers_see_complete_tables_with_increasing_versions() {
    // Odd, so that the writers take turns at a round's highest version, which cannot become stale.
    const ROUND: u64 = 9;
    let rounds = sized(200, 800);
    let highest = 1 + rounds * ROUND;
    let engine = &engine(0, 2);
    engine.apply_snapshot(1, &table(1)).unwrap();
    let is_over = &AtomicBool::new(false);
    let round = &Barrier::new(2);
    thread::scope(|scope| {
        let readers = [(); 2].map(|()| scope.spawn(|| read(engine, is_over)));
        let accessor = scope.spawn(|| {
            let mut accessor = engine.accessor();
            while !is_over.load(Ordering::Relaxed) {
                accessor.record(b"k20");
            }
        });
        let writers = [2, 3].map(|first| {
            scope.spawn(move || {
                let mut versions = (first..=highest).step_by(2).peekable();
                let mut installed = 0;
                for last in (1..=rounds).map(|rounds| 1 + rounds * ROUND) {
                    round.wait();
                    while let Some(version) = versions.next_if(|version| *version <= last) {
                        installed +=
                            u64::from(engine.apply_snapshot(version, &table(version)).is_ok());
                    }
                }
                installed
            })
        });
        let installed = writers.map(|writer| writer.join().unwrap());
        is_over.store(true, Ordering::Relaxed);
        accessor.join().unwrap();
        for reader in readers {
            reader.join().unwrap();
        }
        assert!(installed.iter().all(|installed| *installed >= rounds / 2));
    });
    assert_eq!(engine.version(), highest);
    let next = highest + 1;
    engine.apply_snapshot(next, &table(next)).unwrap();
    assert_eq!(loads(engine), [0, 0]);
}

#[test]
fn no_access_is_lost_while_other_routes_are_added() {
    let each = sized(20_000, 80_000);
    let engine = &engine(2 * each + 1, 2);
    let table = [route(1, "a", Some("b"), 1), route(2, "m", Some("n"), 2)];
    engine.apply_snapshot(1, &table).unwrap();
    thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                let mut accessor = engine.accessor();
                for _ in 0..each / 2 {
                    accessor.record(b"mm");
                }
            });
        }
        for at in 0..50_u8 {
            engine.update_route(
                Bytes::copy_from_slice(&[b'c', at]),
                Some("d".into()),
                u64::from(at),
            );
            engine.update_route(Bytes::copy_from_slice(&[b'x', at]), None, u64::from(at));
            thread::yield_now();
        }
    });
    let found = engine.lookup(b"mm").expect("it is in the range");
    assert_eq!(found.load(), 3 * (each / 2));
    assert_eq!(loads(engine).iter().sum::<u64>(), 3 * (each / 2));
}

/// Repeatedly splits one route, and checks that its neighbour loses no accesses.
#[test]
fn split_loses_no_accesses_of_neighbouring_routes() {
    const THRESHOLD: u64 = 40;
    const RESET_AT: u64 = THRESHOLD + THRESHOLD / 16;
    let each = sized(6_000, 24_000);
    let engine = &engine(THRESHOLD, 2);
    // The neighbour is accessed only at its start, so its splits are refused, and each refusal resets its load.
    engine
        .apply_snapshot(1, &[route(1, "a", Some("b"), 1), route(2, "m", None, 2)])
        .unwrap();
    let taken: u64 = thread::scope(|scope| {
        let splits = scope.spawn(|| {
            let mut accessor = engine.accessor();
            for number in 0..each {
                let key = [&b"a"[..], &u64::to_be_bytes(number)].concat();
                assert!(accessor.record(&key).is_some());
            }
        });
        let mut accessor = engine.accessor();
        let mut taken = 0;
        let mut before = 0;
        for _ in 0..each {
            accessor.record(b"m");
            let load = engine.lookup(b"m").expect("it has no end").load();
            if load != before + 1 {
                assert_eq!((before, load), (RESET_AT - 1, 0));
                taken += RESET_AT;
            }
            before = load;
        }
        splits.join().unwrap();
        taken + before
    });
    assert_eq!(taken, each);
    let splits = starts(engine).len() as u64 - 2;
    assert_eq!(splits, each / THRESHOLD, "one split for each crossing");
}

#[test]
fn concurrent_threshold_crossing_splits_once() {
    const THREADS: u64 = 4;
    const THRESHOLD: u64 = 8_000;
    for _ in 0..sized(20, 80) {
        let engine = &engine(THRESHOLD, THREADS as usize);
        engine
            .apply_snapshot(1, &[route(1, "a", Some("b"), 1)])
            .unwrap();
        thread::scope(|scope| {
            for _ in 0..THREADS {
                scope.spawn(|| {
                    let mut accessor = engine.accessor();
                    for _ in 0..(THRESHOLD + THRESHOLD / 8) / THREADS {
                        accessor.record(b"ab");
                    }
                });
            }
        });
        assert_eq!(starts(engine), ["a", "ab"]);
    }
}

#[test]
fn concurrent_timestamps_are_unique() {
    let engine = &engine(0, 1);
    let mut given: Vec<u64> = thread::scope(|scope| {
        let threads = [(); 3].map(|()| {
            scope.spawn(|| {
                (0..2_000)
                    .map(|_| engine.next_timestamp())
                    .collect::<Vec<u64>>()
            })
        });
        threads
            .into_iter()
            .flat_map(|thread| thread.join().unwrap())
            .collect()
    });
    given.sort_unstable();
    assert!(given.into_iter().eq(1..=6_000));
}
