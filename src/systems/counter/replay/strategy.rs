//! The reference core's choices between each defect of upstream and its remedy.

use concord_base::{choices, strategies};
use concord_merkle as merkle;

strategies! {
    /// A replica's choice between correct and defective behaviour, for each defect. [`Strategies::CORRECT`] has all
    /// remedies, and [`Strategies::UPSTREAM`] none.
    pub struct Strategies {
        /// Whether a write's total is cached even if announcing its block fails (C-1).
        pub publish_failure: PublishFailure,
        /// Whether a read sums increments and decrements from one snapshot (C-3).
        pub snapshot: Snapshot,
        /// Whether a read also sums nested counters (C-6).
        pub isolation: Isolation,
        /// The result of a read that is interrupted by closing the store (C-8).
        pub closed_reads: ClosedReads,
        /// Whether a write holds the mutex while its block is announced to peers (C-9).
        pub lock: Lock,
        /// The strategies of the replicated store.
        pub store: merkle::strategy::Strategies,
    }
}

choices! {
    /// Whether a write's total is cached even if announcing its block fails.
    PublishFailure {
        /// After a failed announcement the cache keeps the old total, so the next write repeats the same total (C-1).
        ForgetsTotal,
        /// The new total is cached as soon as it is stored locally, even if its announcement fails.
        KeepsTotal,
    }
    /// Whether a read sums increments and decrements from one snapshot.
    Snapshot {
        /// A read sums increments and decrements in two queries, at different times (C-3).
        PerQuery,
        /// A read sums increments and decrements from one snapshot of the store.
        Shared,
    }
    /// Which entries under a counter's key prefix a read sums.
    Isolation {
        /// A read sums entries at any depth under the counter's prefix, including those of nested counters (C-6).
        AnyDepth,
        /// A read sums only the counter's own entries, exactly two segments under its prefix.
        OwnSubCounters,
    }
    /// The result of a read that is interrupted by closing the store.
    ClosedReads {
        /// A read that is interrupted by closing the store returns a partial sum (C-8).
        Truncated,
        /// A read fails if the store is closed before or during it.
        Refused,
    }
    /// How long a write holds the counter's mutex (CTR-8).
    Lock {
        /// A write holds the mutex until its block is announced, so all other writes wait for the network (C-9).
        AcrossPublication,
        /// A write holds the mutex only until its block is stored locally.
        LocalWrite,
    }
}

impl Strategies {
    /// Upstream's design with the remedy of every defect.
    pub const CORRECT: Self = Self {
        publish_failure: PublishFailure::KeepsTotal,
        snapshot: Snapshot::Shared,
        isolation: Isolation::OwnSubCounters,
        closed_reads: ClosedReads::Refused,
        lock: Lock::LocalWrite,
        store: merkle::strategy::Strategies::CORRECT,
    };

    /// Upstream's behaviour, with its known defects.
    pub const UPSTREAM: Self = Self {
        publish_failure: PublishFailure::ForgetsTotal,
        snapshot: Snapshot::PerQuery,
        isolation: Isolation::AnyDepth,
        closed_reads: ClosedReads::Truncated,
        lock: Lock::AcrossPublication,
        store: merkle::strategy::Strategies::UPSTREAM,
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
