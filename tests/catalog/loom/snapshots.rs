//! Tests that readers see only complete tables, with versions that never decrease.

use loom::sync::atomic::{AtomicBool, Ordering};

use crate::explore::{both_ways, explore, reach};
use crate::process::own_process;
use crate::sync::Arc;

use super::shell::SharedEngine;
use super::{Error, accesses, engine, install, joined, loads, routine};

/// Looks up a key, asserts that the result is not torn, and returns its table's version.
fn looked_up(engine: &SharedEngine) -> u64 {
    let found = engine.lookup(b"a").expect("every table has it");
    let version = found.version();
    assert_eq!(found.group(), version, "torn");
    assert!([0, version].contains(&found.id()), "torn");
    version
}

/// Runs a reader, an accessor that makes the route hot, and a snapshot concurrently. Returns whether the split followed
/// the snapshot.
fn all_at_once() -> bool {
    let engine = engine(2, 2);
    install(&engine, 1, None).expect("it is the first");
    let reader = routine(&engine, |engine| {
        [looked_up(engine), looked_up(engine), engine.version()]
    });
    let accessor = accesses(&engine, b"b", 2);
    let seen = install(&engine, 2, Some("c"));
    assert_eq!(seen, Ok(()));
    let versions = joined(reader);
    assert!(versions.is_sorted() && versions[2] <= 2, "{versions:?}");
    joined(accessor);
    assert_eq!(engine.version(), 2);
    let loads = loads(&engine);
    match loads.len() {
        // Accesses counted on the old table are lost with it.
        1 => assert!(loads[0] <= 1, "{loads:?}"),
        // Both accesses were counted on the new table.
        _ => assert_eq!(loads, [0, 0]),
    }
    loads.len() == 2
}

#[test]
fn concurrent_lookups_accesses_and_snapshot_stay_consistent() {
    own_process!();
    both_ways("catalog: all at once", 10_000, Some(3), all_at_once);
}

/// Installs two tables concurrently. Returns whether the older one was installed.
fn two_snapshots() -> bool {
    let engine = engine(0, 1);
    install(&engine, 1, None).expect("it is the first");
    let other = routine(&engine, |engine| install(engine, 2, None));
    let newer = install(&engine, 3, None);
    assert_eq!(newer, Ok(()));
    assert_eq!(looked_up(&engine), 3, "the version fell");
    let older = joined(other);
    assert_eq!(looked_up(&engine), 3, "the version fell");
    match older {
        Ok(()) => true,
        Err(Error::SnapshotVersionStale {
            version: 2,
            engine: 3,
        }) => false,
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn highest_of_two_concurrent_snapshots_wins() {
    both_ways("catalog: two snapshots", 200, None, two_snapshots);
}

/// Runs two writers and a reader, which must see all three tables in some interleaving.
#[test]
fn reader_versions_are_monotonic_under_two_snapshots() {
    reach("catalog: reader of snapshots", 4_500, Some(3), || {
        let engine = engine(0, 1);
        install(&engine, 1, None).expect("it is the first");
        let writers =
            [2, 3].map(|version| routine(&engine, move |engine| install(engine, version, None)));
        let seen = [(); 3].map(|()| looked_up(&engine));
        assert!(seen.is_sorted(), "{seen:?}");
        writers.map(joined)[1].as_ref().expect("none is newer");
        assert_eq!(engine.version(), 3);
        seen == [1, 2, 3]
    });
}

/// Replaces the table while a reader caches it. The reader sees both tables in some interleavings.
#[test]
fn caching_reader_sees_the_new_table() {
    both_ways("catalog: kept table", 300, None, || {
        let engine = engine(0, 1);
        install(&engine, 1, None).expect("it is the first");
        let mut reader = engine.reader();
        let writer = routine(&engine, |engine| install(engine, 2, None));
        let seen = [(); 3].map(|()| {
            let found = reader.lookup(b"a").expect("every table has it");
            assert_eq!(
                (found.group(), found.id()),
                (found.version(), found.version()),
                "torn"
            );
            found.version()
        });
        assert!(seen.is_sorted(), "{seen:?}");
        joined(writer).expect("none is newer");
        let found = reader.lookup(b"a").map(|found| found.version());
        assert_eq!(found, Some(2), "it was told");
        seen[0] == 1 && seen[2] == 2
    });
}

/// A thread that is notified of a new table sees that table.
#[test]
fn notified_thread_sees_the_new_table() {
    both_ways("catalog: told", 79, None, || {
        let engine = engine(0, 1);
        install(&engine, 1, None).expect("it is the first");
        let told = Arc::new(AtomicBool::new(false));
        let tell = Arc::clone(&told);
        let writer = routine(&engine, move |engine| {
            install(engine, 2, None).expect("none is newer");
            tell.store(true, Ordering::Release);
        });
        let heard = told.load(Ordering::Acquire);
        let seen = looked_up(&engine);
        assert!(seen == 2 || !heard);
        joined(writer);
        heard
    });
}

/// Crossing the threshold in the old table must not split a route of the new one.
#[test]
fn accesses_to_an_old_table_do_not_split_the_new_one() {
    explore("catalog: access and snapshot", 57, None, || {
        let engine = engine(2, 1);
        install(&engine, 1, None).expect("it is the first");
        let mut accessor = engine.accessor();
        accessor.record(b"b");
        let other = accesses(&engine, b"b", 1);
        install(&engine, 2, Some("c")).expect("none is newer");
        joined(other);
        let loads = loads(&engine);
        assert!(loads == [0] || loads == [1], "{loads:?}");
    });
}
