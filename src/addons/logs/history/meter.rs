//! The limits of a search.

use std::time::Instant;

use concord_search::limits::Clock;
use concord_search::memory::has_address_space_limit;

use super::{Limits, Stop};

/// The number of search moves between two checks of the time and memory limits.
const CHECK_INTERVAL: usize = 256;

/// Returns the limits for a further search of a check that began at `started`.
pub(super) fn remaining(limits: &Limits, started: Instant) -> Limits {
    let timeout = limits
        .timeout
        .map(|timeout| timeout.saturating_sub(started.elapsed()));
    Limits {
        timeout,
        ..limits.clone()
    }
}

/// Counts search states and enforces the limits.
pub(super) struct Meter<'a> {
    clock: Clock<'a>,
    limits: &'a Limits,
    pub(super) states: usize,
}

impl<'a> Meter<'a> {
    pub(super) fn new(limits: &'a Limits) -> Self {
        Meter {
            clock: Clock::for_input(limits),
            limits,
            states: 0,
        }
    }

    /// Returns the work that a search may do. A timeout replaces the `default`, so that a user can get a verdict.
    pub(super) fn work_limit(&self, default: usize) -> usize {
        if self.limits.timeout.is_some() {
            usize::MAX
        } else {
            default
        }
    }

    pub(super) fn count(&mut self) -> Result<(), Stop> {
        if self.limits.max_states.is_some_and(|max| self.states >= max) {
            return Err(Stop::States);
        }
        if self.states.is_multiple_of(CHECK_INTERVAL) {
            self.check()?;
        }
        self.states += 1;
        Ok(())
    }

    pub(super) fn check(&self) -> Result<(), Stop> {
        if self.has_memory_limit() {
            self.clock.stop_growing().map_or(Ok(()), Err)
        } else {
            self.clock.check()
        }
    }

    /// Fails if the memory limit is reached. Unlike [`Meter::check`], it lets a check parse all operations after a timeout.
    pub(super) fn check_memory(&self) -> Result<(), Stop> {
        match self.check() {
            Err(Stop::Memory) => Err(Stop::Memory),
            _ => Ok(()),
        }
    }

    fn has_memory_limit(&self) -> bool {
        self.limits.memory.is_some() || has_address_space_limit()
    }

    /// Fails if allocating `bytes` would exceed the memory limit.
    pub(super) fn reserve(&self, bytes: usize) -> Result<(), Stop> {
        if bytes < 1 << 20 || !self.has_memory_limit() {
            return Ok(());
        }
        self.clock.memory().stop_before(bytes).map_or(Ok(()), Err)
    }
}
