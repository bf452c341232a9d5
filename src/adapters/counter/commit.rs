//! Group commits and periodic commits of a shared counter, and their errors.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use concord_systems::counter::shell::{Counted, GroupCommit};
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{Disk, Write};
use thiserror::Error;

use super::archive::Store;
use super::engine::Engine;
use super::failure::CallError;
use super::network::{Ids, Network};
use super::signals::Signals;
use crate::error::Error;
use crate::threads::locked;

/// A failure to commit counts, or the refusal of a count: see [`CommitError::is_counted`].
#[derive(Debug, Error)]
#[error("{}{reason}", if *is_counted { "counted, not known to be durable: " } else { "" })]
pub struct CommitError<E: std::error::Error + 'static = Error> {
    reason: Arc<CallError<E>>,
    is_counted: bool,
}

impl<E: std::error::Error> CommitError<E> {
    pub(super) fn failed(reason: CallError<E>) -> Self {
        Self {
            reason: Arc::new(reason),
            is_counted: true,
        }
    }

    pub(super) fn refused(reason: CallError<E>) -> Self {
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
    pub fn reason(&self) -> &CallError<E> {
        &self.reason
    }
}

// Not derived, since that would require `E: Clone`.
impl<E: std::error::Error> Clone for CommitError<E> {
    fn clone(&self) -> Self {
        Self {
            reason: Arc::clone(&self.reason),
            is_counted: self.is_counted,
        }
    }
}

/// Writes these totals and all staged changes. If `syncs` is set, returns once they and all earlier ones are durable.
/// `failure` has the error of the first failed commit, which later ones repeat.
pub(super) fn commit<B: Backend<Disk<Ids>, Write<Ids>>, N: Network>(
    shared: &Mutex<Engine<B, N>>,
    signals: &Signals,
    failure: &OnceLock<CommitError<B::Error>>,
    totals: &[Counted],
    syncs: bool,
) -> Result<(), CommitError<B::Error>> {
    // The caller holds the lock, so that another caller who is refused finds the cause.
    let fail = |engine: &Engine<B, N>, error| {
        let cause = engine
            .storage
            .store
            .failed_write
            .get()
            .filter(|_| matches!(error, CallError::Stopped));
        failure
            .get_or_init(|| cause.cloned().unwrap_or_else(|| CommitError::failed(error)))
            .clone()
    };
    let mut engine = signals.lock(shared);
    // A commit that fails or panics has lost the counts that it took.
    if let Some(failure) = failure.get() {
        return Err(failure.clone());
    }
    let committed = catch_unwind(AssertUnwindSafe(|| engine.commit(totals, syncs)));
    let committed = committed.unwrap_or_else(|panic| {
        engine.staging.alerts.stop();
        fail(&engine, CallError::Stopped);
        resume_unwind(panic)
    });
    committed.map_err(|error| fail(&engine, error.into()))?;
    if !syncs {
        return Ok(());
    }
    sync_log(shared, engine).map_err(|error| fail(&locked(shared), error))
}

/// Unlocks the engine, and then syncs its log if that has unsynced records.
pub(super) fn sync_log<B: Backend<Disk<Ids>, Write<Ids>>, N>(
    shared: &Mutex<Engine<B, N>>,
    engine: MutexGuard<'_, Engine<B, N>>,
) -> Result<(), CallError<B::Error>> {
    let unsynced = engine
        .storage
        .store
        .database()
        .and_then(Store::unsynced_log);
    drop(engine);
    let Some(Err(error)) = unsynced.map(|file| file.sync_log()) else {
        return Ok(());
    };
    let mut engine = locked(shared);
    let failed = engine
        .storage
        .store
        .on_store(|store| Err(store.fail_log(error)));
    Ok(engine.check_write(failed)?)
}

/// Makes the given totals and all staged changes durable.
pub(super) type WriteTotals<E> =
    Box<dyn Fn(&[Counted]) -> Result<(), CommitError<E>> + Send + Sync>;

/// A group commit of the in-memory counts, which also writes the staged amounts and actions.
pub(super) type Commit<E> = GroupCommit<CommitError<E>, WriteTotals<E>>;

type FailureHandler<E> = Box<dyn Fn(&CallError<E>) + Send + Sync>;

/// A thread that commits periodically, until a commit fails or the timer is dropped.
pub(super) struct Timer<E: std::error::Error + 'static> {
    stop: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
    /// Called on the timer's thread if a commit fails. It must not own the counter, whose drop joins that thread.
    pub(super) on_failure: Arc<OnceLock<FailureHandler<E>>>,
}

impl<E: std::error::Error + Send + Sync + 'static> Timer<E> {
    pub(super) fn start(commit: &Arc<Commit<E>>, period: Duration) -> Self {
        let (stop, stopped) = channel::<()>();
        let commit = Arc::clone(commit);
        let on_failure = Arc::new(OnceLock::<FailureHandler<E>>::new());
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

impl<E: std::error::Error + 'static> Drop for Timer<E> {
    fn drop(&mut self) {
        self.stop = None;
        if let Some(thread) = self.thread.take() {
            // If the thread panicked, the final commit reports it.
            let _ = thread.join();
        }
    }
}
