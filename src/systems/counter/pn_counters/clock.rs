//! The test of whether a replica has missed any count of a writer.
//!
//! A writer's *clock* advances by each amount that it counts, on any key, and a count stamps its sub-counter with the
//! clock as its priority. A replica can therefore compute the clock by adding up the writer's totals. If that gives the
//! greatest priority that it has seen, it has every count up to that priority, and otherwise it has missed one. The test
//! needs only the sub-counters, so no lost, filtered or repeated delta and no old file can mislead it.

/// The clock of a writer that has counted nothing.
///
/// Nodes and release 0.1.4 number the versions of each sub-counter separately. Their priorities never exceed their totals
/// by this much, so they cannot pass for a clock.
pub(super) const START: u64 = 1_000_000_000;

/// A replica's view of one writer's clock.
#[derive(Clone)]
pub(super) struct Clock {
    /// [`START`] plus all totals, saturating.
    sum: u64,
    /// The greatest priority.
    pub(super) latest: u64,
    /// An earlier result of [`Self::current_prefix`], which stays true when a later delta is missed.
    earlier_prefix: Option<u64>,
}

impl Clock {
    pub(super) const fn new() -> Self {
        Self {
            sum: START,
            latest: 0,
            earlier_prefix: None,
        }
    }

    /// Records an amount that this replica counts, and returns its priority.
    #[inline(always)]
    pub(super) fn advance(&mut self, amount: u64) -> u64 {
        self.observe(amount, self.sum.saturating_add(amount));
        self.latest
    }

    /// Records that a total has risen by `increase`, in a version with this priority.
    #[inline(always)]
    pub(super) fn observe(&mut self, increase: u64, priority: u64) {
        self.sum = self.sum.saturating_add(increase);
        self.latest = self.latest.max(priority);
    }

    pub(super) const fn has_started(&self) -> bool {
        self.sum > START || self.latest > 0
    }

    /// Returns the greatest priority, if no count up to it is missing.
    pub(super) fn current_prefix(&self) -> Option<u64> {
        // A saturated clock no longer tells counts apart.
        (self.sum == self.latest && self.sum < u64::MAX).then_some(self.sum)
    }

    /// Returns a priority up to which no count is missing.
    pub(super) fn prefix(&self) -> Option<u64> {
        self.current_prefix().or(self.earlier_prefix)
    }

    /// Must precede a merge, which may skip counts.
    pub(super) fn remember_prefix(&mut self) {
        self.earlier_prefix = self.prefix();
    }
}
