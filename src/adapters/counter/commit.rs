//! Group commits and periodic commits of a shared counter, and their errors.

use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use concord_systems::counter::shell::{Counted, GroupCommit};
use thiserror::Error;

use super::failure::CallError;
use crate::error::Error;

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
