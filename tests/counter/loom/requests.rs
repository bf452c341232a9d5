//! Requests that race with the commit of the real process.

use std::convert::Infallible;
use std::sync::Mutex as StdMutex;

use concord_counter::Generation;
use concord_counter::transfer::{Config, Entries, Record, Replay, Table, Ticket, Visitor};
use concord_counter::wal::Checkpoint;
use loom::thread::{self, JoinHandle};

use super::process::{
    Append, Budget, CommitMode, Fold, LockProcess, Options, Process, Staging, Store,
};
use super::shell::{Counted, GroupCommit, Live};
use super::{Direction, key};
use crate::explore::both_ways;
use crate::process::own_process;
use crate::sync::{Arc, Mutex, lock};

/// An empty database with a log that is never folded. Loom does not explore its state.
#[derive(Clone, Default)]
struct Log(std::sync::Arc<StdMutex<Vec<Entries>>>);

impl Log {
    /// Returns the entries of each record.
    fn records(&self) -> Vec<Entries> {
        self.0.lock().expect("a panic ends the case").clone()
    }

    /// Returns the latest total, if only one sub-counter was written.
    fn total(&self) -> u64 {
        let records = self.records();
        let entries = records.iter().flat_map(Entries::iter);
        entries.last().map_or(0, |(_, version)| version.total)
    }
}

impl Table for Log {
    type Error = Infallible;

    fn scan(&self, _: &str, _: &mut Visitor<'_>) -> Result<(), Infallible> {
        Ok(())
    }
}

const UNUSED: &str = "these cases only append";

impl Store for Log {
    fn append(&mut self, record: Record, _: Append) -> Result<(), Infallible> {
        let decoded = Replay::decode([record.bytes()]).expect("the record is valid");
        let mut records = self.0.lock().expect("a panic ends the case");
        records.push(decoded.entries);
        Ok(())
    }

    fn is_synced(&self) -> bool {
        true
    }

    fn unfolded_bytes(&self) -> u64 {
        0
    }

    fn sync_log(&mut self) -> Result<(), Infallible> {
        unreachable!("{UNUSED}")
    }

    fn begin_checkpoint(&mut self) -> Result<Option<Checkpoint>, Infallible> {
        unreachable!("{UNUSED}")
    }

    fn begin_fold(&mut self, _: Fold) -> Result<(), Infallible> {
        unreachable!("{UNUSED}")
    }

    fn await_fold(&mut self) -> Result<(), Infallible> {
        unreachable!("{UNUSED}")
    }

    fn poll_fold(&mut self) -> Result<bool, Infallible> {
        unreachable!("{UNUSED}")
    }

    fn remove_log(&mut self) -> Result<(), Infallible> {
        unreachable!("{UNUSED}")
    }

    fn forget_lost(&mut self) -> Result<(), Infallible> {
        unreachable!("{UNUSED}")
    }

    fn issue_ticket(&mut self, _: Generation) -> Result<Option<Ticket>, Infallible> {
        unreachable!("{UNUSED}")
    }

    fn revoke_ticket(&mut self, _: Ticket) -> bool {
        unreachable!("{UNUSED}")
    }
}

/// A process under its lock, with the counters `k` and `other` in its cache.
#[derive(Clone)]
struct Node {
    process: Arc<Mutex<Box<Process<Log>>>>,
    staging: Arc<Staging>,
    live: Live,
    log: Log,
}

impl Node {
    fn new() -> Self {
        let options = Options {
            budget: Budget::of_bytes(1 << 14),
            ..Options::new(Config::new("a", Generation([1; 16])))
        };
        let log = Log::default();
        let live = Live::new();
        let Ok(mut process) = Process::open(log.clone(), options, live.clone());
        // Counting 0 puts the keys into the cache, so that later counts need no lock.
        for key in ["k", "other"] {
            Process::count(&mut process, Direction::Incr, key, 0).expect("it is running");
        }
        Self {
            staging: process.staging.clone(),
            process: Arc::new(Mutex::new(Box::new(process))),
            live,
            log,
        }
    }

    /// Counts as a request for a cached key does, without the lock of the process.
    fn increment(&self, key: &str) {
        Process::count(self, Direction::Incr, key, 1).expect("it is running");
    }

    /// Returns whether the commit succeeded.
    fn commit(&self, totals: &[Counted]) -> bool {
        lock(&self.process)
            .commit(totals, CommitMode::Synced)
            .is_ok()
    }
}

impl LockProcess<Log> for &Node {
    fn staging(&self) -> &Staging {
        &self.staging
    }

    fn with_process<T>(self, _: impl FnOnce(&mut Process<Log>) -> T) -> T {
        unreachable!("a count of a cached key takes no lock")
    }
}

/// Runs a case on a thread with a large stack, because a process does not fit on loom's default one.
fn with_stack(case: impl FnOnce() -> bool + Send + 'static) -> bool {
    let builder = thread::Builder::new().stack_size(1 << 15);
    join(builder.spawn(case).expect("loom has room for the thread"))
}

fn join<T>(thread: JoinHandle<T>) -> T {
    thread.join().expect("a panic ends the case")
}

#[test]
fn acknowledged_request_is_in_the_log_exactly_once() {
    own_process!();
    let case = || {
        let node = Node::new();
        let writing = node.clone();
        let write = move |totals: &[Counted]| writing.commit(totals).then_some(()).ok_or(());
        let group = Arc::new(GroupCommit::new(node.live.clone(), write));
        let request = {
            let node = node.clone();
            move || {
                node.increment("k");
                group.wait().expect("the log does not fail");
                node.log.total()
            }
        };
        let other = thread::spawn(request.clone());
        let totals = [request(), join(other)];
        assert!(
            totals == [2, 2] || totals == [1, 2] || totals == [2, 1],
            "acknowledged with {totals:?} in the log"
        );
        node.log.records().len() == 1
    };
    both_ways("counter: two requests", 10, Some(3), move || {
        with_stack(case)
    });
}

/// Races a transaction of two counts with a commit, and returns whether that commit came after its end.
fn race_transaction(is_complete: bool) -> bool {
    let node = Node::new();
    let committer = thread::spawn({
        let node = node.clone();
        move || node.commit(&[])
    });
    node.staging.begin_transaction();
    node.increment("k");
    node.increment("other");
    node.staging.end_transaction(is_complete);
    let has_succeeded = join(committer);
    let has_written = !node.log.records().is_empty();

    assert_eq!(node.commit(&[]), is_complete);
    let lens = Vec::from_iter(node.log.records().iter().map(Entries::len));
    assert_eq!(
        lens,
        Vec::from_iter(is_complete.then_some(2)),
        "the log has a part of a transaction"
    );
    has_written || !has_succeeded
}

#[test]
fn commit_writes_a_transaction_in_one_record() {
    both_ways("counter: a transaction", 10, None, || {
        with_stack(|| race_transaction(true))
    });
}

#[test]
fn commit_writes_nothing_of_a_failed_transaction() {
    both_ways("counter: a failed transaction", 10, None, || {
        with_stack(|| race_transaction(false))
    });
}

#[test]
fn first_reader_counts_a_racing_request_once() {
    let case = || {
        let node = Node::new();
        let request = thread::spawn({
            let node = node.clone();
            move || node.increment("k")
        });
        lock(&node.process).load(&key()).expect("it is running");
        let before = node.live.read(&key());
        join(request);
        assert_eq!(
            node.live.read(&key()),
            1,
            "the request is missed or counted twice"
        );
        before == 1
    };
    both_ways("counter: the first reader", 3, Some(3), move || {
        with_stack(case)
    });
}
