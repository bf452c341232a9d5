//! Tests the public API of the thread-safe counter.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use concord_adapters::counter::CallError;
use concord_adapters::{CounterTables, Database, Durability, Offline, OpenError, SharedCounter};
use concord_counter::Direction;
use concord_merkle::driver::Backend as _;

use super::watched::Watched;

const KEY: &str = "/LIKES/INCR/t1";

#[test]
fn returned_increments_are_durable_and_threads_share_syncs() {
    let disk = Watched::new();
    let counter = disk.open(1, Durability::EachIncrement);
    // The first commit also creates the log.
    counter.writer().increment(KEY).expect("memory takes it");
    let earlier_syncs = disk.syncs();
    let acknowledged = Mutex::new(1);
    thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                let mut writer = counter.writer();
                for _ in 0..50 {
                    writer.increment(KEY).expect("memory takes it");
                    let mut acknowledged = acknowledged.lock().unwrap();
                    *acknowledged += 1;
                    // Each look at the disk recovers a copy of it.
                    if u64::is_multiple_of(*acknowledged, 20) {
                        assert!(disk.durable() >= *acknowledged);
                    }
                }
            });
        }
    });
    assert_eq!((disk.durable(), counter.read(KEY)), (401, 401));
    let syncs = disk.syncs() - earlier_syncs;
    assert!(syncs <= 400, "{syncs} syncs for 400 increments");
}

#[test]
fn counts_of_handles_are_durable_when_they_return() {
    let disk = Watched::new();
    let counter = disk.open(1, Durability::EachIncrement);
    counter.handle(KEY, Direction::Incr).add_one();
    assert_eq!(disk.durable(), 1);
    counter.local_handle(KEY, Direction::Decr).add_one();
    assert_eq!(disk.durable(), 2);
}

#[test]
fn on_demand_durability_syncs_only_on_commit() {
    let disk = Watched::new();
    let counter = disk.open(1, Durability::OnDemand);
    let opened = disk.syncs();
    let mut writer = counter.writer();
    for _ in 0..100 {
        writer.increment(KEY).expect("it waits for nothing");
    }
    writer.decrement(KEY).expect("it waits for nothing");
    let handle = counter.handle(KEY, Direction::Incr);
    handle.add_one();
    assert_eq!((disk.syncs(), counter.read(KEY)), (opened, 100));
    counter.commit().expect("memory takes it");
    assert_eq!(disk.durable(), 102);
    let committed = disk.syncs();
    counter.commit().expect("there is nothing to write");
    assert_eq!(disk.syncs(), committed);
}

#[test]
fn periodic_durability_commits_increments() {
    let disk = Watched::new();
    let counter = disk.open(1, Durability::Every(Duration::from_millis(1)));
    counter
        .writer()
        .increment(KEY)
        .expect("it waits for nothing");
    while disk.durable() == 0 {
        thread::yield_now();
    }
    assert_eq!(disk.durable(), 1);
}

/// A new incarnation starts from the synced state and adds its own sub-counter (CTR-13).
#[test]
fn new_incarnation_reads_committed_counts() {
    let disk = Watched::new();
    let counter = disk.open(1, Durability::OnDemand);
    let handle = counter.handle(KEY, Direction::Incr);
    handle.add_one();
    counter.commit().expect("memory takes it");
    handle.add_one();
    let found = disk.after_power_failure();
    let counter = found.open(2, Durability::OnDemand);
    assert_eq!(counter.read(KEY), 1);
    counter.handle(KEY, Direction::Incr).add_one();
    assert_eq!(counter.read(KEY), 2);
    counter.commit().expect("memory takes it");
    assert_eq!(counter.snapshot().expect("it is running").len(), 2);
}

#[test]
fn drop_commits_pending_increments() {
    let disk = Watched::new();
    let counter = disk.open(1, Durability::OnDemand);
    counter.handle(KEY, Direction::Incr).add_one();
    drop(counter);
    assert_eq!(disk.durable(), 1);
}

#[test]
fn merged_snapshot_is_durable_and_counts_once() {
    let a = Watched::new().open(1, Durability::OnDemand);
    let mut writer = a.writer();
    for key in [KEY, KEY, "/"] {
        writer.increment(key).expect("it waits for nothing");
    }
    let disk = Watched::new();
    let b = disk.open(2, Durability::OnDemand);
    b.writer().increment(KEY).expect("it waits for nothing");
    assert_eq!((b.read(KEY), b.read("/")), (1, 0));
    for _ in 0..2 {
        b.merge(a.snapshot().expect("it is running"))
            .expect("memory takes it");
        assert_eq!((b.read(KEY), b.read("/"), disk.durable()), (3, 1, 3));
    }
    a.merge(b.snapshot().expect("it is running"))
        .expect("memory takes it");
    assert_eq!(a.read(KEY), 3);
}

