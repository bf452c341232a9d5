//! Counts a hot key without searching for it.

use super::key_map::{KeyId, KeyMap};
use super::{OverflowError, PnCounters};
use crate::Direction;

/// A key that remembers where a [`PnCounters`] keeps its counter.
///
/// ```
/// use concord_counter::{Generation, PnCounters};
///
/// let mut a = PnCounters::new("a", Generation([1; 16]));
/// let mut requests = a.handle("requests");
/// for _ in 0..3 {
///     requests.increment(&mut a, 1)?;
/// }
/// assert_eq!(a.value("requests"), 3);
/// # Ok::<(), concord_counter::OverflowError>(())
/// ```
///
/// A handle means its key in every replica, also after a restart. If the counter is not in the remembered place, the
/// handle searches for its key, and remembers the new place. That is why it must be mutable.
#[derive(Clone, Debug)]
pub struct CounterHandle {
    key: Box<str>,
    /// Only a guess, because the handle may come from another replica.
    id: KeyId,
}

impl PnCounters {
    /// Returns a handle, which counts `key` without hashing it. This creates no counter. O(1).
    pub fn handle(&self, key: &str) -> CounterHandle {
        CounterHandle {
            key: key.into(),
            id: self.counters.id(key.as_bytes()).unwrap_or_default(),
        }
    }
}

impl CounterHandle {
    /// Does what [`PnCounters::increment`] does for this key.
    ///
    /// # Errors
    /// If the increments would overflow. Nothing changes.
    #[inline]
    pub fn increment(
        &mut self,
        counters: &mut PnCounters,
        amount: u64,
    ) -> Result<u64, OverflowError> {
        self.count(counters, Direction::Incr, amount)
    }

    /// Does what [`PnCounters::decrement`] does for this key.
    ///
    /// # Errors
    /// If the decrements would overflow. Nothing changes.
    #[inline]
    pub fn decrement(
        &mut self,
        counters: &mut PnCounters,
        amount: u64,
    ) -> Result<u64, OverflowError> {
        self.count(counters, Direction::Decr, amount)
    }

    #[inline(always)]
    fn count(
        &mut self,
        counters: &mut PnCounters,
        direction: Direction,
        amount: u64,
    ) -> Result<u64, OverflowError> {
        if amount == 0 {
            std::hint::cold_path();
            return Ok(counters.value(&self.key));
        }
        if !counters.counters.is_id_of(self.id, self.key.as_bytes()) {
            self.relocate(&mut counters.counters);
        }
        counters.add(self.id, direction, amount)
    }

    #[cold]
    fn relocate(&mut self, counters: &mut KeyMap) {
        self.id = counters.id_or_insert(&self.key);
    }
}
