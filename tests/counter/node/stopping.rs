//! A counter acknowledges nothing after its first failed commit, and no count that a close would lose.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;
use std::time::Duration;

use common::served::until;
use concord_adapters::{CallError, Durability, Offline, SharedCounter};
use concord_counter::Direction;

use super::watched::Watched;

/// Opens a counter whose next sync fails or panics.
fn failing_once(durability: Durability, failure: fn() -> io::Error) -> SharedCounter {
    let disk = Watched::new();
    let counter = disk.open(1, durability);
    disk.fail_next_sync(failure);
    counter
}

#[test]
fn writer_that_outlives_its_counter_commits_or_fails() {
    let every = Durability::Every(Duration::from_millis(1));
    for durability in [Durability::EachIncrement, every, Durability::OnDemand] {
        let folder = tempfile::tempdir().unwrap();
        let open = || SharedCounter::open(folder.path().join("a"), "a", Offline, durability);
        let counter = open().unwrap();
        let mut writer = counter.writer();
        writer.increment("k").unwrap();
        counter.close().unwrap();
        let late = writer.increment("k").map_err(|error| error.is_counted());
        drop(writer);
        let expected = match durability {
            Durability::EachIncrement => (Ok(()), 2),
            _ => (Err(false), 1),
        };
        assert_eq!((late, open().unwrap().read("k")), expected);
    }
}

#[test]
fn handle_that_outlives_its_counter_panics_and_releases_the_file() {
    let folder = tempfile::tempdir().unwrap();
    for durability in [Durability::EachIncrement, Durability::OnDemand] {
        let open = || SharedCounter::open(folder.path().join("a"), "a", Offline, durability);
        let counter = open().unwrap();
        let handle = counter.handle("k", Direction::Incr);
        let mut local = counter.local_handle("k", Direction::Incr);
        counter.close().unwrap();
        assert!(catch_unwind(AssertUnwindSafe(|| handle.add_one())).is_err());
        assert!(catch_unwind(AssertUnwindSafe(|| local.add_one())).is_err());
        assert_eq!(open().unwrap().read("k"), 0);
    }
}

#[test]
fn count_during_a_close_is_committed_or_fails() {
    let disk = Watched::new();
    let counter = disk.open(1, Durability::OnDemand);
    let mut writer = counter.writer();
    let counting = thread::spawn(move || {
        let successes = std::iter::from_fn(|| writer.increment("k").ok());
        successes.count() as u64
    });
    while counter.read("k") == 0 {
        thread::yield_now();
    }
    counter.close().unwrap();
    let acknowledged = counting.join().unwrap();
    assert!(disk.durable() >= acknowledged);
}

#[test]
fn writers_refuse_counts_after_a_failed_commit() {
    let every = Durability::Every(Duration::from_millis(1));
    for durability in [Durability::EachIncrement, every, Durability::OnDemand] {
        let counter = failing_once(durability, || io::ErrorKind::StorageFull.into());
        let handle = counter.handle("k", Direction::Incr);
        let mut writer = counter.writer();
        let first = writer.increment("k");
        match durability {
            Durability::EachIncrement => assert!(first.unwrap_err().is_counted()),
            Durability::Every(_) => {
                until(|| counter.failure().map(drop).ok_or("running".to_owned()))
            }
            Durability::OnDemand => assert!(counter.commit().unwrap_err().is_counted()),
        }
        assert!(counter.is_stopped());
        for refused in [writer.increment("k"), counter.writer().decrement("new")] {
            let refusal = refused.unwrap_err();
            assert!(!refusal.is_counted() && matches!(refusal.reason(), CallError::Stopped));
        }
        assert_eq!(counter.read("k"), 1);
        let has_panicked = catch_unwind(AssertUnwindSafe(|| handle.add_one())).is_err();
        assert_eq!(has_panicked, durability == Durability::EachIncrement);
        let error = counter.commit().unwrap_err();
        assert!(matches!(error.reason(), CallError::Database { .. }));
    }
}

#[test]
fn panic_in_a_commit_stops_the_counter() {
    let counter = failing_once(Durability::OnDemand, || panic!("the disk panics"));
    counter.writer().increment("k").unwrap();
    assert!(catch_unwind(AssertUnwindSafe(|| counter.commit())).is_err());
    assert!(counter.commit().is_err());
    assert!(counter.writer().increment("k").is_err());
}