#[test]
fn key_that_is_not_in_normal_form_is_refused_with_that_form() {
    let counter = Watched::new().open(1, Durability::OnDemand);
    let mut writer = counter.writer();
    let names_normal_form = |message: &str| message.contains(r#"normal form "/a/b""#);
    // In the second round, the writer and the counter know the normal form.
    for (count, valid) in [(1, "a/b"), (2, "/a/b")] {
        for key in ["a//b", "a/b/", "//a/b", "a/c/../b"] {
            for result in [writer.increment(key), writer.decrement(key)] {
                let error = result.expect_err(key);
                assert!(
                    !error.is_counted() && names_normal_form(&error.to_string()),
                    "{error}"
                );
            }
            assert!(matches!(counter.try_read(key), Err(CallError::Key(_))));
            let calls: [&dyn Fn(); 4] = [
                &|| _ = counter.handle(key, Direction::Incr),
                &|| _ = counter.local_handle(key, Direction::Decr),
                &|| _ = counter.reader(key),
                &|| _ = counter.read(key),
            ];
            for call in calls {
                let panic = catch_unwind(AssertUnwindSafe(call)).expect_err(key);
                assert!(
                    panic
                        .downcast_ref::<String>()
                        .is_some_and(|it| names_normal_form(it))
                );
            }
        }
        writer.increment(valid).expect("memory takes it");
        assert_eq!(counter.read(valid), count);
    }
    assert_eq!(counter.snapshot().expect("it is running").iter().count(), 1);

    // A writer takes another path once a counter has an alert, such as that it is closed.
    counter.close().expect("memory takes it");
    let error = writer.increment("a//b").expect_err("it is refused");
    assert!(matches!(error.reason(), CallError::Key(_)), "{error}");
}

#[test]
fn node_id_must_be_one_segment() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("a");
    for id in ["", ".", "..", "a/b"] {
        let opened = SharedCounter::open(&file, id, Offline, Durability::OnDemand);
        assert!(
            matches!(opened, Err(OpenError::Node(_))) && !file.exists(),
            "{id}"
        );
    }
}

/// Checks spec requirement CTR-S18.
#[test]
#[ignore = "long"]
fn storage_does_not_grow_with_commits() {
    let folder = tempfile::tempdir().expect("a folder");
    let [few, many] = [400, 1600].map(|commits| {
        let file = folder.path().join(commits.to_string());
        let counter =
            SharedCounter::open(&file, "a", Offline, Durability::OnDemand).expect("a new file");
        let mut writer = counter.writer();
        for _ in 0..commits {
            for key in 0..100 {
                writer
                    .increment(&key.to_string())
                    .expect("it waits for nothing");
            }
            counter.commit().expect("the disk has room");
        }
        assert_eq!(counter.snapshot().expect("it is running").len(), 100);
        counter.close().expect("in good order");
        fs::metadata(file).expect("it was written").len()
    });
    assert!(many <= 2 * few, "{few} and {many} bytes");
}

#[test]
fn reopened_file_has_a_new_generation_and_keeps_counts() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("shared.redb");
    let open = || SharedCounter::open(&file, "a", Offline, Durability::EachIncrement);
    let counter = open().expect("a new file");
    counter.writer().increment(KEY).expect("durable");
    let generation = counter.generation();
    counter.close().expect("in good order");
    let counter = open().expect("it was closed");
    assert_ne!(counter.generation(), generation);
    assert_eq!(counter.read(KEY), 1);
}

/// Checks spec requirement CTR-21.
#[test]
fn a_store_that_is_resumed_does_not_grow_with_restarts() {
    let folder = tempfile::tempdir().expect("a folder");
    for (resumes, expected) in [(false, 12), (true, 3)] {
        let file = folder.path().join(format!("{resumes}"));
        for life in 0..4 {
            let open = match resumes {
                true => SharedCounter::resume,
                false => SharedCounter::open,
            };
            let counter = open(&file, "a", Offline, Durability::EachIncrement);
            let counter = counter.expect("it was closed");
            let mut writer = counter.writer();
            for key in ["x", "y", "z"] {
                writer.increment(key).expect("durable");
                assert_eq!(counter.read(key), life + 1);
            }
            drop(writer);
            counter.close().expect("in good order");
        }
        let mut store = Database::<CounterTables>::open(&file).expect("it was closed");
        let entries = store.load().expect("intact").len();
        assert_eq!(entries, expected);
    }
}
