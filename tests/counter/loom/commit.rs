//! Waiting for durable writes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use loom::thread;

use super::shell::{Counted, GroupCommit, Live};
use super::{Direction, key, total_in};
use crate::explore::{explore, fails, reach};
use crate::process::own_process;
use crate::sync::waking_spuriously;

/// A disk whose state loom does not explore.
#[derive(Default)]
struct Disk {
    total: AtomicU64,
    writes: AtomicU64,
}

impl Disk {
    /// Writes the total, if it has changed, unless this is write number `fails`.
    fn write(&self, counted: &[Counted], fails: u64) -> Result<(), u64> {
        let Some(total) = total_in(counted) else {
            return Ok(());
        };
        let write = 1 + self.writes.fetch_add(1, Ordering::Relaxed);
        if write == fails {
            return Err(write);
        }
        let before = self.total.swap(total, Ordering::Relaxed);
        assert!(before < total, "durable totals fell");
        Ok(())
    }
}

/// The numbers of writes and of failed calls in one interleaving.
struct Met {
    writes: u64,
    failed: usize,
}

/// When a caller waits for a commit after its increment.
#[derive(Clone, Copy)]
enum Waits {
    Always,
    /// The caller relies on a write that has ended since its call began, which may lack its increment. A seeded bug.
    UnlessWritten,
}

/// Lets this thread and `others` more each increment once and wait for durability.
fn callers(others: usize, waits: Waits, failing_write: u64) -> Met {
    let disk = Arc::new(Disk::default());
    let live = Live::new();
    let written = Arc::clone(&disk);
    let write = move |counted: &[Counted]| written.write(counted, failing_write);
    let commit = loom::sync::Arc::new(GroupCommit::new(live.clone(), write));
    let handle = live.handle(&key(), Direction::Incr);
    let call = |commit: loom::sync::Arc<GroupCommit<_, _>>| {
        let (handle, disk) = (handle.clone(), Arc::clone(&disk));
        move || {
            let writes_before = disk.writes.load(Ordering::Relaxed);
            handle.add_one();
            let is_written = disk.writes.load(Ordering::Relaxed) > writes_before;
            let result = match waits {
                Waits::UnlessWritten if is_written => Ok(()),
                Waits::Always | Waits::UnlessWritten => commit.wait(),
            };
            let durable = disk.total.load(Ordering::Relaxed);
            (result, durable)
        }
    };
    let others: Vec<_> = (0..others)
        .map(|_| thread::spawn(call(loom::sync::Arc::clone(&commit))))
        .collect();
    let mine = call(commit)();
    let joined = others
        .into_iter()
        .map(|other| other.join().expect("a panic ends the case"));
    let results: Vec<_> = joined.chain([mine]).collect();
    let all = results.len() as u64;
    for (result, durable) in &results {
        assert!(
            result.is_err() || *durable >= 1,
            "acknowledged before it was durable"
        );
    }
    let failed = results.iter().filter(|(result, _)| result.is_err()).count();
    let total = disk.total.load(Ordering::Relaxed);
    // The total must include the increment of every acknowledged caller.
    assert!(
        total + failed as u64 >= all,
        "acknowledged and not durable: {total} of {all}"
    );
    Met {
        writes: disk.writes.load(Ordering::Relaxed),
        failed,
    }
}

#[test]
fn returned_increments_are_durable() {
    own_process!();
    let grouped = Arc::new(AtomicU64::new(0));
    let seen = Arc::clone(&grouped);
    explore("counter: two callers", 9000, None, move || {
        let met = callers(1, Waits::Always, 0);
        assert_eq!(met.failed, 0);
        seen.fetch_or(1 << met.writes, Ordering::Relaxed);
    });
    assert_eq!(grouped.load(Ordering::Relaxed), 0b110, "one write and two");
}

#[test]
fn spurious_wake_up_acknowledges_nothing() {
    explore("counter: spurious wake-ups", 75, Some(2), || {
        waking_spuriously(|| assert_eq!(callers(1, Waits::Always, 0).failed, 0));
    });
}

#[test]
fn joining_a_running_commit_acknowledges_too_early() {
    let message = fails(|| _ = callers(1, Waits::UnlessWritten, 0));
    assert!(message.contains("acknowledged"), "{message}");
}

/// The exception is a caller whose commit failed but who wakes after another has made its increment durable.
#[test]
fn write_error_reaches_only_the_affected_caller() {
    own_process!();
    reach("counter: a failing write of two", 9_000, None, || {
        let met = callers(1, Waits::Always, 1);
        assert!(met.writes == 2 && met.failed <= 1);
        met.failed == 1
    });
}

#[test]
fn write_error_reaches_the_callers_in_its_commit() {
    own_process!();
    let failed = Arc::new(AtomicU64::new(0));
    let seen = Arc::clone(&failed);
    explore(
        "counter: a failing write of three",
        15_000,
        Some(3),
        move || {
            let met = callers(2, Waits::Always, 2);
            assert!(met.writes >= 2 || met.failed == 0);
            seen.fetch_or(1 << met.failed, Ordering::Relaxed);
        },
    );
    assert_eq!(
        failed.load(Ordering::Relaxed),
        0b111,
        "none, one and two failed"
    );
}
