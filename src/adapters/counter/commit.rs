//! Group commits and periodic commits of a shared counter, and their errors.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, compiler_fence};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use concord_counter::process::CommitMode;
use concord_counter::shell::{Counted, GroupCommit};
use thiserror::Error;

use super::engine::Engine;
use super::failure::CallError;
use super::shared::Durability;
use super::signals::Signals;
use crate::threads::locked;

/// A failure to commit counts, or the refusal of a count: see [`CommitError::is_counted`].
#[derive(Clone, Debug, Error)]
#[error("{}{reason}", if *is_counted { "counted, not known to be durable: " } else { "" })]
pub struct CommitError {
    reason: Arc<CallError>,
    is_counted: bool,
}

impl CommitError {
    pub(super) fn failed(reason: CallError) -> Self {
        Self {
            reason: Arc::new(reason),
            is_counted: true,
        }
    }

    pub(super) fn refused(reason: CallError) -> Self {
        Self {
            reason: Arc::new(reason),
            is_counted: false,
        }
    }

    /// Returns `true` if a commit failed: its counts stay in memory, and the counter must be reopened. Returns `false`
    /// if a count was refused, and nothing was changed.
    pub fn is_counted(&self) -> bool {
        self.is_counted
    }

    /// Returns the reason for the failure or the refusal.
    pub fn reason(&self) -> &CallError {
        &self.reason
    }
}

/// Writes these totals and all staged changes. With [`CommitMode::Synced`], returns once they and all earlier ones are
/// durable. `failure` has the error of the first failed commit, which later ones repeat.
pub(super) fn commit(
    shared: &Mutex<Engine>,
    signals: &Signals,
    failure: &OnceLock<CommitError>,
    totals: &[Counted],
    mode: CommitMode,
) -> Result<(), CommitError> {
    // Clients wait for this commit, so it takes the lock in the way that makes background work pause.
    let mut engine = signals.lock(shared);
    // A commit that fails or panics has lost the counts that it took, also those of other threads. Their own commits
    // would find nothing to write, and must not succeed.
    if let Some(failure) = failure.get() {
        return Err(failure.clone());
    }
    let committed = catch_unwind(AssertUnwindSafe(|| engine.commit(totals, mode)));
    let committed = committed.unwrap_or_else(|panic| {
        engine.staging.alerts.stop();
        record_failure(&engine, failure, CallError::Stopped);
        resume_unwind(panic)
    });
    committed.map_err(|error| record_failure(&engine, failure, error.into()))?;
    if mode == CommitMode::Written {
        return Ok(());
    }
    sync_log(shared, engine).map_err(|error| record_failure(&locked(shared), failure, error))
}

/// Sets `failure` unless it is set, and returns it. The engine is still locked, so the next commit finds the failure.
fn record_failure(
    engine: &Engine,
    failure: &OnceLock<CommitError>,
    error: CallError,
) -> CommitError {
    // `Stopped` names no cause. If a write outside a commit has stopped the process, such as that of a merge, the store
    // has kept its error.
    let cause = match (error, engine.storage.store.failed_write.get()) {
        (CallError::Stopped, Some(failed_write)) => failed_write.clone(),
        (error, _) => CommitError::failed(error),
    };
    failure.get_or_init(|| cause).clone()
}

/// Unlocks the engine, and then syncs its log if that has unsynced records.
pub(super) fn sync_log(
    shared: &Mutex<Engine>,
    engine: MutexGuard<'_, Engine>,
) -> Result<(), CallError> {
    let unsynced = engine.storage.store.disk.unsynced_log();
    drop(engine);
    let Some(Err(error)) = unsynced.map(|file| file.sync_log()) else {
        return Ok(());
    };
    let mut engine = locked(shared);
    let failed = engine.storage.store.disk.fail_log(error);
    Ok(engine.check_write(Err(failed))?)
}

/// Makes the given totals and all staged changes durable.
pub(super) type WriteTotals = Box<dyn Fn(&[Counted]) -> Result<(), CommitError> + Send + Sync>;

/// A group commit of the in-memory counts, which also writes the staged amounts.
pub(super) type Commit = GroupCommit<CommitError, WriteTotals>;

/// Commits the count of a handle or a writer before its call returns, if no later commit may be relied on. That is so
/// with [`Durability::EachIncrement`](super::Durability::EachIncrement), and once the counter begins to close.
pub(super) struct Committer {
    is_due: AtomicBool,
    /// `None` once the counter is closed, so that an idle handle does not keep the file open.
    commit: RwLock<Option<Arc<Commit>>>,
}

impl Committer {
    pub(super) fn new(commit: &Arc<Commit>, durability: Durability) -> Arc<Self> {
        Arc::new(Self {
            is_due: AtomicBool::new(durability == Durability::EachIncrement),
            commit: RwLock::new(Some(Arc::clone(commit))),
        })
    }

    /// Call it after each count. A check before the count could pass just before a close takes the last totals.
    #[inline]
    pub(super) fn commit_if_due(&self) -> Result<(), CommitError> {
        // A real fence would cost more than the count, so the processor may still delay its store for an instant.
        compiler_fence(SeqCst);
        if self.is_due.load(SeqCst) {
            return self.commit();
        }
        Ok(())
    }

    #[cold]
    fn commit(&self) -> Result<(), CommitError> {
        let commit = self.commit.read().unwrap_or_else(PoisonError::into_inner);
        let closed = || CommitError::failed(CallError::Closed);
        commit.as_ref().ok_or_else(closed)?.wait()
    }

    /// Makes every further count wait for a commit. Call it before the last commit of the counter.
    pub(super) fn begin_close(&self) {
        self.is_due.store(true, SeqCst);
    }

    /// Waits for the commits in progress, and makes further ones fail.
    pub(super) fn end_close(&self) {
        *self.commit.write().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

impl fmt::Debug for Committer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Committer").finish_non_exhaustive()
    }
}

type FailureHandler = Box<dyn Fn(&CallError) + Send + Sync>;

/// A thread that commits periodically, until a commit fails or the timer is dropped.
pub(super) struct Timer {
    stop: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
    /// Called on the timer's thread if a commit fails. It must not own the counter, whose drop joins that thread.
    pub(super) on_failure: Arc<OnceLock<FailureHandler>>,
}

impl Timer {
    pub(super) fn start(commit: &Arc<Commit>, period: Duration) -> Self {
        let (stop, stopped) = channel::<()>();
        let commit = Arc::clone(commit);
        let on_failure = Arc::new(OnceLock::<FailureHandler>::new());
        let handler = Arc::clone(&on_failure);
        let thread = thread::spawn(move || {
            while stopped.recv_timeout(period) == Err(RecvTimeoutError::Timeout) {
                if let Err(error) = commit.wait() {
                    handler.get().inspect(|handler| handler(error.reason()));
                    return;
                }
            }
        });
        Self {
            stop: Some(stop),
            thread: Some(thread),
            on_failure,
        }
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        self.stop = None;
        if let Some(thread) = self.thread.take() {
            // If the thread panicked, the final commit reports it.
            let _ = thread.join();
        }
    }
}
