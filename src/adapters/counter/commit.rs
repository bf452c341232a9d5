//! Group commits and periodic commits of a shared counter, and their errors.

use std::sync::atomic::Ordering;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use concord_systems::counter::shell::{Counted, GroupCommit, Live};
use thiserror::Error;

use super::engine::Signals;
use super::failure::CallError;
use crate::error::Error;

/// A failure to commit counts. They stay in memory and the next commit writes them, but after a database failure the
/// counter must be reopened.
#[derive(Debug, Error)]
#[error("counted, not known to be durable: {0}")]
pub struct CommitError<E: std::error::Error + 'static = Error>(pub(super) Arc<CallError<E>>);

// Not derived, since that would require `E: Clone`.
impl<E: std::error::Error> Clone for CommitError<E> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

type WriteTotals<E> = Arc<dyn Fn(&[Counted]) -> Result<(), CommitError<E>> + Send + Sync>;
type BoxedWrite<E> = Box<dyn Fn(&[Counted]) -> Result<(), CommitError<E>> + Send + Sync>;

/// A group commit of the in-memory counts, which also writes the amounts and extra writes staged in the engine.
pub(super) struct Commit<E: std::error::Error + 'static> {
    group: GroupCommit<CommitError<E>, BoxedWrite<E>>,
    write: WriteTotals<E>,
    signals: Arc<Signals>,
}

impl<E: std::error::Error + 'static> Commit<E> {
    /// Creates a group commit for `live`. `write` must make the given totals and all staged changes durable.
    pub(super) fn new(live: Live, signals: Arc<Signals>, write: WriteTotals<E>) -> Self {
        let shared = Arc::clone(&write);
        Self {
            group: GroupCommit::new(live, Box::new(move |totals| shared(totals))),
            write,
            signals,
        }
    }

    /// Returns once everything that this thread counted or staged is durable.
    pub(super) fn wait(&self) -> Result<(), CommitError<E>> {
        self.group.wait()?;
        // The group writes only if a live count changed.
        if self.signals.has_staged.load(Ordering::SeqCst) {
            (self.write)(&[])?;
        }
        Ok(())
    }
}

/// A thread that commits periodically until it is dropped.
pub(super) struct Timer<E: std::error::Error + 'static> {
    stop: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
    /// The error of the first failed commit.
    pub(super) failure: Arc<OnceLock<CommitError<E>>>,
}

impl<E: std::error::Error + Send + Sync + 'static> Timer<E> {
    pub(super) fn start(commit: &Arc<Commit<E>>, period: Duration) -> Self {
        let (stop, stopped) = channel::<()>();
        let commit = Arc::clone(commit);
        let failure = Arc::new(OnceLock::new());
        let failed = Arc::clone(&failure);
        let thread = thread::spawn(move || {
            while stopped.recv_timeout(period) == Err(RecvTimeoutError::Timeout) {
                // Uncommitted counts stay in memory, and an explicit commit reports the error.
                if let Err(error) = commit.wait() {
                    failed.get_or_init(|| error);
                }
            }
        });
        Self {
            stop: Some(stop),
            thread: Some(thread),
            failure,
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
