//! The choices in which the correct store differs from upstream and from seeded bugs.

use serde::Serialize;

use crate::choices::choices;

/// A store's choice between correct and defective behaviour, for each defect. Use [`Strategies::CORRECT`] in
/// production; [`Strategies::UPSTREAM`] reproduces upstream.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Strategies {
    /// Whether a local write reaches the disk atomically (C-2).
    pub local_write: LocalWrite,
    /// When the root of a walk becomes a head (C-4).
    pub walk_root: WalkRoot,
    /// Whether a crash during an exchange leaves the dirty flag set (C-5).
    pub interruption: Interruption,
    /// Whether the first fetch of an empty replica can time out (C-14).
    pub first_fetch: FirstFetch,
    /// The handling of a parent that arrives unreadable (C-15).
    pub unreadable: Unreadable,
    /// Which of two writes to one key wins.
    pub merge: Merge,
    /// The height of a local write.
    pub height: Height,
}

choices! {
    /// How a local write reaches the disk (CTR-17 steps 3 to 5).
    LocalWrite {
        /// As separate writes: a crash between them orphans the block (C-2).
        Stepwise,
        /// As one atomic write.
        Atomic,
        /// As one atomic write, but the block's parents remain heads. A seeded bug.
        BesideHeads,
    }
    /// When the root of a walk becomes a head.
    WalkRoot {
        /// When the walk reaches a known block, which never happens if an ancestor is missing (C-4).
        OnContact,
        /// Before the walk, so that a repair finds its missing ancestors.
        First,
        /// Before the walk, but the heads that the walk reaches remain heads. A seeded bug.
        BesideHeads,
    }
    /// Whether a crash during an exchange leaves the dirty flag set.
    Interruption {
        /// The dirty flag is set only at the end of a walk, so a crash leaves no trace (C-5).
        Unmarked,
        /// The dirty flag is set before the exchange's first write, and cleared at its end.
        MarkedDirty,
    }
    /// Whether a replica without heads gives up fetching an announced block.
    FirstFetch {
        /// The fetch waits forever, and blocks all later work (C-14).
        Endless,
        /// The fetch times out like any other.
        Limited,
    }
    /// The handling of a parent block that arrives unreadable.
    Unreadable {
        /// The block stays reserved until restart, and is never requested again (C-15).
        Reserved,
        /// The block counts as missing.
        Missing,
    }
    /// How two writes to one key are merged.
    Merge {
        /// The higher block wins, at equal height the greater value (CTR-16).
        HighestWins,
        /// The block that arrives last wins. A seeded bug: the result depends on the order of arrival.
        LatestWins,
    }
    /// The height of a local write.
    Height {
        /// One above the highest head (CTR-17 step 1).
        AboveHighest,
        /// One above the lowest head. A seeded bug: an older write can then win over a newer one.
        AboveLowest,
    }
}

impl Strategies {
    /// The correct behaviour.
    pub const CORRECT: Self = Self {
        local_write: LocalWrite::Atomic,
        walk_root: WalkRoot::First,
        interruption: Interruption::MarkedDirty,
        first_fetch: FirstFetch::Limited,
        unreadable: Unreadable::Missing,
        merge: Merge::HighestWins,
        height: Height::AboveHighest,
    };

    /// Upstream's behaviour, with its known defects.
    pub const UPSTREAM: Self = Self {
        local_write: LocalWrite::Stepwise,
        walk_root: WalkRoot::OnContact,
        interruption: Interruption::Unmarked,
        first_fetch: FirstFetch::Endless,
        unreadable: Unreadable::Reserved,
        merge: Merge::HighestWins,
        height: Height::AboveHighest,
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
