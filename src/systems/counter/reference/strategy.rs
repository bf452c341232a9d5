//! The counter's switches between correct and defective behaviour: for the defects of upstream's current and former
//! versions, and for seeded bugs.
//!
//! A *bump* is an increment or a decrement.

use concord_base::{choices, strategies};
use concord_merkle as merkle;

strategies! {
    /// A replica's choice between correct and defective behaviour, for each defect. Use [`Strategies::CORRECT`] in
    /// production; [`Strategies::UPSTREAM`] reproduces upstream.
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
        /// The result of reading a key without entries (C-H6).
        pub empty_read: EmptyRead,
        /// Where an increment or decrement gets the previous total, and which key it writes (C-H1, C-H3, C-H4).
        /// Grouped commits use only the choice of key.
        pub total: TotalSource,
        /// When an increment or decrement becomes durable, and when its call returns.
        pub commit: Commit,
        /// The value that a flush writes for a sub-counter.
        pub flushed: FlushedTotal,
        /// Whether a read's result is clamped at 0 (CTR-10) or wraps (CTR-7) if decrements exceed increments.
        pub difference: Difference,
        /// The strategies of the replicated store.
        pub store: merkle::Strategies,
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
    /// The result of reading a key without entries.
    EmptyRead {
        /// Reading a counter without entries returns 0.
        Zero,
        /// Reading a counter without entries fails (C-H6).
        Error,
    }
    /// Where an increment or decrement gets the previous total, and which key it writes.
    TotalSource {
        /// The previous total is cached in memory, and each run of a process writes its own key.
        Remembered,
        /// Every write reads the previous total back from the store, and a failed read counts as 0 (C-H1).
        ReadBack,
        /// The previous total is read from the store once per process run, then cached. This is correct if a generation
        /// belongs to a store and is lost with it. With one permanent generation it is defect C-H3.
        Seeded,
        /// No total is kept: every increment or decrement writes 1 under a new key (C-H4).
        Events,
        /// The total is cached, and the first write also takes over the counts of the node's earlier incarnations and
        /// zeroes their sub-counters. A seeded bug: these are separate blocks, and a peer may see one without the
        /// other.
        Folded(Fold),
    }
    /// The order of the writes that move the counts of old sub-counters into the current one. A peer merges the last
    /// block first.
    Fold {
        /// The current sub-counter is raised, then the old ones are zeroed.
        RaisedFirst,
        /// The old sub-counters are zeroed, then the current one is raised.
        RaisedLast,
    }
    /// When an increment or decrement becomes durable, and when its call returns.
    Commit {
        /// Every increment or decrement is a separate write, durable before its call returns (CTR-8).
        EachBump,
        /// Increments and decrements are counted in memory. A [flush](crate::Input::Flush) writes all changed
        /// totals with one sync, and then the waiting calls return.
        Grouped(Acknowledged),
    }
    /// When an increment or decrement returns if commits are grouped.
    Acknowledged {
        /// A call returns once a flush that began after it is durable, so a count that returned without error survives
        /// a crash.
        Flushed,
        /// A call returns as soon as it is counted in memory, for periodic or on-demand flushes. A crash loses at most
        /// the counts since the start of the last completed flush.
        Counted,
        /// A call returns once any flush is durable, even one that began earlier and does not write its count. A seeded
        /// bug.
        AnyFlush,
    }
    /// The value that a flush writes for a sub-counter.
    FlushedTotal {
        /// A flush writes the total as of its start. The total is absolute, so writing it again is harmless.
        Counted,
        /// A flush writes the total of the previous flush again, omitting later counts. A seeded bug.
        Stale,
        /// A flush writes only the increase since the previous flush. A seeded bug, since an entry must hold a total
        /// (CTR-8).
        Difference,
    }
    /// How a read subtracts decrements from increments.
    Difference {
        /// A read returns 0 if decrements exceed increments (CTR-9).
        Clamped,
        /// A read wraps modulo 2^64 if decrements exceed increments. A seeded bug.
        Wrapping,
    }
}

impl Strategies {
    /// The correct behaviour, with a separate write for each increment or decrement.
    pub const CORRECT: Self = Self {
        publish_failure: PublishFailure::KeepsTotal,
        snapshot: Snapshot::Shared,
        isolation: Isolation::OwnSubCounters,
        closed_reads: ClosedReads::Refused,
        lock: Lock::LocalWrite,
        empty_read: EmptyRead::Zero,
        total: TotalSource::Remembered,
        commit: Commit::EachBump,
        flushed: FlushedTotal::Counted,
        difference: Difference::Clamped,
        store: merkle::Strategies::CORRECT,
    };

    /// Upstream's behaviour, with its known defects.
    pub const UPSTREAM: Self = Self {
        publish_failure: PublishFailure::ForgetsTotal,
        snapshot: Snapshot::PerQuery,
        isolation: Isolation::AnyDepth,
        closed_reads: ClosedReads::Truncated,
        lock: Lock::AcrossPublication,
        store: merkle::Strategies::UPSTREAM,
        ..Self::CORRECT
    };

    /// Returns these strategies for a process that resumes its store's generation: totals start from the stored
    /// entries.
    #[must_use]
    pub const fn resuming(self) -> Self {
        Self {
            total: TotalSource::Seeded,
            ..self
        }
    }

    /// Returns the correct strategies with grouped commits.
    pub const fn grouped(acknowledged: Acknowledged) -> Self {
        Self {
            commit: Commit::Grouped(acknowledged),
            ..Self::CORRECT
        }
    }
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
