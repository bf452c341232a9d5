//! The first half of an increment: it is checked, and added to its counter in the cache. A commit then writes it.

use super::{Error, Process, Result, Staging, Store};
use crate::keys::saturate;
use crate::{DataKey, Direction};

/// The way from a thread to a process. Threads that share a process reach its staging area without its lock.
pub trait LockProcess<S: Store> {
    /// Returns the staging area of the process, without waiting.
    fn staging(&self) -> &Staging;

    /// Waits for exclusive access to the process, and makes a call on it.
    fn with_process<T>(self, call: impl FnOnce(&mut Process<S>) -> T) -> T;
}

impl<S: Store> LockProcess<S> for &mut Process<S> {
    #[inline]
    fn staging(&self) -> &Staging {
        &self.staging
    }

    fn with_process<T>(self, call: impl FnOnce(&mut Process<S>) -> T) -> T {
        call(self)
    }
}

/// The result of a count.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Receipt {
    /// The counter's sums of increments and of decrements. They are `None` once a handle or a reader is in use, because
    /// the cache may then lack some counts.
    pub sums: Option<[u128; 2]>,
    /// Whether the staged amounts fill their share of the memory, so that the caller must commit before it counts again.
    pub needs_commit: bool,
}

impl<S: Store> Process<S> {
    /// Adds `amount` to the increments or the decrements of a counter (CTR-8). Readers see it at once, but it survives a
    /// crash only after the next [commit](Self::commit).
    ///
    /// `process` is a `&mut Process`, or the lock through which threads share one. A count of a cached key does not take
    /// that lock, so it never waits for the disk.
    #[inline(always)]
    pub fn count(
        process: impl LockProcess<S>,
        direction: Direction,
        key: &str,
        amount: u64,
    ) -> Result<Receipt, S> {
        let staging = process.staging();
        // Without an alert, the process is running and no sum is near its maximum. The cache has only keys in normal
        // form, so a hit needs no check at all.
        if !staging.alerts.has_any()
            && let Some(cached) = staging.cache().get(key)
        {
            return Ok(staging.add(cached, direction, key, amount));
        }
        std::hint::cold_path();
        let key = DataKey::parse(key).map_err(Error::Key)?;
        process.with_process(|process| process.check_and_count(direction, &key, amount))
    }

    /// Counts after all checks, and loads the counter if it is not cached.
    fn check_and_count(
        &mut self,
        direction: Direction,
        key: &DataKey,
        amount: u64,
    ) -> Result<Receipt, S> {
        self.admit(direction, key, amount)?;
        self.make_room()?;
        let mut cache = self.staging.cache();
        let cached = self.check(cache.fetch(key, &self.storage))?;
        Ok(self.staging.add(cached, direction, key.as_str(), amount))
    }

    /// Checks that the process is running, and that a sum has room for `amount` (CTR-30).
    pub fn admit(&mut self, direction: Direction, key: &DataKey, amount: u64) -> Result<(), S> {
        self.ensure_running()?;
        // A total raises an alert long before any sum can overflow.
        if !self.staging.alerts.has_any() {
            return Ok(());
        }
        let sum = if self.staging.is_live(key.as_str()) {
            // The cache lacks the counts that handles have made since the last commit.
            self.load(key)?;
            self.staging.live().reader(key).sum(direction)
        } else {
            saturate(self.sums(key)?[direction as usize])
        };
        sum.checked_add(amount).map(drop).ok_or(Error::Overflow)
    }
}
