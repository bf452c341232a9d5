//! A per-thread writer that increments and decrements a shared counter by key.

use std::fmt;
use std::sync::{Arc, Mutex, Weak};

use concord_counter::process::{Alerts, Process};
use concord_counter::shell::{Live, ThreadWriter};
use concord_counter::{DataKey, Direction};

use super::commit::{CommitError, Committer};
use super::engine::Engine;
use super::failure::CallError;
use crate::threads::locked;

/// A handle with which one thread increments and decrements counters by key.
pub struct SharedWriter {
    pub(super) writer: ThreadWriter,
    pub(super) committer: Arc<Committer>,
    pub(super) alerts: Arc<Alerts>,
    pub(super) live: Live,
    /// Weak, so that only a writer that waits for commits keeps the file open.
    pub(super) engine: Weak<Mutex<Engine>>,
}

impl fmt::Debug for SharedWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SharedWriter").field(&self.writer).finish()
    }
}

impl SharedWriter {
    /// Increments a counter by one (CTR-8).
    ///
    /// # Errors
    /// If the key is not [in normal form](DataKey::parse), the counter has stopped or the count would overflow; nothing
    /// is counted then. Also if the commit fails, under [`Durability::EachIncrement`](super::Durability::EachIncrement)
    /// or during a close. That increment is still counted, and must not be repeated while the counter is open.
    /// [`CommitError::is_counted`] distinguishes the two.
    pub fn increment(&mut self, key: &str) -> Result<(), CommitError> {
        self.count(Direction::Incr, key)
            .map_err(CommitError::refused)?;
        self.committer.commit_if_due()
    }

    /// Decrements a counter by one (CTR-8).
    ///
    /// # Errors
    /// As [`SharedWriter::increment`].
    pub fn decrement(&mut self, key: &str) -> Result<(), CommitError> {
        self.count(Direction::Decr, key)
            .map_err(CommitError::refused)?;
        self.committer.commit_if_due()
    }

    /// Counts one, without waiting for a commit.
    #[inline(always)]
    fn count(&mut self, direction: Direction, key: &str) -> Result<(), CallError> {
        if self.alerts.has_any() && !self.has_room(direction, key) {
            return self.count_checked(direction, key);
        }
        match direction {
            Direction::Incr => self.writer.increment(key)?,
            Direction::Decr => self.writer.decrement(key)?,
        }
        Ok(())
    }

    /// Returns whether the counter is running and a sum is known to be far from its maximum. Unlike
    /// [`Self::count_checked`], it never waits for a commit.
    #[cold]
    fn has_room(&self, direction: Direction, key: &str) -> bool {
        let reader = self.live.loaded(key);
        !self.alerts.is_stopped()
            && reader.is_some_and(|reader| reader.sum(direction) < u64::MAX / 2)
    }

    /// Counts one in the process instead of this thread's own memory, because only the process can refuse an overflow.
    #[cold]
    fn count_checked(&self, direction: Direction, key: &str) -> Result<(), CallError> {
        let Some(engine) = self.engine.upgrade() else {
            // A bad key is reported as such even if the counter is closed.
            DataKey::parse(key)?;
            return Err(CallError::Stopped);
        };
        // The commit that takes this writer's other counts also takes this one.
        Process::count(&mut locked(&engine).process, direction, key, 1)?;
        Ok(())
    }
}
