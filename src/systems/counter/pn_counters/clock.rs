//! A replica's knowledge of which counts of a writer it has.
//!
//! A writer's *clock* advances by each amount that it counts, on any key, and a count stamps its sub-counter with the
//! clock as its priority. A replica can therefore compute the clock by adding up the writer's totals. If that gives the
//! greatest priority that it has seen, it has every count up to that priority, and otherwise it has missed one. The test
//! needs only the sub-counters, so no lost, filtered or repeated delta and no old file can mislead it.
//!
//! The test cannot say which count is missing. A replica that fails it keeps a [`Prefix`] for each range of keys instead,
//! and each part of a reply raises those of the keys that it [covers](Cover).

use serde::{Deserialize, Serialize};

use super::ranges::Ranges;

/// The clock of a writer that has counted nothing.
///
/// Nodes and release 0.1.4 number the versions of each sub-counter separately. Their priorities never exceed their totals
/// by this much, so they cannot pass for a clock.
pub(super) const START: u64 = 1_000_000_000;

/// A priority up to which a replica has every count of a writer.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub(super) struct Prefix(#[serde(with = "concord_base::wide")] pub(super) u64);

/// The promise of a delta for a range of keys: a replica with the prefix `since` has the prefix `until` after merging it.
///
/// The condition keeps the promise true for any replica, however late the delta arrives. The default promises nothing.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[serde(deny_unknown_fields)]
pub(super) struct Cover {
    pub(super) since: Prefix,
    pub(super) until: Prefix,
}

/// A replica's view of one writer's clock.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Clock {
    /// [`START`] plus all totals, saturating.
    sum: u64,
    /// The greatest priority.
    pub(super) latest: u64,
    /// The prefixes while a count is missing, and otherwise the default, so that equal counts make equal replicas.
    pub(super) partial: Ranges<Prefix>,
}

impl Prefix {
    /// The prefix of a replica that may lack any count.
    pub(super) const NONE: Self = Self(0);

    /// Returns whether a replica with this prefix may lack a version.
    #[inline]
    pub(super) fn may_lack(self, priority: u64) -> bool {
        self == Self::NONE || priority > self.0
    }

    pub(super) fn is_valid(self) -> bool {
        self == Self::NONE || (START..u64::MAX).contains(&self.0)
    }
}

impl Cover {
    pub(super) fn new(since: Prefix, until: Prefix) -> Self {
        if since < until {
            Self { since, until }
        } else {
            Self::default()
        }
    }

    fn apply(self, prefix: Prefix) -> Prefix {
        if prefix >= self.since {
            prefix.max(self.until)
        } else {
            prefix
        }
    }
}

impl Clock {
    pub(super) const fn new() -> Self {
        Self {
            sum: START,
            latest: 0,
            partial: Ranges::constant(Prefix::NONE),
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
    #[inline]
    pub(super) fn complete_prefix(&self) -> Option<Prefix> {
        // A saturated clock no longer tells counts apart.
        (self.sum == self.latest && self.sum < u64::MAX).then_some(Prefix(self.sum))
    }

    pub(super) fn prefixes(&self) -> Ranges<Prefix> {
        let complete = self.complete_prefix().map(Ranges::constant);
        complete.unwrap_or_else(|| self.partial.clone())
    }

    /// Must follow a merge, which may have skipped counts. `before` is the [`Self::complete_prefix`] that preceded it.
    #[inline]
    pub(super) fn finish_merge(&mut self, before: Option<Prefix>, covers: &Ranges<Cover>) {
        if self.complete_prefix().is_some() {
            self.partial = Ranges::default();
            return;
        }
        if let Some(prefix) = before {
            self.partial = Ranges::constant(prefix);
        }
        if !covers.is_default() {
            self.partial = covers.zip(&self.partial, Cover::apply);
        }
    }
}
