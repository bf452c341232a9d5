//! Where the counter as it was built upstream, its remedies and its history differ.

use serde::Serialize;

use crate::choices::choices;
use crate::merkle;

/// The choices of one replica. [`Strategies::UPSTREAM`] is upstream, [`Strategies::CORRECT`] what
/// users should run.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Strategies {
    /// C-1.
    pub publish_failure: PublishFailure,
    /// C-3.
    pub snapshot: Snapshot,
    /// C-6.
    pub isolation: Isolation,
    /// C-8.
    pub closed_reads: ClosedReads,
    /// C-9.
    pub lock: Lock,
    /// C-H6.
    pub empty_read: EmptyRead,
    /// C-H1, C-H3, C-H4. Grouped commits use it for the key only.
    pub total: TotalSource,
    /// When a bump is durable, and when its call returns.
    pub commit: Commit,
    /// What a flush writes of a sub-counter.
    pub flushed: FlushedTotal,
    /// Whether a sum wraps (CTR-7) and is clamped (CTR-10).
    pub difference: Difference,
    /// Those of the replicated store.
    pub store: merkle::Strategies,
}

choices! {
    /// What a failed publication does to the cached total.
    PublishFailure {
        /// The cache keeps the old total, so the next bump writes the same one again (C-1).
        ForgetsTotal,
        /// The cache is raised as soon as the entry is.
        KeepsTotal,
    }
    /// What the two sums of a read are taken from.
    Snapshot {
        /// One query each, at different times (C-3).
        PerQuery,
        /// One snapshot for both.
        Shared,
    }
    /// Which entries below the prefix a read sums.
    Isolation {
        /// Those at any depth, other counters' included (C-6).
        AnyDepth,
        /// Those exactly two segments below.
        OwnSubCounters,
    }
    /// What a read makes of a query that closing cut short.
    ClosedReads {
        /// The sum of what had come by then (C-8).
        Truncated,
        /// An error.
        Refused,
    }
    /// How long the mutex of CTR-8 is held.
    Lock {
        /// Until the publication has ended: every other bump waits for the network (C-9).
        AcrossPublication,
        /// Until the write is done here.
        LocalWrite,
    }
    /// What a read of a key without entries returns.
    EmptyRead {
        /// 0.
        Zero,
        /// An error (C-H6).
        Error,
    }
    /// Where a bump takes the total from, and under which key it writes.
    TotalSource {
        /// Remembered, one key per process life.
        Remembered,
        /// The own entry read back on every bump, any failure taken for 0 (C-H1).
        ReadBack,
        /// The own entry read once per process life. Right where a generation belongs to a store and is lost with it;
        /// with one generation for all time it is C-H3.
        Seeded,
        /// None: every bump writes 1 under a key of its own (C-H4).
        Events,
        /// Remembered; a first bump also takes over what earlier lives of the node counted, whose sub-counters it sets to
        /// zero. A defect of our own: these are blocks of their own, and a peer may see one without the other.
        Folded(Fold),
    }
    /// In which order sub-counters are folded. A peer merges the last block first.
    Fold {
        /// The own one is raised, then the others are set to zero.
        RaisedFirst,
        /// The others are set to zero, then the own one is raised.
        RaisedLast,
    }
    /// When a bump is durable, and when its call returns.
    Commit {
        /// Every bump is a write of its own, durable before its call returns (CTR-8).
        EachBump,
        /// Bumps count in memory. A flush ([`super::Input::Flush`]) writes the totals of all that were
        /// counted, with one sync, and every call that waits for it returns.
        Grouped(Acknowledged),
    }
    /// When the call of a bump returns if commits are grouped.
    Acknowledged {
        /// Once a flush that began after the bump is durable, for a flush at each increment: a bump that
        /// returned without error survives a crash.
        Flushed,
        /// At once, for flushes each so many milliseconds or on demand: a crash loses at most what was
        /// counted since the last completed flush began.
        Counted,
        /// Once any flush is durable, also one that began before the bump and does not write it. A
        /// defect of our own.
        AnyFlush,
    }
    /// What a flush writes of a sub-counter.
    FlushedTotal {
        /// The total counted when the flush begins. Absolute, so it does no harm to write it again.
        Counted,
        /// The total that the flush before it should have written. A defect of our own: what came since is
        /// missing.
        Stale,
        /// What was counted since the flush before it. A defect of our own: an entry holds a total (CTR-8).
        Difference,
    }
    /// How a read subtracts.
    Difference {
        /// Clamped at 0 (CTR-9).
        Clamped,
        /// Modulo 2^64. A defect of our own.
        Wrapping,
    }
}

impl Strategies {
    /// With every remedy, each bump a write of its own.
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

    /// As upstream.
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

    /// These, for a process that goes on with the generation of its store: its totals begin where the entries are.
    #[must_use]
    pub const fn resuming(self) -> Self {
        Self {
            total: TotalSource::Seeded,
            ..self
        }
    }

    /// With every remedy, commits grouped.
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
