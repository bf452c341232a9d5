//! Group commit: one durable write for all waiting callers.

use super::flush::Counted;
use super::live::Live;
use crate::sync::{Condvar, Mutex, MutexGuard, lock};

/// Makes the counts of a [`Live`] durable in rounds. One caller writes, and callers that arrive meanwhile wait for the
/// next round, which covers them all.
///
/// Call [`Self::wait`] after every increment (a returned increment survives a crash), from a timer (a crash loses at
/// most the counts since the last round), or on demand, for example on closing.
///
/// ```
/// use std::cell::Cell;
///
/// use concord_counter::shell::{Counted, GroupCommit, Live};
///
/// let live = Live::new();
/// let durable = Cell::new(0);
/// let commit = GroupCommit::new(live.clone(), |totals: &[Counted]| {
///     totals.iter().for_each(|(_, total)| durable.set(*total));
///     Ok::<_, ()>(())
/// });
/// live.writer().increment("likes")?;
/// assert_eq!(commit.wait(), Ok(()));
/// assert_eq!(durable.get(), 1);
/// # Ok::<(), concord_counter::KeyError>(())
/// ```
pub struct GroupCommit<E, W> {
    live: Live,
    write: W,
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
    /// sorted by direction and key, and each is larger than the last one written for its key. `write` is called even if
    /// no total changed, because a driver commits changes of its own in the same round.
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
            rounds: Mutex::new(rounds),
            ended: Condvar::new(),
        }
    }

    /// Returns once everything that this thread counted before the call is durable.
    ///
    /// # Errors
    /// The error of the covering write, unless a later write has since succeeded. The counts are unchanged, and the
    /// next round writes them again.
    pub fn wait(&self) -> Result<(), E> {
        let mut rounds = lock(&self.rounds);
        // A running round may have collected the totals before this thread counted, so only the next one covers it.
        let mine = rounds.begun + 1;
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
        (self.write)(&counted)?;
        flush.done();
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
