//! Commits of a shared counter: their failures, and those that a timer makes.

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

/// Why counts could not be committed. They are kept, and the next commit writes them; but after a
/// failure of the database the counter must be opened again.
#[derive(Debug, Error)]
#[error("counted, not known to be durable: {0}")]
pub struct CommitError<E: std::error::Error + 'static = Error>(pub(super) Arc<CallError<E>>);

// Not derived: that would ask it of `E`.
impl<E: std::error::Error> Clone for CommitError<E> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

type WriteTotals<E> = Arc<dyn Fn(&[Counted]) -> Result<(), CommitError<E>> + Send + Sync>;
type BoxedWrite<E> = Box<dyn Fn(&[Counted]) -> Result<(), CommitError<E>> + Send + Sync>;

/// Commits live counts in groups, and with them everything that is staged.
pub(super) struct Commit<E: std::error::Error + 'static> {
    group: GroupCommit<CommitError<E>, BoxedWrite<E>>,
    write: WriteTotals<E>,
    signals: Arc<Signals>,
}

impl<E: std::error::Error + 'static> Commit<E> {
    /// `write` must make the given totals and everything staged durable.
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

/// Commits again and again, until dropped.
pub(super) struct Timer<E: std::error::Error + 'static> {
    stop: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
    /// Of the first commit that failed.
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
                // What could not be committed stays counted, and whoever asks for a commit is told.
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
            // It only commits; should that have panicked, the last commit says so.
            let _ = thread.join();
        }
    }
}
