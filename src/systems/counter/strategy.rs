//! The choices in which the correct counter differs from upstream's current and former versions, and from seeded bugs.

use serde::Serialize;

use crate::choices::choices;
use crate::merkle;

/// A replica's choice between correct and defective behaviour, for each defect. Use [`Strategies::CORRECT`] in
/// production; [`Strategies::UPSTREAM`] reproduces upstream.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Strategies {
    /// The effect of a failed publication on the cached total (C-1).
    pub publish_failure: PublishFailure,
    /// Whether both sums of a read come from one snapshot (C-3).
    pub snapshot: Snapshot,
    /// Whether a read also sums nested counters (C-6).
    pub isolation: Isolation,
    /// The result of a read that closing interrupts (C-8).
    pub closed_reads: ClosedReads,
    /// Whether the mutex is held during publication (C-9).
    pub lock: Lock,
    /// The result of reading a key without entries (C-H6).
    pub empty_read: EmptyRead,
    /// The source of a bump's total, and the key that it writes (C-H1, C-H3, C-H4). Grouped commits use only the key.
    pub total: TotalSource,
    /// When a bump is durable, and when its call returns.
    pub commit: Commit,
    /// The value that a flush writes for a sub-counter.
    pub flushed: FlushedTotal,
    /// Whether a sum wraps (CTR-7) and is clamped (CTR-10).
    pub difference: Difference,
    /// The strategies of the replicated store.
    pub store: merkle::Strategies,
}

choices! {
    /// The effect of a failed publication on the cached total.
    PublishFailure {
        /// The cache keeps the old total, so the next bump writes the same one again (C-1).
        ForgetsTotal,
        /// The cache is raised as soon as the entry is.
        KeepsTotal,
    }
    /// Whether both sums of a read come from one snapshot.
    Snapshot {
        /// One query each, at different times (C-3).
        PerQuery,
        /// One snapshot for both.
        Shared,
    }
    /// Which entries below the prefix a read sums.
    Isolation {
        /// Entries at any depth, including those of other counters (C-6).
        AnyDepth,
        /// Only entries exactly two segments below the prefix.
        OwnSubCounters,
    }
    /// The result of a read whose query is interrupted by closing.
    ClosedReads {
        /// The read returns the partial sum (C-8).
        Truncated,
        /// The read fails.
        Refused,
    }
    /// How long the mutex of CTR-8 is held.
    Lock {
        /// Until the publication has ended: every other bump waits for the network (C-9).
        AcrossPublication,
        /// Until the local write is done.
        LocalWrite,
    }
    /// The result of reading a key without entries.
    EmptyRead {
        /// The read returns 0.
        Zero,
        /// The read fails (C-H6).
        Error,
    }
    /// Where a bump takes the total from, and under which key it writes.
    TotalSource {
        /// The total is cached in memory, with one key per incarnation.
        Remembered,
        /// The stored entry is read back on every bump, and a failed read counts as 0 (C-H1).
        ReadBack,
        /// The stored entry is read once per incarnation. This is correct if a generation belongs to a store and is
        /// lost with it. With one permanent generation it is defect C-H3.
        Seeded,
        /// There is no total: every bump writes 1 under a new key (C-H4).
        Events,
        /// The total is cached, and the first bump also takes over the counts of the node's earlier incarnations and
        /// zeroes their sub-counters. A seeded bug: these are separate blocks, and a peer may see one without the
        /// other.
        Folded(Fold),
    }
    /// The order of the writes that fold sub-counters. A peer merges the last block first.
    Fold {
        /// The current sub-counter is raised, then the old ones are zeroed.
        RaisedFirst,
        /// The old sub-counters are zeroed, then the current one is raised.
        RaisedLast,
    }
    /// When a bump is durable, and when its call returns.
    Commit {
        /// Every bump is a separate write, durable before its call returns (CTR-8).
        EachBump,
        /// Bumps count in memory. A flush ([`super::Input::Flush`]) writes all changed totals with one sync, and then
        /// the waiting calls return.
        Grouped(Acknowledged),
    }
    /// When the call of a bump returns if commits are grouped.
    Acknowledged {
        /// Once a flush that began after the bump is durable, so a bump that returned without error survives a crash.
        Flushed,
        /// Immediately, for periodic or on-demand flushes. A crash loses at most the counts since the start of the last
        /// completed flush.
        Counted,
        /// Once any flush is durable, even one that began before the bump and does not write it. A seeded bug.
        AnyFlush,
    }
    /// The value that a flush writes for a sub-counter.
    FlushedTotal {
        /// The total when the flush begins. It is absolute, so writing it again is harmless.
        Counted,
        /// The total as of the previous flush, without later counts. A seeded bug.
        Stale,
        /// The increase since the previous flush. A seeded bug, since an entry must hold a total (CTR-8).
        Difference,
    }
    /// How a read subtracts decrements from increments.
    Difference {
        /// The difference is clamped at 0 (CTR-9).
        Clamped,
        /// The difference wraps modulo 2^64. A seeded bug.
        Wrapping,
    }
}

impl Strategies {
    /// The correct behaviour, with a separate write for each bump.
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
        empty_read: EmptyRead::Zero,
        total: TotalSource::Remembered,
        commit: Commit::EachBump,
        flushed: FlushedTotal::Counted,
        difference: Difference::Clamped,
        store: merkle::Strategies::UPSTREAM,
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
