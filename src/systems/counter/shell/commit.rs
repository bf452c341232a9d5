//! Group commit: one durable write for all waiting callers.

use super::flush::Counted;
use super::live::Live;
use crate::sync::{Condvar, Mutex, MutexGuard, lock};

/// The round of group commit that a caller waits for.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Join {
    /// The caller waits for the next round to begin, which includes all of its increments.
    Next,
    /// The caller waits for the round in progress, if any, which may lack its increments. A seeded bug.
    Running,
}

/// Makes the counts of a [`Live`] durable in rounds. One caller writes, and callers that arrive meanwhile wait for the
/// next round, which covers them all.
///
/// Call [`Self::wait`] after every increment (a returned increment survives a crash), from a timer (a crash loses at
/// most the counts since the last round), or on demand, for example on closing.
pub struct GroupCommit<E, W> {
    live: Live,
    write: W,
    /// Whether a round calls `write` even if no count changed.
    always_writes: bool,
    rounds: Mutex<Rounds<E>>,
    ended: Condvar,
}

/// The progress of a group commit's write rounds, which are numbered from 1.
#[derive(Debug)]
struct Rounds<E> {
    begun: u64,
    /// Whether a write round is in progress.
    running: bool,
    /// The number of the last write round that ended, successfully or not.
    ended: u64,
    /// The number of the last successful write round, which covers all earlier rounds.
    durable: u64,
    /// The error of the last failed round.
    error: Option<E>,
}

impl<E: Clone, W: Fn(&[Counted]) -> Result<(), E>> GroupCommit<E, W> {
    /// Creates a group commit for `live`. `write` must return once the given totals are durable. They are absolute,
    /// sorted by direction and key, and each is larger than the last one written for its key. `write` is not called if
    /// nothing changed.
    pub fn new(live: Live, write: W) -> Self {
        let rounds = Rounds {
            begun: 0,
            running: false,
            ended: 0,
            durable: 0,
            error: None,
        };
        Self {
            live,
            write,
            always_writes: false,
            rounds: Mutex::new(rounds),
            ended: Condvar::new(),
        }
    }

    /// Makes every round call `write`, for a driver that commits changes of its own with the counts.
    #[doc(hidden)]
    #[must_use]
    pub fn always_writing(self) -> Self {
        Self {
            always_writes: true,
            ..self
        }
    }

    /// Returns once everything that this thread counted before the call is durable.
    ///
    /// # Errors
    /// The error of the covering write, unless a later write has since succeeded. The counts are unchanged, and the
    /// next round writes them again.
    pub fn wait(&self) -> Result<(), E> {
        self.wait_for(Join::Next)
    }

    /// Like [`Self::wait`], but `join` selects which write round to wait for.
    ///
    /// # Errors
    /// As [`Self::wait`].
    #[doc(hidden)]
    pub fn wait_for(&self, join: Join) -> Result<(), E> {
        let mut rounds = lock(&self.rounds);
        let mine = match join {
            Join::Running if rounds.running => rounds.begun,
            _ => rounds.begun + 1,
        };
        loop {
            if rounds.durable >= mine {
                return Ok(());
            }
            if rounds.ended >= mine {
                return Err(rounds.error.clone().expect("the round that failed left it"));
            }
            rounds = if rounds.running {
                self.ended.wait(rounds)
            } else {
                self.lead(rounds)
            };
        }
    }

    /// Runs one write round on this thread, with the lock released, and wakes the waiting callers.
    fn lead<'a>(&'a self, mut rounds: MutexGuard<'a, Rounds<E>>) -> MutexGuard<'a, Rounds<E>> {
        rounds.begun += 1;
        rounds.running = true;
        drop(rounds);
        let mut round = Round {
            rounds: &self.rounds,
            ended: &self.ended,
            result: None,
        };
        round.result = Some(self.flush());
        drop(round);
        lock(&self.rounds)
    }

    fn flush(&self) -> Result<(), E> {
        let mut flush = self.live.flush();
        let mut counted = Vec::new();
        flush.counted(&mut counted);
        if self.always_writes || !counted.is_empty() {
            (self.write)(&counted)?;
            flush.done();
        }
        Ok(())
    }
}

/// A guard for the write round in progress. Dropping it ends the round, even if the write panics, so that another
/// caller can run the next.
struct Round<'a, E> {
    rounds: &'a Mutex<Rounds<E>>,
    ended: &'a Condvar,
    result: Option<Result<(), E>>,
}

impl<E> Drop for Round<'_, E> {
    fn drop(&mut self) {
        let mut rounds = lock(self.rounds);
        rounds.running = false;
        if let Some(result) = self.result.take() {
            rounds.ended = rounds.begun;
            match result {
                Ok(()) => rounds.durable = rounds.begun,
                Err(error) => rounds.error = Some(error),
            }
        }
        self.ended.notify_all();
    }
}
