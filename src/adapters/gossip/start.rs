//! The start of a subscription, which succeeds if any peer answers in time.

use std::io::{self, ErrorKind};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::STALL;
use crate::threads::{Stop, locked};

/// The maximum time that a start waits for the first attempt at each peer, so that it usually ends with a connection to
/// every peer that is up.
const FIRST_ATTEMPTS: Duration = Duration::from_secs(1);

/// Collects the results of the threads that dial the peers, for the caller that waits.
pub(super) struct Start {
    begun: Instant,
    timeout: Duration,
    progress: Mutex<Progress>,
    /// Notified after each attempt.
    changed: Condvar,
}

pub(super) struct Progress {
    /// The result of the latest attempt at each peer.
    attempts: Vec<Option<io::Result<()>>>,
    has_answer: bool,
    /// Whether the caller was told that it has subscribed.
    pub(super) has_succeeded: bool,
    /// Whether the caller got an error. No message may then reach its handler.
    pub(super) has_failed: bool,
}

impl Start {
    pub(super) fn new(peers: usize, timeout: Duration) -> Self {
        Self {
            begun: Instant::now(),
            timeout,
            progress: Mutex::new(Progress {
                attempts: (0..peers).map(|_| None).collect(),
                has_answer: false,
                has_succeeded: false,
                has_failed: false,
            }),
            changed: Condvar::new(),
        }
    }

    /// Locks the progress. No thread begins or finishes an attempt meanwhile.
    pub(super) fn progress(&self) -> MutexGuard<'_, Progress> {
        locked(&self.progress)
    }

    /// Returns the timeout of the next attempt, or `None` if the start has failed.
    pub(super) fn next_timeout(&self) -> Option<Duration> {
        let progress = self.progress();
        if progress.has_answer {
            return Some(STALL);
        }
        // Nothing interrupts a `connect`, so a longer one would delay the close that follows a failed start.
        let left = self.left_of(self.timeout);
        (!progress.has_failed).then(|| left.clamp(Duration::from_millis(1), STALL))
    }

    /// Records an attempt at the peer with this index. Returns its connection, unless the attempt or the start has failed.
    pub(super) fn record<T>(&self, index: usize, attempt: io::Result<T>) -> Option<T> {
        let mut progress = self.progress();
        if progress.has_failed {
            return None;
        }
        let (connection, result) = match attempt {
            Ok(connection) => (Some(connection), Ok(())),
            Err(error) => (None, Err(error)),
        };
        progress.has_answer |= result.is_ok();
        progress.attempts[index] = Some(result);
        self.changed.notify_all();
        connection
    }

    /// Wakes the caller, so that it sees its stop signal.
    pub(super) fn wake(&self) {
        // The lock orders this after the caller's check of the signal.
        let _progress = self.progress();
        self.changed.notify_all();
    }

    /// Waits until a peer has answered. If none does before the timeout or `stop`, returns the error of the first peer.
    pub(super) fn wait(&self, stop: &Stop) -> io::Result<()> {
        let wait_while = |progress, limit, is_pending: fn(&Progress) -> bool| {
            let goes_on = |progress: &mut Progress| is_pending(progress) && !stop.is_set();
            let left = self.left_of(limit);
            let waited = self.changed.wait_timeout_while(progress, left, goes_on);
            waited.unwrap_or_else(PoisonError::into_inner).0
        };
        let progress = wait_while(self.progress(), FIRST_ATTEMPTS, |progress| {
            progress.attempts.iter().any(Option::is_none)
        });
        let mut progress = wait_while(progress, self.timeout, |progress| !progress.has_answer);
        if progress.has_answer {
            progress.has_succeeded = true;
            return Ok(());
        }
        progress.has_failed = true;
        let first = progress.attempts.first_mut().and_then(Option::take);
        first.unwrap_or_else(|| Err(ErrorKind::TimedOut.into()))
    }

    fn left_of(&self, limit: Duration) -> Duration {
        limit.saturating_sub(self.begun.elapsed())
    }
}
