//! A counter acknowledges nothing after its first failed commit, and no count that a close would lose.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use common::served::until;
use concord_adapters::{CallError, Counter, Durability, Ids, Offline, SharedCounter};
use concord_systems::counter::{Direction, Generation};
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{Disk, Write};

const GENERATION: Generation = Generation([1; 16]);

/// A disk whose first sync fails or panics. Later ones succeed, as `fsync` does after it has dropped the data.
struct FailingOnce(Option<fn() -> io::Error>);

impl FailingOnce {
    fn full() -> Self {
        Self(Some(|| io::ErrorKind::StorageFull.into()))
    }

    fn open(self, durability: Durability) -> SharedCounter<Self, Offline> {
        SharedCounter::on(self, "a", GENERATION, Offline, durability).unwrap()
    }
}

impl Backend<Disk<Ids>, Write<Ids>> for FailingOnce {
    type Error = io::Error;

    fn load(&mut self) -> io::Result<Disk<Ids>> {
        Ok(Disk::default())
    }

    fn write(&mut self, _: &Write<Ids>) -> io::Result<()> {
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.0.take().map_or(Ok(()), |fail| Err(fail()))
    }

    fn wipe(&mut self) -> io::Result<()> {
        Ok(())
    }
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
fn writers_refuse_counts_after_a_failed_commit() {
    let every = Durability::Every(Duration::from_millis(1));
    for durability in [Durability::EachIncrement, every, Durability::OnDemand] {
        let counter = FailingOnce::full().open(durability);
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
        handle.add_one();
        let error = counter.commit().unwrap_err();
        assert!(matches!(error.reason(), CallError::Database { .. }));
    }
}

#[test]
fn panic_in_a_commit_stops_the_counter() {
    let counter = FailingOnce(Some(|| panic!("the disk panics"))).open(Durability::OnDemand);
    counter.writer().increment("k").unwrap();
    assert!(catch_unwind(AssertUnwindSafe(|| counter.commit())).is_err());
    assert!(counter.commit().is_err());
    assert!(counter.writer().increment("k").is_err());
}

#[test]
fn reference_counter_refuses_counts_after_a_failed_commit() {
    let mut counter = Counter::on(FailingOnce::full(), "a", GENERATION).unwrap();
    let [first, second] = [(); 2].map(|()| counter.increment("k", &mut Offline));
    assert!(matches!(first, Err(CallError::Database { .. })));
    assert!(matches!(second, Err(CallError::Stopped)));
}
